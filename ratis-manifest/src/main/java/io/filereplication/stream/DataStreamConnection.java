package io.filereplication.stream;

import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Inflow;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.PeerTransport;
import io.filereplication.fetch.SilenceLimit;
import io.filereplication.fetch.SilentPeerException;
import io.filereplication.log.Closer;
import io.filereplication.log.MemoryShortages;
import io.filereplication.log.Reasons;
import io.filereplication.workaround.ClientBytes;
import io.filereplication.workaround.HostNames;
import io.filereplication.workaround.StaleConnectionFix;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.client.DataStreamClient;
import org.apache.ratis.client.DataStreamClientRpc;
import org.apache.ratis.client.api.DataStreamInput;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.proto.RaftProtos.DataStreamPacketHeaderProto;
import org.apache.ratis.protocol.DataStreamReply;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.apache.ratis.util.ReferenceCountedObject;
import org.jspecify.annotations.Nullable;

/**
 * A connection to one peer for one lane, with its own thread for sending requests. The first request creates the
 * client. The client is closed when the connection is retired and its last response has been released.
 */
final class DataStreamConnection {
    /** Maximum number of requests that wait for the connection. The workers of hundreds of groups may send at once. */
    private static final int MAX_WAITING = 4_096;
    /** A rejected session replaces no younger connection, because each group gets one after a restart of the peer. */
    private static final Duration MIN_DOUBTED_AGE = Duration.ofSeconds(10);

    private final String name;
    private final long createdNanos = System.nanoTime();
    private final RaftPeer peer;
    private final RaftProperties properties;
    private final @Nullable Parameters parameters;
    private final HostNames names;
    private final ThreadPoolExecutor connector;
    private final Inflow inflow;
    private final Runnable onBroken;
    /**
     * Ratis's client has one group, so each group gets one that sends through {@link #client}. Only the connector
     * thread uses this map.
     */
    private final Map<RaftGroupId, DataStreamClient> ofGroups = new HashMap<>();

    /** The address that the client dials, also when it reconnects. Null before the first request. */
    private volatile @Nullable InetAddress dialled;

    private final Object lock = new Object();
    private @Nullable DataStreamClient client;
    private int unsentRequests;
    private int openResponses;
    private long usedNanos = System.nanoTime();
    private boolean retired;

    /** A group, and its open responses on all connections. The set is thread-safe. */
    record Caller(RaftGroupId group, Set<StreamResponse> responses) {}

    DataStreamConnection(
            String owner,
            RaftPeer peer,
            Lane lane,
            RaftProperties properties,
            @Nullable Parameters parameters,
            HostNames names,
            SilenceLimit silenceLimit,
            Runnable onBroken) {
        this.onBroken = onBroken;
        this.inflow = new Inflow(silenceLimit);
        this.name = owner + "->" + peer.getId() + "-" + lane.name().toLowerCase(Locale.ROOT);
        this.peer = peer;
        this.properties = properties;
        this.parameters = parameters;
        this.names = names;
        this.connector = new ThreadPoolExecutor(
                1,
                1,
                10,
                TimeUnit.SECONDS,
                new LinkedBlockingQueue<>(MAX_WAITING),
                Thread.ofPlatform().daemon().name(name + "-connector").factory());
        this.connector.allowCoreThreadTimeOut(true);
    }

    private String address() {
        return peer.getDataStreamAddress();
    }

    SilenceLimit nextSilenceLimit() {
        return inflow.nextSilenceLimit();
    }

    /** Returns true if this connection leads to {@code address}, and bytes have arrived on it within {@code time}. */
    boolean hasReceivedFrom(String address, Duration time) {
        return address().equals(address) && inflow.hasReceivedWithin(time, System.nanoTime());
    }

    /** Returns true if the peer's name has lost the address of this connection, and nothing arrives from there. */
    boolean isLeftBehind() {
        return hasMoved() && !inflow.hasReceivedWithin(StaleConnectionFix.MOVED_TIMEOUT, System.nanoTime());
    }

    private boolean hasMoved() {
        InetAddress used = dialled;
        return used != null && names.hasMoved(address(), used);
    }

    boolean isUsable() {
        synchronized (lock) {
            return !retired;
        }
    }

    /** Returns true if the connection has had no open response for {@code time}. */
    boolean isIdleFor(Duration time) {
        synchronized (lock) {
            return openResponses == 0 && System.nanoTime() - usedNanos >= time.toNanos();
        }
    }

