package example.sqlite;

import static example.sqlite.Cluster.await;
import static example.sqlite.Cluster.require;

import example.sqlite.Cluster.Member;
import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * Measures three servers with a database of 200 MB, and then three nodes of {@code dqlite-benchmark}. In both, a
 * transaction inserts a random key of 32 bytes with a value of 1 KiB, and the clients run in the leader's process.
 * Needs Linux, and counts all bytes on the loopback interface. The optional argument is the number of rounds that warm
 * the servers up.
 */
public final class Benchmark {
    private static final long DATABASE_BYTES = 200_000_000;
    private static final int CLIENTS = 32;
    private static final Duration ROUND = Duration.ofSeconds(20);
    private static final int TRANSACTIONS_PER_RUN = 100;
    private static final int PUTS_PER_RUN = 15;
    private static final List<Integer> DQLITE_WORKERS = List.of(1, 4, CLIENTS);
    private static final int DQLITE_SECONDS = 5;

    private final Cluster cluster = new Cluster(MeasuredServer.class, "-XX:+UseSerialGC");

    private Benchmark() throws IOException {}

    public static void main(String[] args) throws Exception {
        Locale.setDefault(Locale.ROOT);
        new Benchmark().run(args.length == 0 ? 2 : Integer.parseInt(args[0]));
    }

    private void run(int warmUpRounds) throws Exception {
        for (Member member : cluster.members) {
            member.start(List.of());
        }
        for (Member member : cluster.members) {
            member.get("");
        }
        measure("load");
        for (int round = 0; round < warmUpRounds; round++) {
            measure("clients");
        }
        double[] one = measure("one-client");
        System.out.printf(
                "bytes on the wire: median %.1f kB, mean %.0f kB with a base of %.0f MB%n",
                one[0] / 1e3, one[1] / 1e3, one[2] / 1e6);
        System.out.printf(
                "median latency: %.1f ms, %.2f times the %.1f ms of a put of 4 KiB%n", one[3], one[3] / one[4], one[4]);
        double[] load = measure("clients");
        System.out.printf(
                "%d clients: %.0f transactions a second, with %.0f new bases; the longest took %.1f s%n",
                CLIENTS, load[0], load[1], load[2]);

        Member writer = writerAmong(cluster.members);
        long killed = System.nanoTime();
        writer.kill();
        writerAmong(cluster.without(writer));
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
        System.out.printf("our rate is %.2f times dqlite's best%n", load[0] / best);
        Cluster.delete(cluster.directory);
    }

    private double[] measure(String name) throws Exception {
        Cluster.Response response =
                writerAmong(cluster.members).send("GET", "measure/" + name, "").join();
        require(response.status() == 200, "The step " + name + " has failed: " + response);
        return Stream.of(response.body().strip().split(" "))
                .mapToDouble(Double::parseDouble)
                .toArray();
    }

    private static Member writerAmong(List<Member> candidates) throws Exception {
        List<Member> writers = new ArrayList<>();
        await(
                "a write",
                () -> candidates.stream()
                        .anyMatch(each -> each.send("PUT", "probe", "" + System.nanoTime())
                                                .join()
                                                .status()
                                        == 200
                                && writers.add(each)));
        return writers.getFirst();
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

    /** A {@link Server} that runs each step on request, and responds with its numbers. */
    public static final class MeasuredServer {
        private final Server server;

        private MeasuredServer(String[] args) {
            server = Server.start(args);
            add("load", this::load);
            add("clients", this::clients);
            add("one-client", this::oneClient);
        }

        public static void main(String[] args) {
            new MeasuredServer(args).server.http.start();
        }

        private void add(String name, Callable<String> step) {
            server.http.createContext(
                    "/measure/" + name,
                    request -> Server.respond(request, () -> new Server.Response(200, step.call())));
        }

        /** A page holds three rows. */
        private String load() throws Exception {
            return "" + server.database.write(Sql.update("""
                    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT %d)
                    INSERT INTO entries SELECT lower(hex(randomblob(16))), randomblob(1024) FROM n
                    """.formatted(DATABASE_BYTES / 4096 * 3)));
        }

        private String clients() throws Exception {
            long start = System.nanoTime();
            List<Double> millis = Collections.synchronizedList(new ArrayList<>());
            Set<FileEntry> bases = ConcurrentHashMap.newKeySet();
            Callable<Void> client = () -> {
                while (System.nanoTime() - start < ROUND.toNanos()) {
                    bases.add(base());
                    millis.add(millisOf(this::transaction));
                }
                return null;
            };
            try (ExecutorService threads = Executors.newFixedThreadPool(CLIENTS)) {
                for (Future<Void> result : threads.invokeAll(Collections.nCopies(CLIENTS, client))) {
                    result.get();
                }
            }
            bases.add(base());
            double seconds = (System.nanoTime() - start) / 1e9;
            return millis.size() / seconds + " " + (bases.size() - 1) + " " + Collections.max(millis) / 1e3;
        }

        /**
         * Any {@code MAX_LOGS + 1} small transactions in a row publish one base. The puts take turns with them in runs,
         * so that the work that follows a transaction rarely delays a put.
         */
        private String oneClient() throws Exception {
            List<Double> bytes = new ArrayList<>();
            List<Double> transactions = new ArrayList<>();
            List<Double> puts = new ArrayList<>();
            long totalBytes = 0;
            long runStart = loopbackBytes();
            for (int i = 0; i <= SqliteEngine.MAX_LOGS; i++) {
                long before = loopbackBytes();
                transactions.add(millisOf(this::transaction));
                bytes.add((double) (loopbackBytes() - before));
                if (i % TRANSACTIONS_PER_RUN == 0) {
                    server.node
                            .files()
                            .awaitCopies(base(), 3, Duration.ofMinutes(1))
                            .get();
                    totalBytes += loopbackBytes() - runStart;
                    for (int put = 0; put < PUTS_PER_RUN; put++) {
                        puts.add(millisOf(this::put));
                    }
                    runStart = loopbackBytes();
                }
            }
            return "%s %s %s %s %s"
                    .formatted(
                            median(bytes),
                            totalBytes / bytes.size(),
                            base().sizeBytes(),
                            median(transactions),
                            median(puts));
        }

        private FileEntry put() throws Exception {
            var content = Channels.newChannel(new ByteArrayInputStream(random(4096)));
            return server.node.files().put(FilePath.of("puts/" + UUID.randomUUID()), content, Attributes.NONE);
        }

        private int transaction() throws Exception {
            String key = HexFormat.of().formatHex(random(16));
            byte[] value = random(1024);
            return server.database.write(connection -> Server.insert(connection, key, value));
        }

        private FileEntry base() {
            return server.node.files().list(Checkpoint.PREFIX, null, 1).getFirst();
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
