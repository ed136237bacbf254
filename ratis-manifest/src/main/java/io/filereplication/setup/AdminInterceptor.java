package io.filereplication.setup;

import org.apache.ratis.proto.grpc.AdminProtocolServiceGrpc;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;

/** Intercepts the requests and replies of Ratis's administrative service, and leaves all other calls unchanged. */
public interface AdminInterceptor extends ServerInterceptor {
    /** Returns the listener that gets the requests of {@code call} in place of {@code ratis}. */
    <Q, R> ServerCall.Listener<Q> interceptRequests(ServerCall<Q, R> call, ServerCall.Listener<Q> ratis);

    /** Returns the message to send in place of Ratis's {@code reply}. It must have the same type. */
    Object interceptReply(Object reply);

    @Override
    default <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        if (!AdminProtocolServiceGrpc.SERVICE_NAME.equals(
                call.getMethodDescriptor().getServiceName())) {
            return handler.startCall(call, headers);
        }
        ServerCall<Q, R> replies = new SimpleForwardingServerCall<>(call) {
            @Override
            @SuppressWarnings("unchecked") // The reply keeps its type.
            public void sendMessage(R reply) {
                super.sendMessage((R) interceptReply(reply));
            }
        };
        return interceptRequests(call, handler.startCall(replies, headers));
    }
}
