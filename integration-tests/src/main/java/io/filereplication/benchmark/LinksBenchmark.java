package io.filereplication.benchmark;

import io.filereplication.benchmark.LinksSettings.Row;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.ToDoubleFunction;

/**
 * Measures groups whose members are behind links of a limited rate. Times are multiples of the limit, which is the time
 * of one copy over one link. The leader is the origin of all files, and a put waits for a majority of copies.
 */
final class LinksBenchmark {
    /** The size of the group in which trees, commits and bad links are measured, unless only one size is selected. */
    private static final int USUAL_NODES = 5;

    private static final long WARM_UP_BYTES = 4_000_000;
    /** The default of the AWS command line. */
    private static final long PART_BYTES = 8 << 20;

    private static final int BURST_KIB = 256;
    private static final int TREE_FILES = 2_000;
    private static final int SHARDS = 8;
    private static final long MEDIUM_BYTES = 2 << 20;
    private static final int MEDIUM_PUTS = 5;
    private static final int PARTS = 4;
    private static final int COMMITS_PER_SECOND = 50;
    private static final int IDLE_SECONDS = 5;
    private static final int SLOWER = 10;
    /** More than a member receives from Raft while a put begins. */
    private static final long FIRST_BYTES = 200_000;

    private static final long POLL_MILLIS = 10;
    private static final long ARRIVAL_TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(5);

    private final Workspace workspace;
    private final Report report;
    private final LinksSettings settings;

    LinksBenchmark(Workspace workspace, Report report, LinksSettings settings) {
        this.workspace = workspace;
        this.report = report;
        this.settings = settings;
    }

    void run() throws Exception {
        if (!ShapedNetwork.isAvailable(workspace)) {
            return;
        }
        report.add(Result.once("link_mbit", "Mbit/s", "", settings.mbit()));
        report.add(Result.once("file_mb", "MB", "", settings.bytes() / 1e6));
        report.add(Result.once("limit_s", "s", "", limitSeconds(settings.bytes())));
        boolean hasSyncthing = settings.rows().contains(Row.SYNCTHING) && SyncthingGroup.isInstalled();
        for (int size : settings.nodes()) {
            try (ShapedNetwork network = new ShapedNetwork(workspace, BURST_KIB)) {
                for (int i = 0; i < size; i++) {
                    network.addHost(settings.mbit());
                }
                measureNodes(network, size);
                if (hasSyncthing) {
                    measureSyncthing(network, size);
                }
            }
        }
    }

    private double limitSeconds(long bytes) {
        return ShapedNetwork.secondsFor(bytes, settings.mbit());
    }

    private void measureNodes(ShapedNetwork network, int size) throws Exception {
        boolean isUsual = size == USUAL_NODES || settings.nodes().size() == 1;
        List<Row> rows = settings.rows().stream()
                .filter(row -> row != Row.SYNCTHING && (isUsual || row == Row.FILE || row == Row.JOIN))
                .toList();
        if (rows.isEmpty()) {
            return;
        }
        Path directory = workspace.inMemory("links");
        try (NodeGroup nodes = NodeGroup.start(workspace, directory, size, network)) {
            Trial trial = new Trial(network, nodes, directory, size);
            trial.warmUp();
            for (Row row : rows) {
                trial.measure(row);
            }
        }
        Workspace.delete(directory);
    }

    private void measureSyncthing(ShapedNetwork network, int size) throws Exception {
        Path directory = workspace.inMemory("syncthing");
        try (SyncthingGroup group = new SyncthingGroup(workspace, network, directory, size)) {
            var _ = group.spreadSeconds("warm-up", WARM_UP_BYTES);
            Runs<Double> run = Runs.of(1, 1, () -> group.spreadSeconds("file", settings.bytes()));
            report.addMeasured(
                    "syncthing_everywhere_" + size + "_nodes",
                    "limits",
                    run,
                    seconds -> seconds / limitSeconds(settings.bytes()));
        }
        Workspace.delete(directory);
    }

    /**
     * The result of one put.
     *
     * @param returned limits until the put returned
     * @param everywhere limits until the members had published the file
     * @param originCopies bytes that the origin sent, over the size of the file
     */
    private record Spread(double returned, double everywhere, double originCopies) {}

