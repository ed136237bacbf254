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
import java.util.function.ToDoubleFunction;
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

    private static final Duration UNTIL_QUIET = Duration.ofSeconds(30);
    /** A multiple of the time between the probes of a quiet group. */
    private static final Duration IDLE_PERIOD = Duration.ofSeconds(20);

    private static final Duration MAX_WAIT = Duration.ofSeconds(200);

    /**
     * @param probes the connections to data ports. No files are transferred, so all of them are probes
     * @param others all other attempts to connect
     */
    private record Restart(double leaderSeconds, double readySeconds, double cpuSeconds, double probes, double others) {
        double connections() {
            return probes + others;
        }
    }

    /** The processor time of a server in milliseconds per minute. */
    private record Idle(double files, double bare) {}

    /** {@code connections} are all attempts from the start of the servers until the end of the {@link #window}. */
    private record Window(Restart restart, double connections) {}

    private record Side(Restart usual, double idleKibPerMinute, double threadsPerGroup) {}

    private int groups() {
        return quick ? 4 : 20;
    }

    /** Longer than a restart. The probes never end, so only counts over equal times are comparable. */
    private Duration window() {
        return Duration.ofSeconds(quick ? 30 : 60);
    }

    void trafficAndRestart() throws Exception {
        report.describe(groups() + " groups with files on " + MEMBERS + " servers, over bare Ratis with twice as many"
                + (OwnNetwork.isInside() ? "" : "; traffic and connections include those of other programs"));
        Cluster ofRatis = new Cluster("bare", 2);
        Side bare = measure(ofRatis);
        ofRatis.kill();
        add("_bare", bare);
        Workspace.forEachBuild(suffix -> {
            Cluster cluster = new Cluster("files", 1);
            Side files = measure(cluster);
            cluster.kill();
            add(suffix, files);
            compare("idle_traffic_over_twice", suffix, "<= 1.3", files.idleKibPerMinute() / bare.idleKibPerMinute());
            compare("threads_beyond_twice", suffix, "<= 1", files.threadsPerGroup() - bare.threadsPerGroup());
            compare(
                    "restart_over_twice",
                    suffix,
                    "<= 1.2",
                    files.usual().leaderSeconds() / bare.usual().leaderSeconds());
        });
    }

    /** Observes both clusters at the same time, because the machine's speed can change twofold within minutes. */
    void idleProcessors() throws Exception {
        report.describe(groups() + " idle groups with files, beside bare Ratis with twice as many");
        Cluster bare = new Cluster("bare", 2);
        bare.growTo(groups());
        Workspace.forEachBuild(suffix -> {
            Cluster files = new Cluster("files", 1);
            files.growTo(groups());
            TimeUnit.NANOSECONDS.sleep(UNTIL_QUIET.toNanos());
            int count = quick ? 1 : 3;
            Runs<Idle> runs = Runs.of(count, count, () -> observe(files, bare));
            files.kill();
            report.addMeasured("idle_cpu" + suffix, "ms/min", runs, Idle::files);
            report.addMeasured("idle_cpu_bare" + suffix, "ms/min", runs, Idle::bare);
            String goal = suffix.isEmpty() ? "<= 1.3" : "";
            report.addMeasured("idle_cpu_over_twice" + suffix, "", goal, runs, idle -> idle.files() / idle.bare());
        });
        bare.kill();
    }

    private static Idle observe(Cluster files, Cluster bare) throws InterruptedException {
        double ofFiles = files.cpuSeconds();
        double ofBare = bare.cpuSeconds();
        TimeUnit.NANOSECONDS.sleep(IDLE_PERIOD.toNanos());
        return new Idle(
                perMinute(1_000 * (files.cpuSeconds() - ofFiles)), perMinute(1_000 * (bare.cpuSeconds() - ofBare)));
    }

    private static double perMinute(double inIdlePeriod) {
        return inIdlePeriod * 60 / IDLE_PERIOD.toSeconds();
    }

    /** Compares the connections of a restart with few groups and with four times as many. */
    void connections() throws Exception {
        report.describe("restarts with " + groups() / 2 + " and " + 2 * groups() + " groups, and a window of "
                + window().toSeconds() + " s"
                + (OwnNetwork.isInside() ? "" : "; connections include those of other programs"));
        Workspace.forEachBuild(suffix -> {
            Cluster cluster = new Cluster("files", 1);
            cluster.growTo(groups() / 2);
            Runs<Window> few = Runs.of(3, 3, cluster::restartInWindow);
            cluster.growTo(2 * groups());
            Runs<Window> many = Runs.of(3, 3, cluster::restartInWindow);
            cluster.kill();

            addGrowth(
                    "restart_ready_seconds",
                    suffix,
                    "",
                    few,
                    many,
                    run -> run.restart().readySeconds());
            addGrowth(
                    "restart_probes",
                    suffix,
                    "",
                    few,
                    many,
                    run -> run.restart().probes());
            addGrowth(
                    "restart_other_connections",
                    suffix,
                    "<= 0",
                    few,
                    many,
                    run -> run.restart().others());
            addGrowth("window_connections", suffix, "<= 0", few, many, Window::connections);
        });
    }

    private void addGrowth(
            String name,
            String suffix,
            String goal,
            Runs<Window> few,
            Runs<Window> many,
            ToDoubleFunction<Window> figure) {
        Result ofFew = Result.of(name + "_few" + suffix, "", "", few.each(figure));
        Result ofMany = Result.of(name + "_many" + suffix, "", "", many.each(figure));
        report.add(ofFew, few);
        report.add(ofMany, many);
        compare(name + "_growth", suffix, goal, ofMany.value() - ofFew.value());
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
        var _ = cluster.restart(List.of()); // Both counts of the threads follow a restart.
        double fewThreads = cluster.settledThreads();

        cluster.growTo(groups());
        Restart usual = cluster.restart(List.of());
        double threadsPerGroup = (cluster.settledThreads() - fewThreads) / (groups() / 2.0);
        return new Side(usual, idleKibPerMinute(), threadsPerGroup);
    }

    private static double idleKibPerMinute() throws IOException, InterruptedException {
        double bytes = sentBytes();
        TimeUnit.NANOSECONDS.sleep(IDLE_PERIOD.toNanos());
        return perMinute((sentBytes() - bytes) / 1_024);
    }

    private void add(String suffix, Side side) {
        report.add(Result.once("idle_traffic" + suffix, "KiB/min", "", side.idleKibPerMinute()));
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
                var _ = mean("add " + groups++);
            }
            if (!awaitNone("unready", () -> {})) {
                throw new IOException("The new groups are not ready after " + MAX_WAIT);
            }
        }

        Window restartInWindow() throws Exception {
            kill();
            long earlier = ConnectionCount.attempts();
            long end = System.nanoTime() + window().toNanos();
            Restart restart = restart(List.of());
            long leftNanos = end - System.nanoTime();
            if (leftNanos < 0) {
                report.describe("A restart with " + groups + " groups has outlasted the window, and counts in full");
            }
            TimeUnit.NANOSECONDS.sleep(leftNanos);
            return new Window(restart, (double) (ConnectionCount.attempts() - earlier) / MEMBERS);
        }

        /** A restart that exceeds {@link #MAX_WAIT} is reported with that time. */
        Restart restart(List<String> prefix) throws Exception {
            kill();
            ConnectionCount count = new ConnectionCount(dataPorts);
            long begun = System.nanoTime();
            start(prefix);
            boolean hasLeaders = awaitNone("leaderless", count::sample);
            double seconds = (System.nanoTime() - begun) / 1e9;
            if (!hasLeaders || !awaitNone("unready", count::sample)) {
                report.describe("A restart with " + groups + " groups has not ended after " + MAX_WAIT);
            }
            ConnectionCount.Counts counts = count.get();
            return new Restart(
                    seconds,
                    (System.nanoTime() - begun) / 1e9,
                    cpuSeconds(),
                    (double) counts.toPorts() / MEMBERS,
                    (double) counts.others() / MEMBERS);
        }

        double settledThreads() throws Exception {
            TimeUnit.NANOSECONDS.sleep(SETTLING.toNanos());
            return mean("threads");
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
                    .mapToDouble(ChildProcess::cpuSeconds)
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
