package io.filereplication.stream;

import io.filereplication.NodeId;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.PeerTransport;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;

/**
 * The {@link PeerTransport} of one group, over the {@link DataConnections} of its server. A connection multiplexes many
 * responses, and is rebuilt after a failure.
 *
 * <p>Ratis connects inside the call that sends, without a timeout. Requests are therefore sent on the connection's own
 * thread, and callers wait with their own timeouts. If a response times out, or a slow one is abandoned, its connection
 * is retired: its other responses may finish, but no new requests are sent on it. If a message fails authentication,
 * this group's responses on the connection also end at once. A group never ends the responses of another group.
 */
public final class DataStreamTransport implements PeerTransport {
    private final DataStreamConnection.Caller caller;
    private final DataStreamAddresses addresses;
    private final DataConnections connections;
    private volatile boolean isClosed;

    public DataStreamTransport(RaftGroupId group, DataStreamAddresses addresses, DataConnections connections) {
        this.caller = new DataStreamConnection.Caller(group, ConcurrentHashMap.newKeySet());
        this.addresses = addresses;
        this.connections = connections;
    }

    @Override
    public Response send(NodeId peer, Lane lane, ByteBuffer request, Duration connectTimeout)
            throws FetchException, InterruptedException {
        Response response = connection(peer, lane).send(caller, request, connectTimeout);
        // Another response may have broken the connection after it was found usable. A new connection may still work.
        response = response == null ? connection(peer, lane).send(caller, request, connectTimeout) : response;
        if (response == null) {
            throw new FetchException(
                    FetchException.Kind.UNREACHABLE, "Connections to " + peer + " break as soon as they are open");
        }
        if (isClosed) {
            response.close();
            throw new FetchException(FetchException.Kind.UNREACHABLE, "The transport to " + peer + " is closed");
        }
        return response;
    }

    private DataStreamConnection connection(NodeId peer, Lane lane) throws FetchException, InterruptedException {
        RaftPeer member = addresses.peer(peer);
        if (member == null) {
            throw new FetchException(
                    FetchException.Kind.UNREACHABLE, "Peer " + peer + " is not a member of group " + caller.group());
        }
        return connections.get(caller.group(), member, lane);
    }

    @Override
    public void close() {
        isClosed = true;
        caller.responses().forEach(DataStreamConnection.StreamResponse::abort);
    }
}
