package io.filereplication.time;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Runs the application's callbacks of one group, and completes the futures that the API returns.
 *
 * <p>Callbacks may block, so they may occupy all {@value #MAX_THREADS} threads. These rules prevent a deadlock then:
 *
 * <ul>
 *   <li>A call completes on a set of threads one level below the running callbacks that have led to it, directly or
 *       through earlier stages. So a callback can wait for any future that it has derived from its own calls, although
 *       we cannot see the waiters of such a future.
 *   <li>We cannot trace a call from the application's own executor, except through {@code thenComposeAsync}. It gets a
 *       reserve of threads if all others are busy when it is made, because one of their callbacks may have caused it.
 *   <li>A caller of {@code get} or {@code join} completes the future itself if no thread is free.
 *   <li>The plugin's own steps have another set, which never runs the application's code.
 * </ul>
 *
 * <p>Thread-safe. Rejects no task, and keeps working after the group is closed.
 */
public final class Callbacks {
    /** The size of each set of threads. */
    public static final int MAX_THREADS = 256;

    /** The number of sets below the first one. Deeper callbacks share the last set, which bounds the threads. */
    private static final int NESTED_LEVELS = 4;

    private static final Duration MIN_STALL = Duration.ofSeconds(30);

    /** The callbacks that may wait for the calls of this thread, the outermost first. */
    private static final ThreadLocal<List<Running>> CALLERS = ThreadLocal.withInitial(List::of);

    private final Ticker time;
    private final List<Threads> levels = new ArrayList<>();
    private final Threads reserve;
    private final Executor own;

    /** The names of busy threads begin with {@code name}. */
    public Callbacks(WorkerPool pool, String name, Ticker time) {
        this(purpose -> pool.newExecutor(name + "-" + purpose, MAX_THREADS), time);
    }

    /** Runs everything on {@code executor}, which must have no limit of threads. */
    public Callbacks(Executor executor) {
        this(purpose -> executor, () -> 0);
    }

    private Callbacks(Function<String, Executor> executors, Ticker time) {
        this.time = time;
        for (int level = 0; level <= NESTED_LEVELS; level++) {
            levels.add(new Threads(level, executors.apply(level == 0 ? "continuations" : "nested")));
        }
        reserve = new Threads(0, executors.apply("reserve"));
        own = executors.apply("calls");
    }

    /** Runs the application's code. */
    public Executor application() {
        return callback -> levels.get(0).execute(List.of(), callback);
    }

    /** Present if callbacks wait for a set of threads in which none has become free for 30 s. */
    public Optional<String> problem() {
        if (!reserve.isStalled() && levels.stream().noneMatch(Threads::isStalled)) {
            return Optional.empty();
        }
        return Optional.of(
                "The application's callbacks have waited "
                        + MIN_STALL.toSeconds() + " s for a thread, because " + MAX_THREADS
                        + " others are blocked. Find them in a thread dump, and move their work to the application's own executor");
    }

    /** Runs the plugin's own steps for the calls of the API. They may wait for a disk. */
    public Executor own() {
        return own;
    }

    /**
     * Returns a future for the application with a {@code part} of the value of {@code ours}. Its callbacks never run on
     * the thread that completes {@code ours}. If the application completes the future, {@code ours} is cancelled before
     * the callbacks run.
     */
    public <T, P> CompletableFuture<P> handOver(CompletableFuture<T> ours, Function<T, P> part) {
        HandedOver<P> theirs = new HandedOver<>(ours);
        var _ = ours.whenComplete((value, failure) -> theirs.deliver(() -> {
            if (failure == null) {
                theirs.complete(part.apply(value));
            } else {
                theirs.completeExceptionally(failure);
            }
        }));
        // For completeAsync and obtrudeValue, which bypass the methods that HandedOver overrides.
        var _ = theirs.whenComplete((value, failure) -> ours.cancel(false));
        return theirs;
    }

    /**
     * Returns {@code future}, and lets it complete on a thread of {@link #own}. Parts of the plugin that use the API
     * call this method before they add callbacks, so that those do not wait behind the application's.
     */
    public static <T> CompletableFuture<T> forPlugin(CompletableFuture<T> future) {
        if (future instanceof Callbacks.HandedOver<T> handed) {
            handed.takeBack();
        }
        return future;
    }

    private static void runFor(List<Running> callers, Runnable task) {
        List<Running> before = CALLERS.get();
        CALLERS.set(callers);
        try {
            task.run();
        } finally {
            CALLERS.set(before);
        }
    }

    /** One run of a callback. */
    private static final class Running {
        final int level;
        volatile boolean hasReturned;

        Running(int level) {
            this.level = level;
        }
    }

    /** A set of threads for the application's code. */
    private final class Threads {
        private final int level;
        private final Executor executor;
        private int unfinished;
        /** The last time at which no callback waited, or one got a thread. */
        private long progressNanos;

        Threads(int level, Executor executor) {
            this.level = level;
            this.executor = executor;
        }

        /** Returns true if the callback gets a thread without waiting for another callback. */
        boolean execute(List<Running> callers, Runnable callback) {
            count(1);
            executor.execute(() -> {
                Running running = new Running(level);
                try {
                    runFor(Stream.concat(callers.stream(), Stream.of(running)).toList(), callback);
                } finally {
                    running.hasReturned = true;
                    count(-1);
                }
            });
            return unfinished() <= MAX_THREADS;
        }

        private synchronized void count(int change) {
            if (change < 0 || unfinished <= MAX_THREADS) {
                progressNanos = time.nanoTime();
            }
            unfinished += change;
        }

        synchronized int unfinished() {
            return unfinished;
        }

        synchronized boolean isStalled() {
            return unfinished > MAX_THREADS && time.nanoTime() - progressNanos >= MIN_STALL.toNanos();
        }
    }

    /** A future whose asynchronous compositions take their {@link #CALLERS} along to the other executor. */
    private static class Stage<T> extends CompletableFuture<T> {
        private static Executor tracing(Executor executor) {
            Objects.requireNonNull(executor, "executor");
            List<Running> callers = CALLERS.get();
            return callers.isEmpty() ? executor : task -> executor.execute(() -> runFor(callers, task));
        }

        @Override
        public <U> CompletableFuture<U> newIncompleteFuture() {
            return new Stage<>();
        }

        @Override
        public Executor defaultExecutor() {
            return tracing(super.defaultExecutor());
        }

        @Override
        public <U> CompletableFuture<U> thenComposeAsync(
                Function<? super T, ? extends CompletionStage<U>> next, Executor executor) {
            return super.thenComposeAsync(next, tracing(executor));
        }
    }

    private final class HandedOver<T> extends Stage<T> {
        private final List<Running> callers = CALLERS.get();
        private final boolean usesReserve = levels.get(0).unfinished() >= MAX_THREADS;
        /**
         * Completes when the outcome is known. Has the task that completes this future, if that task lacks a thread.
         */
        private final CompletableFuture<Optional<Runnable>> stalled = new CompletableFuture<>();

        private final CompletableFuture<?> ours;

        private volatile boolean isForPlugin;
        /** Once this is true, the cancellation of {@link #ours} must not become the outcome of this future. */
        private volatile boolean isEnding;

        HandedOver(CompletableFuture<?> ours) {
            this.ours = ours;
        }

        void deliver(Runnable completion) {
            if (isEnding || isDone()) {
                stalled.complete(Optional.empty());
            } else if (isForPlugin) {
                own.execute(completion);
                stalled.complete(Optional.empty());
            } else {
                List<Running> running =
                        callers.stream().filter(caller -> !caller.hasReturned).toList();
                boolean hasThread = threadsBelow(running).execute(running, completion);
                stalled.complete(hasThread ? Optional.empty() : Optional.of(completion));
            }
        }

        private Threads threadsBelow(List<Running> running) {
            if (running.isEmpty()) {
                return usesReserve ? reserve : levels.get(0);
            }
            return levels.get(Math.min(running.get(running.size() - 1).level + 1, NESTED_LEVELS));
        }

        void takeBack() {
            isForPlugin = true;
            var _ = stalled.thenAccept(completion -> completion.ifPresent(own::execute));
        }

        /**
         * The application can end this future itself. Its callbacks may block, or write a path of the call, so neither
         * the waiters nor the cancellation may wait for them.
         */
        private void beginEnd() {
            isEnding = true;
            ours.cancel(false);
            stalled.complete(Optional.empty());
        }

        @Override
        public boolean complete(T value) {
            beginEnd();
            return super.complete(value);
        }

        @Override
        public boolean completeExceptionally(Throwable failure) {
            Objects.requireNonNull(failure, "failure");
            beginEnd();
            return super.completeExceptionally(failure);
        }

        @Override
        public boolean cancel(boolean mayInterrupt) {
            beginEnd();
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
