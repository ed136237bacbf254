package io.filereplication.undo;

import io.filereplication.undo.AppliedChange.Removal;
import java.io.IOException;
import java.time.Instant;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Turns a time into a log index, and selects the removals of the contents that were registered at that index. Gets the
 * changes in log order. Used once.
 */
final class AsOf {
    private final Instant time;
    private final @Nullable Instant until;
    private final RemovalRecords.Visitor visitor;
    /** The last change before {@link #time}. */
    private long index;

    private @Nullable String doubt = "it has no records of removals yet, or its trash is off";

    AsOf(Instant time, @Nullable Instant until, RemovalRecords.Visitor visitor) {
        this.time = time;
        this.until = until;
        this.visitor = visitor;
    }

    void begin(RecordFiles.Position start) {
        index = start.index();
        Instant begun = Instant.ofEpochMilli(start.millis());
        doubt = time.isAfter(begun) ? null : "its records of removals are complete only after " + begun;
    }

    void accept(AppliedChange change) throws IOException {
        if (doubt != null) {
            return;
        }
        Instant at = Instant.ofEpochMilli(change.atMillis());
        if (change.spans(time) || (until != null && change.spans(until.plusMillis(1)))) {
            String span = Instant.ofEpochMilli(change.earliestMillis()) + " and " + at;
            doubt = change.index() == AppliedChange.CLOCK_STEP
                    ? "its clock has stepped between " + span
                    : "it was not current between " + span;
        } else if (at.isBefore(time) || change.index() == index) { // a log entry can have several records
            index = Math.max(index, change.index());
        } else {
            for (Removal removal : change.removals()) {
                if (removal.entry().contentLsn().index() <= index) {
                    visitor.accept(removal, at);
                }
            }
        }
    }

    /** The reason why the selection may be wrong. */
    Optional<String> doubt() {
        return Optional.ofNullable(doubt);
    }
}
