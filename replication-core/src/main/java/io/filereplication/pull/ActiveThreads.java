package io.filereplication.pull;

import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks the threads that are running tasks of one puller. The scheduler is shared, so {@link #close} interrupts and awaits only these
 * threads. Thread-safe.
 */
final class ActiveThreads {
    private static final Logger LOG = LoggerFactory.getLogger(ActiveThreads.class);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(2);

    /** An interruptible task. */
    @FunctionalInterface
    interface Body {
        void run() throws InterruptedException;
    }

    private final String owner;
    private final Scheduler scheduler;
    /** The reentry count of each thread. A simulation runs other tasks inside a sleeping one, so a thread may enter several times. */
    private final Map<Thread, Integer> depths = new LinkedHashMap<>();

    private boolean closed;

    ActiveThreads(String owner, Scheduler scheduler) {
        this.owner = owner;
        this.scheduler = scheduler;
    }

    /** Runs {@code body} on this thread, unless closed. An interrupt aborts {@code body} and is not propagated. */
    void run(Body body) {
        if (!enter()) {
            return;
        }
        try {
            body.run();
        } catch (InterruptedException e) {
            LOG.debug("{}: interrupted", owner);
        } finally {
            exit();
        }
    }

    private synchronized boolean enter() {
        if (!closed) {
            depths.merge(Thread.currentThread(), 1, Integer::sum);
        }
        return !closed;
    }

    private synchronized void exit() {
        depths.computeIfPresent(Thread.currentThread(), (thread, depth) -> depth == 1 ? null : depth - 1);
        if (closed) {
            Thread.interrupted(); // ours; the thread's next task belongs to somebody else
        }
    }

    /** Rejects further work, interrupts the running threads and waits for them, except for the calling thread. */
    void close(Duration timeout) {
        Thread self = Thread.currentThread();
        synchronized (this) {
            closed = true;
            for (Thread thread : depths.keySet()) {
                if (thread != self) {
                    thread.interrupt();
                }
            }
        }
        long deadline = scheduler.nanoTime() + timeout.toNanos();
        try {
            while (othersThan(self) > 0) {
                if (deadline - scheduler.nanoTime() <= 0) {
                    LOG.warn("{}: {} workers are still running {} after close", owner, othersThan(self), timeout);
                    return;
                }
                // Sleep in the scheduler, not on a monitor: a simulation runs the other threads only during such a
                // sleep.
                scheduler.sleep(POLL_INTERVAL);
            }
        } catch (InterruptedException e) {
            self.interrupt();
        }
    }

    private synchronized int othersThan(Thread self) {
        return depths.containsKey(self) ? depths.size() - 1 : depths.size();
    }
}
