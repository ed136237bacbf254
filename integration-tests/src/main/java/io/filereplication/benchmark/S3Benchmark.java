package io.filereplication.benchmark;

import static io.filereplication.benchmark.BenchmarkProperties.name;
import static io.filereplication.benchmark.S3Servers.BUCKET;
import static io.filereplication.benchmark.S3Workload.CONNECTIONS;
import static io.filereplication.benchmark.S3Workload.during;

import io.filereplication.benchmark.S3BenchmarkSettings.Row;
import io.filereplication.benchmark.S3BenchmarkSettings.Store;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongPredicate;
import org.jspecify.annotations.Nullable;

/**
 * The benchmark {@code s3}: the same requests against three nodes of ours and of other stores, in turns. A store that
 * fails a request gets no figure for that row.
 */
final class S3Benchmark {
    private static final int PART_BYTES = 16 << 20;
    private static final int HUGE_PART_BYTES = 512 << 20;
    private static final int MAX_WARM_UP_BYTES = 64 << 20;
    /** The compiler needs about five large puts, so the warm figure is that of the next one. */
    private static final int WARM_LARGE_PUT = 6;

    /** Three nodes store an object, and its parts too. */
    private static final int COPIES_IN_MEMORY = 6;

    private static final Duration COLD_TIME = Duration.ofMinutes(1);
    private static final String CPU_PER_GIB = "s/GiB";

    private final Workspace workspace;
    private final Report report;
    private final S3BenchmarkSettings settings;
    /** The values of all turns, in the order of the report. */
    private final Map<Name, List<Double>> values = new LinkedHashMap<>();

    /** The speeds of the current turn. */
    private final Map<Figure, Map<Store, Double>> speeds = new EnumMap<>(Figure.class);
    /** The stores that flushed the disk less than once for each small put. They are not compared at small puts. */
    private final Set<Store> notDurable = EnumSet.noneOf(Store.class);

    private int turn;
    /** That of the current turn; null if no row writes large objects. */
    private @Nullable WriteFloor floor;

    private record Name(String name, String unit, String goal) {}

    /** A speed, with our goal as a multiple of the fastest other store. */
    private enum Figure {
        PUT_4K_COLD("PUT", 1, 1),
        PUT_4K("PUT", 1, 1.5),
        PUT_4K_LONE("PUT", 1, 1),
        GET_4K("GET", 1, 1),
        LIST("key", 1, 3),
        PUT_LARGE("MB", 1e6, 1),
        PUT_LARGE_WARM("MB", 1e6, 1),
        GET_LARGE("MB", 1e6, 1.2),
        RANGES_1M("MB", 1e6, 1),
        PUT_PARTS("MB", 1e6, 1);

        private final String unit;
        private final double divisor;
        private final double goal;

        Figure(String unit, double divisor, double goal) {
            this.unit = unit;
            this.divisor = divisor;
            this.goal = goal;
        }

        boolean countsBytes() {
            return unit.equals("MB");
        }
    }

    /** Returns the amount of work that it did. */
    @FunctionalInterface
    private interface Work {
        long run() throws IOException, InterruptedException;
    }

    /** Work of many requests, which ends when it is told to. */
    @FunctionalInterface
    private interface Load {
        long run(LongPredicate goesOn) throws IOException, InterruptedException;
    }

    private record Cost(long amount, double seconds, double cpuSeconds) {
        /** For an amount of bytes. */
        double cpuSecondsPerGib() {
            return cpuSeconds * (1 << 30) / amount;
        }
    }

    S3Benchmark(Workspace workspace, Report report, S3BenchmarkSettings settings) {
        this.workspace = workspace;
        this.report = report;
        this.settings = settings;
    }

