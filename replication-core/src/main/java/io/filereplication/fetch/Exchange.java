package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.wire.ClientSession;
import io.filereplication.wire.PacketReader;
import io.filereplication.wire.ResponseMessage;
import io.filereplication.wire.ResponseReader;
import io.filereplication.wire.WireException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The response to one request. Authenticates each message, and tells {@link PeerSessions} if the peer rejects the
 * session or does not respond. Used by one thread.
 */
final class Exchange implements AutoCloseable {
    private static final PacketReader NO_MESSAGES = new PacketReader(List.of());

    private final PeerSessions sessions;
    private final NodeId peer;
    private final ClientSession session;
    private final ResponseReader reader;
    private final PeerTransport.Response response;
    private final List<PeerTransport.Packet> retained = new ArrayList<>();
    /** The packet of the latest message, unless it is retained. */
    private PeerTransport.@Nullable Packet packet;

    private PacketReader messages = NO_MESSAGES;
    private boolean hasResponded;

    Exchange(
            PeerSessions sessions,
            NodeId peer,
            ClientSession session,
            ResponseReader reader,
            PeerTransport.Response response) {
        this.sessions = sessions;
        this.peer = peer;
        this.session = session;
        this.reader = reader;
        this.response = response;
    }

    /**
     * Returns the next message, or null if none arrives within {@code nanos}. The bytes of a frame stay in the
     * transport's buffers, and are valid until the next call.
     */
    @Nullable
    ResponseMessage next(CancellableWait waiting, long nanos)
            throws FetchException, WireException, InterruptedException {
        try {
            if (!isWithinPacket()) {
                release();
                packet = nanos > 0 ? waiting.next(response, nanos) : response.next(Duration.ZERO);
                if (packet == null) {
                    return null;
                }
                messages = new PacketReader(packet.buffers());
            }
            ResponseMessage message = reader.next(messages);
            hasResponded = true;
            return message;
        } catch (WireException e) {
            releaseAll(); // the packets must be released before the response is closed
            sessions.failed(peer, session, response, e);
            throw e;
        } catch (SilentPeerException e) {
            doubtUnlessResponded();
            throw e;
        }
    }

    /** See {@link PeerTransport.Response#receivingNanos}. */
    long receivingNanos() {
        return response.receivingNanos();
    }

    /** Keeps the bytes of the latest frame valid until {@link #close}, or until {@link #next} throws. */
    void retain() {
        if (packet != null) {
            retained.add(packet);
            packet = null;
        }
    }

    /** Returns true if the current packet contains more messages. */
    boolean isWithinPacket() {
        return messages.hasNext();
    }

    boolean hasResponded() {
        return hasResponded;
    }

    boolean isOver() {
        return reader.isOver() && !isWithinPacket();
    }

    /** Returns the failure for a peer that has sent nothing for {@code silence}. */
    SilentPeerException timedOut(Duration silence) {
        doubtUnlessResponded();
        return new SilentPeerException(peer + " was silent for " + silence);
    }

    private void doubtUnlessResponded() {
        if (!hasResponded) {
            sessions.doubt(peer, session);
        }
    }

    private void release() {
        messages = NO_MESSAGES;
        if (packet != null) {
            packet.close();
            packet = null;
        }
    }

    private void releaseAll() {
        release();
        retained.forEach(PeerTransport.Packet::close);
        retained.clear();
    }

    @Override
    public void close() {
        releaseAll();
        response.close();
    }
}
