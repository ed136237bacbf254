package io.filereplication.workaround;

import java.util.stream.Stream;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;

/**
 * Ends a deadlock of Ratis 3.3.0. A leader that has removed itself closes its group while it holds the group's lock. As
 * its last step, it waits up to a day for the running requests, although a write among them needs that lock. The
 * removal of the group from the server would wait just as long. An interrupt makes Ratis skip the wait, and the write
 * then fails.
 *
 * <p>One object watches one group. Thread-safe.
 */
public final class RemovedLeaderFix {
    /** The server forgets a group before its removal waits for the close. */
    private volatile RaftServer.@Nullable Division watched;

    /** Call this about once a second, with null if the server lacks the group. Never blocks. */
    public void apply(RaftServer.@Nullable Division served) {
        RaftServer.Division division = served != null ? served : watched;
        watched = division;
        if (division == null || division.getInfo().getLifeCycleState() != LifeCycle.State.CLOSING) {
            return;
        }
        Thread[] threads = new Thread[division.getThreadGroup().activeCount()];
        int count = division.getThreadGroup().enumerate(threads);
        for (int i = 0; i < count; i++) {
            if (threads[i].getName().startsWith(division.getMemberId() + "-") && awaitsRequests(threads[i], division)) {
                threads[i].interrupt();
            }
        }
    }

    /** The earlier steps of the close write to the disk, and must not be interrupted. */
    private static boolean awaitsRequests(Thread thread, RaftServer.Division division) {
        StackTraceElement[] frames = thread.getStackTrace();
        for (int i = 1; i < frames.length; i++) {
            if (frames[i].getClassName().equals(division.getClass().getName())) {
                return isFrameOf("shutdownAndWait", frames[i - 1])
                        && Stream.of(frames).anyMatch(frame -> isFrameOf("checkAndUpdateConfiguration", frame));
            }
        }
        return false;
    }

    private static boolean isFrameOf(String method, StackTraceElement frame) {
        return PrivateAccess.REMOVED_LEADER.isFrameOf(method, frame.getClassName(), frame.getMethodName());
    }
}
