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

/** Whose votes and log entries a node takes. The test answers for the sender. */
final class LogIdentityTest {
    private static final UUID OURS = new UUID(1, 1);
    private static final UUID THEIRS = new UUID(2, 2);
    private static final NodeId OTHER = NodeId.of("n2");

    private final ManualScheduler time = new ManualScheduler();
    private final Deque<CompletableFuture<ByteString>> requests = new ArrayDeque<>();
    private final LogIdentity.Sender connection = new LogIdentity.Sender();
    private List<RaftPeer> members = List.of(peer("n1"), peer("n2"));
    private List<Commit> commits = List.of();
    private @Nullable UUID own = OURS;
    private @Nullable Supplier<Collection<RaftPeer>> asked;
    private final LogIdentity histories = histories(false);

    private LogIdentity histories(boolean isOfApplication) {
        return new LogIdentity(
                NodeId.of("n1"),
                new LogIdentity.OwnLog() {
                    @Override
                    public @Nullable UUID history() {
                        return own;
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
                    asked = peers;
                    return new Questions();
                },
                time,
                isOfApplication);
    }

    private final class Questions implements MemberTransport {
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

    private CompletableFuture<Optional<String>> message() {
        return rejection(histories, connection, OTHER, null);
    }

    private static CompletableFuture<Optional<String>> rejection(
            LogIdentity of, LogIdentity.Sender sender, NodeId from, @Nullable RaftPeer address) {
        return of.identify(sender, from, address).thenApply(LogIdentity.Identity::rejection);
    }

    private void answer(NodeStatusProto.Builder answer) {
        requests.remove().complete(answer.setId("n2").build().toByteString());
    }

    private static NodeStatusProto.Builder history(UUID history) {
        return NodeStatusProto.newBuilder().setHistory(history.toString());
    }

    @Test
    void aMessageWaitsUntilTheSenderHasNamedTheSameHistoryAndLaterOnesPassAtOnce() {
        CompletableFuture<Optional<String>> first = message();
        assertThat(first).isNotDone();

        answer(history(OURS));

        assertThat(first).isCompletedWithValue(Optional.empty());
        assertThat(message()).isCompletedWithValue(Optional.empty());
        assertThat(requests).isEmpty();
        assertThat(histories.problems()).isEmpty();
    }

    @Test
    void aMessageFromAnotherHistoryIsRefusedAndTheOperatorHearsOfIt() {
        CompletableFuture<Optional<String>> first = message();
        answer(history(THEIRS));

        assertThat(first.join()).isPresent();
        assertThat(histories.problems())
                .singleElement()
                .asString()
                .contains("n2")
                .endsWith("[split_brain]");
        assertThat(histories.isOther(OTHER)).isTrue();
    }

    @Test
    void afterThePluginHasClosedTheLastAnswerCounts() {
        var unused = message();
        answer(history(THEIRS));
        unused = message();
        requests.remove().completeExceptionally(new IOException("closed"));

        histories.stopPolling();

        assertThat(message().join()).isPresent();
        assertThat(rejection(histories, new LogIdentity.Sender(), NodeId.of("n3"), peer("n3")))
                .isCompletedWithValue(Optional.empty());
        assertThat(requests).isEmpty();
    }

    @Test
    void aSenderIsRejectedOnItsOldConnectionOnceAPollShowsThatItsLogHasDiverged() {
        commits = List.of(new Commit(2, 12, 0));
        var unused = message();
        answer(history(OURS));

        histories.pollAll();
        answer(history(OURS).addCommits(CommitProto.newBuilder().setTerm(3).setIndex(11)));
        CompletableFuture<Optional<String>> later = message();
        answer(history(OURS).addCommits(CommitProto.newBuilder().setTerm(3).setIndex(11)));

        assertThat(later.join()).get().asString().contains("diverged");
        assertThat(histories.problems()).singleElement().asString().contains("n2 have diverged");
        assertThat(histories.isOther(OTHER)).isTrue();
    }

    /** The member was emptied and has joined again, without a new process. */
    @Test
    void aRefusedSenderIsAskedAgainWithItsNextMessage() {
        var unused = message();
        answer(history(THEIRS));

        CompletableFuture<Optional<String>> later = message();
        answer(history(OURS));

        assertThat(later).isCompletedWithValue(Optional.empty());
        assertThat(histories.problems()).isEmpty();
    }

    @Test
    void aLogWithoutAHistoryFitsEveryOther() {
        own = null;

        CompletableFuture<Optional<String>> message = message();
        answer(history(THEIRS));

        assertThat(message).isCompletedWithValue(Optional.empty());
    }

    /** Two nodes have begun the group anew a moment ago, and nothing is committed there. Their first entries look like ours. */
    @Test
    void aLeaderWithoutAHistoryIsRefused() {
        CompletableFuture<Optional<String>> message = message();
        answer(NodeStatusProto.newBuilder().setHistory(""));

        assertThat(message.join()).isPresent();
        assertThat(histories.problems()).isEmpty();
    }

    /** After a restart, a leader does not know which entries of its log were committed. Without our confirmation it never learns it. */
    @Test
    void aLeaderWhoseLastEntriesBeginOurHistoryIsWelcome() {
        CompletableFuture<Optional<String>> message = message();
        answer(NodeStatusProto.newBuilder().setHistory("").setNextHistory(OURS.toString()));

        assertThat(message).isCompletedWithValue(Optional.empty());
    }

    @Test
    void aMemberThatCannotNameItsHistoryIsWelcome() {
        CompletableFuture<Optional<String>> ofOlderBuild = message();
        answer(NodeStatusProto.newBuilder().setCommittedIndex(9));
        assertThat(ofOlderBuild).isCompletedWithValue(Optional.empty());

        CompletableFuture<Optional<String>> ofApplication = rejection(histories, new LogIdentity.Sender(), OTHER, null);
        requests.remove().completeExceptionally(new StateMachineException("this application answers no queries"));
        assertThat(ofApplication).isCompletedWithValue(Optional.empty());
    }

    /** Ratis's BaseStateMachine gives every query an empty answer. Others answer with their own state. */
    @Test
    void aMemberWhoseApplicationAnswersSomethingElseIsWelcome() {
        for (ByteString answer : List.of(ByteString.EMPTY, ByteString.copyFromUtf8("1200"))) {
            CompletableFuture<Optional<String>> message = rejection(histories, new LogIdentity.Sender(), OTHER, null);
            requests.remove().complete(answer);

            assertThat(message).isCompletedWithValue(Optional.empty());
        }
    }

    @Test
    void onlyAMemberWithAnApplicationsOwnStateMachineNeedNotAnswer() {
        CompletableFuture<Optional<String>> ofManifest = message();
        requests.remove().completeExceptionally(new IOException("UnsupportedOperationException"));
        assertThat(ofManifest.join()).isPresent();

        CompletableFuture<Optional<String>> ofApplication =
                rejection(histories(true), new LogIdentity.Sender(), OTHER, null);
        requests.remove().completeExceptionally(new IOException("UnsupportedOperationException"));
        assertThat(ofApplication).isCompletedWithValue(Optional.empty());
    }

    @Test
    void aLeaderThatIsNotKnownYetIsAskedAtTheAddressInItsMessage() {
        members = List.of(peer("n1"));
        var unused = rejection(histories, connection, OTHER, peer("n2"));

        assertThat(requests).hasSize(1);
        assertThat(asked.get()).containsExactly(peer("n2"));
    }
}
