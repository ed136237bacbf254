package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.membership.Participation.Rpc;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.ReadIndexRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.proto.RaftProtos.StartLeaderElectionRequestProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.Attributes;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.thirdparty.io.grpc.ServerTransportFilter;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;

/**
 * Rejects Raft RPCs from other members unless {@link Participation} accepts them. Ratis has no place for the sender's
 * history in its messages.
 *
 * <p>Also rejects messages that are addressed to another node id. A node that lost its disk comes back at the same
 * address under a new id. Ratis would mistake its acknowledgements for those of the old member, and count one disk
 * twice.
 *
 * <p>A message is queued, without blocking a thread, until it is accepted or rejected. The messages of a call stay in
 * order.
 */
public final class HistoryGuard extends ServerTransportFilter implements ServerInterceptor {
    private static final Attributes.Key<Map<GroupMember, LogIdentity.Sender>> SENDERS =
            Attributes.Key.create("file-replication-senders");

    private final Function<RaftGroupId, @Nullable Participation> groups;

    /** {@code groups} returns null for a group without file replication, whose messages all pass. */
    public HistoryGuard(Function<RaftGroupId, @Nullable Participation> groups) {
        this.groups = groups;
    }

    private record GroupMember(RaftGroupId group, NodeId member) {}

    /**
     * Attaches an empty map of senders to each new connection, so that a peer is identified again after it reconnects.
     */
    @Override
    public Attributes transportReady(Attributes connection) {
        return connection.toBuilder().set(SENDERS, new ConcurrentHashMap<>()).build();
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        Map<GroupMember, LogIdentity.Sender> senders = call.getAttributes().get(SENDERS);
        boolean isServerToServerCall = RaftServerProtocolServiceGrpc.SERVICE_NAME.equals(
                call.getMethodDescriptor().getServiceName());
        if (senders == null || !isServerToServerCall) {
            return handler.startCall(call, headers);
        }
        Responses<Q, R> responses = new Responses<>(call);
        return new Messages<>(responses, handler.startCall(responses, headers), senders);
    }

    /** The responses of one call. After a rejection, the server's own responses to earlier messages are dropped. */
    private final class Responses<Q, R> extends SimpleForwardingServerCall<Q, R> {
        private boolean isRejected;
        /**
         * The group to which this call's requests belong. Only the id is stored, because the stream can stay open after
         * the group is removed.
         */
        private volatile @Nullable RaftGroupId group;

        Responses(ServerCall<Q, R> call) {
            super(call);
        }

        synchronized void reject(String reason) {
            if (!isRejected) {
                isRejected = true;
                super.close(Status.FAILED_PRECONDITION.withDescription(reason), new Metadata());
            }
        }

        synchronized boolean isRejected() {
            return isRejected;
        }

        @Override
        public synchronized void sendMessage(R message) {
            RaftGroupId id = group;
            Participation participation = id == null ? null : groups.apply(id);
            if (participation != null) {
                participation.logChanged();
                // A check of the requests would miss those that Ratis is working on already.
                if (!participation.isReplying()) {
                    reject(participation.peers().self + " is closing");
                }
            }
            if (!isRejected) {
                super.sendMessage(message);
            }
        }

        @Override
        public synchronized void close(Status status, Metadata trailers) {
            if (!isRejected) {
                super.close(status, trailers);
            }
        }
    }

    /** The events of one call. gRPC calls the methods one after another. */
    private final class Messages<Q> extends ServerCall.Listener<Q> {
        private final Responses<Q, ?> responses;
        private final ServerCall.Listener<Q> server;
        private final Map<GroupMember, LogIdentity.Sender> senders;
        /** Completes when the server has seen all earlier events. */
        private CompletableFuture<?> earlierEvents = CompletableFuture.completedFuture(null);

        Messages(
                Responses<Q, ?> responses,
                ServerCall.Listener<Q> server,
                Map<GroupMember, LogIdentity.Sender> senders) {
            this.responses = responses;
            this.server = server;
            this.senders = senders;
        }

        @Override
        public void onMessage(Q message) {
            CompletableFuture<Optional<String>> rejection = rejection(message, senders, responses);
            if (earlierEvents.isDone() && rejection.isDone()) {
                deliverOrReject(message, rejection.join());
            } else {
                earlierEvents = earlierEvents
                        .thenCombine(rejection, (done, reason) -> reason)
                        .thenAccept(reason -> runDeferred(() -> deliverOrReject(message, reason)));
            }
        }

        private void deliverOrReject(Q message, Optional<String> rejection) {
            rejection.ifPresent(responses::reject);
            if (!responses.isRejected()) {
                server.onMessage(message);
            }
        }

