package io.filereplication.benchmark;

import io.filereplication.testing.FreePorts;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * The benchmark {@code groups}: the sockets and processor time of idle groups, and the rows of
 * {@link BuilderBenchmark}. If {@code -Dbenchmark.released.jar} names the command-line jar of a release, each row is
 * measured for that build too.
 */
record GroupsBenchmark(Workspace workspace, Report report, boolean quick) {
    private static final int MEMBERS = 3;

    private static String goal(String suffix, String ofThisBuild) {
        return suffix.isEmpty() ? ofThisBuild : "";
    }

    /** The parts that {@code -Dgroups.rows} selects. */
    private enum Part {
        PLUGIN,
        BUILDER,
        IDLE,
        CONNECTIONS,
        STARVED
    }

    void run() throws Exception {
        for (Part part : BenchmarkProperties.selected("groups.rows", Part.class)) {
            switch (part) {
                case PLUGIN -> plugin();
                case BUILDER -> new BuilderBenchmark(workspace, report, quick).trafficAndRestart();
                case IDLE -> new BuilderBenchmark(workspace, report, quick).idleProcessors();
                case CONNECTIONS -> new BuilderBenchmark(workspace, report, quick).connections();
                case STARVED -> new BuilderBenchmark(workspace, report, quick).starvedRestart();
            }
        }
    }

    private void plugin() throws Exception {
        int groups = quick ? 10 : 50;
        report.describe(groups + " idle groups on " + MEMBERS
                + " servers, after a small and a large put on each server; figures for one server");
        Idle bare = measure(cluster("bare", groups));
        Result ofBare = Result.of("idle_core_share_bare", "%", "", bare.shares().each(share -> share));
        report.add(Result.once("idle_sockets_bare", "", "", bare.sockets()));
        report.add(ofBare, bare.shares());
        Workspace.forEachBuild(suffix -> {
            Idle idle = measure(cluster("files", groups));
            report.add(Result.once("idle_sockets" + suffix, "", goal(suffix, "<= 40"), idle.sockets()));
            report.addMeasured("idle_core_share" + suffix, "%", idle.shares(), share -> share);
            report.addMeasured(
                    "idle_cpu_over_bare" + suffix,
                    "",
                    goal(suffix, "<= 1.3"),
                    idle.shares(),
                    share -> share / ofBare.value());
        });
    }

    /** {@code shares} are percentages of one core. */
    private record Idle(double sockets, Runs<Double> shares) {}

    /** Ends the servers, because two clusters at once would saturate a small machine. */
    private Idle measure(List<ChildProcess> servers) throws Exception {
        long period = Duration.ofSeconds(quick ? 5 : 20).toNanos();
        TimeUnit.NANOSECONDS.sleep(3 * period); // for the JVM's compilers, and the end of the puts' round
        Runs<Double> shares = Runs.of(3, 3, () -> {
            double before = mean(servers, "cpu");
            TimeUnit.NANOSECONDS.sleep(period);
            return 100 * (mean(servers, "cpu") - before) / period;
        });
        Idle idle = new Idle(mean(servers, "sockets"), shares);
        for (ChildProcess server : servers) {
            server.end();
        }
        return idle;
    }

    private List<ChildProcess> cluster(String kind, int groups) throws Exception {
        List<String> peers = new ArrayList<>();
        for (int i = 0; i < MEMBERS; i++) {
            peers.add("n" + i + "," + FreePorts.next() + "," + FreePorts.next());
        }
        List<ChildProcess> servers = new ArrayList<>();
        for (String self : peers) {
            List<String> arguments = new ArrayList<>(List.of(kind, self));
            arguments.addAll(peers);
            servers.add(start(arguments));
        }
        for (String step : List.of("add", "use")) {
            for (int group = 0; group < groups; group++) {
                for (ChildProcess server : servers) {
                    server.send(step + " " + group);
                }
            }
        }
        return servers;
    }

    /** The first argument of {@link GroupsMain} is a new directory. */
    private ChildProcess start(List<String> more) throws Exception {
        Path home = workspace.inMemory("server");
        List<String> arguments = new ArrayList<>(List.of(home.toString()));
        arguments.addAll(more);
        return new ChildProcess(workspace, ChildNode.OPTIONS, GroupsMain.class, arguments, home.resolve("log"));
    }

    private static double mean(List<ChildProcess> servers, String request) throws Exception {
        double sum = 0;
        for (ChildProcess server : servers) {
            sum += Long.parseLong(server.send(request));
        }
        return sum / servers.size();
    }
}
