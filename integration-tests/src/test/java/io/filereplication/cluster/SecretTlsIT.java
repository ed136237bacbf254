package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.NodeId;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.status.MemberAnswer;
import io.filereplication.wire.ClusterSecrets;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** TLS from the secret, on real nodes in one JVM. {@link SecretsIT} rotates the secret. */
@Tag("long")
class SecretTlsIT {
    @TempDir
    Path directory;

    /** Both nodes put a file, so the log and the files pass the first node's ports whichever node leads. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aCaptureOfBothPortsShowsPathsAndContentOnlyWithoutTls(boolean hasTls) throws Exception {
        try (TestCluster cluster = new TestCluster(directory, 2);
                FaultyProxy raft = new FaultyProxy(cluster.peer(1).getAddress());
                FaultyProxy stream = new FaultyProxy(cluster.peer(1).getDataStreamAddress())) {
            RaftGroup group = RaftGroup.valueOf(
                    cluster.group().getGroupId(),
                    RaftPeer.newBuilder(cluster.peer(1))
                            .setAddress(raft.address())
                            .setDataStreamAddress(stream.address())
                            .build(),
                    cluster.peer(2));
            for (int i = 1; i <= 2; i++) {
                cluster.customize(i, node -> (hasTls ? node.tlsFromSecret() : node).setGroup(group));
            }
            cluster.start();
            byte[] content = "telltale content".getBytes(StandardCharsets.UTF_8);
            byte[] other = {1};
            cluster.put(1, "telltale-path/1", content);
            cluster.put(2, "telltale-path/2", other);
            cluster.assertConverged(Map.of("telltale-path/1", content, "telltale-path/2", other));

            assertThat(capture(raft)).isNotEmpty();
            assertThat(capture(stream)).isNotEmpty();
            assertThat(capture(raft).contains("telltale-path")).isEqualTo(!hasTls);
            assertThat(capture(stream).contains("telltale-path")).isEqualTo(!hasTls);
            assertThat(capture(stream).contains("telltale content")).isEqualTo(!hasTls);
        }
    }

    private static String capture(FaultyProxy proxy) {
        return new String(proxy.heardFromClients(), StandardCharsets.ISO_8859_1)
                + new String(proxy.heardFromServer(), StandardCharsets.ISO_8859_1);
    }

    @Test
    void aPlainClusterSwitchesNodeByNodeAndNamesTheMembersThatDiffer() throws Exception {
        Map<String, byte[]> expected = new TreeMap<>(Map.of("plain", new byte[] {1}, "tls", new byte[] {2}));
        try (TestCluster cluster = new TestCluster(directory, 3).holdingMajority()) {
            cluster.start();
            cluster.awaitCaughtUp(1);
            restartWithTls(cluster, 1);
            awaitReason(cluster, 1, "n2", "it uses no TLS, and this node uses TLS from the secret");
            awaitReason(cluster, 2, "n1", "it uses TLS from the secret, and this node uses no TLS");
            cluster.put(2, "plain", expected.get("plain"));

            restartWithTls(cluster, 2);
            cluster.put(1, "tls", expected.get("tls"));

            cluster.stop(3);
            cluster.customize(3, node -> node.tlsFromSecret().setSecrets(ClusterSecrets.of("test", new byte[32])))
                    .start(3);
            awaitReason(cluster, 1, "n3", "another secret");

            restartWithTls(cluster, 3);
            cluster.assertConverged(expected);
            try (RaftClient own = RaftClient.newBuilder()
                    .setRaftGroup(cluster.group())
                    .setProperties(TestCluster.properties())
                    .setParameters(FileReplicationPlugin.tlsParameters(TestCluster.secrets(), ""))
                    .build()) {
                assertThat(own.getGroupManagementApi(cluster.peer(1).getId())
                                .list()
                                .getGroupIds())
                        .containsExactly(cluster.group().getGroupId());
            }
        }
    }

    private static void restartWithTls(TestCluster cluster, int node) throws Exception {
        cluster.stop(node);
        cluster.customize(node, FileReplicationNode.Builder::tlsFromSecret).start(node);
    }

    private static void awaitReason(TestCluster cluster, int node, String member, String reason) {
        await().atMost(TestCluster.TIMEOUT)
                .untilAsserted(() -> assertThat(cluster.node(node)
                                .group()
                                .members()
                                .nodes(TestCluster.TIMEOUT)
                                .get()
                                .get(NodeId.of(member)))
                        .isInstanceOfSatisfying(
                                MemberAnswer.Silent.class,
                                silent -> assertThat(silent.reason()).contains(reason)));
    }
}
