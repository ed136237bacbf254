package io.filereplication.fetch;

import io.filereplication.wire.Protocol;

/** One of the two connections to a peer. Handshakes, questions and small files have their own, so they never wait behind large files. */
public enum Lane {
    /** Handshakes, questions, and up to {@link Protocol#SMALL_RESPONSE_BYTES} of files. */
    SMALL,
    /** Larger requests. */
    BULK;

    /** The connection for a request of {@code fileBytes} bytes. */
    static Lane of(long fileBytes) {
        return fileBytes <= Protocol.SMALL_RESPONSE_BYTES ? SMALL : BULK;
    }
}
