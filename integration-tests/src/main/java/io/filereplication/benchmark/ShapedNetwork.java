package io.filereplication.benchmark;

import io.filereplication.time.Deadline;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Hosts on one switch, each in its own network namespace behind a link that {@code tc tbf} limits in both directions.
 * For a delay, the program {@code wire.c} replaces the switch, because not every kernel has {@code netem}. The hosts
 * have no route to anything else. Needs root and Linux.
 *
 * <p>The namespaces have no names. Each is held by a process that ends with its standard input, so the kernel removes
 * the namespaces and their links even if the benchmark is killed. Not thread-safe.
 */
final class ShapedNetwork implements Hosts, AutoCloseable {
    /** A full Ethernet frame has 1,514 bytes, of which 1,448 are the payload of TCP. */
    private static final double PAYLOAD_SHARE = 1448.0 / 1514;

    private static final List<String> TOOLS = List.of("ip", "tc", "unshare", "nsenter", "setpriv");
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final String WIRE_SOURCE = "src/test/c/wire.c";
    private static final int RECEIVED_COLUMN = 0;
    private static final int SENT_COLUMN = 8;

    private final Workspace workspace;
    private final int burstKib;
    private final Process networkSwitch;
    private final List<Process> hosts = new ArrayList<>();
    private @Nullable Process wire;

    /** Creates a switch without hosts. An idle link lets {@code burstKib} pass without delay. */
    ShapedNetwork(Workspace workspace, int burstKib) throws IOException, InterruptedException {
        this.workspace = workspace;
        this.burstKib = burstKib;
        this.networkSwitch = newNamespace(workspace);
        run(networkSwitch, "ip link add name switch0 up type bridge");
    }

    /** True if this process can create namespaces. Otherwise prints the reason. */
    static boolean isAvailable(Workspace workspace) throws InterruptedException {
        if (!TOOLS.stream().allMatch(Alternatives::isInstalled)) {
            return false;
        }
        try {
            workspace.end(newNamespace(workspace));
            return true;
        } catch (IOException e) {
            System.err.println(
                    "Network namespaces need root: links, ingest-links and s3-links are left out, and s3 and groups run on loopback. "
                            + e.getMessage());
            return false;
        }
    }

    /** The time that {@code bytes} of payload need on a link of this rate. */
    static double secondsFor(long bytes, double mbit) {
        return bytes * 8 / (mbit * 1e6 * PAYLOAD_SHARE);
    }

    private static Process newNamespace(Workspace workspace) throws IOException, InterruptedException {
        Process holder = workspace.start(
                new ProcessBuilder("unshare", "--net", "sh", "-c", "echo ready; exec cat").redirectErrorStream(true));
        String line = holder.inputReader(StandardCharsets.UTF_8).readLine();
        if (!"ready".equals(line)) {
            workspace.end(holder);
            throw new IOException("Cannot create a network namespace: " + line);
        }
        return holder;
    }

    /** Adds a host behind a link of this rate. Hosts are numbered from 0. */
    void addHost(double mbit) throws IOException, InterruptedException {
        int number = hosts.size();
        Process host = newNamespace(workspace);
        hosts.add(host);
        run(networkSwitch, "ip link add port" + number + " type veth peer name eth0 netns " + host.pid());
        run(networkSwitch, "ip link set port" + number + " master switch0 up");
        bringUp(number);
        limit(number, mbit);
    }

    /** Adds all hosts of the network, each behind a link of this rate and far from the others. Needs gcc. */
    void addDistantHosts(int count, int mbit, Duration roundTrip) throws IOException, InterruptedException {
        startWire(count, mbit, roundTrip);
        for (int number = 0; number < count; number++) {
            Process host = newNamespace(workspace);
            hosts.add(host);
            run(networkSwitch, "ip link set w" + (number + 1) + " netns " + host.pid() + " name eth0");
            run(host, "ip link set eth0 txqueuelen 10000 gso_max_size 16384");
            bringUp(number);
            // With a delay, the results depend on the congestion control. Most distributions use this one.
            run(host, "ip route change 10.77.0.0/24 dev eth0 congctl cubic");
        }
    }

    /** Returns when the wire has created its devices, which are numbered from w1. */
    private void startWire(int count, int mbit, Duration roundTrip) throws IOException, InterruptedException {
        String program = workspace.onDisk("wire").resolve("wire").toString();
        var _ = workspace.run(List.of("gcc", "-O2", "-o", program, WIRE_SOURCE), null, TIMEOUT);
        List<String> command = new ArrayList<>(enter(networkSwitch));
        command.addAll(List.of("nice", "-n", "-15", program)); // busy servers must not add to the delay
        Stream.of(count, mbit, roundTrip.toMillis(), 0).map(String::valueOf).forEach(command::add);
        wire = workspace.start(new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT));
        Deadline deadline = new Deadline(System::nanoTime, TIMEOUT);
        while (!Files.readString(devices(networkSwitch)).contains(" w" + count + ":")) {
            if (wire.waitFor(10, TimeUnit.MILLISECONDS) || deadline.isOver()) {
                throw new IOException(WIRE_SOURCE + " has not created its devices. It needs /dev/net/tun");
            }
        }
    }

    private void bringUp(int number) throws IOException, InterruptedException {
        Process host = hosts.get(number);
        run(host, "ip address add " + address(number) + "/24 dev eth0");
        run(host, "ip link set eth0 up");
        run(host, "ip link set lo up");
    }

    /** Sets the rate of a link from {@link #addHost}. */
    void limit(int number, double mbit) throws IOException, InterruptedException {
        String bucket = " root tbf rate " + Math.round(mbit * 1_000) + "kbit burst " + burstKib + "k latency 20ms";
        run(networkSwitch, "tc qdisc replace dev port" + number + bucket);
        run(hosts.get(number), "tc qdisc replace dev eth0" + bucket);
    }

    String address(int number) {
        return "10.77.0." + (number + 1);
    }

    @Override
    public String peer(int number) {
        return "n" + number + ",6001,6002," + address(number);
    }

    @Override
    public List<String> launcher(int number) {
        return enter(hosts.get(number));
    }

    /**
     * The kernel kills the command when the thread that started it ends, because the command would keep the namespace.
     */
    private static List<String> enter(Process holder) {
        return List.of("setpriv", "--pdeathsig", "KILL", "nsenter", "--net", "--target", Long.toString(holder.pid()));
    }

    private void run(Process holder, String command) throws IOException, InterruptedException {
        var _ = workspace.run(
                Stream.concat(enter(holder).stream(), Stream.of(command.split(" ", -1)))
                        .toList(),
                null,
                TIMEOUT);
    }

    long sentBytes(int number) throws IOException {
        return counter(number, SENT_COLUMN);
    }

    long receivedBytes(int number) throws IOException {
        return counter(number, RECEIVED_COLUMN);
    }

    private static Path devices(Process holder) {
        return Path.of("/proc", Long.toString(holder.pid()), "net", "dev");
    }

    private long counter(int number, int column) throws IOException {
        Path counters = devices(hosts.get(number));
        for (String line : Files.readAllLines(counters)) {
            String[] parts = line.split(":", -1);
            if (parts[0].trim().equals("eth0")) {
                return Long.parseLong(parts[1].trim().split(" +", -1)[column]);
            }
        }
        throw new IOException(counters + " has no line for eth0");
    }

    @Override
    public void close() throws InterruptedException {
        if (wire != null) {
            workspace.end(wire);
        }
        for (Process host : hosts) {
            workspace.end(host);
        }
        workspace.end(networkSwitch);
    }
}
