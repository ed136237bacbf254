package io.filereplication.rpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.NodeId;
import io.filereplication.status.proto.StatusProtocol.PollReplyProto;
import io.filereplication.write.Writer;
import java.io.IOException;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientAsynchronousProtocol;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.protocol.exceptions.ServerNotReadyException;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** Which member gets a request, and how its failure is described. */
final class GroupClientTest {
    private static final NodeId SELF = NodeId.of("n1");
    private static final NodeId OTHER = NodeId.of("n2");
    private static final RaftPeer FIRST = peer("n1", "127.0.0.1:1");
    private static final RaftPeer SECOND = peer("n2", "127.0.0.1:2");
    private static final RaftGroupId GROUP = RaftGroupId.randomId();

    private final Receiver remote = new Receiver();
    private final Deque<Exception> failures = new ArrayDeque<>();
    private Collection<RaftPeer> members = List.of(FIRST);
    private volatile @Nullable RaftPeerId leader = FIRST.getId();
    /** Proposals to this member get no reply. */
    private @Nullable RaftPeerId frozen;

    private @Nullable RaftClientAsynchronousProtocol ownServer;
    private long nanos;
    private final List<String> addresses = new ArrayList<>();
    private final CompletableFuture<PollReplyProto> pollReply = new CompletableFuture<>();
    private final MemberPolls polls = new MemberPolls(SELF, (peer, poll) -> pollReply, () -> nanos);
    private final GroupClient group = new GroupClient(
            SELF, GROUP, () -> members, this::send, polls, address -> Optional.empty(), Runnable::run, () -> nanos);

    private static RaftPeer peer(String id, String address) {
        return RaftPeer.newBuilder().setId(id).setAddress(address).build();
    }

    /** The leader changes when a frozen one has its request. */
    private CompletableFuture<RaftClientReply> send(RaftPeer peer, RaftClientRequest request) {
        if (peer.getId().equals(frozen)) {
            leader = SECOND.getId();
            return new CompletableFuture<>();
        }
        addresses.add(peer.getAddress());
        return remote.sendTo(request);
    }

    private ByteString propose(ByteString entry) throws IOException {
        return group.log(() -> leader, () -> ownServer).propose(entry);
    }

