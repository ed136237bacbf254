package io.filereplication.pull;

/** The reason for a pull. */
enum Occasion {
    /** Another member is about to register the file. The pull has no version, and ends when the file is kept. */
    HOLD,
    /** The file was just registered, or was requested. */
    REGISTERED,
    /** The file was registered while pulling was paused. */
    REGISTERED_IN_PAUSE,
    /** A scan found the file missing. */
    SCAN,
    /** The file was here, but its bytes are gone or have changed. */
    DAMAGE,
    /** A view or a reader needs the file, which may no longer be registered. */
    VIEW,
    /**
     * The journal lists the file, but a peer or a reader has requested its verification. The file is hashed first, and
     * counts as missing only if the hash is wrong.
     */
    DOUBT;

    /** Returns true if the other members should have the file already, because it is not new. */
    boolean isCatchingUp() {
        return this != HOLD && this != REGISTERED;
    }
}