        @Override
        public void onHalfClose() {
            runInOrder(() -> {
                if (!responses.isRejected()) {
                    server.onHalfClose();
                }
            });
        }

        @Override
        public void onCancel() {
            runInOrder(server::onCancel);
        }

        @Override
        public void onComplete() {
            runInOrder(server::onComplete);
        }

        @Override
        public void onReady() {
            runInOrder(server::onReady);
        }

        private void runInOrder(Runnable event) {
            if (earlierEvents.isDone()) {
                event.run();
            } else {
                earlierEvents = earlierEvents.thenRun(() -> runDeferred(event));
            }
        }

        /**
         * Runs an event that was queued behind an undecided message. An exception ends the call, as it would if gRPC
         * ran the event.
         */
        private void runDeferred(Runnable event) {
            try {
                event.run();
            } catch (RuntimeException e) {
                responses.reject(String.valueOf(e.getMessage()));
            }
        }
    }

    private CompletableFuture<Optional<String>> rejection(
            Object message, Map<GroupMember, LogIdentity.Sender> senders, Responses<?, ?> responses) {
        RaftRpcRequestProto request = request(message);
        RaftGroupId group = request == null
                ? null
                : RaftGroupId.valueOf(request.getRaftGroupId().getId());
        Participation participation = group == null ? null : groups.apply(group);
        if (request == null || group == null || participation == null) {
            return CompletableFuture.completedFuture(Optional.empty());
        }
        responses.group = group;
        NodeId self = participation.peers().self;
        NodeId from = RaftIds.nodeId(request.getRequestorId());
        String to = request.getReplyId().toStringUtf8();
        if (!to.equals(self.value())) {
            return CompletableFuture.completedFuture(
                    Optional.of(from + " sent this to " + to + ", but " + self + " has this address now"));
        }
        LogIdentity.Sender sender =
                senders.computeIfAbsent(new GroupMember(group, from), _ -> new LogIdentity.Sender());
        return participation.rejection(
                sender,
                new Rpc(
                        type(message),
                        from,
                        address(message, request.getRequestorId()),
                        progress(message, participation.isReplaying())));
    }

    private static Rpc.Type type(Object message) {
        if (message instanceof RequestVoteRequestProto vote) {
            return vote.hasCandidateLastEntry() ? Rpc.Type.VOTE : Rpc.Type.EMPTY_VOTE;
        }
        return message instanceof StartLeaderElectionRequestProto ? Rpc.Type.START_ELECTION : Rpc.Type.REPLICATION;
    }

    /** The field {@code leaderCommit} is of no use, because Ratis limits it to the entries that it sends. */
    private static @Nullable TermIndex progress(Object message, boolean isReplaying) {
        if (isReplaying && message instanceof AppendEntriesRequestProto entries) {
            long committed = entries.getCommitInfosList().stream()
                    .mapToLong(CommitInfoProto::getCommitIndex)
                    .max()
                    .orElse(RaftLog.INVALID_LOG_INDEX);
            return TermIndex.valueOf(entries.getLeaderTerm(), committed);
        }
        return message instanceof RequestVoteRequestProto vote && vote.hasCandidateLastEntry()
                ? TermIndex.valueOf(vote.getCandidateLastEntry())
                : null;
    }

    private static @Nullable RaftRpcRequestProto request(Object message) {
        return switch (message) {
            case AppendEntriesRequestProto entries -> entries.getServerRequest();
            case RequestVoteRequestProto vote -> vote.getServerRequest();
            case InstallSnapshotRequestProto snapshot -> snapshot.getServerRequest();
            case StartLeaderElectionRequestProto election -> election.getServerRequest();
            case ReadIndexRequestProto read -> read.getServerRequest();
            default -> null;
        };
    }

    /** Returns the sender's address from its message, or null. */
    private static @Nullable RaftPeer address(Object message, ByteString sender) {
        List<RaftPeerProto> peers = new ArrayList<>();
        if (message instanceof AppendEntriesRequestProto entries) {
            entries.getCommitInfosList().forEach(info -> peers.add(info.getServer()));
        } else if (message instanceof InstallSnapshotRequestProto snapshot) {
            RaftConfigurationProto configuration =
                    snapshot.getLastRaftConfigurationLogEntryProto().getConfigurationEntry();
            peers.addAll(configuration.getPeersList());
            // A leader that is being removed is only among the old peers.
            peers.addAll(configuration.getOldPeersList());
        }
        for (RaftPeerProto peer : peers) {
            if (peer.getId().equals(sender)) {
                return ProtoUtils.toRaftPeer(peer);
            }
        }
        return null;
    }
}
