package io.filereplication.shipping;

import io.filereplication.time.Timeouts;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotReplyProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.NotificationProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotResult;
import org.apache.ratis.proto.RaftProtos.RaftRpcReplyProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replies to a leader's notifications to install a snapshot, until one is downloaded. Only then does Ratis see the
 * notification, and installs the snapshot at once. So a change of the leader during the download finds nothing in Ratis
 * that could get stuck: Ratis waits forever for an installation that a former leader has begun.
 *
 * <p>Replies are sent after a short pause, because the leader repeats its notification at once. No thread of Ratis
 * waits meanwhile.
 *
 * @param groups returns null for a group whose notifications pass unchanged
 * @param pause must be below the time between two heartbeats
 */
public record SnapshotGate(Function<RaftGroupId, @Nullable ShippedGroup> groups, Duration pause)
        implements ServerInterceptor {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotGate.class);

    /**
     * The delay of a reply to a leader that would repeat its request at once. The leader sends no heartbeat meanwhile.
     */
    public static Duration replyPause(RaftProperties properties) {
        long heartbeatMillis = RaftServerConfigKeys.Rpc.timeoutMin(properties).toLong(TimeUnit.MILLISECONDS) / 2;
        return Duration.ofMillis(Math.max(1, Math.min(500, heartbeatMillis / 2)));
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        return new SimpleForwardingServerCallListener<>(handler.startCall(call, headers)) {
            private boolean isReplying;
            private boolean isHalfClosed;

            @Override
            @SuppressWarnings("unchecked") // Both messages have the types of this method.
            public void onMessage(Q message) {
                if (message instanceof AppendEntriesRequestProto entries && entries.getEntriesCount() == 0) {
                    onHeartbeat(entries);
                }
                if (!(message instanceof InstallSnapshotRequestProto request) || !request.hasNotification()) {
                    super.onMessage(message);
                    return;
                }
                GateDecision decision = decide(request);
                if (decision instanceof GateDecision.Install install) {
                    super.onMessage((Q) withFirst(request, install.first()));
                } else {
                    sendSoon((R) reply(request, decision), decision instanceof GateDecision.Wait);
                }
            }

            private void sendSoon(R reply, boolean pauses) {
                synchronized (this) {
                    isReplying = true;
                }
                Runnable send = () -> send(reply);
                if (pauses) {
                    Timeouts.after(pause).execute(send);
                } else {
                    send.run();
                }
            }

            private void send(R reply) {
                boolean isOver;
                synchronized (this) {
                    try {
                        call.sendHeaders(new Metadata());
                        call.sendMessage(reply);
                        call.request(1);
                    } catch (IllegalStateException e) {
                        LOG.debug("The leader has cancelled its notification", e);
                    }
                    isReplying = false;
                    isOver = isHalfClosed;
                }
                if (isOver) {
                    super.onHalfClose();
                }
            }

            // Ratis closes the call here, so the reply must be sent before.
            @Override
            public void onHalfClose() {
                synchronized (this) {
                    if (isReplying) {
                        isHalfClosed = true;
                        return;
                    }
                }
                super.onHalfClose();
            }
        };
    }

    private void onHeartbeat(AppendEntriesRequestProto heartbeat) {
        ShippedGroup group = groups.apply(RaftGroupId.valueOf(
                heartbeat.getServerRequest().getRaftGroupId().getId()));
        if (group != null) {
            group.onHeartbeat(heartbeat);
        }
    }

    private GateDecision decide(InstallSnapshotRequestProto request) {
        RaftGroupId id =
                RaftGroupId.valueOf(request.getServerRequest().getRaftGroupId().getId());
        ShippedGroup group = groups.apply(id);
        long first = request.getNotification().getFirstAvailableTermIndex().getIndex();
        return group == null ? new GateDecision.Install(first) : group.decide(request);
    }

    private static InstallSnapshotRequestProto withFirst(InstallSnapshotRequestProto request, long first) {
        TermIndex named = TermIndex.valueOf(request.getNotification().getFirstAvailableTermIndex());
        return named.getIndex() == first
                ? request
                : request.toBuilder()
                        .setNotification(NotificationProto.newBuilder()
                                .setFirstAvailableTermIndex(TermIndex.valueOf(named.getTerm(), first)
                                        .toProto()))
                        .build();
    }

    private static InstallSnapshotReplyProto reply(InstallSnapshotRequestProto request, GateDecision decision) {
        RaftRpcRequestProto received = request.getServerRequest();
        InstallSnapshotReplyProto.Builder reply =
                InstallSnapshotReplyProto.newBuilder().setTerm(request.getLeaderTerm());
        boolean goesOn = decision instanceof GateDecision.Continue;
        if (decision instanceof GateDecision.Continue last) {
            reply.setResult(InstallSnapshotResult.ALREADY_INSTALLED).setSnapshotIndex(last.last());
        } else {
            reply.setResult(InstallSnapshotResult.IN_PROGRESS).setSnapshotIndex(0);
        }
        return reply.setServerReply(RaftRpcReplyProto.newBuilder()
                        .setRequestorId(received.getRequestorId())
                        .setReplyId(received.getReplyId())
                        .setRaftGroupId(received.getRaftGroupId())
                        .setCallId(received.getCallId())
                        .setSuccess(goesOn))
                .build();
    }
}
