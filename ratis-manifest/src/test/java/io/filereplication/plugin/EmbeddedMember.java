package io.filereplication.plugin;

import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.NetUtils;

/** The addresses and directories of one member of an application that uses {@link FileReplicationServer}. */
public record EmbeddedMember(RaftPeer peer, Path data, Path raft) {
    /** Chooses free ports, and writes the secret. */
    public static EmbeddedMember of(String id, Path parent) throws IOException {
        Path data = Files.createDirectories(parent.resolve(id).resolve("data"));
        Path secret = Files.writeString(data.resolve("secret"), "5a".repeat(32));
        Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
        RaftPeer peer = RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
        return new EmbeddedMember(peer, data, data.resolveSibling("raft"));
    }

    /** The properties of a program that knows nothing of files. */
    public RaftProperties properties() {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.setStorageDir(properties, List.of(raft.toFile()));
        GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(
                properties, NetUtils.createSocketAddr(peer.getAddress()).getPort());
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MIN_KEY, "1s");
        properties.set(RaftServerConfigKeys.Rpc.TIMEOUT_MAX_KEY, "2s");
        properties.set(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MIN_KEY, "200ms");
        properties.set(RaftServerConfigKeys.Rpc.FIRST_ELECTION_TIMEOUT_MAX_KEY, "600ms");
        properties.set(RaftServerConfigKeys.Rpc.SLOWNESS_TIMEOUT_KEY, "100ms");
        return properties;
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

    /** A builder of a complete node with this member's addresses and directories. */
    public FileReplicationNode.Builder nodeBuilder(RaftGroup group) throws IOException {
        return FileReplicationNode.newBuilder()
                .setPeer(peer)
                .setGroup(group)
                .setStorageRoot(data.resolve("files"))
                .setRaftDirectory(raft)
                .setSecrets(ClusterSecrets.fromFile(data.resolve("secret")));
    }

    public FileReplicationServer.Builder builder(RaftGroup group) {
        return builder().setGroup(group);
    }
}