    /**
     * Sends the request as soon as there is a connection. Does not wait for the connection: the reader of the response
     * does. Returns null if the connection was retired meanwhile and nothing was sent.
     */
    PeerTransport.@Nullable Response send(Caller caller, ByteBuffer request, Duration connectTimeout)
            throws FetchException {
        synchronized (lock) {
            if (retired) {
                return null;
            }
            usedNanos = System.nanoTime();
            unsentRequests++;
        }
        int requestBytes = request.remaining();
        CompletableFuture<DataStreamInput> sent = new CompletableFuture<>();
        var _ = sent.whenComplete((input, failure) -> onSent());
        try {
            connector.execute(() -> open(caller.group(), request, sent));
        } catch (RejectedExecutionException e) {
            onSent();
            if (!isUsable()) {
                return null;
            }
            throw new FetchException(
                    FetchException.Kind.UNREACHABLE,
                    MAX_WAITING + " requests already wait for the connection " + name,
                    e);
        }
        StreamResponse response = new StreamResponse(caller, sent, requestBytes, connectTimeout);
        caller.responses().add(response);
        return response;
    }

    private void onSent() {
        synchronized (lock) {
            unsentRequests--;
        }
    }

    /** Runs on the connector thread, where Ratis may block indefinitely. */
    private void open(RaftGroupId group, ByteBuffer request, CompletableFuture<DataStreamInput> sent) {
        if (sent.isDone()) {
            return;
        }
        try {
            DataStreamClientRpc rpc = client().getClientRpc();
            DataStreamInput input = ofGroups.computeIfAbsent(
                            group,
                            first -> newClient()
                                    .setGroupId(first)
                                    .setDataStreamClientRpc(rpc)
                                    .build())
                    .streamReadOnly(request);
            ClientBytes.watch(rpc, inflow);
            if (!sent.complete(input)) {
                input.close();
                release();
            }
        } catch (IOException | RuntimeException | OutOfMemoryError e) {
            MemoryShortages.report(e);
            release();
            // Retired here, because the reader may be gone, and the next request must not get the same client.
            broken();
            sent.completeExceptionally(e);
        }
    }

    /**
     * Returns the client and counts one more open response. Only the connector thread calls this while the connection
     * is usable.
     */
    private DataStreamClient client() throws IOException {
        synchronized (lock) {
            openResponses++;
            throwIfRetired();
            if (client != null) {
                return client;
            }
        }
        // Without the lock, because this reads TLS files, and may wait for a lookup and a probe of the peer's
        // addresses.
        InetAddress target = names.select(address()).getAddress();
        dialled = target;
        DataStreamClient built = HostNames.buildClient(address(), target, this::buildClient);
        synchronized (lock) {
            client = built; // if the connection was retired meanwhile, the release closes the client
            throwIfRetired();
            return built;
        }
    }

    /**
     * Ratis shuts its shared event loops down with their last connection, which starts the threads of the unused loops.
     * If one of them cannot start, Ratis rejects each later use of these loops in this JVM. All further connections of
     * this server then get an event loop of their own.
     */
    private DataStreamClient buildClient() {
        try {
            return newClient().build();
        } catch (IllegalStateException sharedLoopsAreDead) {
            NettyConfigKeys.DataStream.Client.setWorkerGroupSize(properties, 1);
            NettyConfigKeys.DataStream.Client.setWorkerGroupShare(properties, false);
            return newClient().build();
        }
    }

    private DataStreamClient.Builder newClient() {
        return DataStreamClient.newBuilder()
                .setDataStreamServer(peer)
                .setProperties(properties)
                .setParameters(parameters);
    }

    /** Called with {@link #lock} held. */
    private void throwIfRetired() throws IOException {
        if (retired) {
            throw new IOException("The connection " + name + " was closed");
        }
    }

    /** Releases the connection after a response has ended. */
    private void release() {
        DataStreamClient unused;
        synchronized (lock) {
            openResponses--;
            usedNanos = System.nanoTime();
            unused = takeUnusedClient();
        }
        close(unused);
    }

    /** Rejects further requests. Open responses may finish. */
    void retire() {
        DataStreamClient unused;
        synchronized (lock) {
            retired = true;
            unused = takeUnusedClient();
        }
        connector.shutdown();
        close(unused);
    }

