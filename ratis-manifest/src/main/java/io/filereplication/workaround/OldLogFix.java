package io.filereplication.workaround;

import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Removes the log that an installed snapshot has replaced, if the server has stopped before Ratis could do that. At the
 * next start, Ratis purges only the closed segments. It then rejects all entries, because they do not follow those of
 * the open segment (RATIS-2507).
 *
 * <p>{@link LogSegments} repairs a file group before its log is opened. An application's state machine has no such
 * step, so the fix repeats the last step of the installation before the leader's first heartbeat or entry.
 */
public final class OldLogFix implements ServerInterceptor {
    private static final Logger LOG = LoggerFactory.getLogger(OldLogFix.class);

    private final Function<RaftGroupId, RaftServer.@Nullable Division> divisions;

    /** {@code divisions} returns null for a group whose requests pass unchanged. */
    public OldLogFix(Function<RaftGroupId, RaftServer.@Nullable Division> divisions) {
        this.divisions = divisions;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        return new InterceptedCall<>(call, headers, handler, (message, _) -> {
            if (message instanceof AppendEntriesRequestProto request) {
                removeOldLog(ProtoUtils.toRaftGroupId(request.getServerRequest().getRaftGroupId()));
            }
            return message;
        });
    }

    private void removeOldLog(RaftGroupId group) {
        RaftServer.Division division = divisions.apply(group);
        // Checks twice, because LateAppendFix does not take the group's lock for a heartbeat.
        if (division == null || !hasOldLog(division)) {
            return;
        }
        synchronized (division) {
            if (hasOldLog(division)) {
                RaftLog log = division.getRaftLog();
                long snapshot = log.getSnapshotIndex();
                LOG.warn(
                        "{}: deletes its log, which the snapshot at {} has replaced", division.getMemberId(), snapshot);
                LogQueue.keepTasks(division);
                var _ = log.onSnapshotInstalled(snapshot);
            }
        }
    }

    private static boolean hasOldLog(RaftServer.Division division) {
        if (!AppendEntriesFix.hasOpenLog(division)) {
            return false;
        }
        RaftLog log = division.getRaftLog();
        long snapshot = log.getSnapshotIndex();
        // Ratis starts with the flush index at the snapshot. If they differ, the state machine may have a snapshot
        // that Ratis has not installed yet.
        if (log.getFlushIndex() != snapshot) {
            return false;
        }
        TermIndex last = log.getLastEntryTermIndex();
        return last != null && last.getIndex() < snapshot;
    }
}
