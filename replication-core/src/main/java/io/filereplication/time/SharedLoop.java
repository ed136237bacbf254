package io.filereplication.time;

import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A parallel loop: runs one step for each item and shares the work with idle workers of a scheduler. The caller runs
 * every step that no worker has taken, so it never depends on a free worker.
 *
 * <p>Meant for steps that block: a disk completes many parallel fsyncs in about the time of one. Other workers join
 * only after slow steps, because waking a thread costs more than an fsync in memory.
 */
final class SharedLoop<T> {
    /** A step that takes at least this long makes the loop request more threads. */
    static final long SLOW_NANOS = TimeUnit.MICROSECONDS.toNanos(200);

    /**
     * On a busy processor, any step may be slow once. Slow steps must therefore outnumber the preceding fast steps, of
     * which at most this many are counted.
     */
    private static final int REMEMBERED_FAST_STEPS = 2;

    private final List<T> items;
    private final Consumer<T> step;
    private final Scheduler scheduler;
    private final int maxThreads;
    private final Signal exits = new Signal();
    // Guarded by this.
    private int next;
    private int taking;
    private boolean shared;
    private @Nullable RuntimeException failure;

    private SharedLoop(List<T> items, Consumer<T> step, Scheduler scheduler, int maxThreads) {
        this.items = items;
        this.step = step;
        this.scheduler = scheduler;
        this.maxThreads = maxThreads;
    }

    /**
     * Returns when {@code step} has ended for every item. If a step throws, no further step begins, and the exception
     * is thrown here after the running steps have ended. An interrupt does not end the wait; the interrupt flag is
     * still set on return.
     */
    static <T> void run(List<T> items, Scheduler scheduler, int maxThreads, Consumer<T> step) {
        SharedLoop<T> loop = new SharedLoop<>(items, step, scheduler, maxThreads);
        loop.take();
        loop.awaitOthers();
    }

    /** Like {@link #run}, but requests the other threads at once. */
    static <T> void runLong(List<T> items, Scheduler scheduler, int maxThreads, Consumer<T> step) {
        SharedLoop<T> loop = new SharedLoop<>(items, step, scheduler, Math.min(maxThreads, items.size()));
        loop.share();
        loop.take();
        loop.awaitOthers();
    }

    private void take() {
        enter();
        boolean completed = false;
        int slowOverFast = 0;
        try {
            for (T item = nextItem(); item != null; item = nextItem()) {
                long begun = scheduler.nanoTime();
                step.accept(item);
                slowOverFast += scheduler.nanoTime() - begun >= SLOW_NANOS ? 1 : -1;
                slowOverFast = Math.max(slowOverFast, -REMEMBERED_FAST_STEPS);
                if (slowOverFast > 0) {
                    share();
                }
            }
            completed = true;
        } catch (RuntimeException e) {
            failed(e);
        } finally {
            exit(completed);
        }
    }

    private synchronized @Nullable T nextItem() {
        return next < items.size() ? items.get(next++) : null;
    }

    private void share() {
        int left;
        synchronized (this) {
            left = shared ? 0 : items.size() - next;
            shared = true;
        }
        boolean mayBeIdle = true; // false when too many tasks are waiting
        for (int i = 0; i < Math.min(left, maxThreads - 1) && mayBeIdle; i++) {
            mayBeIdle = scheduler.tryExecute(this::take);
        }
    }

    private synchronized void enter() {
        taking++;
    }

    private synchronized void exit(boolean completed) {
        next = completed ? next : items.size();
        taking--;
        exits.raise();
    }

    private synchronized void failed(RuntimeException e) {
        failure = failure == null ? e : failure;
    }

    private void awaitOthers() {
        boolean interrupted = false;
        for (CountDownLatch exit = exits.next(); isRunning(); exit = exits.next()) {
            try {
                exit.await();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
        synchronized (this) {
            if (failure != null) {
                throw failure;
            }
        }
    }

    private synchronized boolean isRunning() {
        return taking > 0;
    }
}
