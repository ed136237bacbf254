package io.filereplication.hosts;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.hosts.Profile.Habit;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage.StartupOption;
import org.jspecify.annotations.Nullable;

/**
 * A server of an imitated program, which has replaced Ratis's builder, and otherwise uses only a {@link RaftServer}.
 */
final class Host extends Member {
    private static final String LOOPBACK = "127.0.0.1";

    private final Profile profile;
    private final boolean shipsSnapshots;
    private final GrpcTlsConfig tls;
    private final int dataPort;
    private volatile RaftGroupId groupId;
    private volatile FileReplicationServer built;
    private volatile HostStateMachine stateMachine;
    private volatile boolean isCustomized;

    Host(RaftPeer peer, Path directory, Profile profile, boolean shipsSnapshots, GrpcTlsConfig tls) {
        super(withAddressesOf(profile, peer), directory, profile.properties());
        this.profile = profile;
        this.shipsSnapshots = shipsSnapshots;
        this.tls = tls;
        dataPort = port(peer.getDataStreamAddress());
    }

    private static RaftPeer withAddressesOf(Profile profile, RaftPeer peer) {
        RaftPeer.Builder named = RaftPeer.newBuilder().setId(peer.getId()).setAddress(peer.getAddress());
        if (profile.has(Habit.SEPARATE_PORTS)) {
            named.setClientAddress(LOOPBACK + ":" + FreePorts.next())
                    .setAdminAddress(LOOPBACK + ":" + FreePorts.next());
        }
        if (profile.has(Habit.FOREIGN_ADDRESSES)) {
            String service = LOOPBACK + ":" + FreePorts.next();
            named.setClientAddress(service).setAdminAddress(service);
        }
        if (profile.has(Habit.STREAMS)) {
            named.setDataStreamAddress(peer.getDataStreamAddress());
        }
        return named.build();
    }

    @Override
    public void start(RaftGroup group) throws IOException {
        boolean isNew = Files.notExists(raftDirectory());
        groupId = group.getGroupId();
        stateMachine = new HostStateMachine();
        isCustomized = false;
        FileReplicationServer.Builder builder = FileReplicationServer.newBuilder()
                .setServerId(peer().getId())
                .setProperties(serverProperties())
                .setParameters(parameters())
                .setOption(isNew && profile.has(Habit.FORMATS) ? StartupOption.FORMAT : StartupOption.RECOVER)
                .setFiles(directory(), dataPort)
                .configurePlugin(plugin -> plugin.setSecrets(TestCluster.secrets()));
        if (shipsSnapshots) {
            builder.configurePlugin(FileReplicationPlugin.Builder::shipSnapshots);
        }
        if (profile.has(Habit.MANAGES_GROUPS)) {
            builder.setStateMachineRegistry(id -> {
                assertThat(id).isEqualTo(groupId);
                return stateMachine;
            });
        } else {
            builder.setGroup(group).setStateMachine(stateMachine);
        }
        built = builder.build();
        adopt(built.asRaftServer(), profile.has(Habit.FOREIGN_ADDRESSES) ? silentService() : () -> {});
        server().start();
        if (isNew && profile.has(Habit.MANAGES_GROUPS)) {
            manage(GroupManagementRequest.newAdd(ClientId.randomId(), peer().getId(), 1, group, true));
        }
        assertThat(isCustomized)
                .as("Ratis has called the program's customizer")
                .isEqualTo(profile.has(Habit.EXTENDS_GRPC));
        assertListsOnlyItsGroup();
    }

    @Override
    protected RaftProperties serverProperties() {
        RaftProperties own = new RaftProperties(properties);
        List<Path> disks = profile.has(Habit.TWO_DISKS)
                ? List.of(raftDirectory().resolve("1"), raftDirectory().resolve("2"))
                : List.of(raftDirectory());
        RaftServerConfigKeys.setStorageDir(own, disks.stream().map(Path::toFile).toList());
        NettyConfigKeys.Server.setHost(own, LOOPBACK);
        GrpcConfigKeys.Server.setHost(own, LOOPBACK);
        GrpcConfigKeys.Server.setPort(own, port(peer().getAddress()));
        if (profile.has(Habit.SEPARATE_PORTS)) {
            GrpcConfigKeys.Client.setHost(own, LOOPBACK);
            GrpcConfigKeys.Client.setPort(own, port(peer().getClientAddress()));
            GrpcConfigKeys.Admin.setHost(own, LOOPBACK);
            GrpcConfigKeys.Admin.setPort(own, port(peer().getAdminAddress()));
        }
        if (profile.has(Habit.STREAMS)) {
            RaftConfigKeys.DataStream.setType(own, SupportedDataStreamType.NETTY);
            NettyConfigKeys.DataStream.setPort(own, dataPort);
        }
        if (profile.has(Habit.EXTENDS_GRPC)) {
            own.set(RaftConfigKeys.Rpc.TYPE_KEY, ExtendedGrpc.class.getName());
        }
        return own;
    }

    private @Nullable Parameters parameters() {
        if (profile.has(Habit.NULL_PARAMETERS)) {
            return null;
        }
        Parameters parameters = new Parameters();
        if (profile.has(Habit.GRPC_TLS)) {
            GrpcConfigKeys.TLS.setConf(parameters, tls);
        }
        if (profile.has(Habit.EXTENDS_GRPC)) {
            GrpcConfigKeys.Server.setServicesCustomizer(parameters, (grpc, services) -> {
                isCustomized = true;
                return grpc;
            });
        }
        return parameters;
    }

    /** The program's own service, which never replies to a request of Ratis. */
    private ServerSocket silentService() throws IOException {
        return new ServerSocket(port(peer().getClientAddress()), 0, InetAddress.getAllByName(LOOPBACK)[0]);
    }

    /** Removes the program's group, and deletes its directory. */
    void removeGroup() throws IOException {
        manage(GroupManagementRequest.newRemove(ClientId.randomId(), peer().getId(), 1, groupId, true, false));
        assertThat(server().getGroupIds()).isEmpty();
    }

    private void manage(GroupManagementRequest request) throws IOException {
        RaftClientReply reply = server().groupManagement(request);
        assertThat(reply.isSuccess()).as("%s", reply).isTrue();
    }

    /** Real programs remove a group that they do not know, fail to decode its id, or take it for their own. */
    void assertListsOnlyItsGroup() throws IOException {
        assertThat(server().getGroupIds()).containsExactly(groupId);
        assertThat(server().getGroups()).extracting(RaftGroup::getGroupId).containsExactly(groupId);
    }

    HostStateMachine stateMachine() {
        return stateMachine;
    }

    ReplicatedGroup fileGroup() {
        return built.group(groupId);
    }

    RaftServer.Division fileDivision() throws IOException {
        return built.server().getDivision(fileGroup().id());
    }

    @Override
    public Path storageRoot() {
        return directory()
                .resolve(profile.has(Habit.MANAGES_GROUPS) ? "groups/" + groupId.getUuid() + "/files" : "files");
    }

    @Override
    public String describe(RaftGroupId group) {
        return super.describe(group)
                + (isRunning() ? ", files: " + fileGroup().members().here().problems() : "");
    }
}
