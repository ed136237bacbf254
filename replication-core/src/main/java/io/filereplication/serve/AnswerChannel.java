package io.filereplication.serve;

import java.io.IOException;
import java.nio.ByteBuffer;

/**
 * Sends the messages of one response. Thread-safe. A send blocks until the bytes have been written; an interrupt aborts
 * it.
 *
 * <p>After a failed or interrupted send, the channel may still read the message's memory. Reuse that memory only
 * through {@link #afterSends}.
 */
@FunctionalInterface
public interface AnswerChannel {
    /**
     * Sends the remaining bytes of {@code message} as one message. The position of {@code message} is unspecified
     * afterwards.
     */
    void send(ByteBuffer message) throws IOException;

    /**
     * Ends a response that has continued after {@link FileServer#serve}. Does nothing if the channel has no such
     * signal. Must not block.
     */
    default void end() {}

    /** Announces that the next message relays the newest chunk of a file that is still arriving. Must not block. */
    default void nextIsRelayed() {}

    /**
     * Returns a number that changes while the connection writes the bytes of any message, or a constant if the channel
     * cannot tell. Must not block.
     */
    default long writeMark() {
        return 0;
    }

    /**
     * Runs {@code action} when the channel no longer reads the memory of any earlier message, or never if the channel
     * cannot tell. Neither this method nor the action may block.
     */
    default void afterSends(Runnable action) {}
}