    /** Retires a healthy connection, unless that would fail a request that has yet to be sent. */
    private void retireUnlessSending() {
        synchronized (lock) {
            if (unsentRequests > 0) {
                return;
            }
            retired = true;
        }
        retire();
    }

    /** Closes the connection at once, also while it connects. */
    void close() {
        DataStreamClient unused;
        DataStreamClient open;
        synchronized (lock) {
            retired = true;
            unused = takeUnusedClient();
            open = client;
            client = null;
        }
        // Waiting requests fail immediately.
        connector.shutdownNow().forEach(Runnable::run);
        close(unused);
        if (open != null) {
            Closer.closeQuietly(open);
        }
    }

    private void broken() {
        names.doubt(address());
        onBroken.run();
        retire();
    }

    private @Nullable DataStreamClient takeUnusedClient() {
        if (!retired || openResponses > 0) {
            return null;
        }
        DataStreamClient unused = client;
        client = null;
        return unused;
    }

    private void close(@Nullable DataStreamClient unused) {
        if (unused != null) {
            Closer.closeQuietly(unused);
            ClientBytes.endStreams(unused.getClientRpc());
        }
    }

    @Override
    public String toString() {
        return name;
    }

    /**
     * The messages of one read-only stream. Each reply of Ratis has Netty memory that must be released. The reader of a
     * packet releases it. This class releases the replies that arrive after {@link #close()}.
     */
    final class StreamResponse implements PeerTransport.Response {

        /** Completes with the stream when the connection is open and the request was sent. */
        private final CompletableFuture<DataStreamInput> opening;

        private final Duration connectTimeout;
        private final long startNanos;
        /** 0 once the first read has begun. */
        private int requestBytes;

        private @Nullable DataStreamInput opened;
        /** A read without a reply yet. It is never cancelled, because its reply would then never be released. */
        private @Nullable CompletableFuture<ReferenceCountedObject<DataStreamReply>> pending;
        /** The wait for {@link #pending}, or for the latest reply. */
        private Inflow.Wait wait = inflow.startWait(System.nanoTime());

        private final Caller caller;
        private final AtomicBoolean isEnded = new AtomicBoolean();

        /**
         * Creates the response to a request. The request is sent when {@code opening} completes. Closing the response
         * before that cancels {@code opening}.
         */
        StreamResponse(
                Caller caller, CompletableFuture<DataStreamInput> opening, int requestBytes, Duration connectTimeout) {
            this.requestBytes = requestBytes;
            this.caller = caller;
            this.opening = opening;
            this.connectTimeout = connectTimeout;
            this.startNanos = System.nanoTime();
        }

        @Override
        public PeerTransport.@Nullable Packet next(Duration timeout) throws FetchException, InterruptedException {
            if (isEnded.get()) {
                throw ended();
            }
            DataStreamInput input = opened == null ? awaitOpening(timeout) : opened;
            if (input == null) {
                return null;
            }
            if (pending == null) {
                pending = input.readAsync();
                wait = inflow.startWait(requestBytes, System.nanoTime());
                requestBytes = 0;
            }
            try {
                ReferenceCountedObject<DataStreamReply> reply = awaitReply(pending, timeout);
                if (reply == null) {
                    return null;
                }
                pending = null;
                wait.end(reply.get().getDataLength(), System.nanoTime());
                return packet(reply);
            } catch (ExecutionException e) {
                pending = null;
                if (isEnded.get()) {
                    throw ended();
                }
                broken();
                MemoryShortages.report(e);
                if (e.getCause() instanceof TimeoutIOException) {
                    // Ratis's own idle timeout, which only a response without a reader reaches.
                    throw new SilentPeerException("No data arrived on " + name + ": " + Reasons.of(e), e);
                }
                throw new FetchException(
                        FetchException.Kind.UNREACHABLE, "The response on " + name + " broke off: " + Reasons.of(e), e);
            }
        }

        @Override
        public long receivingNanos() {
            return wait.receivingNanos();
        }

        private FetchException ended() {
            return new FetchException(FetchException.Kind.UNREACHABLE, "The response on " + name + " was closed");
        }