    private record Commits(CommitProbe.Latencies idle, CommitProbe.Latencies busy) {}

    /**
     * The result of a large change with other puts beside it.
     *
     * @param change limits until the change returned
     * @param originCopies bytes that the origin sent, over the size of all files
     * @param mediumSeconds the median time of a put of 2 MiB, until it returned, or until it was everywhere if it
     *     waited for no copy
     * @param partsSeconds the time of an upload in parts, or NaN
     */
    private record Beside(double change, double originCopies, double mediumSeconds, double partsSeconds) {}

    private record Shards(Beside one, Beside many) {}

    /** The measurements of one group. Each ends when the links are idle again. */
    private final class Trial {
        private final ShapedNetwork network;
        private final NodeGroup nodes;
        private final Path directory;
        private final int size;
        private final ChildNode origin;
        private int files;
        private long storedBytes;

        Trial(ShapedNetwork network, NodeGroup nodes, Path directory, int size) {
            this.network = network;
            this.nodes = nodes;
            this.directory = directory;
            this.size = size;
            this.origin = nodes.leader();
        }

        void warmUp() throws Exception {
            var _ = new Put(WARM_UP_BYTES).await(nodes.others());
        }

        void measure(Row row) throws Exception {
            switch (row) {
                case FILE -> {
                    Runs<Spread> run = Runs.of(1, 1, () -> new Put(settings.bytes()).await(nodes.others()));
                    report.addMeasured(name("put"), "limits", "<= 1.3", run, Spread::returned);
                    report.addMeasured(name("everywhere"), "limits", "<= 1.3", run, Spread::everywhere);
                    report.addMeasured(name("origin_sends"), "copies", "<= 1.2", run, Spread::originCopies);
                }
                case JOIN -> add("new_member", "<= 1.4", this::join);
                case STREAM -> {
                    add("streamed_put", "<= 1.15", () -> streamedPut(settings.bytes(), 1));
                    add("streamed_parts", "<= 1.4", () -> streamedPut(PART_BYTES, 1));
                    add("streamed_4_parts", "<= 1.4", () -> streamedPut(PART_BYTES, 4));
                }
                case COMMITS -> {
                    Runs<Commits> run = Runs.of(1, 1, this::commits);
                    report.addMeasured(
                            name("commit_idle_p99"), "ms", run, c -> c.idle().p99());
                    report.addMeasured(
                            name("commit_p99_above_idle"),
                            "ms",
                            "<= 100",
                            run,
                            c -> c.busy().p99() - c.idle().p99());
                }
                case TREE -> add("tree", "<= 1.5", this::tree);
                case SHARDS -> measureShards();
                case SLOW -> add("others_of_slow_member", "<= 1.5", this::slowMember);
                case KILL -> add("others_of_killed_relay", "<= 1.8", this::killedRelay);
                case SYNCTHING -> throw new IllegalArgumentException(row + " has its own group");
            }
        }

        private String name(String figure) {
            return figure + "_" + size + "_nodes";
        }

        private void add(String figure, String goal, Runs.Run<Double> limits) throws Exception {
            report.addMeasured(name(figure), "limits", goal, Runs.of(1, 1, limits), Double::doubleValue);
        }

        /**
         * The new member's link is as fast as all others together, so the limit is their sum. The time begins when the
         * member has the log.
         */
        private double join() throws Exception {
            if (storedBytes < settings.bytes()) {
                var _ = new Put(settings.bytes()).await(nodes.others());
            }
            network.addHost((double) settings.mbit() * size);
            ChildNode member = nodes.newNode();
            member.pauseAtOnce();
            var _ = nodes.joinAllNanos();
            member.pause();
            long begun = member.resumeNanos();
            double seconds = (member.publishedNanos(files) - begun) / 1e9;
            nodes.remove(member);
            return seconds / (limitSeconds(storedBytes) / size);
        }

        /** The time from the first byte of a client, whose link has the same rate, until its put returns. */
        private double streamedPut(long partBytes, int atOnce) throws IOException {
            Path source = newSource(settings.bytes());
            ChildNode.Submitted put =
                    origin.stream(source.getFileName().toString(), source, partBytes, settings.mbit(), atOnce);
            var _ = lastPublishedNanos(nodes.others(), 1);
            Workspace.delete(source);
            return (put.doneNanos() - put.begunNanos()) / 1e9 / limitSeconds(settings.bytes());
        }

