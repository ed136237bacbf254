package io.filereplication.plugin;

import static io.filereplication.plugin.LocalCluster.copyTree;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.disk.Trees;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Three real nodes, of which n3 starts with a directory that is older than it was, or after its removal. */
@Tag("slow")
class RolledBackNodeTest {
    private static final Duration LIMIT = Duration.ofSeconds(90);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(LIMIT);

    private final Path directory = cluster.directory();
    private final EmbeddedMember n1 = cluster.member("n1");
    private final EmbeddedMember n2 = cluster.member("n2");
    private final EmbeddedMember n3 = cluster.member("n3");
    private final String raft = "n3/raft/" + cluster.id().getUuid();

    @BeforeEach
    void putAFile() throws Exception {
        start(n1, n2, n3);
        put(n1, "a");
        awaitFile("a");
    }

    private FileReplicationNode.Builder settings(EmbeddedMember member) throws IOException {
        RaftProperties properties = EmbeddedMember.withoutTls();
        properties.set("raft.server.rpc.first-election.timeout.min", "300ms");
        properties.set("raft.server.rpc.first-election.timeout.max", "900ms");
        properties.set("raft.server.rpc.timeout.min", "1s");
        properties.set("raft.server.rpc.timeout.max", "2s");
        properties.set("raft.server.leaderelection.leader.step-down.wait-time", "1s");
        return member.nodeBuilder(cluster.group(n1, n2, n3)).setProperties(properties);
    }

    private void start(EmbeddedMember... members) throws IOException {
        for (EmbeddedMember member : members) {
            cluster.start(settings(member));
        }
    }

    private void put(EmbeddedMember member, String path) throws Exception {
        cluster.putNow(cluster.node(member), path);
    }

    private void awaitFile(String path) {
        await().atMost(LIMIT)
                .until(() -> cluster.nodes().stream()
                        .allMatch(node -> node.files().get(FilePath.of(path)) != null
                                && node.group().fullyCaughtUp()));
    }

    private List<String> problems(EmbeddedMember member) {
        return cluster.node(member).group().members().here().problems();
    }

    private void delete(String part) throws IOException {
        assertThat(directory.resolve(part)).exists();
        Trees.delete(directory.resolve(part));
    }

    /** Stops n3, copies its directories, and starts it again. */
    private void copyThird() throws IOException {
        cluster.stop(n3);
        copyTree(directory.resolve("n3"), directory.resolve("copy-n3"));
        start(n3);
    }

    private void restore(String part) throws IOException {
        delete(part);
        Files.move(directory.resolve("copy-" + part), directory.resolve(part));
    }

    /** Only n1 and n3 have b. With n3's vote, n2 would lead without it. */
    @ParameterizedTest
    @ValueSource(strings = {"segments", "raft-meta", "directory", "directory and record"})
    void aNodeWithADamagedDirectoryNeitherGrantsNorGetsVotesUntilItHasCaughtUp(String damage) throws Exception {
        cluster.stop(n2);
        copyThird();
        put(n3, "b");
        awaitFile("b");
        cluster.stop(n1, n3);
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
            delete("n3/data/files/.filereplication/log-position");
        }

        start(n2, n3);

