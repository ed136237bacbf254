package io.filereplication.pull;

import java.time.Duration;
import java.util.random.RandomGenerator;

/** Shortens pauses at random, so that the nodes do not retry or scan at the same moment. Thread-safe. */
record Jitter(RandomGenerator random) {

    /** A random pause between half and all of {@code pause}. */
    synchronized Duration apply(Duration pause) {
        long half = pause.toNanos() / 2;
        return Duration.ofNanos(pause.toNanos() - (long) (random.nextDouble() * half));
    }
}
