package example.store;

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
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;

/** Runs four nodes as processes, kills the one that compacts, and fails unless all totals are exact. */
public final class Demo {
    private static final Duration TIMEOUT = Duration.ofMinutes(3);
    private static final int ROWS = 100;

    private final HttpClient client = HttpClient.newHttpClient();
    private final Path directory = Files.createTempDirectory(Path.of("target"), "cluster");
    private final String secret = "k1:" + HexFormat.of().formatHex(new SecureRandom().generateSeed(32));
    private final Set<Integer> ports = new HashSet<>();
    private final List<Node> nodes = List.of(new Node("n1"), new Node("n2"), new Node("n3"), new Node("replica"));
    private final Instant lastHour = Instant.now().minus(Duration.ofHours(1));
    private int batches;

    private Demo() throws IOException {}

    public static void main(String[] args) throws Exception {
        Demo demo = new Demo();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> demo.nodes.forEach(Node::kill)));
        demo.run(new ArrayList<>(demo.nodes.subList(0, 3)), demo.nodes.get(3));
    }

    private void run(List<Node> voters, Node replica) throws Exception {
        System.out.println("Starting three nodes. Their files and logs are in " + directory + ".");
        for (Node node : voters) {
            node.start();
        }
        voters.get(0).verify();
        voters.get(0).send("POST", "compactor/stop", "");
        voters.get(1).send("PUT", "batches/archive/1", "2001-01-01 00:00,old,1\n2001-01-01 01:00,old,1\n");
        ingest(voters, 6);
        require(voters.get(0).metric("manifest_entries") == 8 + 3, "Expected eight Parquet files and three markers");

        voters.get(2).send("POST", "compactor/resume", "");
        Node leader = leader(voters);
        leader.kill();
        voters.remove(leader);
        System.out.println("Killed " + leader.id + ", which was the leader and ran the compactor.");
        ingest(voters, 6);
        await("the compactor", () -> voters.get(0).metric("manifest_entries") == 1 + 2); // two markers
        System.out.println("The batches are merged into one file, and two expired partitions are deleted.");
        require(voters.get(0).put(batches).equals("already stored"), "A merged batch was stored again");

        leader.start();
        replica.start();
        System.out.println("Restarted " + leader.id + ", and added a read replica.");
        for (Node node : nodes) {
            node.send("GET", "ready", "");
            node.send("GET", "health", "");
            System.out.println(node.id + " has exactly " + node.verify() + ".");
        }
        replica.process.destroy();
        await("the replica to stop", () -> !replica.process.isAlive());
    }

    /** Sends each batch to two nodes at once, as an impatient producer would. */
    private void ingest(List<Node> running, int count) {
        for (int i = 0; i < count; i++) {
            int sequence = ++batches;
            Node other = running.get((i + 1) % running.size());
            CompletableFuture<String> repetition = CompletableFuture.supplyAsync(() -> other.put(sequence));
            running.get(i % running.size()).put(sequence);
            repetition.join();
            running.forEach(Node::verify);
        }
        System.out.printf("Sent %d batches twice. After each, %d nodes had exact totals.%n", count, running.size());
    }

    private static Node leader(List<Node> voters) throws Exception {
        List<Node> leaders = new ArrayList<>();
        await(
                "a leader",
                () -> leaders.addAll(voters.stream().filter(Node::isLeader).toList()));
        return leaders.get(0);
    }

    private static void await(String event, Callable<Boolean> condition) throws Exception {
        Instant deadline = Instant.now().plus(TIMEOUT);
        while (!condition.call()) {
            require(Instant.now().isBefore(deadline), "Timed out while waiting for " + event);
            Thread.sleep(200);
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

    private final class Node {
        final String id;
        final int httpPort = freePort();
        final String addresses;
        volatile Process process;

        Node(String id) throws IOException {
            this.id = id;
            addresses = "%s.raft=127.0.0.1:%s\n%s.data=127.0.0.1:%s".formatted(id, freePort(), id, freePort());
        }

        void start() throws IOException {
            Path home = directory.resolve(id);
            Path scratch = Files.createDirectories(home.resolve("scratch"));
            Files.setPosixFilePermissions(
                    Files.writeString(home.resolve("secret"), secret), PosixFilePermissions.fromString("rw-------"));
            List<String> settings = new ArrayList<>(List.of("id=" + id, "http.port=" + httpPort, "voters=n1,n2,n3"));
            nodes.forEach(node -> settings.add(node.addresses));
            Files.write(home.resolve("store.properties"), settings);

            List<String> command = new ArrayList<>();
            command.add(System.getProperty("java.home") + "/bin/java");
            command.addAll(List.of("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")); // starts faster
            command.add("-XX:+ExitOnOutOfMemoryError");
            command.addAll(List.of("--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow"));
            command.add("-Djava.io.tmpdir=" + scratch); // a killed process leaves DuckDB's native library there
            command.addAll(List.of("-cp", System.getProperty("java.class.path"), StoreServer.class.getName()));
            command.add(home.toString());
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

        String put(int sequence) {
            return send("PUT", "batches/sensor/" + sequence, (lastHour + ",load," + sequence + "\n").repeat(ROWS));
        }

        String verify() {
            String expected = batches * ROWS + " rows with the sum " + ROWS * batches * (batches + 1) / 2;
            String sql = "SELECT count(*), coalesce(sum(value), 0)::BIGINT FROM points WHERE series = 'load'";
            String totals = send("POST", "sql", sql).replace("\t", " rows with the sum ");
            require(totals.equals(expected), id + " has " + totals + " instead of " + expected);
            return totals;
        }

        boolean isLeader() {
            return metric("leader") == 1;
        }

        double metric(String name) {
            return send("GET", "metrics", "")
                    .lines()
                    .filter(line -> line.startsWith("file_replication_" + name + "{"))
                    .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' '))))
                    .sum();
        }

        /** Repeats the request while the node is starting or responds with 503. */
        String send(String method, String path, String body) {
            HttpRequest request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + httpPort + "/" + path))
                    .method(method, BodyPublishers.ofString(body))
                    .timeout(TIMEOUT)
                    .build();
            Instant deadline = Instant.now().plus(TIMEOUT);
            while (true) {
                HttpResponse<String> response = client.sendAsync(request, BodyHandlers.ofString())
                        .exceptionally(failure -> null)
                        .join();
                String text = response == null ? "no response" : response.body().strip();
                if (response != null && response.statusCode() != 503) {
                    require(response.statusCode() == 200, id + " has rejected /" + path + ": " + text);
                    return text;
                }
                require(process.isAlive() && Instant.now().isBefore(deadline), id + " is unavailable: " + text);
                LockSupport.parkNanos(Duration.ofMillis(200).toNanos());
            }
        }
    }
}
