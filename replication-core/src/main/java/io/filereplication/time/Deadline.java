package io.filereplication.time;

import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** A deadline on the monotonic clock. */
public final class Deadline {
    private final Ticker clock;
    private final long at;

    public Deadline(Ticker clock, Duration fromNow) {
        this.clock = clock;
        // The sum may overflow, which the subtraction in left() undoes.
        this.at = clock.nanoTime() + Math.max(0, TimeUnit.NANOSECONDS.convert(fromNow));
    }

    public boolean isOver() {
        return left().isZero();
    }

    /** The remaining time, never negative. */
    public Duration left() {
        return Duration.ofNanos(Math.max(0, at - clock.nanoTime()));
    }
}
