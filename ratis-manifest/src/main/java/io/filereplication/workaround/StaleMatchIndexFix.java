package io.filereplication.workaround;

import java.util.function.Predicate;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.rpc.SupportedRpcType;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCall.SimpleForwardingServerCall;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;

/**
 * Lets a follower catch up whose log is shorter than the leader's match index for it. In Ratis 3.3.0, each
 * {@code INCONSISTENCY} reply to a heartbeat resets the next index to that stale match index, and so undoes the reply
 * to an append, possibly for ever.
 *
 * <p>The fix turns these replies into {@code SUCCESS}, which confirms nothing: the reply has no match index, and its
 * RPC stays unsuccessful, so it does not count for a read index either. The next append finds the end of the log. A
 * node causes one when it opens its writer session.
 *
 * <p>Other followers keep the original reply, because it tells the leader of an idle group that an append was lost. So
 * do the groups without files of a program that has its own RPC type. Its log appender may recover from exactly this
 * reply, as ArcadeDB's does, and no writer session would cause an append there.
 */
public final class StaleMatchIndexFix implements ServerInterceptor {
    private final boolean hasRatisAppender;
    private final Predicate<RaftGroupId> hasFiles;
    private final Predicate<RaftGroupId> hasLostEntries;

    /**
     * @param hasFiles true for a group whose log has a manifest. Must not block
     * @param hasLostEntries true while this node knows that its log of the group is shorter than it was. Must not
     *     block. The fix also notices a loss by itself if the leader remembers a commit index of this node that the log
     *     does not reach
     */
    public StaleMatchIndexFix(
            RaftProperties properties, Predicate<RaftGroupId> hasFiles, Predicate<RaftGroupId> hasLostEntries) {
        this.hasRatisAppender = RaftConfigKeys.Rpc.type(properties, message -> {}) instanceof SupportedRpcType;
        this.hasFiles = hasFiles;
        this.hasLostEntries = hasLostEntries;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        Replies<Q, R> replies = new Replies<>(call);
        return new SimpleForwardingServerCallListener<>(handler.startCall(replies, headers)) {
            @Override
            public void onMessage(Q message) {
                if (message instanceof AppendEntriesRequestProto request && request.getEntriesCount() == 0) {
                    replies.rememberedCommit = rememberedCommit(request);
                }
                super.onMessage(message);
            }
        };
    }

    /** Returns the highest commit index that the receiver has ever reported, as far as the leader knows. */
    private static long rememberedCommit(AppendEntriesRequestProto heartbeat) {
        for (CommitInfoProto info : heartbeat.getCommitInfosList()) {
            if (info.getServer().getId().equals(heartbeat.getServerRequest().getReplyId())) {
                return info.getCommitIndex();
            }
        }
        return RaftLog.INVALID_LOG_INDEX;
    }

    /** The replies of one call, which has one group. */
    private final class Replies<Q, R> extends SimpleForwardingServerCall<Q, R> {
        private volatile long rememberedCommit = RaftLog.INVALID_LOG_INDEX;

        Replies(ServerCall<Q, R> call) {
            super(call);
        }

        @Override
        @SuppressWarnings("unchecked") // The corrected reply has the type of the original.
        public void sendMessage(R message) {
            if (message instanceof AppendEntriesReplyProto reply && resetsNextIndex(reply)) {
                super.sendMessage((R) reply.toBuilder()
                        .setResult(AppendResult.SUCCESS)
                        .setMatchIndex(RaftLog.INVALID_LOG_INDEX)
                        .build());
            } else {
                super.sendMessage(message);
            }
        }

        private boolean resetsNextIndex(AppendEntriesReplyProto reply) {
            if (!reply.getIsHearbeat() || reply.getResult() != AppendResult.INCONSISTENCY) {
                return false;
            }
            RaftGroupId group =
                    RaftGroupId.valueOf(reply.getServerReply().getRaftGroupId().getId());
            return (hasRatisAppender || hasFiles.test(group))
                    && (rememberedCommit >= reply.getNextIndex() || hasLostEntries.test(group));
        }
    }
}
