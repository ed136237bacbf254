package io.filereplication.time;

import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Runs tasks in order, one at a time. Each task sees the writes of the earlier ones, so state that only these tasks use
 * needs no lock. The tasks run on the workers of a {@link Scheduler}, or on a caller that allows it. They must not
 * block.
 *
 * <p>Thread-safe. Needs no closing. A task that throws does not stop the later ones.
 */
public final class SerialExecutor implements Executor {
    /** Beyond this backlog, {@link #executeHereIfIdle} slows its caller down. */
    static final int MAX_WAITING = 16_384;

    private final Scheduler scheduler;
    /** Held while a task runs. */
    private final ReentrantLock turn = new ReentrantLock();

    private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
    /** At least the number of {@link #tasks}. */
    private final AtomicInteger waiting = new AtomicInteger();

    private final AtomicBoolean hasWorker = new AtomicBoolean();

    public SerialExecutor(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    /** Never blocks, never rejects the task, and never runs it on the caller's stack. */
    @Override
    public void execute(Runnable task) {
        waiting.incrementAndGet();
        tasks.add(task);
        requestWorker();
    }

    /** Like {@link #execute}, after {@code delay}. */
    public void executeAfter(Duration delay, Runnable task) {
        scheduler.schedule(delay, () -> execute(task));
    }

    /**
     * Like {@link #execute}, but runs the task on this thread if no other task runs or waits, which saves a thread
     * switch. The caller waits for another task only if more than {@value #MAX_WAITING} are waiting: it then runs the
     * oldest, so that the backlog is bounded.
     */
    public void executeHereIfIdle(Runnable task) {
        boolean isInTask = turn.isHeldByCurrentThread();
        if (!isInTask && scheduler.mayRunOnCaller() && turn.tryLock()) {
            try {
                if (tasks.isEmpty()) {
                    task.run();
                    return;
                }
            } finally {
                turn.unlock();
            }
        }
        execute(task);
        if (!isInTask && waiting.get() > MAX_WAITING) {
            runOldest(1);
        }
    }

    /**
     * Runs the waiting tasks and then {@code task} on this thread, and returns its result. Must not be called by a
     * task.
     */
    public <T extends @Nullable Object> T call(Supplier<T> task) {
        if (turn.isHeldByCurrentThread()) {
            throw new IllegalStateException("A task cannot wait for a later one");
        }
        runOldest(waiting.get());
        return read(task);
    }

    /** Runs {@code query} on this thread between two tasks, ahead of the waiting ones. */
    public <T extends @Nullable Object> T read(Supplier<T> query) {
        turn.lock();
        try {
            return query.get();
        } finally {
            turn.unlock();
        }
    }

    private void requestWorker() {
        if (!tasks.isEmpty() && hasWorker.compareAndSet(false, true)) {
            scheduler.executeSoon(() -> {
                try {
                    runOldest(waiting.get());
                } finally {
                    hasWorker.set(false);
                    requestWorker();
                }
            });
        }
    }

    private void runOldest(int count) {
        for (int i = 0; i < count; i++) {
            turn.lock();
            try {
                Runnable task = tasks.poll();
                if (task == null) {
                    return;
                }
                try {
                    task.run();
                } finally {
                    waiting.decrementAndGet();
                }
            } finally {
                turn.unlock();
            }
        }
    }
}
