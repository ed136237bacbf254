package io.filereplication.workaround;

import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.apache.ratis.grpc.server.GrpcServicesImpl;
import org.apache.ratis.proto.RaftProtos.ReadIndexReplyProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerRpcWithProxy;
import org.apache.ratis.thirdparty.io.grpc.CallOptions;
import org.apache.ratis.thirdparty.io.grpc.Channel;
import org.apache.ratis.thirdparty.io.grpc.ClientCall;
import org.apache.ratis.thirdparty.io.grpc.ConnectivityState;
import org.apache.ratis.thirdparty.io.grpc.Grpc;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.MethodDescriptor;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.jspecify.annotations.Nullable;

/**
 * Replaces a server's connection to a peer if it delivers nothing. Ratis 3.3.0 keeps that connection whatever times out
 * on it. TCP and gRPC double their pauses during a partition, up to two minutes, so votes and log entries would wait
 * about as long again after the repair. If a firewall has forgotten the connection, they wait even longer, while
 * heartbeats pass on a connection of their own.
 *
 * <p>The same applies if the peer's name has moved to another address, and another server replies at the old one.
 *
 * <p>All groups of a server share the connection, so it stays if it passes a test. Thread-safe. Never blocks.
 */
public final class StaleConnectionFix {
    /** The groups of a server notice a stall within this time, and one new connection serves them all. */
    private static final Duration MIN_TIMEOUT = Duration.ofSeconds(3);

    private static final Duration MAX_TIMEOUT = Duration.ofSeconds(7);

    private static final Set<Status.Code> NO_REPLY = Set.of(Status.Code.DEADLINE_EXCEEDED, Status.Code.UNAVAILABLE);

    /**
     * No server has this method, so gRPC itself replies. That needs no disk, lock or group of the peer, and Ratis logs
     * nothing.
     */
    private static final MethodDescriptor<?, ReadIndexReplyProto> PING =
            RaftServerProtocolServiceGrpc.getReadIndexMethod().toBuilder()
                    .setFullMethodName("filereplication/ping")
                    .build();

    private final Scheduler scheduler;
    private final Set<RaftPeerId> recent = ConcurrentHashMap.newKeySet();

    public StaleConnectionFix(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    /**
     * Replaces the connection if a request on it gets no reply from the peer's address, and {@code isStalled} is then
     * still true.
     */
    public void test(RaftServer.Division division, RaftPeerId peer, BooleanSupplier isStalled) {
        RaftServer server = division.getRaftServer();
        Duration timeout = timeout(division);
        Runnable onStale = () -> {
            if (isStalled.getAsBoolean() && recent.add(peer)) {
                scheduler.schedule(timeout, () -> recent.remove(peer));
                scheduler.executeSoon(() -> replace(server, peer));
            }
        };
        scheduler.executeSoon(() -> PrivateAccess.PEER_CHANNEL.use(division, ratis -> {
            Object client = client(server, peer);
            if (client != null) {
                ping((Channel) ratis.call(client, "channel"), timeout, onStale);
                // A candidate does not use this channel, and the ping must not open it.
                if (ratis.call(client, "hbChannel") instanceof ManagedChannel heartbeats
                        && heartbeats.getState(false) == ConnectivityState.READY) {
                    ping(heartbeats, timeout, onStale);
                }
            }
        }));
    }

    /**
     * Makes the server connect to {@code peer} at this address. Ratis keeps the first address that it has learned of an
     * id. Idempotent.
     */
    public void move(RaftServer.Division division, RaftPeer peer) {
        RaftServer server = division.getRaftServer();
        if (!(server.getServerRpc() instanceof RaftServerRpcWithProxy<?, ?> rpc)) {
            return;
        }
        rpc.addRaftPeers(List.of(peer));
        scheduler.executeSoon(() -> PrivateAccess.PEER_ADDRESS.use(division, ratis -> {
            Object entry = ((Map<?, ?>) ratis.call(rpc.getProxies(), "peers")).get(peer.getId());
            if (entry != null && !peer.getAddress().equals(((RaftPeer) ratis.call(entry, "peer")).getAddress())) {
                ratis.set(entry, "peer", peer);
                replace(server, peer.getId());
            }
        }));
    }

    /** The election timeout is the operator's estimate of how long a healthy connection may pause. */
    private static Duration timeout(RaftServer.Division division) {
        long election = division.properties().minRpcTimeoutMs();
        return Duration.ofMillis(Math.max(MIN_TIMEOUT.toMillis(), Math.min(MAX_TIMEOUT.toMillis(), election)));
    }

    void ping(Channel channel, Duration timeout, Runnable onStale) {
        var options = CallOptions.DEFAULT.withDeadlineAfter(timeout.toMillis(), TimeUnit.MILLISECONDS);
        var call = channel.newCall(PING, options);
        ClientCall.Listener<ReadIndexReplyProto> onReply = new ClientCall.Listener<>() {
            @Override
            public void onClose(Status status, Metadata trailers) {
                if (NO_REPLY.contains(status.getCode())) {
                    onStale.run();
                } else if (call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR)
                        instanceof InetSocketAddress remote) {
                    scheduler.executeSoon(() -> {
                        if (hasMoved(channel.authority(), remote.getAddress())) {
                            onStale.run();
                        }
                    });
                }
            }
        };
        call.start(onReply, new Metadata());
        call.halfClose();
    }

    /**
     * Returns true if the host of {@code authority} resolves only to addresses other than {@code connected}. Blocks.
     */
    public static boolean hasMoved(String authority, InetAddress connected) {
        try {
            return Stream.of(InetAddress.getAllByName(authority.replaceFirst(":\\d+$", "")))
                    .noneMatch(address -> address.isAnyLocalAddress() || address.equals(connected));
        } catch (UnknownHostException e) {
            return false; // a new connection would fail
        }
    }

    /** Returns null if the server is closing, has never had this peer, or does not use gRPC. */
    private static @Nullable Object client(RaftServer server, RaftPeerId peer) {
        try {
            return server.getServerRpc() instanceof GrpcServicesImpl rpc
                    ? rpc.getProxies().getProxy(peer)
                    : null;
        } catch (IOException | RuntimeException e) {
            return null;
        }
    }

    private static void replace(RaftServer server, RaftPeerId peer) {
        try {
            // With the interrupt flag set, Ratis does not wait 6 s for the calls that hang on the old connection.
            Thread.currentThread().interrupt();
            server.getServerRpc().handleException(peer, new IOException(peer + " was unreachable"), true);
        } finally {
            var unused = Thread.interrupted();
        }
    }
}
