package io.filereplication.benchmark;

import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.util.function.CheckedRunnable;

/**
 * The part of the benchmark {@code groups} that compares {@code FileReplicationServer}'s builder with Ratis's. Bare
 * Ratis gets twice the groups, because each group with files is two Raft groups. Each figure is the mean of three
 * servers.
 */
record BuilderBenchmark(Workspace workspace, Report report, boolean quick) {
    private static final int MEMBERS = 3;
    /** The optimizing compiler would still be busy while the idle servers are measured. */
    private static final List<String> OPTIONS =
            List.of("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xms32m", "-Xmx2g", "-Xss512k");
    /** Longer than an idle worker of the plugin lives. */
    private static final Duration SETTLING = Duration.ofSeconds(12);

    private static final Duration MAX_WAIT = Duration.ofSeconds(200);
    /** No further restart with the same number of groups begins after this time. */
    private static final Duration REPEATED_FOR = Duration.ofMinutes(1);

    /**
     * @param probes the connections to data ports. No files are transferred, so all of them are probes
     * @param others all other attempts to connect
     * @param probesPerSecond for each peer, since all servers have started
     */
    private record Restart(
            double leaderSeconds, double cpuSeconds, double probes, double others, double probesPerSecond) {
        double connections() {
            return probes + others;
        }
    }

    private record Idle(double cpuMillisPerMinute, double kibPerMinute) {}

    /** {@code few} are the restarts with half of the groups. */
    private record Side(Runs<Restart> few, Restart usual, Idle idle, double threadsPerGroup) {}

    private int groups() {
        return quick ? 4 : 20;
    }

    void idleAndRestart() throws Exception {
        report.describe(groups() + " groups with files on " + MEMBERS + " servers, over bare Ratis with twice as many"
                + (OwnNetwork.isInside() ? "" : "; traffic and connections include those of other programs"));
        Cluster ofRatis = new Cluster("bare", 2);
        Side bare = measure(ofRatis);
        ofRatis.kill();
        add("_bare", bare);
        addConnections("_few_bare", bare.few());
        Workspace.forEachBuild(suffix -> {
            Cluster cluster = new Cluster("files", 1);
            Side files = measure(cluster);
            add(suffix, files);
            compare(
                    "idle_cpu_over_twice",
                    suffix,
                    "<= 1.3",
                    files.idle().cpuMillisPerMinute() / bare.idle().cpuMillisPerMinute());
            compare(
                    "idle_traffic_over_twice",
                    suffix,
                    "<= 1.3",
                    files.idle().kibPerMinute() / bare.idle().kibPerMinute());
            compare("threads_beyond_twice", suffix, "<= 1", files.threadsPerGroup() - bare.threadsPerGroup());
            compare(
                    "restart_over_twice",
                    suffix,
                    "<= 1.2",
                    files.usual().leaderSeconds() / bare.usual().leaderSeconds());

            cluster.growTo(2 * groups());
            Runs<Restart> many = cluster.restarts();
            cluster.kill();
            double growth = addConnections("_many" + suffix, many) - addConnections("_few" + suffix, files.few());
            compare("restart_connections_growth", suffix, "<= 0", growth);
            // An idle server probes each peer every two seconds.
            String goal = suffix.isEmpty() ? "<= 0.5" : "";
            report.addMeasured("restart_probes_per_second" + suffix, "", goal, many, Restart::probesPerSecond);
        });
    }

    /** Returns the median of the connections other than probes. */
    private double addConnections(String suffix, Runs<Restart> runs) {
        Result others = Result.of("restart_other_connections" + suffix, "", "", runs.each(Restart::others));
        report.add(others, runs);
        report.addMeasured("restart_probes" + suffix, "", runs, Restart::probes);
        return others.value();
    }

    /** Restarts the servers on one core. */
    void starvedRestart() throws Exception {
        double bare = starved(new Cluster("bare", 2), "_bare");
        Workspace.forEachBuild(suffix ->
                compare("starved_restart_over_twice", suffix, "<= 2", starved(new Cluster("files", 1), suffix) / bare));
    }

    private double starved(Cluster cluster, String suffix) throws Exception {
        cluster.growTo(groups());
        Runs<Restart> runs = Runs.of(1, 1, () -> cluster.restart(List.of("taskset", "--cpu-list", "0")));
        cluster.kill();
        report.addMeasured("starved_restart" + suffix, "s", runs, Restart::leaderSeconds);
        report.addMeasured("starved_restart_cpu" + suffix, "s", runs, Restart::cpuSeconds);
        report.addMeasured("starved_restart_connections" + suffix, "", runs, Restart::connections);
        report.addMeasured("starved_restart_probes" + suffix, "", runs, Restart::probes);
        return runs.values().get(0).leaderSeconds();
    }

    private Side measure(Cluster cluster) throws Exception {
        cluster.growTo(groups() / 2);
        Runs<Restart> few = cluster.restarts();
        double fewThreads = cluster.settledThreads();

        cluster.growTo(groups());
        Restart usual = cluster.restart(List.of());
        double threadsPerGroup = (cluster.settledThreads() - fewThreads) / (groups() / 2.0);
        Runs<Idle> idle = Runs.of(1, 1, () -> cluster.idle(Duration.ofSeconds(quick ? 10 : 30)));
        report.note(idle);
        return new Side(few, usual, idle.values().get(0), threadsPerGroup);
    }

