package io.filereplication.wire;

/**
 * A message was rejected, or reports that there is no session. The kind says why. The exception's text never contains
 * bytes from the peer.
 */
public final class WireException extends Exception {
    private static final long serialVersionUID = 1L;

    /** The reasons. */
    public enum Kind {
        /** The bytes are not a valid message, or the message is not allowed here. Close the connection. */
        MALFORMED,
        /** A message has a wrong tag, session, counter or sequence number. Close the connection. */
        FORGED,
        /**
         * The peer sent the uniform rejection: it does not know the session, or did not accept our proof. Open a new
         * session.
         */
        SESSION_REJECTED,
        /** The two builds have no common protocol version. Upgrade one of them. */
        NO_COMMON_VERSION,
        /** The peer is authenticated but cannot accept another session now. Retry soon. */
        TOO_MANY_SESSIONS
    }

    private final Kind kind;
    private final ProofFailure failure;

    WireException(Kind kind, String message) {
        this(kind, ProofFailure.MALFORMED, message);
    }

    private WireException(Kind kind, ProofFailure failure, String message) {
        super(message);
        this.kind = kind;
        this.failure = failure;
    }

    static WireException malformed(String message) {
        return new WireException(Kind.MALFORMED, message);
    }

    static WireException forged(ProofFailure failure, String message) {
        return new WireException(Kind.FORGED, failure, message);
    }

    public Kind kind() {
        return kind;
    }

    /** The reason for counters and the log. */
    public ProofFailure proofFailure() {
        return failure;
    }
}
