package io.filereplication.orders;

import java.time.Duration;

/**
 * Stretches the election timeouts of all servers, and the times of the nemesis, on a machine that is too busy for them.
 * Such a machine would elect nobody, and the futile campaigns would keep it busy. Thread-safe.
 */
final class Pace {
    private static final double MAX_FACTOR = 12;
    /** Many groups report the same overload. */
    private static final Duration MIN_TIME_BETWEEN_INCREASES = Duration.ofSeconds(2);

    private static volatile double factor = 1;
    private static long lastIncreaseNanos = System.nanoTime();

    private Pace() {}

    static double factor() {
        return factor;
    }

    /** Returns this number of election timeouts. */
    static Duration timeouts(double count) {
        return Duration.ofNanos((long) (count * factor * Options.TIMEOUT.toNanos()));
    }

    /** Call this while a group commits nothing in a healthy network. */
    static synchronized void slowDown() {
        if (System.nanoTime() - lastIncreaseNanos > MIN_TIME_BETWEEN_INCREASES.toNanos()) {
            lastIncreaseNanos = System.nanoTime();
            factor = Math.min(MAX_FACTOR, factor * 1.25);
        }
    }

    /** Call this when a group has recovered from its episodes. */
    static synchronized void speedUp() {
        factor = Math.max(1, factor * 0.98);
    }
}
