package io.filereplication.membership;

import io.filereplication.NodeId;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Finds out if the commits wait for the disk of this leader, because Ratis commits nothing beyond the leader's own
 * flush. The leader is <em>late</em> in a round if one flush has lasted since the round before. It is slow if that
 * keeps happening while a quorum of the others writes each entry within a round. It is not enough that the followers
 * are ahead, because equally slow disks overtake each other all the time.
 *
 * <p>Not thread-safe.
 */
public final class LogPace {
    /** Longer than a single stall of a healthy disk, and short enough for a hand-over within 15 s. */
    private static final int SLOW_ROUNDS = 6;
    /** A flush of 1.5 s makes the leader late in only every third round on average. */
    private static final int MAX_GAP_ROUNDS = 5;

    private long due = -1;
    private long lastFlushed;
    /** The rounds since the leader was first late, or -1. */
    private int slowRounds = -1;

    private long flushedWhenFirstLate;
    private int gapRounds;
    private Set<NodeId> faster = Set.of();

    /**
     * Call this once a second.
     *
     * @param sent the last log index that this node has sent to any follower, or -1 unless it leads
     * @param flushed the end of the log on this disk
     * @param written for each voter, the end of the log on its disk. Negative for this node, and for a silent voter
     */
    public void update(long sent, long flushed, Map<NodeId, Long> written) {
        Set<NodeId> punctual = written.keySet().stream()
                .filter(voter -> written.getOrDefault(voter, -1L) >= Math.max(0, due))
                .collect(Collectors.toSet());
        boolean isLate = flushed < due && flushed == lastFlushed;
        lastFlushed = flushed;
        due = sent;
        gapRounds = isLate ? 0 : gapRounds + 1;
        if (2 * punctual.size() <= written.size() || gapRounds > MAX_GAP_ROUNDS) {
            slowRounds = -1;
            faster = Set.of();
        } else if (slowRounds >= 0) {
            slowRounds++;
        } else if (isLate) {
            slowRounds = 0;
            flushedWhenFirstLate = flushed;
        }
        // A log that does not advance at all hangs, which has a hand-over of its own.
        if (isLate && slowRounds >= SLOW_ROUNDS && flushed > flushedWhenFirstLate) {
            faster = punctual;
        }
    }

    /** The voters that form a quorum of faster disks. Empty unless this leader has been slow for several seconds. */
    public Set<NodeId> fasterVoters() {
        return faster;
    }
}
