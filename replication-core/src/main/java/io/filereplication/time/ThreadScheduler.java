package io.filereplication.time;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@link Scheduler} of a running node: one timer thread and a bounded pool of workers. All are daemon threads with the
 * names {@code name-timer} and {@code name-worker-n}. Idle workers end after a while.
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
    private static final long IDLE_WORKER_SECONDS = 30;

    private final String name;
    private final OwnThreads threads;
    private final ThreadPoolExecutor workers;
    private final ScheduledThreadPoolExecutor timer;

    /**
     * Creates a scheduler. Its threads start when they are needed.
     *
     * @param name prefix of the thread names
     * @param workerCount maximum number of parallel tasks, at least 1
     */
    public ThreadScheduler(String name, int workerCount) {
        this.name = Objects.requireNonNull(name, "name");
        if (workerCount < 1) {
            throw new IllegalArgumentException("Scheduler '" + name + "' needs at least 1 worker, not " + workerCount);
        }
        threads = new OwnThreads(name);
        workers = new ThreadPoolExecutor(
                workerCount,
                workerCount,
                IDLE_WORKER_SECONDS,
                TimeUnit.SECONDS,
                new LinkedBlockingQueue<>(MAX_WAITING_TASKS),
                threads::newWorker,
                this::onRejected);
        workers.allowCoreThreadTimeOut(true);
        timer = new ScheduledThreadPoolExecutor(1, threads::newTimer, this::onRejected);
        timer.setRemoveOnCancelPolicy(true);
    }

    @Override
    public long nanoTime() {
        return System.nanoTime();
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
    public void execute(Runnable task) {
        Objects.requireNonNull(task, "task");
        try {
            workers.execute(() -> runLogged(task));
        } catch (OutOfMemoryError e) {
            // Usually the process cannot create another thread. Callers expect a rejection, not an Error.
            throw new RejectedExecutionException(this + ": cannot start a thread", e);
        }
    }

    @Override
    public Cancellable schedule(Duration delay, Runnable task) {
        Objects.requireNonNull(task, "task");
        try {
            ScheduledFuture<?> scheduled =
                    timer.schedule(() -> runLogged(task), Math.max(0, delay.toNanos()), TimeUnit.NANOSECONDS);
            return () -> scheduled.cancel(false);
        } catch (RejectedExecutionException e) {
            if (!timer.isShutdown()) {
                throw e;
            }
            return () -> {};
        }
    }

    @Override
    public void sleep(Duration duration) throws InterruptedException {
        TimeUnit.NANOSECONDS.sleep(duration.toNanos());
    }

    @Override
    public void close() {
        timer.shutdownNow();
        workers.shutdownNow();
        if (threads.includeCurrent()) {
            return; // a task that closes its own scheduler cannot wait for itself
        }
        try {
            threads.join(CLOSE_TIMEOUT);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void runLogged(Runnable task) {
        try {
            task.run();
        } catch (RuntimeException | Error e) {
            LOG.error("{}: a task failed", this, e);
        }
    }

    private void onRejected(Runnable task, ThreadPoolExecutor pool) {
        if (!pool.isShutdown()) {
            throw new RejectedExecutionException(
                    this + ": " + MAX_WAITING_TASKS + " tasks are waiting, which is the limit");
        }
    }

    @Override
    public String toString() {
        return "scheduler " + name;
    }

    /** Creates the threads and tracks them until they have ended. An executor reports its termination slightly earlier. */
    static final class OwnThreads {
        private final String name;
        private final AtomicInteger made = new AtomicInteger();
        /**
         * Weak, so that threads that have ended or could not start are forgotten. Overriding {@link Thread#start} would not track them, because
         * the executors of Java 21 do not call that method. Guarded by this.
         */
        private final Set<Thread> known = Collections.newSetFromMap(new WeakHashMap<>());

        OwnThreads(String name) {
            this.name = name;
        }

        Thread newWorker(Runnable body) {
            return newThread(body, name + "-worker-" + made.incrementAndGet());
        }

        Thread newTimer(Runnable body) {
            return newThread(body, name + "-timer");
        }

        private synchronized Thread newThread(Runnable body, String threadName) {
            Thread thread = new Thread(body, threadName);
            thread.setDaemon(true);
            known.add(thread);
            return thread;
        }

        private synchronized List<Thread> known() {
            return new ArrayList<>(known);
        }

        synchronized boolean includeCurrent() {
            return known.contains(Thread.currentThread());
        }

        void join(Duration timeout) throws InterruptedException {
            long deadline = System.nanoTime() + timeout.toNanos();
            for (Thread thread : known()) {
                thread.join(Math.max(1, (deadline - System.nanoTime()) / 1_000_000));
                if (thread.isAlive()) {
                    LOG.warn("{} is still running {} after its scheduler was closed", thread.getName(), timeout);
                }
            }
        }
    }
}
