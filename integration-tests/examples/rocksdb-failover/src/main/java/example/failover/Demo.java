package example.failover;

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
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.rocksdb.RocksDB;

/**
 * Runs three servers as processes. Freezes the writer just before a commit, and then kills and wipes its successor.
 * Fails unless each server has every acknowledged write in the end.
 */
public final class Demo {
    private static final Duration TIMEOUT = Duration.ofMinutes(3);
    private static final int WRITES = 10;
    /** A server freezes before its next commit if its directory has this file. */
    private static final String FREEZE = "freeze";

    private final HttpClient client = HttpClient.newHttpClient();
    private final Path directory = Files.createTempDirectory(Path.of("target"), "cluster");
    private final String secret = "k1:" + HexFormat.of().formatHex(new SecureRandom().generateSeed(32));
    private final Set<Integer> ports = new HashSet<>();
    private final List<Member> members = List.of(new Member("n1"), new Member("n2"), new Member("n3"));
    private final List<String> acknowledged = new CopyOnWriteArrayList<>();
    private int sent;

    private Demo() throws IOException {}

    public static void main(String[] args) throws Exception {
        Demo demo = new Demo();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> demo.members.forEach(Member::kill)));
        demo.run();
    }

    private void run() throws Exception {
        System.out.println("Starting three servers. Their files and logs are in " + directory + ".");
        for (Member member : members) {
            member.start();
        }
        System.out.printf("%s stored %d writes that were sent to all servers.%n", write(WRITES, members).name, WRITES);

        Frozen frozen = freezeTheWriter();
        System.out.printf("Froze %s just before a commit.%n", frozen.writer().name);
        System.out.printf("%s stored %d writes.%n", write(WRITES, without(frozen.writer())).name, WRITES);
        signal("CONT", frozen.writer().process.pid());
        Member substitute = frozen.put().get();
        require(substitute != null, "The write of the frozen server has failed");
        System.out.printf(
                "Thawed %s. Its commit was refused, and %s stored that write.%n",
                frozen.writer().name, substitute.name);

        Member successor = write(1, members);
        CompletableFuture<Instant> killed = CompletableFuture.supplyAsync(
                successor::kill, CompletableFuture.delayedExecutor(200, TimeUnit.MILLISECONDS));
        while (!killed.isDone()) {
            put(successor).join();
        }
        write(1, without(successor));
        double pause = Duration.between(killed.get(), Instant.now()).toMillis() / 1000.0;
        System.out.printf(Locale.ROOT, "Killed %s. Writes resumed after %.1f s.%n", successor.name, pause);

        delete(successor.home);
        successor.start();
        System.out.printf("Wiped %s, and started it again.%n", successor.name);
        write(WRITES, members);
        for (Member member : members) {
            member.verify();
            System.out.printf("%s has every acknowledged write.%n", member.name);
        }
    }

    /** Sends writes to {@code servers} in turn until {@code count} are acknowledged. Returns the last writer. */
    private Member write(int count, List<Member> servers) throws Exception {
        List<Member> writers = new ArrayList<>();
        while (writers.size() < count) {
            await("a write", () -> {
                Member writer = put(servers.get(sent % servers.size())).join();
                return writer != null && writers.add(writer);
            });
        }
        return writers.getLast();
    }

    /** Sends a new key, whose value is the key itself. The result is the member that has stored it, or null. */
    private CompletableFuture<Member> put(Member server) {
        String key = "key-" + sent++;
        return server.send("PUT", key).thenApply(response -> {
            for (Member writer : members) {
                if (response.equals(new Response(200, "stored by " + writer.name + "\n"))) {
                    acknowledged.add(key);
                    return writer;
                }
            }
            return null;
        });
    }

    private record Frozen(Member writer, CompletableFuture<Member> put) {}

    /** Tries again if an election moves the writer before it has received the request. */
    private Frozen freezeTheWriter() throws Exception {
        for (int attempt = 0; attempt < 10; attempt++) {
            Member writer = write(1, members);
            Path order = Files.createFile(writer.home.resolve(FREEZE));
            CompletableFuture<Member> put = put(writer);
            await("the freeze", () -> put.isDone() || Files.notExists(order));
            if (!Files.deleteIfExists(order)) {
                return new Frozen(writer, put);
            }
        }
        throw new IllegalStateException("The writer moves all the time");
    }

    private List<Member> without(Member absent) {
        return members.stream().filter(member -> member != absent).toList();
    }

    private static void await(String subject, Callable<Boolean> condition) throws Exception {
        Instant deadline = Instant.now().plus(TIMEOUT);
        while (!condition.call()) {
            require(Instant.now().isBefore(deadline), "Timed out while waiting for " + subject);
            TimeUnit.MILLISECONDS.sleep(50);
        }
    }

    private static void require(boolean condition, String failure) {
        if (!condition) {
            throw new IllegalStateException(failure);
        }
    }

    private static void signal(String name, long pid) throws IOException {
        Process kill = new ProcessBuilder("sh", "-c", "kill -" + name + " " + pid).start();
        require(kill.onExit().join().exitValue() == 0, "Cannot send " + name + " to the process " + pid);
    }

    private static void delete(Path tree) throws IOException {
        try (Stream<Path> all = Files.walk(tree)) {
            for (Path each : all.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(each);
            }
        }
    }

    private int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return ports.add(socket.getLocalPort()) ? socket.getLocalPort() : freePort();
        }
    }

    /** A {@link Server} that obeys the file {@link #FREEZE}. */
    public static final class FreezingServer {
        public static void main(String[] args) {
            Server.run(args, new RocksEngine() {
                @Override
                public Path checkpoint(RocksDB db, Path scratch) throws Exception {
                    Path checkpoint = super.checkpoint(db, scratch);
                    if (Files.deleteIfExists(Path.of(args[1], FREEZE))) {
                        signal("STOP", ProcessHandle.current().pid());
                    }
                    return checkpoint;
                }
            });
        }
    }

    private record Response(int status, String body) {}

    private final class Member {
        final String name;
        final Path home;
        final int httpPort = freePort();
        final String peerPorts = freePort() + ":" + freePort();
        volatile Process process;

        Member(String name) throws IOException {
            this.name = name;
            this.home = directory.resolve(name);
        }

        String address() {
            return "http://127.0.0.1:" + httpPort;
        }

        void start() throws IOException {
            Path file = Files.writeString(Files.createDirectory(home).resolve("secret"), secret);
            Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
            List<String> command = new ArrayList<>();
            command.add(System.getProperty("java.home") + "/bin/java");
            command.add("-XX:TieredStopAtLevel=1"); // starts faster
            command.add("-XX:+ExitOnOutOfMemoryError");
            command.addAll(List.of("--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow"));
            command.add("-Djava.io.tmpdir=" + home); // a killed process leaves RocksDB's native library there
            command.addAll(List.of("-cp", System.getProperty("java.class.path"), FreezingServer.class.getName()));
            command.addAll(List.of(name, home.toString(), "" + httpPort));
            members.forEach(peer -> command.add(peer.name + "=127.0.0.1:" + peer.peerPorts));
            Path log = directory.resolve(name + ".log");
            process = new ProcessBuilder(command)
                    .redirectErrorStream(true)
                    .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
                    .start();
        }

        /** Returns the time of the signal. */
        Instant kill() {
            Instant now = Instant.now();
            if (process != null) {
                process.destroyForcibly().onExit().join();
            }
            return now;
        }

        void verify() throws Exception {
            for (String key : acknowledged) {
                Response found = get(key);
                require(found.equals(new Response(200, key)), name + " has lost " + key + ": " + found);
            }
        }

        /** Repeats the request while the server is starting or has no leader. */
        private Response get(String key) throws Exception {
            List<Response> responses = new ArrayList<>();
            await(name, () -> {
                responses.add(0, send("GET", key).join());
                return responses.get(0).status() != 503;
            });
            return responses.get(0);
        }

        CompletableFuture<Response> send(String method, String key) {
            HttpRequest request = HttpRequest.newBuilder(URI.create(address() + "/" + key))
                    .method(method, method.equals("PUT") ? BodyPublishers.ofString(key) : BodyPublishers.noBody())
                    .timeout(TIMEOUT)
                    .build();
            return client.sendAsync(request, BodyHandlers.ofString())
                    .thenApply(response -> new Response(response.statusCode(), response.body()))
                    .exceptionally(failure -> new Response(503, failure.toString()));
        }
    }
}
