package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Three real nodes, of which n3 starts with a directory that is older than it was, or after its removal. */
@Tag("slow")
class RolledBackNodeTest {
    private static final Duration LIMIT = Duration.ofSeconds(90);

    @TempDir
    Path directory;

    private final List<RaftPeer> peers = Stream.of("n1", "n2", "n3")
            .map(id -> RaftPeer.newBuilder()
                    .setId(id)
                    .setAddress("127.0.0.1:" + FreePorts.next())
                    .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                    .build())
            .toList();
    private final RaftGroupId group = RaftGroupId.randomId();
    private final String raft = "3/raft/" + group.getUuid();
    private final Map<Integer, FileReplicationNode> nodes = new TreeMap<>();

    @BeforeEach
    void putAFile() throws Exception {
        start(1, 2, 3);
        put(1, "a");
        awaitFile("a");
    }

    @AfterEach
    void stopAll() {
        nodes.values().parallelStream().forEach(FileReplicationNode::close);
    }

    private FileReplicationNode.Builder settings(int number) {
        RaftProperties properties = new RaftProperties();
        properties.set("raft.server.rpc.first-election.timeout.min", "300ms");
        properties.set("raft.server.rpc.first-election.timeout.max", "900ms");
        properties.set("raft.server.rpc.timeout.min", "1s");
        properties.set("raft.server.rpc.timeout.max", "2s");
        properties.set("raft.server.leaderelection.leader.step-down.wait-time", "1s");
        return FileReplicationNode.newBuilder()
                .setPeer(peers.get(number - 1))
                .setGroup(RaftGroup.valueOf(group, peers))
                .setStorageRoot(directory.resolve(number + "/files"))
                .setRaftDirectory(directory.resolve(number + "/raft"))
                .setProperties(properties)
                .setSecrets(ClusterSecrets.of(
                        "test", "a secret of more than thirty-two bytes".getBytes(StandardCharsets.UTF_8)));
    }

    private void start(int... numbers) throws IOException {
        for (int number : numbers) {
            start(number, settings(number));
        }
    }

    private void start(int number, FileReplicationNode.Builder settings) throws IOException {
        nodes.put(number, settings.build());
        nodes.get(number).start();
    }

    private void stop(int... numbers) {
        for (int number : numbers) {
            nodes.remove(number).close();
        }
    }

    private void put(int number, String path) throws Exception {
        Path source = Files.writeString(directory.resolve("source"), path);
        nodes.get(number)
                .files()
                .putAsync(FilePath.of(path), source, Attributes.NONE)
                .get(LIMIT.toSeconds(), TimeUnit.SECONDS);
    }

    private void awaitFile(String path) {
        await().atMost(LIMIT)
                .until(() -> nodes.values().stream()
                        .allMatch(node -> node.files().get(FilePath.of(path)) != null
                                && node.group().fullyCaughtUp()));
    }

    private List<String> problems(int number) {
        return nodes.get(number).group().members().here().problems();
    }

    private void awaitProblem(int number, String part) {
        await().atMost(LIMIT)
                .untilAsserted(() -> assertThat(problems(number)).anyMatch(problem -> problem.contains(part)));
    }

    private void awaitRejectedVote(int from, int to, String reason) {
        RequestVoteRequestProto request = RequestVoteRequestProto.newBuilder()
                .setServerRequest(RaftRpcRequestProto.newBuilder()
                        .setRaftGroupId(RaftGroupIdProto.newBuilder().setId(group.toByteString()))
                        .setRequestorId(peers.get(from - 1).getId().toByteString())
                        .setReplyId(peers.get(to - 1).getId().toByteString()))
                .setPreVote(true)
                .build();
        await().atMost(LIMIT)
                .untilAsserted(() -> assertThatThrownBy(
                                () -> nodes.get(from).server().getServerRpc().requestVote(request))
                        .hasStackTraceContaining(reason));
    }

