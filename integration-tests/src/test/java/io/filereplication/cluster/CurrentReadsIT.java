package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.status.NodeStatus;
import io.filereplication.status.TermReport;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** {@code awaitCurrent} on three real nodes. */
@Tag("slow")
class CurrentReadsIT {
    @TempDir
    Path directory;

    private static NodeStatus status(TestCluster cluster, int node) {
        return cluster.node(node).group().members().here();
    }

    private static long entries(TestCluster cluster, int node) {
        return cluster.node(node).group().manifest().statistics().entriesApplied();
    }

    private static CompletableFuture<FileEntry> read(TestCluster cluster, int node) {
        return cluster.node(node)
                .files()
                .awaitCurrent()
                .thenApply(current -> cluster.node(node).files().get(FilePath.of("a")));
    }

    /** A follower learns of the commit of Ratis's last metadata entry only with the next heartbeat. */
    private static void assertReadsDoNotWaitForMetadata(RaftServer leader) throws IOException {
        RaftServer.Division division =
                leader.getDivision(leader.getGroupIds().iterator().next());
        RaftLog log = division.getRaftLog();
        await("an index before the committed metadata entry")
                .atMost(TestCluster.TIMEOUT)
                .until(() -> {
                    long committed = log.getLastCommittedIndex();
                    TermReport.Lead lead =
                            TermReport.of(division, new UUID(0, 0)).lead();
                    return lead != null
                            && lead.commitIndex() < committed
                            && log.get(lead.commitIndex() + 1).hasMetadataEntry()
                            && !log.get(lead.commitIndex()).hasMetadataEntry();
                });
    }

    @Test
    void readsWriteNoEntryAndALeaderThatIsCutOffNeverShowsAnOldFile() throws Exception {
        try (TestCluster cluster = new TestCluster(directory, 3).start()) {
            IntStream.rangeClosed(1, 3).forEach(cluster::awaitCaughtUp);
            FileEntry first = cluster.put(1, "a", new byte[1]);
            // On a slow machine, a read may use the log.
            await("reads without a log entry").atMost(TestCluster.TIMEOUT).until(() -> {
                long before = entries(cluster, 1);
                for (int node : List.of(1, 2, 3, 1)) {
                    assertThat(read(cluster, node).join()).isEqualTo(first);
                }
                return entries(cluster, 1) == before;
            });
            int old = await("a leader")
                    .atMost(TestCluster.TIMEOUT)
                    .until(
                            () -> IntStream.rangeClosed(1, 3)
                                    .filter(node -> status(cluster, node).role() == NodeStatus.Role.LEADER)
                                    .findFirst()
                                    .orElse(0),
                            node -> node > 0);
            int other = old % 3 + 1;
            assertReadsDoNotWaitForMetadata(cluster.node(old).server());

            // The old leader hears nothing of the next term, and the others hear its heartbeats no more. It still gets
            // their terms.
            cluster.cutOff(cluster.member(old));
            FileEntry second = cluster.put(other, "a", new byte[2]);
            CompletableFuture<FileEntry> onOld = read(cluster, old);

            assertThat(read(cluster, other % 3 + 1))
                    .succeedsWithin(TestCluster.TIMEOUT)
                    .isEqualTo(second);
            assertThat(cluster.node(old).files().get(first.path())).isEqualTo(first);
            cluster.reconnect();
            assertThat(onOld).succeedsWithin(TestCluster.TIMEOUT).isEqualTo(second);
        }
    }
}
