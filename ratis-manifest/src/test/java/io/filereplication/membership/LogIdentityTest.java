package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.status.MemberLog;
import io.filereplication.status.MemberLog.Commit;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.proto.StatusProtocol.CommitProto;
import io.filereplication.status.proto.StatusProtocol.NodeStatusProto;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** Tests from which senders a node accepts Raft RPCs. Each test supplies the sender's description of its log. */
final class LogIdentityTest {
    private static final UUID OURS = new UUID(1, 1);
    private static final UUID THEIRS = new UUID(2, 2);
    private static final NodeId OTHER = NodeId.of("n2");

    private final ManualScheduler time = new ManualScheduler();
    private final Deque<CompletableFuture<ByteString>> requests = new ArrayDeque<>();
    private final LogIdentity.Sender connection = new LogIdentity.Sender();
    private List<RaftPeer> members = List.of(peer("n1"), peer("n2"));
    private List<Commit> commits = List.of();
    private @Nullable UUID ownHistory = OURS;
    private @Nullable UUID expectedHistory;
    private @Nullable Supplier<Collection<RaftPeer>> queriedPeers;
    private final LogIdentity logIdentity = newLogIdentity(GroupKind.NODE);

    private LogIdentity newLogIdentity(GroupKind kind) {
        return new LogIdentity(
                NodeId.of("n1"),
                new LogIdentity.OwnLog() {
                    @Override
                    public @Nullable UUID history() {
                        return ownHistory;
                    }

                    @Override
                    public boolean accepts(MemberLog peer) {
                        return expectedHistory == null || !peer.hasOther(expectedHistory.toString());
                    }

                    @Override
                    public List<Commit> commits() {
                        return commits;
                    }

                    @Override
                    public void onReply(NodeId member, MemberLog reply) {}
                },
                () -> members,
                peers -> {
                    queriedPeers = peers;
                    return new RecordingTransport();
                },
                time,
                kind);
    }

    private final class RecordingTransport implements MemberTransport {
        @Override
        public Set<NodeId> others() {
            return Set.of(OTHER);
        }

        @Override
        public CompletableFuture<ByteString> send(NodeId member, ByteString request) {
            requests.add(new CompletableFuture<>());
            return requests.getLast();
        }
    }

    private static RaftPeer peer(String id) {
        return RaftPeer.newBuilder().setId(id).setAddress(id + ":1").build();
    }

    private CompletableFuture<Optional<String>> receiveRpc() {
        return rejection(logIdentity, connection, OTHER, null);
    }

    private static CompletableFuture<Optional<String>> rejection(
            LogIdentity identity, LogIdentity.Sender sender, NodeId from, @Nullable RaftPeer address) {
        return identity.identify(sender, from, address).thenApply(LogIdentity.Identity::rejection);
    }

    private void respond(NodeStatusProto.Builder response) {
        requests.remove().complete(response.setId("n2").build().toByteString());
    }

    private static NodeStatusProto.Builder history(UUID history) {
        return NodeStatusProto.newBuilder().setHistory(history.toString());
    }

    @Test
    void onlyTheFirstRpcWaitsForItsSenderToReportAMatchingHistory() {
        CompletableFuture<Optional<String>> first = receiveRpc();
        assertThat(first).isNotDone();

        respond(history(OURS));

        assertThat(first).isCompletedWithValue(Optional.empty());
        assertThat(receiveRpc()).isCompletedWithValue(Optional.empty());
        assertThat(requests).isEmpty();
        assertThat(logIdentity.problems()).isEmpty();
    }

    @Test
    void theSilenceOfAMemberBeginsAtTheFirstPollOrAtItsLastResponse() {
        time.advance(Duration.ofMinutes(5));
        assertThat(logIdentity.silence(OTHER)).as("nobody has asked it").isZero();

        for (int poll = 0; poll < 2; poll++) {
            logIdentity.pollAll(false);
            requests.remove().completeExceptionally(new IOException("down"));
            time.advance(Duration.ofSeconds(10));
        }
        assertThat(logIdentity.silence(OTHER)).hasSeconds(20);

        logIdentity.pollAll(false);
        respond(history(OURS));
        time.advance(Duration.ofSeconds(3));
        assertThat(logIdentity.silence(OTHER)).hasSeconds(3);
    }

    @Test
    void aLogWithoutAHistoryAcceptsOnlyTheExpectedOneAndQueriesARejectedSenderAgain() {
        ownHistory = null;
        expectedHistory = OURS;
        CompletableFuture<Optional<String>> ofEarlierGroup = receiveRpc();
        respond(history(THEIRS));
        CompletableFuture<Optional<String>> ofPresentGroup = receiveRpc();
        respond(history(OURS));

        assertThat(ofEarlierGroup).isCompletedWithValueMatching(Optional::isPresent);
        assertThat(ofPresentGroup).isCompletedWithValue(Optional.empty());
    }

    @Test
    void anRpcFromADifferentHistoryIsRejectedAndReportedAsSplitBrain() {
        CompletableFuture<Optional<String>> first = receiveRpc();
        respond(history(THEIRS));

        assertThat(first.join()).isPresent();
        assertThat(logIdentity.problems())
                .singleElement()
                .asString()
                .contains("n2")
                .endsWith("[split_brain]");
        assertThat(logIdentity.isOther(OTHER)).isTrue();
    }

    @Test
    void afterPollingStopsRpcsAreAcceptedOrRejectedByTheSendersLastResponse() {
        var unused = receiveRpc();
        respond(history(THEIRS));
        unused = receiveRpc();
        requests.remove().completeExceptionally(new IOException("closed"));

        logIdentity.stopPolling();

        assertThat(receiveRpc().join()).isPresent();
        assertThat(rejection(logIdentity, new LogIdentity.Sender(), NodeId.of("n3"), peer("n3")))
                .isCompletedWithValue(Optional.empty());
        assertThat(requests).isEmpty();
    }

