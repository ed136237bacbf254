package io.filereplication.stream;

import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.SilenceLimit;
import io.filereplication.log.Reasons;
import io.filereplication.wire.Protocol;
import io.filereplication.workaround.ClientBytes;
import io.filereplication.workaround.HostNames;
import java.time.Duration;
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
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;

/**
 * The data stream connections of a server. All groups share one connection to a peer for small responses. A connection
 * for large responses serves one group at a time, because a response waits for all data that was sent before. A session
 * proves the secret for one group, and does not depend on its connection.
 *
 * <p>A connection that has been idle for the longest timeout gets no further request, and is closed: a firewall may
 * have forgotten it, and a put would wait for the timeouts of several such connections in turn.
 *
 * <p>TLS comes from Ratis: the {@code TlsConf} that {@code NettyConfigKeys.DataStream.Client} finds in the parameters.
 * Thread-safe.
 */
public final class DataConnections implements AutoCloseable {
    /**
     * Ratis reconnects in the background on event loops that all connections of the JVM share, and waits there for a
     * connect on another loop. That wait can deadlock these loops. With background reconnects disabled, the next
     * request reconnects, on the connection's own thread.
     */
    private static final String NO_RECONNECTS = "ExponentialBackoffRetry,1s,1s,0";

    /** The request for an address has shorter timeouts of its own, but never ends if the server closes first. */
    private static final long ADDRESS_TIMEOUT_SECONDS = 10;

    private final String name;
    private final RaftProperties properties;
    private final @Nullable Parameters parameters;
    private final HostNames names;
    private final FetchConfig timeouts;
    /** Guarded by this object. */
    private final Map<Key, DataStreamConnection> connections = new HashMap<>();

    private boolean isClosed;

    private record Route(RaftPeerId peer, String address, Lane lane) {}

    /** {@code group} is null if all groups share the connection. */
    private record Key(Route route, @Nullable RaftGroupId group) {}

    /**
     * @param name prefix of thread names and log lines
     * @param properties the server's properties. They are copied, and Ratis's idle timeout is replaced
     * @param parameters may contain a {@code TlsConf} and an {@link AddressBook}
     * @param timeouts the bounds of each connection's {@link SilenceLimit}. Ratis's own idle timeout is fixed and sees
     *     only complete messages, so it is set to the longest wait for one
     */
    public DataConnections(
            String name,
            RaftProperties properties,
            @Nullable Parameters parameters,
            HostNames names,
            FetchConfig timeouts) {
        this.names = names;
        this.timeouts = timeouts;
        this.name = name;
        this.properties = new RaftProperties(properties);
        this.parameters = parameters;
        RaftConfigKeys.DataStream.setType(this.properties, SupportedDataStreamType.NETTY);
        Duration longestWait = timeouts.acknowledgementTimeout()
                .plus(ClientBytes.areVisible() ? Protocol.MAX_MESSAGE_TIME : Duration.ZERO);
        RaftClientConfigKeys.DataStream.setRequestTimeout(
                this.properties, TimeDuration.valueOf(longestWait.toMillis(), TimeUnit.MILLISECONDS));
        NettyConfigKeys.DataStream.Client.setReconnectPolicy(this.properties, NO_RECONNECTS);
    }

    /** Returns the connection for the next request of {@code group}. Blocks while the member's address is requested. */
    DataStreamConnection get(RaftGroupId group, RaftPeer member, Lane lane)
            throws FetchException, InterruptedException {
        String address = addressOf(member);
        Key key = new Key(new Route(member.getId(), address, lane), lane == Lane.SMALL ? null : group);
        DataStreamConnection known;
        DataStreamConnection fresh;
        synchronized (this) {
            if (isClosed) {
                throw new FetchException(
                        FetchException.Kind.UNREACHABLE, "The transport to " + member.getId() + " is closed");
            }
            known = connections.containsKey(key) ? connections.get(key) : takeOver(key);
            if (known != null && known.isUsable() && !known.isIdleFor(timeouts.acknowledgementTimeout())) {
                return known;
            }
            SilenceLimit silence = known == null
                    ? new SilenceLimit(timeouts.silenceLimit(), timeouts.acknowledgementTimeout())
                    : known.nextSilenceLimit();
            RaftPeer target =
                    RaftPeer.newBuilder(member).setDataStreamAddress(address).build();
            fresh = new DataStreamConnection(
                    name,
                    target,
                    lane,
                    properties,
                    parameters,
                    names,
                    silence,
                    () -> AddressBook.in(parameters).forget(member));
            connections.put(key, fresh);
        }
        if (known != null) {
            known.retire();
        }
        return fresh;
    }

    /** Gives {@code key} a connection on which another group has no open response, if there is one. */
    private @Nullable DataStreamConnection takeOver(Key key) {
        for (var other : connections.entrySet()) {
            DataStreamConnection connection = other.getValue();
            if (other.getKey().route().equals(key.route()) && connection.isIdleFor(Duration.ZERO)) {
                connections.put(key, connections.remove(other.getKey()));
                return connection;
            }
        }
        return null;
    }

    private String addressOf(RaftPeer member) throws FetchException, InterruptedException {
        try {
            return AddressBook.in(parameters).resolve(member).get(ADDRESS_TIMEOUT_SECONDS, TimeUnit.SECONDS);
        } catch (ExecutionException | TimeoutException e) {
            throw new FetchException(
                    FetchException.Kind.UNREACHABLE,
                    "The request for the data port of " + member.getId() + " failed: " + Reasons.ofRoot(e),
                    e);
        }
    }

    /** Returns true if bytes from the data port at {@code address} have arrived within {@code time}. */
    synchronized boolean hasReceivedFrom(String address, Duration time) {
        return connections.values().stream().anyMatch(each -> each.hasReceivedFrom(address, time));
    }

    /** Returns true if bytes from the data port of {@code peer} have arrived within {@code time}. */
    public synchronized boolean hasReceivedFrom(RaftPeerId peer, Duration time) {
        return connections.keySet().stream()
                .map(Key::route)
                .anyMatch(route -> route.peer().equals(peer) && hasReceivedFrom(route.address(), time));
    }

    /** Returns true if a recent chunk from any peer has taken several seconds. */
    public synchronized boolean receivesSlowly() {
        long now = System.nanoTime();
        return connections.values().stream()
                .anyMatch(each -> each.nextSilenceLimit().isLinkSlow(now));
    }

    /**
     * Closes the idle connections, among them those of former members and groups, and the silent ones to a member's
     * former address. Call this regularly, and when a name has moved.
     */
    public void closeUnused() {
        List<DataStreamConnection> unused;
        synchronized (this) {
            unused = connections.values().stream()
                    .filter(each ->
                            isClosed || each.isIdleFor(timeouts.acknowledgementTimeout()) || each.isLeftBehind())
                    .toList();
            connections.values().removeAll(unused);
        }
        unused.forEach(DataStreamConnection::close);
    }

    @Override
    public void close() {
        synchronized (this) {
            isClosed = true;
        }
        closeUnused();
    }
}
