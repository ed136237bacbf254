package io.filereplication.benchmark;

import io.filereplication.time.Deadline;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/** The processes of {@link IngestMain} that form one group on a disk. Server 0 leads. Not thread-safe. */
final class IngestGroup {
    static final Duration TIMEOUT = Duration.ofMinutes(5);

    private final Workspace workspace;
    private final Hosts hosts;
    private final List<ChildProcess> servers = new ArrayList<>();
    private final List<List<String>> commands = new ArrayList<>();
    private final List<Path> homes = new ArrayList<>();
    private int turns;

    enum Kind {
        PLUGIN,
        RATIS
    }

    /** The members on which the writers run. */
    enum Origin {
        LEADER,
        FOLLOWER,
        ALL
    }

    /** Each of the {@code writers} threads of an origin puts one file after another. */
    record Load(int fileBytes, int writers, Origin origin) {
        Load(int fileBytes, int writers) {
            this(fileBytes, writers, Origin.LEADER);
        }
    }

    /**
     * The figures of one turn.
     *
     * @param copies the bytes that the first origin sent over its link, for each byte that was put; NaN on loopback
     * @param directBytes the peak of each server
     */
    record Turn(double mbPerSecond, Latency latency, double copies, double cpuSecondsPerGb, List<Long> directBytes) {}

    record Latency(double medianMillis, double maxMillis) {}

    /** Starts the servers with these options of the JVM. Call {@link #awaitReady} before writing. */
    IngestGroup(Workspace workspace, Kind kind, List<String> options, Hosts hosts, int voters) throws IOException {
        this.workspace = workspace;
        this.hosts = hosts;
        List<String> peers = IntStream.range(0, voters).mapToObj(hosts::peer).toList();
        for (int number = 0; number < voters; number++) {
            Path home = workspace.onDisk("ingest");
            List<String> arguments = new ArrayList<>(List.of(home.toString(), kind.name(), peers.get(number)));
            arguments.addAll(peers);
            List<String> command = new ArrayList<>(hosts.launcher(number));
            command.addAll(Workspace.java(options, IngestMain.class, arguments));
            homes.add(home);
            commands.add(command);
            servers.add(launch(number));
        }
    }

    private ChildProcess launch(int number) throws IOException {
        return new ChildProcess(
                workspace, commands.get(number), homes.get(number).resolve("log"));
    }

    void awaitReady() throws Exception {
        for (ChildProcess server : servers) {
            waitFor("server 0 to lead, and all to catch up", 100, () -> Boolean.parseBoolean(server.send("ready")));
        }
    }

    /** Writes this number of new files, and waits until all disks have them. */
    Turn write(Load load, int files, boolean isStream) throws Exception {
        return new Writing(load, files, isStream).finish();
    }

    /** Starts new puts for this long, and waits until all disks have their files. */
    Turn write(Load load, Duration duration, boolean isStream) throws Exception {
        Writing writing = startWriting(load, isStream);
        TimeUnit.NANOSECONDS.sleep(duration.toNanos());
        writing.stop();
        return writing.finish();
    }

    Writing startWriting(Load load, boolean isStream) throws IOException {
        return new Writing(load, Integer.MAX_VALUE, isStream);
    }

    /** A turn in progress. */
    final class Writing {
        private final int turn = ++turns;
        private final Load load;
        private final List<ChildProcess> origins;
        private final long cpuBefore;
        private final double sentBefore;
        private final long startNanos;

        private Writing(Load load, int maxFiles, boolean isStream) throws IOException {
            this.load = load;
            origins = switch (load.origin()) {
                case LEADER -> List.of(servers.get(0));
                case FOLLOWER -> List.of(servers.get(1));
                case ALL -> List.copyOf(servers);
            };
            send(origins, "prepare " + load.writers() + " " + load.fileBytes());
            cpuBefore = cpuNanos();
            sentBefore = sentBytes(origins.get(0));
            startNanos = System.nanoTime();
            for (int origin = 0; origin < origins.size(); origin++) {
                origins.get(origin).send("start " + prefix(origin) + " " + maxFiles + " " + isStream);
            }
        }

        private String prefix(int origin) {
            return turn + "-" + origin + "-";
        }

        /** Leaves the puts that have already returned out of the latency. */
        void resetLatency() throws IOException {
            send(origins, "reset");
        }