    private void delete(String part) throws IOException {
        try (Stream<Path> files = Files.walk(directory.resolve(part))) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        }
    }

    /** Stops n3, copies its directories, and starts it again. */
    private void copyThird() throws IOException {
        stop(3);
        Path from = directory.resolve("3");
        try (Stream<Path> files = Files.walk(from)) {
            for (Path file : files.toList()) {
                Files.copy(
                        file,
                        directory.resolve("copy3").resolve(from.relativize(file)),
                        StandardCopyOption.COPY_ATTRIBUTES);
            }
        }
        start(3);
    }

    private void restore(String part) throws IOException {
        delete(part);
        Files.move(directory.resolve("copy" + part), directory.resolve(part));
    }

    /** Only n1 and n3 have b. With n3's vote, n2 would lead without it. */
    @ParameterizedTest
    @ValueSource(strings = {"segments", "raft-meta", "directory", "directory and record"})
    void aNodeWithADamagedDirectoryNeitherGrantsNorGetsVotesUntilItHasCaughtUp(String damage) throws Exception {
        stop(2);
        copyThird();
        put(3, "b");
        awaitFile("b");
        stop(1, 3);
        switch (damage) {
            case "segments" -> {
                // As after a kill, which writes no snapshot.
                restore(raft + "/sm");
                for (String name :
                        directory.resolve(raft + "/current").toFile().list((parent, file) -> file.startsWith("log_"))) {
                    delete(raft + "/current/" + name);
                }
            }
            case "raft-meta" -> delete(raft + "/current/raft-meta");
            default -> restore(raft);
        }
        if (damage.endsWith("record")) {
            // As after an upgrade: only the journal knows of b.
            delete("3/files/.filereplication/log-position");
        }

        start(2, 3);

        awaitProblem(3, "The Raft directory is older than it was");
        awaitRejectedVote(2, 3, "n3 does not vote");
        awaitRejectedVote(3, 2, "n3 must not lead");
        start(1);
        if (damage.endsWith("record")) {
            // Without the record, n1 may prove that a whole start is missing. Then n3 needs a new id.
            stop(3);
        }
        awaitFile("b");
        await().atMost(LIMIT).until(() -> !nodes.containsKey(3) || problems(3).isEmpty());
    }

    @Test
    void aRaftDirectoryThatCannotBeLoadedFailsTheStartWithAnIoException() throws Exception {
        stop(3);
        Files.writeString(directory.resolve(raft + "/current/log_inprogress_0"), "this is no segment of a log");

        assertThatThrownBy(() -> start(3)).isInstanceOf(IOException.class).hasMessageContaining("log_inprogress_0");
    }

    /** The leader still believes that n3 has all entries. */
    @Test
    void aDamagedNodeCatchesUpWithARunningGroupAndVotesAgain() throws Exception {
        copyThird();
        put(3, "b");
        stop(3);
        restore(raft);
        put(1, "c");

        start(3);

        awaitFile("c");
        stop(1);
        put(3, "d");
    }

    @Test
    void theMembersNoticeAMachineThatWasRolledBackPastItsLastStart() throws Exception {
        copyThird();
        put(3, "b");
        awaitFile("b");
        stop(3);
        restore("3");

        start(3);

        await().atMost(LIMIT).until(() -> nodes.get(3).refused().isPresent());
        assertThat(nodes.get(3).refused().get().canJoin()).isFalse();
        awaitRejectedVote(1, 3, "must not vote again");

        stop(1, 2, 3);
        start(3);
        await("without a witness")
                .atMost(LIMIT)
                .until(() -> nodes.get(3).refused().isPresent());
    }

    /** Without raft-meta.conf, and after a purge, Ratis believes the settings, in which a founder is the only voter. */
    @Test
    void aNodeThatLostItsListOfMembersDoesNotLeadAlone() throws Exception {
        stop(3);
        delete(raft + "/current/raft-meta.conf");
        for (String name :
                directory.resolve(raft + "/current").toFile().list((parent, file) -> file.startsWith("log_"))) {
            delete(raft + "/current/" + name);
        }

        start(3, settings(3).setGroup(RaftGroup.valueOf(group, peers.get(2))));

        await().atMost(LIMIT).until(() -> nodes.get(3).refused().isPresent());
        assertThat(nodes.get(3).refusal()).get().asString().contains("raft-meta.conf");
    }

    /** Otherwise the next purge would take the list away, long after the damage. */
    @Test
    void aLostListOfMembersIsRestoredFromTheLog() throws Exception {
        stop(3);
        Path file = directory.resolve(raft + "/current/raft-meta.conf");
        Files.delete(file);

        start(3);

        // Each election writes a new list.
        Path ofFirst = directory.resolve("1/raft/" + group.getUuid() + "/current/raft-meta.conf");
        await().atMost(LIMIT).untilAsserted(() -> assertThat(file).hasSameBinaryContentAs(ofFirst));
    }

    /** n2 has not seen n3's last start, so nobody can tell in time. */
    @Test
    void membersReportLogsThatHaveDiverged() throws Exception {
        await().atMost(LIMIT).until(() -> nodes.get(2).group().manifest().session(NodeId.of("n3")) != null);
        stop(2);
        copyThird();
        put(1, "b");
        put(1, "bb");
        stop(1, 3);
        restore("3");
        start(2, 3);
        put(2, "c");

        start(1);

        awaitProblem(1, "have diverged");
        awaitProblem(2, "n1 have diverged");
        assertThat(directory.resolve("1/files/b")).hasContent("b");
    }

    @Test
    void aRemovedMemberSaysSoAndJoinsAgainOnlyIfItMay() throws Exception {
        stop(3);
        nodes.get(1).group().changeMembers().remove(peers.get(2).getId(), LIMIT);
        put(1, "b");

        start(3);
        awaitProblem(3, "it was removed from the group");
        assertThat(problems(3)).noneMatch(problem -> problem.contains("No leader"));
        stop(3);

        start(3, settings(3).setJoining(true));
        awaitFile("b");
        await().atMost(LIMIT).until(() -> !Files.exists(directory.resolve("3/raft/joining")));
        assertThat(nodes.get(3).group().members().here().members()).hasSize(3);
    }

    @Test
    void aJoiningNodeWhoseGroupRatisHasClosedRequestsARestart() throws Exception {
        stop(3);
        nodes.get(1).group().changeMembers().remove(peers.get(2).getId(), LIMIT);
        stop(1);
        stop(2);
        Files.createFile(directory.resolve("3/raft/joining"));
        start(3, settings(3).setJoining(true));
        awaitProblem(3, "waits until the group adds it");

        FileReplicationNode joining = nodes.get(3);
        joining.server().getDivision(joining.group().id()).close();

        awaitProblem(3, "Restart this node, and it continues to join");
        assertThat(joining.group().raftProblem().orElseThrow().needsRestart()).isTrue();
    }
}
