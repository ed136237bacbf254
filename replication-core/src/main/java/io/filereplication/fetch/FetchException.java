package io.filereplication.fetch;

import io.filereplication.Internal;
import java.util.Locale;

/** A fetch failed. The kind says why, and so what to do next. The message names the peer, the file and the reason. */
public sealed class FetchException extends Exception permits SilentPeerException, FetchException.UnconfirmedDenial {
    private static final long serialVersionUID = 1L;

    /**
     * The reason why a peer did not send a file. Later versions may add reasons, so a {@code switch} needs a default
     * case.
     */
    public enum Kind {
        /** The peer is authenticated, but its bytes do not match their digest. */
        CHECKSUM_MISMATCH,
        /** The peer does not have the file. */
        FILE_NOT_ON_PEER,
        /** The transfer cannot resume at the end of the partial file. */
        BAD_OFFSET,
        /** One side failed authentication. */
        AUTHENTICATION,
        /** The peer has no free permit for another transfer, or does not know yet that this node is a member. */
        BUSY,
        /** The peer could not be reached, or the exchange was aborted. */
        UNREACHABLE,
        /** The peer and this node have no protocol version in common. */
        UNSUPPORTED_VERSION,
        /** This node no longer wants the file, or is closing. */
        CANCELLED;

        /** The name in statistics: the constant's name in lower case. */
        public String documentedName() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    private final Kind kind;

    public FetchException(Kind kind, String message) {
        super(message);
        this.kind = kind;
    }

    public FetchException(Kind kind, String message, Throwable cause) {
        super(message, cause);
        this.kind = kind;
    }

    public final Kind kind() {
        return kind;
    }

    /** Returns true if the peer lacks the file on a storage root that may not be its own. */
    @Internal
    public final boolean isUnconfirmedDenial() {
        return this instanceof UnconfirmedDenial;
    }

    static final class UnconfirmedDenial extends FetchException {
        private static final long serialVersionUID = 1L;

        UnconfirmedDenial(String message) {
            super(Kind.FILE_NOT_ON_PEER, message);
        }
    }
}
