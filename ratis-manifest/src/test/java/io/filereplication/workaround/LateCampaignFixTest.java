package io.filereplication.workaround;

import static io.filereplication.workaround.PlayedPeers.TIMEOUT;
import static io.filereplication.workaround.PlayedPeers.replyTo;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.ratis.grpc.server.GrpcServicesImpl;
import org.apache.ratis.proto.RaftProtos.RaftRpcReplyProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteReplyProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.CodeInjectionForTesting;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The server has won a term, and the thread of that campaign pauses before it makes the server the leader. */
@Tag("slow")
class LateCampaignFixTest {
    /** Without the fix, the server is a candidate again after 200 ms. */
    private static final Duration SEVERAL_TIMEOUTS = Duration.ofSeconds(2);

    private final PlayedPeers played = new PlayedPeers();
    private final CompletableFuture<Thread> winner = new CompletableFuture<>();
    private final CompletableFuture<Boolean> resumed = new CompletableFuture<>();
    private final CompletableFuture<Boolean> over = new CompletableFuture<>();
    private DivisionInfo info;
    private long rivalsTerm;

    @BeforeEach
    void winATerm() throws Exception {
        // Without any reply, a campaign repeats its requests for ever.
        CodeInjectionForTesting.put(GrpcServicesImpl.GRPC_SEND_SERVER_REQUEST, (_, _, _) -> waitFor(over));
        played.setElectionTimeout("200ms");
        played.startApplicationGroup(new BaseStateMachine(), played.peers);
        info = played.division().getInfo();
        var campaign = (AtomicReference<?>) read(read(played.division(), "role"), "leaderElection");
        await().atMost(TIMEOUT).until(() -> campaign.get() != null);
        grantAllVotesAndPause(campaign.get());
        assertThat(winner).succeedsWithin(TIMEOUT);
        // On a busy machine, the first rounds of the campaign can time out.
        rivalsTerm = info.getCurrentTerm() + 1;
    }

    @AfterEach
    void stop() throws IOException {
        resumed.complete(true);
        over.complete(true);
        CodeInjectionForTesting.remove(GrpcServicesImpl.GRPC_SEND_SERVER_REQUEST);
        played.close();
    }

    @Test
    void theServerDoesNotLeadTheTermInWhichItVotesForARival() throws Exception {
        CompletableFuture<RequestVoteReplyProto> vote = played.requestVote(rivalsTerm, played.entry(rivalsTerm, 0));

        resumeAfterSeveralTimeouts();

        assertThat(replyTo(vote).getServerReply().getSuccess()).isTrue();
        assertCampaignsAgain();
    }

    /** Ratis stops the timer for a heartbeat itself, unless that heartbeat names an entry that the log lacks. */
    @Test
    void theServerDoesNotLeadTheTermOfALeaderThatItHasHeardOf() throws Exception {
        var heartbeat = played.send(rivalsTerm, -1, played.entry(rivalsTerm, 0));

        resumeAfterSeveralTimeouts();

        assertThat(heartbeat).succeedsWithin(TIMEOUT);
        assertCampaignsAgain();
    }

    private void resumeAfterSeveralTimeouts() throws InterruptedException {
        await().atMost(TIMEOUT).until(() -> info.isFollower() || info.getCurrentTerm() == rivalsTerm);
        resumed.completeOnTimeout(true, SEVERAL_TIMEOUTS.toMillis(), TimeUnit.MILLISECONDS);
        assertThat(winner.join().join(TIMEOUT)).isTrue();
        assertThat(info.isLeader()).as("leads term %d", info.getCurrentTerm()).isFalse();
    }

    private void assertCampaignsAgain() {
        await().atMost(TIMEOUT).until(info::isCandidate);
    }

    /** Ratis has no injection point there, so the campaign gets another view of its server. */
    private void grantAllVotesAndPause(Object campaign) throws ReflectiveOperationException {
        Field field = field(campaign, "server");
        Object server = field.get(campaign);
        InvocationHandler handler = (_, method, arguments) -> {
            if (method.getName().equals("requestVote")) {
                return grant((RequestVoteRequestProto) arguments[0]);
            }
            if (method.getName().equals("changeToLeader")) {
                winner.complete(Thread.currentThread());
                waitFor(resumed);
            }
            method.setAccessible(true);
            return method.invoke(server, arguments);
        };
        Class<?> type = field.getType();
        field.set(campaign, Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }

    private static RequestVoteReplyProto grant(RequestVoteRequestProto request) {
        return RequestVoteReplyProto.newBuilder()
                .setServerReply(RaftRpcReplyProto.newBuilder()
                        .setReplyId(request.getServerRequest().getReplyId())
                        .setSuccess(true))
                .build();
    }

    private static boolean waitFor(CompletableFuture<Boolean> event) {
        return event.copy()
                .completeOnTimeout(false, 2 * TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                .join();
    }

    private static Object read(Object owner, String name) throws ReflectiveOperationException {
        return field(owner, name).get(owner);
    }

    private static Field field(Object owner, String name) throws NoSuchFieldException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }
}
