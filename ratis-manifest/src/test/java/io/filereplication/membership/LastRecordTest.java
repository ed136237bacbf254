package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.LocalCluster;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.server.raftlog.RaftLog;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A node closes its {@link LogWitness} before its server, which still receives entries. */
@Tag("slow")
@Timeout(180)
class LastRecordTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final NodeLog LOG = NodeLog.of(NodeId.of("n2"), null, System::nanoTime);
    private static final int WRITERS = 8;

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final EmbeddedMember leading = cluster.member("n1").with(peer -> peer.setPriority(1));
    private final EmbeddedMember stopping = cluster.member("n2");
    private final RaftGroup group = cluster.group(leading, stopping);
    private final AtomicBoolean isWriting = new AtomicBoolean(true);

    /** With two voters, each commit needs the follower. It could not notice the loss of an unrecorded entry. */
    @Test
    void aFollowerThatStopsDuringWritesHasRecordedEachEntryThatItAcknowledged() throws Exception {
        FileReplicationNode leader = cluster.start(leading.nodeBuilder(group));
        cluster.start(stopping.nodeBuilder(group));
        cluster.putNow(leader, "a");
        await().atMost(TIMEOUT).until(() -> leader.group().isLeader());
        RaftLog log = leader.server().getDivision(cluster.id()).getRaftLog();
        long before = log.getLastCommittedIndex();
        for (int writer = 0; writer < WRITERS; writer++) {
            keepWriting(leader.files(), FilePath.of("absent-" + writer));
        }
        await().atMost(TIMEOUT).until(() -> log.getLastCommittedIndex() > before + 100);

        cluster.stop(stopping);
        isWriting.set(false);

        LogPosition recorded = LogWitness.read(stopping.files(), LOG);
        assertThat(recorded).isNotNull();
        assertThat(recorded.lastEntry().getIndex()).isGreaterThanOrEqualTo(log.getLastCommittedIndex());
    }

    /** A fence needs no copies, so it is committed even after the follower has closed its storage. */
    private void keepWriting(FileReplication files, FilePath path) {
        if (isWriting.get()) {
            var _ = files.change().expect(path, null).commitAsync().thenRunAsync(() -> keepWriting(files, path));
        }
    }
}