    /** The connection of the heartbeats can be idle from before the group's first entry until the plugin closes. */
    @Test
    void afterPollingStopsAResponseFromBeforeTheFirstEntryRejectsNobody() {
        ownHistory = null;
        var _ = receiveRpc();
        respond(NodeStatusProto.newBuilder().setHistory(""));
        ownHistory = OURS;

        logIdentity.stopPolling();

        assertThat(receiveRpc()).isCompletedWithValue(Optional.empty());
    }

    @Test
    void afterPollingStopsASenderWhoseEntriesBeginAnotherHistoryIsStillRejected() {
        var _ = receiveRpc();
        respond(NodeStatusProto.newBuilder().setHistory("").setNextHistory(THEIRS.toString()));

        logIdentity.stopPolling();

        assertThat(receiveRpc().join()).isPresent();
    }

    @Test
    void aSenderIsRejectedOnItsOldConnectionOnceAPollShowsThatItsLogHasDiverged() {
        commits = List.of(new Commit(2, 12, 0));
        var _ = receiveRpc();
        respond(history(OURS));

        logIdentity.pollAll(false);
        respond(history(OURS).addCommits(CommitProto.newBuilder().setTerm(3).setIndex(11)));
        CompletableFuture<Optional<String>> later = receiveRpc();
        respond(history(OURS).addCommits(CommitProto.newBuilder().setTerm(3).setIndex(11)));

        assertThat(later.join()).get().asString().contains("diverged");
        assertThat(logIdentity.problems()).singleElement().asString().contains("n2 have diverged");
        assertThat(logIdentity.isOther(OTHER)).isTrue();
    }

    /** The sender's Raft directory was emptied, and the sender has rejoined without a restart. */
    @Test
    void aRejectedSenderIsQueriedAgainOnItsNextRpc() {
        var _ = receiveRpc();
        respond(history(THEIRS));

        CompletableFuture<Optional<String>> later = receiveRpc();
        respond(history(OURS));

        assertThat(later).isCompletedWithValue(Optional.empty());
        assertThat(logIdentity.problems()).isEmpty();
    }

    @Test
    void aNodeWithoutAHistoryIdAcceptsRpcsFromAnyHistory() {
        ownHistory = null;

        CompletableFuture<Optional<String>> message = receiveRpc();
        respond(history(THEIRS));

        assertThat(message).isCompletedWithValue(Optional.empty());
    }

    /**
     * Two nodes have just bootstrapped the group a second time, and have committed nothing yet. Raft cannot tell their
     * first entries from this node's.
     */
    @Test
    void aNodeWithAHistoryIdRejectsALeaderWithoutOne() {
        CompletableFuture<Optional<String>> message = receiveRpc();
        respond(NodeStatusProto.newBuilder().setHistory(""));

        assertThat(message.join()).isPresent();
        assertThat(logIdentity.problems()).isEmpty();
    }

    /**
     * After a restart, a leader does not know which entries of its log were committed. It can find out only if this
     * node acknowledges them.
     */
    @Test
    void aLeaderIsAcceptedIfItsUncommittedEntriesCarryThisNodesHistoryId() {
        CompletableFuture<Optional<String>> message = receiveRpc();
        respond(NodeStatusProto.newBuilder().setHistory("").setNextHistory(OURS.toString()));

        assertThat(message).isCompletedWithValue(Optional.empty());
    }

    @Test
    void aMemberThatDoesNotSupportTheHistoryQueryIsAccepted() {
        CompletableFuture<Optional<String>> withoutHistory = receiveRpc();
        respond(NodeStatusProto.newBuilder().setCommittedIndex(9));
        assertThat(withoutHistory).isCompletedWithValue(Optional.empty());

        CompletableFuture<Optional<String>> ofApplication =
                rejection(logIdentity, new LogIdentity.Sender(), OTHER, null);
        requests.remove().completeExceptionally(new StateMachineException("this application answers no queries"));
        assertThat(ofApplication).isCompletedWithValue(Optional.empty());
    }

    /**
     * Ratis's BaseStateMachine replies to every query with an empty message. Other state machines reply with their own
     * data.
     */
    @Test
    void aMemberIsAcceptedIfItsReplyToTheHistoryQueryCannotBeDecoded() {
        for (ByteString response : List.of(ByteString.EMPTY, ByteString.copyFromUtf8("1200"))) {
            CompletableFuture<Optional<String>> message = rejection(logIdentity, new LogIdentity.Sender(), OTHER, null);
            requests.remove().complete(response);

            assertThat(message).isCompletedWithValue(Optional.empty());
        }
    }

    @Test
    void aFailedHistoryQueryRejectsTheRpcUnlessTheApplicationOwnsTheStateMachine() {
        CompletableFuture<Optional<String>> ofManifest = receiveRpc();
        requests.remove().completeExceptionally(new IOException("UnsupportedOperationException"));
        assertThat(ofManifest.join()).isPresent();

        CompletableFuture<Optional<String>> ofApplication =
                rejection(newLogIdentity(GroupKind.INSIDE), new LogIdentity.Sender(), OTHER, null);
        requests.remove().completeExceptionally(new IOException("UnsupportedOperationException"));
        assertThat(ofApplication).isCompletedWithValue(Optional.empty());
    }

    @Test
    void anUnknownLeaderIsQueriedAtTheAddressInItsRpc() {
        members = List.of(peer("n1"));
        var _ = rejection(logIdentity, connection, OTHER, peer("n2"));

        assertThat(requests).hasSize(1);
        assertThat(queriedPeers.get()).containsExactly(peer("n2"));
    }
}
