package example.models;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionFactory;

/** Runs the packaged service as three processes on this machine. */
final class Cluster implements AutoCloseable {
    private static final Duration TIMEOUT = Duration.ofMinutes(3);

    private final HttpClient client = HttpClient.newHttpClient();
    private final String secret = "k1:" + HexFormat.of().formatHex(new SecureRandom().generateSeed(32));
    private final Set<Integer> ports = new HashSet<>();

    final Path directory = Files.createTempDirectory(Path.of("target"), "cluster");
    final List<Node> nodes = List.of(new Node("n1"), new Node("n2"), new Node("n3"));

    Cluster() throws IOException {
        Runtime.getRuntime().addShutdownHook(new Thread(this::close));
    }

    @Override
    public void close() {
        nodes.forEach(Node::kill);
    }

    private int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return ports.add(socket.getLocalPort()) ? socket.getLocalPort() : freePort();
        }
    }

    final class Node {
        final String name;
        final Path home;
        private final String peer;
        private final int httpPort = freePort();
        private volatile Process process;

        private Node(String name) throws IOException {
            this.name = name;
            home = directory.resolve(name);
            peer = name + "=127.0.0.1:" + freePort() + ":" + freePort();
        }

        void start(String... options) throws IOException {
            Path secretFile = Files.writeString(Files.createDirectories(home).resolve("secret"), secret);
            Files.setPosixFilePermissions(secretFile, PosixFilePermissions.fromString("rw-------"));
            String peers = nodes.stream().map(node -> node.peer).collect(Collectors.joining(","));
            List<String> command = new ArrayList<>(List.of(
                    System.getProperty("java.home") + "/bin/java",
                    "-XX:+ExitOnOutOfMemoryError",
                    "--enable-native-access=ALL-UNNAMED",
                    "--sun-misc-unsafe-memory-access=allow",
                    "-XX:TieredStopAtLevel=1", // starts faster
                    "-XX:+UseSerialGC",
                    "-Djava.io.tmpdir=" + directory.toAbsolutePath(), // Tomcat leaves its directories there
                    "-jar",
                    "target/spring-models.jar",
                    "--server.port=" + httpPort,
                    "--replication.directory=" + home,
                    "--replication.settings.node.peers=" + peers,
                    "--replication.settings.node.machine=" + name)); // instead of the host name
            command.addAll(List.of(options));
            ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
            builder.environment().put("LC_ALL", "C.UTF-8"); // the library needs UTF-8 file names
            Path log = directory.resolve(name + ".log");
            process = builder.redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
                    .start();
        }

        /** Sends SIGTERM, and waits for the exit. */
        void stop() {
            process.destroy();
            Awaitility.await().atMost(TIMEOUT).until(() -> !process.isAlive());
        }

        void kill() {
            if (process != null) {
                process.destroyForcibly().onExit().join();
            }
        }

        /** Uploads a model in which the word "good" has the given weight. */
        String upload(String version, int weight, String otherWord) {
            String part = "--part\r\nContent-Disposition: form-data; name=%1$s; filename=%1$s\r\n\r\n%2$s\r\n";
            String body = part.formatted("words", "good\n" + otherWord) + part.formatted("weights", weight + "\n0");
            return send(request("/models/" + version)
                    .header("Content-Type", "multipart/form-data; boundary=part")
                    .PUT(BodyPublishers.ofString(body + "--part--\r\n")));
        }

        String activate(String version) {
            return send(request("/current/" + version).PUT(BodyPublishers.noBody()));
        }

        String get(String path) {
            return send(request(path));
        }

        void awaitReady() {
            await().untilAsserted(
                            () -> assertThat(get("/actuator/health/readiness")).startsWith("200"));
        }

        void awaitModel(String version, int weight) {
            String expected = "200 {\"version\":\"%s\",\"score\":%d.0}".formatted(version, weight);
            await().untilAsserted(() -> assertThat(get("/score?text=good")).isEqualTo(expected));
        }

        void awaitMetric(String metric, int value) {
            String line = "(?m)^file_replication_%s\\{.*} %d\\.0$".formatted(metric, value);
            await().untilAsserted(() -> assertThat(get("/actuator/prometheus")).containsPattern(line));
        }

        private ConditionFactory await() {
            return Awaitility.await(name)
                    .atMost(TIMEOUT)
                    .pollDelay(Duration.ZERO)
                    .pollInterval(Duration.ofMillis(300))
                    .failFast(name + " has exited", () -> !process.isAlive());
        }

        private HttpRequest.Builder request(String path) {
            return HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + httpPort + path))
                    .timeout(TIMEOUT);
        }

        /** Returns the status and the body, or the failure. */
        private String send(HttpRequest.Builder request) {
            return client.sendAsync(request.build(), BodyHandlers.ofString())
                    .thenApply(response -> (response.statusCode() + " " + response.body()).strip())
                    .exceptionally(Throwable::toString)
                    .join();
        }
    }
}
