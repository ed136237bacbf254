package io.filereplication.workaround;

import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.thirdparty.io.grpc.Status;

/**
 * Delays the error of a follower that cannot install a snapshot, for example because its disk is full. A leader of
 * Ratis repeats the transfer at once, and the stack traces of the failures can fill the disk of the host's logs.
 */
public final class FailedSnapshotFix implements ServerInterceptor {
    private static final String METHOD =
            RaftServerProtocolServiceGrpc.getInstallSnapshotMethod().getFullMethodName();

    private final Executor afterPause;

    /** The pause must be below the heartbeat interval, because the leader sends no heartbeat meanwhile. */
    public FailedSnapshotFix(Executor afterPause) {
        this.afterPause = afterPause;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> ratis) {
        if (!call.getMethodDescriptor().getFullMethodName().equals(METHOD)) {
            return ratis.startCall(call, headers);
        }
        AtomicBoolean hasFailed = new AtomicBoolean();
        ServerCall<Q, R> delayed = new SimpleForwardingServerCall<>(call) {
            @Override
            public void close(Status status, Metadata trailers) {
                if (status.isOk()) {
                    call.close(status, trailers);
                } else {
                    hasFailed.set(true);
                    afterPause.execute(() -> call.close(status, trailers));
                }
            }
        };
        return new SimpleForwardingServerCallListener<>(ratis.startCall(delayed, headers)) {
            @Override
            public void onMessage(Q request) {
                // Ratis would also process the chunks that follow the failed one.
                if (!hasFailed.get()) {
                    super.onMessage(request);
                }
            }
        };
    }
}
