package io.filereplication.time;

import io.filereplication.time.ThreadScheduler.OwnThreads;
import io.filereplication.time.WorkerPool.TaskQueue;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One timer thread and one pool of workers for many {@link Scheduler}s, such as one for each Raft group.
 *
 * <p>A scheduler whose tasks block never delays another; see {@link WorkerPool}. That includes scheduled tasks: the timer thread only
 * passes them to a worker, which runs those of one scheduler in order. All threads end when the last scheduler is closed.
 *
 * <p>With a pool for each group, periodic checks would keep idle threads alive. One bounded pool could be filled by a group whose disk
 * hangs.
 *
 * <p>Thread-safe.
 */
public final class SharedThreads {
    private static final Logger LOG = LoggerFactory.getLogger(SharedThreads.class);

    private final String name;

    /** Null while no scheduler is open. Guarded by this, like the next field. */
    private @Nullable Pool pool;

    private int openSchedulers;

    /** The threads are daemons with the names {@code name-timer} and {@code name-worker-n}. A busy worker has its scheduler's label. */
    public SharedThreads(String name) {
        this.name = Objects.requireNonNull(name, "name");
    }

    /** Creates a scheduler that runs at most {@code maxWorkers} tasks at a time. Closing it does not affect the others. */
    public synchronized Scheduler newScheduler(String label, int maxWorkers) {
        if (maxWorkers < 1) {
            throw new IllegalArgumentException("Scheduler '" + label + "' needs at least 1 worker, not " + maxWorkers);
        }
        if (pool == null) {
            pool = new Pool(name);
        }
        openSchedulers++;
        return new Share(label, maxWorkers, pool);
    }

    /** Returns true if the last scheduler was closed. */
    private synchronized boolean release() {
        if (--openSchedulers == 0) {
            pool = null;
        }
        return openSchedulers == 0;
    }

    private static final class Pool {
        final WorkerPool workers;
        final ScheduledThreadPoolExecutor timer;

        Pool(String name) {
            OwnThreads threads = new OwnThreads(name);
            workers = new WorkerPool(threads);
            timer = new ScheduledThreadPoolExecutor(1, threads::newTimer, new ThreadPoolExecutor.DiscardPolicy());
            timer.setRemoveOnCancelPolicy(true);
        }
    }

    private final class Share implements Scheduler {
        private final String label;
        private final Pool shared;
        private final TaskQueue tasks;
        private final TaskQueue dueTasks;

        /** Scheduled tasks that have not started. Closing cancels them, or the timer would retain their owner. Guarded by this, like the next field. */
        private final Set<Timed> pending = new HashSet<>();

        private boolean isClosed;

        Share(String label, int maxWorkers, Pool shared) {
            this.label = label;
            this.shared = shared;
            tasks = shared.workers.newQueue(label, maxWorkers);
            dueTasks = shared.workers.newQueue(label + "-due", 1);
        }

        @Override
        public void execute(Runnable task) {
            if (tasks.waitingTasks() >= ThreadScheduler.MAX_WAITING_TASKS) {
                throw new RejectedExecutionException(
                        this + ": " + ThreadScheduler.MAX_WAITING_TASKS + " tasks are waiting, which is the limit");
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

        private final class Timed implements Runnable, Cancellable {
            private final Runnable task;
            /** Guarded by the scheduler. */
            private @Nullable Future<?> future;

            Timed(Runnable task) {
                this.task = task;
            }

            @Override
            public void run() {
                synchronized (Share.this) {
                    if (!pending.remove(this)) {
                        return;
                    }
                }
                task.run();
            }

            @Override
            public void cancel() {
                synchronized (Share.this) {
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
            dueTasks.close();
            tasks.close();
            Deadline deadline = new Deadline(this, ThreadScheduler.CLOSE_TIMEOUT);
            try {
                if (release()) {
                    shared.timer.shutdownNow();
                    shared.workers.shutDown(ThreadScheduler.CLOSE_TIMEOUT);
                }
                // A task that closes its own scheduler cannot wait for itself.
                boolean isOwnTask = tasks.isRunningOnCurrentThread() || dueTasks.isRunningOnCurrentThread();
                if (!isOwnTask && !(dueTasks.awaitIdle(deadline) && tasks.awaitIdle(deadline))) {
                    LOG.warn("{} still runs a task {} after it was closed", this, ThreadScheduler.CLOSE_TIMEOUT);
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
}