    private void add(String suffix, Side side) {
        report.add(Result.once("idle_cpu" + suffix, "ms/min", "", side.idle().cpuMillisPerMinute()));
        report.add(
                Result.once("idle_traffic" + suffix, "KiB/min", "", side.idle().kibPerMinute()));
        report.add(Result.once("threads_per_group" + suffix, "", "", side.threadsPerGroup()));
        report.add(Result.once("restart" + suffix, "s", "", side.usual().leaderSeconds()));
        report.add(Result.once("restart_cpu" + suffix, "s", "", side.usual().cpuSeconds()));
        report.add(
                Result.once("restart_connections" + suffix, "", "", side.usual().connections()));
        report.add(Result.once("restart_probes" + suffix, "", "", side.usual().probes()));
    }

    private void compare(String name, String suffix, String goal, double value) {
        report.add(Result.once(name + suffix, "", suffix.isEmpty() ? goal : "", value));
    }

    /** The bytes that each server has sent on the loopback interface, with the headers. */
    private static double sentBytes() throws IOException {
        String line = Files.readAllLines(Path.of("/proc/self/net/dev")).stream()
                .map(String::strip)
                .filter(each -> each.startsWith("lo:"))
                .findAny()
                .orElseThrow();
        return Double.parseDouble(line.split(":? +|:", -1)[1]) / MEMBERS;
    }

    /**
     * Extends a time span to even seconds of the clock, which all processes share. A server probes once between two of
     * them, so an incomplete period would make the rate look higher.
     */
    private static long secondsOfCompletePeriods(long fromNanos, long toNanos) {
        long period = TimeUnit.SECONDS.toNanos(2);
        return 2 * (Math.floorDiv(toNanos, period) - Math.floorDiv(fromNanos, period) + 1);
    }

    private final class Cluster {
        private final String kind;
        private final int factor;
        private final List<String> peers = new ArrayList<>();
        private final List<Path> homes = new ArrayList<>();
        private final List<ChildProcess> servers = new ArrayList<>();
        private final Set<Integer> dataPorts = new HashSet<>();
        private int groups;

        Cluster(String kind, int factor) throws IOException {
            this.kind = kind;
            this.factor = factor;
            for (int i = 0; i < MEMBERS; i++) {
                int dataPort = FreePorts.next();
                dataPorts.add(dataPort);
                peers.add("n" + i + "," + FreePorts.next() + "," + dataPort);
                homes.add(workspace.inMemory("server"));
            }
            start(List.of());
        }

        private void start(List<String> prefix) throws IOException {
            for (int i = 0; i < MEMBERS; i++) {
                List<String> arguments = new ArrayList<>(List.of(homes.get(i).toString(), kind, peers.get(i)));
                arguments.addAll(peers);
                List<String> command = new ArrayList<>(prefix);
                command.addAll(Workspace.java(OPTIONS, BuilderMain.class, arguments));
                servers.add(new ChildProcess(workspace, command, homes.get(i).resolve("log")));
            }
        }

        void growTo(int count) throws Exception {
            while (groups < factor * count) {
                var unused = mean("add " + groups++);
            }
            if (!awaitNone("unready", () -> {})) {
                throw new IOException("The new groups are not ready after " + MAX_WAIT);
            }
        }

        Runs<Restart> restarts() throws Exception {
            return Runs.within(REPEATED_FOR, 3, 3, () -> restart(List.of()));
        }

        /** A restart that exceeds {@link #MAX_WAIT} is reported with that time. */
        Restart restart(List<String> prefix) throws Exception {
            kill();
            ConnectionCount count = new ConnectionCount(dataPorts);
            long begun = System.nanoTime();
            start(prefix);
            var unused = mean("leaderless 0"); // A server replies once it has started.
            long earlyProbes = count.get().toPorts();
            long started = System.nanoTime();
            boolean hasLeaders = awaitNone("leaderless", count::sample);
            double seconds = (System.nanoTime() - begun) / 1e9;
            if (!hasLeaders || !awaitNone("unready", count::sample)) {
                report.describe("A restart with " + groups + " groups has not ended after " + MAX_WAIT);
            }
            ConnectionCount.Counts counts = count.get();
            double runningSeconds = secondsOfCompletePeriods(started, System.nanoTime());
            return new Restart(
                    seconds,
                    cpuSeconds(),
                    (double) counts.toPorts() / MEMBERS,
                    (double) counts.others() / MEMBERS,
                    (counts.toPorts() - earlyProbes) / runningSeconds / (MEMBERS * (MEMBERS - 1)));
        }

        double settledThreads() throws Exception {
            TimeUnit.NANOSECONDS.sleep(SETTLING.toNanos());
            return mean("threads");
        }

        Idle idle(Duration period) throws Exception {
            double cpu = cpuSeconds();
            double bytes = sentBytes();
            TimeUnit.NANOSECONDS.sleep(period.toNanos());
            double minutes = period.toMillis() / 60_000.0;
            return new Idle((cpuSeconds() - cpu) * 1_000 / minutes, (sentBytes() - bytes) / 1_024 / minutes);
        }

        private boolean awaitNone(String request, CheckedRunnable<IOException> meanwhile) throws Exception {
            long end = System.nanoTime() + MAX_WAIT.toNanos();
            while (mean(request + " " + groups) > 0) {
                if (System.nanoTime() - end > 0) {
                    return false;
                }
                meanwhile.run();
                TimeUnit.MILLISECONDS.sleep(200);
            }
            return true;
        }

        private double mean(String request) throws IOException {
            double sum = 0;
            for (ChildProcess server : servers) {
                sum += Long.parseLong(server.send(request));
            }
            return sum / MEMBERS;
        }

        private double cpuSeconds() {
            return servers.stream()
                    .map(server -> ProcessHandle.of(server.pid()).orElseThrow().info())
                    .mapToDouble(info -> info.totalCpuDuration().orElseThrow().toMillis() / 1e3)
                    .average()
                    .orElseThrow();
        }

        void kill() throws InterruptedException {
            for (ChildProcess server : servers) {
                server.kill();
            }
            servers.clear();
        }
    }
}
