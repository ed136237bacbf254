package example.sqlite;

import static example.sqlite.Cluster.await;
import static example.sqlite.Cluster.require;

import example.sqlite.Cluster.Member;
import example.sqlite.Cluster.Response;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;

/**
 * Runs three servers as processes. Freezes the writer before a commit, kills and wipes its successor, and fills the
 * disk of the third writer. Fails unless each server then has every acknowledged row in an intact database.
 */
public final class Demo {
    private static final int WRITES = 10;
    private static final int CLIENTS = 4;
    /** Gives a server its own small disk, in namespaces that need no root and end with the process. */
    private static final String SMALL_DISK = """
            secret=$(cat "$0/secret") && mount -t tmpfs -o size=128m,mode=700 tmpfs "$0" &&
            (umask 077; echo "$secret" > "$0/secret") && exec "$@"
            """;

    private final Cluster cluster = new Cluster(TestServer.class, "-XX:TieredStopAtLevel=1");
    private final List<Member> members = cluster.members;
    private final boolean hasSmallDisks = canMount();
    private final Set<String> acknowledged = ConcurrentHashMap.newKeySet();
    private final AtomicInteger sent = new AtomicInteger();

    private Demo() throws IOException {}

    public static void main(String[] args) throws Exception {
        Demo demo = new Demo();
        System.out.println("Starting three servers. Their logs are in " + demo.cluster.directory + ".");
        for (Member member : demo.members) {
            demo.start(member);
        }
        demo.crossABase(); // a database that is large enough to have logs
        demo.writeAndReport(demo.members);
        demo.freezeTheWriter();
        demo.killAndWipeTheWriter();
        demo.fillTheWritersDisk();
        demo.crossABase();
        System.out.println("Wrote until there was a new base.");
        demo.writeAndReport(demo.members);
        demo.verify();
    }

    private void freezeTheWriter() throws Exception {
        Path paused = cluster.directory.resolve("paused");
        Member writer = null;
        CompletableFuture<Response> refused = null;
        // An election can move the writer before it has received the request.
        for (int attempt = 0; Files.notExists(paused); attempt++) {
            require(attempt < 10, "The writer moves all the time");
            writer = write(1, members);
            CompletableFuture<Response> request = writer.send("PUT", "test/pause", "");
            await("the pause", () -> request.isDone() || Files.exists(paused));
            refused = request;
        }
        writer.signal("STOP");
        Files.delete(paused);
        System.out.printf("Froze %s just before a commit.%n", writer.name);
        writeAndReport(cluster.without(writer));
        writer.signal("CONT");
        require(refused.get().status() != 200, "The old writer was not fenced");
        System.out.printf("Thawed %s, and its commit was refused.%n", writer.name);
    }

    private void killAndWipeTheWriter() throws Exception {
        Member writer = write(1, members);
        int before = acknowledged.size();
        CompletableFuture<Void> killed = new CompletableFuture<>();
        List<Thread> clients = Stream.generate(() -> Thread.startVirtualThread(() -> {
                    while (!killed.isDone()) {
                        members.forEach(member -> put(member, 0));
                    }
                }))
                .limit(CLIENTS)
                .toList();
        await("concurrent writes", () -> acknowledged.size() >= before + CLIENTS * WRITES);
        Instant killedAt = Instant.now();
        writer.kill();
        killed.complete(null);
        write(1, cluster.without(writer));
        double pause = Duration.between(killedAt, Instant.now()).toMillis() / 1000.0;
        System.out.printf(Locale.ROOT, "Killed %s. Writes resumed after %.1f s.%n", writer.name, pause);
        await("the clients", () -> clients.stream().noneMatch(Thread::isAlive));

        Cluster.delete(writer.home);
        start(writer);
        writer.get("");
        writer.get("test/keys");
        System.out.printf("Wiped %s, and started it again.%n", writer.name);
    }

    private void fillTheWritersDisk() throws Exception {
        Member writer = write(1, members);
        System.out.printf("Filling the disk of %s.%n", writer.name);
        if (!hasSmallDisks) {
            System.out.println("Skipped that step, because `unshare -rm` cannot mount a small disk here.");
            return;
        }
        writer.get("test/fill");
        await("another writer", () -> {
            put(writer, 0);
            return cluster.without(writer).stream().anyMatch(member -> put(member, 0));
        });
        writeAndReport(cluster.without(writer));
        writer.get("test/free");
    }