        /** Returns null after {@code timeout}. */
        private @Nullable ReferenceCountedObject<DataStreamReply> awaitReply(
                CompletableFuture<ReferenceCountedObject<DataStreamReply>> read, Duration timeout)
                throws FetchException, ExecutionException, InterruptedException {
            long until = System.nanoTime() + timeout.toNanos();
            while (!awaitDone(read, Math.min(until - System.nanoTime(), nanosUntilSilent()))) {
                if (nanosUntilSilent() <= 0) {
                    // Ratis does not report a reset of the connection.
                    wait.timeOut(System.nanoTime());
                    broken();
                    long millis = TimeUnit.NANOSECONDS.toMillis(wait.silentNanos(System.nanoTime()));
                    throw new SilentPeerException("No data arrived on " + name + " for " + millis + " ms");
                }
                if (until - System.nanoTime() <= 0) {
                    return null;
                }
            }
            return read.get();
        }

        /**
         * Returns false after {@code nanos}. A poll without a wait creates no exception, because a striped fetch polls
         * very often.
         */
        private static boolean awaitDone(CompletableFuture<?> future, long nanos)
                throws ExecutionException, InterruptedException {
            if (nanos <= 0) {
                return future.isDone();
            }
            try {
                future.get(nanos, TimeUnit.NANOSECONDS);
                return true;
            } catch (TimeoutException e) {
                return false;
            }
        }

        private long nanosUntilSilent() {
            return wait.nanosUntilSilent(System.nanoTime());
        }

        private @Nullable DataStreamInput awaitOpening(Duration timeout) throws FetchException, InterruptedException {
            long left = connectTimeout.toNanos() - (System.nanoTime() - startNanos);
            try {
                if (awaitDone(opening, Math.min(left, timeout.toNanos()))) {
                    opened = opening.get();
                    return opened;
                }
                if (System.nanoTime() - startNanos < connectTimeout.toNanos()) {
                    return null;
                }
                broken();
                throw new FetchException(
                        FetchException.Kind.UNREACHABLE,
                        "No connection " + name + " at " + address() + " within " + connectTimeout.toMillis() + " ms");
            } catch (CancellationException e) {
                throw ended();
            } catch (ExecutionException e) {
                throw new FetchException(
                        FetchException.Kind.UNREACHABLE,
                        "No connection " + name + " at " + address() + ": " + Reasons.of(e),
                        e);
            }
        }

        private PeerTransport.Packet packet(ReferenceCountedObject<DataStreamReply> reply) throws FetchException {
            if (reply.get().getType() != DataStreamPacketHeaderProto.Type.STREAM_DATA
                    || !reply.get().isSuccess()) {
                // Ratis's terminal reply. Its content is not authenticated and must not be parsed: it may contain a
                // serialized exception of the peer's choice.
                reply.release();
                throw new FetchException(
                        FetchException.Kind.UNREACHABLE,
                        "The response on " + name + " ended early: the server at " + address()
                                + " may be starting or stopping, or may lack the plugin or the group, or may need an upgrade");
            }
            return new ReplyPacket(reply);
        }

        @Override
        public void close() {
            if (pending != null && System.nanoTime() - startNanos >= Inflow.SLOW_RESPONSE.toNanos()) {
                retireUnlessSending();
            }
            abort();
            if (pending != null) {
                var _ = pending.thenAccept(ReferenceCountedObject::release);
                pending = null;
            }
        }

        @Override
        public void reject() {
            close();
            broken();
            caller.responses().stream()
                    .filter(other -> other.connection().equals(connection()))
                    .forEach(StreamResponse::abort);
        }

        @Override
        public void doubtConnection() {
            names.doubt(address());
            if (System.nanoTime() - createdNanos >= MIN_DOUBTED_AGE.toNanos() || hasMoved()) {
                broken();
            }
        }

        private DataStreamConnection connection() {
            return DataStreamConnection.this;
        }

        /** Ends the response, and wakes its reader. Any thread may call this. Idempotent. */
        void abort() {
            caller.responses().remove(this);
            // If the stream is opened later, the connector thread closes it and releases the connection.
            if (isEnded.compareAndSet(false, true) && !opening.cancel(false) && !opening.isCompletedExceptionally()) {
                Closer.closeQuietly(opening.join());
                release();
            }
        }

        /** A reply. Closing it releases its memory. */
        private static final class ReplyPacket implements PeerTransport.Packet {
            private final ReferenceCountedObject<DataStreamReply> reply;
            private boolean released;

            ReplyPacket(ReferenceCountedObject<DataStreamReply> reply) {
                this.reply = reply;
            }

            @Override
            public List<ByteBuffer> buffers() {
                return List.of(reply.get().nioBuffers());
            }

            @Override
            public void close() {
                if (!released) {
                    released = true;
                    reply.release();
                }
            }
        }
    }
}
