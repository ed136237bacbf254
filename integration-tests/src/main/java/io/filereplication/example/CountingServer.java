package io.filereplication.example;

import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.GroupSettings;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.TimeDuration;

/**
 * A Ratis server with a counter in one group and replicated files in other groups. File groups can be added and removed
 * while the server runs.
 *
 * <p>Thread-safe.
 */
public final class CountingServer implements AutoCloseable {
    private final RaftPeer self;
    private final RaftGroup counters;
    private final Path directory;
    private final RaftProperties properties;
    /** The plugin adds TLS here, for the server and for its clients. */
    private final Parameters parameters = new Parameters();

    private final CounterStateMachine counter = new CounterStateMachine();
    private final FileReplicationPlugin plugin;
    private final RaftServer server;

    /**
     * Opens the server's storage below {@code directory}.
     *
     * @param counters the group of the counter, with its members
     * @param files file groups that were added before this start
     */
    public CountingServer(
            RaftPeer self, RaftGroup counters, List<RaftGroupId> files, Path directory, ClusterSecrets secrets)
            throws IOException, StorageException {
        this.self = self;
        this.counters = counters;
        this.directory = directory;
        this.properties = properties(self, directory.resolve("raft"));
        FileReplicationPlugin.Builder builder = FileReplicationPlugin.newBuilder()
                .setServerId(self.getId())
                .setProperties(properties)
                .setParameters(parameters)
                .setSecrets(secrets)
                .tlsFromSecret();
        files.forEach(group -> builder.addGroup(settings(group)));
        plugin = builder.build();
        RaftServer built = null;
        try {
            built = RaftServer.newBuilder()
                    .setServerId(self.getId())
                    .setGroup(counters)
                    .setProperties(properties)
                    .setParameters(parameters)
                    .setStateMachineRegistry(
                            plugin.registry(group -> group.equals(counters.getGroupId()) ? counter : null))
                    .setOption(RaftStorage.StartupOption.RECOVER)
                    .build();
        } finally {
            if (built == null) {
                plugin.close();
            }
        }
        server = built;
    }

    private static RaftProperties properties(RaftPeer self, Path raftDirectory) {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.setStorageDir(properties, List.of(raftDirectory.toFile()));
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY); // transfers the files
        // Without this, a follower may confirm log entries that it does not have.
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
        GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(
                properties, NetUtils.createSocketAddr(self.getAddress()).getPort());
        NettyConfigKeys.DataStream.setHost(properties, "127.0.0.1");
        NettyConfigKeys.DataStream.setPort(
                properties,
                NetUtils.createSocketAddr(self.getDataStreamAddress()).getPort());
        // Ratis's default election timeout, 150 to 300 ms, is too short for a busy machine.
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(1, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(2, TimeUnit.SECONDS));
        // By default Ratis never takes a snapshot and never purges its log.
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true);
        RaftServerConfigKeys.Snapshot.setRetentionFileNum(properties, 2);
        RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(properties, true);
        return properties;
    }

    private GroupSettings settings(RaftGroupId group) {
        return GroupSettings.of(group, directory.resolve("files-" + group.getUuid()));
    }

    /** Starts the server, and file replication in its existing groups. */
    public void start() throws IOException {
        server.start();
        plugin.start(server);
    }

    /** Adds a file group on this server. Call this on each member of the group. */
    public void addFiles(RaftGroup group) throws IOException, StorageException {
        plugin.addGroup(settings(group.getGroupId()));
        boolean added = false;
        try {
            added = server.groupManagement(GroupManagementRequest.newAdd(
                            ClientId.randomId(), server.getId(), CallId.getAndIncrement(), group, false))
                    .isSuccess();
        } finally {
            if (!added) {
                plugin.removeGroup(group.getGroupId());
            }
        }
    }

    /** Removes a file group from this server. Its files stay on disk. */
    public void removeFiles(RaftGroupId group) throws IOException {
        RaftClientReply reply = server.groupManagement(GroupManagementRequest.newRemove(
                ClientId.randomId(), server.getId(), CallId.getAndIncrement(), group, true, false));
        if (!reply.isSuccess()) {
            throw new IOException("Group " + group + " was not removed", reply.getException());
        }
    }

    public FileReplication files(RaftGroupId group) {
        return plugin.group(group).files();
    }

    /** Increments the counter through the leader. Returns the new value. */
    public long count() throws IOException {
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(counters)
                .setProperties(properties)
                .setParameters(parameters)
                .build()) {
            RaftClientReply reply = client.io().send(Message.valueOf("count"));
            return Long.parseLong(reply.getMessage().getContent().toStringUtf8());
        }
    }

    /** The counter on this server. */
    public long counted() {
        return counter.counter();
    }

    /** The directory of the published files of {@code group}. */
    public Path storageRoot(RaftGroupId group) {
        return settings(group).storageRoot();
    }

    public RaftPeer self() {
        return self;
    }

    public FileReplicationPlugin plugin() {
        return plugin;
    }

    public RaftServer server() {
        return server;
    }

    /** Idempotent. Server and plugin can be closed in any order. */
    @Override
    public void close() throws IOException {
        plugin.close();
        server.close();
    }
}
