package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.DoubleSupplier;
import java.util.stream.Stream;

/**
 * The benchmark {@code release}: the processor time of this build over that of the build in
 * {@code -Dbenchmark.released.jar}, for small files.
 *
 * <p>The speed of a virtual machine changes within minutes, by more than the builds differ. So both clusters run all
 * the time, and take short turns at the same work. A cluster's time also counts while the other has its turn, because
 * nodes do some work later.
 *
 * <p>The processor time of a process omits its waits for the disk, so the row that uses a disk also compares the rates.
 */
record ReleaseBenchmark(Workspace workspace, Report report, boolean quick) {
    private static final int NODES = 3;
    private static final long FILE_BYTES = 4_096;
    /** A node deletes the second names of its files a minute after their puts. */
    private static final Duration LATE_WORK = Duration.ofSeconds(75);

    /** A workload. Half of its rounds warm the nodes up. */
    private enum Row {
        LATENCY(16),
        SMALL_FILES(6),
        S3_PUT(16);

        private final int rounds;

        Row(int rounds) {
            this.rounds = rounds;
        }
    }

    @FunctionalInterface
    private interface Turn {
        void run() throws Exception;
    }

    /** The nodes of one build, and the work of one turn. */
    private record Cluster(AutoCloseable nodes, DoubleSupplier cpuSeconds, Turn turn) {}

    /** Processor seconds of both clusters. */
    private record Times(double ours, double released) {
        static Times of(Cluster ours, Cluster released) {
            return new Times(
                    ours.cpuSeconds().getAsDouble(), released.cpuSeconds().getAsDouble());
        }

        Times since(Times before) {
            return new Times(ours - before.ours, released - before.released);
        }

        double ratio() {
            return ours / released;
        }
    }

    /** This build relative to the released one. */
    private record Round(double cpuRatio, double rateRatio) {}

    void run() throws Exception {
        Optional<Path> jar = Workspace.releasedJar();
        if (jar.isEmpty()) {
            report.describe(
                    "Nothing is measured: name the command-line jar of a release with -Dbenchmark.released.jar");
            return;
        }
        for (Row row : BenchmarkProperties.selected("release.rows", Row.class)) {
            Cluster ours = start(row, S3Stores.newestJar());
            try (AutoCloseable unusedOurs = ours.nodes()) {
                Cluster released = start(row, jar.get());
                try (AutoCloseable unusedReleased = released.nodes()) {
                    compare(row, ours, released);
                }
            }
        }
    }

    private void compare(Row row, Cluster ours, Cluster released) throws Exception {
        int half = quick ? 1 : row.rounds / 2;
        Times started = Times.of(ours, released);
        for (int i = 0; i < half; i++) {
            var _ = round(ours, released);
        }
        Runs<Round> warm = Runs.of(half, half, () -> round(ours, released));
        TimeUnit.SECONDS.sleep(quick ? 0 : LATE_WORK.toSeconds());
        Times all = Times.of(ours, released).since(started);

        String name = BenchmarkProperties.name(row);
        report.add(Result.once(name + "_cpu_s", "s", "", all.ours()));
        report.add(Result.once(name + "_cpu_s_released", "s", "", all.released()));
        report.add(Result.once(name + "_cpu_over_released", "ratio", "<= 1.05", all.ratio()));
        report.addMeasured(name + "_warm_cpu_over_released", "ratio", "<= 1.05", warm, Round::cpuRatio);
        if (row == Row.S3_PUT) {
            report.addMeasured(name + "_warm_rate_vs_released", "ratio", ">= 0.95", warm, Round::rateRatio);
        }
    }

    /** The order of the turns cancels a steady change of the machine's speed. */
    private static Round round(Cluster ours, Cluster released) throws Exception {
        Times before = Times.of(ours, released);
        double ourSeconds = timeTurn(ours);
        double releasedSeconds = timeTurn(released) + timeTurn(released);
        ourSeconds += timeTurn(ours);
        return new Round(Times.of(ours, released).since(before).ratio(), releasedSeconds / ourSeconds);
    }

    private static double timeTurn(Cluster cluster) throws Exception {
        long begun = System.nanoTime();
        cluster.turn().run();
        return (System.nanoTime() - begun) / 1e9;
    }

    private Cluster start(Row row, Path jar) throws Exception {
        if (row == Row.S3_PUT) {
            S3Servers servers = new S3Servers(workspace);
            new S3Stores(workspace, servers).fr(jar, NODES, "");
            servers.awaitBucket();
            S3Workload workload = new S3Workload(servers, 0);
            int puts = quick ? 200 : 4_000;
            return new Cluster(
                    servers,
                    servers::cpuSeconds,
                    () -> workload.putSmall(S3Workload.CONNECTIONS, number -> number < puts));
        }
        Path directory = workspace.inMemory(BenchmarkProperties.name(row));
        NodeGroup nodes = Workspace.withJar(jar, () -> NodeGroup.start(workspace, directory, NODES));
        Path source = directory.resolve("source");
        FileTree.write(source, FILE_BYTES);
        Writes writes = new Writes(nodes, source, quick ? 10 : 1);
        return new Cluster(nodes, nodes::cpuSeconds, row == Row.LATENCY ? writes::puts : writes::tree);
    }

    /**
     * The work of the benchmarks {@code latency} and {@code small-files}. Each turn ends when all nodes have published
     * its files.
     */
    private static final class Writes {
        private static final int LONE_PUTS = 100;
        private static final int BATCHES = 30;
        private static final int PUTS_AT_ONCE = 32;
        private static final int TREE_FILES = 20_000;

        private final NodeGroup nodes;
        private final Path source;
        private final int divisor;
        private int paths;

        Writes(NodeGroup nodes, Path source, int divisor) {
            this.nodes = nodes;
            this.source = source;
            this.divisor = divisor;
        }

        /** Lone puts with a quorum of copies and with one copy, and then concurrent puts. */
        void puts() throws IOException, InterruptedException {
            for (int i = 0; i < LONE_PUTS / divisor; i++) {
                var _ = nodes.leader().submit(nextPath(), source, 1 + i % 2);
                awaitPublished(1);
                TimeUnit.MILLISECONDS.sleep(LatencyBenchmark.PAUSE_MILLIS);
            }
            int batches = BATCHES / divisor;
            for (int i = 0; i < batches; i++) {
                nodes.other()
                        .put(Stream.generate(this::nextPath)
                                .limit(PUTS_AT_ONCE)
                                .flatMap(path -> Stream.of(path, source.toString()))
                                .toList());
            }
            awaitPublished(batches * PUTS_AT_ONCE);
        }

        /** The leader registers a tree in place, and the other nodes pull it. */
        void tree() throws IOException {
            FileTree tree = FileTree.of(TREE_FILES / divisor, FILE_BYTES);
            String name = nextPath();
            for (ChildNode node : nodes.others()) {
                node.pause();
            }
            tree.write(nodes.leader().files().resolve(name));
            nodes.leader().register(name);
            for (ChildNode node : nodes.others()) {
                long unused = node.resumeNanos();
                unused = node.publishedNanos(tree.files());
            }
        }

        private String nextPath() {
            int number = paths++;
            return "d-" + number / 1_000 + "/" + number;
        }

        private void awaitPublished(int files) throws IOException {
            for (ChildNode node : nodes.others()) {
                var _ = node.publishedNanos(files);
            }
        }
    }
}
