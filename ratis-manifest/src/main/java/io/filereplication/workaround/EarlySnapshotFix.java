package io.filereplication.workaround;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Lock;
import java.util.function.Function;
import java.util.function.Predicate;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.AutoCloseableLock;
import org.apache.ratis.util.DataQueue;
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
        } else if (hasQueuedTasks(division)) {
            call.reject("Is still removing old log segments");
        } else {
            keepFutureTasks(division);
        }
        return request;
    }

    /**
     * A purge follows the task that closes the old segment after an installation. So with an empty queue, that task has
     * ended, and cannot set the flush index back.
     */
    private static boolean hasQueuedTasks(RaftServer.Division division) {
        AtomicBoolean hasTasks = new AtomicBoolean();
        PrivateAccess.LOG_QUEUE.use(
                division, ratis -> hasTasks.set(!queue(ratis, division).isEmpty()));
        return hasTasks.get();
    }

    private static void keepFutureTasks(RaftServer.Division division) {
        PrivateAccess.LOG_QUEUE.use(division, ratis -> {
            DataQueue<?> queue = queue(ratis, division);
            try (var _ = AutoCloseableLock.acquire((Lock) ratis.call(queue, "lock"))) {
                ratis.set(queue, "q", new KeptTasks((Queue<?>) ratis.call(queue, "q")));
            }
        });
    }

    private static DataQueue<?> queue(PrivateAccess ratis, RaftServer.Division division)
            throws ReflectiveOperationException {
        return (DataQueue<?>) ratis.call(ratis.call(division.getRaftLog(), "fileLogWorker"), "queue");
    }

    /** Only an installation clears the queue. Ratis still resets its count of bytes, which only entries increase. */
    @SuppressWarnings("serial") // Never serialized.
    private static final class KeptTasks extends ArrayDeque<Object> {
        KeptTasks(Queue<?> tasks) {
            super(tasks);
        }

        @Override
        public void clear() {}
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
