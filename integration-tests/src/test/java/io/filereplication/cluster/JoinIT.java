package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A new node joins a running cluster. */
@Timeout(180)
@Tag("long")
class JoinIT {
    @TempDir
    private Path directory;

    private TestCluster cluster;

    @BeforeEach
    void makeCluster() {
        cluster = new TestCluster(directory, 3).holdingMajority();
    }

    @AfterEach
    void closeCluster() {
        cluster.close();
    }

    @Test
    void pullsFromTheMembersAsSoonAsItKnowsThem() throws Exception {
        cluster.start();
        Map<String, byte[]> expected = new TreeMap<>();
        // Fills several log segments, so that Ratis can purge some, and the new node needs a snapshot.
        for (int i = 0; i < 60; i++) {
            byte[] content = ("tiny " + i).getBytes(StandardCharsets.UTF_8);
            cluster.put(1, "tiny/" + i, content);
            expected.put("tiny/" + i, content);
        }
        for (int i = 1; i <= 3; i++) {
            cluster.awaitCaughtUp(i);
            cluster.purge(i);
        }
        int joined = cluster.join();

        cluster.assertConverged(expected);
        assertThat(cluster.installedSnapshot(joined)).isPositive();
        cluster.awaitPulled(joined, expected.size());
    }

    @Test
    void aNodeThatDiedWhileItWasAddedBlocksNoLaterChangeOfABusyGroup() throws Exception {
        cluster.start();
        cluster.put(1, "a", new byte[1]);
        FileReplication files = cluster.node(1).files();
        AtomicBoolean isBusy = new AtomicBoolean(true);
        CompletableFuture<Void> writer = CompletableFuture.runAsync(() -> {
            while (isBusy.get()) {
                files.change()
                        .delete(FilePath.of("absent"))
                        .commitAsync()
                        .exceptionally(failure -> null)
                        .join();
            }
        });
        try {
            RaftGroup group = cluster.group();
            List<RaftPeer> withDead = new ArrayList<>(group.getPeers());
            withDead.add(TestCluster.newPeer("dead"));
            RaftProperties impatient = TestCluster.properties();
            RaftClientConfigKeys.Rpc.setRequestTimeout(impatient, TimeDuration.ONE_SECOND);
            try (RaftClient client = RaftClient.newBuilder()
                    .setRaftGroup(group)
                    .setProperties(impatient)
                    .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(3, TimeDuration.ZERO))
                    .build()) {
                assertThatThrownBy(() -> client.admin().setConfiguration(withDead))
                        .isInstanceOf(IOException.class);
            }

            assertThat(cluster.node(1)
                            .group()
                            .changeMembers()
                            .remove(cluster.peer(3).getId(), TestCluster.TIMEOUT))
                    .hasSize(2);
        } finally {
            isBusy.set(false);
            writer.join();
        }
    }
}
