package io.filereplication.workaround;

import java.io.IOException;
import java.util.List;
import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes the check of a leader's request and its effect one step. Ratis checks the request under the group's lock, but
 * appends its entries, or adopts the configuration of its snapshot, after it has left that lock. By then, the server
 * may have voted for a candidate without these entries, or may have committed those of a newer leader (RATIS-2644).
 *
 * <p>The fix holds the group's lock while Ratis handles the request, and so do the interceptors that are nearer to
 * Ratis. An append only queues the write, unless the log's queue is full. The log's worker never needs the lock, and
 * Ratis's leader waits for that queue under the same lock.
 *
 * <p>A server that changes its role waits for the threads of its former role, and those need the lock. So a candidate
 * or a leader first gets a heartbeat without the lock, and {@link ListenerFix} promotes a listener.
 */
public final class LateAppendFix implements ServerInterceptor {
    private static final Logger LOG = LoggerFactory.getLogger(LateAppendFix.class);

    private final Function<RaftGroupId, RaftServer.@Nullable Division> divisions;

    /** A leader's request that can change the log or the members. A heartbeat changes neither. */
    private record Request(RaftRpcRequestProto head, long term, List<LogEntryProto> entries) {
        static @Nullable Request of(Object message) {
            return switch (message) {
                case AppendEntriesRequestProto append
                when append.getEntriesCount() > 0 ->
                    new Request(append.getServerRequest(), append.getLeaderTerm(), append.getEntriesList());
                case InstallSnapshotRequestProto snapshot ->
                    new Request(
                            snapshot.getServerRequest(),
                            snapshot.getLeaderTerm(),
                            List.of(snapshot.getLastRaftConfigurationLogEntryProto()));
                default -> null;
            };
        }

        /** Returns true if this request would make a candidate or a leader a follower. */
        boolean deposes(DivisionInfo server) {
            return (server.isCandidate() || server.isLeader()) && term >= server.getCurrentTerm();
        }

        AppendEntriesRequestProto asHeartbeat() {
            return AppendEntriesRequestProto.newBuilder()
                    .setServerRequest(head)
                    .setLeaderTerm(term)
                    .setLeaderCommit(RaftLog.INVALID_LOG_INDEX)
                    .build();
        }
    }

    /** {@code divisions} returns null for a group whose requests pass unchanged. */
    public LateAppendFix(Function<RaftGroupId, RaftServer.@Nullable Division> divisions) {
        this.divisions = divisions;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        var ratis = new InterceptedCall<>(call, headers, handler, (message, _) -> message);
        return new SimpleForwardingServerCallListener<>(ratis) {
            @Override
            public void onMessage(Q message) {
                if (!tryInOneStep(message, () -> ratis.onMessage(message))) {
                    ratis.reject("Is not a follower yet");
                }
            }
        };
    }

    /** Returns false if Ratis must not get the message now. That equals its loss, which is safe for Raft. */
    private boolean tryInOneStep(Object message, Runnable handling) {
        Request request = Request.of(message);
        RaftServer.Division division = request == null
                ? null
                : divisions.apply(ProtoUtils.toRaftGroupId(request.head().getRaftGroupId()));
        if (request == null || division == null) {
            handling.run();
            return true;
        }
        if (tryUnderLock(request, division, handling)) {
            return true;
        }
        try {
            division.getRaftServer().appendEntries(request.asHeartbeat());
        } catch (IOException e) {
            LOG.debug("{} cannot become a follower", division.getMemberId(), e);
            return false;
        }
        return tryUnderLock(request, division, handling);
    }

    private static boolean tryUnderLock(Request request, RaftServer.Division division, Runnable handling) {
        synchronized (division) {
            if (request.deposes(division.getInfo())) {
                return false;
            }
            ListenerFix.promoteFor(request.entries(), division, handling);
            return true;
        }
    }
}
