package io.filereplication.benchmark;

import io.filereplication.time.Deadline;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;

/** Three processes of {@link IngestMain} on a disk. They end with their workspace. Not thread-safe. */
final class IngestGroup {
    static final Duration TIMEOUT = Duration.ofMinutes(5);

    private final List<ChildProcess> servers = new ArrayList<>();
    private final List<Path> roots = new ArrayList<>();
    private int turns;

    enum Kind {
        PLUGIN,
        RATIS
    }

    /** The work of one turn. */
    record Load(int fileBytes, int files, int writers) {}

    /** The figures of one turn. {@code directBytes} has the peak of each server, and the writing server is first. */
    record Turn(
            double mbPerSecond,
            double medianMillis,
            double maxMillis,
            double cpuSecondsPerGb,
            List<Long> directBytes) {}

    /** Starts the servers with these options of the JVM, and waits until they are ready. */
    IngestGroup(Workspace workspace, Kind kind, List<String> options) throws Exception {
        List<String> peers = Stream.of(1, 2, 3).map(ChildNode::newPeer).toList();
        for (String self : peers) {
            Path home = workspace.onDisk("ingest");
            List<String> arguments = new ArrayList<>(List.of(home.toString(), kind.name(), self));
            arguments.addAll(peers);
            servers.add(new ChildProcess(workspace, options, IngestMain.class, arguments, home.resolve("log")));
            roots.add(home.resolve("files"));
        }
        for (ChildProcess server : servers) {
            waitFor("the start of " + kind, 100, () -> Boolean.parseBoolean(server.send("ready")));
        }
    }

    /** Writes new files, waits until all disks have them, and deletes them. */
    Turn write(Load load, boolean isStream) throws Exception {
        String prefix = ++turns + "-";
        ChildProcess writer = servers.get(0);
        writer.send("prepare " + load.writers() + " " + load.fileBytes());
        long cpuBefore = cpuNanos();
        long begun = System.nanoTime();
        String[] latencies = writer.send("write " + prefix + " " + load.files() + " " + isStream)
                .split(" ", -1);
        for (int i = 0; i < load.files(); i++) {
            for (Path root : roots) {
                File file = root.resolve(prefix + i).toFile();
                waitFor(file.toString(), 2, () -> file.length() == load.fileBytes());
            }
        }
        double seconds = (System.nanoTime() - begun) / 1e9;
        double bytes = (double) load.fileBytes() * load.files();
        Turn turn = new Turn(
                bytes / 1e6 / seconds,
                Double.parseDouble(latencies[0]) / 1e6,
                Double.parseDouble(latencies[1]) / 1e6,
                (cpuNanos() - cpuBefore) / bytes,
                ofEach("direct"));
        for (ChildProcess server : servers) {
            server.send("clear");
        }
        return turn;
    }

    /** The open files and sockets of all servers together. */
    long descriptors() throws IOException {
        return ofEach("descriptors").stream().mapToLong(Long::longValue).sum();
    }

    private long cpuNanos() throws IOException {
        return ofEach("cpu").stream().mapToLong(Long::longValue).sum();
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
