package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.NodeId;
import io.filereplication.write.Writer;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientRpc;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientAsynchronousProtocol;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.AlreadyClosedException;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.protocol.exceptions.ServerNotReadyException;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

/** When Ratis clients are created, reused and closed, and which member they ask. */
final class GroupClientTest {
    private static final NodeId SELF = NodeId.of("n1");
    private static final NodeId OTHER = NodeId.of("n2");
    private static final RaftPeer FIRST = peer("n1", "127.0.0.1:1");
    private static final RaftPeer SECOND = peer("n2", "127.0.0.1:2");
    private static final RaftGroupId GROUP = RaftGroupId.randomId();

    private final List<Client> clients = new ArrayList<>();
    /** Tasks that close clients. A thread must not close a client that it is using. */
    private final Deque<Runnable> worker = new ArrayDeque<>();

    private final Deque<Exception> failures = new ArrayDeque<>();
    private Collection<RaftPeer> members = List.of(FIRST);
    private volatile @Nullable RaftPeerId leader = FIRST.getId();
    /** Proposals to this member get no reply. */
    private @Nullable RaftPeerId frozen;
    /** If true, the replies to queries wait in {@link #unanswered}. */
    private boolean holdsReplies;

    private final List<CompletableFuture<RaftClientReply>> unanswered = new ArrayList<>();
    private @Nullable RaftClientAsynchronousProtocol ownServer;
    private boolean isProposing;
    private long nanos;
    private Runnable whileConnecting = () -> {};
    private final GroupClient group = new GroupClient(
            SELF, GROUP, () -> members, this::connect, address -> Optional.empty(), this::execute, () -> nanos);

    private static RaftPeer peer(String id, String address) {
        return RaftPeer.newBuilder().setId(id).setAddress(address).build();
    }

    /** A proposal waits for its task. The leader changes when a frozen one has its request. */
    private void execute(Runnable task) {
        if (!isProposing) {
            worker.add(task);
        } else if (frozen != null && frozen.equals(leader)) {
            leader = SECOND.getId();
        } else {
            task.run();
        }
    }

    private ByteString propose(ByteString entry) throws IOException {
        boolean before = isProposing;
        isProposing = true;
        try {
            return group.log(() -> leader, () -> ownServer).propose(entry);
        } finally {
            isProposing = before;
        }
    }

    private RaftClient connect(Collection<RaftPeer> peers) {
        Client made = new Client();
        clients.add(made);
        Runnable now = whileConnecting;
        whileConnecting = () -> {};
        now.run();
        return made.asRaftClient();
    }

