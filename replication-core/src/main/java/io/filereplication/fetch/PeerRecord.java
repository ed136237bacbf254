package io.filereplication.fetch;

import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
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
    private long nextProbe;
    /** The time of the last {@link #onRelayedBytes}. */
    volatile long sentNanos;

    private double nanosPerByte;

    private int penalty;
    private long pausedUntil;
    private int fetchesToSkip;

    // Recent failures. Guarded by PeerHealth.
    PeerHealth.Condition condition = PeerHealth.Condition.WELL;
    long conditionUntil;
    long lackingUntil;
    long movingUntil;

    @Nullable
    Long slowBytesNanos;

    // The workers that catch up from the peer, and the number of the last choice that fell on it. Guarded by Routes.
    int workers;
    long lastChoice;

    /** How long the peer gets to begin a file after its last bytes. On a slow link, it may be silent for seconds. */
    final SilenceLimit grace = new SilenceLimit(Chain.GRACE, Chain.MAX_GRACE);
    /** Until this time, the peer counts as a relay that does not begin its files. Guarded by {@link Chain}. */
    long absentUntil;

    /** The fetches from the peer that are running now. */
    final Set<FetchRun> runs = ConcurrentHashMap.newKeySet();

    // Each strategy guards its own part.
    final Chain.Batch batch = new Chain.Batch();
    final HoldRouter.Schedule holds = new HoldRouter.Schedule();
    final Races.Standing standing;

    PeerRecord(Ticker ticker) {
        long now = ticker.nanoTime();
        this.ticker = ticker;
        this.standing = new Races.Standing(now);
        roundTripExpiry = nextProbe = sentNanos = pausedUntil = lackingUntil = movingUntil = absentUntil = now;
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

    /** Returns true if the caller should measure the round trip, which happens at most once a second. */
    synchronized boolean takeProbeTurn() {
        boolean isDue = ticker.nanoTime() - nextProbe >= 0;
        nextProbe = isDue ? ticker.nanoTime() + Races.REVIEW_INTERVAL.toNanos() : nextProbe;
        return isDue;
    }

    /** Records that the peer has just sent bytes of a relayed file, in a fetch that began at {@code begunNanos}. */
    synchronized void onRelayedBytes(long begunNanos) {
        long now = ticker.nanoTime();
        grace.waited(Math.min(now - begunNanos, now - sentNanos), now);
        sentNanos = now;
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
