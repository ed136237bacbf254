package io.filereplication.rpc;

import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.ids.RaftIds;
import io.filereplication.manifest.LogEntries;
import io.filereplication.status.MemberRequests;
import io.filereplication.status.proto.StatusProtocol.GroupReplyProto;
import io.filereplication.status.proto.StatusProtocol.PollProto;
import io.filereplication.status.proto.StatusProtocol.PollReplyProto;
import io.filereplication.time.Ticker;
import io.filereplication.tls.TlsProbe;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.BiFunction;
import org.apache.ratis.grpc.server.GrpcServices;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.MethodDescriptor;
import org.apache.ratis.thirdparty.io.grpc.ServerServiceDefinition;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.apache.ratis.thirdparty.io.grpc.protobuf.ProtoUtils;
import org.apache.ratis.thirdparty.io.grpc.stub.ServerCalls;
import org.jspecify.annotations.Nullable;

/**
 * Both ends of the periodic requests between two servers. All groups would send the same request to a member, so the
 * server sends it once, and gets the replies of all groups. While those stay the same, it gets only their digest, so
 * the traffic does not depend on the number of groups.
 *
 * <p>A group that gets no reply in this way sends a request of its own.
 *
 * <p>Thread-safe. Never blocks.
 */
public final class MemberPolls {
    /** Less than the interval of a group's polls. */
    static final Duration SHARED_FOR = Duration.ofMillis(700);

    private static final String SERVICE = "filereplication.status.Polls";
    private static final MethodDescriptor<PollProto, PollReplyProto> POLL = MethodDescriptor.newBuilder(
                    ProtoUtils.marshaller(PollProto.getDefaultInstance()),
                    ProtoUtils.marshaller(PollReplyProto.getDefaultInstance()))
            .setType(MethodDescriptor.MethodType.UNARY)
            .setFullMethodName(SERVICE + "/poll")
            .build();

    private final NodeId self;
    private final BiFunction<RaftPeer, PollProto, CompletableFuture<PollReplyProto>> sender;
    private final Ticker time;
    private final Map<RaftGroupId, Served> served = new ConcurrentHashMap<>();
    /** The last poll of each kind. Guarded by this object. */
    private final Map<Kind, Poll> polls = new HashMap<>();

    /** One group's part of a reply. */
    @FunctionalInterface
    public interface Handler {
        /** Returns nothing if the requester should send a request of its own. Must not block. */
        Optional<ByteString> reply(NodeId requester, ByteString request);
    }

    private final class Served {
        final long sinceNanos = time.nanoTime();
        /** Names the group in replies. Its id would let any caller of the client port read and change its manifest. */
        final ByteString alias;

        private final Handler handler;
        /** The start of each running call of the handler. */
        private final Queue<Long> calls = new ConcurrentLinkedQueue<>();

        Served(RaftGroupId group, Handler handler) {
            this.alias = ByteString.copyFrom(
                    Sha256.newDigest().digest(group.toByteString().toByteArray()));
            this.handler = handler;
        }

        /** A disk that hangs can hold the lock of a log. That group must not stop the later polls of the others. */
        Optional<ByteString> reply(NodeId requester, ByteString request) {
            Long now = time.nanoTime();
            Long oldest = calls.peek();
            if (oldest != null && now - oldest >= SHARED_FOR.toNanos()) {
                return Optional.empty();
            }
            calls.add(now);
            try {
                return handler.reply(requester, request);
            } catch (RuntimeException e) {
                return Optional.empty(); // The group's own request gets the reason.
            } finally {
                calls.remove(now);
            }
        }
    }

    private record Kind(NodeId member, String address, ByteString request) {}

    private record Poll(long sentNanos, CompletableFuture<Replies> replies) {}

    private record Replies(long digest, Map<ByteString, ByteString> byGroup) {
        static final Replies NONE = new Replies(0, Map.of());

        Replies after(PollReplyProto reply) {
            if (reply.getDigest() == digest) {
                return this;
            }
            Map<ByteString, ByteString> changed = new HashMap<>();
            reply.getGroupsList().forEach(each -> changed.put(each.getGroup(), each.getReply()));
            return new Replies(reply.getDigest(), changed);
        }
    }

    public MemberPolls(NodeId self, MemberConnections connections, Ticker time) {
        this(self, (peer, poll) -> connections.call(peer, POLL, poll), time);
    }

    MemberPolls(NodeId self, BiFunction<RaftPeer, PollProto, CompletableFuture<PollReplyProto>> sender, Ticker time) {
        this.self = self;
        this.sender = sender;
        this.time = time;
    }

