package io.filereplication.cluster;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.client.GroupClient;
import io.filereplication.client.Writer;
import io.filereplication.client.WriterSettings;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.ManifestStateMachine;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;

/** A cluster of nodes in one group. Not thread-safe. */
public final class ManifestCluster implements AutoCloseable {
    private final Path root;
    private final GroupId group = new GroupId(UUID.randomUUID());
    private final RaftProperties properties;
    private final Function<GroupId, ManifestStateMachine> stateMachines;
    private final List<ManifestNode> nodes = new ArrayList<>();
    private final List<RaftPeer> founders = new ArrayList<>();
    private final List<AutoCloseable> opened = new ArrayList<>();

    /** Creates {@code size} nodes below {@code root}, without starting them. */
    public ManifestCluster(
            Path root, int size, RaftProperties properties, Function<GroupId, ManifestStateMachine> stateMachines) {
        this.root = root;
        this.properties = properties;
        this.stateMachines = stateMachines;
        for (int i = 0; i < size; i++) {
            founders.add(newNode("n" + (i + 1)).peer());
        }
    }

    /**
     * Settings for tests: long election timeouts, so that a pause of this process causes no election. Ratis keeps two snapshots and purges the
     * log up to the newest one.
     *
     * @param snapshotEvery number of log entries between snapshots
     */
    public static RaftProperties properties(long snapshotEvery) {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(1, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(2, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setSlownessTimeout(properties, TimeDuration.ONE_SECOND);
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true);
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, snapshotEvery);
        RaftServerConfigKeys.Snapshot.setRetentionFileNum(properties, 2);
        RaftServerConfigKeys.Snapshot.setTriggerWhenStopEnabled(properties, false);
        RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(properties, true);
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1);
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("4KB"));
        RaftServerConfigKeys.Log.setPreallocatedSize(properties, SizeInBytes.valueOf("4KB"));
        RaftClientConfigKeys.Rpc.setRequestTimeout(properties, TimeDuration.valueOf(3, TimeUnit.SECONDS));
        return properties;
    }

    public GroupId group() {
        return group;
    }

    public ManifestNode node(int number) {
        return nodes.get(number);
    }

    public List<ManifestNode> nodes() {
        return List.copyOf(nodes);
    }

    /** Ratis's view of the group on the running node {@code number}. */
    public RaftServer.Division division(int number) throws IOException {
        return node(number).server().getDivision(RaftGroupId.valueOf(group.value()));
    }

    public Manifest manifest(int number) {
        return node(number).stateMachine(group).manifest();
    }

    /** The group with its initial members. */
    public RaftGroup raftGroup() {
        return RaftGroup.valueOf(RaftGroupId.valueOf(group.value()), founders);
    }

    /** Starts all stopped nodes. */
    public void start() throws IOException {
        for (ManifestNode node : nodes) {
            if (!node.isRunning()) {
                node.start(raftGroup());
            }
        }
    }

    /** Creates a node without a group, and does not start it. */
    public ManifestNode newNode(String id) {
        RaftPeer peer = RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .build();
        ManifestNode node = new ManifestNode(peer, root.resolve(id), properties, stateMachines);
        nodes.add(node);
        return node;
    }

    /** Makes {@code members} the voters of the group. */
    public void setMembers(List<ManifestNode> members) throws IOException {
        try (RaftClient raft = raftClient()) {
            List<RaftPeer> peers = members.stream().map(ManifestNode::peer).toList();
            var reply = raft.admin().setConfiguration(peers);
            if (!reply.isSuccess()) {
                throw new IOException("The configuration was not changed", reply.getException());
            }
        }
    }

    /** Creates a Raft client with a bounded retry policy. The caller closes it. */
    public RaftClient raftClient() {
        return RaftClient.newBuilder()
                .setRaftGroup(raftGroup())
                .setProperties(properties)
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(
                        100, TimeDuration.valueOf(100, TimeUnit.MILLISECONDS)))
                .build();
    }

    /** Starts a writer on node {@code number}. {@link #close} closes it. */
    public Writer writer(int number, Scheduler scheduler, WriterSettings settings) {
        NodeId self = NodeId.of(node(number).peer().getId().toString());
        GroupClient client = new GroupClient(
                self,
                RaftGroupId.valueOf(group.value()),
                () -> raftGroup().getPeers(),
                properties,
                new Parameters(),
                scheduler::executeSoon);
        Writer writer = new Writer(
                self,
                UUID.randomUUID(),
                manifest(number),
                client.log(() -> leaderKnownTo(number)),
                scheduler,
                settings);
        opened.add(writer);
        opened.add(client);
        writer.start();
        return writer;
    }

    private @Nullable RaftPeerId leaderKnownTo(int number) {
        try {
            return node(number).isRunning() ? division(number).getInfo().getLeaderId() : null;
        } catch (IOException e) {
            return null;
        }
    }

    /** Number of the leader, or -1 if there is none. */
    public int leader() throws IOException {
        for (int i = 0; i < nodes.size(); i++) {
            if (node(i).isRunning() && division(i).getInfo().isLeader()) {
                return i;
            }
        }
        return -1;
    }

    @Override
    public void close() throws Exception {
        for (AutoCloseable client : opened) {
            client.close();
        }
        for (ManifestNode node : nodes) {
            node.close();
        }
    }
}
