package io.filereplication;

import java.util.Comparator;

/**
 * Identifies a snapshot of a state machine by its last included log entry, like Ratis's {@code TermIndex}. A snapshot
 * with a greater id covers more of the log.
 *
 * @param term the entry's term, at least 0
 * @param index the entry's log index, at least 0
 */
public record SnapshotId(long term, long index) implements Comparable<SnapshotId> {
    private static final Comparator<SnapshotId> ORDER =
            Comparator.comparingLong(SnapshotId::index).thenComparingLong(SnapshotId::term);

    public SnapshotId {
        if (term < 0 || index < 0) {
            throw new IllegalArgumentException("Snapshot " + term + "_" + index + " has a negative part");
        }
    }

    @Override
    public int compareTo(SnapshotId other) {
        return ORDER.compare(this, other);
    }

    /** Term and index as in Ratis's own file names: {@code 3_120}. */
    @Override
    public String toString() {
        return term + "_" + index;
    }
}