    /** Lets {@code group} take part in the polls, until the result is closed. */
    public AutoCloseable add(RaftGroupId group, Handler handler) {
        Served added = new Served(group, handler);
        served.put(group, added);
        return () -> served.remove(group, added);
    }

    /**
     * Completes with the reply of {@code member} in {@code group}, or with nothing if the group must send a request of
     * its own. The poll may have been sent shortly before this call.
     */
    CompletableFuture<Optional<ByteString>> poll(RaftGroupId group, RaftPeer member, ByteString request) {
        Served own = served.get(group);
        Poll poll = own == null ? null : recentPoll(member, request);
        // An earlier group may have had the same id.
        if (own == null || poll == null || poll.sentNanos() - own.sinceNanos < 0) {
            return CompletableFuture.completedFuture(Optional.empty());
        }
        return poll.replies().thenApply(all -> Optional.ofNullable(all.byGroup().get(own.alias)));
    }

    /**
     * Completes with the newest log format that {@code server} understands, or with 0 if it names none or rejects
     * polls. Fails if the server is down or silent. Unlike a stale read, a poll reaches a server that waits to be
     * added.
     */
    public CompletableFuture<Integer> newestFormat(RaftPeer server) {
        return CompletableFuture.completedFuture(PollProto.getDefaultInstance())
                .thenCompose(empty -> sender.apply(server, empty))
                .thenApply(PollReplyProto::getNewestFormat)
                .exceptionallyCompose(failure -> TlsProbe.mayExplain(failure)
                        ? CompletableFuture.completedFuture(0)
                        : CompletableFuture.failedFuture(failure));
    }

    private Poll recentPoll(RaftPeer member, ByteString request) {
        Kind kind = new Kind(RaftIds.nodeId(member), member.getAddress(), request);
        Poll next;
        Replies known;
        synchronized (this) {
            long now = time.nanoTime();
            Poll last = polls.get(kind);
            if (last != null && (!last.replies().isDone() || now - last.sentNanos() < SHARED_FOR.toNanos())) {
                return last;
            }
            known = last == null || last.replies().isCompletedExceptionally()
                    ? Replies.NONE
                    : last.replies().join();
            polls.values().removeIf(each -> now - each.sentNanos() > MemberConnections.MAX_UNUSED.toNanos());
            next = new Poll(now, new CompletableFuture<>());
            polls.put(kind, next);
        }
        PollProto message = PollProto.newBuilder()
                .setFrom(self.value())
                .setTo(kind.member().value())
                .setRequest(request)
                .setKnownDigest(known.digest())
                .build();
        var _ = CompletableFuture.completedFuture(message)
                .thenCompose(same -> sender.apply(member, same))
                .whenComplete((reply, failure) -> {
                    if (failure == null) {
                        next.replies().complete(known.after(reply));
                    } else {
                        next.replies().completeExceptionally(failure);
                    }
                });
        return next;
    }

    /**
     * Has no groups if the poll is meant for another server, whose address this one has now.
     *
     * @throws IllegalArgumentException if the sender's id is invalid
     */
    PollReplyProto reply(PollProto poll) {
        PollReplyProto.Builder reply = PollReplyProto.newBuilder();
        if (poll.getTo().equals(self.value()) && MemberRequests.isPoll(poll.getRequest())) {
            NodeId requester = NodeId.of(poll.getFrom());
            for (Served group : served.values()) {
                group.reply(requester, poll.getRequest())
                        .ifPresent(bytes -> reply.addGroups(GroupReplyProto.newBuilder()
                                .setGroup(group.alias)
                                .setReply(bytes)));
            }
        }
        long digest = UUID.nameUUIDFromBytes(reply.build().toByteArray()).getMostSignificantBits();
        return (digest == poll.getKnownDigest() ? reply.clearGroups() : reply)
                .setDigest(digest)
                .setNewestFormat(LogEntries.FORMAT)
                .build();
    }

    /** Returns a customizer that calls the application's, and adds the polls to the port of Ratis's client service. */
    public GrpcServices.Customizer servedAfter(GrpcServices.@Nullable Customizer ofApplication) {
        ServerServiceDefinition service = ServerServiceDefinition.builder(SERVICE)
                .addMethod(POLL, ServerCalls.asyncUnaryCall((poll, response) -> {
                    try {
                        response.onNext(reply(poll));
                        response.onCompleted();
                    } catch (IllegalArgumentException e) {
                        response.onError(Status.INVALID_ARGUMENT
                                .withDescription("The sender of the poll is not a valid node id")
                                .asRuntimeException());
                    }
                }))
                .build();
        return (builder, types) -> {
            var customized = ofApplication == null ? builder : ofApplication.customize(builder, types);
            return types.contains(GrpcServices.Type.CLIENT) ? customized.addService(service) : customized;
        };
    }
}
