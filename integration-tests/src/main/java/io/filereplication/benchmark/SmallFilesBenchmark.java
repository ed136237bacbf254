package io.filereplication.benchmark;

import io.filereplication.benchmark.Alternatives.Tool;
import io.filereplication.benchmark.TreeTransfer.Times;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/**
 * The benchmark {@code small-files}: transfers many files of 4 KiB, in memory, on a disk, and to an empty node that
 * catches up.
 */
final class SmallFilesBenchmark {
    private static final long FILE_BYTES = 4_096;

    private final Workspace workspace;
    private final Report report;
    private final boolean quick;
    private final FileTree tree;
    private final int runs;

    SmallFilesBenchmark(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.quick = quick;
        this.tree = FileTree.of(quick ? 2_000 : 20_000, FILE_BYTES);
        this.runs = quick ? 1 : 3;
    }

    void run() throws Exception {
        inMemory();
        onDisk();
        FileTree all = FileTree.of(quick ? 20_000 : 100_000, FILE_BYTES);
        Runs<Double> seconds =
                Runs.within(Duration.ofSeconds(75), runs, runs + 1, () -> catchUpSeconds(workspace, all));
        report.addMeasured("catch_up_files_per_second", "files/s", ">= 10000", seconds, s -> all.files() / s);
    }

    private void inMemory() throws Exception {
        try (TreeTransfer transfer = new TreeTransfer(workspace, false)) {
            // In the third transfer, the compilers still need a third of the receiver's processor time.
            transfer.warmUp(tree, quick ? 1 : 5);
            Runs<Times> times = measure(transfer, "small_20k", List.of(Tool.RSYNC, Tool.RSYNCS, Tool.CP));
            double thousands = tree.files() / 1e3;
            report.addMeasured(
                    "small_20k_cpu_s_per_1000", "s", times, t -> t.warm().cpuSeconds() / thousands);
            report.addMeasured(
                    "small_20k_rsync_cpu_s_per_1000",
                    "s",
                    times,
                    t -> t.of(Tool.RSYNC).cpuSeconds() / thousands);
        }
    }

    private void onDisk() throws Exception {
        try (TreeTransfer transfer = new TreeTransfer(workspace, true)) {
            transfer.warmUp(tree, quick ? 1 : 2);
            measure(transfer, "small_20k_disk", List.of(Tool.RSYNC, Tool.RSYNCS));
        }
    }

    private Runs<Times> measure(TreeTransfer transfer, String name, List<Tool> tools) throws Exception {
        Runs<Times> times = transfer.measure(report, name, tree, tools, runs);
        report.addMeasured(
                name + "_files_per_s",
                "files/s",
                times,
                t -> tree.files() / t.warm().seconds());
        return times;
    }

    /** Time from the request to add an empty node until this node has published all files. */
    static double catchUpSeconds(Workspace workspace, FileTree all) throws IOException, InterruptedException {
        Path directory = workspace.inMemory("catch-up");
        try (NodeGroup nodes = NodeGroup.start(workspace, directory, 1)) {
            all.write(nodes.leader().files().resolve("tree"));
            nodes.leader().register("tree");
            ChildNode empty = nodes.newNode();
            return Taken.of(all.bytes(), () -> {
                        long joined = nodes.joinAllNanos();
                        return (empty.publishedNanos(all.files()) - joined) / 1e9;
                    })
                    .seconds();
        } finally {
            Workspace.delete(directory);
        }
    }
}
