package example.sqlite;

import static example.sqlite.Cluster.await;
import static example.sqlite.Cluster.require;

import example.sqlite.Cluster.Member;
import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.failover.sqlite.Sql;
import io.filereplication.failover.sqlite.SqliteDatabase;
import io.filereplication.plugin.FileReplicationNode;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.PreparedStatement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.StringJoiner;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.DoubleStream;
import java.util.stream.Stream;
import org.springframework.context.annotation.Profile;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/**
 * Measures three servers with a database of 200 MB, and then three nodes of {@code dqlite-benchmark}. In both, a
 * transaction inserts a random key of 32 bytes with a value of 1 KiB, and the clients run in the leader's process. It
 * also compares {@code submit} on a follower with {@code write} on the leader. Needs Linux, and counts all bytes on the
 * loopback interface. The optional argument is the number of rounds that warm the servers up.
 */
public final class Benchmark {
    private static final long DATABASE_BYTES = 200_000_000;
    /** With its share of the index and of the unused space. */
    private static final int ROW_BYTES = 1_170;
    /** The library publishes a new base after this many logs. */
    private static final int MAX_LOGS = 4_998;

    private static final int CLIENTS = 32;
    private static final Duration ROUND = Duration.ofSeconds(20);
    private static final int WARM_UP_ROUNDS = 3;
    private static final Duration ONE_CLIENT = Duration.ofSeconds(15);
    private static final int TRANSACTIONS_PER_RUN = 30;
    private static final int PUTS_PER_RUN = 15;
    private static final List<Integer> DQLITE_WORKERS = List.of(1, 4, CLIENTS);
    private static final int DQLITE_SECONDS = 5;

    private final Cluster cluster = new Cluster("-XX:+UseSerialGC", "-XX:FreqInlineSize=50", "-XX:InlineSmallCode=500");

    private Benchmark() throws IOException {}

    public static void main(String[] args) throws Exception {
        Locale.setDefault(Locale.ROOT);
        new Benchmark().run(args.length == 0 ? WARM_UP_ROUNDS : Integer.parseInt(args[0]));
    }

    private void run(int warmUpRounds) throws Exception {
        for (Member member : cluster.members) {
            member.start("--spring.profiles.active=benchmark");
        }
        for (Member member : cluster.members) {
            member.get("ready");
        }
        double[] base = measure("load");
        for (int round = 0; round < warmUpRounds; round++) {
            clients("warm-up");
        }
        submits("warm-up");
        double[] one = measure("one-client");
        // Small logs never outweigh this base, so one of MAX_LOGS + 1 transactions publishes a new one.
        double meanBytes = (MAX_LOGS * one[1] + base[1]) / (MAX_LOGS + 1);
        System.out.printf(
                "bytes on the wire: median %.1f kB; mean %.0f kB, computed from %d logs and the %.0f MB that a base of %.0f MB took%n",
                one[0] / 1e3, meanBytes / 1e3, MAX_LOGS, base[1] / 1e6, base[0] / 1e6);
        System.out.printf(
                "median latency of %.0f transactions: %.1f ms, %.2f times the %.1f ms of a put of 4 KiB%n",
                one[4], one[2], one[2] / one[3], one[3]);
        submits("measured");
        Round round = clients("measured");

        Member writer = cluster.leader();
        Member other = cluster.without(writer).getFirst();
        long killed = System.nanoTime();
        writer.kill();
        await("a write", () -> other.send("PUT", "notes/probe", "").join().status() == 200);
        System.out.printf("writes resume after a kill: %.1f s%n", (System.nanoTime() - killed) / 1e9);
        for (Member member : cluster.members) {
            member.kill();
        }

        double best = 0;
        for (int workers : DQLITE_WORKERS) {
            List<Double> millis = dqlite(workers);
            double rate = millis.size() / (double) DQLITE_SECONDS;
            System.out.printf(
                    "dqlite with %d workers: %.0f transactions a second, median latency %.1f ms%n",
                    workers, rate, median(millis));
            best = Math.max(best, rate);
        }
        System.out.printf("our rate, %s, is %.2f times dqlite's best%n", round.base(), round.rate() / best);
        Cluster.delete(cluster.directory);
    }

    private record Round(double rate, String base) {}

    private Round clients(String purpose) throws Exception {
        double[] figures = measure("clients");
        Round round = new Round(figures[0], figures[1] == 0 ? "without a new base" : "with a new base");
        System.out.printf(
                "%s, %d clients: %.0f transactions a second %s, %.1f in each checkpoint; the longest took %.1f s%n",
                purpose, CLIENTS, round.rate(), round.base(), figures[2], figures[3]);
        return round;
    }

