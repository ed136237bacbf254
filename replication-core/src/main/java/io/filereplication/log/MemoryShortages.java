package io.filereplication.log;

import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Counts and logs the failures that mean that the direct memory has run out. They would otherwise look like failures of
 * a peer. The state is static, because the limit belongs to the process. Thread-safe.
 */
public final class MemoryShortages {
    /** The way out, for messages. */
    public static final String ADVICE = "raise -XX:MaxDirectMemorySize";

    private static final Logger LOG = LoggerFactory.getLogger(MemoryShortages.class);
    private static final AtomicLong COUNT = new AtomicLong();
    private static final NodeLog PROCESS = new NodeLog("This process", System::nanoTime);

    private MemoryShortages() {}

    /** Reports {@code failure} and returns true if a lack of direct memory has caused it. Java has no type for that. */
    public static boolean report(Throwable failure) {
        if (!(Reasons.root(failure) instanceof OutOfMemoryError error
                && String.valueOf(error.getMessage()).contains("direct"))) {
            return false;
        }
        COUNT.incrementAndGet();
        PROCESS.failure(LOG, "the direct memory has run out, so transfers fail: {}. {}", ADVICE, error.getMessage());
        return true;
    }

    /** The number of shortages that were reported so far. */
    public static long count() {
        return COUNT.get();
    }
}
