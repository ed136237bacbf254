package io.filereplication.undo;

import io.filereplication.FileEntry;
import java.time.Instant;
import java.util.List;

/**
 * The record of one change. The change was committed between the two times of this node's clock, which are equal if the
 * node was current. A step of the clock is recorded as a change without an index, between the times of the step.
 *
 * @param atMillis when this node applied the change
 */
public record AppliedChange(long index, long earliestMillis, long atMillis, List<Removal> removals) {
    static final long CLOCK_STEP = -1;

    /** Why an entry has left the manifest. */
    public enum Cause {
        DELETED,
        REPLACED,
        /** The file got another path or other attributes, so its bytes have not gone to the trash. */
        RELABELED
    }

    /** An entry that the change has removed. The entries that release 2.0.0 has stored have no attributes. */
    public record Removal(FileEntry entry, Cause cause) {}

    /** Returns true if this node cannot tell on which side of {@code time} the change lies. */
    boolean spans(Instant time) {
        long millis = time.toEpochMilli();
        return earliestMillis < millis && millis <= atMillis;
    }
}
