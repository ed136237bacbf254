package io.filereplication.client;

import io.filereplication.log.Closer;
import io.filereplication.time.Backoff;
import io.filereplication.time.Ticker;
import io.filereplication.tls.TlsProbe;
import io.filereplication.workaround.ClientChannel;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.client.RaftClientRpc;
import org.apache.ratis.client.impl.ClientProtoUtils;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcUtil;
import org.apache.ratis.proto.RaftProtos.RaftClientReplyProto;
import org.apache.ratis.proto.grpc.RaftClientProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.apache.ratis.thirdparty.io.grpc.CallOptions;
import org.apache.ratis.thirdparty.io.grpc.ConnectivityState;
import org.apache.ratis.thirdparty.io.grpc.Context;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.apache.ratis.thirdparty.io.grpc.stub.ClientCalls;
import org.apache.ratis.thirdparty.io.grpc.stub.StreamObserver;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;

/**
 * The connections of a server to the Raft ports of other servers: one for each, whatever the number of groups. Not for programs.
 *
 * <p>Each request has a gRPC stream of its own, so its error or timeout affects no other request. After timeouts, a connection is replaced at
 * growing intervals, because a TLS handshake on a starved machine takes longer than a request may. Requests on the old connection may finish.
 *
 * <p>Thread-safe. The first request to a server may read TLS files, and other requests wait for that.
 */
public final class MemberConnections implements AutoCloseable {
    /** A timeout replaces a connection that has had no reply for this long. Grows with each replacement, until a reply comes. */
    private static final Backoff SILENCE = new Backoff(Duration.ofSeconds(3), Duration.ofSeconds(12));
    /** Longer than the intervals at which a group polls its members. */
    static final Duration MAX_UNUSED = Duration.ofMinutes(1);

    private final RaftProperties properties;
    private final Parameters parameters;
    private final TimeDuration timeout;
    private final TlsProbe tls;
    private final Executor worker;
    private final Ticker time;

    /** By id and address. */
    private final Map<String, Connection> connections = new ConcurrentHashMap<>();

    private volatile boolean isClosed;

    /** The tasks of {@code worker} may block for seconds. */
    public MemberConnections(RaftProperties properties, Parameters parameters, Executor worker, Ticker time) {
        this.properties = properties;
        this.parameters = parameters;
        this.timeout = RaftClientConfigKeys.Rpc.requestTimeout(properties);
        this.tls = new TlsProbe(parameters, time::nanoTime);
        this.worker = worker;
        this.time = time;
    }

    /** Sends the request once. Does not wait for the peer. */
    CompletableFuture<RaftClientReply> send(RaftPeer peer, RaftClientRequest request) {
        String address = peer.getClientAddress();
        String key = peer.getId() + "@" + (address == null || address.isEmpty() ? peer.getAddress() : address);
        Connection connection = connections.computeIfAbsent(key, absent -> new Connection(peer));
        if (isClosed) {
            closeUnused();
            return CompletableFuture.failedFuture(new IOException("The connections of this server are closed"));
        }
        connection.usedNanos = time.nanoTime();
        return connection.send(request);
    }

    /** Says how the TLS at an address differs from this node's. Blocks. */
    Optional<String> tlsDifference(String address) {
        return tls.difference(address);
    }

    /** Closes the connections that no group uses any more. Call this regularly. */
    public void closeUnused() {
        connections.forEach((key, each) -> {
            if ((isClosed || time.nanoTime() - each.usedNanos >= MAX_UNUSED.toNanos())
                    && connections.remove(key, each)) {
                each.close();
            }
        });
    }

    @Override
    public void close() {
        isClosed = true;
        closeUnused();
    }

    private final class Connection {
        private final RaftClient client;
        /** Without it, requests use Ratis's blocking call, which also has a stream of its own. */
        private final @Nullable ManagedChannel channel;

        private volatile long usedNanos = time.nanoTime();

        // Guarded by this object.
        private Duration silence = SILENCE.after(Duration.ZERO);
        private long silentSinceNanos = time.nanoTime();

        Connection(RaftPeer peer) {
            client = RaftClient.newBuilder()
                    .setRaftGroup(RaftGroup.valueOf(RaftGroupId.randomId(), peer))
                    .setProperties(properties)
                    .setParameters(parameters)
                    .build();
            channel = ClientChannel.of(client.getClientRpc(), peer.getId());
        }

        CompletableFuture<RaftClientReply> send(RaftClientRequest request) {
            if (channel == null) {
                return sendOnWorker(request);
            }
            // Otherwise gRPC would fail each request for up to two minutes, without an attempt to connect.
            if (channel.getState(false) == ConnectivityState.TRANSIENT_FAILURE) {
                channel.enterIdle();
            }
            Reply reply = new Reply(channel);
            // A request that an interceptor sends must not be cancelled with the intercepted call.
            Context.ROOT.run(() -> ClientCalls.asyncUnaryCall(
                    channel.newCall(
                            RaftClientProtocolServiceGrpc.getUnorderedMethod(),
                            CallOptions.DEFAULT.withDeadlineAfter(timeout.getDuration(), timeout.getUnit())),
                    ClientProtoUtils.toRaftClientRequestProto(request),
                    reply));
            return reply.future.thenApply(ClientProtoUtils::toRaftClientReply);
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

        private synchronized void heard() {
            silence = SILENCE.after(Duration.ZERO);
            silentSinceNanos = time.nanoTime();
        }

        /** Records a timeout, and returns true if the connection must be replaced. */
        private synchronized boolean isSilent() {
            long now = time.nanoTime();
            if (now - silentSinceNanos < silence.toNanos()) {
                return false;
            }
            silence = SILENCE.after(silence);
            silentSinceNanos = now;
            return true;
        }

        void close() {
            if (channel != null) {
                channel.shutdownNow(); // Ratis would wait for the requests to a peer that hangs
            }
            Closer.closeQuietly(client);
        }

        private final class Reply implements StreamObserver<RaftClientReplyProto> {
            private final CompletableFuture<RaftClientReplyProto> future = new CompletableFuture<>();
            private final ManagedChannel sentOn;

            Reply(ManagedChannel sentOn) {
                this.sentOn = sentOn;
            }

            @Override
            public void onNext(RaftClientReplyProto reply) {
                heard();
                future.complete(reply);
            }

            @Override
            public void onError(Throwable failure) {
                if (Status.fromThrowable(failure).getCode() != Status.Code.DEADLINE_EXCEEDED) {
                    heard();
                    future.completeExceptionally(GrpcUtil.unwrapIOException(failure));
                    return;
                }
                if (isSilent()) {
                    sentOn.enterIdle();
                }
                future.completeExceptionally(new TimeoutIOException("no reply within the timeout of " + timeout));
            }

            @Override
            public void onCompleted() {
                if (!future.isDone()) {
                    future.completeExceptionally(new IOException("the connection was closed"));
                }
            }
        }
    }
}
