package io.filereplication.time;

import java.time.Duration;

/** A deadline on the monotonic clock. */
public final class Deadline {
    private final Ticker clock;
    private final long at;

    public Deadline(Ticker clock, Duration fromNow) {
        this.clock = clock;
        this.at = clock.nanoTime() + fromNow.toNanos();
    }

    public boolean isOver() {
        return left().isZero();
    }

    /** The remaining time, never negative. */
    public Duration left() {
        return Duration.ofNanos(Math.max(0, at - clock.nanoTime()));
    }
}
