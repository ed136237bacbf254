package io.filereplication.benchmark;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** Nodes of one group, each in its own process. Files are put on the leader, and the other nodes pull them. */
final class NodeGroup implements AutoCloseable {
    private static final long LEADER_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(180);

    private final Workspace workspace;
    private final Path directory;
    private final Hosts hosts;
    private final List<ChildNode> nodes = new ArrayList<>();
    private ChildNode leader;

    private NodeGroup(Workspace workspace, Path directory, int size, Hosts hosts)
            throws IOException, InterruptedException {
        this.hosts = hosts;
        this.workspace = workspace;
        this.directory = directory;
        List<String> peers = new ArrayList<>();
        for (int i = 0; i < size; i++) {
            peers.add(hosts.peer(i));
        }
        for (String peer : peers) {
            add(peer, peers);
        }
        leader = awaitLeader();
    }

    /** Starts {@code size} nodes below {@code directory} and waits for a leader. */
    static NodeGroup start(Workspace workspace, Path directory, int size) throws IOException, InterruptedException {
        return start(workspace, directory, size, Hosts.LOOPBACK);
    }

    /** Starts the nodes on the first {@code size} of these hosts. */
    static NodeGroup start(Workspace workspace, Path directory, int size, Hosts hosts)
            throws IOException, InterruptedException {
        return new NodeGroup(workspace, directory, size, hosts);
    }

    private ChildNode add(String peer, List<String> founders) throws IOException {
        ChildNode node = new ChildNode(
                workspace, directory.resolve("node-" + nodes.size()), peer, founders, hosts.launcher(nodes.size()));
        nodes.add(node);
        return node;
    }

    private ChildNode awaitLeader() throws IOException, InterruptedException {
        long until = System.nanoTime() + LEADER_TIMEOUT_NANOS;
        while (System.nanoTime() < until) {
            for (ChildNode node : nodes) {
                if (node.leads()) {
                    return node;
                }
            }
            TimeUnit.MILLISECONDS.sleep(50);
        }
        throw new IOException("The group has no leader");
    }

    /** The first leader of the group. */
    ChildNode leader() {
        return leader;
    }

    /** Ends the process of a node that is not the leader, and starts a new one with the same files. */
    void restart(ChildNode node) throws IOException, InterruptedException {
        node.end();
        ChildNode restarted = node.again();
        nodes.set(nodes.indexOf(node), restarted);
        var _ = restarted.memoryPeaks(); // waits until the node has started
    }

    /** All nodes except the leader, in the order of their start. */
    List<ChildNode> others() {
        return nodes.stream().filter(node -> node != leader).toList();
    }

    /** The first node that is not the leader. */
    ChildNode other() {
        return others().get(0);
    }

    /** Starts a node without files and without a group, and waits until it listens. */
    ChildNode newNode() throws IOException {
        ChildNode node = add(hosts.peer(nodes.size()), List.of());
        var _ = node.memoryPeaks();
        return node;
    }

    /** Adds all started nodes to the group. Returns the time of the request. */
    long joinAllNanos() throws IOException {
        return leader.membersNanos(nodes.stream().map(ChildNode::peer).toList());
    }

    /** Removes the node that joined last from the group, and ends its process. */
    void remove(ChildNode node) throws IOException, InterruptedException {
        nodes.remove(node);
        var _ = joinAllNanos();
        node.end();
    }

    /** The processor time of all nodes so far. */
    double cpuSeconds() {
        return nodes.stream()
                        .flatMap(node -> ProcessHandle.of(node.pid()).stream())
                        .flatMap(process -> process.info().totalCpuDuration().stream())
                        .mapToLong(Duration::toMillis)
                        .sum()
                / 1e3;
    }

    /** The number of the node's host. */
    int numberOf(ChildNode node) {
        return nodes.indexOf(node);
    }

    @Override
    public void close() throws InterruptedException {
        for (ChildNode node : nodes) {
            node.end();
        }
    }
}
