package io.filereplication.status;

import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/**
 * The changes of this node that its own disk has refused. A stored change ends only the refusals that are no larger,
 * because a writer's token can fit on a disk on which its checkpoint does not.
 *
 * <p>They feed only the hand-over, and are no problem of the status, because one client's oversized uploads look the
 * same.
 *
 * <p>Pulls that find no space count too, because a writer that lacks the last checkpoint never tries to put the next
 * one.
 *
 * <p>Thread-safe. Never blocks.
 */
public final class Refusals {
    private static final Duration LASTING = Duration.ofSeconds(15);
    /** Without another attempt, a refusal counts for this long, because nothing shows a repair. */
    private static final Duration RECENT = Duration.ofSeconds(30);
    /** A refusal repeats an earlier one after a pause of up to this length, such as the backoff of a program. */
    private static final Duration MAX_PAUSE = Duration.ofMinutes(2);

    private final Ticker time;
    /** One series for each power of two of the size, which bounds their number. */
    private final Map<Long, Series> bySize = new HashMap<>();

    private final Stall pulls = new Stall();

    private long largestStoredBytes;

    /** Refusals of similar sizes. {@code bytes} is the size of the last one. */
    private record Series(long bytes, long firstNanos, long lastNanos) {}

    public Refusals(Ticker time) {
        this.time = time;
    }

    /** Records the refusal of a change that needs at least {@code bytes}. */
    public synchronized void refused(long bytes) {
        long now = time.nanoTime();
        long needed = Math.max(1, bytes); // Deletes and empty files also succeed on full disks.
        bySize.values().removeIf(series -> !isWithin(MAX_PAUSE, series.lastNanos()));
        bySize.compute(
                Long.highestOneBit(needed),
                (_, earlier) -> new Series(needed, earlier == null ? now : earlier.firstNanos(), now));
    }

    /** Records that the disk has stored a change of this size. */
    public synchronized void stored(long bytes) {
        bySize.values().removeIf(series -> series.bytes() <= bytes);
        largestStoredBytes = Math.max(largestStoredBytes, bytes);
    }

    /** The size of the smallest change that was recently refused, or 0 if there is none. */
    public synchronized long bytes() {
        return bySize.values().stream()
                .filter(series -> isWithin(RECENT, series.lastNanos()))
                .mapToLong(Series::bytes)
                .min()
                .orElse(0);
    }

    /** Returns true if the last refusal is recent, and the refusals have been repeated for 15 s. */
    private synchronized boolean areLasting() {
        return bySize.values().stream()
                .filter(last -> isWithin(RECENT, last.lastNanos()))
                .anyMatch(last -> bySize.values().stream()
                        .anyMatch(any -> last.lastNanos() - any.firstNanos() >= LASTING.toNanos()));
    }

    /** Call this once a second, with the number of missing files that do not fit. */
    public void updatePulls(long withoutRoom) {
        pulls.update(0, withoutRoom > 0);
    }

    /** Returns true if the disk has refused changes, or a missing file, for 15 s. */
    public boolean cannotStore() {
        return areLasting() || pulls.seconds() >= LASTING.toSeconds();
    }

    /** Call this while another node leads. */
    public synchronized void following() {
        largestStoredBytes = 0;
    }

    /** Returns true if this node has stored a change of at least half this size since it became the leader. */
    public synchronized boolean hasStoredAsLeader(long bytes) {
        return 2 * largestStoredBytes >= bytes;
    }

    private boolean isWithin(Duration duration, long sinceNanos) {
        return time.nanoTime() - sinceNanos < duration.toNanos();
    }
}
