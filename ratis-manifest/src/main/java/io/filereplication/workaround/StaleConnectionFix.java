package io.filereplication.workaround;

import io.filereplication.ids.RaftIds;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.apache.ratis.grpc.server.GrpcServicesImpl;
import org.apache.ratis.proto.RaftProtos.ReadIndexReplyProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerRpcWithProxy;
import org.apache.ratis.thirdparty.io.grpc.Attributes;
import org.apache.ratis.thirdparty.io.grpc.CallOptions;
import org.apache.ratis.thirdparty.io.grpc.Channel;
import org.apache.ratis.thirdparty.io.grpc.ClientCall;
import org.apache.ratis.thirdparty.io.grpc.ClientStreamTracer;
import org.apache.ratis.thirdparty.io.grpc.ConnectivityState;
import org.apache.ratis.thirdparty.io.grpc.Grpc;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.MethodDescriptor;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.jspecify.annotations.Nullable;

/**
 * Replaces a server's connection to a peer if it delivers nothing. Ratis keeps that connection whatever times out on
 * it. TCP and gRPC double their pauses during a partition, up to two minutes, so votes and log entries would wait about
 * as long again after the repair. If a firewall has forgotten the connection, they wait even longer, while heartbeats
 * pass on a connection of their own.
 *
 * <p>A channel also keeps the address that it has once resolved. A new leader would dial a pod's former address, which
 * drops packets, and lose its quorum meanwhile. So each channel is {@linkplain #redirect redirected} as soon as the
 * peer's name has moved, whatever the role of this server.
 *
 * <p>All groups of a server share the connection, so it stays if it passes a test. Thread-safe. Never blocks.
 */
public final class StaleConnectionFix {
    /** The groups of a server notice a stall within this time, and one new connection serves them all. */
    private static final Duration MIN_TIMEOUT = Duration.ofSeconds(3);

    /** The timeout for an address that the peer's name has lost, which makes a dead connection likely. */
    public static final Duration MOVED_TIMEOUT = Duration.ofSeconds(1);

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
    private final HostNames names;
    private final Set<RaftPeerId> recent = ConcurrentHashMap.newKeySet();
    private final Map<RaftPeerId, Member> members = new ConcurrentHashMap<>();
    /** The channels for which {@link #redirect} has not finished. */
    private final Set<ManagedChannel> redirecting = ConcurrentHashMap.newKeySet();

    private record Member(RaftServer server, RaftPeer peer, Duration timeout) {}

    public StaleConnectionFix(Scheduler scheduler, HostNames names) {
        this.scheduler = scheduler;
        this.names = names;
    }

    /** Makes the server's channels to {@code peer} follow its name. Call this regularly. */
    public void watch(RaftServer.Division division, RaftPeer peer) {
        names.watch(peer.getAddress());
        members.put(peer.getId(), new Member(division.getRaftServer(), peer, timeout(division, MOVED_TIMEOUT)));
    }

    /** Redirects the server's channels to the watched members on {@code host}, which has lost an address. */
    public void onMove(String host) {
        members.forEach((id, member) -> {
            if (RaftIds.host(member.peer().getAddress()).equals(host)) {
                Runnable replacement = () -> replace(member.server(), id);
                scheduler.executeSoon(() ->
                        channels(member.server(), id).forEach(each -> redirect(each, member.timeout(), replacement)));
            }
        });
    }

    /**
     * Makes sure that {@code channel} uses no former address of its host. A channel without a connection only forgets
     * its addresses. A connection to a former address stays as long as the peer replies on it within {@code timeout},
     * and then {@code replacement} runs on a worker.
     */
    public void redirect(ManagedChannel channel, Duration timeout, Runnable replacement) {
        if (!redirecting.add(channel)) {
            return;
        }
        if (channel.getState(false) != ConnectivityState.READY) {
            redirecting.remove(channel);
            channel.enterIdle(); // Waiting calls go to the new address.
            return;
        }
        ping(channel, timeout, pong -> {
            redirecting.remove(channel);
            InetSocketAddress remote = pong.remote();
            if (remote != null && !names.hasMoved(channel.authority(), remote.getAddress())) {
                return;
            }
            if (remote == null || (pong.hasReplied() && !isOfAnotherMember(remote))) {
                scheduler.executeAfter(HostNames.LOOKUP_INTERVAL, () -> redirect(channel, timeout, replacement));
            } else {
                scheduler.executeSoon(replacement);
            }
        });
    }

