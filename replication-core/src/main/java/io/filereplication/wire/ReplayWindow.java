package io.filereplication.wire;

import java.util.BitSet;

/**
 * A sliding window that detects replayed request counters in a session. Remembers the last {@value #WIDTH} counters up
 * to the highest. Older counters are rejected, so no counter is accepted twice. Not thread-safe.
 *
 * <p>Freshness comes from nonces and counters. Timestamps would need a tolerance that is shorter than the memory of
 * nonces, and longer than any clock error.
 */
public final class ReplayWindow {
    /** Number of counters that are remembered, counted back from the highest. */
    public static final int WIDTH = 4_096;

    private final BitSet seen = new BitSet(WIDTH);
    private long highest;

    /**
     * Marks {@code counter} as used and returns true. Returns false if it was used before, is too old, or is not
     * positive.
     */
    public boolean accept(long counter) {
        if (counter <= 0 || counter <= highest - WIDTH) {
            return false;
        }
        if (counter > highest) {
            forget(counter);
            highest = counter;
        } else if (seen.get(place(counter))) {
            return false;
        }
        seen.set(place(counter));
        return true;
    }

    /** Clears the bits of the counters between the highest and {@code next}. Older counters used the same bits. */
    private void forget(long next) {
        // Counts down the distance, because a loop up to the counter Long.MAX_VALUE would never end.
        for (long ahead = Math.min(WIDTH, next - highest); ahead > 0; ahead--) {
            seen.clear(place(highest + ahead));
        }
    }

    private static int place(long counter) {
        return (int) (counter % WIDTH);
    }
}