    void run() throws Exception {
        report.describe(settings.toString());
        for (turn = 0; turn < settings.turns(); turn++) {
            speeds.clear();
            if (has(Row.LARGE, Row.PARTS)) {
                measureFloor();
            }
            for (Store store : settings.stores()) {
                run(store);
            }
            speeds.forEach(this::compare);
        }
        values.forEach((name, all) -> report.add(Result.of(name.name(), name.unit(), name.goal(), all)));
        if (has(Row.HEAP) && settings.stores().contains(Store.FR)) {
            smallHeap();
        }
    }

    private void measureFloor() throws Exception {
        floor = WriteFloor.measure(workspace.onDisk("floor"));
        collect("put_large_floor_cpu", CPU_PER_GIB, "", floor.ofPut());
        collect("put_parts_floor_cpu", CPU_PER_GIB, "", floor.ofParts());
    }

    private void run(Store store) throws Exception {
        if (!S3Stores.isInstalled(store)) {
            describeOnce(name(store) + " is not in the PATH, and is left out");
        } else if (settings.rows().stream().anyMatch(row -> row != Row.HEAP)) {
            try (S3Servers servers = new S3Servers(workspace)) {
                new Rows(store, servers).run();
            }
        }
    }

    private void describeOnce(String line) {
        if (turn == 0) {
            report.describe(line);
        }
    }

    private boolean has(Row... rows) {
        return !Collections.disjoint(settings.rows(), Set.of(rows));
    }

    private void collect(String name, String unit, String goal, double value) {
        if (Double.isFinite(value)) {
            values.computeIfAbsent(new Name("s3_" + name, unit, goal), _ -> new ArrayList<>())
                    .add(value);
        }
    }

    private void compare(Figure figure, Map<Store, Double> speed) {
        double ours = speed.getOrDefault(Store.FR, Double.NaN);
        boolean isSmallPut = figure.unit.equals("PUT");
        speed.entrySet().stream()
                .filter(peer -> peer.getKey() != Store.FR && !(isSmallPut && notDurable.contains(peer.getKey())))
                .mapToDouble(Map.Entry::getValue)
                .max()
                .ifPresent(
                        fastest -> collect(name(figure) + "_vs_fastest", "ratio", ">= " + figure.goal, ours / fastest));
        speed.forEach((store, theirs) -> {
            if (store != Store.FR) {
                String goal = figure == Figure.PUT_4K && store == Store.MINIO ? ">= 1.2" : "";
                collect(name(figure) + "_vs_" + name(store), "ratio", goal, ours / theirs);
            }
        });
    }

    /** Uses one node, because each node needs space for the parts and for the object. */
    private void smallHeap() throws Exception {
        S3Content content = S3Content.fresh(settings.hugeBytes());
        try (S3Servers servers = new S3Servers(workspace)) {
            if (Files.getFileStore(servers.home).getUsableSpace() < 3 * content.bytes()) {
                report.describe("The row heap needs " + 3 * content.bytes() + " free bytes, and is left out");
                return;
            }
            new S3Stores(workspace, servers)
                    .fr(S3Stores.newestJar(), 1, "-Xmx256m -XX:MaxDirectMemorySize=512m -XX:+ExitOnOutOfMemoryError");
            servers.awaitBucket();
            S3Workload workload = new S3Workload(servers, 0);
            String target = BUCKET + "/huge";
            Cost put = cost(servers, () -> workload.putInParts(content, target, HUGE_PART_BYTES));
            report.add(Result.once("s3_put_huge_heap_256m", "MB/s", "", put.amount() / 1e6 / put.seconds()));
            Cost get = cost(servers, () -> workload.get(0, content, target));
            report.add(Result.once("s3_get_huge_heap_256m", "MB/s", "", get.amount() / 1e6 / get.seconds()));
        }
    }

    /** The processor time includes the work that the servers do after their replies. */
    private Cost cost(S3Servers servers, Work work) throws Exception {
        return cost(servers, 0, work);
    }

    /** Like {@link #cost(S3Servers, Work)}, for the write of a large object, whose memory is touched first. */
    private Cost costOfLargeWrite(S3Servers servers, Work write) throws Exception {
        return cost(servers, COPIES_IN_MEMORY * settings.largeBytes(), write);
    }