    /** One client on the leader and one on a follower take turns. */
    private void submits(String purpose) throws Exception {
        Member leader = cluster.leader();
        Member follower = cluster.without(leader).getFirst();
        List<Double> writes = new ArrayList<>();
        List<Double> submits = new ArrayList<>();
        for (long start = System.nanoTime(); System.nanoTime() - start < ONE_CLIENT.toNanos(); ) {
            DoubleStream.of(measure(leader, "writes")).forEach(writes::add);
            DoubleStream.of(measure(follower, "submits")).forEach(submits::add);
        }
        System.out.printf(
                "%s, median latency of %d submits on a follower: %.1f ms, %.2f times the %.1f ms of a write on the leader%n",
                purpose, submits.size(), median(submits), median(submits) / median(writes), median(writes));
    }

    private double[] measure(String name) throws Exception {
        return measure(cluster.leader(), name);
    }

    private static double[] measure(Member member, String name) throws Exception {
        Cluster.Response response = member.send("GET", "measure/" + name, "").join();
        require(response.status() == 200, "The step " + name + " has failed: " + response);
        return Stream.of(response.body().strip().split(" "))
                .mapToDouble(Double::parseDouble)
                .toArray();
    }

    /** Returns the milliseconds of each successful transaction. */
    private List<Double> dqlite(int workers) throws Exception {
        Path directory = Files.createDirectory(cluster.directory.resolve("dqlite-" + workers));
        List<String> addresses = new ArrayList<>();
        while (addresses.size() < 3) {
            addresses.add("127.0.0.1:" + cluster.freePort());
        }
        String driver = "--driver --cluster %s --workers %d --duration %d"
                .formatted(String.join(",", addresses), workers, DQLITE_SECONDS);
        List<Process> nodes = new ArrayList<>();
        try {
            for (String address : addresses) {
                String role = nodes.isEmpty() ? driver : "--join " + addresses.getFirst();
                nodes.add(new ProcessBuilder(("dqlite-benchmark --dir . --db " + address + " " + role).split(" "))
                        .directory(directory.toFile())
                        .redirectErrorStream(true)
                        .redirectOutput(directory.resolve(nodes.size() + ".log").toFile())
                        .start());
            }
            Process leader = nodes.getFirst();
            require(leader.waitFor(1, TimeUnit.MINUTES) && leader.exitValue() == 0, "dqlite failed in " + directory);
        } finally {
            nodes.forEach(node -> node.destroyForcibly().onExit().join());
        }
        List<Double> millis = new ArrayList<>();
        try (Stream<Path> results =
                Files.list(directory.resolve(addresses.getFirst()).resolve("results"))) {
            for (Path result : results.toList()) {
                Files.readAllLines(result).stream()
                        .filter(line -> line.matches("\\d+ [\\d.]+")) // a time and a duration
                        .forEach(line -> millis.add(Double.valueOf(line.split(" ")[1])));
            }
        }
        return millis;
    }

    private static double median(List<Double> values) {
        return values.stream().sorted().toList().get(values.size() / 2);
    }

    /** Runs each step in the instance that gets the request, and responds with its numbers. */
    @RestController
    @Profile("benchmark")
    record Steps(FileReplicationNode node, SqliteDatabase database) {
        private static final String PREFIX = "db/";
        private static final String INSERT = "INSERT OR REPLACE INTO entries VALUES (?, ?)";

        /** Returns the size of the base, and the bytes on the wire until each server has it. */
        @GetMapping("/measure/load")
        String load() throws Exception {
            database.submit(Sql.of("CREATE TABLE entries (key TEXT UNIQUE, value BLOB)"));
            long before = loopbackBytes();
            database.write(connection ->
                    connection.createStatement().executeUpdate("""
                    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d)
                    INSERT INTO entries SELECT lower(hex(randomblob(16))), randomblob(1024) FROM n
                    """.formatted(DATABASE_BYTES / ROW_BYTES)));
            awaitAllCopies();
            return base().sizeBytes() + " " + (loopbackBytes() - before);
        }

