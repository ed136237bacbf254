package io.filereplication.s3;

import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Limits the memory of large XML documents, either of requests or of replies. If it is used up, a document displaces
 * those that wait for their clients and are larger or older than a second. Slow clients therefore cannot keep others
 * out. Thread-safe.
 */
final class XmlMemoryLimit {
    /** The request or reply that has a document. */
    interface Holder {
        /**
         * Returns true until the client has sent or received the complete document. Called by any thread, with a lock.
         */
        boolean isDisplaceable();

        /** Ends the request soon. Called by any thread. */
        void displace();
    }

    private record Held(long bytes, Instant since) {}

    private final InstantSource clock;
    /** Oldest first. */
    private final Map<Holder, Held> held = new LinkedHashMap<>();

    private long freeBytes;

    XmlMemoryLimit(long bytes, InstantSource clock) {
        this.freeBytes = bytes;
        this.clock = clock;
    }

    /**
     * Sets the size of the document of {@code holder}. Returns false if it does not fit.
     *
     * @param isUrgent true for the reply to a write that has taken effect, which displaces any other
     */
    boolean tryHold(Holder holder, long bytes, boolean isUrgent) {
        List<Holder> displaced = new ArrayList<>();
        synchronized (this) {
            Instant now = clock.instant();
            Held before = held.getOrDefault(holder, new Held(0, now));
            long left = freeBytes + before.bytes() - bytes;
            for (Map.Entry<Holder, Held> each : held.entrySet()) {
                if (left >= 0) {
                    break;
                }
                Held other = each.getValue();
                boolean yields =
                        isUrgent || other.bytes() > bytes || other.since().isBefore(now.minusSeconds(1));
                if (yields && !each.getKey().equals(holder) && each.getKey().isDisplaceable()) {
                    displaced.add(each.getKey());
                    left += other.bytes();
                }
            }
            if (left < 0 && !isUrgent) {
                return false;
            }
            displaced.forEach(held::remove);
            held.put(holder, new Held(bytes, before.since()));
            freeBytes = left;
        }
        displaced.forEach(Holder::displace);
        return true;
    }

    synchronized boolean isFree() {
        return held.isEmpty();
    }

    /** Idempotent. */
    synchronized void release(Holder holder) {
        Held before = held.remove(holder);
        freeBytes += before == null ? 0 : before.bytes();
    }
}
