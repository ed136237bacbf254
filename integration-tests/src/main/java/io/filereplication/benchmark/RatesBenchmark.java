package io.filereplication.benchmark;

import static io.filereplication.benchmark.S3Servers.BUCKET;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.function.LongPredicate;

/**
 * The benchmark {@code release-rates}: the speed of reads, puts, deletes and fetches relative to the build in
 * {@code -Dbenchmark.released.jar}. As in {@link ReleaseBenchmark}, both builds run all the time and take short turns.
 */
record RatesBenchmark(Workspace workspace, Report report, boolean quick) {
    private static final long LARGE_BYTES = 64 << 20;
    private static final long MEDIUM_BYTES = 256 << 10;
    private static final int DELETED_FILES = 2_000;
    private static final Duration DELETE_TIMEOUT = Duration.ofMinutes(1);
    private static final String LARGE = BUCKET + "/large";
    private static final String MEDIUM = BUCKET + "/medium";

    private enum Row {
        GETS,
        PUTS,
        FETCHES,
        CHANGES
    }

    /** Does some work on the nodes of one build, and returns its rate in any unit. */
    @FunctionalInterface
    private interface Load<T> {
        double rate(T build) throws Exception;
    }

    /** Sends requests while {@code goesOn} is true, and returns their number or their bytes. */
    @FunctionalInterface
    private interface Requests {
        long send(S3Workload build, LongPredicate goesOn) throws Exception;
    }

    private record Pair<T>(T ours, T released) {}

    void run() throws Exception {
        Optional<Path> jar = Workspace.releasedJar();
        if (jar.isEmpty()) {
            report.describe(
                    "Nothing is measured: name the command-line jar of a release with -Dbenchmark.released.jar");
            return;
        }
        for (Row row : BenchmarkProperties.selected("release.rows", Row.class)) {
            if (row == Row.FETCHES) {
                fetches(jar.get());
                continue;
            }
            if (row == Row.CHANGES) {
                deletes(jar.get());
            }
            try (S3Servers ours = new S3Servers(workspace);
                    S3Servers released = new S3Servers(workspace)) {
                Pair<S3Workload> builds = new Pair<>(start(ours, S3Stores.newestJar()), start(released, jar.get()));
                if (row == Row.GETS) {
                    gets(builds);
                } else if (row == Row.CHANGES) {
                    smallPuts(builds);
                } else {
                    puts(builds);
                }
            }
        }
    }

    /** One node, so that its own costs make up as much of a request as possible. */
    private S3Workload start(S3Servers servers, Path jar) throws Exception {
        var _ = new S3Stores(workspace, servers).fr(jar, 1, "");
        servers.awaitBucket();
        return new S3Workload(servers, 500);
    }

    private void gets(Pair<S3Workload> builds) throws Exception {
        S3Content large = S3Content.fresh(LARGE_BYTES);
        S3Content medium = S3Content.fresh(MEDIUM_BYTES);
        for (S3Workload build : new S3Workload[] {builds.ours(), builds.released()}) {
            build.fill();
            var _ = build.put(large, LARGE) + build.put(medium, MEDIUM);
        }
        compare("get_64m", ">= 0.8", builds, timed((build, goesOn) -> build.getAgain(1, large, LARGE, goesOn)));
        compare("range_1m", ">= 0.8", builds, ranges(large, S3Workload.RANGE_BYTES));
        compare("range_4k", ">= 0.8", builds, ranges(large, S3Workload.SMALL_BYTES));
        compare("get_4k", ">= 0.9", builds, timed(S3Workload::getSmall));
        compare("get_256k", ">= 0.9", builds, timed((build, goesOn) -> {
            return build.getAgain(S3Workload.CONNECTIONS, medium, MEDIUM, goesOn);
        }));
    }

    private Load<S3Workload> ranges(S3Content content, int bytes) {
        return timed((build, goesOn) -> build.getRanges(content, LARGE, bytes, goesOn));
    }

    private void smallPuts(Pair<S3Workload> builds) throws Exception {
        compare("put_4k", ">= 0.95", builds, timed((build, goesOn) -> build.putSmall(S3Workload.CONNECTIONS, goesOn)));
    }

