package io.filereplication.s3;

import io.filereplication.s3.S3Exception.Code;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Rejects new puts while the node is behind with earlier ones. It judges by the wait and not by the number, so a burst
 * on a fast node passes. Only small puts are timed, because the time of a large one depends on its size. Thread-safe.
 */
final class PutThrottle {
    static final int MAX_TIMED_BYTES = 1 << 20;
    /** Longer than an election. */
    private static final Duration LATE = Duration.ofSeconds(5);
    /**
     * The node is behind if this many puts are late. It then takes as many others, because the late ones may wait for a
     * member that only they need.
     */
    static final int MAX_PUTS = 16;

    private final InstantSource clock;
    /** Oldest first. */
    private final Map<Object, Instant> running = new LinkedHashMap<>();

    PutThrottle(InstantSource clock) {
        this.clock = clock;
    }

    /** Times a put whose body has arrived. */
    void add(CompletableFuture<?> put) {
        Object key = new Object();
        synchronized (this) {
            running.put(key, clock.instant());
        }
        var _ = put.whenComplete((reply, failure) -> remove(key));
    }

    private synchronized void remove(Object key) {
        running.remove(key);
    }

    synchronized void requireCapacity() throws S3Exception {
        Instant limit = clock.instant().minus(LATE);
        long late = running.values().stream().takeWhile(limit::isAfter).count();
        if (late >= MAX_PUTS && running.size() - late >= MAX_PUTS) {
            throw Code.SLOW_DOWN.because("Earlier puts on this node have waited for more than " + LATE.toSeconds()
                    + " s, and nothing was written: retry later, or use another node");
        }
    }
}
