package example.search;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Runs three servers as processes, kills the writer, and fails unless each member finds every acknowledged document.
 */
public final class Demo {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    private final HttpClient client = HttpClient.newHttpClient();
    private final Path directory = Files.createTempDirectory(Path.of("target"), "cluster");
    private final String secret = "k1:" + HexFormat.of().formatHex(new SecureRandom().generateSeed(32));
    private final Set<Integer> ports = new HashSet<>();
    private final List<Member> members = List.of(new Member("n1"), new Member("n2"), new Member("n3"));
    private final List<String> acknowledged = new ArrayList<>();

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
        n3.verify(); // there is no index yet
        index(n1, 12, n3);

        CompletableFuture.delayedExecutor(50, TimeUnit.MILLISECONDS).execute(n1::kill);
        while (n1.process.isAlive()) {
            n1.put();
        }
        System.out.println("Killed n1 while it was indexing.");
        index(n2, 12, n3);
        index(n3, 2, n2);

        require(n2.put() == 409, "The outdated writer on n2 was not fenced");
        System.out.println("The writer on n2 was outdated by then, so its next commit was rejected.");
        index(n2, 2, n3);

        n1.start();
        System.out.println("Restarted n1.");
        for (Member member : members) {
            member.verify();
            System.out.printf("%s finds all %d acknowledged documents.%n", member.id, acknowledged.size());
        }
    }

    private void index(Member writer, int count, Member reader) throws Exception {
        for (int i = 0; i < count; i++) {
            // A commit whose outcome was unknown can still take effect, and fence the next writer once.
            require(writer.put() == 200 || writer.put() == 200, writer.id + " cannot index");
            reader.verify();
        }
        System.out.printf("%s indexed %d documents, and %s found each one at once.%n", writer.id, count, reader.id);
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

    private record Response(int status, String body) {}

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
            command.addAll(List.of("-cp", System.getProperty("java.class.path"), SearchServer.class.getName()));
            command.addAll(List.of(id, directory.resolve(id).toString(), "" + httpPort, "" + dataPort));
            members.forEach(peer -> command.add(peer.id + "=127.0.0.1:" + peer.raftPort));
            Path log = directory.resolve(id + ".log");
            process = new ProcessBuilder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
                    .start();
        }

        void kill() {
            if (process != null) {
                process.destroyForcibly().onExit().join();
            }
        }

        /** Sends the next document, and returns the HTTP status. */
        int put() throws InterruptedException {
            String document = "document-" + acknowledged.size();
            int status = send("PUT", document, "A replicated text").status();
            if (status == 200) {
                acknowledged.add(document);
            }
            return status;
        }

        void verify() throws InterruptedException {
            Response found = send("GET", "replicated", "");
            List<String> ids = found.body().lines().toList();
            require(found.status() == 200 && ids.containsAll(acknowledged), id + " lacks documents: " + found);
        }

        /** Repeats the request while the server is starting or has no leader. */
        private Response send(String method, String name, String body) throws InterruptedException {
            HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + httpPort + "/" + name))
                    .method(method, BodyPublishers.ofString(body))
                    .timeout(TIMEOUT)
                    .build();
            Instant deadline = Instant.now().plus(TIMEOUT);
            while (true) {
                Response response;
                try {
                    HttpResponse<String> received = client.send(request, BodyHandlers.ofString());
                    response = new Response(received.statusCode(), received.body());
                } catch (IOException e) {
                    response = new Response(503, e.toString());
                }
                if (response.status() != 503 || process.waitFor(200, TimeUnit.MILLISECONDS)) {
                    return response;
                }
                require(Instant.now().isBefore(deadline), id + " is unavailable: " + response.body());
            }
        }
    }
}