    private void puts(Pair<S3Workload> builds) throws Exception {
        smallPuts(builds);
        compare("put_2m", ">= 0.9", builds, newObjects(2 << 20));
        compare("put_64m", ">= 0.9", builds, newObjects(LARGE_BYTES));
    }

    private Load<S3Workload> newObjects(long sizeBytes) {
        return timed((build, goesOn) -> {
            long bytes = 0;
            while (goesOn.test(0)) {
                S3Content content = S3Content.fresh(sizeBytes);
                bytes += build.put(content, LARGE + "-" + content.number());
            }
            return bytes;
        });
    }

    private Load<S3Workload> timed(Requests requests) {
        return build -> {
            long begun = System.nanoTime();
            long done = requests.send(build, S3Workload.during(Duration.ofMillis(quick ? 100 : 500)));
            return (double) done / (System.nanoTime() - begun);
        };
    }

    private void fetches(Path jar) throws Exception {
        Path ourDirectory = workspace.onDisk("ours");
        Path otherDirectory = workspace.onDisk("released");
        try (NodeGroup ours = NodeGroup.start(workspace, ourDirectory, 2);
                NodeGroup released = Workspace.withJar(jar, () -> NodeGroup.start(workspace, otherDirectory, 2))) {
            Pair<NodeGroup> builds = new Pair<>(ours, released);
            compare("fetch_64m", ">= 0.9", builds, build -> fetch(build, FileTree.of(1, LARGE_BYTES)));
            compare("fetch_2m", ">= 0.9", builds, build -> fetch(build, FileTree.of(16, 2 << 20)));
            compare("fetch_4k", ">= 0.95", builds, build -> fetch(build, FileTree.of(1_000, 4 << 10)));
        }
    }

    private void deletes(Path jar) throws Exception {
        Path ourDirectory = workspace.onDisk("ours-deletes");
        Path otherDirectory = workspace.onDisk("released-deletes");
        try (NodeGroup ours = NodeGroup.start(workspace, ourDirectory, 1);
                NodeGroup released = Workspace.withJar(jar, () -> NodeGroup.start(workspace, otherDirectory, 1))) {
            compare("delete_2000", ">= 0.95", new Pair<>(ours, released), build -> delete(build.leader()));
        }
    }

    /** Registers a tree, and times one change that deletes it, until its directory has left the storage root. */
    private static double delete(ChildNode node) throws IOException, InterruptedException {
        String name = "tree-" + System.nanoTime();
        Path directory = node.files().resolve(name);
        FileTree.of(DELETED_FILES, 16).write(directory);
        node.register(name);
        long begun = System.nanoTime();
        node.delete(name, DELETED_FILES);
        while (Files.exists(directory)) {
            if (System.nanoTime() - begun > DELETE_TIMEOUT.toNanos()) {
                throw new IOException(directory + " is still there after " + DELETE_TIMEOUT.toSeconds() + " s");
            }
            Thread.sleep(1);
        }
        return (double) DELETED_FILES / (System.nanoTime() - begun);
    }

    /** The leader registers a tree while the other node pauses, and that node then fetches it. */
    private static double fetch(NodeGroup nodes, FileTree tree) throws IOException {
        String name = "tree-" + System.nanoTime();
        nodes.other().pause();
        tree.write(nodes.leader().files().resolve(name));
        nodes.leader().register(name);
        long begun = nodes.other().resumeNanos();
        return (double) tree.bytes() / (nodes.other().publishedNanos(tree.files()) - begun);
    }

    /** The first rounds warm the nodes up. */
    private <T> void compare(String name, String aim, Pair<T> builds, Load<T> load) throws Exception {
        Runs.Run<Double> round = () -> {
            double ours = load.rate(builds.ours());
            double released = load.rate(builds.released()) + load.rate(builds.released());
            return (ours + load.rate(builds.ours())) / released;
        };
        int rounds = quick ? 1 : 5;
        var _ = Runs.of(rounds, rounds, round);
        report.addMeasured(name + "_vs_released", "ratio", aim, Runs.of(rounds, rounds, round), ratio -> ratio);
    }
}
