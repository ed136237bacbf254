package io.filereplication.stream;

import io.filereplication.NodeId;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.PeerTransport;
import io.filereplication.fetch.SilenceLimit;
import io.filereplication.log.Reasons;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;

/**
 * A {@link PeerTransport} over Ratis's data stream. Each peer has one long-lived connection per lane. A connection
 * multiplexes many responses, and is rebuilt after a failure. Data on a connection waits for the data sent before, so
 * small responses have their own lane.
 *
 * <p>Ratis connects inside the call that sends, without a timeout. Requests are therefore sent on the connection's own
 * thread, and callers wait with their own timeouts. If a response times out, its connection is retired: its other
 * responses may finish, but no new requests are sent on it. If a message fails authentication, its connection is closed
 * at once. A connection that has been idle for the longest timeout is replaced before its next request: a firewall may have forgotten it,
 * and a put would wait for the timeouts of several such connections in turn.
 *
 * <p>TLS comes from Ratis: the {@code TlsConf} that {@code NettyConfigKeys.DataStream.Client} finds in the parameters.
 */
public final class DataStreamTransport implements PeerTransport {
    /**
     * Ratis 3.3.0 reconnects in the background on event loops that all connections of the JVM share, and waits there
     * for a connect on another loop. That wait can deadlock these loops. With background reconnects disabled, the next
     * request reconnects, on the connection's own thread.
     */
    private static final String NO_RECONNECTS = "ExponentialBackoffRetry,1s,1s,0";

    /** The request for an address has shorter timeouts of its own, but never ends if the server closes first. */
    private static final long ADDRESS_TIMEOUT_SECONDS = 10;

    private final String name;
    private final RaftGroupId group;
    private final DataStreamAddresses addresses;
    private final AddressBook book;
    private final RaftProperties properties;
    private final @Nullable Parameters parameters;
    private final FetchConfig timeouts;
    private final Map<Route, DataStreamConnection> connections = new HashMap<>();
    private boolean closed;

    /**
     * Creates a transport without connections.
     *
     * @param name prefix of thread names and log lines
     * @param properties the server's properties. They are copied, and Ratis's idle timeout is replaced
     * @param parameters may contain a {@code TlsConf} and an {@link AddressBook}
     * @param timeouts the bounds of each connection's {@link SilenceLimit}. Ratis's own idle timeout is fixed, so it gets the upper one
     */
    public DataStreamTransport(
            String name,
            RaftGroupId group,
            DataStreamAddresses addresses,
            RaftProperties properties,
            @Nullable Parameters parameters,
            FetchConfig timeouts) {
        this.timeouts = timeouts;
        this.name = name;
        this.group = group;
        this.addresses = addresses;
        this.book = AddressBook.in(parameters);
        this.properties = new RaftProperties(properties);
        this.parameters = parameters;
        RaftConfigKeys.DataStream.setType(this.properties, SupportedDataStreamType.NETTY);
        RaftClientConfigKeys.DataStream.setRequestTimeout(
                this.properties,
                TimeDuration.valueOf(timeouts.acknowledgementTimeout().toMillis(), TimeUnit.MILLISECONDS));
        NettyConfigKeys.DataStream.Client.setReconnectPolicy(this.properties, NO_RECONNECTS);
    }

    @Override
    public Response send(NodeId peer, Lane lane, ByteBuffer request, Duration connectTimeout)
            throws FetchException, InterruptedException {
        Response response = connection(peer, lane).send(request, connectTimeout);
        // Another response may have broken the connection after it was found usable. A new connection may still work.
        response = response == null ? connection(peer, lane).send(request, connectTimeout) : response;
        if (response == null) {
            throw new FetchException(
                    FetchException.Kind.UNREACHABLE, "Connections to " + peer + " break as soon as they are open");
        }
        return response;
    }

    private DataStreamConnection connection(NodeId peer, Lane lane) throws FetchException, InterruptedException {
        RaftPeer member = addresses.peer(peer);
        if (member == null) {
            throw new FetchException(
                    FetchException.Kind.UNREACHABLE, "Peer " + peer + " is not a member of group " + group);
        }
        Route route = new Route(peer, lane);
        String address = addressOf(member, route);
        RaftPeer target =
                RaftPeer.newBuilder(member).setDataStreamAddress(address).build();
        List<DataStreamConnection> outdated = new ArrayList<>();
        try {
            synchronized (connections) {
                if (closed) {
                    throw new FetchException(
                            FetchException.Kind.UNREACHABLE, "The transport to " + peer + " is closed");
                }
                DataStreamConnection known = connections.get(route);
                if (known != null
                        && known.isUsable()
                        && known.address().equals(address)
                        && !known.isIdleFor(timeouts.acknowledgementTimeout())) {
                    return known;
                }
                if (known != null) {
                    outdated.add(known);
                }
                takeDeparted(outdated);
                SilenceLimit silence = known == null
                        ? new SilenceLimit(timeouts.silenceLimit(), timeouts.acknowledgementTimeout())
                        : known.silenceLimit();
                DataStreamConnection fresh =
                        new DataStreamConnection(name, target, lane, group, properties, parameters, silence);
                connections.put(route, fresh);
                return fresh;
            }
        } finally {
            outdated.forEach(DataStreamConnection::retire);
        }
    }

    private String addressOf(RaftPeer member, Route route) throws FetchException, InterruptedException {
        synchronized (connections) {
            DataStreamConnection known = connections.get(route);
            if (known != null && !known.isUsable()) {
                book.forget(member);
            }
        }
        try {
            return book.resolve(member).get(ADDRESS_TIMEOUT_SECONDS, TimeUnit.SECONDS);
        } catch (ExecutionException | TimeoutException e) {
            throw new FetchException(
                    FetchException.Kind.UNREACHABLE,
                    "Peer " + member.getId() + " has no data stream address, and does not tell it: " + Reasons.ofRoot(e)
                            + ". Start it with this release, or pass its address to setDataStreamAddresses of the plugin's builder",
                    e);
        }
    }

    /** Removes the connections of peers that are no longer members. No request would use these connections again. */
    private void takeDeparted(List<DataStreamConnection> departed) {
        connections.entrySet().removeIf(entry -> {
            boolean isGone = addresses.peer(entry.getKey().peer()) == null;
            if (isGone) {
                departed.add(entry.getValue());
            }
            return isGone;
        });
    }

    /** The number of open connections. */
    int connections() {
        synchronized (connections) {
            return connections.size();
        }
    }

    /** The key of a connection. */
    private record Route(NodeId peer, Lane lane) {}

    @Override
    public void close() {
        List<DataStreamConnection> open;
        synchronized (connections) {
            closed = true;
            open = List.copyOf(connections.values());
            connections.clear();
        }
        open.forEach(DataStreamConnection::close);
    }
}
