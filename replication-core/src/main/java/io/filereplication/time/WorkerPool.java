package io.filereplication.time;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.HashSet;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Worker threads that many executors share. Each executor has its own queue and its own limit of parallel tasks, and
 * the pool grows up to the sum of these limits. So an executor whose tasks block never delays another, and an idle
 * executor has no thread.
 *
 * <p>The pool wakes or starts one worker at a time, and that worker wakes the next if tasks are still waiting. A burst
 * of short tasks, such as the periodic checks of many groups, therefore needs few threads. A worker ends after
 * {@value #IDLE_SECONDS} idle seconds.
 *
 * <p>Thread-safe.
 */
public final class WorkerPool {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerPool.class);
    private static final long IDLE_SECONDS = 10;

    private final Consumer<Error> onError;
    private final ThreadPoolExecutor workers;
    /**
     * Tracks the threads until they have ended, because an executor reports its termination slightly earlier. Weak, so
     * that threads that have ended or could not start are forgotten. Overriding {@link Thread#start} would not track
     * them, because Java's executors do not call that method.
     */
    private final Set<Thread> threads = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));

    private final Runnable work = reporting(this::work);

    /** One element for each worker that a queue has requested. Guarded by this, like the next field. */
    private final Queue<TaskQueue> requests = new ArrayDeque<>();
    /** True from the wake-up of a worker until that worker runs. */
    private boolean isWaking;

    /**
     * The threads are daemons. An idle one has the name {@code name-worker-n}, and a busy one the label of its
     * executor.
     */
    public WorkerPool(String name) {
        this(name, error -> {});
    }

    /** {@code onError} gets each error of a task or of the pool itself, and must need no heap. */
    public WorkerPool(String name, Consumer<Error> onError) {
        this(name, onError, Thread::new);
    }

    /** For tests whose {@code factory} fails. */
    WorkerPool(String name, Consumer<Error> onError, BiFunction<Runnable, String, Thread> factory) {
        this.onError = onError;
        AtomicInteger made = new AtomicInteger();
        ThreadFactory numbered = body -> own(factory.apply(body, name + "-worker-" + made.incrementAndGet()));
        workers = new ThreadPoolExecutor(
                0,
                Integer.MAX_VALUE,
                IDLE_SECONDS,
                TimeUnit.SECONDS,
                new SynchronousQueue<>(),
                numbered,
                new ThreadPoolExecutor.DiscardPolicy());
    }

    /** Returns a task that runs {@code body}, and reports an error before it passes the error on. */
    Runnable reporting(Runnable body) {
        return () -> {
            try {
                body.run();
            } catch (Error e) {
                onError.accept(e);
                throw e;
            }
        };
    }

    /** Makes a new thread a daemon for which {@link #shutDown} waits. */
    Thread own(Thread thread) {
        thread.setDaemon(true);
        threads.add(thread);
        return thread;
    }

    /**
     * Creates an executor that starts its tasks in order, at most {@code maxWorkers} at a time. It rejects no task, and
     * needs no closing.
     */
    public Executor newExecutor(String label, int maxWorkers) {
        return newQueue(label, maxWorkers);
    }

    TaskQueue newQueue(String label, int maxWorkers) {
        return new TaskQueue(label, maxWorkers);
    }

    /**
     * From now on, a worker ends as soon as it is idle. The executors keep working. Neither interrupts a task nor
     * waits.
     */
    public void releaseIdleWorkers() {
        workers.setKeepAliveTime(1, TimeUnit.NANOSECONDS);
    }

    /** Ends all threads, and waits for them unless the caller is one. Call this after closing all queues. */
    void shutDown(Duration timeout) throws InterruptedException {
        workers.shutdown();
        if (threads.contains(Thread.currentThread())) {
            return;
        }
        long deadline = System.nanoTime() + timeout.toNanos();
        for (Thread thread : threads.toArray(new Thread[0])) {
            thread.join(Math.max(1, (deadline - System.nanoTime()) / 1_000_000));
            if (thread.isAlive()) {
                LOG.warn("{} is still running {} after its scheduler was closed", thread.getName(), timeout);
            }
        }
    }

    private synchronized void addRequest(TaskQueue queue) {
        requests.add(queue);
    }

    /**
     * Wakes or starts a worker if tasks are waiting for one. Each new task does that too. Call this regularly for a
     * pool whose users send no further task until the last one has run, because its thread may have failed to start.
     */
    public void wakeWorker() {
        synchronized (this) {
            if (isWaking || requests.isEmpty()) {
                return;
            }
            isWaking = true;
        }
        try {
            workers.execute(work);
        } catch (OutOfMemoryError e) {
            // The requests stay. The next free worker takes them, and the next call tries to start a thread again.
            stopWaking();
            onError.accept(e);
            LOG.warn("Cannot start a thread, so tasks are delayed: {}", e.toString());
        }
    }

    private synchronized void stopWaking() {
        isWaking = false;
    }

    private synchronized @Nullable TaskQueue nextRequest() {
        return requests.poll();
    }

    private void work() {
        stopWaking();
        Thread thread = Thread.currentThread();
        String idleName = thread.getName();
        for (TaskQueue queue = nextRequest(); queue != null; queue = nextRequest()) {
            wakeWorker(); // before the tasks, which may block
            thread.setName(queue.label);
            queue.runTasks();
        }
        thread.setName(idleName);
    }

    /** The tasks of one executor. */
    final class TaskQueue implements Executor {
        private final String label;
        private final int maxWorkers;

        // Everything below is guarded by this.

        private final Queue<Runnable> waiting = new ArrayDeque<>();
        private final Set<Thread> busy = new HashSet<>();
        /** Workers that were requested from the pool, including those that have not arrived. */
        private int workerCount;

        private boolean isClosed;

        private TaskQueue(String label, int maxWorkers) {
            if (maxWorkers < 1) {
                throw new IllegalArgumentException(
                        "Executor '" + label + "' needs at least 1 worker, not " + maxWorkers);
            }
            this.label = Objects.requireNonNull(label, "label");
            this.maxWorkers = maxWorkers;
        }

        /** Ignores the task after {@link #close}. */
        @Override
        public void execute(Runnable task) {
            if (add(task)) {
                addRequest(this);
            }
            wakeWorker(); // also at the limit, because the thread for an earlier request may have failed to start
        }

        /** Like {@link #execute}, but the calling worker becomes the worker of this queue if that needs one. */
        void executeOnCaller(Runnable task) {
            if (add(task)) {
                Thread.currentThread().setName(label);
                runTasks();
            } else {
                wakeWorker();
            }
        }

        /** Returns true if the caller must provide a worker. */
        private synchronized boolean add(Runnable task) {
            Objects.requireNonNull(task, "task");
            if (isClosed) {
                return false;
            }
            waiting.add(task);
            if (workerCount == maxWorkers) {
                return false;
            }
            workerCount++;
            return true;
        }

        synchronized int waitingTasks() {
            return waiting.size();
        }

        private void runTasks() {
            for (Runnable task = nextTask(); task != null; task = nextTask()) {
                try {
                    task.run();
                } catch (RuntimeException | Error e) {
                    if (e instanceof Error error) {
                        onError.accept(error);
                    }
                    LOG.error("{}: a task failed", label, e);
                }
            }
        }

        private synchronized @Nullable Runnable nextTask() {
            // An interrupt was meant for the previous task.
            var _ = Thread.interrupted();
            Runnable task = waiting.poll();
            if (task == null) {
                workerCount--;
                busy.remove(Thread.currentThread());
                notifyAll();
            } else {
                busy.add(Thread.currentThread());
            }
            return task;
        }

        /** Drops the waiting tasks, and interrupts the running ones. */
        synchronized void close() {
            isClosed = true;
            waiting.clear();
            busy.forEach(Thread::interrupt);
        }

        synchronized boolean isRunningOnCurrentThread() {
            return busy.contains(Thread.currentThread());
        }

        /** Waits until no task runs. Returns false at {@code deadline}. */
        synchronized boolean awaitIdle(Deadline deadline) throws InterruptedException {
            while (!busy.isEmpty()) {
                if (deadline.isOver()) {
                    return false;
                }
                TimeUnit.NANOSECONDS.timedWait(this, deadline.left().toNanos());
            }
            return true;
        }
    }
}
