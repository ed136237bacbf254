package io.filereplication.workaround;

import static io.filereplication.workaround.PlayedPeers.TIMEOUT;
import static io.filereplication.workaround.PlayedPeers.entry;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.grpc.server.GrpcServicesImpl;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.EnumSource;

/** A server joins a group, and has received the log up to the entry that makes it a voter. */
@Tag("slow")
@ParameterizedClass
@EnumSource(JoiningVoterFixTest.Group.class)
class JoiningVoterFixTest {
    enum Group {
        OF_FILES,
        OF_APPLICATION
    }

    @Parameter
    Group group;

    private final PlayedPeers played = new PlayedPeers();
    private final List<RaftPeer> others = played.peers.subList(1, 3);
    private final LogEntryProto first = entry(1, 0, others);
    private final LogEntryProto addition = entry(1, 1, played.peers);
    private RaftServer.Division division;

    @BeforeEach
    void startWithoutMembers() throws Exception {
        played.setElectionTimeout("300ms");
        switch (group) {
            case OF_FILES -> played.startJoiningFileGroup();
            case OF_APPLICATION -> played.startApplicationGroup(new BaseStateMachine(), List.of());
        }
        division = played.division();
        append(null, first);
    }

    @AfterEach
    void stop() throws IOException {
        CodeInjectionForTesting.remove(GrpcServicesImpl.GRPC_SEND_SERVER_REQUEST);
        played.close();
    }

    @Test
    void theGroupStaysOpenIfTheLeaderFallsSilentAndTheServerStillVotes() throws Exception {
        played.awaitElectionTimeout();

        assertThat(division.getInfo().isAlive()).isTrue();
        assertThat(played.votesFor(2, addition)).isTrue();
    }

    @Test
    void theServerCampaignsOnceItIsAVoter() throws IOException {
        played.awaitElectionTimeout();
        CompletableFuture<Void> voteRequest = new CompletableFuture<>();
        CodeInjectionForTesting.put(GrpcServicesImpl.GRPC_SEND_SERVER_REQUEST, (_, _, _) -> voteRequest.complete(null));

        append(first, addition);

        assertThat(voteRequest).succeedsWithin(TIMEOUT);
    }

    @Test
    void theGroupStaysOpenIfANewLeaderUndoesTheAddition() throws IOException {
        append(first, addition);

        append(first, entry(2, 1, others));
        played.awaitElectionTimeout();

        assertThat(division.getInfo().isAlive()).isTrue();
    }

    @Test
    void aRemovalAfterTheCommittedAdditionClosesTheGroup() throws Exception {
        append(first, addition);
        assertThat(played.append(1, 1, addition)).isEqualTo(AppendResult.SUCCESS);

        append(addition, entry(1, 2, others));

        await().atMost(TIMEOUT).until(() -> !division.getInfo().isAlive());
    }

    /** Repeats the request as a leader does, because a candidate may reject it. */
    private void append(@Nullable LogEntryProto previous, LogEntryProto entry) {
        await().atMost(TIMEOUT)
                .ignoreExceptions()
                .until(() -> played.append(entry.getTerm(), -1, previous, entry) == AppendResult.SUCCESS);
    }
}
