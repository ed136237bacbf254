package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * The benchmark {@code latency}: puts files of 4 KiB on an idle cluster of three nodes. Measures the time until the put
 * returns, and the time until all other nodes have published the file. For comparison, measures a commit of a bare
 * counter. Puts alternate between a quorum of copies and one copy. Also measures puts beside other writers, and beside
 * the operations of {@link PauseBenchmark}.
 */
final class LatencyBenchmark {
    private static final int NODES = 3;
    private static final int PUTS_AT_ONCE = 32;
    private static final int COMMITS_PER_SECOND = 50;
    private static final long FILE_BYTES = 4_096;
    /** Pause between two samples, so that the cluster is idle again. */
    static final long PAUSE_MILLIS = 10;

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

    private enum Row {
        PUTS,
        DELETE,
        DIRECTORIES
    }

    void run() throws Exception {
        Set<Row> rows = BenchmarkProperties.selected("latency.rows", Row.class);
        PauseBenchmark pauses = new PauseBenchmark(workspace, report, quick);
        if (rows.contains(Row.PUTS)) {
            measurePuts();
        }
        if (rows.contains(Row.DELETE)) {
            Workspace.forEachBuild(pauses::massDelete);
        }
        if (rows.contains(Row.DIRECTORIES)) {
            Workspace.forEachBuild(pauses::manyDirectories);
        }
    }

    private void measurePuts() throws Exception {
        Path directory = workspace.inMemory("latency");
        try (NodeGroup nodes = NodeGroup.start(workspace, directory, NODES);
                CounterGroup counters = new CounterGroup(workspace, directory, NODES)) {
            Path source = directory.resolve("source");
            FileTree.write(source, FILE_BYTES);
            var _ = sample(nodes, counters, source, quick ? 300 : 1_500);
            Runs<Latencies> runs = Runs.of(quick ? 2 : 5, quick ? 2 : 10, () -> sample(nodes, counters, source, 300));
            report.addMeasured(
                    "published_over_commit_p50", "ratio", "<= 2.3", runs, l -> l.published50() / l.committed50());
            report.addMeasured("published_over_commit_p99", "ratio", "", runs, l -> l.published99() / l.committed99());
            report.addMeasured("put_majority_over_one_copy_p50", "ratio", "", runs, l -> l.put50() / l.oneCopy50());
            report.addMeasured("put_over_commit_p50", "ratio", "", runs, l -> l.put50() / l.committed50());
            report.addMeasured("put_ms_p50", "ms", "", runs, Latencies::put50);
            report.addMeasured("put_one_copy_ms_p50", "ms", "", runs, Latencies::oneCopy50);
            report.addMeasured("published_ms_p50", "ms", "", runs, Latencies::published50);
            report.addMeasured("published_ms_p99", "ms", "", runs, Latencies::published99);
            report.addMeasured("commit_ms_p50", "ms", "", runs, Latencies::committed50);
            report.addMeasured("commit_ms_p99", "ms", "", runs, Latencies::committed99);
            Runs<Loaded> loaded = Runs.of(3, 4, () -> underLoad(nodes, source));
            report.addMeasured(
                    "commit_during_puts_ms_p50",
                    "ms",
                    "",
                    loaded,
                    l -> l.commits().p50());
            report.addMeasured(
                    "commit_during_puts_ms_p99",
                    "ms",
                    "",
                    loaded,
                    l -> l.commits().p99());
            report.addMeasured("puts_per_second", "puts/s", "", loaded, Loaded::putsPerSecond);
            Runs<Beside> beside = Runs.of(3, 4, () -> besideWriters(nodes.leader(), source));
            report.addMeasured(
                    "put_beside_changes_over_puts_p99", "ratio", "<= 2", beside, b -> b.changes99() / b.puts99());
            report.addMeasured("put_beside_changes_ms_p99", "ms", "", beside, Beside::changes99);
            report.addMeasured("put_beside_puts_ms_p99", "ms", "", beside, Beside::puts99);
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
            var _ = publishedNanos(nodes);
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

    private record Loaded(CommitProbe.Latencies commits, double putsPerSecond) {}

    /** Times the leader's commits while a follower puts files as fast as it can. */
    private Loaded underLoad(NodeGroup nodes, Path source) throws IOException {
        nodes.leader().beginCommits(COMMITS_PER_SECOND);
        int before = puts;
        long begun = System.nanoTime();
        while (System.nanoTime() - begun < TimeUnit.SECONDS.toNanos(quick ? 4 : 10)) {
            nodes.other()
                    .put(Stream.generate(this::nextPath)
                            .limit(PUTS_AT_ONCE)
                            .flatMap(path -> Stream.of(path, source.toString()))
                            .toList());
        }
        double putsPerSecond = (puts - before) * 1e9 / (System.nanoTime() - begun);
        return new Loaded(nodes.leader().endCommits(), putsPerSecond);
    }

    /** The p99 of a put in milliseconds, beside changes of several paths and beside single puts of as many files. */
    private record Beside(double changes99, double puts99) {}

    private Beside besideWriters(ChildNode node, Path source) throws IOException {
        int samples = quick ? 200 : 500;
        return new Beside(
                node.besideP99Millis(nextPath(), source, true, samples),
                node.besideP99Millis(nextPath(), source, false, samples));
    }

    private ChildNode.Submitted submit(NodeGroup nodes, Path source, int copies) throws IOException {
        return nodes.leader().submit(nextPath(), source, copies);
    }

    private String nextPath() {
        int number = puts++;
        return "latency/d-" + number / 1_000 + "/file-" + number;
    }

    private static long publishedNanos(NodeGroup nodes) throws IOException {
        long last = 0;
        for (ChildNode node : nodes.others()) {
            last = Math.max(last, node.publishedNanos(1));
        }
        return last;
    }
}
