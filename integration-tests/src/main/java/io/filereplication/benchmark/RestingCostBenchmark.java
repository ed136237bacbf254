package io.filereplication.benchmark;

import io.filereplication.cluster.FreePorts;
import java.io.File;
import java.nio.file.Files;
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

    /** {@code jar} precedes the class path. It is empty for this build. */
    private record Build(String suffix, String jar) {
        String goal(String ofThisBuild) {
            return jar.isEmpty() ? ofThisBuild : "";
        }
    }

    private static List<Build> builds() {
        String jar = System.getProperty("benchmark.released.jar", "");
        return jar.isEmpty() ? List.of(new Build("", "")) : List.of(new Build("", ""), new Build("_released", jar));
    }

    void history() throws Exception {
        int changes = quick ? 50 : 200;
        report.describe("One node logs " + changes + " changes of 0.9 MB, which delete absent paths");
        for (Build build : builds()) {
            // Without dead space, a collection leaves only the live objects.
            List<String> options = List.of("-Xmx700m", "-XX:+UseSerialGC", "-XX:MarkSweepDeadRatio=0");
            ChildProcess node = start(build, options, HistoryMain.class, List.of());
            double heap = Long.parseLong(node.send("heap " + changes)) / 1e6;
            report.add(Result.once("log_live_heap_mb" + build.suffix(), "MB", build.goal("<= 32"), heap));
            node.end();
        }
    }

    /** All clusters run at the same time, so that they meet the same machine. */
    void groups() throws Exception {
        int groups = 50;
        Duration period = Duration.ofSeconds(quick ? 10 : 30);
        report.describe(groups + " idle groups on " + MEMBERS
                + " servers, after a small and a large put on each server; figures for one server");
        List<ChildProcess> bare = cluster(new Build("", ""), "bare", groups);
        List<List<ChildProcess>> clusters = new ArrayList<>();
        for (Build build : builds()) {
            clusters.add(cluster(build, "files", groups));
        }
        clusters.add(bare);
        TimeUnit.NANOSECONDS.sleep(2 * period.toNanos()); // for the JVM's compilers, and the end of the puts' round
        List<List<Double>> shares = new ArrayList<>();
        clusters.forEach(each -> shares.add(new ArrayList<>()));
        for (int run = 0; run < 3; run++) {
            List<Double> before = new ArrayList<>();
            for (List<ChildProcess> cluster : clusters) {
                before.add(mean(cluster, "cpu"));
            }
            TimeUnit.NANOSECONDS.sleep(period.toNanos());
            for (int i = 0; i < clusters.size(); i++) {
                shares.get(i).add(100 * (mean(clusters.get(i), "cpu") - before.get(i)) / period.toNanos());
            }
        }
        Result ofBare = Result.of("idle_core_share_bare", "%", "", shares.get(clusters.size() - 1));
        report.add(Result.once("idle_sockets_bare", "", "", mean(bare, "sockets")));
        report.add(ofBare);
        for (int i = 0; i < builds().size(); i++) {
            Build build = builds().get(i);
            double sockets = mean(clusters.get(i), "sockets");
            List<Double> ratios =
                    shares.get(i).stream().map(share -> share / ofBare.value()).toList();
            report.add(Result.once("idle_sockets" + build.suffix(), "", build.goal("<= 40"), sockets));
            report.add(Result.of("idle_core_share" + build.suffix(), "%", "", shares.get(i)));
            report.add(Result.of("idle_cpu_over_bare" + build.suffix(), "", build.goal("<= 1.3"), ratios));
        }
    }

    private List<ChildProcess> cluster(Build build, String kind, int groups) throws Exception {
        List<String> peers = new ArrayList<>();
        for (int i = 0; i < MEMBERS; i++) {
            peers.add("n" + i + "," + FreePorts.next() + "," + FreePorts.next());
        }
        List<ChildProcess> servers = new ArrayList<>();
        for (String self : peers) {
            List<String> arguments = new ArrayList<>(List.of(kind, self));
            arguments.addAll(peers);
            servers.add(start(build, ChildNode.OPTIONS, GroupsMain.class, arguments));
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
    private ChildProcess start(Build build, List<String> options, Class<?> main, List<String> more) throws Exception {
        Path home = workspace.inMemory("server");
        List<String> arguments = new ArrayList<>(List.of(home.toString()));
        arguments.addAll(more);
        List<String> command = Workspace.java(options, main, arguments);
        if (!build.jar().isEmpty()) {
            if (!Files.isRegularFile(Path.of(build.jar()))) {
                throw new IllegalArgumentException(
                        "There is no jar " + build.jar() + ": give benchmark.released.jar an absolute path");
            }
            int classPath = command.indexOf("-cp") + 1;
            command.set(classPath, build.jar() + File.pathSeparator + command.get(classPath));
        }
        return new ChildProcess(workspace, command, home.resolve("log"));
    }

    private static double mean(List<ChildProcess> servers, String request) throws Exception {
        double sum = 0;
        for (ChildProcess server : servers) {
            sum += Long.parseLong(server.send(request));
        }
        return sum / servers.size();
    }
}
