package io.filereplication.pull;

import java.time.Duration;
import java.util.random.RandomGenerator;

/** Shortens pauses at random, so that the nodes do not retry or scan at the same moment. Thread-safe. */
final class Jitter {
    private final RandomGenerator random;

    Jitter(RandomGenerator random) {
        this.random = random;
    }

    /** A random pause between half and all of {@code pause}. */
    Duration apply(Duration pause) {
        long half = pause.toNanos() / 2;
        return Duration.ofNanos(pause.toNanos() - (long) (next() * half));
    }

    private synchronized double next() {
        return random.nextDouble();
    }
}
