package io.filereplication;

import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * An operation on this node's disk failed, or cannot run now. The message names the file and the reason. The kind tells
 * the caller what to do next.
 */
public final class StorageException extends Exception {
    private static final long serialVersionUID = 1L;

    /** The kinds of failures. Later versions may add kinds, so a {@code switch} needs a default case. */
    public enum Kind {
        /** The disk failed. A retry may succeed. */
        FAILED,
        /** The disk is full. Smaller files may still fit. */
        NO_ROOM,
        /**
         * The path is blocked, for example by a symbolic link, a mount point, or a directory without write permission.
         * An operator must remove the obstacle.
         */
        IN_THE_WAY,
        /**
         * The limit of concurrent puts is reached, another thread writes the same file, or another node uses the
         * storage root. A read that must be current also fails with this kind if no quorum replies in time, and a view
         * if a file is still missing. Retry soon.
         */
        BUSY,
        /** The calling thread was interrupted. The file itself may be fine. */
        INTERRUPTED,
        /** The file system does not support a hard link to this file, or the link is not on the same mount. */
        NO_LINKS,
        /**
         * Another program changed the file while it was read, or the bytes do not have the announced size or content.
         * Nothing was registered. Retry with a complete source that no program writes.
         */
        CHANGED
    }

    private final Kind kind;

    /** Creates a failure of the kind {@link Kind#FAILED}. */
    public StorageException(String message) {
        this(Kind.FAILED, message, null);
    }

    /** Creates a failure of the kind {@link Kind#FAILED}. */
    public StorageException(String message, Throwable cause) {
        this(Kind.FAILED, message, cause);
    }

    public StorageException(Kind kind, String message) {
        this(kind, message, null);
    }

    public StorageException(Kind kind, String message, @Nullable Throwable cause) {
        super(message, cause);
        this.kind = Objects.requireNonNull(kind, "kind");
    }

    public Kind kind() {
        return kind;
    }
}
