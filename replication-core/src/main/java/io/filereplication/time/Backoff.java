package io.filereplication.time;

import java.time.Duration;

/**
 * Exponential backoff: the pause between retries doubles from {@code first} up to {@code max}. For 1 s and 5 s, the
 * pauses are 1, 2, 4, 5, 5 ... seconds.
 */
public record Backoff(Duration first, Duration max) {
    public Backoff {
        if (first.isNegative() || first.isZero() || first.compareTo(max) > 0) {
            throw new IllegalArgumentException("The first pause " + first + " must be positive and at most " + max);
        }
    }

    /** The pause that follows {@code count} earlier pauses. */
    public Duration pause(int count) {
        Duration pause = first;
        for (int i = 0; i < count && pause.compareTo(max) < 0; i++) {
            pause = after(pause);
        }
        return pause;
    }

    /** The pause that follows {@code previous}, which is zero before the first pause. */
    public Duration after(Duration previous) {
        if (previous.compareTo(max.minus(previous)) > 0) {
            return max;
        }
        Duration doubled = previous.plus(previous);
        return doubled.compareTo(first) < 0 ? first : doubled;
    }
}
