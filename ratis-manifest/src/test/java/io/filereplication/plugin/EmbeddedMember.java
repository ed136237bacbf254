package io.filereplication.plugin;

import io.filereplication.disk.Trees;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.NetUtils;
import org.awaitility.Awaitility;

/**
 * The addresses and directories of one member of a {@link LocalCluster}, and a builder for each way to run it. Its
 * properties and builders have no TLS unless the test adds it.
 */
public record EmbeddedMember(RaftPeer peer, Path data, Path raft) {
    static {
        // A thread of Ratis can die of the closed log while its group closes, which would fail any wait at that moment.
        Awaitility.doNotCatchUncaughtExceptionsByDefault();
    }

    /** Chooses free ports, and writes the secret. */
    public static EmbeddedMember of(String id, Path parent) throws IOException {
        Path data = Files.createDirectories(parent.resolve(id).resolve("data"));
        Path secret = Files.writeString(data.resolve("secret"), "5a".repeat(32));
        Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
        return new EmbeddedMember(newPeer(id), data, data.resolveSibling("raft"));
    }

    /** A peer with free ports. */
    public static RaftPeer newPeer(String id) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
    }

    public static List<RaftPeer> peersOf(EmbeddedMember... members) {
        return Stream.of(members).map(EmbeddedMember::peer).toList();
    }

    /** A member with the same directories and a changed peer. */
    public EmbeddedMember with(UnaryOperator<RaftPeer.Builder> change) {
        return new EmbeddedMember(change.apply(RaftPeer.newBuilder(peer)).build(), data, raft);
    }

    public EmbeddedMember asListener() {
        return with(changed -> changed.setStartupRole(RaftPeerRole.LISTENER));
    }

    public RaftPeerId id() {
        return peer.getId();
    }

    public Path files() {
        return data.resolve("files");
    }

    /** This member's entry in {@code node.peers}. */
    public String entry() {
        return id() + "=" + peer.getAddress() + ":" + dataPort();
    }

    /** Deletes the log and the files of a stopped member. */
    public void loseDisk() throws IOException {
        Trees.delete(raft);
        Trees.delete(files());
    }

    /** The defaults in a trusted network. Nodes start faster without TLS, and accept a plain Ratis client. */
    public static RaftProperties withoutTls() {
        RaftProperties properties = new RaftProperties();
        FileReplicationConfigKeys.setInsecureNetwork(properties, true);
        return properties;
    }

    /** Ratis's defaults, with this member's Raft port and directory. */
    public RaftProperties plainProperties() {
        RaftProperties properties = withoutTls();
        RaftServerConfigKeys.setStorageDir(properties, List.of(raft.toFile()));
        GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(properties, raftPort());
        return properties;
    }

    /** The properties of a program that knows nothing of files, with timeouts for a busy machine. */
    public RaftProperties properties() {
        RaftProperties properties = plainProperties();
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, "1s");
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "2s");
        properties.set(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MIN_KEY, "200ms");
        properties.set(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MAX_KEY, "600ms");
        properties.set(RaftServerConfigKeys.Rpc.SLOWNESS_TIMEOUT_KEY, "100ms");
        return properties;
    }

    /** Adds the settings that the plugin needs in a server from Ratis's builder. */
    public RaftProperties prepareForPlugin(RaftProperties properties) {
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        NettyConfigKeys.DataStream.setHost(properties, "127.0.0.1");
        NettyConfigKeys.DataStream.setPort(properties, dataPort());
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
        return properties;
    }

    public int raftPort() {
        return NetUtils.createSocketAddr(peer.getAddress()).getPort();
    }

    public int dataPort() {
        return NetUtils.createSocketAddr(peer.getDataStreamAddress()).getPort();
    }

    /** A builder without a group, whose groups get state machines that do nothing. */
    public FileReplicationServer.Builder builder() {
        return FileReplicationServer.newBuilder()
                .setServerId(peer.getId())
                .setProperties(properties())
                .setStateMachineRegistry(id -> new BaseStateMachine())
                .setFiles(data, dataPort());
    }

    public FileReplicationServer.Builder builder(RaftGroup group) {
        return builder().setGroup(group);
    }

    /** A builder of a complete node with this member's addresses and directories. */
    public FileReplicationNode.Builder nodeBuilder(RaftGroup group) throws IOException {
        return FileReplicationNode.newBuilder()
                .setPeer(peer)
                .setGroup(group)
                .setStorageRoot(files())
                .setRaftDirectory(raft)
                .setProperties(withoutTls())
                .setSecrets(ClusterSecrets.fromFile(data.resolve("secret")));
    }

    /**
     * A builder of a node that replies as {@code self} with an empty log. It accepts no entries, because it waits for
     * the other members at addresses where nobody listens.
     */
    public FileReplicationNode.Builder standInBuilder(RaftPeer self, RaftGroup group) throws IOException {
        List<RaftPeer> peers = group.getPeers().stream()
                .map(listed ->
                        listed.equals(self) ? self : newPeer(listed.getId().toString()))
                .toList();
        return nodeBuilder(RaftGroup.valueOf(group.getGroupId(), peers)).setPeer(self);
    }

    /** A builder of a node with the keys of {@code node.properties}. Its log is inside {@link #data}. */
    public FileReplicationNode.Builder configured(List<EmbeddedMember> all, String... keysAndValues) {
        String peers = all.stream().map(EmbeddedMember::entry).collect(Collectors.joining(","));
        Map<String, String> settings = new HashMap<>(Map.of("node.machine", id().toString(), "node.peers", peers));
        settings.put(FileReplicationConfigKeys.INSECURE_NETWORK_KEY, "true");
        for (int i = 0; i < keysAndValues.length; i += 2) {
            settings.put(keysAndValues[i], keysAndValues[i + 1]);
        }
        return FileReplicationNode.newBuilder().configure(data, settings);
    }

    public FileReplicationPlugin.Builder pluginBuilder(RaftProperties properties, Parameters parameters)
            throws IOException {
        return FileReplicationPlugin.newBuilder()
                .setServerId(id())
                .setProperties(properties)
                .setParameters(parameters)
                .setSecrets(ClusterSecrets.fromFile(data.resolve("secret")));
    }

    /** Ratis's own builder, without a group. The server keeps the log of an earlier start. */
    public RaftServer.Builder ratisBuilder(
            RaftProperties properties, Parameters parameters, StateMachine.Registry registry) {
        return RaftServer.newBuilder()
                .setServerId(id())
                .setProperties(properties)
                .setParameters(parameters)
                .setStateMachineRegistry(registry)
                .setOption(RaftStorage.StartupOption.RECOVER);
    }
}
