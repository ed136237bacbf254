package io.filereplication.view;

import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;

/**
 * Starts the passes of one follower, and rests after each. All requests during a pass and its rest share the next pass.
 *
 * <p>Thread-safe. It has no lock, because the apply thread requests passes.
 */
final class Pacer {
    private static final Duration MIN_REST = Duration.ofMillis(1);
    /** A follower rests this many times as long as its last pass took, which limits its share of a processor. */
    private static final int REST_FACTOR = 3;

    /** The duration of a pass may include a pause of the process or the disk, which must not be multiplied. */
    private static final Duration MAX_REST = Duration.ofSeconds(10);
    /** A reader waits at most this long for all rests together. */
    private static final Duration MAX_AWAITED_REST = Duration.ofSeconds(1);

    private final Scheduler timer;
    private final Executor workers;
    private final Pass pass;
    private final AtomicReference<State> state = new AtomicReference<>(new Idle());
    /** The number of readers that have waited for {@link #MAX_AWAITED_REST}, and are still waiting. */
    private final AtomicInteger overdueReaders = new AtomicInteger();
    /** True until the latest rest ends. Each rest has its own flag, so that its timer cannot end a later one. */
    private volatile AtomicBoolean isResting = new AtomicBoolean();

    @FunctionalInterface
    interface Pass {
        /**
         * Runs on a worker, and may block.
         *
         * @param dueNanos the time of the first request for this pass
         * @return false if the duration of this pass says nothing about the next one
         */
        boolean run(long dueNanos);
    }

    private sealed interface State {}

    /** The next request starts a pass at once. */
    private record Idle() implements State {}

    /** A requested pass waits for its thread, or for the end of the previous pass and its rest. */
    private record Due(long sinceNanos) implements State {}

    /** A pass or its rest is in progress, and there was no request since that pass began. */
    private record Busy() implements State {}

    Pacer(Scheduler timer, Executor workers, Pass pass) {
        this.timer = timer;
        this.workers = workers;
        this.pass = pass;
    }

    /** Ensures that a pass begins after this call. Never blocks. */
    void request() {
        State before = state.getAndUpdate(now -> now instanceof Due ? now : new Due(timer.nanoTime()));
        if (before instanceof Idle) {
            workers.execute(this::passAndRest);
        }
    }

    /**
     * Limits the rests for a reader that begins to wait. A reader that times out earlier still ends the present rest,
     * because it may be polling. Never blocks.
     *
     * @param served completes when the reader stops waiting, with true if it has got its view
     */
    void hurry(CompletableFuture<Boolean> served) {
        Scheduler.Cancellable limit = timer.schedule(MAX_AWAITED_REST, () -> {
            overdueReaders.incrementAndGet();
            var _ = served.thenRun(overdueReaders::decrementAndGet);
            endRest(isResting);
        });
        var _ = served.thenAccept(hasView -> {
            if (hasView) {
                limit.cancel();
            }
        });
    }

    /** The time for which a requested pass has been waiting to begin. */
    Duration delay() {
        return state.get() instanceof Due due ? Duration.ofNanos(timer.nanoTime() - due.sinceNanos()) : Duration.ZERO;
    }

    private void passAndRest() {
        State before = state.getAndSet(new Busy());
        long begun = timer.nanoTime();
        boolean isTypical = true;
        try {
            isTypical = pass.run(before instanceof Due due ? due.sinceNanos() : begun);
        } finally {
            rest(isTypical ? timer.nanoTime() - begun : 0);
        }
    }

    private void rest(long passNanos) {
        AtomicBoolean rest = new AtomicBoolean(true);
        isResting = rest; // first, so that a reader that becomes overdue now either is counted or ends this rest
        long nanos = overdueReaders.get() > 0 ? 0 : Math.min(REST_FACTOR * passNanos, MAX_REST.toNanos());
        timer.schedule(MIN_REST.plusNanos(nanos), () -> endRest(rest));
    }

    private void endRest(AtomicBoolean rest) {
        if (rest.getAndSet(false)) {
            rested();
        }
    }

    private void rested() {
        State after = state.updateAndGet(now -> now instanceof Busy ? new Idle() : now);
        if (after instanceof Due) {
            workers.execute(this::passAndRest);
        }
    }
}
