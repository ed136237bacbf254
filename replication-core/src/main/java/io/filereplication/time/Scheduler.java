package io.filereplication.time;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;

/**
 * Runs tasks now or later. The production implementation has one timer thread and a bounded pool of workers. A
 * simulation runs all tasks one at a time in virtual time.
 *
 * <p>Thread-safe. An exception of a task is logged and does not stop the scheduler.
 */
public interface Scheduler extends Ticker, AutoCloseable {
    /** Pause before a retry when the task queue was full. */
    Duration WHEN_FULL = Duration.ofMillis(100);

    /**
     * Runs {@code task} on a worker as soon as one is free. The task may block on I/O. Ignored after {@link #close()}.
     */
    void execute(Runnable task);

    /** Like {@link #execute}, but returns false and does nothing if too many tasks are waiting. */
    default boolean tryExecute(Runnable task) {
        try {
            execute(task);
            return true;
        } catch (RejectedExecutionException e) {
            return false;
        }
    }

    /**
     * Like {@link #execute}, but never rejects a task. While too many tasks are waiting, it retries every
     * {@link #WHEN_FULL}.
     */
    default void executeSoon(Runnable task) {
        if (!tryExecute(task)) {
            executeAfter(WHEN_FULL, task);
        }
    }

    /**
     * Runs {@code task} on the timer thread after {@code delay}. The task must not block. Ignored after
     * {@link #close()}.
     */
    Cancellable schedule(Duration delay, Runnable task);

    /**
     * Runs {@code task} on a worker after {@code delay}, as {@link #executeSoon} does. The task may block. Cancelling
     * works only during the delay.
     */
    default Cancellable executeAfter(Duration delay, Runnable task) {
        return schedule(delay, () -> executeSoon(task));
    }

    /**
     * Like {@link #executeAfter}, for the next run of a periodic check. The check may run up to half a second earlier
     * or later, together with others.
     */
    void executeAgain(Duration interval, Runnable check);

    /** Blocks the calling worker for {@code duration}. A simulation runs other tasks in the meantime. */
    void sleep(Duration duration) throws InterruptedException;

    /** Like {@link #sleep}, but ends as soon as {@code event} completes in any way. Returns false after the timeout. */
    default boolean await(CompletableFuture<?> event, Duration timeout) throws InterruptedException {
        try {
            event.get(TimeUnit.NANOSECONDS.convert(timeout), TimeUnit.NANOSECONDS);
            return true;
        } catch (ExecutionException | CancellationException | TimeoutException e) {
            return event.isDone();
        }
    }

    /** Like {@link CompletableFuture#get()}. A simulation runs other tasks in the meantime. */
    default <T> T get(CompletableFuture<T> future) throws ExecutionException, InterruptedException {
        return future.get();
    }

    /** Like {@link Timeouts#failAfter}, so it also works after {@link #close()}. A simulation uses its own time. */
    default <T> CompletableFuture<T> orTimeout(CompletableFuture<T> future, Duration timeout) {
        return Timeouts.failAfter(timeout, future);
    }

    /**
     * Returns true if a {@link SerialExecutor} may run a task on its caller. Tests return false too, to get the delays
     * of a busy executor.
     */
    default boolean mayRunOnCaller() {
        return true;
    }

    /** Creates a fair lock that may be held across I/O. A simulation runs other tasks while the lock is held. */
    default Lock newLock() {
        return new ReentrantLock(true);
    }

    /**
     * The default number of threads in {@link #forEach}. Steps that also compute would delay Raft's threads if there
     * were more.
     */
    int LOOP_THREADS = 16;

    /** Like {@link #forEach(List, int, Consumer)} with {@link #LOOP_THREADS}. */
    default <T> void forEach(List<T> items, Consumer<T> step) {
        forEach(items, LOOP_THREADS, step);
    }

    /**
     * Runs {@code step} for each item and returns when all have ended. Meant for steps that block, for example on a
     * disk. In production, idle workers run some steps in parallel, on at most {@code maxThreads} threads with the
     * caller's.
     *
     * <p>If a step throws, no further step begins and this method throws the exception. An interrupt does not stop the
     * loop; the thread's interrupt flag is still set on return.
     */
    <T> void forEach(List<T> items, int maxThreads, Consumer<T> step);

    /**
     * Like {@link #forEach(List, int, Consumer)} for steps that are known to take long: other workers join before the
     * first step ends.
     */
    <T> void forEachLong(List<T> items, int maxThreads, Consumer<T> step);

    /**
     * Interrupts running tasks, drops waiting ones, and waits for a limited time until all threads have ended.
     * Idempotent.
     */
    @Override
    void close();

    /** A scheduled task. */
    @FunctionalInterface
    interface Cancellable {
        /** Cancels the task if it has not started. Idempotent. */
        void cancel();
    }
}
