package io.filereplication.time;

import io.filereplication.time.SharedThreads.Pool;
import io.filereplication.time.WorkerPool.TaskQueue;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@link Scheduler} of a running node. It limits its parallel tasks, and takes the threads from
 * {@link SharedThreads}.
 *
 * <p>At most {@value #MAX_WAITING_TASKS} tasks wait for a worker. Further tasks are rejected with
 * {@link RejectedExecutionException}, because so many tasks mean that a caller does not bound its work.
 */
public final class ThreadScheduler implements Scheduler {
    /** Maximum number of tasks that wait for a worker. */
    public static final int MAX_WAITING_TASKS = 65_536;
    /** Maximum time that {@link #close()} waits for the threads. */
    public static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(30);

    private static final Logger LOG = LoggerFactory.getLogger(ThreadScheduler.class);

    private final SharedThreads threads;
    private final String label;
    private final Pool shared;
    private final TaskQueue tasks;
    private final TaskQueue dueTasks;

    /**
     * Scheduled tasks that have not started. Closing cancels them, or the timer would retain their owner. Guarded by
     * this, like the next field.
     */
    private final Set<Timed> pending = new HashSet<>();

    private boolean isClosed;

    /** Creates a scheduler that shares its threads with no other. They start when they are needed. */
    public ThreadScheduler(String name, int maxWorkers) {
        this(name, maxWorkers, new SharedThreads(name));
    }

    /** Like {@link #ThreadScheduler(String, int)}, for a part of a node that needs a restart after an error. */
    public ThreadScheduler(String name, int maxWorkers, WorkerFailure failure) {
        this(name, maxWorkers, new SharedThreads(name, failure::record));
    }

    ThreadScheduler(String label, int maxWorkers, SharedThreads threads) {
        if (maxWorkers < 1) {
            throw new IllegalArgumentException("Scheduler '" + label + "' needs at least 1 worker, not " + maxWorkers);
        }
        this.label = label;
        this.threads = threads;
        shared = threads.acquire();
        tasks = shared.workers.newQueue(label, maxWorkers);
        dueTasks = shared.workers.newQueue(label + "-due", 1);
    }

    @Override
    public void execute(Runnable task) {
        if (tasks.waitingTasks() >= MAX_WAITING_TASKS) {
            throw new RejectedExecutionException(
                    this + ": " + MAX_WAITING_TASKS + " tasks are waiting, which is the limit");
        }
        tasks.execute(task);
    }

    @Override
    public synchronized Cancellable schedule(Duration delay, Runnable task) {
        Objects.requireNonNull(task, "task");
        if (isClosed) {
            return () -> {};
        }
        Timed timed = new Timed(task);
        timed.future = shared.timer.schedule(
                () -> dueTasks.execute(timed), Math.max(0, delay.toNanos()), TimeUnit.NANOSECONDS);
        pending.add(timed);
        return timed;
    }

    @Override
    public synchronized void executeAgain(Duration interval, Runnable check) {
        if (!isClosed) {
            shared.checks.add(interval, tasks, check);
        }
    }

    private final class Timed implements Runnable, Cancellable {
        private final Runnable task;
        /** Guarded by the scheduler. */
        private @Nullable Future<?> future;

        Timed(Runnable task) {
            this.task = task;
        }

        @Override
        public void run() {
            synchronized (ThreadScheduler.this) {
                if (!pending.remove(this)) {
                    return;
                }
            }
            task.run();
        }

        @Override
        public void cancel() {
            synchronized (ThreadScheduler.this) {
                if (pending.remove(this) && future != null) {
                    future.cancel(false);
                }
            }
        }
    }

    @Override
    public long nanoTime() {
        return System.nanoTime();
    }

    @Override
    public void sleep(Duration duration) throws InterruptedException {
        TimeUnit.NANOSECONDS.sleep(duration.toNanos());
    }

    @Override
    public <T> void forEach(List<T> items, int maxThreads, Consumer<T> step) {
        SharedLoop.run(items, this, maxThreads, step);
    }

    @Override
    public <T> void forEachLong(List<T> items, int maxThreads, Consumer<T> step) {
        SharedLoop.runLong(items, this, maxThreads, step);
    }

    @Override
    public void close() {
        synchronized (this) {
            if (isClosed) {
                return;
            }
            isClosed = true;
            List.copyOf(pending).forEach(Timed::cancel);
        }
        shared.checks.forget(tasks);
        dueTasks.close();
        tasks.close();
        Deadline deadline = new Deadline(this, CLOSE_TIMEOUT);
        try {
            if (threads.release()) {
                shared.timer.shutdownNow();
                shared.workers.shutDown(CLOSE_TIMEOUT);
            }
            // A task that closes its own scheduler cannot wait for itself.
            boolean isOwnTask = tasks.isRunningOnCurrentThread() || dueTasks.isRunningOnCurrentThread();
            if (!isOwnTask && !(dueTasks.awaitIdle(deadline) && tasks.awaitIdle(deadline))) {
                LOG.warn("{} still runs a task {} after it was closed", this, CLOSE_TIMEOUT);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @Override
    public String toString() {
        return "scheduler " + label;
    }
}
