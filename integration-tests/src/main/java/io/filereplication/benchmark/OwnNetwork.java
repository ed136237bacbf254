package io.filereplication.benchmark;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;

/**
 * Runs a benchmark in a network namespace whose loopback interface has a second address. Inside a container, MinIO
 * forms no cluster on 127.0.0.1. With this address its traffic still takes the same way as that of the other stores,
 * and no store can reach another host. The counters of the namespace show only the benchmark's processes.
 */
final class OwnNetwork {
    private static final String KEY = "benchmark.address";
    private static final String ADDRESS = "10.77.0.1";

    private OwnNetwork() {}

    static boolean isInside() {
        return System.getProperty(KEY) != null;
    }

    /** The second address inside the namespace, and otherwise that of loopback. */
    static String address() {
        return System.getProperty(KEY, "127.0.0.1");
    }

    /** Runs the benchmark in a new process with this one's options, and returns its exit code. Needs root. */
    static int run(String name, Workspace workspace) throws IOException, InterruptedException {
        String setup = "ip link set lo up && ip address add " + ADDRESS + "/32 dev lo && exec \"$@\"";
        List<String> command = new ArrayList<>(List.of("unshare", "--net", "sh", "-c", setup, "sh"));
        command.add(System.getProperty("java.home") + "/bin/java");
        command.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
        command.addAll(List.of("-D" + KEY + "=" + ADDRESS, "-cp", System.getProperty("java.class.path")));
        command.addAll(List.of(Benchmarks.class.getName(), name));
        return workspace.start(new ProcessBuilder(command).inheritIO()).waitFor();
    }
}
