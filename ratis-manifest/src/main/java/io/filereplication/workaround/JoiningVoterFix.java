package io.filereplication.workaround;

import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.function.BinaryOperator;
import java.util.function.Function;
import java.util.function.Predicate;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a group open on a server that is being added to it. Ratis starts the election timer of such a server with a
 * heartbeat, which can overtake the entry that makes the server a voter. If the timer expires first, the server
 * concludes that it was removed, and closes the group. The others still complete the change, and then list a voter that
 * never replies.
 *
 * <p>The fix pauses the elections of that server while it is not a voter. The server still votes. Once its membership
 * is committed, the fix has no further effect, so a removal closes the group as usual.
 *
 * <p>{@link StartingVoterFix} needs the same pause, so this interceptor also calls that fix.
 */
public final class JoiningVoterFix implements ServerInterceptor {
    private final Function<RaftGroupId, RaftServer.@Nullable Division> divisions;
    private final Function<RaftGroupId, ElectionPause> pauses;
    private final Predicate<RaftGroupId> isFileGroup;
    private final Map<RaftServer.Division, ElectionPause> joining = Collections.synchronizedMap(new WeakHashMap<>());
    /**
     * The servers of an application's groups that a leader has begun to fill, each with that leader's term and commit
     * index. A candidate with an older log may mean a former server with the same id, so it must not start this one. A
     * file group has its own protection against that.
     */
    private final Map<RaftServer.Division, TermIndex> filling = Collections.synchronizedMap(new WeakHashMap<>());

    /**
     * @param divisions returns null for a group whose requests pass unchanged
     * @param pauses returns the pause that a file group has, and a new one for any other group
     */
    public JoiningVoterFix(
            Function<RaftGroupId, RaftServer.@Nullable Division> divisions,
            Function<RaftGroupId, ElectionPause> pauses,
            Predicate<RaftGroupId> isFileGroup) {
        this.divisions = divisions;
        this.pauses = pauses;
        this.isFileGroup = isFileGroup;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        return new SimpleForwardingServerCallListener<>(handler.startCall(call, headers)) {
            @Override
            public void onMessage(Q message) {
                if (message instanceof RequestVoteRequestProto request) {
                    beforeVote(request);
                } else if (message instanceof AppendEntriesRequestProto request && request.getInitializing()) {
                    beforeFilling(request);
                }
                RaftServer.Division division = switch (message) {
                    case AppendEntriesRequestProto request -> receiver(request.getServerRequest());
                    case InstallSnapshotRequestProto request -> receiver(request.getServerRequest());
                    default -> null;
                };
                // The request may start the timer, and it may change the configuration.
                update(division);
                super.onMessage(message);
                update(division);
            }
        };
    }

    private void beforeFilling(AppendEntriesRequestProto request) {
        RaftServer.Division division = receiver(request.getServerRequest());
        if (division != null && !isFileGroup.test(division.getMemberId().getGroupId())) {
            // The request's own commit index ends at its last entry.
            long committed = request.getCommitInfosList().stream()
                    .mapToLong(CommitInfoProto::getCommitIndex)
                    .reduce(RaftLog.INVALID_LOG_INDEX, Math::max);
            TermIndex reached = TermIndex.valueOf(request.getLeaderTerm(), committed);
            filling.merge(division, reached, BinaryOperator.maxBy(TermIndex::compareTo));
        }
    }

    private void beforeVote(RequestVoteRequestProto request) {
        RaftServer.Division division = receiver(request.getServerRequest());
        if (division == null || !request.hasCandidateLastEntry()) {
            return;
        }
        TermIndex candidate = TermIndex.valueOf(request.getCandidateLastEntry());
        if (candidate.compareTo(filling.getOrDefault(division, candidate)) < 0) {
            return;
        }
        ElectionPause pause = pauseIfJoining(division);
        if (pause != null) {
            StartingVoterFix.beforeVote(division, candidate, pause);
        }
    }

    private RaftServer.@Nullable Division receiver(RaftRpcRequestProto request) {
        return divisions.apply(RaftGroupId.valueOf(request.getRaftGroupId().getId()));
    }

    /** A server that is not a member stays in the state {@code STARTING} until a leader starts its timer. */
    private @Nullable ElectionPause pauseIfJoining(RaftServer.Division division) {
        return division.getInfo().getLifeCycleState() == LifeCycle.State.STARTING
                ? joining.computeIfAbsent(
                        division, _ -> pauses.apply(division.getMemberId().getGroupId()))
                : joining.get(division);
    }

    private void update(RaftServer.@Nullable Division division) {
        if (division == null || pauseIfJoining(division) == null) {
            return;
        }
        synchronized (division) {
            ElectionPause pause = pauseIfJoining(division);
            if (pause == null) {
                return; // Another request has seen the commit meanwhile.
            }
            StartingVoterFix.pauseUnlessVoter(division, pause);
            StartingVoterFix.resumeIfVoter(division, pause);
            boolean isMember = division.getInfo().isListener() || !pause.has(ElectionPause.Reason.NOT_A_VOTER);
            if (isRunning(division) && isMember && isCommitted(division)) {
                pause.remove(ElectionPause.Reason.NOT_A_VOTER, division); // A listener has no elections.
                joining.remove(division);
            }
        }
    }

    private static boolean isRunning(RaftServer.Division division) {
        return division.getInfo().getLifeCycleState() == LifeCycle.State.RUNNING;
    }

    private static boolean isCommitted(RaftServer.Division division) {
        return division.getRaftConf().getLogEntryIndex()
                <= division.getRaftLog().getLastCommittedIndex();
    }
}
