package io.filereplication.workaround;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.Context;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.thirdparty.io.grpc.ServerStreamTracer;
import org.jspecify.annotations.Nullable;

/**
 * Counts the bytes of large log entries and of snapshots while they arrive at this server. Ratis sees only complete
 * requests, so a leader cannot tell a slow connection from a dead one. gRPC reports the bytes in frames of up to 16
 * KiB.
 *
 * <p>Thread-safe. Never blocks.
 */
public final class EntryArrivals extends ServerStreamTracer.Factory implements ServerInterceptor {
    /** Heartbeats and other pieces that fit into one packet do not count. */
    private static final int MIN_PIECE_BYTES = 4_096;

    private static final Set<String> METHODS = Set.of(
            RaftServerProtocolServiceGrpc.getAppendEntriesMethod().getFullMethodName(),
            RaftServerProtocolServiceGrpc.getInstallSnapshotMethod().getFullMethodName());
    private static final Context.Key<Appends> CURRENT = Context.key("file-replication-appends");
    private static final ServerStreamTracer IGNORED = new ServerStreamTracer() {};

    private final Set<Appends> open = ConcurrentHashMap.newKeySet();
    private final AtomicLong totalBytes = new AtomicLong();

    /**
     * Returns a number that reaches a new maximum whenever bytes from {@code leader} arrive. All groups count, because
     * they share the connection. So does the first request of any stream, whose sender is not known before its end.
     */
    public long position(NodeId leader) {
        ByteString id = RaftIds.peerId(leader).toByteString();
        return open.stream()
                .filter(stream -> stream.sender == null || id.equals(stream.sender))
                .mapToLong(stream -> stream.position)
                .max()
                .orElse(0);
    }

    @Override
    public ServerStreamTracer newServerStreamTracer(String method, Metadata headers) {
        return METHODS.contains(method) ? new Appends() : IGNORED;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        Appends stream = CURRENT.get();
        if (stream == null) {
            return handler.startCall(call, headers);
        }
        open.add(stream);
        Context.current().addListener(ended -> open.remove(stream), Runnable::run);
        return new InterceptedCall<>(call, headers, handler, (message, intercepted) -> {
            if (stream.sender == null && message instanceof AppendEntriesRequestProto request) {
                stream.sender = request.getServerRequest().getRequestorId();
            } else if (stream.sender == null && message instanceof InstallSnapshotRequestProto request) {
                stream.sender = request.getServerRequest().getRequestorId();
            }
            return message;
        });
    }

    /** One stream of requests. */
    private final class Appends extends ServerStreamTracer {
        volatile @Nullable ByteString sender;
        volatile long position;

        @Override
        public Context filterContext(Context context) {
            return context.withValue(CURRENT, this);
        }

        @Override
        public void inboundWireSize(long bytes) {
            if (bytes >= MIN_PIECE_BYTES) {
                position = totalBytes.addAndGet(bytes);
            }
        }
    }
}
