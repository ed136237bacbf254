package io.filereplication.time;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;

/**
 * Runs tasks in order, one at a time, on the workers of a {@link Scheduler}. Each task sees the writes of the earlier ones, so state that only
 * these tasks use needs no lock. A test drives the executor through its scheduler.
 *
 * <p>Thread-safe. Needs no closing: no task begins after the scheduler is closed. A task that throws does not stop the later ones.
 */
public final class SerialExecutor implements Executor {
    private final Scheduler scheduler;
    /** The first task is running, or waits for a worker. Guarded by this. */
    private final Queue<Runnable> tasks = new ArrayDeque<>();

    public SerialExecutor(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    /** Never blocks, never rejects the task, and never runs it on the caller's stack. */
    @Override
    public void execute(Runnable task) {
        if (add(task)) {
            scheduler.executeSoon(this::runFirst);
        }
    }

    /** Like {@link #execute}, after {@code delay}. */
    public void executeAfter(Duration delay, Runnable task) {
        scheduler.schedule(delay, () -> execute(task));
    }

    private void runFirst() {
        try {
            first().run();
        } finally {
            if (removeFirst()) {
                scheduler.executeSoon(this::runFirst);
            }
        }
    }

    /** Returns true if the executor was idle. */
    private synchronized boolean add(Runnable task) {
        tasks.add(task);
        return tasks.size() == 1;
    }

    private synchronized Runnable first() {
        return tasks.element();
    }

    /** Returns true if more tasks wait. */
    private synchronized boolean removeFirst() {
        tasks.remove();
        return !tasks.isEmpty();
    }
}
