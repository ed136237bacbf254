package io.filereplication.rpc;

import io.filereplication.ids.RaftIds;
import io.filereplication.log.Closer;
import io.filereplication.log.Reasons;
import io.filereplication.status.MemberRequests;
import io.filereplication.time.Backoff;
import io.filereplication.time.Ticker;
import io.filereplication.time.Timeouts;
import io.filereplication.tls.TlsProbe;
import io.filereplication.workaround.ClientChannel;
import io.filereplication.workaround.ClientChannel.Service;
import io.filereplication.workaround.HostNames;
import io.filereplication.workaround.StaleConnectionFix;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.client.RaftClientRpc;
import org.apache.ratis.client.impl.ClientProtoUtils;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcUtil;
import org.apache.ratis.proto.RaftProtos.RaftClientReplyProto;
import org.apache.ratis.proto.RaftProtos.RaftClientRequestProto;
import org.apache.ratis.proto.grpc.RaftClientProtocolServiceGrpc;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.CallOptions;
import org.apache.ratis.thirdparty.io.grpc.ClientCall;
import org.apache.ratis.thirdparty.io.grpc.ConnectivityState;
import org.apache.ratis.thirdparty.io.grpc.Context;
import org.apache.ratis.thirdparty.io.grpc.Grpc;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.MethodDescriptor;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.apache.ratis.thirdparty.io.grpc.stub.ClientCalls;
import org.apache.ratis.thirdparty.io.grpc.stub.StreamObserver;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;

/**
 * The connections of a server to the Raft ports of other servers: one for each, whatever the number of groups.
 *
 * <p>A gRPC stream carries one request at a time, so an error or a timeout affects no other request. It then serves a
 * later request, because a new stream costs more than a small request. After timeouts, a connection is replaced at
 * growing intervals, because a TLS handshake on a starved machine takes longer than a request may. Requests on the old
 * connection may finish.
 *
 * <p>Large requests get more time, and a further connection for each type of request. On a link that is slow or drops
 * large packets, they would otherwise hold up the small ones, and the server would look unreachable. For a minute after
 * a timeout, smaller proposals and status requests also use such a <em>lane</em>.
 *
 * <p>While the server starts its groups, it uses no lanes, and timeouts replace nothing. The same holds for a member
 * whose name cannot be looked up, because gRPC needs the name server for each new connection.
 *
 * <p>A connection on which another server replies is replaced too. The caller still gets the reply, because a joining
 * node may know a member by a former id. If a member's name moves, its connections follow.
 *
 * <p>While a server rejects connections, the requests of all groups wait for one common attempt to connect. So the
 * first request after its return reaches it.
 *
 * <p>Thread-safe. The first request to a server may read TLS files, and other requests wait for that.
 */
public final class MemberConnections implements AutoCloseable {
    /**
     * A timeout replaces a connection that has had no reply for this long. Grows with each replacement, until a reply
     * comes.
     */
    private static final Backoff SILENCE = new Backoff(Duration.ofSeconds(3), Duration.ofSeconds(12));
    /** Longer than the intervals at which a group polls its members. */
    static final Duration MAX_UNUSED = Duration.ofMinutes(1);

    /** While another server replies, the connection is replaced at this interval. Java caches a name for 30 s. */
    private static final Duration WRONG_SERVER_INTERVAL = Duration.ofSeconds(5);

    /** The least time between two attempts to connect to a server that is down. */
    private static final Duration RECONNECT_INTERVAL = Duration.ofMillis(250);

    /** Limits the wait for gRPC to forget a failed attempt. */
    private static final Duration RESET_TIMEOUT = Duration.ofSeconds(3);

    private static final int MAX_IDLE_STREAMS = 8;

    private static final int LARGE_REQUEST_BYTES = 8_192;
    /** The additional time for a large request. Grows with each timeout, until a reply comes. */
    private static final Backoff SENDING_TIME = new Backoff(Duration.ofSeconds(8), Duration.ofMinutes(5));
    /** Limits that time by the size of the request. */
    private static final int MIN_BYTES_PER_SECOND = 2_000;

    private static final String COMMON_LANE = "";

