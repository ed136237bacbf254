package io.filereplication.pull;

import java.time.Duration;
import java.util.random.RandomGenerator;

/** Exponential backoff with a ceiling. Random jitter keeps the nodes from retrying at the same moment. Thread-safe. */
final class Backoff {
    private static final int MAX_DOUBLINGS = 40;

    private final RandomGenerator random;

    Backoff(RandomGenerator random) {
        this.random = random;
    }

    /** Doubles {@code initial} {@code step} times, up to {@code ceiling}, and returns a random pause between half and all of that. */
    Duration pause(Duration initial, Duration ceiling, int step) {
        double doubled = initial.toNanos() * Math.pow(2, Math.min(step, MAX_DOUBLINGS));
        return jittered(Duration.ofNanos((long) Math.min(doubled, (double) ceiling.toNanos())));
    }

    /** A random pause between half and all of {@code pause}. */
    Duration jittered(Duration pause) {
        long half = pause.toNanos() / 2;
        return Duration.ofNanos(pause.toNanos() - (long) (next() * half));
    }

    private synchronized double next() {
        return random.nextDouble();
    }
}
