package io.filereplication.workaround;

import static io.filereplication.workaround.PlayedPeers.TIMEOUT;
import static io.filereplication.workaround.PlayedPeers.entry;
import static io.filereplication.workaround.PlayedPeers.replyTo;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.grpc.server.GrpcServicesImpl;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.ProtoUtils;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A server restarts during a change of an application's group. {@code InterruptedChangeTest} covers file groups. */
@Tag("slow")
class StartingVoterFixTest {
    private final PlayedPeers played = new PlayedPeers();
    private final List<RaftPeer> all = played.peers;
    private final List<RaftPeer> others = all.subList(1, 3);

    @BeforeEach
    void startWithoutMembers() throws Exception {
        played.startApplicationGroup(new BaseStateMachine(), List.of());
    }

    @AfterEach
    void stop() throws IOException {
        CodeInjectionForTesting.remove(GrpcServicesImpl.GRPC_SEND_SERVER_REQUEST);
        played.close();
    }

    @Test
    void aServerThatIsBeingAddedVotes() throws Exception {
        restartWith(entry(1, 0, others), joint(1, others, all));

        assertThat(votesFor(entry(1, 2, all))).isTrue();
    }

    @Test
    void aServerThatHasMissedItsAdditionVotesAndCampaignsOnceItIsAVoter() throws Exception {
        LogEntryProto first = entry(1, 0, others);
        LogEntryProto addition = joint(1, others, all);
        restartWith(first);

        assertThat(votesFor(addition)).isTrue();
        played.awaitElectionTimeout();
        assertThat(played.division().getInfo().isAlive()).isTrue();

        CompletableFuture<Void> voteRequest = new CompletableFuture<>();
        CodeInjectionForTesting.put(GrpcServicesImpl.GRPC_SEND_SERVER_REQUEST, (_, _, _) -> voteRequest.complete(null));
        await().atMost(TIMEOUT)
                .ignoreExceptions()
                .until(() -> played.append(2, -1, first, addition) == AppendResult.SUCCESS);
        assertThat(voteRequest).succeedsWithin(TIMEOUT);
    }

    @Test
    void aServerThatIsBeingRemovedVotesAndKeepsItsGroupOpen() throws Exception {
        LogEntryProto removal = joint(1, all, others);
        restartWith(entry(1, 0, all), removal);

        assertThat(votesFor(removal)).isTrue();
        played.awaitElectionTimeout();

        assertThat(played.division().getInfo().isAlive()).isTrue();
    }

    @Test
    void aRemovedServerIgnoresACandidateThatHasMissedTheRemoval() throws Exception {
        LogEntryProto first = entry(1, 0, all);
        restartWith(first, entry(1, 1, others));

        assertThatThrownBy(() -> votesFor(first)).hasMessageContaining("STARTING");
    }

    /** It may have lost its disk, with a vote and with entries that it has confirmed. */
    @Test
    void aServerWithAnEmptyLogDoesNotVote() {
        assertThatThrownBy(() -> votesFor(entry(1, 0, all))).hasMessageContaining("STARTING");
    }

    /** The beginning of the log may list a former server with the same id, and the candidate may be as outdated. */
    @Test
    void aServerThatIsBeingFilledIgnoresACandidateThatLacksCommittedEntries() throws Exception {
        LogEntryProto first = entry(1, 0, all);
        assertThat(played.stage(2, 7, first)).isEqualTo(AppendResult.SUCCESS);

        for (LogEntryProto outdated : List.of(first, entry(1, 9, all), entry(2, 6, all))) {
            assertThatThrownBy(() -> replyTo(played.requestVote(3, outdated))).hasMessageContaining("STARTING");
        }
    }

    /** The leader has sent the joint entry to an old voter, and has failed before it could start the new one. */
    @Test
    void aServerThatIsBeingFilledVotesForACandidateThatHasItsAddition() throws Exception {
        assertThat(played.stage(1, 0, entry(1, 0, others))).isEqualTo(AppendResult.SUCCESS);

        assertThat(votesFor(joint(1, others, all))).isTrue();
    }

    private static LogEntryProto joint(long index, List<RaftPeer> oldVoters, List<RaftPeer> newVoters) {
        LogEntryProto.Builder entry = entry(1, index, newVoters).toBuilder();
        entry.getConfigurationEntryBuilder().addAllOldPeers(ProtoUtils.toRaftPeerProtos(oldVoters));
        return entry.build();
    }

    private void restartWith(LogEntryProto... log) throws Exception {
        assertThat(played.append(1, -1, null, log)).isEqualTo(AppendResult.SUCCESS);
        played.setElectionTimeout("300ms");
        played.restartApplicationGroup(new BaseStateMachine());
        assertThat(played.division().getInfo().getLifeCycleState()).isEqualTo(LifeCycle.State.STARTING);
    }

    private boolean votesFor(LogEntryProto last) throws Exception {
        return replyTo(played.requestVote(2, last)).getServerReply().getSuccess();
    }
}
