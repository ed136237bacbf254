package io.filereplication.upgrade;

import io.filereplication.example.CounterStateMachine;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.GroupSettings;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.TimeDuration;

/**
 * A server of an application with two groups of its own and a file group beside each, which writes until it is stopped.
 * {@link MixedApplicationIT} compiles this source against a released jar, so it may use only that release's API.
 */
final class ReleasedApplication {
    static final RaftGroupId GROUP = RaftGroupId.valueOf(new UUID(76, 1));
    /** The files of two groups share the connections between two servers. */
    static final RaftGroupId FURTHER = RaftGroupId.valueOf(new UUID(76, 2));

    private static final String FURTHER_ROOT = "groups/" + FURTHER.getUuid() + "/files/";

    final Path directory;
    final RaftPeer self;
    final RaftGroup members;
    final RaftProperties properties = new RaftProperties();
    final ClusterSecrets secrets;
    final Map<RaftGroupId, StateMachine> counters =
            Map.of(GROUP, new CounterStateMachine(), FURTHER, new CounterStateMachine());

    private final ReleasedWorkload workload;

    /**
     * The arguments are the server's directory, whose name is its id, and {@code ID=HOST:RAFT_PORT:DATA_PORT} of each
     * member.
     */
    ReleasedApplication(String[] arguments) throws IOException {
        directory = Path.of(arguments[0]);
        workload = new ReleasedWorkload(directory);
        members = RaftGroup.valueOf(
                GROUP,
                Stream.of(arguments)
                        .skip(1)
                        .map(peer -> peer.split("[=:]", -1))
                        .map(parts -> RaftPeer.newBuilder()
                                .setId(parts[0])
                                .setAddress(parts[1] + ":" + parts[2])
                                .setDataStreamAddress(parts[1] + ":" + parts[3])
                                .build())
                        .toList());
        self = members.getPeer(RaftPeerId.valueOf(directory.getFileName().toString()));
        secrets = ClusterSecrets.fromFile(directory.resolveSibling("secret"));
        properties.set("raft.server.storage.dir", directory.resolve("raft").toString());
        properties.set("raft.grpc.server.host", "127.0.0.1");
        properties.setInt("raft.grpc.server.port", port(self.getAddress()));
        properties.set("raft.server.rpc.timeout.min", "2s");
        properties.set("raft.server.rpc.timeout.max", "4s");
        properties.set("raft.client.rpc.request.timeout", "10s"); // for a busy machine
        properties.set("raft.server.rpc.slowness.timeout", "100ms");
        properties.set("raft.server.snapshot.auto.trigger.enabled", "true");
        properties.set("raft.server.snapshot.auto.trigger.threshold", "200");
        properties.set("raft.server.snapshot.retention.file.num", "2");
    }

    static int port(String address) {
        return Integer.parseInt(address.substring(address.indexOf(':') + 1));
    }

    public static void main(String[] arguments) throws Exception {
        new ReleasedApplication(arguments).startWithPlugin();
    }

    private void startWithPlugin() throws Exception {
        properties.set("raft.datastream.type", "NETTY");
        properties.set("raft.netty.dataStream.host", "127.0.0.1");
        properties.setInt("raft.netty.dataStream.port", port(self.getDataStreamAddress()));
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
        Parameters parameters = new Parameters();
        FileReplicationPlugin plugin = FileReplicationPlugin.newBuilder()
                .setServerId(self.getId())
                .setProperties(properties)
                .setParameters(parameters)
                .setSecrets(secrets)
                .tlsFromSecret()
                .addGroupBeside(withEvents(GroupSettings.of(GROUP, directory.resolve("files"))))
                .addGroupBeside(GroupSettings.of(FURTHER, directory.resolve(FURTHER_ROOT)))
                .build();
        RaftServer server = RaftServer.newBuilder()
                .setServerId(self.getId())
                .setGroup(members)
                .setProperties(properties)
                .setParameters(parameters)
                .setStateMachineRegistry(plugin.registry(counters::get))
                .setOption(RaftStorage.StartupOption.RECOVER)
                .build();
        server.start();
        plugin.start(server);
        addFurtherGroup(server);
        work(plugin, () -> {
            plugin.close();
            server.close();
        });
    }

    void addFurtherGroup(RaftServer server) throws IOException {
        if (Files.notExists(directory.resolve("raft/" + FURTHER.getUuid()))) {
            server.groupManagement(GroupManagementRequest.newAdd(
                    ClientId.randomId(), self.getId(), 1, RaftGroup.valueOf(FURTHER, members.getPeers()), true));
        }
    }

    GroupSettings withEvents(GroupSettings settings) {
        return settings.withEvents(workload);
    }

    /** Starts the writers. SIGTERM closes {@code server} while they continue. */
    void work(FileReplicationPlugin plugin, AutoCloseable server) throws Exception {
        ReplicatedGroup group = plugin.group(GROUP);
        workload.start(group.files(), group::fullyCaughtUp, server);
        RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(members)
                .setProperties(properties)
                .setParameters(FileReplicationPlugin.tlsParameters(secrets, ""))
                .setRetryPolicy(RetryPolicies.retryForeverWithSleep(TimeDuration.ONE_SECOND))
                .build();
        workload.repeat(2, () -> {
            Message reply = client.io().send(Message.valueOf("count")).getMessage();
            return "count " + Long.parseLong(reply.getContent().toStringUtf8());
        });
        workload.startFurther(() -> plugin.group(FURTHER).files(), FURTHER_ROOT);
    }
}
