package io.filereplication.workaround;

import java.time.Duration;
import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the thread of an ended campaign from winning a later one. That thread makes its checks without the group's
 * lock. If it pauses after it has counted its votes, and its server becomes a follower and then a candidate again, it
 * makes the server the leader of a term in which nobody has voted for it.
 *
 * <p>The fix ends the campaign itself before Ratis gets a request that would do so, and stops the election timer until
 * the thread has ended. That request waits meanwhile, as it would in Ratis. So do votes and transfers, which would
 * start a new timer or a new campaign.
 */
public final class LateCampaignFix implements ServerInterceptor {
    private static final Duration MAX_WAIT = Duration.ofMinutes(2);
    private static final CompletableFuture<?> NO_WAIT = CompletableFuture.completedFuture(null);

    private final Function<RaftGroupId, RaftServer.@Nullable Division> divisions;
    /** The end of the thread of the last campaign that this fix has ended. */
    private final Map<RaftServer.Division, CompletableFuture<?>> ends =
            Collections.synchronizedMap(new WeakHashMap<>());

    private enum Kind {
        OF_LEADER,
        VOTE,
        TRANSFER
    }

    private record Request(Kind kind, RaftRpcRequestProto head, long term) {
        static @Nullable Request of(Object message) {
            return switch (message) {
                case AppendEntriesRequestProto append ->
                    new Request(Kind.OF_LEADER, append.getServerRequest(), append.getLeaderTerm());
                case InstallSnapshotRequestProto snapshot ->
                    new Request(Kind.OF_LEADER, snapshot.getServerRequest(), snapshot.getLeaderTerm());
                case RequestVoteRequestProto vote
                when !vote.getPreVote() -> new Request(Kind.VOTE, vote.getServerRequest(), vote.getCandidateTerm());
                case StartLeaderElectionRequestProto transfer ->
                    new Request(Kind.TRANSFER, transfer.getServerRequest(), 0);
                default -> null;
            };
        }
    }

    /** {@code divisions} returns null for a group whose requests pass unchanged. */
    public LateCampaignFix(Function<RaftGroupId, RaftServer.@Nullable Division> divisions) {
        this.divisions = divisions;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        return new InterceptedCall<>(call, headers, handler, (message, intercepted) -> {
            Request request = Request.of(message);
            RaftServer.Division division = request == null
                    ? null
                    : divisions.apply(ProtoUtils.toRaftGroupId(request.head().getRaftGroupId()));
            if (request != null && division != null && !await(prepare(request, division))) {
                intercepted.reject("Has not ended its own campaign yet");
            }
            return message;
        });
    }

    /** Returns the future that the request must wait for. */
    private CompletableFuture<?> prepare(Request request, RaftServer.Division division) {
        if (request.kind() == Kind.OF_LEADER && !division.getInfo().isCandidate()) {
            return NO_WAIT;
        }
        synchronized (division) {
            if (deposes(request, division)) {
                endCampaign(division);
            } else if (request.kind() == Kind.OF_LEADER) {
                return NO_WAIT;
            }
            return ends.getOrDefault(division, NO_WAIT);
        }
    }

    private static boolean deposes(Request request, RaftServer.Division division) {
        if (!division.getInfo().isCandidate() || !division.getInfo().isAlive()) {
            return false;
        }
        long term = division.getInfo().getCurrentTerm();
        return switch (request.kind()) {
            case OF_LEADER -> request.term() >= term;
            case VOTE -> request.term() > term || (request.term() == term && !hasVotedForItself(division));
            case TRANSFER -> false;
        };
    }

    private static boolean hasVotedForItself(RaftServer.Division division) {
        AtomicBoolean hasVoted = new AtomicBoolean();
        PrivateAccess.CAMPAIGN_END.use(
                division,
                ratis -> hasVoted.set(division.getId().equals(ratis.call(ratis.call(division, "state"), "votedFor"))));
        return hasVoted.get();
    }

    /** Call this under the group's lock, which keeps the new timer from expiring before it is stopped. */
    private void endCampaign(RaftServer.Division division) {
        PrivateAccess.CAMPAIGN_END.use(division, ratis -> {
            long term = division.getInfo().getCurrentTerm();
            var end = (CompletableFuture<?>)
                    ratis.call(division, "changeToFollowerAndPersistMetadata", term, false, "a newer leader or term");
            var timer = (AtomicReference<?>) ratis.call(ratis.call(division, "role"), "followerState");
            if (timer.get() instanceof Thread running) {
                var operations = (AtomicInteger) ratis.call(running, "outstandingOp");
                operations.incrementAndGet();
                ends.put(division, end.thenRun(operations::decrementAndGet));
            }
        });
    }

    private static boolean await(CompletableFuture<?> end) {
        try {
            end.get(MAX_WAIT.toNanos(), TimeUnit.NANOSECONDS);
            return true;
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
            return false;
        } catch (ExecutionException | TimeoutException _) {
            return false;
        }
    }
}
