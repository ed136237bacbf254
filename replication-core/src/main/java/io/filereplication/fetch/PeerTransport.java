package io.filereplication.fetch;

import io.filereplication.NodeId;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Sends one request to a peer and returns the messages of its response, in order and one by one. The transport
 * authenticates nothing: its messages are untrusted until the decoders in {@code wire} have accepted them.
 *
 * <p>Thread-safe. The implementation for Ratis uses {@code DataStreamClient.streamReadOnly}. Tests use one in memory.
 */
public interface PeerTransport extends AutoCloseable {
    /**
     * Sends {@code request} on {@code lane} and returns the response to read from. Connects if necessary, but not on
     * the calling thread. The reader of the response waits for the connection. If there is none within
     * {@code connectTimeout}, the response fails.
     *
     * @throws FetchException if the peer certainly cannot be reached, for example because it has no address
     */
    Response send(NodeId peer, Lane lane, ByteBuffer request, Duration connectTimeout)
            throws FetchException, InterruptedException;

    /** Aborts all open responses. Idempotent. */
    @Override
    void close();

    /** The messages of one response. Used by one thread at a time. */
    interface Response extends AutoCloseable {
        /**
         * Returns the next message, or null if none arrived within {@code timeout}.
         *
         * @throws SilentPeerException if the transport itself times out on a silent peer, without a sign that the
         *     connection is broken
         * @throws FetchException if the response has ended or the connection is broken, so that no other message will
         *     come
         */
        @Nullable
        Packet next(Duration timeout) throws FetchException, InterruptedException;

        /**
         * The part of the wait for the next message, or for the one just returned, in which the connection was
         * receiving bytes. No timeout counts this time; see {@link Inflow}.
         */
        long receivingNanos();

        /** Releases the messages that were not read. Idempotent. */
        @Override
        void close();

        /**
         * Closes the response, aborts this transport's other responses on its connection, and gives up that connection.
         * Call this after a message that is forged or belongs to another response, because more such messages may
         * follow. Idempotent, also after {@link #close}.
         */
        void reject();

        /**
         * Reports that the server has rejected the session, so the connection may lead to a node other than the peer.
         * Aborts no response.
         */
        void doubtConnection();
    }

    /** One message. Its memory is released by {@link #close()}. */
    interface Packet extends AutoCloseable {
        /** The bytes in order, in one or more buffers, each with its own position and limit. */
        List<ByteBuffer> buffers();

        @Override
        void close();
    }
}
