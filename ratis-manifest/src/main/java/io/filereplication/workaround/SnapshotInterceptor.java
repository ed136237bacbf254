package io.filereplication.workaround;

import java.util.concurrent.Executor;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.thirdparty.io.grpc.Status;

/** Decides about each request to install a snapshot before Ratis sees it. All other requests pass. */
public abstract class SnapshotInterceptor implements ServerInterceptor {
    /** Returns the request that Ratis gets, unless this method has rejected the call. */
    protected abstract InstallSnapshotRequestProto onRequest(InstallSnapshotRequestProto request, Call<?> call);

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        return new Call<>(call, handler.startCall(call, headers));
    }

    /**
     * After a rejection, Ratis sees neither a later request nor the end of the requests, because it would reply on a
     * closed call. gRPC calls the methods one after another.
     */
    protected final class Call<Q> extends SimpleForwardingServerCallListener<Q> {
        private final ServerCall<Q, ?> call;
        private boolean isRejected;

        private Call(ServerCall<Q, ?> call, ServerCall.Listener<Q> ratis) {
            super(ratis);
            this.call = call;
        }

        /** Ends the call at once. The sender retries. */
        void reject(String reason) {
            reject(Status.UNAVAILABLE.withDescription(reason + ": try again"), Runnable::run);
        }

        /** Ends the call on {@code executor}, without a reply. */
        void reject(Status status, Executor executor) {
            isRejected = true;
            executor.execute(() -> call.close(status, new Metadata()));
        }

        @Override
        @SuppressWarnings("unchecked") // The corrected message has the type of the original.
        public void onMessage(Q message) {
            Q passed = !isRejected && message instanceof InstallSnapshotRequestProto request
                    ? (Q) onRequest(request, this)
                    : message;
            if (!isRejected) {
                super.onMessage(passed);
            }
        }

        @Override
        public void onHalfClose() {
            if (!isRejected) {
                super.onHalfClose();
            }
        }
    }
}
