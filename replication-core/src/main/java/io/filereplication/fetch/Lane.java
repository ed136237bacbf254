package io.filereplication.fetch;

import io.filereplication.wire.Protocol;

/**
 * One of the two connections to a peer. Handshakes, control requests and small files have their own connection, so that
 * they are never blocked behind large files.
 *
 * <p>Priorities within one connection would not help, because the kernel's buffers ignore them.
 */
public enum Lane {
    /**
     * Handshakes, hold and snapshot list requests, and range requests of up to {@link Protocol#SMALL_RESPONSE_BYTES}.
     */
    SMALL,
    /** Range requests above {@link Protocol#SMALL_RESPONSE_BYTES}, and all ranges of striped fetches and uploads. */
    BULK;

    /** The connection for a request of {@code fileBytes} bytes. */
    static Lane of(long fileBytes) {
        return fileBytes <= Protocol.SMALL_RESPONSE_BYTES ? SMALL : BULK;
    }
}