    private Cost cost(S3Servers servers, long memoryBytes, Work work) throws Exception {
        servers.settle();
        Runs<Cost> runs = Runs.of(1, 1, () -> {
            Taken.takeMemory(memoryBytes);
            double cpuSeconds = servers.cpuSeconds();
            long begun = System.nanoTime();
            long amount = work.run();
            double seconds = (System.nanoTime() - begun) / 1e9;
            servers.settle();
            return new Cost(amount, seconds, servers.cpuSeconds() - cpuSeconds);
        });
        report.note(runs);
        return runs.values().get(0);
    }

    @FunctionalInterface
    private interface Step {
        void run() throws Exception;
    }

    /** The rows of one store. */
    private final class Rows {
        private final Store store;
        private final S3Servers servers;
        private final S3Stores stores;
        private final S3Workload workload;

        Rows(Store store, S3Servers servers) {
            this.store = store;
            this.servers = servers;
            this.stores = new S3Stores(workspace, servers);
            this.workload = new S3Workload(servers, settings.keys());
        }

        void run() throws Exception {
            if (!attempt("start", () -> describeOnce(name(store) + ": " + stores.start(store)))) {
                return;
            }
            if (has(Row.PUT, Row.GET, Row.LIST)) {
                attempt("small objects", this::small);
            }
            if (has(Row.LARGE, Row.RANGES, Row.PARTS)) {
                attempt("large objects", this::large);
            }
        }

        /** A failure of ours ends the benchmark. */
        private boolean attempt(String subject, Step step) throws Exception {
            try {
                step.run();
                return true;
            } catch (IOException e) {
                if (store == Store.FR) {
                    throw new IOException(e.getMessage() + servers.logs(), e);
                }
                report.describe(name(store) + " failed at " + subject + ": " + e.getMessage());
                System.err.println(servers.logs());
                return false;
            }
        }

        private void small() throws Exception {
            if (has(Row.PUT)) {
                attempt("put", this::smallPuts);
            }
            if (has(Row.GET, Row.LIST)) {
                workload.fill();
            }
            servers.settle();
            if (has(Row.GET)) {
                attempt("get", () -> addWarm(Figure.GET_4K, 3, workload::getSmall));
            }
            if (has(Row.LIST)) {
                attempt("list", () -> addWarm(Figure.LIST, 12, workload::list));
            }
        }

        private void smallPuts() throws Exception {
            Duration coldTime = Collections.min(List.of(COLD_TIME, settings.warmUp()));
            Cost cold = cost(servers, () -> workload.putSmall(CONNECTIONS, during(coldTime)));
            add(Figure.PUT_4K_COLD, cold);
            if (store == Store.FR) { // the others have no compiler that must warm up
                workload.putSmall(CONNECTIONS, during(settings.warmUp().minus(coldTime)));
            }
            servers.settle();
            double flushes = servers.flushes();
            long proposals = stores.proposals();
            Cost warm = cost(servers, () -> workload.putSmall(CONNECTIONS, during(settings.time())));
            add(Figure.PUT_4K, warm);

            double syncs = (servers.flushes() - flushes) / warm.amount();
            collect("put_4k_" + name(store) + "_syncs", "per PUT", "", syncs);
            if (syncs < 1) {
                notDurable.add(store);
            }
            double coldOverWarm = cold.amount() / cold.seconds() / (warm.amount() / warm.seconds());
            if (store == Store.FR) {
                collect("put_4k_cold_over_warm", "ratio", "", coldOverWarm);
                collect(
                        "puts_per_log_entry",
                        "puts",
                        ">= 8",
                        (double) warm.amount() / (stores.proposals() - proposals));
            }
            add(Figure.PUT_4K_LONE, () -> workload.putSmall(1, during(settings.time())));
        }

