package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.Problem.Code;
import io.filereplication.ReplicationFilter;
import io.filereplication.pull.PullNumber;
import io.filereplication.status.DiskProbe;
import io.filereplication.status.NodeStatus;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.ratis.protocol.RaftGroup;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** The last copies of a file are on voters whose filters no longer match it, and no other voter wants the file. */
@Tag("slow")
@EnabledOnOs(OS.LINUX)
final class ExcludedCopyRemovalTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final FilePath FILE = FilePath.of("d/a");
    /** Only n1 wants this file. */
    private static final FilePath OTHER = FilePath.of("other");

    private static final Attributes COLD = Attributes.of(Map.of("tier", "cold"));
    private static final ReplicationFilter NOT_COLD = (path, attributes) -> !attributes.equals(COLD);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster();

    private EmbeddedMember n1;
    private EmbeddedMember n2;
    private FileReplicationNode first;
    private FileReplicationNode second;
    /** The copy on n1. */
    private Path copy;

    @Test
    void anUnreadableCopyKeepsItsHolderUntilItIsGone() throws Exception {
        startTwoVoters(false);
        makeCopyUnreadable();

        assertStays(n1, FILE);
        await().atMost(BOUND).untilAsserted(() -> {
            NodeStatus status = first.group().members().here();
            assertThat(status.problemDetails())
                    .anyMatch(problem -> problem.code() == Code.PATH_BLOCKED
                            && problem.sentence().contains("cannot read its copy of " + FILE));
            assertThat(status.statistic("disk_failing")).isZero();
            assertThat(status.fullyCaughtUp()).isTrue();
        });

        Files.delete(copy);
        first.group().runCatchUp();
        assertThat(second.group().changeMembers().remove(n1.id(), BOUND)).hasSize(1);
    }

    @Test
    void anUnreadableCopyDoesNotStandInForAnotherAfterItsHolderHasFailedToLeave() throws Exception {
        startTwoVoters(true);
        try (FileChange change = first.files().change()) {
            change.copies(1)
                    .put(OTHER, cluster.source("other"), Attributes.NONE)
                    .commit();
        }
        makeCopyUnreadable();
        assertStays(n1, OTHER);

        assertStays(n2, FILE);
    }

    @Test
    void aCopyInAnUnreadableDirectoryDoesNotStandInForAnother() throws Exception {
        startTwoVoters(true);
        Set<PosixFilePermission> usual = Files.getPosixFilePermissions(copy.getParent());
        try {
            makeUnreadable(copy.getParent());

            assertStays(n2, FILE);
        } finally {
            Files.setPosixFilePermissions(copy.getParent(), usual);
        }
        first.group().runCatchUp();
        assertThat(first.group().changeMembers().remove(n2.id(), BOUND)).hasSize(1);
    }

    @Test
    @Tag("long")
    void aHolderThatRestartsWithoutItsVolumeStays() throws Exception {
        startTwoVoters(false);
        Path raft = n1.raft().resolve(cluster.id().getUuid().toString());
        await().atMost(BOUND).until(() -> DiskProbe.haveSameRootId(n1.files(), raft));
        cluster.stop(n1);
        Files.move(n1.files(), cluster.directory().resolve("volume"));

        ReplicatedGroup restarted = cluster.start(
                        n1.nodeBuilder(cluster.group(n1, n2)).setFilter(NOT_COLD))
                .group();
        await().atMost(BOUND).until(restarted::fullyCaughtUp);

        assertStays(n1, FILE);
        assertThat(restarted.acceptManifestAsync()).succeedsWithin(BOUND);
        assertThat(second.group().changeMembers().remove(n1.id(), BOUND)).hasSize(1);
    }

    /** Leaves n1 with an excluded copy of {@link #FILE}, and n2 too if {@code bothHaveCopies}. */
    private void startTwoVoters(boolean bothHaveCopies) throws Exception {
        n1 = cluster.member("n1");
        n2 = cluster.member("n2");
        EmbeddedMember n3 = cluster.member("n3");
        RaftGroup group = cluster.group(n1, n2, n3);
        first = cluster.start(n1.nodeBuilder(group).setFilter(NOT_COLD));
        second = cluster.start(n2.nodeBuilder(group)
                .setFilter((path, attributes) -> bothHaveCopies && path.equals(FILE) && !attributes.equals(COLD)));
        FileReplicationNode origin = cluster.start(n3.nodeBuilder(group));
        cluster.put(origin.group(), FILE.value());
        for (FileReplicationNode holder : bothHaveCopies ? List.of(first, second) : List.of(first)) {
            assertThat(holder.files().awaitLocal(FILE, BOUND)).succeedsWithin(BOUND);
        }
        try (FileChange change = origin.files().change()) {
            change.copies(1).put(FILE, cluster.source(FILE.value()), COLD).commit();
        }
        second.group().changeMembers().remove(n3.id(), BOUND);
        cluster.stop(n3);
        copy = n1.files().resolve(FILE.value());
    }

    private void makeCopyUnreadable() throws Exception {
        Files.setLastModifiedTime(copy, FileTime.fromMillis(0)); // so that the scan hashes it
        makeUnreadable(copy);
    }

    /** Returns when n1 has noticed it. */
    private void makeUnreadable(Path path) throws Exception {
        Files.setPosixFilePermissions(path, Set.of());
        assumeThat(Files.isReadable(path)).as("root reads any file").isFalse();
        first.group().runCatchUp();
        await().atMost(BOUND).until(() -> first.group().members().here(FILE).held() == null);
        assertThat(first.group().pullStats().get(PullNumber.STORAGE_FAILURE)).isPositive();
    }

    /** An election can use up the short timeout before the copies are counted. Such a removal is repeated. */
    private void assertStays(EmbeddedMember member, FilePath because) {
        await().atMost(BOUND)
                .untilAsserted(() -> assertThatThrownBy(
                                () -> second.group().changeMembers().remove(member.id(), Duration.ofSeconds(3)))
                        .isInstanceOf(MemberChangeException.class)
                        .hasMessageContaining(because + " must be on 1 of the remaining voters, but is on 0"));
    }
}
