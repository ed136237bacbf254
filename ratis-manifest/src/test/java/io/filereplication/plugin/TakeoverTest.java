package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assumptions.assumeThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.Leadership.Hold;
import io.filereplication.manifest.Manifest;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import org.apache.ratis.protocol.RaftGroup;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** The parts of {@link io.filereplication.Leadership#take} that the in-memory fake cannot show. */
@Tag("slow")
class TakeoverTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private void start(EmbeddedMember... members) throws Exception {
        for (EmbeddedMember member : members) {
            cluster.start(member.nodeBuilder(cluster.group(members)));
        }
        await().atMost(TIMEOUT)
                .until(() ->
                        cluster.nodes().stream().allMatch(node -> node.group().fullyCaughtUp()));
    }

    private static Hold awaitLeadership(FileReplicationNode node) {
        return await().atMost(TIMEOUT)
                .ignoreException(ChangeRefusedException.class)
                .until(() -> node.files().leadership().take(""), Objects::nonNull);
    }

    private static void awaitRejection(FileReplication files, Reason reason, String message) {
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThatExceptionOfType(ChangeRefusedException.class)
                        .isThrownBy(() -> files.leadership().take("").close())
                        .withMessageContaining(message)
                        .satisfies(e -> assertThat(e.reason()).isEqualTo(reason)));
    }

    @Test
    void aFollowerTakesTheLeadershipOnlyWithTheFilesAndAfterTheMigrationOfTheLeader() throws Exception {
        start(cluster.member("n1"), cluster.member("n2"), cluster.member("n3"));
        List<FileReplicationNode> followers = cluster.nodes().stream()
                .filter(node -> !node.group().isLeader())
                .toList();
        FileReplicationNode first = followers.get(0);
        FileReplicationNode second = followers.get(1);

        try (Hold _ = awaitLeadership(first)) {
            assertThat(first.group().isLeader()).isTrue();
            awaitRejection(second.files(), Reason.NOT_SENT, "is running a migration");
        }

        second.group().pausePulling();
        first.files().put(FilePath.of("late"), cluster.source("late"), Attributes.NONE);
        awaitRejection(second.files(), Reason.NOT_SENT, "its pulling is paused");
        cluster.nodes().forEach(node -> node.group().pauseServing());
        second.group().resumePulling();
        awaitRejection(second.files(), Reason.NOT_SENT, "has not caught up");
        assertThat(first.group().isLeader()).isTrue();

        cluster.nodes().forEach(node -> node.group().resumeServing());
        awaitLeadership(second).close();
        assertThat(second.group().isLeader()).isTrue();
    }

    @Test
    void aListenerAndAVoterWithALowerPriorityAreToldWhyTheyCannotLead() throws Exception {
        EmbeddedMember low = cluster.member("n2");
        EmbeddedMember listener = cluster.member("n3").asListener();
        start(cluster.member("n1").with(peer -> peer.setPriority(1)), low, listener);

        awaitRejection(cluster.node(low).files(), Reason.INVALID, "n2 has a lower priority");
        awaitRejection(cluster.node(listener).files(), Reason.INVALID, "n3 is a listener");
    }

    @Test
    void theLeaderOfAnApplicationsOwnGroupNeverMoves() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        EmbeddedMember n2 = cluster.member("n2");
        RaftGroup group = cluster.group(n1, n2);
        for (EmbeddedMember member : List.of(n1, n2)) {
            cluster.start(
                    member.builder(group).configureGroups(files -> files.withManifest(new Manifest(cluster.id()))));
        }
        EmbeddedMember leader = cluster.leader(n1, n2);

        awaitRejection(files(leader.equals(n1) ? n2 : n1), Reason.INVALID, "The application's own group");
        files(leader).leadership().take("").close();
    }

    private FileReplication files(EmbeddedMember member) {
        return cluster.server(member).group(cluster.id()).files();
    }

    @Test
    @Tag("root")
    @EnabledOnOs(OS.LINUX)
    void aFollowerWithAFullDiskIsToldWhyItCannotLead() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        EmbeddedMember small = cluster.member("n3");
        String disk = Files.createDirectory(small.files()).toString();
        assumeThat(FullDiskStartTest.run("mount", "-t", "tmpfs", "-o", "size=4m,mode=700", "tmpfs", disk))
                .as("only root can mount a tmpfs")
                .isTrue();
        try {
            start(n1, cluster.member("n2"), small);
            awaitLeadership(cluster.node(n1)).close();

            cluster.node(n1).files().put(FilePath.of("large"), cluster.source("a".repeat(5 << 20)), Attributes.NONE);

            awaitRejection(cluster.node(small).files(), Reason.INVALID, "The disk of n3 is full");
        } finally {
            cluster.stopAll();
            assertThat(FullDiskStartTest.run("umount", "--lazy", disk)).isTrue();
        }
    }
}