        cluster.awaitProblem(cluster.node(n3), "The Raft directory is older than it was");
        cluster.awaitRejectedVote(n2, n3, "n3 does not vote");
        cluster.awaitRejectedVote(n3, n2, "n3 must not lead");
        start(n1);
        if (damage.endsWith("record")) {
            // Without the record, n1 may prove that a whole start is missing. Then n3 needs a new id.
            cluster.stop(n3);
        }
        awaitFile("b");
        await().atMost(LIMIT)
                .until(() -> cluster.node(n3) == null || problems(n3).isEmpty());
    }

    @Test
    void aRaftDirectoryThatCannotBeLoadedFailsTheStartWithAnIoException() throws Exception {
        cluster.stop(n3);
        Files.writeString(directory.resolve(raft + "/current/log_inprogress_0"), "this is no segment of a log");

        assertThatThrownBy(() -> start(n3)).isInstanceOf(IOException.class).hasMessageContaining("log_inprogress_0");
    }

    /** The leader still believes that n3 has all entries. */
    @Test
    void aDamagedNodeCatchesUpWithARunningGroupAndVotesAgain() throws Exception {
        copyThird();
        put(n3, "b");
        cluster.stop(n3);
        restore(raft);
        put(n1, "c");

        start(n3);

        awaitFile("c");
        cluster.stop(n1);
        put(n3, "d");
    }

    @Test
    void theMembersNoticeAMachineThatWasRolledBackPastItsLastStart() throws Exception {
        copyThird();
        put(n3, "b");
        awaitFile("b");
        cluster.stop(n3);
        restore("n3");

        start(n3);

        await().atMost(LIMIT).until(() -> cluster.node(n3).refused().isPresent());
        assertThat(cluster.node(n3).refused().get().canJoin()).isFalse();
        cluster.awaitRejectedVote(n1, n3, "must not vote again");

        cluster.stop(n1, n2, n3);
        start(n3);
        await("without a witness")
                .atMost(LIMIT)
                .until(() -> cluster.node(n3).refused().isPresent());
    }

    /** Without raft-meta.conf, and after a purge, Ratis believes the settings, in which a founder is the only voter. */
    @Test
    void aNodeThatLostItsListOfMembersDoesNotLeadAlone() throws Exception {
        cluster.stop(n3);
        delete(raft + "/current/raft-meta.conf");
        for (String name :
                directory.resolve(raft + "/current").toFile().list((parent, file) -> file.startsWith("log_"))) {
            delete(raft + "/current/" + name);
        }

        cluster.start(settings(n3).setGroup(cluster.group(n3)));

        await().atMost(LIMIT).until(() -> cluster.node(n3).refused().isPresent());
        assertThat(cluster.node(n3).refused().orElseThrow().sentence()).contains("raft-meta.conf");
    }

    /** Otherwise the next purge would take the list away, long after the damage. */
    @Test
    void aLostListOfMembersIsRestoredFromTheLog() throws Exception {
        cluster.stop(n3);
        Path file = directory.resolve(raft + "/current/raft-meta.conf");
        Files.delete(file);

        start(n3);

        // Each election writes a new list.
        Path ofFirst = directory.resolve("n1/raft/" + cluster.id().getUuid() + "/current/raft-meta.conf");
        await().atMost(LIMIT).untilAsserted(() -> assertThat(file).hasSameBinaryContentAs(ofFirst));
    }

    /** Ratis empties the file if it applies a configuration on a full disk. */
    @Test
    void aListOfMembersThatIsEmptiedWhileTheNodeRunsIsRestoredEvenAfterAPurge() throws Exception {
        // Another node must lead, so that the next stop causes no election with a new list.
        cluster.stop(n3);
        put(n1, "b");
        start(n3);
        awaitFile("b");
        cluster.stop(n3);
        for (String name :
                directory.resolve(raft + "/current").toFile().list((parent, file) -> file.startsWith("log_"))) {
            delete(raft + "/current/" + name);
        }
        start(n3);
        put(n3, "c");
        Path file = directory.resolve(raft + "/current/raft-meta.conf");

        Files.write(file, new byte[0]);

        await().atMost(LIMIT)
                .untilAsserted(() -> assertThat(LogEntryProto.parseFrom(Files.readAllBytes(file))
                                .getConfigurationEntry()
                                .getPeersList())
                        .hasSize(3));
    }

    /** Each node may have voted in a few terms that it has not recorded. */
    @Test
    void nodesWhoseTermsWereEmptiedVoteAgainInMuchLaterTerms() throws Exception {
        long term = cluster.node(n1).group().members().here().term();
        cluster.stop(n1, n2, n3);
        for (EmbeddedMember member : List.of(n1, n2, n3)) {
            Files.write(member.raft().resolve(cluster.id().getUuid() + "/current/raft-meta"), new byte[0]);
        }

        start(n1, n2, n3);

        put(n1, "b");
        awaitFile("a");
        assertThat(cluster.node(n1).group().members().here().term()).isGreaterThan(term + 900);
    }

    /** n2 has not seen n3's last start, so nobody can tell in time. */
    @Test
    void membersReportLogsThatHaveDiverged() throws Exception {
        await().atMost(LIMIT).until(() -> cluster.node(n2).group().manifest().session(NodeId.of("n3")) != null);
        cluster.stop(n2);
        copyThird();
        put(n1, "b");
        put(n1, "bb");
        cluster.stop(n1, n3);
        restore("n3");
        start(n2, n3);
        put(n2, "c");

        start(n1);

        cluster.awaitProblem(cluster.node(n1), "have diverged");
        cluster.awaitProblem(cluster.node(n2), "n1 have diverged");
        assertThat(directory.resolve("n1/data/files/b")).hasContent("b");
    }

    @Test
    void aRemovedMemberSaysSoAndJoinsAgainOnlyIfItMay() throws Exception {
        cluster.stop(n3);
        cluster.node(n1).group().changeMembers().remove(n3.id(), LIMIT);
        put(n1, "b");

        start(n3);
        cluster.awaitProblem(cluster.node(n3), "it was removed from the group");
        assertThat(problems(n3)).noneMatch(problem -> problem.contains("No leader"));
        cluster.stop(n3);

        cluster.start(settings(n3).setJoining(true));
        awaitFile("b");
        await().atMost(LIMIT).until(() -> !Files.exists(directory.resolve("n3/raft/joining")));
        assertThat(cluster.node(n3).group().members().here().members()).hasSize(3);
    }

    @Test
    void aJoiningNodeWhoseGroupRatisHasClosedRequestsARestart() throws Exception {
        cluster.stop(n3);
        cluster.node(n1).group().changeMembers().remove(n3.id(), LIMIT);
        cluster.stop(n1);
        cluster.stop(n2);
        Files.createFile(directory.resolve("n3/raft/joining"));
        cluster.start(settings(n3).setJoining(true));
        cluster.awaitProblem(cluster.node(n3), "waits until the group adds it");

        FileReplicationNode joining = cluster.node(n3);
        joining.server().getDivision(joining.group().id()).close();

        cluster.awaitProblem(cluster.node(n3), "Restart this node, and it continues to join");
        assertThat(joining.group().raftProblem().orElseThrow().needsRestart()).isTrue();
    }
}
