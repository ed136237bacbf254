package io.filereplication.workaround;

import java.util.function.Predicate;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.protocol.RaftGroupId;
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
 * to an append, possibly for ever. These errors also make the leader pause for seconds.
 *
 * <p>The fix turns every second one of these replies into {@code SUCCESS}, which confirms nothing: the reply has no
 * match index, and its RPC stays unsuccessful, so it does not count for a read index either. An append then finds the
 * end of the log, at the latest when the leader repeats it. A node causes one when it opens its writer session.
 *
 * <p>The other replies must stay, because a follower cannot know that the match index is stale: the leader also
 * remembers the commit index of a former member, whose match index starts anew. Only the original reply tells the
 * leader of an idle group that an append was lost. A program's own log appender may also recover from it.
 */
public final class StaleMatchIndexFix implements ServerInterceptor {
    private final Predicate<RaftGroupId> hasLostEntries;

    /**
     * @param hasLostEntries true while this node knows that its log of the group is shorter than it was. Must not
     *     block. The fix also notices a loss by itself if the leader remembers a commit index of this node that the log
     *     does not reach
     */
    public StaleMatchIndexFix(Predicate<RaftGroupId> hasLostEntries) {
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
        /** True if the leader got the original reply to the last rejected heartbeat. */
        private volatile boolean wasOriginal;

        Replies(ServerCall<Q, R> call) {
            super(call);
        }

        @Override
        @SuppressWarnings("unchecked") // The corrected reply has the type of the original.
        public void sendMessage(R message) {
            super.sendMessage(message instanceof AppendEntriesReplyProto reply ? (R) corrected(reply) : message);
        }

        private AppendEntriesReplyProto corrected(AppendEntriesReplyProto reply) {
            if (!reply.getIsHearbeat() || reply.getResult() != AppendResult.INCONSISTENCY) {
                return reply;
            }
            wasOriginal = !wasOriginal || !isAfterLoss(reply);
            return wasOriginal
                    ? reply
                    : reply.toBuilder()
                            .setResult(AppendResult.SUCCESS)
                            .setMatchIndex(RaftLog.INVALID_LOG_INDEX)
                            .build();
        }

        private boolean isAfterLoss(AppendEntriesReplyProto reply) {
            RaftGroupId group =
                    RaftGroupId.valueOf(reply.getServerReply().getRaftGroupId().getId());
            return rememberedCommit >= reply.getNextIndex() || hasLostEntries.test(group);
        }
    }
}
