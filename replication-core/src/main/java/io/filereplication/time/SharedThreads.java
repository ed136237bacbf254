package io.filereplication.time;

import java.util.Objects;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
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

    /** Null while no scheduler is open. Guarded by this, like the next field. */
    private @Nullable Pool pool;

    private int openSchedulers;

    /**
     * The threads are daemons with the names {@code name-timer} and {@code name-worker-n}. A busy worker has its
     * scheduler's label.
     */
    public SharedThreads(String name) {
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
            pool = new Pool(name);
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

        Pool(String name) {
            workers = new WorkerPool(name);
            timer = new ScheduledThreadPoolExecutor(
                    1, body -> workers.own(new Thread(body, name + "-timer")), new ThreadPoolExecutor.DiscardPolicy());
            timer.setRemoveOnCancelPolicy(true);
            checks = new PeriodicChecks(timer, workers.newExecutor(name + "-checks", Integer.MAX_VALUE));
        }
    }
}
