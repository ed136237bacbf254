package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.HoldAnswer;
import org.jspecify.annotations.Nullable;

/** The result of an attempt to promise one file; see {@link Holder}. */
public sealed interface PromiseResult {
    /** This node holds the file until {@code round} is over. */
    record Promised(long round) implements PromiseResult {}

    /** The reasons for which a put must not count on this node. */
    enum Declined implements PromiseResult {
        /** This node has no copy that it may promise without a new hash. */
        NO_VERIFIED_COPY,
        /** A disk operation has failed for this file, or for another file of the same call. The failure is logged. */
        DISK_FAILED
    }

    default boolean isPromised() {
        return this instanceof Promised;
    }

    /** Returns the response that reports the promise of {@code file} to its origin, or null if there is no promise. */
    default @Nullable HoldAnswer toResponse(FileEntry file) {
        return this instanceof Promised promised ? HoldAnswer.held(promised.round(), file.sizeBytes()) : null;
    }
}
