package io.filereplication.workaround;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Lock;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.AutoCloseableLock;
import org.apache.ratis.util.DataQueue;

/**
 * The tasks that wait for the worker of a group's open log. {@code RaftLog.onSnapshotInstalled} drops them
 * (RATIS-2902). No method waits for the disk.
 */
final class LogQueue {
    private LogQueue() {}

    /** Does not count the task that the worker is running. */
    static boolean hasTasks(RaftServer.Division division) {
        AtomicBoolean hasTasks = new AtomicBoolean();
        PrivateAccess.LOG_QUEUE.use(
                division, ratis -> hasTasks.set(!queue(ratis, division).isEmpty()));
        return hasTasks.get();
    }

    /**
     * Lets all present and future tasks outlast an installation. The queue must have no entry to write then, because
     * the worker would expect the entry after the snapshot.
     */
    static void keepTasks(RaftServer.Division division) {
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

    /** Only an installation clears the queue. Ratis still resets its count of bytes, to which only entries add. */
    @SuppressWarnings("serial") // Never serialized.
    private static final class KeptTasks extends ArrayDeque<Object> {
        KeptTasks(Queue<?> tasks) {
            super(tasks);
        }

        @Override
        public void clear() {}
    }
}
