package example.values;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Runs three servers as processes, kills one, and fails unless each member returns every acknowledged value. */
public final class Demo {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final int KEYS = 5;

    private final HttpClient client = HttpClient.newHttpClient();
    private final Path directory = Files.createTempDirectory(Path.of("target"), "cluster");
    private final String secret = "k1:" + HexFormat.of().formatHex(new SecureRandom().generateSeed(32));
    private final Set<Integer> ports = new HashSet<>();
    private final List<Member> members = List.of(new Member("n1"), new Member("n2"), new Member("n3"));
    private final Map<String, byte[]> acknowledged = new HashMap<>();
    private final Random random = new Random();

    private Demo() throws IOException {}

    public static void main(String[] args) throws Exception {
        Demo demo = new Demo();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> demo.members.forEach(Member::kill)));
        demo.run(demo.members.get(0), demo.members.get(1), demo.members.get(2));
    }

    private void run(Member n1, Member n2, Member n3) throws Exception {
        System.out.println("Starting three servers. Their files and logs are in " + directory + ".");
        for (Member member : members) {
            member.start();
        }
        n1.putAll();
        n3.verify();
        System.out.printf("n1 stored %d values of 4 MiB, and n3 returned each one.%n", KEYS);

        n1.kill();
        n2.putAll();
        n3.verify();
        System.out.println("Killed n1. n2 replaced the values, and n3 returned the new ones.");

        n3.awaitSweep();
        System.out.printf("A sweep has deleted the replaced values, so n3 has %d files.%n", KEYS);

        n1.start();
        System.out.println("Restarted n1.");
        for (Member member : members) {
            member.verify();
            System.out.printf("%s returns all %d values.%n", member.id, KEYS);
        }
    }

    private static void require(boolean condition, String failure) {
        if (!condition) {
            throw new IllegalStateException(failure);
        }
    }

    private int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return ports.add(socket.getLocalPort()) ? socket.getLocalPort() : freePort();
        }
    }

    private final class Member {
        final String id;
        final int httpPort = freePort();
        final int dataPort = freePort();
        final int raftPort = freePort();
        volatile Process process;

        Member(String id) throws IOException {
            this.id = id;
            Path file = Files.createDirectory(directory.resolve(id)).resolve("secret");
            Files.setPosixFilePermissions(
                    Files.writeString(file, secret), PosixFilePermissions.fromString("rw-------"));
        }

        void start() throws IOException {
            List<String> command = new ArrayList<>();
            command.add(System.getProperty("java.home") + "/bin/java");
            command.add("-XX:TieredStopAtLevel=1"); // starts faster
            command.add("-XX:+ExitOnOutOfMemoryError");
            command.addAll(List.of("--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow"));
            command.add("-Dsweep.seconds=10");
            command.addAll(List.of("-cp", System.getProperty("java.class.path"), ValueServer.class.getName()));
            command.addAll(List.of(id, directory.resolve(id).toString(), "" + httpPort, "" + dataPort));
            members.forEach(peer -> command.add(peer.id + "=127.0.0.1:" + peer.raftPort));
            process = new ProcessBuilder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(ProcessBuilder.Redirect.appendTo(
                            directory.resolve(id + ".log").toFile()))
                    .start();
        }

        void kill() {
            if (process != null) {
                process.destroyForcibly().onExit().join();
            }
        }

        void putAll() throws InterruptedException {
            for (int i = 0; i < KEYS; i++) {
                byte[] value = new byte[4 << 20];
                random.nextBytes(value);
                send("PUT", "key-" + i, value);
                acknowledged.put("key-" + i, value);
            }
        }

        void verify() throws InterruptedException {
            for (Map.Entry<String, byte[]> expected : acknowledged.entrySet()) {
                byte[] found = send("GET", expected.getKey(), new byte[0]);
                require(Arrays.equals(found, expected.getValue()), id + " has another value of " + expected.getKey());
            }
        }

        void awaitSweep() throws IOException, InterruptedException {
            Instant deadline = Instant.now().plus(TIMEOUT);
            while (!hasOneFileForEachKey()) {
                pause(deadline, "no sweep has deleted the replaced values");
            }
        }

        private boolean hasOneFileForEachKey() throws IOException {
            try (Stream<Path> found = Files.walk(directory.resolve(id).resolve("files/values"))) {
                return found.filter(Files::isRegularFile).count() == KEYS;
            } catch (UncheckedIOException e) {
                return false; // A file was deleted during the walk.
            }
        }

        /** Repeats the request until it succeeds, because the server may be starting, or have no leader. */
        private byte[] send(String method, String key, byte[] body) throws InterruptedException {
            HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + httpPort + "/" + key))
                    .method(method, BodyPublishers.ofByteArray(body))
                    .timeout(TIMEOUT)
                    .build();
            Instant deadline = Instant.now().plus(TIMEOUT);
            while (true) {
                try {
                    HttpResponse<byte[]> response = client.send(request, BodyHandlers.ofByteArray());
                    if (response.statusCode() == 200) {
                        return response.body();
                    }
                    String error = new String(response.body(), StandardCharsets.UTF_8);
                    require(response.statusCode() == 503, id + " has rejected " + key + ": " + error);
                    pause(deadline, error);
                } catch (IOException e) {
                    pause(deadline, e.toString());
                }
            }
        }

        private void pause(Instant deadline, String reason) throws InterruptedException {
            require(!process.waitFor(200, TimeUnit.MILLISECONDS), id + " has ended");
            require(Instant.now().isBefore(deadline), "Gave up on " + id + ": " + reason);
        }
    }
}
