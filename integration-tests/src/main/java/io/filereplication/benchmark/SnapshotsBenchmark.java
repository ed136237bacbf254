package io.filereplication.benchmark;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;

/**
 * The benchmarks {@code snapshots} and {@code large-snapshot}: a member with an empty or older disk gets the snapshot
 * of a store on RocksDB, from Ratis itself and from the plugin. Both use the same files of the same leader. The member
 * is a listener, so the group needs no third process.
 */
final class SnapshotsBenchmark {
    private static final long TIMEOUT_NANOS = TimeUnit.MINUTES.toNanos(6);
    private static final int POLL_MILLIS = 20;

    private final Workspace workspace;
    private final Report report;
    private final boolean quick;
    private final String leaderPeer = ChildNode.newPeer(1);
    private final String memberPeer = ChildNode.newPeer(2);
    private final Path directory;
    private final Path leaderHome;

    /** The number of values in the leader's snapshot. */
    private int values;

    /** The log index of the leader's snapshot. */
    private long snapshot;

    SnapshotsBenchmark(Workspace workspace, Report report, boolean quick) throws IOException {
        this.workspace = workspace;
        this.report = report;
        this.quick = quick;
        this.directory = workspace.onDisk("snapshots");
        this.leaderHome = directory.resolve("leader");
    }

    void run() throws Exception {
        generate(quick ? 200 : 1_000);
        Runs<Both<Double>> times = compare(quick ? 1 : 3, this::seconds);
        add("install", "s", "", times, Double::doubleValue);
        report.addMeasured("install_vs_ratis", "ratio", "<= 0.7", times, both -> both.plugin() / both.ratis());

        Runs<Both<Unbroken>> unbroken = compare(1, this::unbroken);
        add("leader_heap", "MB", "<= 64", unbroken, run -> run.heapBytes() / 1e6);

        Both<Unbroken> whole = unbroken.values().get(0);
        Runs<Both<Broken>> broken =
                compare(1, ships -> broken(ships, (ships ? whole.plugin() : whole.ratis()).sentBytes()));
        add("sent_again_after_break", "MB", "<= 1 MiB for each of 4 files", broken, run -> run.sentAgain() / 1e6);
        add("stored_again_after_break", "MB", "", broken, run -> run.storedAgain() / 1e6);

        long before = snapshotBytes();
        write(values / 20);
        String goal = String.format(Locale.ROOT, "the new %.1f MB", (snapshotBytes() - before) / 1e6);
        add("second_install", "MB", goal, compare(1, this::sentForSecond), sent -> sent / 1e6);
    }

    private void generate(int count) throws Exception {
        StoreMain.generate(leaderHome, count);
        values = count;
        snapshot = count;
    }

    private void write(int count) throws Exception {
        try (Server leader = leader(false)) {
            leader.send("write " + values + " " + count);
            values += count;
            snapshot = Long.parseLong(leader.send("snapshot"));
            // Ratis deletes log files in the background.
            await(
                    "the purge",
                    () -> bytes(StoreMain.raftDirectory(leaderHome).resolve("current")) < ((long) count << 20));
        }
    }

    /** One result for Ratis and one for the plugin, from runs one after the other. */
    private record Both<T>(T ratis, T plugin) {}

    @FunctionalInterface
    private interface Measured<T> {
        T measure(boolean ships) throws Exception;
    }

    /** Repeats no run on a busy machine, because each one takes long. */
    private static <T> Runs<Both<T>> compare(int count, Measured<T> measured) throws Exception {
        return Runs.of(count, count, () -> new Both<>(measured.measure(false), measured.measure(true)));
    }

    private <T> void add(String name, String unit, String goal, Runs<Both<T>> runs, ToDoubleFunction<T> figure) {
        String suffix = "_" + unit.toLowerCase(Locale.ROOT);
        report.addMeasured(name + "_ratis" + suffix, unit, "", runs, both -> figure.applyAsDouble(both.ratis()));
        report.addMeasured(name + suffix, unit, goal, runs, both -> figure.applyAsDouble(both.plugin()));
    }

    private double seconds(boolean ships) throws Exception {
        Workspace.delete(memberHome(ships));
        try (Server leader = leader(ships)) {
            return install(leader, ships);
        }
    }

    private record Unbroken(long heapBytes, long sentBytes) {}

    private Unbroken unbroken(boolean ships) throws Exception {
        Workspace.delete(memberHome(ships));
        try (Server leader = leader(ships)) {
            leader.send("measure");
            long sent = sentToInstall(leader, ships);
            return new Unbroken(Long.parseLong(leader.send("heap")), sent);
        }
    }

    /**
     * Bytes that were sent twice, and the part of them that was on the member's disk. The others were in network
     * buffers at the break.
     */
    private record Broken(double sentAgain, double storedAgain) {}

