package io.filereplication.fetch;

/**
 * A request timed out, and there is no sign of a broken connection. A peer that has lost its sessions may also stay
 * silent, because it limits the number of concurrent rejections. This failure, unlike other connection failures,
 * therefore marks the session for renewal.
 */
public final class SilentPeerException extends FetchException {
    private static final long serialVersionUID = 1L;

    public SilentPeerException(String message) {
        super(Kind.UNREACHABLE, message);
    }

    public SilentPeerException(String message, Throwable cause) {
        super(Kind.UNREACHABLE, message, cause);
    }
}
