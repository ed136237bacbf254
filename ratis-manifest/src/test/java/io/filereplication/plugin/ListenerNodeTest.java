package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.membership.Participation;
import io.filereplication.membership.Standing;
import io.filereplication.status.NodeStatus;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Listeners on real servers, in the group of the voter n1. */
@Tag("long")
class ListenerNodeTest {
    private static final Duration LIMIT = Duration.ofSeconds(90);
    private static final byte[] SECRET = "a secret of more than thirty-two bytes".getBytes(StandardCharsets.UTF_8);

    @TempDir
    Path directory;

    private final RaftGroupId group = RaftGroupId.randomId();
    private final RaftPeer n1 = voter("n1");
    private final List<FileReplicationNode> started = new ArrayList<>();
    private FileReplicationNode leader;

    private static RaftPeer voter(String id) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
    }

    private static RaftPeer listener(RaftPeer peer) {
        return RaftPeer.newBuilder(peer).setStartupRole(RaftPeerRole.LISTENER).build();
    }

    @BeforeEach
    void begin() throws Exception {
        leader = start(settings(n1, "n1").setGroup(RaftGroup.valueOf(group, n1)));
        put(leader, "old");
    }

    @AfterEach
    void stop() {
        started.forEach(FileReplicationNode::close);
    }

    private FileReplicationNode.Builder settings(RaftPeer self, String disk) {
        return FileReplicationNode.newBuilder()
                .setPeer(self)
                .setGroup(RaftGroup.valueOf(group))
                .setAddresses(self.equals(n1) ? List.of(n1) : List.of(n1, self))
                .setStorageRoot(directory.resolve(disk + "/files"))
                .setRaftDirectory(directory.resolve(disk + "/raft"))
                .setSecrets(ClusterSecrets.of("test", SECRET));
    }

    private FileReplicationNode start(FileReplicationNode.Builder settings) throws IOException {
        FileReplicationNode node = settings.build();
        started.add(node);
        node.start();
        return node;
    }

    private void put(FileReplicationNode node, String path) throws Exception {
        Path source = Files.writeString(directory.resolve("source"), path);
        node.files().putAsync(FilePath.of(path), source, Attributes.NONE).get(LIMIT.toSeconds(), TimeUnit.SECONDS);
    }

    private void awaitFile(String disk, String path) {
        await().atMost(LIMIT).until(() -> Files.exists(directory.resolve(disk + "/files/" + path)));
    }

    private static void awaitProblem(FileReplicationNode node, String part) {
        await().atMost(LIMIT)
                .untilAsserted(() -> assertThat(node.group().members().here().problems())
                        .anyMatch(problem -> problem.contains(part)));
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
        RaftPeer l1 = listener(voter("l1"));
        try (FileReplicationNode joined = start(settings(l1, "l1").setJoining(true))) {
            awaitRole(joined, NodeStatus.Role.LISTENER);
            put(joined, "through-a-listener");
            awaitFile("n1", "through-a-listener");
        }
        put(leader, "new");

        RaftPeer l2 = voter("l2");
        awaitProblem(start(settings(listener(l2), "l2")), "This listener is in no group");
        assertThatThrownBy(() -> leader.group().changeMembers().add(l2, LIMIT))
                .hasMessageContaining("was started as a listener");
        // Without ListenerFix, the leader would wait for l1 here.
        assertThat(leader.group().changeMembers().add(listener(l2), LIMIT)).containsExactly(n1);
        awaitFile("l2", "new");

        // The second time, the leader believes that l1 has every entry, and nobody writes.
        for (String disk : List.of("second-disk", "third-disk")) {
            try (FileReplicationNode back = start(settings(l1, disk).setJoining(true))) {
                awaitRole(back, NodeStatus.Role.LISTENER);
                awaitFile(disk, "new");
            }
        }
    }

    @Test
    void aMemberChangesItsRoleByLeavingAndJoiningWithItsLog() throws Exception {
        RaftPeer n2 = voter("n2");
        try (FileReplicationNode joined = start(settings(listener(n2), "n2").setJoining(true))) {
            awaitRole(joined, NodeStatus.Role.LISTENER);
        }
        try (FileReplicationNode unchanged = start(settings(n2, "n2"))) {
            awaitProblem(unchanged, "This node stays a listener");
            leader.group().changeMembers().remove(n2.getId(), LIMIT);
            awaitProblem(unchanged, "it was removed from the group");
        }
        try (FileReplicationNode promoted = start(settings(n2, "n2").setJoining(true))) {
            awaitRole(promoted, NodeStatus.Role.FOLLOWER);
            leader.group().changeMembers().remove(n2.getId(), LIMIT);
        }
        put(leader, "new");

        // Ratis starts this server as a follower, because its log has it as a voter.
        try (FileReplicationNode demoted = start(settings(listener(n2), "n2").setJoining(true))) {
            awaitRole(demoted, NodeStatus.Role.LISTENER);
            awaitFile("n2", "new");
        }

        // On a new disk, the node replays the configurations in which it was a voter.
        try (FileReplicationNode wiped =
                start(settings(listener(n2), "new-disk").setJoining(true))) {
            awaitRole(wiped, NodeStatus.Role.LISTENER);
            awaitFile("new-disk", "new");
        }

        // A restart during that replay finds a log without a record.
        leader.close();
        Files.deleteIfExists(directory.resolve("new-disk/files/.filereplication/log-position"));
        Participation restarted =
                start(settings(listener(n2), "new-disk")).group().parts().raft.participation;
        await().atMost(LIMIT).until(() -> restarted.standing().is(Standing.Kind.RECOVERING));
    }
}
