package io.filereplication.status;

import io.filereplication.FilePath;
import io.filereplication.Internal;
import io.filereplication.NodeId;
import io.filereplication.log.Reasons;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Timeouts;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * Collects the status of this node and of all other members. Thread-safe. Never blocks. Each future completes within
 * the given timeout.
 */
public final class Members {
    private final NodeId self;
    private final Supplier<NodeStatus> node;
    private final Function<FilePath, FileStatus> file;
    private final MemberTransport transport;
    private final Callbacks callbacks;

    /**
     * {@code node} and {@code file} provide the status of {@code self}. Requests to the other members go through
     * {@code transport}. Futures complete on {@code application}, where callbacks may block.
     */
    @Internal
    public Members(
            NodeId self,
            Supplier<NodeStatus> node,
            Function<FilePath, FileStatus> file,
            MemberTransport transport,
            Executor application) {
        this(self, node, file, transport, new Callbacks(application));
    }

    /** Like the other constructor, with the threads of a group. */
    @Internal
    public Members(
            NodeId self,
            Supplier<NodeStatus> node,
            Function<FilePath, FileStatus> file,
            MemberTransport transport,
            Callbacks callbacks) {
        this.self = self;
        this.node = node;
        this.file = file;
        this.transport = transport;
        this.callbacks = callbacks;
    }

    /** The status of this node. Sends no request. */
    public NodeStatus here() {
        return node.get();
    }

    /** The state of {@code path} on this node. Sends no request. */
    public FileStatus here(FilePath path) {
        return file.apply(path);
    }

    /** The status of each member. Completes within {@code timeout}, and never exceptionally. */
    public CompletableFuture<Map<NodeId, MemberAnswer<NodeStatus>>> nodes(Duration timeout) {
        return collect(node.get(), StatusMessages.request(null), StatusMessages::decodeNode, NodeStatus::id, timeout);
    }

    /** The state of {@code path} on each member. Completes within {@code timeout}, and never exceptionally. */
    public CompletableFuture<Map<NodeId, MemberAnswer<FileStatus>>> file(FilePath path, Duration timeout) {
        return collect(
                file.apply(path), StatusMessages.request(path), StatusMessages::decodeFile, FileStatus::id, timeout);
    }

    private <T> CompletableFuture<Map<NodeId, MemberAnswer<T>>> collect(
            T own, ByteString request, Function<ByteString, T> decode, Function<T, NodeId> sender, Duration timeout) {
        Map<NodeId, CompletableFuture<MemberAnswer<T>>> pending = new TreeMap<>();
        pending.put(self, CompletableFuture.completedFuture(new MemberAnswer.Answered<>(own)));
        for (NodeId other : transport.others()) {
            pending.computeIfAbsent(other, id -> {
                CompletableFuture<MemberAnswer<T>> response = transport
                        .send(id, request)
                        .thenApply(reply -> reply.equals(StatusMessages.UNKNOWN_REQUEST)
                                ? new MemberAnswer.Silent<>("its release does not support this request")
                                : of(id, decode.apply(reply), sender));
                return Timeouts.failAfter(timeout, response)
                        .exceptionally(failure -> new MemberAnswer.Silent<>(reason(failure, timeout)));
            });
        }
        return callbacks.handOver(
                CompletableFuture.allOf(pending.values().toArray(CompletableFuture[]::new)), unused -> {
                    Map<NodeId, MemberAnswer<T>> replies = new TreeMap<>();
                    pending.forEach((id, reply) -> replies.put(id, reply.join()));
                    return replies;
                });
    }

    /** Treats a reply from another node as no reply: a new node may have the address of a lost member. */
    private static <T> MemberAnswer<T> of(NodeId pending, T status, Function<T, NodeId> sender) {
        NodeId by = sender.apply(status);
        return by.equals(pending)
                ? new MemberAnswer.Answered<>(status)
                : new MemberAnswer.Silent<>(by + " has its address now");
    }

    private static String reason(Throwable failure, Duration timeout) {
        return Reasons.unwrap(failure) instanceof TimeoutException
                ? "no answer within " + timeout.toMillis() + " ms"
                : Reasons.of(failure);
    }
}
