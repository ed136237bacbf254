package io.filereplication.status;

import io.filereplication.FilePath;
import io.filereplication.Internal;
import io.filereplication.NodeId;
import io.filereplication.log.Reasons;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Timeouts;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.exceptions.TimeoutIOException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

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
    private final Predicate<NodeId> isHeard;
    /** The members whose latest reply did not arrive in time. */
    private final Set<NodeId> timedOut = ConcurrentHashMap.newKeySet();

    /**
     * {@code node} and {@code file} provide the status of {@code self}. Requests to the other members go through
     * {@code transport}. Futures complete on {@code callbacks}. {@code isHeard} is true for a member whose bytes
     * arrive.
     */
    @Internal
    public Members(
            NodeId self,
            Supplier<NodeStatus> node,
            Function<FilePath, FileStatus> file,
            MemberTransport transport,
            Callbacks callbacks,
            Predicate<NodeId> isHeard) {
        this.isHeard = isHeard;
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

    /** The members whose latest reply did not arrive in time, although other bytes from them do. */
    @Internal
    public Set<NodeId> slow() {
        return timedOut.stream().filter(isHeard).collect(Collectors.toSet());
    }

    private void noteResult(NodeId member, @Nullable Throwable failure) {
        Throwable root = failure == null ? null : Reasons.root(failure);
        if (root instanceof TimeoutException || root instanceof TimeoutIOException) {
            timedOut.add(member);
        } else {
            timedOut.remove(member);
        }
    }

    private <T> CompletableFuture<Map<NodeId, MemberAnswer<T>>> collect(
            T own, ByteString request, Function<ByteString, T> decode, Function<T, NodeId> sender, Duration timeout) {
        Map<NodeId, CompletableFuture<MemberAnswer<T>>> pending = new TreeMap<>();
        pending.put(self, CompletableFuture.completedFuture(new MemberAnswer.Answered<>(own)));
        Set<NodeId> others = transport.others();
        timedOut.retainAll(others);
        for (NodeId other : others) {
            pending.computeIfAbsent(other, id -> {
                CompletableFuture<MemberAnswer<T>> response = transport
                        .send(id, request)
                        .thenApply(reply -> reply.equals(StatusMessages.UNKNOWN_REQUEST)
                                ? new MemberAnswer.Silent<>("its release does not support this request")
                                : of(id, decode.apply(reply), sender));
                return Timeouts.failAfter(timeout, response)
                        .whenComplete((reply, failure) -> noteResult(id, failure))
                        .exceptionally(failure -> new MemberAnswer.Silent<>(reason(failure, timeout)));
            });
        }
        return callbacks.handOver(CompletableFuture.allOf(pending.values().toArray(CompletableFuture[]::new)), _ -> {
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
