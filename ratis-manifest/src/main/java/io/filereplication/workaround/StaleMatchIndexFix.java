package io.filereplication.workaround;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.jspecify.annotations.Nullable;

/**
 * Lets a follower catch up whose log is shorter than the leader's match index for it. In Ratis, each
 * {@code INCONSISTENCY} reply to a heartbeat resets the next index to that stale match index, and so undoes the reply
 * to an append, possibly for ever. These errors also make the leader pause for seconds.
 *
 * <p>The fix turns most of these replies into {@code SUCCESS}, which confirms nothing: the reply has no match index,
 * and its RPC stays unsuccessful, so it does not count for a read index either. An append then finds the end of the
 * log, at the latest when the leader repeats it. A node causes one when it opens its writer session.
 *
 * <p>Some rejections must stay, because a follower cannot know that the match index is stale: the leader also remembers
 * the commit index of a former member, whose match index starts anew. Only the original reply tells the leader of an
 * idle group that an append was lost. A program's own log appender may also recover from it.
 *
 * <p>Each rejection makes the leader forget its appends in flight, and it ignores the next index in a reply to a
 * forgotten append. So the fix also replaces the redundant rejections of appends.
 */
public final class StaleMatchIndexFix implements ServerInterceptor {
    /** Limits how long the leader of an idle group misses a lost append. */
    private static final int MAX_REPLACED_IN_A_ROW = 256;

    private final Predicate<RaftGroupId> hasLostEntries;

    /** The indexes of the entries in a request. */
    private record Append(long first, long last) {}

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
        Replies replies = new Replies();
        var corrected = InterceptedCall.correctReplies(call, AppendEntriesReplyProto.class, replies::corrected);
        return new InterceptedCall<>(corrected, headers, handler, (message, intercepted) -> {
            if (message instanceof AppendEntriesRequestProto request) {
                replies.onRequest(request);
            }
            return message;
        });
    }

    /** Returns the highest commit index that the receiver has ever reported, as far as the leader knows. */
    private static long rememberedCommit(AppendEntriesRequestProto request) {
        for (CommitInfoProto info : request.getCommitInfosList()) {
            if (info.getServer().getId().equals(request.getServerRequest().getReplyId())) {
                return info.getCommitIndex();
            }
        }
        return RaftLog.INVALID_LOG_INDEX;
    }

    /** The replies of one call, which has one group. */
    private final class Replies {
        private volatile long rememberedCommit = RaftLog.INVALID_LOG_INDEX;
        /** The appends without a reply, by their call ids. */
        private final Map<Long, Append> appends = new ConcurrentHashMap<>();

        // Only for replies, which gRPC requires to be sent one at a time.
        private int replacedInARow;
        private int leftToReplace;
        private @Nullable Append lastRejected;
        private @Nullable Append lastReported;

        void onRequest(AppendEntriesRequestProto request) {
            rememberedCommit = rememberedCommit(request);
            int count = request.getEntriesCount();
            if (count > 0) {
                long first = request.getEntries(0).getIndex();
                appends.put(request.getServerRequest().getCallId(), new Append(first, first + count - 1));
            }
        }

        AppendEntriesReplyProto corrected(AppendEntriesReplyProto reply) {
            Append append = appends.remove(reply.getServerReply().getCallId());
            if (reply.getResult() != AppendResult.INCONSISTENCY || !isAfterLoss(reply)) {
                lastRejected = null;
                lastReported = null;
                if (replacedInARow > 0 && !isAfterLoss(reply)) {
                    replacedInARow = 0;
                    leftToReplace = 0;
                }
                return reply;
            }
            boolean isReported = append == null ? reportsHeartbeat() : reports(append);
            return isReported
                    ? reply
                    : reply.toBuilder()
                            .setResult(AppendResult.SUCCESS)
                            .setMatchIndex(RaftLog.INVALID_LOG_INDEX)
                            .build();
        }

        /** Doubles the pause after each original rejection, so that a slow append eventually fits into one. */
        private boolean reportsHeartbeat() {
            if (leftToReplace > 0) {
                leftToReplace--;
                return false;
            }
            replacedInARow = Math.min(MAX_REPLACED_IN_A_ROW, Math.max(1, 2 * replacedInARow));
            leftToReplace = replacedInARow;
            return true;
        }

        /**
         * The leader may have sent this append before it got the last rejection. Another one would make it forget the
         * append that it has sent since, whose rejection would do the same, and so on.
         */
        private boolean reports(Append append) {
            boolean continues = lastRejected != null && append.first() == lastRejected.last() + 1;
            lastRejected = append;
            if (continues) {
                return false;
            }
            boolean repeats = lastReported != null && append.first() == lastReported.first();
            lastReported = repeats ? null : append;
            return !repeats;
        }

        private boolean isAfterLoss(AppendEntriesReplyProto reply) {
            RaftGroupId group =
                    RaftGroupId.valueOf(reply.getServerReply().getRaftGroupId().getId());
            return rememberedCommit >= reply.getNextIndex() || hasLostEntries.test(group);
        }
    }
}
