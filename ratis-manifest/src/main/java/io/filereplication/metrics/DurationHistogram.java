package io.filereplication.metrics;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.atomic.LongAdder;

/**
 * A histogram of durations. Thread-safe. Adding a duration takes no lock and allocates no memory.
 *
 * <p>Unlike a sampled reservoir, fixed buckets never forget slow calls, and add up over nodes.
 */
public final class DurationHistogram {
    private static final double NANOS_PER_SECOND = 1e9;
    private static final long[] BOUNDS_NANOS = DurationCounts.BOUNDS_SECONDS.stream()
            .mapToLong(seconds -> Math.round(seconds * NANOS_PER_SECOND))
            .toArray();

    private final AtomicLongArray buckets = new AtomicLongArray(BOUNDS_NANOS.length + 1);
    private final LongAdder sumNanos = new LongAdder();

    /** Adds a duration. A negative duration counts as zero. */
    public void add(Duration duration) {
        addNanos(duration.toNanos());
    }

    /** Adds a difference of two {@code nanoTime} values. */
    public void addNanos(long nanos) {
        long counted = Math.max(0, nanos);
        int found = Arrays.binarySearch(BOUNDS_NANOS, counted);
        buckets.incrementAndGet(found >= 0 ? found : -found - 1);
        sumNanos.add(counted);
    }

    /** The current counts. */
    public DurationCounts counts() {
        List<Long> now = new ArrayList<>();
        for (int i = 0; i < buckets.length(); i++) {
            now.add(buckets.get(i));
        }
        return new DurationCounts(now, sumNanos.sum() / NANOS_PER_SECOND);
    }
}