        private Commits commits() throws Exception {
            CommitProbe.Latencies unusedWarmUp = idleCommits();
            CommitProbe.Latencies idle = idleCommits();
            Path source = newSource(settings.bytes());
            origin.beginCommits(COMMITS_PER_SECOND);
            var _ = new Put(source, settings.bytes()).await(nodes.others());
            return new Commits(idle, origin.endCommits());
        }

        private CommitProbe.Latencies idleCommits() throws IOException, InterruptedException {
            origin.beginCommits(COMMITS_PER_SECOND);
            TimeUnit.SECONDS.sleep(IDLE_SECONDS);
            return origin.endCommits();
        }

        private double tree() throws IOException {
            FileTree tree = FileTree.mixed(TREE_FILES).scaledTo(settings.bytes());
            tree.write(origin.files().resolve("tree"));
            long begun = System.nanoTime();
            origin.register("tree");
            return (lastPublishedNanos(nodes.others(), TREE_FILES) - begun) / 1e9 / limitSeconds(tree.bytes());
        }

        /** A change that waits for one copy reaches the voters as any change reaches a listener. */
        private void measureShards() throws Exception {
            Runs<Shards> held = Runs.of(1, 1, () -> shards(size / 2 + 1));
            report.addMeasured(
                    name("shards"), "limits", "<= 1.3", held, run -> run.many().change());
            report.addMeasured(
                    name("shards_origin_sends"),
                    "copies",
                    "<= 1.2",
                    held,
                    run -> run.many().originCopies());
            addBeside("put", held, Beside::mediumSeconds);
            addBeside("parts", held, Beside::partsSeconds);
            addBeside("arrival", Runs.of(1, 1, () -> shards(1)), Beside::mediumSeconds);
        }

        private void addBeside(String what, Runs<Shards> runs, ToDoubleFunction<Beside> seconds) {
            ToDoubleFunction<Shards> besideOne = run -> seconds.applyAsDouble(run.one());
            report.addMeasured(name(what + "_beside_file"), "s", runs, besideOne);
            report.addMeasured(
                    name(what + "_beside_shards"),
                    "times",
                    "<= 2",
                    runs,
                    run -> seconds.applyAsDouble(run.many()) / besideOne.applyAsDouble(run));
        }

        private Shards shards(int copies) throws Exception {
            return new Shards(beside(1, settings.bytes(), copies), beside(SHARDS, settings.bytes() / 4, copies));
        }

        private Beside beside(int count, long bytes, int copies) throws Exception {
            long storedBefore = storedBytes;
            List<Path> sources = new ArrayList<>();
            for (int i = 0; i < count; i++) {
                sources.add(newSource(bytes));
            }
            long sentBefore = network.sentBytes(nodes.numberOf(origin));
            long begun = System.nanoTime();
            origin.beginChange(sources, copies);
            TimeUnit.SECONDS.sleep(1);

            long[] mediumNanos = new long[MEDIUM_PUTS];
            for (int i = 0; i < MEDIUM_PUTS; i++) {
                Path source = newSource(MEDIUM_BYTES);
                String path = source.getFileName().toString();
                ChildNode.Submitted put = origin.submit(path, source, copies);
                mediumNanos[i] = (copies > 1 ? put.doneNanos() : everywhereNanos(path)) - put.begunNanos();
                sources.add(source);
            }
            double partsSeconds = Double.NaN;
            if (copies > 1) {
                Path source = newSource(PARTS * PART_BYTES);
                ChildNode.Submitted put =
                        origin.stream(source.getFileName().toString(), source, PART_BYTES, settings.mbit(), PARTS);
                partsSeconds = (put.doneNanos() - put.begunNanos()) / 1e9;
                sources.add(source);
            }

            double changeSeconds = (origin.changedNanos() - begun) / 1e9;
            var _ = lastPublishedNanos(nodes.others(), sources.size());
            long sent = network.sentBytes(nodes.numberOf(origin)) - sentBefore;
            for (Path source : sources) {
                Workspace.delete(source);
            }
            long allBytes = storedBytes - storedBefore;
            return new Beside(
                    changeSeconds / limitSeconds(allBytes),
                    (double) sent / allBytes,
                    Result.quantile(mediumNanos, 0.5) / 1e9,
                    partsSeconds);
        }

