package io.filereplication.benchmark;

import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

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
    /** An idle server connects to each other data port every two seconds, however many groups it has. */
    private static final double PROBES_PER_SECOND = (MEMBERS - 1) / 2.0;

    private record Restart(double leaderSeconds, double readySeconds, double cpuSeconds, double connections) {
        double connectionsBeyondIdle() {
            return connections - PROBES_PER_SECOND * readySeconds;
        }
    }

    private record Idle(double cpuMillisPerMinute, double kibPerMinute) {}

    /** {@code few} is the restart with half of the groups. */
    private record Side(Restart few, Restart usual, Idle idle, double threadsPerGroup) {}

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
            Restart many = cluster.restart(List.of());
            cluster.kill();
            report.add(Result.once("restart_connections_many" + suffix, "", "", many.connections()));
            compare(
                    "restart_connections_growth",
                    suffix,
                    "<= 0",
                    many.connectionsBeyondIdle() - files.few().connectionsBeyondIdle());
        });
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
        return runs.values().get(0).leaderSeconds();
    }

    private Side measure(Cluster cluster) throws Exception {
        cluster.growTo(groups() / 2);
        Restart few = cluster.restart(List.of());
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
        report.add(Result.once(
                "restart_connections_few" + suffix, "", "", side.few().connections()));
        report.add(
                Result.once("restart_connections" + suffix, "", "", side.usual().connections()));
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

    /** The TCP connections that each server has tried to open. */
    private static double connections() throws IOException {
        List<List<String>> tcp = Files.readAllLines(Path.of("/proc/self/net/snmp")).stream()
                .filter(line -> line.startsWith("Tcp:"))
                .map(line -> List.of(line.split(" ", -1)))
                .toList();
        return Double.parseDouble(tcp.get(1).get(tcp.get(0).indexOf("ActiveOpens"))) / MEMBERS;
    }

    private final class Cluster {
        private final String kind;
        private final int factor;
        private final List<String> peers = new ArrayList<>();
        private final List<Path> homes = new ArrayList<>();
        private final List<ChildProcess> servers = new ArrayList<>();
        private int groups;

        Cluster(String kind, int factor) throws IOException {
            this.kind = kind;
            this.factor = factor;
            for (int i = 0; i < MEMBERS; i++) {
                peers.add("n" + i + "," + FreePorts.next() + "," + FreePorts.next());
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
            if (!awaitNone("unready")) {
                throw new IOException("The new groups are not ready after " + MAX_WAIT);
            }
        }

        /** A restart that exceeds {@link #MAX_WAIT} is reported with that time. */
        Restart restart(List<String> prefix) throws Exception {
            kill();
            double before = connections();
            long begun = System.nanoTime();
            start(prefix);
            boolean hasLeaders = awaitNone("leaderless");
            double seconds = (System.nanoTime() - begun) / 1e9;
            if (!hasLeaders || !awaitNone("unready")) {
                report.describe("A restart with " + groups + " groups has not ended after " + MAX_WAIT);
            }
            return new Restart(seconds, (System.nanoTime() - begun) / 1e9, cpuSeconds(), connections() - before);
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

        private boolean awaitNone(String request) throws Exception {
            long end = System.nanoTime() + MAX_WAIT.toNanos();
            while (mean(request + " " + groups) > 0) {
                if (System.nanoTime() - end > 0) {
                    return false;
                }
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
