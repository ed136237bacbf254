package io.filereplication.demo;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.TestCluster;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.io.InputStream;
import java.net.Proxy;
import java.net.URI;
import java.net.URLConnection;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.awaitility.Awaitility;

/** Starts and kills the nodes of the demo, and reads from their metrics how they have caught up. Not thread-safe. */
final class Outages {
    private static final int TIMEOUT_MILLIS = (int) TestCluster.LONG_TIMEOUT.toMillis();

    private final Commands nodes;
    private final List<String> ids;
    private final Map<String, String> httpAddresses = new HashMap<>();

    /** How a restarted node has caught up. {@code files} counts all registered files. */
    record CatchUp(boolean isFromSnapshot, long fetchedFiles, long files) {}

    Outages(Commands nodes, List<String> ids) {
        this.nodes = nodes;
        this.ids = ids;
    }

    void startAll() throws IOException {
        for (String id : ids) {
            start(id);
        }
        nodes.awaitWell(ids.get(0));
    }

    /** With these settings, a requested snapshot purges even a short log. Ratis purges only complete segments. */
    private void start(String id) throws IOException {
        nodes.startAmong(
                ids,
                id,
                Demo.TLS,
                "--http",
                httpAddresses.computeIfAbsent(id, _ -> "127.0.0.1:" + FreePorts.next()),
                "-Draft.server.log.purge.preservation.log.num=0",
                "-Draft.server.log.segment.size.max=512",
                "-Draft.server.log.preallocated.size=512");
    }

    /** Kills a node when it has all files, so that it later fetches only those of its absence. */
    void kill(String id) throws IOException, InterruptedException {
        nodes.on(id, "catch-up").succeeds();
        nodes.kill(id);
    }

    /** Makes these nodes take a snapshot of everything that the first one has applied, and purge their logs. */
    void purgeLogs(List<String> running) throws IOException {
        long index = metric(running.get(0), "manifest_applied_index");
        List<RaftPeer> peers = running.stream().map(nodes::raftPeer).toList();
        ClusterSecrets secrets = ClusterSecrets.fromFile(nodes.home().resolve("secret"));
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(RaftGroupId.valueOf(Commands.GROUP), peers))
                .setProperties(new RaftProperties())
                .setParameters(FileReplicationPlugin.tlsParameters(secrets, ""))
                .setRetryPolicy(RetryPolicies.noRetry())
                .build()) {
            for (RaftPeer peer : peers) {
                // A snapshot that ends in the background while entries are applied purges nothing, but the next one
                // does.
                takeSnapshot(client, peer, index);
                takeSnapshot(client, peer, index);
            }
        }
    }

    /** Repeats the request, because on a slow machine it can time out, or return a snapshot before {@code index}. */
    private static void takeSnapshot(RaftClient client, RaftPeer peer, long index) {
        Awaitility.await(peer.getId() + " has taken a snapshot")
                .atMost(TestCluster.LONG_TIMEOUT)
                .ignoreExceptionsInstanceOf(IOException.class)
                .until(() -> client.getSnapshotManagementApi(peer.getId())
                                .create(true, TIMEOUT_MILLIS)
                                .getLogIndex()
                        >= index);
    }

    /** Restarts a killed node, and waits until it has all files. */
    CatchUp restart(String id) throws IOException, InterruptedException {
        start(id);
        nodes.awaitWell(id);
        nodes.on(id, "catch-up").succeeds();
        return new CatchUp(
                metric(id, "manifest_replacements_total") > 0,
                metric(id, "pull_peer_files_total"),
                nodes.on(id, "ls", "--json").succeeds().out().lines().count());
    }

    /** Returns the sum of a metric over all its labels. */
    private long metric(String id, String name) throws IOException {
        URLConnection http = URI.create("http://" + httpAddresses.get(id) + "/metrics")
                .toURL()
                .openConnection(Proxy.NO_PROXY);
        http.setConnectTimeout(TIMEOUT_MILLIS);
        http.setReadTimeout(TIMEOUT_MILLIS);
        try (InputStream body = http.getInputStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8)
                    .lines()
                    .filter(line -> line.startsWith("file_replication_" + name + "{"))
                    .mapToLong(line -> (long) Double.parseDouble(line.substring(line.lastIndexOf(' ') + 1)))
                    .reduce(Long::sum)
                    .orElseThrow(() -> new IOException(id + " does not report the metric " + name));
        }
    }
}