    private void propose() {
        try {
            assertThat(propose(ByteString.copyFromUtf8("entry")).toStringUtf8()).isEqualTo("reply to entry");
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void aMemberThatDoesNotKnowSharedPollsGetsTheRequestOfTheGroup() {
        members = List.of(FIRST, SECOND);
        polls.add(GROUP, (requester, request) -> Optional.empty());
        pollReply.completeExceptionally(new IOException(Status.UNIMPLEMENTED.asRuntimeException()));

        assertThat(group.poll(OTHER, ByteString.copyFromUtf8("poll")).join().toStringUtf8())
                .isEqualTo("reply to poll");
    }

    @Test
    void aSilentMemberGetsOnlyTheSharedPoll() {
        members = List.of(FIRST, SECOND);
        polls.add(GROUP, (requester, request) -> Optional.empty());
        pollReply.completeExceptionally(new TimeoutIOException("no reply"));

        assertThat(group.poll(OTHER, ByteString.copyFromUtf8("poll"))).isCompletedExceptionally();
        assertThat(remote.asked).isEmpty();
    }

    @Test
    void aRequestGoesToThePresentAddress() {
        propose();
        members = List.of(peer("n1", "127.0.0.1:3"));
        propose();

        assertThat(addresses).containsExactly("127.0.0.1:1", "127.0.0.1:3");
    }

    @Test
    void aProposalLeavesAFrozenLeaderAsSoonAsAnotherIsKnown() {
        members = List.of(FIRST, SECOND);
        frozen = FIRST.getId();

        propose();

        assertThat(remote.asked).extracting(RaftClientRequest::getServerId).containsExactly(SECOND.getId());
    }

    /** The leader's retry cache then appends the entry once. */
    @Test
    void aProposalIsRepeatedUnderOneCallId() {
        failures.add(new TimeoutIOException("slow"));
        failures.add(new GroupMismatchException("the group is not found"));

        propose();

        assertThat(remote.asked.stream().map(RaftClientRequest::getCallId).distinct())
                .hasSize(1);
        assertThat(remote.asked).hasSize(3);
    }

    @Test
    void aProposalThatTheLeaderRejectsIsNotRepeated() {
        failures.add(new StateMachineException("refused"));

        assertThatThrownBy(() -> propose(ByteString.EMPTY)).isInstanceOf(StateMachineException.class);

        assertThat(remote.asked).hasSize(1);
    }

    @Test
    void aLeaderProposesWithoutAConnectionUntilAnotherMemberLeads() {
        members = List.of(FIRST, SECOND);
        Receiver own = new Receiver();
        ownServer = own::sendTo;
        failures.add(new ServerNotReadyException("starting"));
        propose();
        assertThat(own.asked).hasSize(2);
        assertThat(remote.asked).isEmpty();

        ownServer = request -> {
            leader = SECOND.getId();
            return new CompletableFuture<>();
        };
        propose();
        assertThat(remote.asked).extracting(RaftClientRequest::getServerId).containsExactly(SECOND.getId());
    }

    @Test
    void aLocalReplyWithoutAMessageIsEmpty() throws IOException {
        ownServer = request -> CompletableFuture.completedFuture(
                RaftClientReply.newBuilder().setRequest(request).setSuccess().build());

        assertThat(propose(ByteString.EMPTY).size()).isZero();
    }

    @Test
    void aProposalWithoutALeaderEnds() {
        Writer.Log log = group.log(
                () -> {
                    nanos += Duration.ofSeconds(4).toNanos();
                    return null;
                },
                () -> null);

        assertThatThrownBy(() -> log.propose(ByteString.EMPTY)).hasMessageContaining("has no leader");
    }

    @Test
    void withoutMembersNothingIsSentAndTheReasonIsSaid() {
        members = List.of();
        assertThatThrownBy(() -> propose(ByteString.EMPTY))
                .hasMessageContaining("members")
                .hasMessageContaining("not known");
        members = List.of(FIRST);
        propose();
    }

    @Test
    void nothingIsSentAfterClosing() {
        propose();
        group.close();
        group.close();

        assertThatThrownBy(() -> propose(ByteString.EMPTY)).hasMessageContaining("closed");
    }

    // Questions to one member.

    private CompletableFuture<ByteString> ask() {
        members = List.of(FIRST, SECOND);
        return group.send(OTHER, ByteString.copyFromUtf8("question"));
    }

    @Test
    void aQuestionGoesToTheMemberThatIsAsked() {
        assertThat(ask().join().toStringUtf8()).isEqualTo("reply to question");

        RaftClientRequest request = remote.asked.get(0);
        assertThat(request.getServerId()).isEqualTo(SECOND.getId());
        assertThat(request.getRaftGroupId()).isEqualTo(GROUP);
        assertThat(request.getType().is(org.apache.ratis.proto.RaftProtos.RaftClientRequestProto.TypeCase.STALEREAD))
                .isTrue();
    }

    @Test
    void theOtherMembersAreThoseOfNowWithoutThisNode() {
        members = List.of(FIRST, SECOND);
        assertThat(group.others()).containsExactly(OTHER);
        members = List.of();
        assertThat(group.others()).isEmpty();
    }

    @Test
    void aMemberThatCannotBeReachedIsAskedOnce() {
        failures.add(new IOException("finishConnect(..) failed with error(-111): connection refused"));
        assertThatThrownBy(() -> ask().join()).hasMessageContaining("it cannot be reached: connection refused");
        assertThat(remote.asked).hasSize(1);
    }

    @Test
    void aMemberThatIsNotRunningYetIsDescribedInPlainWords() {
        failures.add(new ServerNotReadyException("n2@group-1 is not in [RUNNING]: current state is NEW"));

        assertThatThrownBy(() -> ask().join()).hasMessageContaining("it is starting or stopping");
    }

    @Test
    void aHostNameThatDoesNotResolveIsDescribedInPlainWords() {
        failures.add(new IOException("UNAVAILABLE", new UnknownHostException("n2")));

        assertThatThrownBy(() -> ask().join())
                .hasMessageContaining("it cannot be reached: its host name does not resolve (n2)");
    }

    /** The member answered, so the error must not say that it cannot be reached. */
    @Test
    void whatAMemberItselfRefusesIsSaidInItsWords() {
        failures.add(new StateMachineException("the member itself says no"));

        assertThatThrownBy(() -> ask().join()).hasRootCauseMessage("the member itself says no");
        assertThat(remote.asked).hasSize(1);
    }

    /** Fails with the next of {@link #failures}, or replies if there is none. */
    private final class Receiver {
        private final List<RaftClientRequest> asked = new ArrayList<>();

        private RaftClientReply reply(RaftClientRequest request, @Nullable Exception failure) {
            String message = request.getMessage().getContent().toStringUtf8();
            RaftClientReply.Builder reply = RaftClientReply.newBuilder().setRequest(request);
            return (failure instanceof StateMachineException refused
                            ? reply.setException(refused)
                            : reply.setSuccess().setMessage(Message.valueOf("reply to " + message)))
                    .build();
        }

        private CompletableFuture<RaftClientReply> sendTo(RaftClientRequest request) {
            asked.add(request);
            Exception failure = failures.poll();
            return failure == null || failure instanceof StateMachineException
                    ? CompletableFuture.completedFuture(reply(request, failure))
                    : CompletableFuture.failedFuture(failure);
        }
    }
}
