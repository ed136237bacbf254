package io.filereplication.time;

import java.util.Objects;
import java.util.concurrent.ScheduledFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * One timer thread and one pool of workers for many {@link Scheduler}s, such as one for each Raft group.
 *
 * <p>A scheduler whose tasks block never delays another; see {@link WorkerPool}. That includes scheduled tasks: the
 * timer thread only passes them to a worker, which runs those of one scheduler in order. All threads end when the last
 * scheduler is closed.
 *
 * <p>With a pool for each group, periodic checks would keep idle threads alive. One bounded pool could be filled by a
 * group whose disk hangs.
 *
 * <p>Thread-safe.
 */
public final class SharedThreads {

    private final String name;
    private final Consumer<Error> onError;

    /** Null while no scheduler is open. Guarded by this, like the next field. */
    private @Nullable Pool pool;

    private int openSchedulers;

    /**
     * The threads are daemons with the names {@code name-timer} and {@code name-worker-n}. A busy worker has its
     * scheduler's label.
     */
    public SharedThreads(String name) {
        this(name, error -> {});
    }

    /** {@code onError} gets each error of a task, a worker or the timer; see {@link WorkerFailure}. */
    public SharedThreads(String name, Consumer<Error> onError) {
        this.onError = onError;
        this.name = Objects.requireNonNull(name, "name");
    }

    /**
     * Creates a scheduler that runs at most {@code maxWorkers} tasks at a time. Closing it does not affect the others.
     */
    public Scheduler newScheduler(String label, int maxWorkers) {
        return new ThreadScheduler(label, maxWorkers, this);
    }

    synchronized Pool acquire() {
        if (pool == null) {
            pool = new Pool(name, onError);
        }
        openSchedulers++;
        return pool;
    }

    /** Returns true if the last scheduler was closed. */
    synchronized boolean release() {
        if (--openSchedulers == 0) {
            pool = null;
        }
        return openSchedulers == 0;
    }

    static final class Pool {
        final WorkerPool workers;
        final ScheduledThreadPoolExecutor timer;
        final PeriodicChecks checks;

        Pool(String name, Consumer<Error> onError) {
            workers = new WorkerPool(name, onError);
            ThreadFactory factory = body -> workers.own(new Thread(workers.reporting(body), name + "-timer"));
            timer = new ScheduledThreadPoolExecutor(1, factory, new ThreadPoolExecutor.DiscardPolicy()) {
                // The future would swallow an error, and the due task would be lost in silence.
                @Override
                public ScheduledFuture<?> schedule(Runnable task, long delay, TimeUnit unit) {
                    return super.schedule(workers.reporting(task), delay, unit);
                }
            };
            timer.setRemoveOnCancelPolicy(true);
            checks = new PeriodicChecks(timer, workers.newExecutor(name + "-checks", Integer.MAX_VALUE));
        }
    }
}
