package io.filereplication.workaround;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.MethodDescriptor;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.Status;

/** A gRPC call that records what the server sends. */
final class RecordedCall<Q, R> extends ServerCall<Q, R> {
    final CompletableFuture<Status> closed = new CompletableFuture<>();
    final List<R> replies = new ArrayList<>();
    private final MethodDescriptor<Q, R> method;

    RecordedCall(MethodDescriptor<Q, R> method) {
        this.method = method;
    }

    @Override
    public void request(int messages) {}

    @Override
    public void sendHeaders(Metadata headers) {}

    @Override
    public void sendMessage(R reply) {
        replies.add(reply);
    }

    @Override
    public void close(Status status, Metadata trailers) {
        closed.complete(status);
    }

    @Override
    public boolean isCancelled() {
        return false;
    }

    @Override
    public MethodDescriptor<Q, R> getMethodDescriptor() {
        return method;
    }
}