    /**
     * Kills the new member when it has half of the bytes, and starts it again. {@code whole}: the bytes sent without a
     * break.
     */
    private Broken broken(boolean ships, long whole) throws Exception {
        Path home = memberHome(ships);
        Workspace.delete(home);
        long size = snapshotBytes();
        try (Server leader = leader(ships)) {
            long before = loopbackBytes();
            try (Server killed = new Server(home, memberPeer, ships)) {
                await("half of the snapshot", () -> bytes(home) >= size / 2);
            }
            double missing = 1 - (double) bytes(home) / size;
            long rest = sentToInstall(leader, ships);
            return new Broken((double) (loopbackBytes() - before - whole), rest - missing * whole);
        }
    }

    /** The member still has the snapshot of the run before. */
    private long sentForSecond(boolean ships) throws Exception {
        try (Server leader = leader(ships)) {
            return sentToInstall(leader, ships);
        }
    }

    private long sentToInstall(Server leader, boolean ships) throws Exception {
        long before = loopbackBytes();
        install(leader, ships);
        return loopbackBytes() - before;
    }

    /** Runs the member until it has the snapshot. Returns the seconds from the start of its server. */
    private double install(Server leader, boolean ships) throws Exception {
        try (Server member = new Server(memberHome(ships), memberPeer, ships)) {
            await("the installation", () -> {
                leader.requireMemory();
                member.requireMemory();
                return Long.parseLong(member.send("applied")) >= snapshot;
            });
            double seconds = Long.parseLong(member.send("nanos")) / 1e9;
            if (!Boolean.parseBoolean(member.send("has " + (values - 1)))) {
                throw new IOException("The member does not have the last value");
            }
            return seconds;
        }
    }

    /**
     * Starts the leader. With the plugin, waits until it has hashed its snapshot, as it does long before a member needs
     * it.
     */
    private Server leader(boolean ships) throws Exception {
        Server leader = new Server(leaderHome, leaderPeer, ships);
        await("a leader", () -> Boolean.parseBoolean(leader.send("leader")));
        if (ships) {
            await("the offer of the snapshot", () -> {
                try (Stream<Path> lists =
                        Files.list(StoreMain.raftDirectory(leaderHome).resolve(".filereplication/lists"))) {
                    return lists.anyMatch(list -> list.toString().contains("_" + snapshot + "-"));
                }
            });
        }
        return leader;
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        long begun = System.nanoTime();
        while (!condition.call()) {
            if (System.nanoTime() - begun > TIMEOUT_NANOS) {
                throw new IOException("Waited too long for " + what);
            }
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
        }
    }

    private Path memberHome(boolean ships) {
        return directory.resolve(ships ? "member-plugin" : "member-ratis");
    }

    private long snapshotBytes() throws IOException {
        return bytes(StoreMain.raftDirectory(leaderHome).resolve("sm"));
    }

    private static long bytes(Path below) throws IOException {
        try (Stream<Path> files = Files.walk(below)) {
            return files.filter(Files::isRegularFile)
                    .mapToLong(file -> file.toFile().length())
                    .sum();
        } catch (UncheckedIOException e) {
            return 0; // A file was renamed during the walk.
        }
    }

    /** All bytes that went through the loopback interface, also those of other processes in this network namespace. */
    private static long loopbackBytes() throws IOException {
        for (String line : Files.readAllLines(Path.of("/proc/net/dev"))) {
            if (line.strip().startsWith("lo:")) {
                return Long.parseLong(line.strip().substring(3).strip().split(" +", 2)[0]);
            }
        }
        throw new IOException("/proc/net/dev has no interface lo");
    }

    /** One server in its own process. */
    private final class Server implements AutoCloseable {
        private final ChildProcess process;
        private final Path log;
        private long logBytes;

        Server(Path home, String peer, boolean ships) throws IOException {
            log = Path.of(Files.createDirectories(home) + ".log");
            // RocksDB's library is written to the temporary directory, and stays when the process is killed.
            process = new ChildProcess(
                    workspace,
                    List.of("-Xmx3g", "-Djava.io.tmpdir=" + directory),
                    StoreMain.class,
                    List.of(home.toString(), Boolean.toString(ships), peer, leaderPeer, memberPeer),
                    log);
        }

        String send(String request) throws IOException {
            return process.send(request);
        }

        void requireMemory() throws IOException {
            long before = logBytes;
            logBytes = Files.size(log);
            for (String line : logBytes == before ? List.<String>of() : Files.readAllLines(log)) {
                if (line.contains("MemoryError")) {
                    throw new IOException(log.getFileName() + ": " + line);
                }
            }
        }

        /** Kills the process, because a server of Ratis can take long to close. */
        @Override
        public void close() throws InterruptedException {
            process.kill();
        }
    }
}
