package io.filereplication.groups;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileReplication;
import io.filereplication.cluster.Jvm;
import io.filereplication.cluster.TestCluster;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.FileReplicationServer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.client.api.GroupManagementApi;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage.StartupOption;
import org.apache.ratis.util.TimeDuration;
import org.apache.ratis.util.function.CheckedFunction;

/**
 * One server of the program. It uses only our builder, {@code asRaftServer()}, {@code files(id)} and
 * {@code deleteFiles}.
 */
final class MultiGroupServer {
    private static final String LOOPBACK = "127.0.0.1";
    private static final TimeDuration REPLY_TIMEOUT = TimeDuration.valueOf(10, TimeUnit.SECONDS);

    final RaftPeer peer;
    final Path raftDirectory;
    final Path dataDirectory;
    private final int number;
    private final Path parent;
    private final int raftPort;
    private final int dataPort;
    private final Habits habits;
    private volatile FileReplicationServer withFiles;
    private volatile RaftServer raft;
    /** True from {@link #fork} to {@link #endFork}. The program then sends requests, and repeats them. */
    private volatile boolean isRemote;

    /**
     * @param hasFiles false for Ratis's own builder, without any call of ours
     * @param followsChecklist true if the program applies the settings that our manual recommends for production
     * @param removesRemotely true if the program removes its groups through a {@link RaftClient}
     * @param transfersSnapshots true if the program switches Ratis's transfer off, so that we ship the manifests
     * @param closesInterrupted true if the program closes its servers on an interrupted thread, as IoTDB does
     * @param isKilled true if the seed kills servers. Leaders then send one entry at a time
     */
    record Habits(
            long seed,
            boolean hasFiles,
            boolean followsChecklist,
            boolean removesRemotely,
            boolean transfersSnapshots,
            boolean closesInterrupted,
            boolean isKilled) {
        static Habits of(long seed, boolean hasFiles, boolean isKilled) {
            return new Habits(seed, hasFiles, (seed & 1) != 0, (seed & 2) != 0, seed % 5 == 0, seed % 3 != 1, isKilled);
        }
    }

    MultiGroupServer(int number, Path parent, Habits habits, int raftPort, int dataPort) {
        this.number = number;
        this.parent = parent;
        this.raftPort = raftPort;
        this.dataPort = dataPort;
        this.habits = habits;
        peer = RaftPeer.newBuilder()
                .setId("s" + number)
                .setAddress(LOOPBACK + ":" + raftPort)
                .build();
        raftDirectory = parent.resolve(peer.getId() + "/raft");
        dataDirectory = parent.resolve(peer.getId() + "/data");
    }

    void start() throws IOException {
        if (habits.hasFiles()) {
            withFiles = FileReplicationServer.newBuilder()
                    .setServerId(peer.getId())
                    .setProperties(properties())
                    .setStateMachineRegistry(id -> new Register())
                    .setFiles(dataDirectory, dataPort)
                    .configurePlugin(plugin -> plugin.setSecrets(TestCluster.secrets()))
                    .build();
            raft = withFiles.asRaftServer();
        } else {
            raft = RaftServer.newBuilder()
                    .setServerId(peer.getId())
                    .setProperties(properties())
                    .setStateMachineRegistry(id -> new Register())
                    .setOption(StartupOption.RECOVER)
                    .build();
        }
        raft.start();
    }

