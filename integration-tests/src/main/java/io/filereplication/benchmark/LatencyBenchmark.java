package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;

/**
 * The benchmark {@code latency}: puts files of 4 KiB on an idle cluster of three nodes. Measures the time until the put
 * returns, and the time until all other nodes have published the file. For comparison, measures a commit of a bare
 * counter. Puts alternate between a quorum of copies and one copy.
 */
final class LatencyBenchmark {
    private static final int NODES = 3;
    private static final long FILE_BYTES = 4_096;
    /** Pause between two samples, so that the cluster is idle again. */
    private static final long PAUSE_MILLIS = 10;

    private final Workspace workspace;
    private final Report report;
    private final boolean quick;
    private int puts;

    LatencyBenchmark(Workspace workspace, Report report, boolean quick) {
        this.workspace = workspace;
        this.report = report;
        this.quick = quick;
    }

    /**
     * Latencies of one run in milliseconds: published on all nodes, counter committed, put with a quorum, put with one
     * copy.
     */
    private record Latencies(
            double published50,
            double published99,
            double committed50,
            double committed99,
            double put50,
            double oneCopy50) {}

    void run() throws Exception {
        Path directory = workspace.inMemory("latency");
        try (NodeGroup nodes = NodeGroup.start(workspace, directory, NODES);
                CounterGroup counters = new CounterGroup(workspace, directory, NODES)) {
            Path source = directory.resolve("source");
            FileTree.write(source, FILE_BYTES);
            Latencies unused = sample(nodes, counters, source, quick ? 300 : 1_500);
            Runs<Latencies> runs = Runs.of(quick ? 2 : 5, quick ? 2 : 10, () -> sample(nodes, counters, source, 300));
            report.addMeasured(
                    "published_over_commit_p50", "ratio", "<= 2.3", runs, l -> l.published50() / l.committed50());
            report.addMeasured("published_over_commit_p99", "ratio", "", runs, l -> l.published99() / l.committed99());
            report.addMeasured("put_majority_over_one_copy_p50", "ratio", "", runs, l -> l.put50() / l.oneCopy50());
            report.addMeasured("put_ms_p50", "ms", "", runs, Latencies::put50);
            report.addMeasured("put_one_copy_ms_p50", "ms", "", runs, Latencies::oneCopy50);
            report.addMeasured("published_ms_p50", "ms", "", runs, Latencies::published50);
            report.addMeasured("published_ms_p99", "ms", "", runs, Latencies::published99);
            report.addMeasured("commit_ms_p50", "ms", "", runs, Latencies::committed50);
            report.addMeasured("commit_ms_p99", "ms", "", runs, Latencies::committed99);
        }
        Workspace.delete(directory);
    }

    private Latencies sample(NodeGroup nodes, CounterGroup counters, Path source, int samples)
            throws IOException, InterruptedException {
        long[] published = new long[samples];
        long[] committed = new long[samples];
        long[] put = new long[samples];
        long[] oneCopy = new long[samples];
        for (int i = 0; i < samples; i++) {
            ChildNode.Submitted majority = submit(nodes, source, NODES / 2 + 1);
            put[i] = majority.doneNanos() - majority.begunNanos();
            published[i] = publishedNanos(nodes) - majority.begunNanos();
            TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
            committed[i] = counters.countNanos();
            TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
            ChildNode.Submitted one = submit(nodes, source, 1);
            oneCopy[i] = one.doneNanos() - one.begunNanos();
            long unused = publishedNanos(nodes);
            TimeUnit.MILLISECONDS.sleep(PAUSE_MILLIS);
        }
        return new Latencies(
                Result.quantile(published, 0.5) / 1e6,
                Result.quantile(published, 0.99) / 1e6,
                Result.quantile(committed, 0.5) / 1e6,
                Result.quantile(committed, 0.99) / 1e6,
                Result.quantile(put, 0.5) / 1e6,
                Result.quantile(oneCopy, 0.5) / 1e6);
    }

    private ChildNode.Submitted submit(NodeGroup nodes, Path source, int copies) throws IOException {
        String path = "latency/d-" + puts / 1_000 + "/file-" + puts;
        puts++;
        return nodes.leader().submit(path, source, copies);
    }

    private static long publishedNanos(NodeGroup nodes) throws IOException {
        long last = 0;
        for (ChildNode node : nodes.others()) {
            last = Math.max(last, node.publishedNanos(1));
        }
        return last;
    }
}