    private final RaftProperties properties;
    private final Parameters parameters;
    private final TimeDuration timeout;
    private final HostNames names;
    private final StaleConnectionFix staleConnections;
    private final TlsProbe tls;
    private final ServiceAddresses services;
    private final Executor worker;
    private final Ticker time;
    private final BooleanSupplier isStarting;

    /** By id, address and lane. */
    private final Map<String, Connection> connections = new ConcurrentHashMap<>();

    /** The last timeout of a proposal or a status request, by the key of its own lane. */
    private final Map<String, Long> timedOutNanos = new ConcurrentHashMap<>();

    private volatile boolean isClosed;

    /**
     * The tasks of {@code worker} may block for seconds. {@code isStarting} returns true while the server starts its
     * groups, and must not block.
     */
    public MemberConnections(
            RaftProperties properties,
            Parameters parameters,
            HostNames names,
            StaleConnectionFix staleConnections,
            Executor worker,
            Ticker time,
            BooleanSupplier isStarting) {
        this.properties = properties;
        this.parameters = parameters;
        this.timeout = RaftClientConfigKeys.Rpc.requestTimeout(properties);
        this.names = names;
        this.staleConnections = staleConnections;
        this.tls = new TlsProbe(parameters, names, time::nanoTime);
        this.services = new ServiceAddresses(properties);
        this.worker = worker;
        this.time = time;
        this.isStarting = isStarting;
    }

    /**
     * An administrative request as gRPC's message, and as Ratis's object for a connection without access to gRPC.
     *
     * @param toMessage converts the reply to that object
     */
    record AdminCall<Q, R>(
            MethodDescriptor<Q, R> method,
            Q message,
            RaftClientRequest request,
            Function<RaftClientReply, R> toMessage) {}

    /** A request has timed out without a connection, and the message names the lookup that has failed. */
    static final class LookupTimeoutException extends TimeoutIOException {
        private static final long serialVersionUID = 1;

        LookupTimeoutException(String message) {
            super(message);
        }
    }

    /** Sends the request once. Does not wait for the peer. */
    CompletableFuture<RaftClientReply> send(RaftPeer peer, RaftClientRequest request) {
        if (!mayOpenFurtherConnection(address(services.preferred(peer), Service.CLIENT))) {
            return send(peer, COMMON_LANE, request);
        }
        ByteString content =
                Objects.requireNonNullElse(request.getMessage(), Message.EMPTY).getContent();
        boolean isStatus = MemberRequests.isNodeStatus(content);
        String ownLane = "/" + (isStatus ? "status" : request.getType().getTypeCase());
        if (content.size() >= LARGE_REQUEST_BYTES) {
            return send(peer, ownLane, request);
        }
        if (request.isReadOnly() && !isStatus) {
            return send(peer, COMMON_LANE, request);
        }
        // The request or its reply may exceed a packet.
        String key = key(peer, Service.CLIENT) + ownLane;
        return send(peer, timedOutNanos.containsKey(key) ? ownLane : COMMON_LANE, request)
                .whenComplete((reply, failure) -> {
                    if (failure != null && Reasons.unwrap(failure) instanceof TimeoutIOException) {
                        timedOutNanos.put(key, time.nanoTime());
                    }
                });
    }

    private boolean mayOpenFurtherConnection(String address) {
        return !isStarting.getAsBoolean() && names.failure(address).isEmpty();
    }

    private CompletableFuture<RaftClientReply> send(RaftPeer peer, String lane, RaftClientRequest request) {
        return sendTo(peer, Service.CLIENT, lane, connection -> connection.send(request));
    }

    /** Sends the request once. Does not wait for the peer. */
    <Q, R> CompletableFuture<R> send(RaftPeer peer, AdminCall<Q, R> call, TimeDuration limit) {
        return sendTo(peer, Service.ADMIN, COMMON_LANE, connection -> connection.send(call, limit));
    }

    /** Calls a method of the plugin beside Ratis's client service. Does not wait for the peer. */
    <Q, R> CompletableFuture<R> call(RaftPeer peer, MethodDescriptor<Q, R> method, Q message) {
        return connect(services.preferred(peer), Service.CLIENT, COMMON_LANE)
                .thenCompose(connection -> connection.call(method, message, timeout, remote -> {}));
    }

