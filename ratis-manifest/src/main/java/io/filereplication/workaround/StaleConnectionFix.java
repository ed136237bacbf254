package io.filereplication.workaround;

import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.ReadIndexRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.apache.ratis.util.JavaUtils;
import org.apache.ratis.util.ProtoUtils;

/**
 * Replaces a server's connection to a peer if it delivers nothing. Ratis 3.3.0 keeps that connection whatever times out on it. TCP and gRPC
 * double their pauses during a partition, up to two minutes, so votes and log entries would wait about as long again after the repair. If a
 * firewall has forgotten the connection, they wait even longer, while heartbeats pass on a connection of their own.
 *
 * <p>All groups of a server share the connection, so it stays if it passes a test. Thread-safe. Never blocks.
 */
public final class StaleConnectionFix {
    /** The groups of a server notice a stall within this time, and one new connection serves them all. */
    private static final Duration TIMEOUT = Duration.ofSeconds(3);

    private static final Set<Status.Code> NO_REPLY = Set.of(Status.Code.DEADLINE_EXCEEDED, Status.Code.UNAVAILABLE);

    private final Scheduler scheduler;
    private final Set<RaftPeerId> recent = ConcurrentHashMap.newKeySet();

    public StaleConnectionFix(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    /**
     * Replaces the connection if a request on it gets no reply, and {@code isStalled} is then still true. A peer that does not lead declines a
     * read index without its disk or a lock, so this request tells a dead connection from a slow peer.
     */
    public void test(RaftServer server, RaftGroupId group, RaftPeerId peer, BooleanSupplier isStalled) {
        ReadIndexRequestProto request = ReadIndexRequestProto.newBuilder()
                .setServerRequest(RaftRpcRequestProto.newBuilder()
                        .setRequestorId(server.getId().toByteString())
                        .setReplyId(peer.toByteString())
                        .setRaftGroupId(ProtoUtils.toRaftGroupIdProtoBuilder(group)))
                .build();
        var reply = CompletableFuture.completedFuture(server.getServerRpc())
                .thenComposeAsync(
                        rpc -> JavaUtils.callAsUnchecked(() -> rpc.async().readIndexAsync(request)),
                        scheduler::executeSoon);
        var unused = scheduler.orTimeout(reply, TIMEOUT).whenComplete((replied, failure) -> {
            boolean isDead = failure instanceof TimeoutException
                    || (failure != null
                            && NO_REPLY.contains(Status.fromThrowable(failure).getCode()));
            if (isDead && isStalled.getAsBoolean() && recent.add(peer)) {
                scheduler.schedule(TIMEOUT, () -> recent.remove(peer));
                scheduler.executeSoon(() -> replace(server, peer));
            }
        });
    }

    private static void replace(RaftServer server, RaftPeerId peer) {
        try {
            // With the interrupt flag set, Ratis does not wait 6 s for the calls that hang on the old connection.
            Thread.currentThread().interrupt();
            server.getServerRpc().handleException(peer, new IOException(peer + " was unreachable"), true);
        } finally {
            var unused = Thread.interrupted();
        }
    }
}
