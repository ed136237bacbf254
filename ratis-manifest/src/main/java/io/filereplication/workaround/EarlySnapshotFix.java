package io.filereplication.workaround;

import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.function.Predicate;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;

/**
 * Rejects a snapshot until the follower has finished its earlier work. The leader then repeats the request. Ratis would
 * install the snapshot at once, which breaks two of its threads:
 *
 * <ul>
 *   <li>The log's worker loses its queue. If it misses the creation or the rename of a segment, it closes the group. If
 *       it misses a purge, the log has a gap, and the server does not start again (RATIS-2902).
 *   <li>The thread that still loads the previous snapshot never loads this one. It waits for ever for entries that the
 *       installation has purged, and the group stops if this server becomes the leader.
 * </ul>
 *
 * <p>Runs inside {@link LateAppendFix}, so no new entry arrives between the check and the installation. The apply
 * thread can still queue a purge, so the fix also keeps Ratis from clearing the queue.
 */
public final class EarlySnapshotFix extends SnapshotInterceptor {
    private final Function<RaftGroupId, RaftServer.@Nullable Division> divisions;
    private final Predicate<RaftServer.Division> hasWrittenItsLog;

    /** {@code divisions} returns null for a group whose requests pass unchanged. */
    public EarlySnapshotFix(
            Function<RaftGroupId, RaftServer.@Nullable Division> divisions,
            Predicate<RaftServer.Division> hasWrittenItsLog) {
        this.divisions = divisions;
        this.hasWrittenItsLog = hasWrittenItsLog;
    }

    @Override
    protected InstallSnapshotRequestProto onRequest(InstallSnapshotRequestProto request, InterceptedCall<?, ?> call) {
        RaftServer.Division division = divisions.apply(
                ProtoUtils.toRaftGroupId(request.getServerRequest().getRaftGroupId()));
        if (division == null || !AppendEntriesFix.hasOpenLog(division)) {
            return request;
        }
        if (!hasWrittenItsLog.test(division)) {
            call.reject("Has not written its log entries yet");
        } else if (isLoadingSnapshot(division)) {
            call.reject("Is still loading the previous snapshot");
        } else if (LogQueue.hasTasks(division)) {
            // A running task that closes the old log could set the flush index back. Its purge is still queued then.
            call.reject("Is still removing old log segments");
        } else {
            LogQueue.keepTasks(division);
        }
        return request;
    }

    /** The state machine's life cycle would not tell, because an application may pause it for its own transfer. */
    private static boolean isLoadingSnapshot(RaftServer.Division division) {
        AtomicBoolean isLoading = new AtomicBoolean();
        PrivateAccess.SNAPSHOT_LOAD.use(division, ratis -> {
            Object updater = ratis.call(ratis.call(division, "getState"), "getStateMachineUpdater");
            isLoading.set(((Enum<?>) ratis.call(updater, "state")).name().equals("RELOAD"));
        });
        return isLoading.get();
    }
}