        /** Polls the members' disks, because their count of published files includes those of the large change. */
        private long everywhereNanos(String path) throws IOException, InterruptedException {
            long until = System.nanoTime() + ARRIVAL_TIMEOUT_NANOS;
            while (!nodes.others().stream()
                    .allMatch(member -> Files.exists(member.files().resolve(path)))) {
                if (System.nanoTime() - until > 0) {
                    throw new IOException(path + " has not reached every member");
                }
                TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
            }
            return System.nanoTime();
        }

        /** Slows down the member that gets the first bytes, because the most members can depend on it. */
        private double slowMember() throws Exception {
            Put put = new Put(settings.bytes());
            ChildNode slow = put.firstToReceive(FIRST_BYTES);
            network.limit(nodes.numberOf(slow), (double) settings.mbit() / SLOWER);
            Spread spread = put.await(without(slow));
            network.limit(nodes.numberOf(slow), settings.mbit());
            var _ = slow.publishedNanos(1);
            return spread.everywhere();
        }

        /** Kills the first member that has half of the file. This is the last measurement of a group. */
        private double killedRelay() throws Exception {
            Put put = new Put(settings.bytes());
            ChildNode killed = put.firstToReceive(settings.bytes() / 2);
            killed.kill();
            return put.await(without(killed)).everywhere();
        }

        private List<ChildNode> without(ChildNode one) {
            return nodes.others().stream().filter(node -> node != one).toList();
        }

        private long lastPublishedNanos(List<ChildNode> members, int count) throws IOException {
            long last = Long.MIN_VALUE;
            for (ChildNode member : members) {
                last = Math.max(last, member.publishedNanos(count));
            }
            return last;
        }

        private Path newSource(long bytes) throws IOException {
            Path source = directory.resolve("file-" + files);
            FileTree.write(source, bytes);
            files++;
            storedBytes += bytes;
            return source;
        }

        /** A put of a new file, which runs in the background. */
        private final class Put {
            private final Path source;
            private final long bytes;
            private final long sentBefore;
            private final List<Long> receivedBefore = new ArrayList<>();
            private final Future<ChildNode.Submitted> submitted;

            Put(long bytes) throws IOException {
                this(newSource(bytes), bytes);
            }

            Put(Path source, long bytes) throws IOException {
                this.source = source;
                this.bytes = bytes;
                this.sentBefore = network.sentBytes(nodes.numberOf(origin));
                for (int i = 0; i < size; i++) {
                    receivedBefore.add(network.receivedBytes(i));
                }
                FutureTask<ChildNode.Submitted> task = new FutureTask<>(
                        () -> origin.submit(source.getFileName().toString(), source, size / 2 + 1));
                Thread thread = new Thread(task, "put");
                thread.setDaemon(true);
                thread.start();
                this.submitted = task;
            }

            /** Waits for the first member that has received so many bytes since the put began. */
            ChildNode firstToReceive(long wanted) throws Exception {
                while (true) {
                    boolean hadEnded = submitted.isDone();
                    for (ChildNode member : nodes.others()) {
                        int number = nodes.numberOf(member);
                        if (network.receivedBytes(number) - receivedBefore.get(number) >= wanted) {
                            return member;
                        }
                    }
                    if (hadEnded) {
                        throw new IOException("No member received " + wanted + " bytes during " + submitted.get());
                    }
                    TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
                }
            }

            /** Waits until the put has returned, and {@code members} have published the file. */
            Spread await(List<ChildNode> members) throws Exception {
                ChildNode.Submitted put = submitted.get();
                long everywhere = lastPublishedNanos(members, 1);
                long sent = network.sentBytes(nodes.numberOf(origin)) - sentBefore;
                Workspace.delete(source);
                double limitNanos = limitSeconds(bytes) * 1e9;
                return new Spread(
                        (put.doneNanos() - put.begunNanos()) / limitNanos,
                        (everywhere - put.begunNanos()) / limitNanos,
                        (double) sent / bytes);
            }
        }
    }
}
