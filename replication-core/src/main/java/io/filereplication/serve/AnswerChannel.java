package io.filereplication.serve;

import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * Sends the messages of one response. Thread-safe. A send blocks until the bytes have been written; an interrupt aborts
 * it.
 *
 * <p>After a failed or interrupted send, the channel may still read the message's memory. Do not reuse that memory.
 */
@FunctionalInterface
public interface AnswerChannel {
    /** Sends the remaining bytes of {@code message} as one message. The position of {@code message} is unspecified afterwards. */
    void send(ByteBuffer message) throws IOException;
}
