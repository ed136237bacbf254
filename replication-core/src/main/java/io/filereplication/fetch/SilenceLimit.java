package io.filereplication.fetch;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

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
    /** The last time that a long request has taken more than {@link #min}. Null if none has. */
    private @Nullable Long slowRequestEnd;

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

    /** Records the wait for the first reply to a long request. A slow one keeps the timeout at its maximum. */
    synchronized void waitedForRequest(long nanos, long now) {
        if (nanos >= min) {
            slowRequestEnd = now;
        }
    }

    /** Returns a copy that knows of a long request which has just timed out. */
    synchronized SilenceLimit afterLongRequest(long now) {
        SilenceLimit copy = new SilenceLimit(Duration.ofNanos(min), Duration.ofNanos(max));
        copy.waited(longestWait, longestWaitEnd);
        copy.waitedForRequest(min, now);
        return copy;
    }

    /** Returns true if a recent chunk has taken several seconds. */
    public synchronized boolean isLinkSlow(long now) {
        return longestWait >= SLOW_WAIT && now - longestWaitEnd < MEASUREMENT_LIFETIME;
    }

    /** The timeout. It can grow during a wait, when other responses get their chunks. */
    public synchronized long nanos(long now) {
        if (slowRequestEnd != null && now - slowRequestEnd < MEASUREMENT_LIFETIME) {
            return max;
        }
        return now - longestWaitEnd >= MEASUREMENT_LIFETIME ? min : Math.max(min, Math.min(max, FACTOR * longestWait));
    }
}
