package io.filereplication.time;

import io.filereplication.time.ThreadScheduler.OwnThreads;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One timer thread and one pool of workers for many {@link Scheduler}s, such as one for each Raft group.
 *
 * <p>Each scheduler has its own queue and its own limit of parallel tasks, and the pool grows up to the sum of these limits. So a
 * scheduler whose tasks block never delays another. A worker is created only if none is idle, and ends after 30 idle seconds. All
 * threads end when the last scheduler is closed.
 *
 * <p>Thread-safe.
 */
public final class SharedThreads {
    private static final Logger LOG = LoggerFactory.getLogger(SharedThreads.class);
    private static final long IDLE_WORKER_SECONDS = 30;

    private final String name;

    /** Null while no scheduler is open. Guarded by this, like the next field. */
    private @Nullable Pool pool;

    private int openSchedulers;

    /** The threads are daemons with the names {@code name-timer} and {@code name-worker-n}. */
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
        final OwnThreads threads;
        final ThreadPoolExecutor workers;
        final ScheduledThreadPoolExecutor timer;

        Pool(String name) {
            threads = new OwnThreads(name);
            workers = new ThreadPoolExecutor(
                    0,
                    Integer.MAX_VALUE,
                    IDLE_WORKER_SECONDS,
                    TimeUnit.SECONDS,
                    new SynchronousQueue<>(),
                    threads::newWorker);
            timer = new ScheduledThreadPoolExecutor(1, threads::newTimer, new ThreadPoolExecutor.DiscardPolicy());
            timer.setRemoveOnCancelPolicy(true);
        }
    }

    private final class Share implements Scheduler {
        private final String label;
        private final int maxWorkers;
        private final Pool shared;

        // Everything below is guarded by this.

        private final Queue<Runnable> waiting = new ArrayDeque<>();
        /** Workers that run a task of this scheduler. */
        private final Set<Thread> busy = new HashSet<>();
        /** The timer thread, while it runs a task of this scheduler. */
        private @Nullable Thread busyTimer;
        /** Workers that were taken from the pool, including those that have not started. */
        private int workers;

        private boolean isClosed;

        Share(String label, int maxWorkers, Pool shared) {
            this.label = label;
            this.maxWorkers = maxWorkers;
            this.shared = shared;
        }

        @Override
        public synchronized void execute(Runnable task) {
            Objects.requireNonNull(task, "task");
            if (isClosed) {
                return;
            }
            if (waiting.size() >= ThreadScheduler.MAX_WAITING_TASKS) {
                throw new RejectedExecutionException(
                        this + ": " + waiting.size() + " tasks are waiting, which is the limit");
            }
            if (workers < maxWorkers) {
                try {
                    shared.workers.execute(this::work);
                } catch (OutOfMemoryError e) {
                    // Usually the process cannot create another thread. Callers expect a rejection, not an Error.
                    throw new RejectedExecutionException(this + ": cannot start a thread", e);
                }
                workers++;
            }
            waiting.add(task);
        }

        private void work() {
            for (Runnable task = next(); task != null; task = next()) {
                runLogged(task);
            }
        }

        private synchronized @Nullable Runnable next() {
            // An interrupt was meant for the previous task.
            var unused = Thread.interrupted();
            Runnable task = waiting.poll();
            if (task == null) {
                workers--;
                busy.remove(Thread.currentThread());
                notifyAll();
            } else {
                busy.add(Thread.currentThread());
            }
            return task;
        }

        @Override
        public Cancellable schedule(Duration delay, Runnable task) {
            Objects.requireNonNull(task, "task");
            ScheduledFuture<?> scheduled =
                    shared.timer.schedule(() -> runOnTimer(task), Math.max(0, delay.toNanos()), TimeUnit.NANOSECONDS);
            return () -> scheduled.cancel(false);
        }

        private void runOnTimer(Runnable task) {
            synchronized (this) {
                if (isClosed) {
                    return;
                }
                busyTimer = Thread.currentThread();
            }
            runLogged(task);
            synchronized (this) {
                busyTimer = null;
                notifyAll();
            }
        }

        private void runLogged(Runnable task) {
            try {
                task.run();
            } catch (RuntimeException | Error e) {
                LOG.error("{}: a task failed", this, e);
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
        public <T> void forEach(List<T> items, Consumer<T> step) {
            SharedLoop.run(items, this, step);
        }

        @Override
        public void close() {
            synchronized (this) {
                if (isClosed) {
                    return;
                }
                isClosed = true;
                waiting.clear();
                busy.forEach(Thread::interrupt);
            }
            boolean isLast = release();
            if (isLast) {
                shared.timer.shutdownNow();
                shared.workers.shutdownNow();
            }
            try {
                if (isLast && !shared.threads.includeCurrent()) {
                    shared.threads.join(ThreadScheduler.CLOSE_TIMEOUT);
                } else {
                    awaitTasks();
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }

        private synchronized void awaitTasks() throws InterruptedException {
            if (busy.contains(Thread.currentThread()) || Thread.currentThread().equals(busyTimer)) {
                return; // a task that closes its own scheduler cannot wait for itself
            }
            long deadline = System.nanoTime() + ThreadScheduler.CLOSE_TIMEOUT.toNanos();
            while (!busy.isEmpty() || busyTimer != null) {
                long remaining = deadline - System.nanoTime();
                if (remaining <= 0) {
                    LOG.warn("{} still runs a task {} after it was closed", this, ThreadScheduler.CLOSE_TIMEOUT);
                    return;
                }
                TimeUnit.NANOSECONDS.timedWait(this, remaining);
            }
        }

        @Override
        public String toString() {
            return "scheduler " + label;
        }
    }
}
