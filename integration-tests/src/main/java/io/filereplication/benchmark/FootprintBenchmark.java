package io.filereplication.benchmark;

import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.ToDoubleFunction;

/**
 * The benchmark {@code footprint}: the cost of an idle node for its service, beside that of a bare Ratis server. Each
 * figure is the mean of three members. Needs Linux.
 */
record FootprintBenchmark(Workspace workspace, Report report, boolean quick) {
    private static final int MEMBERS = 3;
    private static final List<String> OPTIONS = List.of("-Xmx256m");
    /** The pools of Ratis and gRPC need a minute to shrink. */
    private static final int SETTLING_SECONDS = 70;

    private static final int IDLE_SECONDS = 30;

    private record Cost(double startCpuSeconds, double idleCpuSecondsPerMinute, double threads, double residentMib) {}

    private record Both(Cost node, Cost ratis) {}

    void run() throws Exception {
        Runs<Both> runs = quick ? Runs.of(1, 1, this::measure) : Runs.of(3, 4, this::measure);
        add("start_cpu", "s", runs, Cost::startCpuSeconds);
        add("idle_cpu", "s/min", runs, Cost::idleCpuSecondsPerMinute);
        add("threads", "", runs, Cost::threads);
        add("resident", "MiB", runs, Cost::residentMib);
    }

    /** The groups start in turn, and are then idle at the same time. */
    private Both measure() throws Exception {
        Members ratis = new Members("ratis");
        Members nodes = new Members("node");
        TimeUnit.SECONDS.sleep(quick ? 0 : SETTLING_SECONDS);

        double ratisBefore = ratis.cpuSeconds();
        double nodesBefore = nodes.cpuSeconds();
        TimeUnit.SECONDS.sleep(IDLE_SECONDS);
        Both both = new Both(nodes.cost(nodesBefore), ratis.cost(ratisBefore));
        ratis.kill();
        nodes.kill();
        return both;
    }

    private void add(String name, String unit, Runs<Both> runs, ToDoubleFunction<Cost> figure) {
        report.addMeasured(name, unit, runs, both -> figure.applyAsDouble(both.node()));
        report.addMeasured(name + "_ratis", unit, runs, both -> figure.applyAsDouble(both.ratis()));
        report.addMeasured(
                name + "_over_ratis",
                "ratio",
                runs,
                both -> figure.applyAsDouble(both.node()) / figure.applyAsDouble(both.ratis()));
    }

    private final class Members {
        private final List<ChildProcess> processes = new ArrayList<>();
        private final double startCpuSeconds;

        Members(String kind) throws IOException {
            List<String> peers = new ArrayList<>();
            for (int i = 0; i < MEMBERS; i++) {
                peers.add("n" + i + "," + FreePorts.next() + "," + FreePorts.next());
            }
            for (String peer : peers) {
                Path home = workspace.onDisk(kind);
                List<String> arguments = new ArrayList<>(List.of(home.toString(), kind, peer));
                arguments.addAll(peers);
                processes.add(
                        new ChildProcess(workspace, OPTIONS, FootprintMain.class, arguments, home.resolve("log")));
            }
            for (ChildProcess process : processes) {
                process.send("ready");
            }
            startCpuSeconds = cpuSeconds();
        }

        Cost cost(double cpuSecondsBeforeIdle) throws IOException {
            double idlePerMinute = (cpuSeconds() - cpuSecondsBeforeIdle) * 60 / IDLE_SECONDS;
            return new Cost(startCpuSeconds, idlePerMinute, status("Threads:"), status("VmRSS:") / 1_024);
        }

        double cpuSeconds() {
            return processes.stream()
                    .mapToDouble(ChildProcess::cpuSeconds)
                    .average()
                    .orElseThrow();
        }

        /** The mean of one field of {@code /proc/PID/status}. */
        private double status(String field) throws IOException {
            double sum = 0;
            for (ChildProcess process : processes) {
                String line = Files.readAllLines(Path.of("/proc/" + process.pid() + "/status")).stream()
                        .filter(each -> each.startsWith(field))
                        .findAny()
                        .orElseThrow();
                sum += Long.parseLong(line.replaceAll("\\D", ""));
            }
            return sum / MEMBERS;
        }

        void kill() throws InterruptedException {
            for (ChildProcess process : processes) {
                process.kill();
            }
        }
    }
}
