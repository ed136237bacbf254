package io.filereplication.workaround;

import java.util.concurrent.Executor;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.Status;

/**
 * Passes the requests of one call to Ratis until a request is rejected. Ratis then sees neither a later request nor the end of the requests,
 * because it would reply on a closed call. gRPC calls the methods one after another.
 */
abstract class RejectingListener<Q> extends SimpleForwardingServerCallListener<Q> {
    private final ServerCall<Q, ?> call;
    private boolean isRejected;

    RejectingListener(ServerCall<Q, ?> call, ServerCall.Listener<Q> ratis) {
        super(ratis);
        this.call = call;
    }

    /** Calls {@link #pass} or rejects the call. */
    abstract void onRequest(Q request);

    final void pass(Q request) {
        super.onMessage(request);
    }

    /** Ends the call at once. The sender retries. */
    final void reject(String reason) {
        reject(Status.UNAVAILABLE.withDescription(reason + ": try again"), Runnable::run);
    }

    /** Ends the call on {@code executor}, without a reply. */
    final void reject(Status status, Executor executor) {
        isRejected = true;
        executor.execute(() -> call.close(status, new Metadata()));
    }

    @Override
    public final void onMessage(Q request) {
        if (!isRejected) {
            onRequest(request);
        }
    }

    @Override
    public final void onHalfClose() {
        if (!isRejected) {
            super.onHalfClose();
        }
    }
}
