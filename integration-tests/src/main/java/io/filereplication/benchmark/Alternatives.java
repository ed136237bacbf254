package io.filereplication.benchmark;

import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Other tools to transfer files, for comparison. Their servers listen on loopback ports. Missing tools are skipped.
 * {@code integration-tests/src/benchmark/setup.sh} installs them.
 */
final class Alternatives implements AutoCloseable {
    private static final Duration TIMEOUT = Duration.ofMinutes(5);
    private static final long UP_NANOS = TimeUnit.SECONDS.toNanos(20);

    private static final int RSYNCS_AT_ONCE = 4;

    /** A way to transfer a tree, or a limit that no transfer can pass. */
    enum Tool {
        RSYNC,
        /** Four rsyncs side by side, each with a quarter of the files. */
        RSYNCS,
        /** {@code rclone copy --transfers 8} from nginx. */
        RCLONE,
        /** Curl fetches a single file from nginx, then openssl hashes it. */
        CURL_OPENSSL,
        CP,
        /** The limit of one loopback connection. */
        IPERF3,
        /** The limit of one processor: openssl only hashes a single file. */
        SHA256
    }

    private final Workspace workspace;
    private final Path source;
    private final boolean syncs;
    private final int rsyncPort = FreePorts.next();
    private final int httpPort = FreePorts.next();
    private final int iperfPort = FreePorts.next();
    private final @Nullable Process rsync;
    private final @Nullable Process nginx;
    private final @Nullable Process iperf;

    /**
     * Serves {@code source}. Writes configuration and logs to {@code directory}. If {@code syncs} is true, rsync and
     * rclone end with durable files.
     */
    Alternatives(Workspace workspace, Path directory, Path source, boolean syncs)
            throws IOException, InterruptedException {
        this.workspace = workspace;
        this.source = source;
        this.syncs = syncs;
        rsync = isInstalled("rsync") ? startRsync(directory, source) : null;
        nginx = isInstalled("nginx") && isInstalled("curl") && isInstalled("openssl")
                ? startNginx(directory, source)
                : null;
        iperf = isInstalled("iperf3") ? startIperf(directory) : null;
    }

    /** Prints a line if the tool is missing. */
    static boolean isInstalled(String tool) {
        for (String directory :
                List.of("/usr/bin", "/bin", "/usr/sbin", "/sbin", "/usr/local/bin", "/usr/local/sbin")) {
            if (Files.isExecutable(Path.of(directory, tool))) {
                return true;
            }
        }
        System.err.println(tool + " is not installed; what is compared with it is left out");
        return false;
    }

    private Process startRsync(Path directory, Path source) throws IOException, InterruptedException {
        Path configuration = Files.writeString(
                directory.resolve("rsyncd.conf"),
                String.join(
                        "\n",
                        "use chroot = no",
                        "address = 127.0.0.1",
                        "port = " + rsyncPort,
                        "reverse lookup = no",
                        "root".equals(System.getProperty("user.name")) ? "uid = root\ngid = root" : "",
                        "[files]",
                        "path = " + source,
                        "read only = yes",
                        ""));
        return up(
                new ProcessBuilder("rsync", "--daemon", "--no-detach", "--config=" + configuration),
                directory.resolve("rsyncd.log"),
                rsyncPort);
    }

    private Process startNginx(Path directory, Path source) throws IOException, InterruptedException {
        String user = System.getProperty("user.name", "root");
        Path configuration = Files.writeString(
                directory.resolve("nginx.conf"),
                String.join(
                        "\n",
                        "daemon off;",
                        "worker_processes 1;",
                        user.equals("root") ? "user root;" : "",
                        "pid " + directory.resolve("nginx.pid") + ";",
                        "error_log stderr;",
                        "events { worker_connections 64; }",
                        "http {",
                        "  access_log off; sendfile on; tcp_nopush on; autoindex on;",
                        "  server { listen 127.0.0.1:" + httpPort + "; root " + source + "; }",
                        "}",
                        ""));
        return up(
                new ProcessBuilder("nginx", "-p", directory.toString(), "-c", configuration.toString()),
                directory.resolve("nginx.log"),
                httpPort);
    }

    private Process startIperf(Path directory) throws IOException, InterruptedException {
        return up(
                new ProcessBuilder("iperf3", "--server", "--bind", "127.0.0.1", "--port", Integer.toString(iperfPort)),
                directory.resolve("iperf.log"),
                iperfPort);
    }

