package io.filereplication.workaround;

import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;

/**
 * Ends two deadlocks of Ratis. A leader that has removed itself closes its group while it holds the group's lock, and
 * the removal of the group from the server waits for that close.
 *
 * <ul>
 *   <li>The close first waits for the appenders, although one whose follower needs a snapshot waits for that lock. The
 *       fix reports the appenders as stopped, and they end after the close.
 *   <li>Its last step waits up to a day for the running requests, although a write among them needs that lock. An
 *       interrupt makes Ratis skip the wait, and the write then fails.
 * </ul>
 */
public final class RemovedLeaderFix {
    private RemovedLeaderFix() {}

    /** Call this at least once a second, until the group has closed. Never blocks. */
    public static void apply(RaftServer.Division division) {
        PrivateAccess.REMOVED_LEADER.use(division, ratis -> {
            if (division.getInfo().getLifeCycleState() == LifeCycle.State.CLOSING) {
                releaseClose(division, ratis);
            }
        });
    }

    private static void releaseClose(RaftServer.Division division, PrivateAccess ratis)
            throws ReflectiveOperationException {
        Thread[] threads = new Thread[division.getThreadGroup().activeCount()];
        int count = division.getThreadGroup().enumerate(threads);
        for (int i = 0; i < count; i++) {
            boolean isOwn = threads[i].getName().startsWith(division.getMemberId() + "-");
            StackTraceElement step = isOwn ? stepOfClose(threads[i], division) : null;
            // The other steps write to the disk, and must not be interrupted.
            if (step != null && isFrameOf("shutdownAndWait", step)) {
                threads[i].interrupt();
            } else if (step != null && step.getClassName().equals(CompletableFuture.class.getName())) {
                // The group has already forgotten its leader state, but this thread is of an inner class of that state.
                Object leader = ratis.call(threads[i], "this$0");
                ratis.appendersOf(leader)
                        .forEach(appender -> appender.stopAsync().complete(null));
            }
        }
    }

    /** Returns the call that the group is in, or null unless {@code thread} closes the group of a removed leader. */
    private static @Nullable StackTraceElement stepOfClose(Thread thread, RaftServer.Division division) {
        StackTraceElement[] frames = thread.getStackTrace();
        if (Stream.of(frames).anyMatch(frame -> isFrameOf("checkAndUpdateConfiguration", frame))) {
            for (int i = 1; i < frames.length; i++) {
                if (frames[i].getClassName().equals(division.getClass().getName())) {
                    return frames[i - 1];
                }
            }
        }
        return null;
    }

    private static boolean isFrameOf(String method, StackTraceElement frame) {
        return PrivateAccess.REMOVED_LEADER.isFrameOf(method, frame.getClassName(), frame.getMethodName());
    }
}
