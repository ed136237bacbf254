package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.rpc.SupportedRpcType;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * A program that uses Ratis's Netty RPC, and tolerates no second directory in its storage, runs a node beside its
 * server.
 */
@Timeout(value = 3, unit = TimeUnit.MINUTES)
@Tag("long")
class NodeBesideServerTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    @Test
    void theFilesReplicateAndTheApplicationsServerStaysAsItIs() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        EmbeddedMember n2 = cluster.member("n2");
        List<RaftPeer> peers = Stream.of(n1, n2)
                .map(member -> RaftPeer.newBuilder()
                        .setId(member.id())
                        .setAddress("127.0.0.1:" + FreePorts.next())
                        .build())
                .toList();
        RaftGroup own = RaftGroup.valueOf(RaftGroupId.randomId(), peers);

        for (String run : List.of("first", "restarted")) {
            RaftServer server1 = startServer(n1, own);
            startServer(n2, own);
            FileReplicationNode node1 = startNode(n1, cluster.group(n1, n2));
            FileReplicationNode node2 = startNode(n2, cluster.group(n1, n2));
            await().atMost(TIMEOUT)
                    .until(() -> node1.group().fullyCaughtUp() && node2.group().fullyCaughtUp());

            node1.files().put(FilePath.of(run), cluster.source(run), Attributes.NONE);
            write(own, server1.getProperties());

            Path copy = n2.files().resolve(run);
            await().atMost(TIMEOUT).untilAsserted(() -> assertThat(copy).hasContent(run));
            assertThat(server1.getGroupIds()).containsExactly(own.getGroupId());
            assertThat(n1.raft().toFile().list())
                    .containsExactly(own.getGroupId().getUuid().toString());
            cluster.stopAll();
        }
    }

    private RaftServer startServer(EmbeddedMember member, RaftGroup group) throws IOException {
        RaftPeer self = group.getPeer(member.id());
        RaftProperties properties = member.properties();
        RaftConfigKeys.Rpc.setType(properties, SupportedRpcType.NETTY);
        NettyConfigKeys.Server.setHost(properties, "127.0.0.1");
        NettyConfigKeys.Server.setPort(
                properties, NetUtils.createSocketAddr(self.getAddress()).getPort());
        return cluster.start(member.ratisBuilder(properties, new Parameters(), id -> new BaseStateMachine())
                .setGroup(group));
    }

    private FileReplicationNode startNode(EmbeddedMember member, RaftGroup group) throws IOException {
        return cluster.start(
                member.nodeBuilder(group).setRaftDirectory(member.data().resolve("raft")));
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
