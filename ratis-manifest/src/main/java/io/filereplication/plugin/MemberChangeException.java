package io.filereplication.plugin;

import java.io.IOException;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** {@link MemberChange} has not changed the members, or does not know it. The message says why and what to do. */
public final class MemberChangeException extends IOException {
    private static final long serialVersionUID = 1L;

    private final Kind kind;

    /** The kinds of failures. Later versions may add kinds, so a {@code switch} needs a default case. */
    public enum Kind {
        /** The request is wrong, for example because the node is the last voter. Nothing was changed. */
        INVALID,
        /** The new member does not reply or cannot join, or this node is in no group itself. Nothing was changed. */
        NOT_READY,
        /**
         * There was no leader in time, or too few of the new voters follow the log or have every file. Nothing was
         * changed. Try again.
         */
        TIMED_OUT,
        /**
         * The leader has not confirmed the change in time. The change may still happen. Try again: this does no harm.
         */
        UNKNOWN
    }

    MemberChangeException(Kind kind, String message) {
        this(kind, message, null);
    }

    MemberChangeException(Kind kind, String message, @Nullable Throwable cause) {
        super(message, cause);
        this.kind = Objects.requireNonNull(kind, "kind");
    }

    public Kind kind() {
        return kind;
    }
}