    private void crossABase() throws Exception {
        String before = write(1, members).get("test/base");
        await("a new base", () -> !write(1, members, 500_000).get("test/base").equals(before));
    }

    private void verify() throws Exception {
        for (Member member : members) {
            Set<String> keys = new HashSet<>(member.get("test/keys").lines().toList());
            List<String> lost =
                    acknowledged.stream().filter(key -> !keys.contains(key)).toList();
            require(lost.isEmpty(), member.name + " has lost " + lost);
            require(!keys.contains("refused"), member.name + " has the row of the old writer");
            String integrity = member.get("test/integrity");
            require(integrity.equals("ok"), member.name + " has a damaged database: " + integrity);
            System.out.printf("%s has every acknowledged row, and passes integrity_check.%n", member.name);
        }
    }

    private void writeAndReport(List<Member> candidates) throws Exception {
        System.out.printf("%s acknowledged %d rows.%n", write(WRITES, candidates).name, WRITES);
    }

    private Member write(int count, List<Member> candidates) throws Exception {
        return write(count, candidates, 0);
    }

    /** Writes to whichever of {@code candidates} accepts it, and returns the last writer. */
    private Member write(int count, List<Member> candidates, int paddingBytes) throws Exception {
        List<Member> writers = new ArrayList<>();
        while (writers.size() < count) {
            await("a write", () -> candidates.stream().anyMatch(each -> put(each, paddingBytes) && writers.add(each)));
        }
        return writers.getLast();
    }

    /** Sends a new key, whose value is the key and some spaces, and records it if it is acknowledged. */
    private boolean put(Member member, int paddingBytes) {
        String key = "key-" + sent.incrementAndGet();
        return member.send("PUT", key, key + " ".repeat(paddingBytes)).join().status() == 200 && acknowledged.add(key);
    }

    private void start(Member member) throws IOException {
        member.start(hasSmallDisks ? List.of("unshare", "-rm", "sh", "-c", SMALL_DISK, "" + member.home) : List.of());
    }

    private static boolean canMount() {
        try {
            Process mount = new ProcessBuilder("unshare", "-rm", "mount", "-t", "tmpfs", "tmpfs", "target").start();
            return mount.onExit().join().exitValue() == 0;
        } catch (IOException _) {
            return false; // there is no such program
        }
    }

    /** A {@link Server} with further requests below {@code /test/}. */
    public static final class TestServer {
        private final Server server;
        private final Path home;

        private TestServer(String[] args) {
            server = Server.start(args);
            home = Path.of(args[1]);
            add("keys", () -> query("SELECT key FROM entries WHERE trim(CAST(value AS TEXT)) = key"));
            add("integrity", () -> query("PRAGMA integrity_check"));
            add(
                    "base",
                    () -> server.node
                            .files()
                            .list(Checkpoint.PREFIX, null, 1)
                            .getFirst()
                            .path());
            add(
                    "pause",
                    () -> server.database.write(connection -> {
                        Server.insert(connection, "refused", "refused".getBytes());
                        return pause();
                    }));
            add("fill", this::fill);
            add("free", () -> Files.deleteIfExists(home.resolve("filler")));
        }

        public static void main(String[] args) {
            new TestServer(args).server.http.start();
        }

        private void add(String name, Callable<Object> action) {
            server.http.createContext(
                    "/test/" + name,
                    request -> Server.respond(request, () -> new Server.Response(200, "" + action.call())));
        }

        private String query(String sql) throws Exception {
            return String.join("\n", server.database.query(Sql.rows(sql)));
        }

        /** The demo deletes the file once it has frozen this process. */
        private Path pause() throws SQLException {
            try {
                Path paused = Files.createFile(home.resolveSibling("paused"));
                await("the freeze", () -> Files.notExists(paused));
                return paused;
            } catch (Exception e) {
                throw new SQLException(e);
            }
        }

        private String fill() throws IOException {
            require(Files.getFileStore(home).getTotalSpace() <= 128 << 20, "This is not the small disk");
            OutputStream filler = Files.newOutputStream(home.resolve("filler"));
            try (filler) {
                while (true) {
                    filler.write(new byte[4096]);
                }
            } catch (IOException full) {
                return full.toString();
            }
        }
    }
}