        /** Lets each writer end after its current put. */
        void stop() throws IOException {
            send(origins, "stop");
        }

        /** Waits until all puts have returned. */
        Latency awaitPuts() throws IOException {
            LongStream.Builder all = LongStream.builder();
            for (ChildProcess origin : origins) {
                Stream.of(origin.send("await").split(" ", -1))
                        .mapToLong(Long::parseLong)
                        .forEach(all);
            }
            long[] nanos = all.build().toArray();
            return new Latency(Result.quantile(nanos, 0.5) / 1e6, Result.quantile(nanos, 1) / 1e6);
        }

        /** Waits until all disks have the files of the puts that have returned, and returns the number of files. */
        int awaitFiles() throws Exception {
            int total = 0;
            for (int origin = 0; origin < origins.size(); origin++) {
                int files = Integer.parseInt(origins.get(origin).send("files"));
                for (int i = 0; i < files; i++) {
                    for (Path home : homes) {
                        File file = home.resolve("files/" + prefix(origin) + i).toFile();
                        waitFor(file.toString(), 2, () -> file.length() == load.fileBytes());
                    }
                }
                total += files;
            }
            return total;
        }

        private Turn finish() throws Exception {
            Latency latency = awaitPuts();
            double bytes = (double) load.fileBytes() * awaitFiles();
            double seconds = (System.nanoTime() - startNanos) / 1e9;
            return new Turn(
                    bytes / 1e6 / seconds,
                    latency,
                    (sentBytes(origins.get(0)) - sentBefore) / bytes,
                    (cpuNanos() - cpuBefore) / bytes,
                    ofEach("direct"));
        }
    }

    void deleteFiles() throws IOException {
        send(servers, "clear");
    }

    /** Only for {@link Kind#RATIS}. */
    void setPacketKib(int kib) throws IOException {
        send(servers, "packet " + (kib << 10));
    }

    /** Only for a group on a {@link ShapedNetwork}. */
    void limitLink(int number, double mbit) throws IOException, InterruptedException {
        ((ShapedNetwork) hosts).limit(number, mbit);
    }

    void signal(int number, String signal) throws IOException, InterruptedException {
        String command = "kill -" + signal + " " + servers.get(number).pid();
        var _ = workspace.run(List.of("sh", "-c", command), null, TIMEOUT);
    }

    void kill(int number) throws InterruptedException {
        servers.get(number).kill();
    }

    /** Starts a server again after {@link #kill}. */
    void restart(int number) throws IOException {
        servers.set(number, launch(number));
    }

    /** Ends the servers. Their files and their network are removed with the workspace. */
    void killAll() throws InterruptedException {
        for (ChildProcess server : servers) {
            server.kill();
        }
    }

    List<String> logs() throws IOException {
        List<String> logs = new ArrayList<>();
        for (Path home : homes) {
            logs.add(Files.readString(home.resolve("log")));
        }
        return logs;
    }

    /** The open files and sockets of all servers together. */
    long descriptors() throws IOException {
        return ofEach("descriptors").stream().mapToLong(Long::longValue).sum();
    }

    long cpuNanos() throws IOException {
        return ofEach("cpu").stream().mapToLong(Long::longValue).sum();
    }

    private double sentBytes(ChildProcess server) throws IOException {
        return hosts instanceof ShapedNetwork network
                ? (double) network.sentBytes(servers.indexOf(server))
                : Double.NaN;
    }

    private static void send(List<ChildProcess> receivers, String request) throws IOException {
        for (ChildProcess receiver : receivers) {
            receiver.send(request);
        }
    }

    private List<Long> ofEach(String request) throws IOException {
        List<Long> numbers = new ArrayList<>();
        for (ChildProcess server : servers) {
            numbers.add(Long.parseLong(server.send(request)));
        }
        return numbers;
    }

    private static void waitFor(String what, long pollMillis, Callable<Boolean> isReached) throws Exception {
        Deadline deadline = new Deadline(System::nanoTime, TIMEOUT);
        while (!isReached.call()) {
            if (deadline.isOver()) {
                throw new TimeoutException("Waited " + TIMEOUT.toMinutes() + " minutes for " + what);
            }
            TimeUnit.MILLISECONDS.sleep(pollMillis);
        }
    }
}
