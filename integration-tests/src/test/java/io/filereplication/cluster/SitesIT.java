package io.filereplication.cluster;

import io.filereplication.NodeId;
import io.filereplication.plugin.FileReplicationConfigKeys;
import io.filereplication.pull.PeerPullStats;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.conf.RaftProperties;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Three real nodes, of which the second is at another site. */
@Tag("long")
class SitesIT {
    private static final int FILE_BYTES = 1_100_000;

    @Test
    void aFileReachesTheFarNodeThroughTheNearOne(@TempDir Path directory) throws Exception {
        try (TestCluster cluster = new TestCluster(directory, 3).holdingMajority()) {
            for (int number = 1; number <= 3; number++) {
                RaftProperties properties = new RaftProperties(cluster.properties);
                FileReplicationConfigKeys.setSite(properties, number == 2 ? "far" : "near");
                cluster.customize(number, builder -> builder.setProperties(properties));
            }
            cluster.start();
            AtomicInteger puts = new AtomicInteger();

            // The nodes need a few probes to agree on the order.
            cluster.await("a file flows from node 1 through node 3 to node 2", () -> {
                long before = received(cluster, 3, 1) + received(cluster, 2, 3);
                byte[] content = new byte[FILE_BYTES];
                new Random(puts.incrementAndGet()).nextBytes(content);
                String path = "file-" + puts;
                cluster.put(1, path, content);
                cluster.await(
                        "all nodes have " + path,
                        () -> Files.exists(cluster.storageRoot(2).resolve(path))
                                && Files.exists(cluster.storageRoot(3).resolve(path)));
                return received(cluster, 3, 1) + received(cluster, 2, 3) - before == 2 * FILE_BYTES;
            });
        }
    }

    private static long received(TestCluster cluster, int receiver, int sender) {
        PeerPullStats stats = cluster.node(receiver)
                .group()
                .pullStats()
                .peers()
                .get(NodeId.of(cluster.member(sender).id()));
        return stats == null ? 0 : stats.bytes();
    }
}