        private void large() throws Exception {
            S3Content warm = S3Content.fresh(Math.min(MAX_WARM_UP_BYTES, settings.largeBytes()));
            workload.putInParts(warm, BUCKET + "/warm", PART_BYTES);
            servers.settle();
            workload.get(1, warm, BUCKET + "/warm");

            S3Content content = S3Content.fresh(settings.largeBytes());
            String target = BUCKET + "/large";
            if (has(Row.LARGE, Row.RANGES)) {
                Cost put = costOfLargeWrite(servers, () -> workload.put(content, target));
                // Verifies the put, and fills the caches of each store.
                workload.get(1, content, target);
                if (has(Row.LARGE)) {
                    add(Figure.PUT_LARGE, put);
                    add(Figure.GET_LARGE, () -> workload.get(1, content, target));
                }
            }
            if (has(Row.RANGES)) {
                attempt(
                        "ranges",
                        () -> addWarm(
                                Figure.RANGES_1M,
                                12,
                                goesOn -> workload.getRanges(content, target, S3Workload.RANGE_BYTES, goesOn)));
            }
            if (has(Row.PARTS)) {
                S3Content other = S3Content.fresh(settings.largeBytes());
                String parts = BUCKET + "/parts";
                attempt(
                        "parts",
                        () -> addVerified(
                                Figure.PUT_PARTS, other, parts, () -> workload.putInParts(other, parts, PART_BYTES)));
            }
            if (has(Row.LARGE)) {
                warmLargePut();
            }
        }

        /** Comes last, so that its puts do not warm the nodes for the other figures. */
        private void warmLargePut() throws Exception {
            String target = BUCKET + "/large";
            for (int put = 2; put < WARM_LARGE_PUT; put++) {
                workload.put(S3Content.fresh(settings.largeBytes()), target);
            }
            S3Content content = S3Content.fresh(settings.largeBytes());
            addVerified(Figure.PUT_LARGE_WARM, content, target, () -> workload.put(content, target));
        }

        private void addWarm(Figure figure, int warmUpDivisor, Load load) throws Exception {
            Duration warmUp = settings.warmUp().dividedBy(warmUpDivisor);
            load.run(during(warmUp));
            add(figure, () -> load.run(during(settings.time())));
        }

        /** Adds the figure of a write after another server has returned its bytes. */
        private void addVerified(Figure figure, S3Content content, String target, Work write) throws Exception {
            Cost cost = costOfLargeWrite(servers, write);
            workload.get(1, content, target);
            add(figure, cost);
        }

        private void add(Figure figure, Work work) throws Exception {
            add(figure, cost(servers, work));
        }

        private void add(Figure figure, Cost cost) {
            String name = name(figure) + "_" + name(store);
            double amount = cost.amount() / figure.divisor;
            speeds.computeIfAbsent(figure, _ -> new EnumMap<>(Store.class)).put(store, amount / cost.seconds());
            collect(name, figure.unit + "/s", "", amount / cost.seconds());
            if (figure.countsBytes()) {
                collect(name + "_cpu", CPU_PER_GIB, "", cost.cpuSecondsPerGib());
            } else {
                collect(name + "_cpu", "us/" + figure.unit, "", cost.cpuSeconds() * 1e6 / amount);
            }
            if (store == Store.FR) {
                compareWithFloor(figure, cost);
            }
        }

        private void compareWithFloor(Figure figure, Cost cost) {
            String name = name(figure) + "_cpu_over_floor";
            if (floor != null && (figure == Figure.PUT_LARGE || figure == Figure.PUT_LARGE_WARM)) {
                String goal = figure == Figure.PUT_LARGE_WARM ? "<= 1.4" : "";
                collect(name, "ratio", goal, cost.cpuSecondsPerGib() / floor.ofPut());
            } else if (floor != null && figure == Figure.PUT_PARTS) {
                collect(name, "ratio", "<= 2", cost.cpuSecondsPerGib() / floor.ofParts());
            }
        }
    }
}
