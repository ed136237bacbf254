package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.EmptiedTrash;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.status.DiskProbe;
import io.filereplication.status.NodeStatus;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.apache.ratis.protocol.RaftGroup;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The voter n1 restarts on an empty storage root, while its volume has the only copy of a file. */
@Tag("slow")
final class UnmountedVolumeTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final FilePath FILE = FilePath.of("only/copy");

    @AutoClose
    private final LocalCluster cluster = new LocalCluster();

    private final EmbeddedMember n1 = cluster.member("n1");
    private final EmbeddedMember n2 = cluster.member("n2");

    @Test
    void noVoterLeavesUntilTheVolumeIsBack() throws Exception {
        RaftGroup group = cluster.group(n1, n2);
        FileReplicationNode holder = cluster.start(n1.nodeBuilder(group).setCopies(1));
        ReplicatedGroup other = cluster.start(n2.nodeBuilder(group)).group();
        await().atMost(BOUND).until(() -> holder.group().fullyCaughtUp() && other.fullyCaughtUp());
        other.pausePulling();
        holder.files().put(FILE, cluster.source("x".repeat(2 << 20)), Attributes.NONE);
        long index = holder.group().members().here().appliedIndex();
        await().atMost(BOUND).until(() -> DiskProbe.haveSameRootId(n1.files(), raftDirectory()));

        cluster.stop(n1);
        Path volume = Files.move(n1.files(), cluster.directory().resolve("volume"));
        cluster.start(n1.nodeBuilder(group));
        other.resumePulling();

        await().atMost(BOUND).untilAsserted(() -> {
            NodeStatus status = other.members().here();
            assertThat(status.hasEveryFileUpTo(index)).as("the denial counts").isTrue();
            assertThat(status.statistics()).containsEntry("unavailable", 1L).containsKey(doubt());
        });
        assertStays(other, n1, "The storage root of n1 is not confirmed");
        assertStays(other, n2, "n1: The storage root " + n1.files() + " is not the one");

        cluster.stop(n1);
        Files.move(n1.files(), cluster.directory().resolve("below the mount point"));
        Files.move(volume, n1.files());
        cluster.start(n1.nodeBuilder(group));

        assertThat(other.changeMembers().remove(n1.id(), BOUND)).hasSize(1);
        assertThat(other.files().awaitLocal(FILE, BOUND)).succeedsWithin(BOUND);
    }

    @Test
    void theTrashDoesNotCountAsEmptyUntilTheVolumeIsBack() throws Exception {
        RaftGroup group = cluster.group(n1, n2);
        cluster.start(n1.nodeBuilder(group));
        FileReplicationNode other = cluster.start(n2.nodeBuilder(group));
        cluster.put(other.group(), FILE.value());
        cluster.awaitFile(n1, FILE.value());
        other.files().delete(FILE);
        await().atMost(BOUND).until(() -> DiskProbe.haveSameRootId(n1.files(), raftDirectory()));
        cluster.stop(n1);
        Path volume = Files.move(n1.files(), cluster.directory().resolve("volume"));
        FileReplicationNode holder = cluster.start(n1.nodeBuilder(group));
        await().atMost(BOUND).until(holder.group()::fullyCaughtUp);

        EmptiedTrash result = other.files().emptyTrash().get(0);

        assertThat(result.member()).isEqualTo(NodeId.of("n1"));
        assertThat(result.isComplete()).isFalse();
        assertThat(result.reason()).contains("root_replaced");

        cluster.stop(n1);
        Files.move(n1.files(), cluster.directory().resolve("below the mount point"));
        Files.move(volume, n1.files());
        holder = cluster.start(n1.nodeBuilder(group));
        await().atMost(BOUND).until(holder.group()::fullyCaughtUp);

        assertThat(other.files().emptyTrash()).allMatch(EmptiedTrash::isComplete);
    }

    private static String doubt() {
        return DiskProbe.unconfirmedRootOf(NodeId.of("n1"));
    }

    private Path raftDirectory() {
        return n1.raft().resolve(cluster.id().getUuid().toString());
    }

    /** An election can use up the short timeout before the copies are counted. Such a removal is repeated. */
    private static void assertStays(ReplicatedGroup asked, EmbeddedMember member, String reason) {
        await().atMost(BOUND)
                .untilAsserted(() -> assertThatThrownBy(
                                () -> asked.changeMembers().remove(member.id(), Duration.ofSeconds(1)))
                        .hasMessageContainingAll(reason, "acceptManifestAsync"));
    }
}
