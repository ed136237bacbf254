package io.filereplication.workaround;

import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;

/** Decides about each request to install a snapshot before Ratis sees it. All other requests pass. */
public abstract class SnapshotInterceptor implements ServerInterceptor {
    /** Returns the request that Ratis gets, unless this method has rejected the call. */
    protected abstract InstallSnapshotRequestProto onRequest(
            InstallSnapshotRequestProto request, InterceptedCall<?, ?> call);

    /** Gets the original request after Ratis has handled it, or after it was rejected. */
    protected void afterRequest(InstallSnapshotRequestProto request) {}

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        var ratis = new InterceptedCall<>(
                call,
                headers,
                handler,
                (message, intercepted) -> message instanceof InstallSnapshotRequestProto request
                        ? onRequest(request, intercepted)
                        : message);
        return new SimpleForwardingServerCallListener<>(ratis) {
            @Override
            public void onMessage(Q message) {
                super.onMessage(message);
                if (message instanceof InstallSnapshotRequestProto request) {
                    afterRequest(request);
                }
            }
        };
    }
}
