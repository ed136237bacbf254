package io.filereplication.fetch;

import io.filereplication.wire.Protocol;

/**
 * One of the connections to a peer. Handshakes, control requests and small files have their own connection, so that
 * they are never blocked behind large files.
 *
 * <p>Priorities within one connection would not help, because the kernel's buffers ignore them.
 */
public enum Lane {
    /** Handshakes, hold and snapshot list requests, and small range requests. */
    SMALL,
    /** Larger range requests, and all ranges of striped fetches and uploads. */
    BULK,
    /**
     * Replaces {@link #BULK} for a file beside several much larger ones. It then gets half of the link, however many
     * they are.
     */
    OVERTAKING,
    /** The commands of a writer. They must not delay the files on which their commit depends. */
    COMMANDS;

    /** On a slow link, more bytes would delay hold responses and the renewal of leases for many seconds. */
    private static final int SMALL_BYTES_OF_SLOW_LINK = 64 << 10;

    /** The connection for a request of {@code fileBytes} bytes. */
    static Lane of(long fileBytes, boolean isLinkSlow) {
        return fileBytes <= (isLinkSlow ? SMALL_BYTES_OF_SLOW_LINK : Protocol.SMALL_RESPONSE_BYTES) ? SMALL : BULK;
    }
}