    private Process up(ProcessBuilder builder, Path log, int port) throws IOException, InterruptedException {
        Process process = workspace.start(builder.redirectErrorStream(true).redirectOutput(log.toFile()));
        long until = System.nanoTime() + UP_NANOS;
        while (System.nanoTime() < until && process.isAlive()) {
            try (Socket socket = new Socket()) {
                socket.connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), 1_000);
                return process;
            } catch (IOException e) {
                TimeUnit.MILLISECONDS.sleep(50);
            }
        }
        throw new IOException(builder.command() + " does not listen: " + Files.readString(log));
    }

    /** The tool's part in the name of a result. */
    String nameOf(Tool tool) {
        boolean hasOption = tool == Tool.RSYNC || tool == Tool.RSYNCS;
        return tool.name().toLowerCase(Locale.ROOT) + (syncs && hasOption ? "_fsync" : "");
    }

    /**
     * Seconds that a tool needs to copy the served directory {@code name} into {@code target}. NaN if the tool is
     * missing.
     */
    double seconds(Tool tool, String name, FileTree tree, Path target) throws IOException, InterruptedException {
        String first = name + "/" + FileTree.name(0);
        return switch (tool) {
            case RSYNC -> rsync == null ? Double.NaN : seconds(rsync(name, List.of(""), target));
            case RSYNCS -> rsync == null ? Double.NaN : rsyncsSeconds(name, tree, target);
            case RCLONE -> nginx == null || !isInstalled("rclone") ? Double.NaN : rcloneSeconds(name, target);
            case CURL_OPENSSL -> nginx == null ? Double.NaN : curlSeconds(first, target.resolve("fetched"));
            case CP -> seconds(List.of("cp", "-r", source.resolve(name).toString(), target.toString()));
            case IPERF3 ->
                iperf == null
                        ? Double.NaN
                        : seconds(List.of(
                                "iperf3", "--client=127.0.0.1", "--port=" + iperfPort, "--bytes=" + tree.bytes()));
            case SHA256 -> isInstalled("openssl") ? hashSeconds(source.resolve(first)) : Double.NaN;
        };
    }

    private List<String> rsync(String name, List<String> parts, Path target) {
        List<String> command = new ArrayList<>(List.of("rsync", "-r", "--whole-file", "--inplace"));
        if (syncs) {
            command.add("--fsync");
        }
        parts.forEach(part -> command.add("rsync://127.0.0.1:" + rsyncPort + "/files/" + name + "/" + part));
        command.add(target + "/");
        return command;
    }

    private double rsyncsSeconds(String name, FileTree tree, Path target) throws IOException, InterruptedException {
        List<String> parts = tree.parts(RSYNCS_AT_ONCE);
        List<Callable<Double>> rsyncs = new ArrayList<>();
        for (int i = 0; i < RSYNCS_AT_ONCE; i++) {
            List<String> part =
                    parts.subList(parts.size() * i / RSYNCS_AT_ONCE, parts.size() * (i + 1) / RSYNCS_AT_ONCE);
            List<String> command = rsync(name, part, target.resolve("part-" + i));
            rsyncs.add(() -> seconds(command));
        }
        ExecutorService threads = Executors.newFixedThreadPool(RSYNCS_AT_ONCE);
        try {
            double longest = 0;
            for (Future<Double> seconds : threads.invokeAll(rsyncs)) {
                longest = Math.max(longest, seconds.get());
            }
            return longest;
        } catch (ExecutionException e) {
            throw new IOException("One of several rsyncs failed", e);
        } finally {
            threads.shutdown();
        }
    }

    /** Rclone has no option to fsync, so one sync of the file system follows. */
    private double rcloneSeconds(String name, Path target) throws IOException, InterruptedException {
        double seconds = seconds(List.of(
                "rclone",
                "copy",
                "--transfers=8",
                "--config=",
                "--http-url=" + url(name + "/"),
                ":http:",
                target.toString()));
        return syncs ? seconds + seconds(List.of("sync", "--file-system", target.toString())) : seconds;
    }

    private double curlSeconds(String name, Path file) throws IOException, InterruptedException {
        return seconds(List.of("curl", "--silent", "--fail", "--output", file.toString(), url(name)))
                + hashSeconds(file);
    }

    private double hashSeconds(Path file) throws IOException, InterruptedException {
        return seconds(List.of("openssl", "dgst", "-sha256", file.toString()));
    }

    private String url(String name) {
        return "http://127.0.0.1:" + httpPort + "/" + name;
    }

    private double seconds(List<String> command) throws IOException, InterruptedException {
        long began = System.nanoTime();
        var _ = workspace.run(command, null, TIMEOUT);
        return (System.nanoTime() - began) / 1e9;
    }

    @Override
    public void close() throws InterruptedException {
        if (rsync != null) {
            workspace.end(rsync);
        }
        if (nginx != null) {
            workspace.end(nginx);
        }
        if (iperf != null) {
            workspace.end(iperf);
        }
    }
}
