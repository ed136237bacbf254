package io.filereplication.view;

import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;

/**
 * Starts the passes of one follower, and rests after each. All requests during a pass and its rest share the next pass.
 *
 * <p>Thread-safe. It has no lock, because the apply thread requests passes.
 */
final class Pacer {
    private static final Duration MIN_REST = Duration.ofMillis(1);
    /** A follower rests this many times as long as its last pass took, which limits its share of a processor. */
    private static final int REST_FACTOR = 3;

    private static final Duration REST_WITHOUT_THREAD = Duration.ofSeconds(1);

    private final Scheduler timer;
    private final Predicate<Runnable> tryExecute;
    private final Pass pass;
    private final AtomicReference<State> state = new AtomicReference<>(new Idle());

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

    /** {@code tryExecute} passes a task to a worker, or returns false. */
    Pacer(Scheduler timer, Predicate<Runnable> tryExecute, Pass pass) {
        this.timer = timer;
        this.tryExecute = tryExecute;
        this.pass = pass;
    }

    /** Ensures that a pass begins after this call. Never blocks. */
    void request() {
        State before = state.getAndUpdate(now -> now instanceof Due ? now : new Due(timer.nanoTime()));
        if (before instanceof Idle) {
            start();
        }
    }

    /** The time for which a requested pass has been waiting to begin. */
    Duration delay() {
        return state.get() instanceof Due due ? Duration.ofNanos(timer.nanoTime() - due.sinceNanos()) : Duration.ZERO;
    }

    private void start() {
        if (!tryExecute.test(this::passAndRest)) {
            timer.schedule(REST_WITHOUT_THREAD, this::rested);
        }
    }

    private void passAndRest() {
        State before = state.getAndSet(new Busy());
        long begun = timer.nanoTime();
        boolean isTypical = true;
        try {
            isTypical = pass.run(before instanceof Due due ? due.sinceNanos() : begun);
        } finally {
            long nanos = isTypical ? timer.nanoTime() - begun : 0;
            timer.schedule(MIN_REST.plusNanos(REST_FACTOR * nanos), this::rested);
        }
    }

    private void rested() {
        State after = state.updateAndGet(now -> now instanceof Busy ? new Idle() : now);
        if (after instanceof Due) {
            start();
        }
    }
}
