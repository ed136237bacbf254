package io.filereplication.time;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Runs the application's callbacks of one group, and completes the futures that the API returns.
 *
 * <p>Callbacks may block, so they may occupy all {@value #MAX_THREADS} threads. Three rules prevent a deadlock then:
 *
 * <ul>
 *   <li>A caller of {@code get} or {@code join} completes the future itself if no thread is free.
 *   <li>A call that a running callback has made completes on a second set of threads. So that callback can also wait
 *       for a derived future, such as one of {@link CompletableFuture#allOf}, whose waiters we cannot see.
 *   <li>The plugin's own steps have a third set, which never runs the application's code.
 * </ul>
 *
 * <p>Thread-safe. Rejects no task, and keeps working after the group is closed.
 */
public final class Callbacks {
    /** The size of each set of threads. */
    public static final int MAX_THREADS = 256;

    /** Set on a thread that runs a callback. The flag turns false when that callback returns. */
    private static final ThreadLocal<@Nullable AtomicBoolean> RUNNING = new ThreadLocal<>();

    private final Threads outer;
    private final Threads nested;
    private final Executor own;

    /** The names of busy threads begin with {@code name}. */
    public Callbacks(WorkerPool pool, String name) {
        outer = new Threads(pool.newExecutor(name + "-continuations", MAX_THREADS));
        nested = new Threads(pool.newExecutor(name + "-nested", MAX_THREADS));
        own = pool.newExecutor(name + "-calls", MAX_THREADS);
    }

    /** Runs everything on {@code executor}, which must have no limit of threads. */
    public Callbacks(Executor executor) {
        outer = new Threads(executor);
        nested = outer;
        own = executor;
    }

    /** Runs the application's code. */
    public Executor application() {
        return outer;
    }

    /** Runs the plugin's own steps for the calls of the API. They may wait for a disk. */
    public Executor own() {
        return own;
    }

    /**
     * Returns a future for the application with a {@code part} of the value of {@code ours}. Its callbacks never run on
     * the thread that completes {@code ours}. If the application completes the future, {@code ours} is cancelled.
     */
    public <T, P> CompletableFuture<P> handOver(CompletableFuture<T> ours, Function<T, P> part) {
        HandedOver<P> theirs = new HandedOver<>();
        var unused = ours.whenComplete((value, failure) -> theirs.deliver(() -> {
            if (failure == null) {
                theirs.complete(part.apply(value));
            } else {
                theirs.completeExceptionally(failure);
            }
        }));
        var unusedToo = theirs.whenComplete((value, failure) -> ours.cancel(false));
        return theirs;
    }

    /**
     * Returns {@code future}, and lets it complete on a thread of {@link #own}. Parts of the plugin that use the API call
     * this method before they add callbacks, so that those do not wait behind the application's.
     */
    public static <T> CompletableFuture<T> forPlugin(CompletableFuture<T> future) {
        if (future instanceof Callbacks.HandedOver<T> handed) {
            handed.takeBack();
        }
        return future;
    }

    /** A set of threads for the application's code. */
    private static final class Threads implements Executor {
        private final Executor executor;
        private final AtomicInteger unfinished = new AtomicInteger();

        Threads(Executor executor) {
            this.executor = executor;
        }

        @Override
        public void execute(Runnable callback) {
            unfinished.incrementAndGet();
            executor.execute(() -> {
                AtomicBoolean isRunning = new AtomicBoolean(true);
                RUNNING.set(isRunning);
                try {
                    callback.run();
                } finally {
                    isRunning.set(false);
                    RUNNING.remove();
                    unfinished.decrementAndGet();
                }
            });
        }

        /** Returns false if each task that was submitted so far gets a thread without waiting for another task. */
        boolean isOverloaded() {
            return unfinished.get() > MAX_THREADS;
        }
    }

    private final class HandedOver<T> extends CompletableFuture<T> {
        private final @Nullable AtomicBoolean isCallerRunning = RUNNING.get();
        /** Completes when the outcome is known. Has the task that completes this future, if that task lacks a thread. */
        private final CompletableFuture<Optional<Runnable>> stalled = new CompletableFuture<>();

        private volatile boolean isForPlugin;

        void deliver(Runnable completion) {
            if (isDone()) {
                stalled.complete(Optional.empty());
            } else if (isForPlugin) {
                own.execute(completion);
                stalled.complete(Optional.empty());
            } else {
                Threads threads = isCallerRunning != null && isCallerRunning.get() ? nested : outer;
                threads.execute(completion);
                stalled.complete(threads.isOverloaded() ? Optional.of(completion) : Optional.empty());
            }
        }

        void takeBack() {
            isForPlugin = true;
            var unused = stalled.thenAccept(completion -> completion.ifPresent(own::execute));
        }

        // The application can end this future itself. Its waiters then must not wait for its callbacks.

        @Override
        public boolean complete(T value) {
            stalled.complete(Optional.empty());
            return super.complete(value);
        }

        @Override
        public boolean completeExceptionally(Throwable failure) {
            stalled.complete(Optional.empty());
            return super.completeExceptionally(failure);
        }

        @Override
        public boolean cancel(boolean mayInterrupt) {
            stalled.complete(Optional.empty());
            return super.cancel(mayInterrupt);
        }

        @Override
        public T join() {
            if (!isDone()) {
                stalled.join().ifPresent(Runnable::run);
            }
            return super.join();
        }

        @Override
        public T get() throws InterruptedException, ExecutionException {
            if (!isDone()) {
                stalled.get().ifPresent(Runnable::run);
            }
            return super.get();
        }

        @Override
        public T get(long timeout, TimeUnit unit) throws InterruptedException, ExecutionException, TimeoutException {
            long begun = System.nanoTime();
            long nanos = Math.max(0, unit.toNanos(timeout));
            if (!isDone()) {
                stalled.get(nanos, TimeUnit.NANOSECONDS).ifPresent(Runnable::run);
            }
            return super.get(nanos - (System.nanoTime() - begun), TimeUnit.NANOSECONDS);
        }
    }
}
