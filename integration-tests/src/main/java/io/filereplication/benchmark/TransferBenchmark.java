package io.filereplication.benchmark;

import io.filereplication.benchmark.Alternatives.Tool;
import io.filereplication.benchmark.TreeTransfer.Times;
import java.util.List;

/**
 * The benchmarks {@code transfer}, in memory, and {@code disk}: one large file, four at once, and a tree of mixed
 * sizes.
 */
final class TransferBenchmark {
    private static final long MEBIBYTE = 1L << 20;
    private static final List<Tool> FOR_MANY_FILES = List.of(Tool.RSYNC, Tool.RSYNCS, Tool.RCLONE);

    private final Workspace workspace;
    private final Report report;
    private final boolean quick;
    private final FileTree one;
    private final FileTree four;
    private final FileTree mix;

    TransferBenchmark(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.quick = quick;
        this.one = FileTree.of(1, (quick ? 256 : 1024) * MEBIBYTE);
        this.four = FileTree.of(4, one.bytes());
        this.mix = FileTree.mixed(quick ? 300 : 2_000);
    }

    void inMemory() throws Exception {
        try (TreeTransfer transfer = new TreeTransfer(workspace, false)) {
            warmUp(transfer);
            List<Tool> tools = List.of(Tool.RSYNC, Tool.RCLONE, Tool.CURL_OPENSSL, Tool.CP, Tool.IPERF3, Tool.SHA256);
            reportCosts(measure(transfer, "file_1g", one, tools), transfer.idleDirectBytes());
            measure(transfer, "files_4x1g", four, FOR_MANY_FILES);
            measureMix(transfer, "mix", List.of(Tool.RSYNC, Tool.RSYNCS, Tool.RCLONE, Tool.CP));
        }
        new CommitsDuringCatchUp(workspace, report, quick).run(false);
    }

    void onDisk() throws Exception {
        try (TreeTransfer transfer = new TreeTransfer(workspace, true)) {
            warmUp(transfer);
            measure(transfer, "file_1g_disk", one, List.of(Tool.RSYNC, Tool.RCLONE, Tool.SHA256));
            measure(transfer, "files_4x1g_disk", four, FOR_MANY_FILES);
            measureMix(transfer, "mix_disk", FOR_MANY_FILES);
        }
        new CommitsDuringCatchUp(workspace, report, quick).run(true);
    }

    /** Large files come one at a time here, so that Netty has no more memory afterwards than one pull needs. */
    private void warmUp(TreeTransfer transfer) throws Exception {
        transfer.warmUp(FileTree.of(1, one.bytes() / 4), quick ? 4 : 16);
        transfer.warmUp(FileTree.of(quick ? 500 : 5_000, 1_024), 1);
    }

    /**
     * Files of middle size take other code. In their first transfer, the compilers need a fifth of the processor time.
     */
    private void measureMix(TreeTransfer transfer, String name, List<Tool> tools) throws Exception {
        transfer.warmUp(mix, quick ? 0 : 2);
        measure(transfer, name, mix, tools);
    }

    private Runs<Times> measure(TreeTransfer transfer, String name, FileTree tree, List<Tool> tools) throws Exception {
        Runs<Times> runs = transfer.measure(report, name, tree, tools, quick ? 1 : 3);
        report.addMeasured(
                name + "_mb_per_s",
                "MB/s",
                runs,
                t -> tree.bytes() / 1e6 / t.warm().seconds());
        return runs;
    }

    private void reportCosts(Runs<Times> runs, long idleDirectBytes) {
        double gigabytes = one.bytes() / 1e9;
        report.addMeasured("file_1g_cpu_s_per_gb", "s", runs, t -> t.warm().cpuSeconds() / gigabytes);
        report.addMeasured(
                "file_1g_rsync_cpu_s_per_gb", "s", runs, t -> t.of(Tool.RSYNC).cpuSeconds() / gigabytes);
        report.addMeasured(
                "first_gib_after_start_cpu_s_per_gb", "s", runs, t -> t.fresh().cpuSeconds() / gigabytes);
        report.addMeasured(
                "peak_direct_bytes_per_pull",
                "bytes",
                "<= 33554432",
                runs,
                t -> Math.max(0, t.receiver().direct() - idleDirectBytes));
        report.addMeasured(
                "peak_direct_bytes_of_node", "bytes", runs, t -> t.receiver().direct());
        report.addMeasured(
                "peak_heap_bytes_of_node", "bytes", runs, t -> t.receiver().heap());
        report.addMeasured(
                "peak_direct_bytes_of_server", "bytes", runs, t -> t.server().direct());
        report.addMeasured(
                "peak_heap_bytes_of_server", "bytes", runs, t -> t.server().heap());
    }
}