    /** Identifies the connection that gets the administrative requests to {@code peer}. */
    String adminKey(RaftPeer peer) {
        return key(services.preferred(peer), Service.ADMIN);
    }

    private static String key(RaftPeer peer, Service service) {
        return peer.getId() + "@" + address(peer, service);
    }

    private static String address(RaftPeer peer, Service service) {
        String address = service == Service.ADMIN ? peer.getAdminAddress() : peer.getClientAddress();
        return address == null || address.isEmpty() ? peer.getAddress() : address;
    }

    private <R> CompletableFuture<R> sendTo(
            RaftPeer peer, Service service, String lane, Function<Connection, CompletableFuture<R>> sender) {
        return connect(services.preferred(peer), service, lane)
                .thenCompose(sender)
                .exceptionallyCompose(failure -> ServiceAddresses.isElsewhere(failure)
                        ? connect(peer, service, lane).thenCompose(sender)
                        : CompletableFuture.failedFuture(failure));
    }

    private CompletableFuture<Connection> connect(RaftPeer peer, Service service, String lane) {
        Connection connection =
                connections.computeIfAbsent(key(peer, service) + lane, absent -> new Connection(peer, service));
        if (isClosed) {
            closeUnused();
            return CompletableFuture.failedFuture(new IOException("The connections of this server are closed"));
        }
        connection.usedNanos = time.nanoTime();
        return connection.nextAttempt().thenApply(now -> connection);
    }

    /** Returns true if a reply from {@code peer} has arrived within {@code recent}. */
    public boolean hasReceivedFrom(RaftPeerId peer, Duration recent) {
        return connections.values().stream()
                .anyMatch(each -> each.server.equals(peer) && time.nanoTime() - each.repliedNanos < recent.toNanos());
    }

    /** Says how the TLS at an address differs from this node's. Blocks. */
    Optional<String> tlsDifference(String address) {
        return tls.difference(address);
    }

    /** Returns the address to which {@code address} leads. Blocks only for the first lookup of its name. */
    InetSocketAddress resolve(String address) throws IOException {
        return names.await(address);
    }

    /** See {@link HostNames#probe}. */
    void probe(String address, Duration timeout) throws IOException {
        names.probe(address, timeout);
    }

    /** Redirects the connections to {@code host}, which has lost an address. */
    public void onMove(String host) {
        for (Connection each : connections.values()) {
            ManagedChannel channel = each.channel;
            if (channel != null && RaftIds.host(each.address).equals(host)) {
                staleConnections.redirect(channel, StaleConnectionFix.MOVED_TIMEOUT, () -> each.replace(channel));
            }
        }
    }

    /** Closes the connections that no group uses any more. Call this regularly. */
    public void closeUnused() {
        timedOutNanos.values().removeIf(nanos -> time.nanoTime() - nanos >= MAX_UNUSED.toNanos());
        connections.forEach((key, each) -> {
            if ((isClosed || each.isUnused()) && connections.remove(key, each)) {
                each.close();
            } else {
                names.watch(each.address);
            }
        });
    }

    @Override
    public void close() {
        isClosed = true;
        closeUnused();
    }

    /**
     * Runs {@code then} once the channel has left its failed state. If another thread is active in the channel,
     * {@code enterIdle} only queues a task, and a request would still get the old failure.
     */
    static void forgetFailure(ManagedChannel channel, Runnable then) {
        if (channel.getState(false) != ConnectivityState.TRANSIENT_FAILURE) {
            then.run();
            return;
        }
        CompletableFuture<Void> left = new CompletableFuture<>();
        channel.notifyWhenStateChanged(ConnectivityState.TRANSIENT_FAILURE, () -> left.complete(null));
        channel.enterIdle();
        var _ = Timeouts.failAfter(RESET_TIMEOUT, left).whenComplete((done, late) -> then.run());
    }

    /** A request that an interceptor sends must not be cancelled with the intercepted call. */
    private static <Q, R> ClientCall<Q, R> newCall(ManagedChannel channel, MethodDescriptor<Q, R> method) {
        Context outer = Context.ROOT.attach();
        try {
            return channel.newCall(method, CallOptions.DEFAULT);
        } finally {
            Context.ROOT.detach(outer);
        }
    }

