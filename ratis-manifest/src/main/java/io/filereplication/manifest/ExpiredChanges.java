package io.filereplication.manifest;

import io.filereplication.manifest.proto.ManifestProtocol.ChangeProto;
import io.filereplication.manifest.proto.ManifestProtocol.LogEntryProto;
import io.filereplication.manifest.proto.ManifestProtocol.PutProto;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;

/**
 * The changes that have expired and are being repeated. The round waits for them, so that a change that takes longer
 * than a round does not expire for ever. An origin may fail or give up, so the wait is limited: to 5 s after the first
 * expiry, and twice as long after each further one.
 *
 * <p>One more round can end meanwhile, by an entry that was sent before its writer saw the expiry. So a change whose
 * attempts take up to 5 s expires at most twice, and each doubling of that time adds one expiry.
 *
 * <p>This is no replicated state: it decides only when the end of a round is proposed, and a later end is always safe.
 * Thread-safe.
 */
final class ExpiredChanges {
    private static final long FIRST_WAIT_NANOS = Duration.ofSeconds(5).toNanos();
    private static final long MAX_WAIT_NANOS = Duration.ofSeconds(640).toNanos();

    private record Expiry(long atNanos, long waitNanos) {}

    private final LongSupplier nanoTime;
    /** The last expiry of each change, by a hash of its origin and its first put. */
    private final Map<Integer, Expiry> expiries = new ConcurrentHashMap<>();

    ExpiredChanges(LongSupplier nanoTime) {
        this.nanoTime = nanoTime;
    }

    /**
     * Records the outcomes of {@code entry}, which {@code session} shows. It {@code isOwn} if this node wrote it. On
     * the apply thread.
     */
    void applied(LogEntryProto entry, Session session, boolean isOwn) {
        if (isOwn && entry.hasOpen()) {
            expiries.clear(); // they were replayed, so their age is unknown, and a full disk may need the round to end
        }
        for (int i = 0; i < session.outcomes().size(); i++) {
            ChangeProto change = entry.getChanges().getChanges(i);
            if (session.outcome(i) == Outcome.EXPIRED) {
                expiries.merge(
                        hash(session, change.getPuts(0)),
                        new Expiry(nanoTime.getAsLong(), FIRST_WAIT_NANOS),
                        (last, now) -> new Expiry(now.atNanos(), Math.min(2 * last.waitNanos(), MAX_WAIT_NANOS)));
            } else if (!expiries.isEmpty() && change.getPutsCount() > 0) {
                expiries.remove(hash(session, change.getPuts(0)));
            }
        }
        if (entry.getChanges().getEndsRound() > 0) {
            long now = nanoTime.getAsLong();
            expiries.values().removeIf(expiry -> now - expiry.atNanos() > MAX_WAIT_NANOS);
        }
    }

    private static int hash(Session session, PutProto put) {
        return Objects.hash(session.node(), put.getPath(), put.getSha256(), put.getCreatedAtMillis());
    }

    boolean delayRound() {
        long now = nanoTime.getAsLong();
        return !expiries.isEmpty()
                && expiries.values().stream().anyMatch(expiry -> now - expiry.atNanos() < expiry.waitNanos());
    }
}