    private RaftProperties properties() {
        RaftProperties properties = TestCluster.withoutTls();
        RaftServerConfigKeys.setStorageDir(properties, List.of(raftDirectory.toFile()));
        GrpcConfigKeys.Server.setHost(properties, LOOPBACK);
        GrpcConfigKeys.Server.setPort(properties, raftPort);
        RaftServerConfigKeys.Log.Appender.setInstallSnapshotEnabled(properties, !habits.transfersSnapshots());
        if (habits.isKilled()) {
            RaftServerConfigKeys.Log.Appender.setBufferElementLimit(properties, 1);
        }
        // The default may be too short on an overloaded machine.
        properties.set(FileReplicationConfigKeys.CLOSE_TIMEOUT_KEY, GroupChecks.TIMEOUT.toSeconds() + "s");
        if (habits.hasFiles() && habits.followsChecklist()) {
            // Ratis's default. A batch of log messages keeps its group in the heap, which would delay each seed.
            properties.set(GrpcConfigKeys.Server.LOG_MESSAGE_BATCH_DURATION_KEY, "5s");
            FileReplicationConfigKeys.applyRecommendedExceptSnapshots(properties);
            properties.set(RaftServerConfigKeys.Rpc.SLOWNESS_TIMEOUT_KEY, "100ms");
        } else {
            // The timeouts of IoTDB.
            properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, "2s");
            properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "4s");
            properties.set(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MIN_KEY, "50ms");
            properties.set(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MAX_KEY, "150ms");
        }
        return properties;
    }

    void stop() throws IOException {
        if (raft == null) {
            return;
        }
        // Ratis's own close would skip its waits.
        boolean interrupts = habits.closesInterrupted() && habits.hasFiles();
        if (interrupts) {
            Thread.currentThread().interrupt();
        }
        boolean isInterrupted;
        try {
            raft.close();
        } finally {
            isInterrupted = Thread.interrupted();
        }
        assertThat(isInterrupted).as("Rule 1: close() keeps an interrupt").isEqualTo(interrupts);
    }

    /** Stops this server, and starts it as a {@link Victim}. */
    Process fork() throws IOException {
        isRemote = true;
        stop();
        List<String> command = Jvm.command(Victim.class.getName());
        Stream.of(number, parent, habits.seed(), habits.hasFiles(), raftPort, dataPort)
                .forEach(argument -> command.add(argument.toString()));
        return new ProcessBuilder(command)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
    }

    /** Call this when the server runs in this process again. */
    void endFork() {
        isRemote = false;
    }

    boolean isRemote() {
        return isRemote;
    }

    RaftServer raft() {
        return raft;
    }

    FileReplication files(RaftGroupId id) {
        return withFiles.files(id);
    }

    void deleteFiles(RaftGroupId id) throws IOException, InterruptedException {
        withFiles.deleteFiles(id, GroupChecks.TIMEOUT);
    }

    /** Only the checks use this object. */
    FileReplicationServer withFiles() {
        return withFiles;
    }

    Path directoryOf(RaftGroupId id) {
        return raftDirectory.resolve(id.getUuid().toString());
    }

    void add(RaftGroup group) throws IOException {
        boolean formats = Files.notExists(directoryOf(group.getGroupId()));
        if (isRemote) {
            sendUntil(true, group.getGroupId(), api -> api.add(group, formats));
        } else {
            assertSuccess(raft.groupManagement(
                    GroupManagementRequest.newAdd(ClientId.randomId(), peer.getId(), 1, group, formats)));
        }
    }

    void remove(RaftGroupId id, boolean keepsDirectory) throws IOException {
        if (isRemote) {
            sendUntil(false, id, api -> api.remove(id, !keepsDirectory, false));
        } else if (habits.removesRemotely()) {
            try (RaftClient client = newClient(id, TimeDuration.ONE_MINUTE)) {
                assertSuccess(client.getGroupManagementApi(peer.getId()).remove(id, !keepsDirectory, false));
            }
        } else {
            assertSuccess(raft.groupManagement(GroupManagementRequest.newRemove(
                    ClientId.randomId(), peer.getId(), 1, id, !keepsDirectory, false)));
        }
    }

    /** A server that is killed may have executed the request without a reply. */
    private void sendUntil(
            boolean hasGroup,
            RaftGroupId id,
            CheckedFunction<GroupManagementApi, RaftClientReply, IOException> request) {
        GroupChecks.await("Rule 1: " + this + (hasGroup ? " adds " : " removes ") + id, () -> {
            if (groupIds().contains(id) != hasGroup) {
                try (RaftClient client = newClient(id, TimeDuration.ONE_MINUTE)) {
                    assertSuccess(request.apply(client.getGroupManagementApi(peer.getId())));
                }
            }
        });
    }

    List<RaftGroupId> groupIds() throws IOException {
        try (RaftClient client = newClient(RaftGroupId.randomId(), REPLY_TIMEOUT)) {
            return client.getGroupManagementApi(peer.getId()).list().getGroupIds();
        }
    }

    /** Sends a request for the leader to this server, once. Returns true on success. */
    boolean accepts(RaftGroupId id, CheckedFunction<RaftClient, RaftClientReply, IOException> request) {
        try (RaftClient client = newClient(id, REPLY_TIMEOUT)) {
            return request.apply(client).isSuccess();
        } catch (IOException e) {
            return false;
        }
    }

    private RaftClient newClient(RaftGroupId id, TimeDuration timeout) {
        RaftProperties properties = new RaftProperties();
        RaftClientConfigKeys.Rpc.setRequestTimeout(properties, timeout);
        return RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(id, peer))
                .setLeaderId(peer.getId())
                .setProperties(properties)
                .setRetryPolicy(RetryPolicies.noRetry())
                .build();
    }

    private static void assertSuccess(RaftClientReply reply) {
        assertThat(reply.isSuccess()).as("Rule 1: %s", reply).isTrue();
    }

    @Override
    public String toString() {
        return peer.getId().toString();
    }
}