        /** Returns the rate, 1 if the base is new, the transactions for each checkpoint, and the longest one. */
        @GetMapping("/measure/clients")
        String clients() throws Exception {
            awaitAllCopies(); // an earlier base must not slow this round
            FileEntry base = base();
            long firstNumber = number(last());
            long start = System.nanoTime();
            List<Double> millis = Collections.synchronizedList(new ArrayList<>());
            Callable<Void> client = () -> {
                while (System.nanoTime() - start < ROUND.toNanos()) {
                    millis.add(millisOf(this::transaction));
                }
                return null;
            };
            try (ExecutorService threads = Executors.newFixedThreadPool(CLIENTS)) {
                for (Future<Void> result : threads.invokeAll(Collections.nCopies(CLIENTS, client))) {
                    result.get();
                }
            }
            double seconds = (System.nanoTime() - start) / 1e9;
            return "%s %s %s %s"
                    .formatted(
                            millis.size() / seconds,
                            base().equals(base) ? 0 : 1,
                            millis.size() / (double) (number(last()) - firstNumber),
                            Collections.max(millis) / 1e3);
        }

        /**
         * Returns the median and the mean bytes of a transaction, its median time and that of a put, and the number of
         * transactions. The puts take turns with them in runs, so that the work that follows a transaction rarely
         * delays a put. The mean leaves out a run with a new base, which the caller adds at its true frequency.
         */
        @GetMapping("/measure/one-client")
        String oneClient() throws Exception {
            List<Double> bytes = new ArrayList<>();
            List<Double> meanBytes = new ArrayList<>();
            List<Double> transactions = new ArrayList<>();
            List<Double> puts = new ArrayList<>();
            awaitAllCopies();
            long start = System.nanoTime();
            while (meanBytes.isEmpty() || System.nanoTime() - start < ONE_CLIENT.toNanos()) {
                FileEntry base = base();
                long runStart = loopbackBytes();
                for (int i = 0; i < TRANSACTIONS_PER_RUN; i++) {
                    long before = loopbackBytes();
                    transactions.add(millisOf(this::transaction));
                    bytes.add((double) (loopbackBytes() - before));
                }
                awaitAllCopies();
                if (base().equals(base)) {
                    meanBytes.add((loopbackBytes() - runStart) / (double) TRANSACTIONS_PER_RUN);
                }
                for (int i = 0; i < PUTS_PER_RUN; i++) {
                    puts.add(millisOf(this::put));
                }
            }
            double mean = meanBytes.stream().mapToDouble(each -> each).average().orElseThrow();
            return "%s %s %s %s %s"
                    .formatted(median(bytes), mean, median(transactions), median(puts), transactions.size());
        }

        @GetMapping("/measure/writes")
        String writes() throws Exception {
            return millisOfRun(this::transaction);
        }

        @GetMapping("/measure/submits")
        String submits() throws Exception {
            return millisOfRun(
                    () -> database.submit(Sql.of(INSERT, HexFormat.of().formatHex(random(16)), random(1024))));
        }

        private static String millisOfRun(Callable<?> transaction) throws Exception {
            StringJoiner millis = new StringJoiner(" ");
            for (int i = 0; i < TRANSACTIONS_PER_RUN; i++) {
                millis.add(Double.toString(millisOf(transaction)));
            }
            return millis.toString();
        }

        private void awaitAllCopies() throws Exception {
            for (FileEntry file : List.of(base(), last())) {
                node.files().awaitCopies(file, 3, Duration.ofMinutes(1)).get();
            }
        }

        private FileEntry put() throws Exception {
            var content = Channels.newChannel(new ByteArrayInputStream(random(4096)));
            return node.files().put(FilePath.of("puts/" + UUID.randomUUID()), content, Attributes.NONE);
        }

        private int transaction() throws Exception {
            String key = HexFormat.of().formatHex(random(16));
            byte[] value = random(1024);
            return database.write(connection -> {
                PreparedStatement insert = connection.prepareStatement(INSERT);
                insert.setString(1, key);
                insert.setBytes(2, value);
                return insert.executeUpdate();
            });
        }

        private FileEntry base() {
            return node.files().list(PREFIX, null, 1).getFirst();
        }

        private FileEntry last() {
            return node.files().list(PREFIX, null, Integer.MAX_VALUE).getLast();
        }

        /** The name of each base and log begins with the number of its checkpoint. */
        private static long number(FileEntry file) {
            return Long.parseLong(file.path().value().substring(PREFIX.length()).split("-")[0]);
        }

        private static double millisOf(Callable<?> action) throws Exception {
            long start = System.nanoTime();
            action.call();
            return (System.nanoTime() - start) / 1e6;
        }

        private static long loopbackBytes() throws IOException {
            String counters = Files.readString(Path.of("/proc/self/net/dev")).split(" lo:")[1];
            return Long.parseLong(counters.strip().split(" ")[0]);
        }

        private static byte[] random(int length) {
            byte[] bytes = new byte[length];
            ThreadLocalRandom.current().nextBytes(bytes);
            return bytes;
        }
    }
}
