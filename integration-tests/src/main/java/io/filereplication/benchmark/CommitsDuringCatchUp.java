package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Compares the latency of commits on an idle cluster with the latency while one of three nodes pulls large files at
 * full speed.
 */
final class CommitsDuringCatchUp {
    private static final int NODES = 3;
    private static final int FILES = 4;
    private static final int PER_SECOND = 200;

    private final Workspace workspace;
    private final Report report;
    private final boolean quick;
    private final long fileBytes;

    CommitsDuringCatchUp(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.quick = quick;
        this.fileBytes = (quick ? 256L : 512L) << 20;
    }

    private record Commits(CommitProbe.Latencies idle, CommitProbe.Latencies busy) {}

    /** With {@code isOnDisk}, the Raft logs share the disk with the files. */
    void run(boolean isOnDisk) throws Exception {
        Path directory = isOnDisk ? workspace.onDisk("commits") : workspace.inMemory("commits");
        String commit = isOnDisk ? "commit_disk" : "commit";
        List<Path> sources = new ArrayList<>();
        for (int i = 0; i < FILES; i++) {
            sources.add(directory.resolve("source-" + i));
        }
        try (NodeGroup nodes = NodeGroup.start(workspace, directory, NODES)) {
            // This node only votes. The other one pulls.
            nodes.others().get(1).pause();
            var _ = measure(nodes, sources);
            Runs<Commits> runs = Runs.of(quick ? 1 : 3, quick ? 1 : 5, () -> measure(nodes, sources));
            report.addMeasured(
                    commit + "_p99_during_catch_up_vs_idle",
                    "ratio",
                    "<= 2 (stretch 1.3)",
                    runs,
                    c -> c.busy().p99() / c.idle().p99());
            report.addMeasured(
                    commit + "_idle_p99_ms", "ms", "", runs, c -> c.idle().p99());
            report.addMeasured(
                    commit + "_during_catch_up_p99_ms",
                    "ms",
                    "",
                    runs,
                    c -> c.busy().p99());
            report.addMeasured(
                    commit + "_during_catch_up_p50_ms",
                    "ms",
                    "",
                    runs,
                    c -> c.busy().p50());
        }
        Workspace.delete(directory);
    }

    private Commits measure(NodeGroup nodes, List<Path> sources) throws IOException, InterruptedException {
        nodes.other().pause();
        List<String> puts = new ArrayList<>();
        for (Path source : sources) {
            Workspace.delete(source);
            FileTree.write(source, fileBytes);
            puts.addAll(List.of(source.getFileName().toString(), source.toString()));
        }
        nodes.leader().put(puts);
        for (Path source : sources) {
            Workspace.delete(source);
        }
        nodes.leader().beginCommits(PER_SECOND);
        TimeUnit.SECONDS.sleep(quick ? 3 : 6);
        CommitProbe.Latencies idle = nodes.leader().endCommits();
        nodes.leader().beginCommits(PER_SECOND);
        long unused = nodes.other().resumeNanos();
        unused = nodes.other().publishedNanos(FILES);
        return new Commits(idle, nodes.leader().endCommits());
    }
}
