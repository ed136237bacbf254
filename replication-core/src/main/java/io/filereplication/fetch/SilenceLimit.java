package io.filereplication.fetch;

import java.time.Duration;

/**
 * The idle timeout of the responses of one peer; {@link Inflow} says which time counts as idle. Connections that
 * compete for a slow link lose packets, and TCP then pauses for seconds. The timeout therefore follows the longest
 * recent wait for a chunk. With a fixed long timeout, a hung relay would stop its chain for that long.
 *
 * <p>Thread-safe. All times are nanoseconds.
 */
public final class SilenceLimit {
    private static final int FACTOR = 3;
    private static final long MEASUREMENT_LIFETIME = Duration.ofSeconds(30).toNanos();
    private static final long SLOW_WAIT = Duration.ofSeconds(5).toNanos();

    private final long min;
    private final long max;
    private long longestWait;
    private long longestWaitEnd;

    /** Creates a timeout that is {@code min} on a fast link, and never above {@code max}. */
    public SilenceLimit(Duration min, Duration max) {
        this.min = min.toNanos();
        this.max = Math.max(this.min, max.toNanos());
    }

    /** Records a wait for a chunk, or for its bytes until {@code now}. */
    public synchronized void waited(long nanos, long now) {
        if (nanos >= longestWait || now - longestWaitEnd >= MEASUREMENT_LIFETIME) {
            longestWait = nanos;
            longestWaitEnd = now;
        }
    }

    /** Returns true if a recent chunk has taken several seconds. */
    public synchronized boolean isLinkSlow(long now) {
        return longestWait >= SLOW_WAIT && now - longestWaitEnd < MEASUREMENT_LIFETIME;
    }

    /** The timeout. It can grow during a wait, when other responses get their chunks. */
    public synchronized long nanos(long now) {
        return now - longestWaitEnd >= MEASUREMENT_LIFETIME ? min : Math.max(min, Math.min(max, FACTOR * longestWait));
    }
}
