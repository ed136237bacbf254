package io.filereplication.benchmark;

import io.filereplication.testing.FreePorts;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * The costs that do not come from files: the heap of a long log, and the sockets and processor time of idle groups. If {@code
 * -Dbenchmark.released.jar} names the command-line jar of a release, each row is measured for that build too.
 */
record RestingCostBenchmark(Workspace workspace, Report report, boolean quick) {
    private static final int MEMBERS = 3;

    private static String goal(String suffix, String ofThisBuild) {
        return suffix.isEmpty() ? ofThisBuild : "";
    }

    void history() throws Exception {
        int changes = quick ? 50 : 200;
        report.describe("One node logs " + changes + " changes of 0.9 MB, which delete absent paths");
        Workspace.forEachBuild(suffix -> {
            // Without dead space, a collection leaves only the live objects.
            List<String> options = List.of("-Xmx700m", "-XX:+UseSerialGC", "-XX:MarkSweepDeadRatio=0");
            ChildProcess node = start(options, HistoryMain.class, List.of());
            double heap = Long.parseLong(node.send("heap " + changes)) / 1e6;
            report.add(Result.once("log_live_heap_mb" + suffix, "MB", goal(suffix, "<= 32"), heap));
            node.end();
        });
    }

    void groups() throws Exception {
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
            servers.add(start(ChildNode.OPTIONS, GroupsMain.class, arguments));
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

    /** The first argument of {@code main} is a new directory. */
    private ChildProcess start(List<String> options, Class<?> main, List<String> more) throws Exception {
        Path home = workspace.inMemory("server");
        List<String> arguments = new ArrayList<>(List.of(home.toString()));
        arguments.addAll(more);
        return new ChildProcess(workspace, options, main, arguments, home.resolve("log"));
    }

    private static double mean(List<ChildProcess> servers, String request) throws Exception {
        double sum = 0;
        for (ChildProcess server : servers) {
            sum += Long.parseLong(server.send(request));
        }
        return sum / servers.size();
    }
}
