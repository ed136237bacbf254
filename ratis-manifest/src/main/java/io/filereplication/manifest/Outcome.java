package io.filereplication.manifest;

/** The result of a {@link Change} in the log. Internal: not for applications. */
public enum Outcome {
    /** The whole change took effect. */
    DONE(1),
    /** No effect: a path did not have the expected version, or a path would be both a file and a directory. */
    CONFLICT(2),
    /** No effect: the change breaks a rule for paths, sizes or attributes, or names a path twice. */
    INVALID(3),
    /** No effect: the round in which the bytes were promised is over. They must be promised again. */
    EXPIRED(4);

    private final byte code;

    Outcome(int code) {
        this.code = (byte) code;
    }

    /** The byte for this outcome in a session. Codes are never reused. */
    byte code() {
        return code;
    }

    /** Throws {@link IllegalArgumentException} for a code that this build does not know. */
    public static Outcome ofCode(byte code) {
        for (Outcome outcome : values()) {
            if (outcome.code == code) {
                return outcome;
            }
        }
        throw new IllegalArgumentException("No outcome has the code " + code);
    }
}
