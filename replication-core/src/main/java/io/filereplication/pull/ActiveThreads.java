package io.filereplication.pull;

import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks the threads that are running tasks of one puller. The scheduler is shared, so {@link #close} interrupts and
 * awaits only these threads. Thread-safe.
 */
final class ActiveThreads {
    private static final Logger LOG = LoggerFactory.getLogger(ActiveThreads.class);

    /** An interruptible task. */
    @FunctionalInterface
    interface Body {
        void run() throws InterruptedException;
    }

    private final String owner;
    private final Scheduler scheduler;
    /**
     * The reentry count of each thread. A simulation runs other tasks inside a sleeping one, so a thread may enter
     * several times.
     */
    private final Map<Thread, Integer> depths = new LinkedHashMap<>();

    /** The threads that {@link #close} waits for. */
    private final Map<Thread, CompletableFuture<Void>> awaited = new LinkedHashMap<>();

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
        Thread self = Thread.currentThread();
        boolean isLast = depths.computeIfPresent(self, (thread, depth) -> depth == 1 ? null : depth - 1) == null;
        if (closed) {
            Thread.interrupted(); // clears the interrupt from close(), which must not affect the thread's next task
            CompletableFuture<Void> exited = isLast ? awaited.remove(self) : null;
            if (exited != null) {
                exited.complete(null);
            }
        }
    }

    /** Rejects further work, interrupts the running threads and waits for them, except for the calling thread. */
    void close(Duration timeout) {
        Thread self = Thread.currentThread();
        CompletableFuture<Void> exited;
        synchronized (this) {
            closed = true;
            for (Thread thread : depths.keySet()) {
                if (thread != self) {
                    thread.interrupt();
                    awaited.putIfAbsent(thread, new CompletableFuture<>());
                }
            }
            exited = CompletableFuture.allOf(awaited.values().toArray(CompletableFuture[]::new));
        }
        try {
            if (!scheduler.await(exited, timeout)) {
                LOG.warn("{}: workers are still running {} after close", owner, timeout);
            }
        } catch (InterruptedException e) {
            self.interrupt();
        }
    }
}
