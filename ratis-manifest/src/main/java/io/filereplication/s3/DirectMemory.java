package io.filereplication.s3;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The endpoint's share of Java's direct memory.
 *
 * @param budgetBytes see {@link EndpointParts#streams}
 * @param readBytes the largest read from a socket. Each upload holds one read beyond the budget
 */
record DirectMemory(long budgetBytes, int readBytes) {
    /** The limit below which a node reduces its own buffers too. */
    private static final long FULL_BYTES = 274L << 20;

    private static final long WARNING_INTERVAL_NANOS = Duration.ofMinutes(1).toNanos();
    private static final AtomicLong NEXT_WARNING_NANOS = new AtomicLong(System.nanoTime());
    private static final Logger LOG = LoggerFactory.getLogger(DirectMemory.class);

    /** Larger reads save processor time, but the reads of all connections must fit into half of the spare memory. */
    static DirectMemory fitting(long limitBytes) {
        long spareBytes = Math.max(0, limitBytes - FULL_BYTES);
        long shareBytes = Long.highestOneBit(spareBytes / 2 / Connection.Limits.DEFAULT.connections());
        return limitBytes >= FULL_BYTES
                ? new DirectMemory(32 << 20, Math.clamp(shareBytes, 64 << 10, 256 << 10))
                : new DirectMemory(limitBytes / 16, 16 << 10);
    }

    /** Warns and returns true if a lack of direct memory has caused {@code failure}. Java has no type for that. */
    static boolean reportShortage(Throwable failure) {
        Throwable cause = failure.getCause() instanceof OutOfMemoryError ? failure.getCause() : failure;
        if (!(cause instanceof OutOfMemoryError
                && String.valueOf(cause.getMessage()).contains("direct"))) {
            return false;
        }
        long now = System.nanoTime();
        long due = NEXT_WARNING_NANOS.get();
        if (now - due >= 0 && NEXT_WARNING_NANOS.compareAndSet(due, now + WARNING_INTERVAL_NANOS)) {
            LOG.warn(
                    "The direct memory has run out, so S3 requests fail: raise -XX:MaxDirectMemorySize. {}",
                    cause.getMessage());
        }
        return true;
    }
}