    private void propose() {
        try {
            assertThat(propose(ByteString.copyFromUtf8("entry")).toStringUtf8()).isEqualTo("reply to entry");
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    private void runWorker() {
        for (Runnable task = worker.poll(); task != null; task = worker.poll()) {
            task.run();
        }
    }

    private List<Boolean> closed() {
        runWorker();
        return clients.stream().map(client -> client.closed).toList();
    }

    @Test
    void oneClientIsKeptWhileTheMembersStay() {
        propose();
        members = List.of(peer("n1", "127.0.0.1:1"));
        propose();

        assertThat(closed()).containsExactly(false);
    }

    @Test
    void aNewClientIsMadeWhenMembersOrTheirAddressesChange() {
        propose();
        members = List.of(FIRST, SECOND);
        propose();
        members = List.of(FIRST, peer("n2", "127.0.0.1:3"));
        propose();

        assertThat(closed()).containsExactly(true, true, false);
    }

    /** Two threads create clients at the same time. Neither waits for the other, and no client stays open. */
    @Test
    void ofTwoClientsThatAreMadeAtOnceOneIsUsedAndTheOtherClosed() {
        whileConnecting = this::propose;
        propose();
        propose();

        assertThat(closed()).containsExactly(true, false);
    }

    @Test
    void ofTwoClientsThatAreMadeAtOnceThatOfTheNewerMembersIsUsed() {
        whileConnecting = () -> {
            members = List.of(FIRST, SECOND);
            propose();
        };
        propose();
        propose();

        assertThat(closed()).containsExactly(true, false);
    }

    @Test
    void aProposalLeavesAFrozenLeaderAsSoonAsAnotherIsKnown() {
        members = List.of(FIRST, SECOND);
        frozen = FIRST.getId();

        propose();

        assertThat(clients.get(0).asked)
                .extracting(RaftClientRequest::getServerId)
                .containsExactly(SECOND.getId());
    }

    /** The leader's retry cache then appends the entry once. */
    @Test
    void aProposalIsRepeatedUnderOneCallId() {
        failures.add(new TimeoutIOException("slow"));
        failures.add(new GroupMismatchException("the group is not found"));

        propose();

        assertThat(clients.get(0).asked.stream()
                        .map(RaftClientRequest::getCallId)
                        .distinct())
                .hasSize(1);
        assertThat(clients.get(0).asked).hasSize(3);
        assertThat(clients.get(0).connectionsGivenUp).isZero();
    }

    @Test
    void aProposalThatTheLeaderRejectsIsNotRepeated() {
        failures.add(new StateMachineException("refused"));

        assertThatThrownBy(() -> propose(ByteString.EMPTY)).isInstanceOf(StateMachineException.class);

        assertThat(clients.get(0).asked).hasSize(1);
    }

    @Test
    void aLeaderProposesWithoutAConnectionUntilAnotherMemberLeads() {
        members = List.of(FIRST, SECOND);
        Client own = new Client();
        ownServer = own::sendTo;
        failures.add(new ServerNotReadyException("starting"));
        propose();
        assertThat(own.asked).hasSize(2);
        assertThat(clients.get(0).asked).isEmpty();

        ownServer = request -> {
            leader = SECOND.getId();
            return new CompletableFuture<>();
        };
        propose();
        assertThat(clients.get(0).asked)
                .extracting(RaftClientRequest::getServerId)
                .containsExactly(SECOND.getId());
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
    void nothingIsSentAndNothingStaysOpenAfterClosing() {
        propose();
        group.close();
        group.close();

        assertThatThrownBy(() -> propose(ByteString.EMPTY)).hasMessageContaining("closed");
        assertThat(closed()).containsExactly(true);
    }

    @Test
    void aClientThatIsMadeWhileEverythingClosesIsClosedToo() {
        whileConnecting = group::close;

        assertThatThrownBy(() -> propose(ByteString.EMPTY)).hasMessageContaining("closed");

        assertThat(closed()).containsExactly(true);
    }

    // Questions to one member.

    private CompletableFuture<ByteString> ask() {
        members = List.of(FIRST, SECOND);
        CompletableFuture<ByteString> answer = group.send(OTHER, ByteString.copyFromUtf8("question"));
        runWorker();
        return answer;
    }

    @Test
    void aQuestionGoesToTheMemberThatIsAsked() {
        assertThat(ask().join().toStringUtf8()).isEqualTo("reply to question");

        RaftClientRequest request = clients.get(0).asked.get(0);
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

    /** Without this, the first {@code status} after a restart of a member reports that the member does not answer. */
    @Test
    void aConnectionThatBrokeWhileNobodyUsedItIsReplacedAtOnce() {
        failures.add(new AlreadyClosedException("client->n2 is closed."));

        assertThat(ask().join().toStringUtf8()).isEqualTo("reply to question");
        assertThat(clients.get(0).asked).hasSize(2);
        assertThat(clients.get(0).connectionsGivenUp).isEqualTo(1);
    }

    @Test
    void aMemberThatCannotBeReachedIsAskedOnceAndOneWhoseConnectionsBreakTwice() {
        failures.add(new IOException("finishConnect(..) failed with error(-111): connection refused"));
        assertThatThrownBy(() -> ask().join()).hasMessageContaining("it cannot be reached: connection refused");
        assertThat(clients.get(0).asked).hasSize(1);

        failures.add(new AlreadyClosedException("closed"));
        failures.add(new AlreadyClosedException("closed again"));
        assertThatThrownBy(() -> ask().join())
                .hasMessageContaining("it cannot be reached: the connection was closed")
                .hasRootCauseMessage("closed again");
        assertThat(clients.get(0).asked).hasSize(3);
        assertThat(clients.get(0).connectionsGivenUp).isEqualTo(3);
    }

    /** A reset for each failure would end the requests on the next connection, and so on for ever. */
    @Test
    void aConnectionIsReplacedOnceHoweverManyRequestsFailWithIt() {
        holdsReplies = true;
        List<CompletableFuture<ByteString>> answers = List.of(ask(), ask(), ask());

        unanswered.get(0).completeExceptionally(new IOException("connection reset"));
        unanswered.get(1).completeExceptionally(new IOException("connection reset"));
        runWorker();
        unanswered.get(2).completeExceptionally(new IOException("connection reset"));
        runWorker();

        assertThat(answers).allMatch(CompletableFuture::isCompletedExceptionally);
        assertThat(clients.get(0).connectionsGivenUp).isEqualTo(1);
    }

    @Test
    void timeoutsReplaceASilentConnectionAtGrowingIntervals() {
        ask().join();
        List<Integer> replacedAt = new ArrayList<>();
        for (int second = 1; second <= 40; second++) {
            nanos += Duration.ofSeconds(1).toNanos();
            failures.add(new TimeoutIOException("slow"));
            assertThat(ask()).isCompletedExceptionally();
            if (clients.get(0).connectionsGivenUp > replacedAt.size()) {
                replacedAt.add(second);
            }
        }
        assertThat(replacedAt).containsExactly(3, 9, 21, 33);
    }

    @Test
    void timeoutsKeepAConnectionThatStillBringsReplies() {
        for (int i = 0; i < 10; i++) {
            ask().join();
            nanos += Duration.ofSeconds(2).toNanos();
            failures.add(new TimeoutIOException("slow"));
            assertThat(ask()).isCompletedExceptionally();
        }
        assertThat(clients.get(0).connectionsGivenUp).isZero();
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
                .hasMessageContaining("it cannot be reached: its host name does not resolve");
    }

    /** The member answered, so the error must not say that it cannot be reached. */
    @Test
    void whatAMemberItselfRefusesIsSaidInItsWords() {
        failures.add(new StateMachineException("the member itself says no"));

        assertThatThrownBy(() -> ask().join()).hasRootCauseMessage("the member itself says no");
        assertThat(clients.get(0).asked).hasSize(1);
    }

    /** Fails with the next of {@link #failures}, or replies if there is none. */
    private final class Client {
        private final ClientId id = ClientId.randomId();
        private final List<RaftClientRequest> asked = new ArrayList<>();
        private int connectionsGivenUp;
        private boolean closed;

        private RaftClientReply reply(RaftClientRequest request, @Nullable Exception failure) {
            String message = request.getMessage().getContent().toStringUtf8();
            RaftClientReply.Builder reply = RaftClientReply.newBuilder().setRequest(request);
            return (failure instanceof StateMachineException refused
                            ? reply.setException(refused)
                            : reply.setSuccess().setMessage(Message.valueOf("reply to " + message)))
                    .build();
        }

        private RaftClientReply send(RaftClientRequest request) throws Exception {
            asked.add(request);
            Exception failure = failures.poll();
            if (failure != null && !(failure instanceof StateMachineException)) {
                throw failure;
            }
            return reply(request, failure);
        }

        private CompletableFuture<RaftClientReply> sendTo(RaftClientRequest request) {
            asked.add(request);
            if (holdsReplies) {
                unanswered.add(new CompletableFuture<>());
                return unanswered.get(unanswered.size() - 1);
            }
            Exception failure = failures.poll();
            return failure == null || failure instanceof StateMachineException
                    ? CompletableFuture.completedFuture(reply(request, failure))
                    : CompletableFuture.failedFuture(failure);
        }

        RaftClient asRaftClient() {
            RaftClientRpc rpc = fake(RaftClientRpc.class, (self, method, arguments) -> switch (method.getName()) {
                case "sendRequestAsyncUnordered" -> sendTo((RaftClientRequest) arguments[0]);
                case "sendRequest" -> send((RaftClientRequest) arguments[0]);
                case "handleException" -> {
                    connectionsGivenUp++;
                    yield true;
                }
                default -> throw new UnsupportedOperationException(method.getName());
            });
            return fake(RaftClient.class, (self, method, arguments) -> switch (method.getName()) {
                case "getId" -> id;
                case "getClientRpc" -> rpc;
                case "close" -> {
                    closed = true;
                    yield null;
                }
                case "equals" -> self == arguments[0];
                default -> throw new UnsupportedOperationException(method.getName());
            });
        }

        private static <T> T fake(Class<T> type, InvocationHandler answers) {
            return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, answers));
        }
    }
}
