package io.filereplication.fetch;

import io.filereplication.time.Ticker;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * This node's measurements of one peer: its round-trip time, its rate and its penalty. All strategies of the
 * {@link RoutePlanner} share them, because all transfers share the peer's link.
 *
 * <p>The penalty grows whenever the peer is found slow, and halves with each delivery in time. A long transfer then
 * avoids the peer for that many quarters of a second. Hold requests avoid it for that many fetches, because a pause
 * would be over before each put of a writer that rarely writes.
 *
 * <p>Thread-safe. All times are nanoseconds.
 */
final class PeerRecord {
    /** The least penalty of a peer that is busy or has restarted. */
    static final int BRIEF = 1;
    /** The least penalty of a peer that has lost a race or has timed out, which is a pause of 4 s. */
    static final int SLOW = 16;

    static final long MAX_PAUSE = Duration.ofSeconds(64).toNanos();
    private static final int MAX_PENALTY = 256;
    private static final long ROUND_TRIP_LIFETIME = Duration.ofMinutes(10).toNanos();

    private final Ticker ticker;

    private long roundTrip;
    private long roundTripExpiry;
    private double nanosPerByte;

    private int penalty;
    private long pausedUntil;
    private int fetchesToSkip;

    // Recent failures. Only PeerHealth uses these fields, under its own lock.
    PeerHealth.Condition condition = PeerHealth.Condition.WELL;
    long conditionUntil;
    long lackingUntil;

    @Nullable
    Long slowBytesNanos;

    PeerRecord(Ticker ticker) {
        this.ticker = ticker;
        this.roundTripExpiry = ticker.nanoTime();
        this.pausedUntil = roundTripExpiry;
        this.lackingUntil = roundTripExpiry;
    }

    /** The shortest recent round trip, because queues and cold code can only add to it; 0 before the first one. */
    synchronized long roundTripNanos() {
        return roundTrip;
    }

    /** Records the duration of a request whose response has no file bytes. */
    synchronized void onRoundTrip(long nanos) {
        if (nanos <= roundTrip || ticker.nanoTime() - roundTripExpiry >= 0) {
            roundTrip = nanos;
            roundTripExpiry = ticker.nanoTime() + ROUND_TRIP_LIFETIME;
        }
    }

    /** The rate at which the peer sends its own new files, without the round trip; 0 before the first fetch. */
    synchronized double nanosPerByte() {
        return nanosPerByte;
    }

    synchronized void setNanosPerByte(double estimate) {
        nanosPerByte = estimate;
    }

    /**
     * Doubles the penalty to at least {@code minPenalty}, and starts its pause. Several transfers may notice the same
     * fault, so a penalty does not double during its pause. It is forgotten {@link #MAX_PAUSE} afterwards.
     */
    synchronized void pause(int minPenalty) {
        long now = ticker.nanoTime();
        if (!isPaused() || penalty < minPenalty) {
            int doubled = now - pausedUntil < MAX_PAUSE ? Math.min(2 * penalty, MAX_PENALTY) : 0;
            penalty = Math.max(minPenalty, doubled);
            pausedUntil = now + MAX_PAUSE * penalty / MAX_PENALTY;
        }
    }

    synchronized boolean isPaused() {
        return pausedUntil - ticker.nanoTime() > 0;
    }

    /** The end of the latest pause. */
    synchronized long pausedUntil() {
        return pausedUntil;
    }

    /** Records that the peer has relayed a hold late. That costs it 0, 1, 4, 16, 64 and then 128 fetches. */
    synchronized void onLate() {
        fetchesToSkip = Math.min(penalty, MAX_PENALTY / 2);
        penalty = Math.max(1, Math.min(4 * penalty, MAX_PENALTY / 2));
    }

    /** Counts the fetch of a hold request, and returns true if it must avoid the peer. */
    synchronized boolean skipFetch() {
        boolean isSkipped = fetchesToSkip > 0;
        fetchesToSkip = Math.max(0, fetchesToSkip - 1);
        return isSkipped;
    }

    synchronized void onInTime() {
        penalty /= 2;
    }

    synchronized boolean hasPenalty() {
        return penalty > 0;
    }
}
