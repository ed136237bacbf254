package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.rpc.SupportedRpcType;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.storage.RaftStorage.StartupOption;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/**
 * A program that uses Ratis's Netty RPC, and tolerates no second directory in its storage, runs a node beside its
 * server.
 */
@Timeout(value = 3, unit = TimeUnit.MINUTES)
@Tag("long")
class NodeBesideServerTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    @Test
    void theFilesReplicateAndTheApplicationsServerStaysAsItIs() throws Exception {
        List<EmbeddedMember> members = List.of(EmbeddedMember.of("n1", directory), EmbeddedMember.of("n2", directory));
        RaftGroup ofFiles = RaftGroup.valueOf(
                RaftGroupId.randomId(),
                members.stream().map(EmbeddedMember::peer).toList());
        List<RaftPeer> peers = new ArrayList<>();
        for (EmbeddedMember member : members) {
            peers.add(RaftPeer.newBuilder()
                    .setId(member.peer().getId())
                    .setAddress("127.0.0.1:" + FreePorts.next())
                    .build());
        }
        RaftGroup own = RaftGroup.valueOf(RaftGroupId.randomId(), peers);

        for (String run : List.of("first", "restarted")) {
            try (RaftServer server1 = server(members.get(0), own);
                    RaftServer server2 = server(members.get(1), own);
                    FileReplicationNode node1 = node(members.get(0), ofFiles);
                    FileReplicationNode node2 = node(members.get(1), ofFiles)) {
                server1.start();
                server2.start();
                node1.start();
                node2.start();
                await().atMost(TIMEOUT)
                        .until(() ->
                                node1.group().fullyCaughtUp() && node2.group().fullyCaughtUp());

                node1.files()
                        .put(FilePath.of(run), Files.writeString(directory.resolve("source"), run), Attributes.NONE);
                write(own, server1.getProperties());

                Path copy = members.get(1).data().resolve("files").resolve(run);
                await().atMost(TIMEOUT).untilAsserted(() -> assertThat(copy).hasContent(run));
                assertThat(server1.getGroupIds()).containsExactly(own.getGroupId());
                assertThat(members.get(0).raft().toFile().list())
                        .containsExactly(own.getGroupId().getUuid().toString());
            }
        }
    }

    private static RaftServer server(EmbeddedMember member, RaftGroup group) throws IOException {
        RaftPeer self = group.getPeer(member.peer().getId());
        RaftProperties properties = member.properties();
        RaftConfigKeys.Rpc.setType(properties, SupportedRpcType.NETTY);
        NettyConfigKeys.Server.setHost(properties, "127.0.0.1");
        NettyConfigKeys.Server.setPort(
                properties, NetUtils.createSocketAddr(self.getAddress()).getPort());
        return RaftServer.newBuilder()
                .setServerId(self.getId())
                .setGroup(group)
                .setProperties(properties)
                .setStateMachine(new BaseStateMachine())
                .setOption(StartupOption.RECOVER)
                .build();
    }

    private static FileReplicationNode node(EmbeddedMember member, RaftGroup group) throws IOException {
        return FileReplicationNode.newBuilder()
                .setPeer(member.peer())
                .setGroup(group)
                .setStorageRoot(member.data().resolve("files"))
                .setRaftDirectory(member.data().resolve("raft"))
                .setSecrets(ClusterSecrets.fromFile(member.data().resolve("secret")))
                .build();
    }

    private static void write(RaftGroup group, RaftProperties properties) throws IOException {
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(properties)
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(60, TimeDuration.ONE_SECOND))
                .build()) {
            assertThat(client.io().send(Message.valueOf("write")).isSuccess()).isTrue();
        }
    }
}
