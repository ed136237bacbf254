package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.wire.RefusalCode;
import io.filereplication.wire.WireException;
import org.jspecify.annotations.Nullable;

/** Translates a peer's rejections and protocol errors into {@link FetchException}s. */
final class FetchFailures {
    private FetchFailures() {}

    /**
     * Returns the failure for the peer's rejection of {@code what}. {@code code} is null if this build does not know
     * the code.
     */
    static FetchException rejected(NodeId peer, Object what, @Nullable RefusalCode code) {
        if (code == null) {
            return new FetchException(
                    FetchException.Kind.UNREACHABLE,
                    peer + " refused " + what + " for a reason that this build does not know");
        }
        String message = peer + " refused " + what + ": " + code;
        return switch (code) {
            case FILE_NOT_HERE -> new FetchException(FetchException.Kind.FILE_NOT_ON_PEER, message);
            case NOT_ON_UNCONFIRMED_ROOT -> new FetchException.UnconfirmedDenial(message);
            case BUSY -> new FetchException(FetchException.Kind.BUSY, message);
            case BAD_OFFSET -> new FetchException(FetchException.Kind.BAD_OFFSET, message);
            case VERSION -> new FetchException(FetchException.Kind.UNSUPPORTED_VERSION, message);
            // This node is authenticated. While it joins, its peers may not have committed its membership yet.
            case NOT_MEMBER -> new FetchException(FetchException.Kind.BUSY, message);
            case INVALID_PATH, MALFORMED -> new FetchException(FetchException.Kind.UNREACHABLE, message);
        };
    }

    /** The failure of an exchange that ended with {@code e}. */
    static FetchException broken(NodeId peer, WireException e) {
        FetchException.Kind kind = switch (e.kind()) {
            case MALFORMED -> FetchException.Kind.UNREACHABLE;
            case FORGED, SESSION_REJECTED -> FetchException.Kind.AUTHENTICATION;
            case NO_COMMON_VERSION -> FetchException.Kind.UNSUPPORTED_VERSION;
            case TOO_MANY_SESSIONS -> FetchException.Kind.BUSY;
        };
        return new FetchException(kind, peer + ": " + e.getMessage(), e);
    }
}
