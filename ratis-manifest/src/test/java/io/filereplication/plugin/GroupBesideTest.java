package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.plugin.GroupBeside.Decision;
import io.filereplication.plugin.GroupBeside.Reply;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogInfoProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.protocol.TermIndex;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The members with which n1 starts the file group. {@code ExistingProgramIT} has real servers. */
class GroupBesideTest {
    private static final RaftPeer N1 = RaftPeer.newBuilder().setId("n1").build();
    private static final RaftPeer N2 = RaftPeer.newBuilder().setId("n2").build();
    private static final RaftPeer N3 = RaftPeer.newBuilder().setId("n3").build();
    private static final Reply SILENT = new Reply.Silent("refused");

    private static Decision decide(Reply ofN2, Reply ofN3) {
        return GroupBeside.decide(N1.getId(), List.of(N1, N2, N3), Map.of(N2.getId(), ofN2, N3.getId(), ofN3));
    }

    @Test
    void theIdOfTheFileGroupNeverChanges() {
        assertThat(GroupBeside.idOf(RaftGroupId.valueOf(new UUID(1, 1))).getUuid())
                .hasToString("8b9bd708-666c-3b22-a43f-2726e1fe7062");
    }

    @Test
    void bootstrapsOnlyIfEveryVoterHasNoFileGroup() {
        assertThat(decide(new Reply.Absent(), new Reply.Absent())).isEqualTo(new Decision.Start(List.of(N1, N2, N3)));
        assertThat(decide(new Reply.Absent(), SILENT))
                .isInstanceOfSatisfying(
                        Decision.Wait.class, wait -> assertThat(wait.reason()).contains("n3", "refused"));
    }

    @Test
    void bootstrapsOnlyIfAMajorityHasThePlugin() {
        assertThat(decide(new Reply.Absent(), new Reply.WithoutPlugin())).isInstanceOf(Decision.Start.class);
        assertThat(decide(new Reply.WithoutPlugin(), new Reply.WithoutPlugin())).isInstanceOf(Decision.Wait.class);
    }

    @Test
    void takesPartInABootstrapThatListsIt() {
        assertThat(decide(new Reply.Bootstrapping(List.of(N1, N2)), new Reply.Absent()))
                .isEqualTo(new Decision.Start(List.of(N1, N2)));
        assertThat(decide(new Reply.Bootstrapping(List.of(N2, N3)), new Reply.Absent()))
                .isInstanceOf(Decision.Wait.class);
    }

    /** This node may have lost its disk, and the bootstrapping one may have missed the first leader. */
    @Test
    void takesPartInNoBootstrapWhileAVoterIsSilent() {
        assertThat(decide(new Reply.Bootstrapping(List.of(N1, N2, N3)), SILENT)).isInstanceOf(Decision.Wait.class);
    }

    /** A first leader that has reached nobody must not keep the others from voting. */
    @Test
    void aLogThatIsLongEnoughForAChangeCountsWithoutACommitIndex() {
        assertThat(GroupBeside.mayHaveCommits(logUpTo(2))).isTrue();
        assertThat(GroupBeside.mayHaveCommits(logUpTo(0))).isFalse();
    }

    private static LogInfoProto logUpTo(long index) {
        return LogInfoProto.newBuilder()
                .setLastEntry(TermIndex.valueOf(1, index).toProto())
                .build();
    }

    /** Two members that have lost their disks must not elect each other. */
    @Test
    void neverCampaignsOnceTheFileGroupHasCommittedAnEntry() {
        Reply bootstrapping = new Reply.Bootstrapping(List.of(N1, N2, N3));

        assertThat(decide(bootstrapping, new Reply.Established(List.of(N2, N3))))
                .isEqualTo(new Decision.Follow(List.of()));
        assertThat(decide(bootstrapping, new Reply.Established(List.of()))).isInstanceOf(Decision.Wait.class);
    }

    /** Later versions of Ratis would reject members other than those in a file of theirs (RATIS-2661). */
    @Test
    void aDirectoryWithoutALogKeepsItsVoteAndNoMembers(@TempDir Path raft) throws IOException {
        RaftGroupId id = RaftGroupId.randomId();
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.setStorageDir(properties, List.of(raft.toFile()));
        Path current = Files.createDirectories(raft.resolve(id.getUuid() + "/current"));
        Files.writeString(current.resolve("raft-meta"), "term=3\nvotedFor=n2\n");
        Files.writeString(current.resolve("raft-meta.bootstrap"), "n1 n2");

        GroupBeside.hideIfEmpty(id, properties);
        GroupBeside.unhide(id, properties);

        assertThat(current.toFile().list()).containsExactly("raft-meta");
    }

    /**
     * Without them, Ratis would close the group while a leader that has long missed this node pauses between its
     * retries.
     */
    @Test
    void aLateMemberStartsWithTheMembersOfTheFileGroup() {
        assertThat(decide(SILENT, new Reply.Established(List.of(N1, N2, N3))))
                .isEqualTo(new Decision.Follow(List.of(N1, N2, N3)));
    }
}