    /** The reply to a ping does not say which server has sent it. */
    private boolean isOfAnotherMember(InetSocketAddress former) {
        return members.values().stream()
                .anyMatch(member -> names.leadsTo(member.peer().getAddress(), former));
    }

    /**
     * Replaces the connection if a request on it gets no reply from the peer's address, and {@code isStalled} is then
     * still true.
     */
    public void test(RaftServer.Division division, RaftPeerId peer, BooleanSupplier isStalled) {
        RaftServer server = division.getRaftServer();
        Duration timeout = timeout(division, MIN_TIMEOUT);
        Runnable onStale = () -> {
            if (isStalled.getAsBoolean() && recent.add(peer)) {
                scheduler.schedule(timeout, () -> recent.remove(peer));
                scheduler.executeSoon(() -> replace(server, peer));
            }
        };
        scheduler.executeSoon(() -> {
            List<ManagedChannel> channels = channels(server, peer);
            for (ManagedChannel channel : channels) {
                // A candidate does not use the channel for heartbeats, and the ping must not open it.
                if (channel.equals(channels.get(0)) || channel.getState(false) == ConnectivityState.READY) {
                    test(channel, timeout, onStale);
                }
            }
        });
    }

    void test(Channel channel, Duration timeout, Runnable onStale) {
        if (names.failure(channel.authority()).isPresent()) {
            return; // A new connection would have no address, while this one may recover.
        }
        ping(channel, timeout, pong -> {
            InetSocketAddress remote = pong.remote();
            if (!pong.hasReplied()) {
                onStale.run();
            } else if (remote != null && names.hasMoved(channel.authority(), remote.getAddress())) {
                // The peer itself may have replied. Its connection then advances within the timeout.
                scheduler.schedule(timeout, onStale);
            }
        });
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
    private static Duration timeout(RaftServer.Division division, Duration min) {
        long election = division.properties().minRpcTimeoutMs();
        return Duration.ofMillis(Math.max(min.toMillis(), Math.min(MAX_TIMEOUT.toMillis(), election)));
    }

    /** {@code remote} is null if the ping has got no connection. */
    private record Pong(boolean hasReplied, @Nullable InetSocketAddress remote) {}

    private static void ping(Channel channel, Duration timeout, Consumer<Pong> onEnd) {
        // The call's own attributes lack the address after a timeout.
        AtomicReference<@Nullable InetSocketAddress> remote = new AtomicReference<>();
        ClientStreamTracer tracer = new ClientStreamTracer() {
            @Override
            public void streamCreated(Attributes transport, Metadata headers) {
                if (transport.get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR) instanceof InetSocketAddress address) {
                    remote.set(address);
                }
            }
        };
        var options = CallOptions.DEFAULT
                .withDeadlineAfter(timeout.toMillis(), TimeUnit.MILLISECONDS)
                .withStreamTracerFactory(new ClientStreamTracer.Factory() {
                    @Override
                    public ClientStreamTracer newClientStreamTracer(
                            ClientStreamTracer.StreamInfo info, Metadata headers) {
                        return tracer;
                    }
                });
        var call = channel.newCall(PING, options);
        ClientCall.Listener<ReadIndexReplyProto> onReply = new ClientCall.Listener<>() {
            @Override
            public void onClose(Status status, Metadata trailers) {
                onEnd.accept(new Pong(!NO_REPLY.contains(status.getCode()), remote.get()));
            }
        };
        call.start(onReply, new Metadata());
        call.halfClose();
    }

    /** Returns the channel for log entries and votes, and then that for heartbeats if there is one. */
    private static List<ManagedChannel> channels(RaftServer server, RaftPeerId peer) {
        List<ManagedChannel> channels = new ArrayList<>();
        Object client = client(server, peer);
        if (client != null) {
            PrivateAccess.PEER_CHANNEL.use(server.getId(), ratis -> {
                for (String field : List.of("channel", "hbChannel")) {
                    if (ratis.call(client, field) instanceof ManagedChannel channel) {
                        channels.add(channel);
                    }
                }
            });
        }
        return channels;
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
            var _ = Thread.interrupted();
        }
    }
}
