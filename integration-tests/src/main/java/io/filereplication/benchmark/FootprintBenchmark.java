package io.filereplication.benchmark;

import io.filereplication.benchmark.FootprintMain.Kind;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;

/**
 * The benchmark {@code footprint}: the cost of a node for its service after it has been used, beside that of two Ratis
 * servers without the library. Needs Linux.
 */
record FootprintBenchmark(Workspace workspace, Report report, boolean quick) {
    private static final int MEMBERS = 3;
    private static final int PUTS = 40;
    private static final int SETTLING_SECONDS = 30;
    private static final int IDLE_SECONDS = 30;
    /** Also gives the pools of Ratis and gRPC the minute that they need to shrink. */
    private static final int DOWN_SECONDS = 60;

    private static final String TWO_PROCESSORS = "-XX:ActiveProcessorCount=2";
    private static final String NETTY = "-Dorg.apache.ratis.thirdparty.io.netty.";

    private enum Side {
        RATIS(Kind.RATIS, TWO_PROCESSORS),
        FLOOR(Kind.FLOOR, TWO_PROCESSORS),
        NODE(Kind.NODE, TWO_PROCESSORS),
        /** Has the options for Netty that the manual gives under "Sizing". */
        NODE_64(
                Kind.NODE,
                "-XX:ActiveProcessorCount=64",
                "-XX:+UseSerialGC",
                NETTY + "eventLoopThreads=4",
                NETTY + "allocator.numDirectArenas=4",
                NETTY + "allocator.numHeapArenas=4");

        private final Kind kind;
        private final String options;

        Side(Kind kind, String... options) {
            this.kind = kind;
            this.options = "-Xmx256m -XX:MaxDirectMemorySize=512m " + String.join(" ", options);
        }
    }

    /** The times are means of all members, and the other figures are the highest of those that still run. */
    private record Cost(
            double startCpuSeconds, double idleCpuSecondsPerMinute, long threads, long openFiles, double residentMib) {}

    void run() throws Exception {
        Path keyStore = newKeyStore();
        Runs<Map<Side, Cost>> runs =
                Runs.within(Duration.ofMinutes(10), quick ? 1 : 3, quick ? 1 : 4, () -> measure(keyStore));
        add("start_cpu", "s", Map.of(), runs, Cost::startCpuSeconds);
        add("idle_cpu", "s/min", Map.of(), runs, Cost::idleCpuSecondsPerMinute);
        add("threads", "", Map.of(Side.NODE, "<= 70", Side.NODE_64, "<= 100"), runs, Cost::threads);
        add("open_files", "", Map.of(Side.NODE_64, "<= 120"), runs, Cost::openFiles);
        add("resident", "MiB", Map.of(), runs, Cost::residentMib);
    }

    /** The groups start and work in turn, and then wait at the same time. */
    private Map<Side, Cost> measure(Path keyStore) throws Exception {
        Map<Side, Members> groups = new EnumMap<>(Side.class);
        for (Side side : Side.values()) {
            groups.put(side, new Members(side, keyStore));
        }
        for (Members members : groups.values()) {
            members.put();
        }
        TimeUnit.SECONDS.sleep(quick ? 0 : SETTLING_SECONDS);

        groups.values().forEach(Members::startIdleTime);
        TimeUnit.SECONDS.sleep(IDLE_SECONDS);
        groups.values().forEach(Members::endIdleTime);

        for (Members members : groups.values()) {
            members.killOne();
        }
        TimeUnit.SECONDS.sleep(DOWN_SECONDS);
        Map<Side, Cost> costs = new EnumMap<>(Side.class);
        for (Side side : Side.values()) {
            costs.put(side, of(groups, side).cost());
        }
        for (Members members : groups.values()) {
            members.killAll();
        }
        return costs;
    }

    private void add(
            String name,
            String unit,
            Map<Side, String> goals,
            Runs<Map<Side, Cost>> runs,
            ToDoubleFunction<Cost> figure) {
        for (Side side : Side.values()) {
            report.addMeasured(
                    side == Side.NODE ? name : name + "_" + nameOf(side),
                    unit,
                    goals.getOrDefault(side, ""),
                    runs,
                    costs -> figure.applyAsDouble(of(costs, side)));
        }
        for (Side side : List.of(Side.RATIS, Side.FLOOR)) {
            report.addMeasured(
                    name + "_over_" + nameOf(side),
                    "ratio",
                    runs,
                    costs -> figure.applyAsDouble(of(costs, Side.NODE)) / figure.applyAsDouble(of(costs, side)));
        }
    }

