package example.sqlite;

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
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Three instances as processes, which are killed when this process exits. */
final class Cluster {
    private static final Duration TIMEOUT = Duration.ofMinutes(10);

    private final HttpClient client = HttpClient.newHttpClient();
    private final String secret = "k1:" + HexFormat.of().formatHex(new SecureRandom().generateSeed(32));
    private final Set<Integer> ports = new HashSet<>();
    private final List<String> options;

    final Path directory = Files.createTempDirectory(Path.of("target"), "cluster");
    final List<Member> members = List.of(new Member("n1"), new Member("n2"), new Member("n3"));

    Cluster(String... javaOptions) throws IOException {
        this.options = List.of(javaOptions);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> members.forEach(Member::kill)));
    }

    List<Member> without(Member absent) {
        return members.stream().filter(member -> member != absent).toList();
    }

    Member leader() throws Exception {
        List<Member> leaders = new ArrayList<>();
        await(
                "a leader",
                () -> leaders.addAll(members.stream().filter(Member::isLeader).toList()));
        return leaders.getFirst();
    }

    static void await(String subject, Callable<Boolean> condition) throws Exception {
        Instant deadline = Instant.now().plus(TIMEOUT);
        while (!condition.call()) {
            require(Instant.now().isBefore(deadline), "Timed out while waiting for " + subject);
            TimeUnit.MILLISECONDS.sleep(50);
        }
    }

    static void require(boolean condition, String failure) {
        if (!condition) {
            throw new IllegalStateException(failure);
        }
    }

    static void delete(Path tree) throws IOException {
        try (Stream<Path> all = Files.walk(tree)) {
            for (Path each : all.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(each);
            }
        }
    }

    int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return ports.add(socket.getLocalPort()) ? socket.getLocalPort() : freePort();
        }
    }

    record Response(int status, String body) {}

    final class Member {
        final String name;
        final Path home;
        private final int httpPort = freePort();
        private final String peerPorts = freePort() + ":" + freePort();
        private volatile Process process;

        private Member(String name) throws IOException {
            this.name = name;
            this.home = directory.resolve(name);
        }

        void start(String... arguments) throws IOException {
            Path file = Files.writeString(Files.createDirectories(home).resolve("secret"), secret);
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
            String peers = members.stream()
                    .map(peer -> peer.name + "=127.0.0.1:" + peer.peerPorts)
                    .collect(Collectors.joining(","));
            List<String> command = new ArrayList<>(List.of(System.getProperty("java.home") + "/bin/java"));
            command.addAll(options);
            command.addAll(List.of(
                    "-XX:+ExitOnOutOfMemoryError",
                    "--enable-native-access=ALL-UNNAMED",
                    "--sun-misc-unsafe-memory-access=allow",
                    "-Djava.io.tmpdir=" + directory.toAbsolutePath(), // Tomcat and SQLite leave files there
                    "-cp",
                    System.getProperty("java.class.path"),
                    NoteService.class.getName(),
                    "--server.port=" + httpPort,
                    "--replication.directory=" + home,
                    "--replication.settings.node.peers=" + peers,
                    "--replication.settings.node.machine=" + name)); // instead of the host name
            command.addAll(List.of(arguments));
            ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
            builder.environment().put("LC_ALL", "C.UTF-8"); // the library needs UTF-8 file names
            Path log = directory.resolve(name + ".log");
            process = builder.redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
                    .start();
        }

        /** Sends SIGTERM, and waits for the exit. */
        void stop() throws Exception {
            process.destroy();
            await("the exit of " + name, () -> !process.isAlive());
        }

        private boolean isLeader() {
            return send("GET", "ready", "").join().equals(new Response(200, "leader\n"));
        }

        void kill() {
            if (process != null) {
                process.destroyForcibly().onExit().join();
            }
        }

        /** Repeats the request while the instance is starting or has no leader. */
        String get(String path) throws Exception {
            List<Response> responses = new ArrayList<>();
            await(path + " on " + name, () -> {
                responses.addFirst(send("GET", path, "").join());
                return responses.getFirst().status() != 503;
            });
            require(responses.getFirst().status() == 200, name + " has responded " + responses.getFirst());
            return responses.getFirst().body().strip();
        }

        CompletableFuture<Response> send(String method, String path, String body) {
            HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + httpPort + "/" + path))
                    .method(method, BodyPublishers.ofString(body))
                    .timeout(TIMEOUT)
                    .build();
            return client.sendAsync(request, BodyHandlers.ofString())
                    .thenApply(response -> new Response(response.statusCode(), response.body()))
                    .exceptionally(failure -> new Response(503, failure.toString()));
        }
    }
}
