package io.filereplication.example;

import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.GroupSettings;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.TimeDuration;

/** A Ratis server whose own state machine holds the manifest. The plugin uses this manifest. */
final class FilesInsideServer implements AutoCloseable {
    private final FilesInsideStateMachine stateMachine;
    private final FileReplicationPlugin plugin;
    private final RaftServer server;
    private final RaftGroup group;

    /**
     * Starts the server, with all its data below {@code directory}.
     *
     * @param settings further settings of Ratis
     * @param hasTls false in a running cluster without TLS, because all members must agree
     */
    FilesInsideServer(
            RaftPeer self,
            RaftGroup group,
            Path directory,
            ClusterSecrets secrets,
            RaftProperties settings,
            boolean hasTls)
            throws IOException, StorageException {
        this.group = group;
        this.stateMachine = new FilesInsideStateMachine(group.getGroupId());
        RaftProperties properties = new RaftProperties(settings);
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(directory.resolve("raft").toFile()));
        GrpcConfigKeys.Server.setPort(
                properties, NetUtils.createSocketAddr(self.getAddress()).getPort());
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        // Without this, a follower may confirm log entries that it does not have.
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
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
        FileReplicationConfigKeys.setInsecureNetwork(properties, !hasTls);
        Parameters parameters = new Parameters();
        FileReplicationPlugin.Builder builder = FileReplicationPlugin.newBuilder()
                .setServerId(self.getId())
                .setProperties(properties)
                .setParameters(parameters)
                .setSecrets(secrets)
                .addGroup(GroupSettings.of(group.getGroupId(), directory.resolve("files"))
                        .withManifest(stateMachine.files()));
        plugin = (hasTls ? builder.tlsFromSecret() : builder).build();
        stateMachine.replicatedBy(plugin.group(group.getGroupId()));
        server = RaftServer.newBuilder()
                .setServerId(self.getId())
                .setGroup(group)
                .setProperties(properties)
                .setParameters(parameters)
                .setStateMachine(stateMachine)
                .setOption(RaftStorage.StartupOption.RECOVER)
                .build();
        server.start();
        plugin.start(server);
    }

    FileReplication files() {
        return group().files();
    }

    ReplicatedGroup group() {
        return plugin.group(group.getGroupId());
    }

    RaftServer server() {
        return server;
    }

    FilesInsideStateMachine stateMachine() {
        return stateMachine;
    }

    @Override
    public void close() throws IOException {
        plugin.close();
        server.close();
    }
}