    private static <T> T of(Map<Side, T> all, Side side) {
        return Objects.requireNonNull(all.get(side));
    }

    private static String nameOf(Side side) {
        return side.name().toLowerCase(Locale.ROOT);
    }

    /** Creates the self-signed certificate that all servers of the floor share. */
    private Path newKeyStore() throws Exception {
        Path file = workspace.onDisk("tls").resolve("keys.p12");
        String keytool =
                Path.of(System.getProperty("java.home"), "bin", "keytool").toString();
        List<String> command = new ArrayList<>(List.of(keytool, "-genkeypair", "-keystore", file.toString()));
        command.addAll(List.of("-alias", FootprintMain.KEY_NAME, "-storepass", FootprintMain.KEY_NAME));
        command.addAll(List.of("-keyalg", "EC", "-dname", "CN=localhost", "-ext", "san=ip:127.0.0.1,dns:localhost"));
        workspace.run(command, null, Duration.ofMinutes(1));
        return file;
    }

    private final class Members {
        private final List<ChildProcess> processes = new ArrayList<>();
        private final double startCpuSeconds;
        private double cpuSecondsBeforeIdle;
        private double idleCpuSecondsPerMinute;

        Members(Side side, Path keyStore) throws IOException {
            List<String> peers = new ArrayList<>();
            for (int i = 0; i < MEMBERS; i++) {
                peers.add("n" + i + "," + FreePorts.next() + "," + FreePorts.next());
            }
            List<String> options = List.of(side.options.split(" ", -1));
            for (String peer : peers) {
                Path home = workspace.onDisk(nameOf(side));
                List<String> arguments =
                        new ArrayList<>(List.of(home.toString(), side.kind.name(), keyStore.toString(), peer));
                arguments.addAll(peers);
                processes.add(
                        new ChildProcess(workspace, options, FootprintMain.class, arguments, home.resolve("log")));
            }
            for (ChildProcess process : processes) {
                process.send("ready");
            }
            for (ChildProcess process : processes) {
                process.send("put");
            }
            startCpuSeconds = cpuSeconds();
        }

        void put() throws IOException {
            for (int i = 0; i < PUTS; i++) {
                processes.get(i % MEMBERS).send("put");
            }
        }

        void startIdleTime() {
            cpuSecondsBeforeIdle = cpuSeconds();
        }

        void endIdleTime() {
            idleCpuSecondsPerMinute = (cpuSeconds() - cpuSecondsBeforeIdle) * 60 / IDLE_SECONDS;
        }

        Cost cost() throws IOException {
            long threads = 0;
            long openFiles = 0;
            long residentKib = 0;
            for (ChildProcess process : processes) {
                Path proc = Path.of("/proc/" + process.pid());
                threads = Math.max(threads, status(proc, "Threads:"));
                residentKib = Math.max(residentKib, status(proc, "VmRSS:"));
                openFiles = Math.max(openFiles, openFiles(proc));
            }
            return new Cost(startCpuSeconds, idleCpuSecondsPerMinute, threads, openFiles, residentKib / 1_024.0);
        }

        private double cpuSeconds() {
            return processes.stream()
                    .mapToDouble(ChildProcess::cpuSeconds)
                    .average()
                    .orElseThrow();
        }

        /** Leaves out the jars, because the class path also has those of all other benchmarks and tests. */
        private static long openFiles(Path proc) throws IOException {
            try (Stream<Path> descriptors = Files.list(proc.resolve("fd"))) {
                return descriptors.filter(Predicate.not(Members::isJar)).count();
            }
        }

        private static boolean isJar(Path descriptor) {
            try {
                return Files.readSymbolicLink(descriptor).toString().endsWith(".jar");
            } catch (IOException closedMeanwhile) {
                return false;
            }
        }

        private static long status(Path proc, String field) throws IOException {
            String line = Files.readAllLines(proc.resolve("status")).stream()
                    .filter(each -> each.startsWith(field))
                    .findAny()
                    .orElseThrow();
            return Long.parseLong(line.replaceAll("\\D", ""));
        }

        void killOne() throws InterruptedException {
            processes.remove(processes.size() - 1).kill();
        }

        void killAll() throws InterruptedException {
            while (!processes.isEmpty()) {
                killOne();
            }
        }
    }
}