    private final class Connection {
        private final RaftPeerId server;
        private final String address;
        private final RaftClient client;
        /** Without it, requests use Ratis's blocking call, which also has a stream of its own. */
        private final @Nullable ManagedChannel channel;

        private volatile long usedNanos = time.nanoTime();
        private volatile long repliedNanos = usedNanos - MAX_UNUSED.toNanos();

        // Guarded by this object.
        private Duration silence = SILENCE.after(Duration.ZERO);
        private Duration sendingTime = SENDING_TIME.after(Duration.ZERO);
        /** The end of the additional time of all large requests so far. */
        private long sendingUntilNanos = time.nanoTime();

        private long silentSinceNanos = time.nanoTime();
        private long nextReplacementNanos = time.nanoTime();
        private long nextAttemptNanos = time.nanoTime();
        private @Nullable CompletableFuture<Void> plannedAttempt;
        private Queue<RequestStream> idle = new ArrayDeque<>();

        Connection(RaftPeer peer, Service service) {
            server = peer.getId();
            address = address(peer, service);
            client = RaftClient.newBuilder()
                    .setRaftGroup(RaftGroup.valueOf(RaftGroupId.randomId(), peer))
                    .setProperties(properties)
                    .setParameters(parameters)
                    .build();
            try {
                channel = ClientChannel.of(client.getClientRpc(), peer.getId(), service);
            } catch (RuntimeException e) {
                Closer.closeQuietly(client);
                throw e;
            }
            if (channel != null) {
                watchHandshakes(channel);
            }
        }

        /**
         * Counts the silence from the end of each handshake. A request that has waited for a slow handshake would
         * otherwise replace the new connection, and the peer would see this node's reports of a blocked port.
         */
        private void watchHandshakes(ManagedChannel watched) {
            ConnectivityState state = watched.getState(false);
            if (state == ConnectivityState.READY) {
                synchronized (this) {
                    silentSinceNanos = time.nanoTime();
                }
            }
            if (state != ConnectivityState.SHUTDOWN) {
                watched.notifyWhenStateChanged(state, () -> watchHandshakes(watched));
            }
        }

        /**
         * Completes when a request may be sent. After a failure, gRPC would fail each request for up to two minutes,
         * without an attempt to connect.
         */
        CompletableFuture<Void> nextAttempt() {
            if (channel == null || channel.getState(false) != ConnectivityState.TRANSIENT_FAILURE) {
                return CompletableFuture.completedFuture(null);
            }
            CompletableFuture<Void> attempt = new CompletableFuture<>();
            Duration pause;
            synchronized (this) {
                if (plannedAttempt != null) {
                    return plannedAttempt;
                }
                plannedAttempt = attempt;
                pause = Duration.ofNanos(nextAttemptNanos - time.nanoTime());
            }
            Timeouts.after(pause)
                    .execute(() -> forgetFailure(channel, () -> {
                        synchronized (this) {
                            plannedAttempt = null;
                            nextAttemptNanos = time.nanoTime() + RECONNECT_INTERVAL.toNanos();
                        }
                        attempt.complete(null);
                    }));
            return attempt;
        }

        <Q, R> CompletableFuture<R> send(AdminCall<Q, R> request, TimeDuration limit) {
            return channel == null
                    ? within(limit, sendOnWorker(request.request()).thenApply(request.toMessage()), () -> {})
                    : call(request.method(), request.message(), limit, remote -> replaceIfMoved(channel, remote));
        }

