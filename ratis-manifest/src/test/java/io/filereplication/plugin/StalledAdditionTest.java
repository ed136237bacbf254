package io.filereplication.plugin;

import static io.filereplication.plugin.EmbeddedMember.peersOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.workaround.MetadataFix;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A node that replies to the leader, but takes no entries, neither stays outside nor keeps others outside. */
@Tag("slow")
class StalledAdditionTest {
    private static final Duration LIMIT = Duration.ofSeconds(50);
    /** The entry point of Ratis's log worker. */
    private static final String LOG_WRITER = "SegmentedRaftLogWorker.runWorker";

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(LIMIT);

    private final EmbeddedMember n1 = cluster.member("n1");
    private final EmbeddedMember n2 = cluster.member("n2");
    private final EmbeddedMember n3 = cluster.member("n3");
    private final RaftGroup all = cluster.group(n1, n2, n3);

    @Test
    void aNodeThatWasRemovedWhileItsDiskWasFullJoinsAgain() throws Exception {
        startNodes();
        cluster.stop(n3);
        cluster.node(n1).group().changeMembers().remove(n3.id(), LIMIT);
        emptyTerm(n3, cluster.id());

        cluster.start(n3.nodeBuilder(all).setJoining(true));

        assertJoinsInAHighTerm(cluster.node(n1).group());
        cluster.put(cluster.node(n3).group(), "later");
    }

    /** Ratis lets a node that knows of its removal reply to nothing but log entries. */
    @Test
    void aNodeThatHasSeenItsRemovalJoinsAsAListener() throws Exception {
        startNodes();
        cluster.node(n1).group().changeMembers().remove(n3.id(), LIMIT);
        cluster.stop(n3);
        emptyTerm(n3, cluster.id());

        cluster.start(n3.asListener()
                .nodeBuilder(cluster.group())
                .setAddresses(peersOf(n1, n2, n3))
                .setJoining(true));

        assertJoinsInAHighTerm(cluster.node(n1).group());
        assertThat(cluster.node(n1).group().parts().members().voters()).hasSize(2);
        cluster.put(cluster.node(n1).group(), "later");
        cluster.awaitFile(n3, "later");
    }

    @Test
    void theFileGroupBesideAnApplicationAddsSuchAServerAgain() throws Exception {
        for (EmbeddedMember member : List.of(n1, n2, n3)) {
            cluster.start(member.builder(all));
        }
        cluster.put(cluster.server(n3), "earlier");
        ReplicatedGroup files = cluster.server(n1).group(cluster.id());
        RaftGroupId fileGroup = files.parts().context.settings().group();
        List<FileReplicationServer> staying = List.of(cluster.server(n1), cluster.server(n2));
        cluster.stop(n3);
        cluster.setVoters(staying, peersOf(n1, n2));
        await().atMost(LIMIT).until(() -> files.parts().members().members().size() == 2);
        emptyTerm(n3, fileGroup);

        cluster.start(n3.builder(all));
        cluster.setVoters(staying, peersOf(n1, n2, n3));

        assertJoinsInAHighTerm(files);
        cluster.put(cluster.server(n3), "later");
    }

    @Test
    @Tag("long")
    void anAdditionWithoutProgressEndsAndIsReported() throws Exception {
        FileReplicationNode leader = cluster.start(n1.nodeBuilder(cluster.group(n1)));
        cluster.put(leader.group(), "earlier");
        long term = leader.group().members().here().term();
        CompletableFuture<Boolean> disk = new CompletableFuture<Boolean>().completeOnTimeout(true, 5, TimeUnit.MINUTES);
        CodeInjectionForTesting.put(
                LOG_WRITER, (self, other, arguments) -> n2.id().equals(self) && disk.join());
        try {
            cluster.start(n2.nodeBuilder(cluster.group()));
            cluster.start(n3.nodeBuilder(cluster.group()));
            assertThatThrownBy(() -> leader.group().changeMembers().add(n2.peer(), Duration.ofSeconds(10)))
                    .isInstanceOf(MemberChangeException.class);

            assertThat(leader.group().changeMembers().add(n3.peer(), LIMIT.multipliedBy(3)))
                    .containsExactlyInAnyOrderElementsOf(peersOf(n1, n3));

            assertThat(problems(leader))
                    .anyMatch(problem -> problem.code() == Problem.Code.MEMBER_BEHIND
                            && problem.sentence().startsWith("n2 was not added"));
            assertThat(leader.group().members().here().term()).isEqualTo(term);
        } finally {
            disk.complete(true);
            CodeInjectionForTesting.remove(LOG_WRITER);
        }
        leader.group().changeMembers().add(n2.peer(), LIMIT);
        await().atMost(LIMIT).until(() -> problems(leader).isEmpty());
    }

    @Test
    @Tag("long")
    void aNodeWhoseDownloadOfTheSnapshotOutlastsAnAttemptIsAdded() throws Exception {
        FileReplicationNode leader = startLeaderWithPurgedLog();
        FileReplicationNode added = cluster.start(n2.nodeBuilder(cluster.group()));
        // The snapshot takes about 80 s.
        added.limitIncoming(OptionalLong.of(55_000), OptionalLong.empty());

        assertThat(leader.group().changeMembers().add(n2.peer(), LIMIT.multipliedBy(4)))
                .containsExactlyInAnyOrderElementsOf(peersOf(n1, n2));

        await().atMost(LIMIT).until(() -> problems(leader).isEmpty());
    }

    /** The manifest has 4,800 empty files with a kilobyte of attributes each. */
    private FileReplicationNode startLeaderWithPurgedLog() throws Exception {
        RaftProperties properties = EmbeddedMember.withoutTls();
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, 10);
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("1KB"));
        RaftServerConfigKeys.Log.setPurgePreservationLogNum(properties, 1);
        FileReplicationNode leader =
                cluster.start(n1.nodeBuilder(cluster.group(n1)).setProperties(properties));
        Path empty = cluster.source("");
        for (int batch = 0; batch < 8; batch++) {
            try (FileChange change = leader.files().change()) {
                for (int i = 0; i < 600; i++) {
                    String value = "x".repeat(230) + batch + "/" + i;
                    Attributes attributes = Attributes.of(Map.of("a", value, "b", value, "c", value, "d", value));
                    change.put(FilePath.of(batch + "/" + i), empty, attributes);
                }
                change.commit();
            }
        }
        RaftLog log = leader.server().getDivision(cluster.id()).getRaftLog();
        long last = log.getLastCommittedIndex();
        await().atMost(LIMIT).pollInSameThread().until(() -> {
            cluster.putNow(leader, "filler" + log.getNextIndex());
            return log.getStartIndex() > last;
        });
        return leader;
    }

    private static List<Problem> problems(FileReplicationNode node) {
        return node.group().members().here().problemDetails();
    }

    private void startNodes() throws Exception {
        for (EmbeddedMember member : List.of(n1, n2, n3)) {
            cluster.start(member.nodeBuilder(all));
        }
        cluster.put(cluster.node(n3).group(), "earlier");
    }

    /** Leaves the file as a write of Ratis does on a full disk. The next start then skips a thousand terms. */
    private static void emptyTerm(EmbeddedMember member, RaftGroupId group) throws IOException {
        Files.write(member.raft().resolve(group.getUuid() + "/current/" + MetadataFix.FILE_NAME), new byte[0]);
    }

    private static void assertJoinsInAHighTerm(ReplicatedGroup member) {
        await().atMost(LIMIT).until(() -> member.parts().members().members().contains(NodeId.of("n3")));
        assertThat(member.members().here().term()).isGreaterThan(1_000);
    }
}
