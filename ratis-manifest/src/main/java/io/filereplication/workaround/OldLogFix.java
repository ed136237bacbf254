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
 * step, so the fix repeats the last step of the installation before the first append. Runs inside
 * {@link LateAppendFix}, so no other request changes the log meanwhile.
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
            if (message instanceof AppendEntriesRequestProto request && request.getEntriesCount() > 0) {
                removeOldLog(ProtoUtils.toRaftGroupId(request.getServerRequest().getRaftGroupId()));
            }
            return message;
        });
    }

    private void removeOldLog(RaftGroupId group) {
        RaftServer.Division division = divisions.apply(group);
        if (division == null || !AppendEntriesFix.hasOpenLog(division)) {
            return;
        }
        RaftLog log = division.getRaftLog();
        long snapshot = log.getSnapshotIndex();
        // The flush index is ahead of the entries only after a start. Later, the snapshot may not be installed yet.
        if (log.getFlushIndex() != snapshot) {
            return;
        }
        TermIndex last = log.getLastEntryTermIndex();
        if (last != null && last.getIndex() < snapshot) {
            LOG.warn(
                    "{}: deletes its log up to {}, which the snapshot at {} replaces",
                    division.getMemberId(),
                    last,
                    snapshot);
            LogQueue.keepTasks(division);
            var _ = log.onSnapshotInstalled(snapshot);
        }
    }
}
