package io.filereplication.benchmark;

import io.filereplication.cluster.S3Connection;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * The processes of one S3 store, with their directory. {@link #close} ends the processes, and deletes their large
 * files.
 */
final class S3Servers implements AutoCloseable {
    static final String BUCKET = "/bench";

    private static final Duration START_TIMEOUT = Duration.ofMinutes(2);
    private static final Duration REPLY_TIMEOUT = Duration.ofMinutes(5);
    private static final Duration MAX_SETTLING = Duration.ofSeconds(10);
    private static final int POLL_MILLIS = 250;
    /** Servers that use less of one processor have no work left. */
    private static final double IDLE = 0.15;

    private static final int FLUSH_COLUMN = 15;
    private static final int SHOWN_LOG_CHARS = 2_000;
    private static final int MAX_KEPT_BYTES = 512 << 10;

    final Path home;
    private final Workspace workspace;
    private final List<Process> processes = new ArrayList<>();
    private final List<Integer> ports = new ArrayList<>();

    S3Servers(Workspace workspace) throws IOException {
        this.workspace = workspace;
        this.home = workspace.onDisk("s3");
    }

    /**
     * Starts a server that serves S3 at {@code port}. It inherits no variable but the path, so it gets no proxy and no
     * user's settings.
     */
    void start(int port, Map<String, String> environment, List<String> command) throws IOException {
        ProcessBuilder builder = new ProcessBuilder(command)
                .directory(home.toFile())
                .redirectErrorStream(true)
                .redirectOutput(log(processes.size()).toFile());
        builder.environment().keySet().retainAll(List.of("PATH"));
        builder.environment().put("HOME", home.toString());
        builder.environment().putAll(environment);
        processes.add(workspace.start(builder));
        ports.add(port);
    }

    private Path log(int server) {
        return home.resolve("log" + server);
    }

    /** Runs a command in the store's directory, and returns all of its output. */
    String run(String... command) throws IOException, InterruptedException {
        List<String> merged = new ArrayList<>(List.of("sh", "-c", "exec \"$@\" 2>&1", "sh"));
        merged.addAll(List.of(command));
        return workspace.run(merged, home, START_TIMEOUT).strip();
    }

    int size() {
        return ports.size();
    }

    /** Consecutive numbers connect to the servers in turn. */
    S3Connection connect(int number) throws IOException {
        return new S3Connection(ports.get(number % size()), REPLY_TIMEOUT);
    }

    @FunctionalInterface
    interface Attempt {
        void run() throws IOException, InterruptedException;
    }

    /** Repeats a step of the setup until the servers are ready for it. */
    void await(Attempt attempt) throws IOException, InterruptedException {
        long end = System.nanoTime() + START_TIMEOUT.toNanos();
        while (true) {
            try {
                attempt.run();
                return;
            } catch (IOException e) {
                if (System.nanoTime() - end > 0 || !processes.stream().allMatch(Process::isAlive)) {
                    throw e;
                }
                TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
            }
        }
    }

    /** Creates the bucket, and waits until each server accepts a put. */
    void awaitBucket() throws IOException, InterruptedException {
        for (int server = 0; server < size(); server++) {
            int number = server;
            await(() -> {
                try (S3Connection connection = connect(number)) {
                    if (number == 0) {
                        // The put shows the result. The bucket may exist since an earlier attempt.
                        connection.call("PUT", BUCKET);
                    }
                    S3Content.fresh(S3Workload.SMALL_BYTES).put(connection, BUCKET + "/ready" + number);
                }
            });
        }
    }

    /** The processor time of all servers so far. */
    double cpuSeconds() {
        return processes.stream()
                        .flatMap(process -> process.info().totalCpuDuration().stream())
                        .mapToLong(Duration::toMillis)
                        .sum()
                / 1e3;
    }

    /**
     * The cache flushes of the servers' disk so far, or NaN if Linux does not count them. They include those of
     * {@code O_DSYNC}. Syncs at the same moment share a flush.
     */
    double flushes() throws IOException {
        Path device = Path.of(Files.getFileStore(home).name());
        Path block = Path.of("/sys/class/block")
                .resolve((Files.exists(device) ? device.toRealPath() : device).getFileName());
        Path counters = block.resolve(Files.exists(block.resolve("partition")) ? "../stat" : "stat");
        String[] columns =
                Files.exists(counters) ? Files.readString(counters).strip().split(" +", -1) : new String[0];
        return columns.length > FLUSH_COLUMN ? Double.parseDouble(columns[FLUSH_COLUMN]) : Double.NaN;
    }

    /** Waits for the work that follows a reply, such as the third copy, so that it does not slow the next row. */
    void settle() throws InterruptedException {
        for (long waited = 0; waited < MAX_SETTLING.toMillis(); waited += POLL_MILLIS) {
            double before = cpuSeconds();
            TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
            if (cpuSeconds() - before < IDLE * POLL_MILLIS / 1e3) {
                return;
            }
        }
    }

    /** The end of each server's log. */
    String logs() throws IOException {
        StringBuilder text = new StringBuilder();
        for (int server = 0; server < size(); server++) {
            String log = Files.readString(log(server));
            text.append("\nserver ").append(server).append(": ");
            text.append(log, Math.max(0, log.length() - SHOWN_LOG_CHARS), log.length());
        }
        return text.toString();
    }

    /**
     * Small files stay until the workspace closes. Ext4 creates files slowly after many deletes, which would slow the
     * next store.
     */
    @Override
    public void close() throws IOException {
        processes.forEach(Process::destroyForcibly);
        processes.forEach(process -> process.onExit().join());
        try (Stream<Path> large = Files.find(home, Integer.MAX_VALUE, (path, file) -> file.size() > MAX_KEPT_BYTES)) {
            for (Path file : large.filter(Files::isRegularFile).toList()) {
                Files.delete(file);
            }
        }
    }
}
