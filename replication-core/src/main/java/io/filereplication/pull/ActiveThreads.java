package io.filereplication.pull;

import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The threads that currently work for one puller. The scheduler also has other users, so {@link #close} interrupts only these threads and
 * waits for them. Thread-safe.
 */
final class ActiveThreads {
    private static final Logger LOG = LoggerFactory.getLogger(ActiveThreads.class);
    private static final Duration POLL_INTERVAL = Duration.ofMillis(2);

    /** Work that an interrupt ends. */
    @FunctionalInterface
    interface Body {
        void run() throws InterruptedException;
    }

    private final String owner;
    private final Scheduler scheduler;
    /** How often each thread has entered. A simulation runs other tasks inside a sleeping one, so a thread may enter several times. */
    private final Map<Thread, Integer> depths = new LinkedHashMap<>();

    private boolean closed;

    ActiveThreads(String owner, Scheduler scheduler) {
        this.owner = owner;
        this.scheduler = scheduler;
    }

    /** Runs {@code body} on this thread, unless closed. An interrupt ends {@code body} and is not passed on. */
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

    /** Admits no more work, interrupts the running threads and waits for them, except for the calling thread. */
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
                // This sleeps in the scheduler and not on a monitor: in a simulation, the other threads run only while
                // this one sleeps there.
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
