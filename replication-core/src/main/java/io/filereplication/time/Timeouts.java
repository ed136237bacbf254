package io.filereplication.time;

import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Timeouts of futures, on one thread for the whole process. The thread ends when it is idle, so timeouts need no owner
 * and also work after a node is closed.
 *
 * <p>{@link CompletableFuture#orTimeout} uses a thread that also runs the application's callbacks, so a single callback
 * that blocks would stop all of our timeouts.
 *
 * <p>Thread-safe. Tasks and the callbacks of these futures must not block.
 */
public final class Timeouts {
    private static final long IDLE_SECONDS = 3;
    private static final ScheduledThreadPoolExecutor TIMER = newTimer();

    private Timeouts() {}

    private static ScheduledThreadPoolExecutor newTimer() {
        ScheduledThreadPoolExecutor timer = new ScheduledThreadPoolExecutor(
                1,
                Thread.ofPlatform().daemon().name("file-replication-timeouts").factory());
        timer.setRemoveOnCancelPolicy(true);
        timer.setKeepAliveTime(IDLE_SECONDS, TimeUnit.SECONDS);
        timer.allowCoreThreadTimeOut(true);
        return timer;
    }

    /** Returns {@code future}, which fails with a {@link TimeoutException} unless it completes in time. */
    public static <T> CompletableFuture<T> failAfter(Duration timeout, CompletableFuture<T> future) {
        return unlessDone(future, timeout, () -> future.completeExceptionally(new TimeoutException()));
    }

    /** Returns {@code future}, which completes with {@code fallback} unless it completes in time. */
    public static <T> CompletableFuture<T> completeAfter(Duration timeout, CompletableFuture<T> future, T fallback) {
        return unlessDone(future, timeout, () -> future.complete(fallback));
    }

    /** Returns an executor that runs each task on the timer's thread after {@code delay}. */
    public static Executor after(Duration delay) {
        return task -> {
            var _ = schedule(delay, task);
        };
    }

    private static <T> CompletableFuture<T> unlessDone(CompletableFuture<T> future, Duration timeout, Runnable end) {
        Objects.requireNonNull(timeout, "timeout");
        if (!future.isDone()) {
            Future<?> timer = schedule(timeout, end);
            var _ = future.whenComplete((value, failure) -> timer.cancel(false));
        }
        return future;
    }

    private static Future<?> schedule(Duration delay, Runnable task) {
        try {
            return TIMER.schedule(task, TimeUnit.NANOSECONDS.convert(delay), TimeUnit.NANOSECONDS);
        } catch (OutOfMemoryError e) {
            if (!WorkerFailure.isLackOfThreads(e)) {
                throw e;
            }
            // The task is queued, and the next call starts the thread. An error would end the caller's loop.
            return new CompletableFuture<>();
        }
    }
}