        /** {@code onReply} gets the address that has replied. */
        <Q, R> CompletableFuture<R> call(
                MethodDescriptor<Q, R> method, Q request, TimeDuration limit, Consumer<InetSocketAddress> onReply) {
            if (channel == null) {
                return CompletableFuture.failedFuture(new IOException("The connection has no access to gRPC"));
            }
            ClientCall<Q, R> call = newCall(channel, method);
            CompletableFuture<R> reply = new CompletableFuture<>();
            ClientCalls.asyncUnaryCall(call, request, new StreamObserver<R>() {
                @Override
                public void onNext(R message) {
                    repliedNanos = time.nanoTime();
                    heard();
                    if (call.getAttributes().get(Grpc.TRANSPORT_ATTR_REMOTE_ADDR) instanceof InetSocketAddress remote) {
                        onReply.accept(remote);
                    }
                    reply.complete(message);
                }

                @Override
                public void onError(Throwable failure) {
                    if (!reply.isDone()) { // otherwise a timeout has cancelled the call
                        heard();
                    }
                    reply.completeExceptionally(GrpcUtil.unwrapIOException(failure));
                }

                @Override
                public void onCompleted() {
                    reply.completeExceptionally(new IOException("the connection was closed"));
                }
            });
            return within(limit, reply, () -> {
                call.cancel("no reply", null);
                if (isSilent()) {
                    replace(channel);
                }
            });
        }

        private <R> CompletableFuture<R> within(TimeDuration limit, CompletableFuture<R> reply, Runnable onTimeout) {
            return Timeouts.failAfter(
                            Duration.of(limit.getDuration(), limit.getUnit().toChronoUnit()), reply)
                    .exceptionallyCompose(failure -> {
                        if (!(failure instanceof TimeoutException)) {
                            return CompletableFuture.failedFuture(failure);
                        }
                        Optional<String> lookup = failedLookup();
                        onTimeout.run();
                        String message = "no reply within the timeout of " + limit;
                        return CompletableFuture.failedFuture(
                                lookup.isPresent()
                                        ? new LookupTimeoutException(message + ", and " + lookup.get())
                                        : new TimeoutIOException(message));
                    });
        }

        /** Without a connection, gRPC may be waiting for the name server. */
        private Optional<String> failedLookup() {
            return channel == null || channel.getState(false) == ConnectivityState.READY
                    ? Optional.empty()
                    : names.failure(address);
        }

        /** A list of groups does not say which server has sent it. */
        private void replaceIfMoved(ManagedChannel used, InetSocketAddress remote) {
            if (names.hasMoved(address, remote.getAddress()) && isReplacementDue()) {
                replace(used);
            }
        }

        private void replace(ManagedChannel used) {
            used.enterIdle();
            endStreams();
        }

        CompletableFuture<RaftClientReply> send(RaftClientRequest request) {
            if (channel == null) {
                return sendOnWorker(request);
            }
            RequestStream stream = takeIdle();
            return (stream == null ? new RequestStream(channel, idleStreams()) : stream)
                    .send(ClientProtoUtils.toRaftClientRequestProto(request))
                    .thenApply(ClientProtoUtils::toRaftClientReply)
                    .thenApply(reply -> {
                        if (isFromAnotherServer(request, reply) && isReplacementDue()) {
                            replace(channel);
                        }
                        return reply;
                    });
        }

        /** Ratis copies the server's id from the request, but lists its own commit index first. */
        private static boolean isFromAnotherServer(RaftClientRequest request, RaftClientReply reply) {
            return reply.getCommitInfos().stream()
                    .limit(1)
                    .anyMatch(own -> !own.getServer()
                            .getId()
                            .equals(request.getServerId().toByteString()));
        }

        private synchronized boolean isReplacementDue() {
            long now = time.nanoTime();
            if (now - nextReplacementNanos < 0) {
                return false;
            }
            nextReplacementNanos = now + WRONG_SERVER_INTERVAL.toNanos();
            return true;
        }

        private synchronized @Nullable RequestStream takeIdle() {
            return idle.poll();
        }

        private synchronized Queue<RequestStream> idleStreams() {
            return idle;
        }

        /** Returns false if the stream is not needed, or is older than the last {@link #endStreams}. */
        @SuppressWarnings("ReferenceEquality") // Each generation of streams has its own queue.
        private synchronized boolean keep(RequestStream stream) {
            return stream.home == idle && idle.size() < MAX_IDLE_STREAMS && idle.add(stream);
        }

        private synchronized void forget(RequestStream stream) {
            idle.remove(stream);
        }

        /**
         * Ends the idle streams now, and the others after their replies. A stream would stay on a connection that was
         * replaced.
         */
        private void endStreams() {
            Queue<RequestStream> ending;
            synchronized (this) {
                ending = idle;
                idle = new ArrayDeque<>();
            }
            ending.forEach(RequestStream::end);
        }

