package io.filereplication.snapshot;

import io.filereplication.SnapshotId;

/**
 * The part of a request for offers that makes a member retain a snapshot, and its log after that snapshot, for 30 s. A
 * member grants one lease to each other member, so a new lease replaces the previous one.
 *
 * @param id the lease on the wire. The factory methods give some terms and indexes a special meaning
 */
record Lease(SnapshotId id) {
    /** Ends a lease early: it covers only the log after the last possible entry. */
    static final Lease END = onLog(Long.MAX_VALUE);

    private static final long NO_TERM = 0;
    private static final long ORDER_TERM = Long.MAX_VALUE;

    /** Covers the log after this entry, and the snapshot that ends there if the member has one. */
    static Lease on(SnapshotId entry) {
        return new Lease(entry);
    }

    /** Covers only the log, for a download that has not chosen its snapshot yet. */
    static Lease onLog(long leastIndex) {
        return new Lease(new SnapshotId(NO_TERM, leastIndex));
    }

    /** Like {@link #onLog}, and orders a checkpoint with at least this index; see {@link CheckpointOrders}. */
    static Lease withOrder(long leastIndex) {
        return new Lease(new SnapshotId(ORDER_TERM, leastIndex));
    }

    boolean isOrder() {
        return id.term() == ORDER_TERM;
    }

    /** Returns true for the lease of a download that has not chosen its snapshot yet. */
    boolean isBeforeChoice() {
        return id.term() == NO_TERM && !equals(END);
    }
}
