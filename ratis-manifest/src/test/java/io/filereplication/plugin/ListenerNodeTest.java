package io.filereplication.plugin;

import static io.filereplication.plugin.EmbeddedMember.peersOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.membership.Participation;
import io.filereplication.membership.Standing;
import io.filereplication.status.NodeStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Listeners on real servers, in the group of the voter n1. */
@Tag("long")
class ListenerNodeTest {
    private static final Duration LIMIT = Duration.ofSeconds(90);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(LIMIT);

    private final EmbeddedMember n1 = cluster.member("n1");
    private FileReplicationNode leader;

    @BeforeEach
    void begin() throws Exception {
        leader = cluster.start(settings(n1).setGroup(cluster.group(n1)));
        cluster.putNow(leader, "old");
    }

    private FileReplicationNode.Builder settings(EmbeddedMember self) throws IOException {
        return self.nodeBuilder(cluster.group()).setAddresses(self.equals(n1) ? peersOf(n1) : peersOf(n1, self));
    }

    private static void awaitRole(FileReplicationNode node, NodeStatus.Role role) {
        await().atMost(LIMIT).untilAsserted(() -> {
            NodeStatus status = node.group().members().here();
            assertThat(status.role()).isEqualTo(role);
            assertThat(status.problems()).isEmpty();
            assertThat(status.fullyCaughtUp()).isTrue();
        });
    }

    @Test
    void nothingWaitsForAListenerThatIsDownAndItKeepsItsIdOnANewDisk() throws Exception {
        EmbeddedMember l1 = cluster.member("l1").asListener();
        try (FileReplicationNode joined = cluster.start(settings(l1).setJoining(true))) {
            awaitRole(joined, NodeStatus.Role.LISTENER);
            cluster.putNow(joined, "through-a-listener");
            cluster.awaitFile(n1, "through-a-listener");
        }
        cluster.putNow(leader, "new");

        EmbeddedMember l2 = cluster.member("l2");
        cluster.awaitProblem(cluster.start(settings(l2.asListener())), "This listener is in no group");
        assertThatThrownBy(() -> leader.group().changeMembers().add(l2.peer(), LIMIT))
                .hasMessageContaining("was started as a listener");
        // Without ListenerFix, the leader would wait for l1 here.
        assertThat(leader.group().changeMembers().add(l2.asListener().peer(), LIMIT))
                .containsExactly(n1.peer());
        cluster.awaitFile(l2, "new");

        // The second time, the leader believes that l1 has every entry, and nobody writes.
        for (int i = 0; i < 2; i++) {
            l1.loseDisk();
            try (FileReplicationNode back = cluster.start(settings(l1).setJoining(true))) {
                awaitRole(back, NodeStatus.Role.LISTENER);
                cluster.awaitFile(l1, "new");
            }
        }
    }

    @Test
    void aMemberChangesItsRoleByLeavingAndJoiningWithItsLog() throws Exception {
        EmbeddedMember n2 = cluster.member("n2");
        try (FileReplicationNode joined =
                cluster.start(settings(n2.asListener()).setJoining(true))) {
            awaitRole(joined, NodeStatus.Role.LISTENER);
        }
        try (FileReplicationNode unchanged = cluster.start(settings(n2))) {
            cluster.awaitProblem(unchanged, "This node stays a listener");
            leader.group().changeMembers().remove(n2.id(), LIMIT);
            cluster.awaitProblem(unchanged, "it was removed from the group");
        }
        try (FileReplicationNode promoted = cluster.start(settings(n2).setJoining(true))) {
            awaitRole(promoted, NodeStatus.Role.FOLLOWER);
            leader.group().changeMembers().remove(n2.id(), LIMIT);
        }
        cluster.putNow(leader, "new");

        // Ratis starts this server as a follower, because its log has it as a voter.
        try (FileReplicationNode demoted =
                cluster.start(settings(n2.asListener()).setJoining(true))) {
            awaitRole(demoted, NodeStatus.Role.LISTENER);
            cluster.awaitFile(n2, "new");
        }

        // On a new disk, the node replays the configurations in which it was a voter.
        n2.loseDisk();
        try (FileReplicationNode wiped = cluster.start(settings(n2.asListener()).setJoining(true))) {
            awaitRole(wiped, NodeStatus.Role.LISTENER);
            cluster.awaitFile(n2, "new");
        }

        // A restart during that replay finds a log without a record.
        leader.close();
        Files.deleteIfExists(n2.files().resolve(".filereplication/log-position"));
        Participation restarted =
                cluster.start(settings(n2.asListener())).group().parts().raft.participation;
        await().atMost(LIMIT).until(() -> restarted.standing().is(Standing.Kind.RECOVERING));
    }
}
