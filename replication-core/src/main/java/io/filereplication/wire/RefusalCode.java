package io.filereplication.wire;

import org.jspecify.annotations.Nullable;

/**
 * The reason why a server rejects a file or an entire request of an authenticated peer. The numbers are part of the
 * protocol. Later versions may add codes, so a {@code switch} needs a default case.
 */
public enum RefusalCode {
    /** This node has no complete copy of the content. */
    FILE_NOT_HERE(1),
    /**
     * No transfer permit is free, the file is being verified, or the disk of a relay has just failed to store it. Retry
     * soon.
     */
    BUSY(2),
    /** The file cannot be read from that offset. */
    BAD_OFFSET(3),
    /** The request uses a feature that the session's version does not have. */
    VERSION(4),
    /** The requester is not a member of the group. */
    NOT_MEMBER(5),
    /** The path breaks a rule. */
    INVALID_PATH(6),
    /** The request is malformed. */
    MALFORMED(7),
    /**
     * Like {@link #FILE_NOT_HERE}, from a node whose storage root is not confirmed. The file may be on a volume that is
     * not mounted.
     */
    NOT_ON_UNCONFIRMED_ROOT(8);

    private static final RefusalCode[] CODES = values();

    private final int number;

    RefusalCode(int number) {
        this.number = number;
    }

    int number() {
        return number;
    }

    /** Returns the code with this number, or null if this build does not know it. */
    static @Nullable RefusalCode of(int number) {
        return number >= 1 && number <= CODES.length ? CODES[number - 1] : null;
    }
}