        private CompletableFuture<RaftClientReply> sendOnWorker(RaftClientRequest request) {
            RaftClientRpc rpc = client.getClientRpc();
            CompletableFuture<RaftClientReply> reply = new CompletableFuture<>();
            worker.execute(() -> {
                try {
                    reply.complete(rpc.sendRequest(request));
                } catch (IOException | RuntimeException e) {
                    reply.completeExceptionally(e);
                    rpc.handleException(request.getServerId(), e, rpc.shouldReconnect(e));
                }
            });
            return reply;
        }

        /** Returns the timeout of a request of this size, and keeps the connection open for its additional time. */
        private synchronized TimeDuration reserveTimeFor(int bytes) {
            if (bytes < LARGE_REQUEST_BYTES) {
                return timeout;
            }
            long seconds = Math.min(sendingTime.toSeconds(), bytes / MIN_BYTES_PER_SECOND);
            long now = time.nanoTime();
            sendingUntilNanos = now + Math.max(sendingUntilNanos - now, TimeUnit.SECONDS.toNanos(seconds));
            return timeout.add(seconds, TimeUnit.SECONDS);
        }

        synchronized boolean isUnused() {
            long now = time.nanoTime();
            return Math.min(now - usedNanos, now - sendingUntilNanos) >= MAX_UNUSED.toNanos();
        }

        private synchronized void heard() {
            sendingTime = SENDING_TIME.after(Duration.ZERO);
            silence = SILENCE.after(Duration.ZERO);
            silentSinceNanos = time.nanoTime();
        }

        /** Records a timeout, and returns true if the connection must be replaced. */
        private synchronized boolean isSilent() {
            sendingTime = SENDING_TIME.after(sendingTime);
            long now = time.nanoTime();
            if (now - silentSinceNanos < silence.toNanos() || !mayOpenFurtherConnection(address)) {
                return false;
            }
            silence = SILENCE.after(silence);
            silentSinceNanos = now;
            return true;
        }

        void close() {
            endStreams();
            if (channel != null) {
                channel.shutdownNow(); // Ratis would wait for the requests to a peer that hangs
            }
            Closer.closeQuietly(client);
        }

        private final class RequestStream extends ClientCall.Listener<RaftClientReplyProto> {
            private final ManagedChannel sentOn;
            private final Queue<RequestStream> home;
            private final ClientCall<RaftClientRequestProto, RaftClientReplyProto> call;

            /** The reply to the present request, or to the next one. */
            private volatile CompletableFuture<RaftClientReplyProto> reply = new CompletableFuture<>();

            RequestStream(ManagedChannel sentOn, Queue<RequestStream> home) {
                this.sentOn = sentOn;
                this.home = home;
                call = newCall(sentOn, RaftClientProtocolServiceGrpc.getUnorderedMethod());
                call.start(this, new Metadata());
            }

            CompletableFuture<RaftClientReplyProto> send(RaftClientRequestProto request) {
                CompletableFuture<RaftClientReplyProto> awaited = reply;
                synchronized (this) {
                    call.request(1);
                    call.sendMessage(request);
                }
                return within(reserveTimeFor(request.getMessage().getContent().size()), awaited, this::timedOut);
            }

            private void timedOut() {
                synchronized (this) {
                    call.cancel("no reply", null);
                }
                endStreams();
                if (isSilent()) {
                    sentOn.enterIdle();
                }
            }

            synchronized void end() {
                call.halfClose();
            }

            @Override
            public void onMessage(RaftClientReplyProto message) {
                repliedNanos = time.nanoTime();
                heard();
                CompletableFuture<RaftClientReplyProto> awaited = reply;
                reply = new CompletableFuture<>();
                if (awaited.complete(message) && !keep(this)) {
                    end();
                }
            }

            @Override
            public void onClose(Status status, Metadata trailers) {
                forget(this);
                if (!reply.isDone()) { // otherwise a timeout has cancelled the call
                    heard();
                }
                reply.completeExceptionally(
                        status.isOk()
                                ? new IOException("the connection was closed")
                                : GrpcUtil.unwrapIOException(status.asRuntimeException(trailers)));
            }
        }
    }
}
