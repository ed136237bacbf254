package io.filereplication.workaround;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;

/**
 * Keeps a follower from forgetting a change of members when it gets earlier entries again. Ratis drops all
 * configurations from a request's first index on, even if the log keeps them because it has the request's entries.
 *
 * <p>The fix passes such a request as a heartbeat that follows its last entry, and turns the reply into one for the
 * entries. Runs inside {@link LateAppendFix}, so the log does not change meanwhile.
 */
public final class DuplicateEntriesFix implements ServerInterceptor {
    private final Function<RaftGroupId, RaftServer.@Nullable Division> divisions;

    /** {@code divisions} returns null for a group whose requests pass unchanged. */
    public DuplicateEntriesFix(Function<RaftGroupId, RaftServer.@Nullable Division> divisions) {
        this.divisions = divisions;
    }

    @Override
    public <Q, R> ServerCall.Listener<Q> interceptCall(
            ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> handler) {
        Map<Long, TermIndex> lastEntriesByCallId = new ConcurrentHashMap<>();
        var replies = InterceptedCall.correctReplies(call, AppendEntriesReplyProto.class, reply -> {
            TermIndex last = lastEntriesByCallId.remove(reply.getServerReply().getCallId());
            return last == null ? reply : forEntries(reply, last);
        });
        return new InterceptedCall<>(replies, headers, handler, (message, _) -> {
            if (!(message instanceof AppendEntriesRequestProto request) || request.getEntriesCount() == 0) {
                return message;
            }
            TermIndex last = TermIndex.valueOf(request.getEntriesList().getLast());
            if (!hasLaterConfiguration(request, last)) {
                return request;
            }
            lastEntriesByCallId.put(request.getServerRequest().getCallId(), last);
            return request.toBuilder()
                    .clearEntries()
                    .setPreviousLog(last.toProto())
                    .build();
        });
    }

    /** Returns true if the follower has this entry, and thus all earlier ones, and a configuration after it. */
    private boolean hasLaterConfiguration(AppendEntriesRequestProto request, TermIndex last) {
        RaftServer.Division division = divisions.apply(
                ProtoUtils.toRaftGroupId(request.getServerRequest().getRaftGroupId()));
        return division != null
                && division.getRaftConf().getLogEntryIndex() > last.getIndex()
                && AppendEntriesFix.hasOpenLog(division)
                && division.getRaftLog().contains(last);
    }

    private static AppendEntriesReplyProto forEntries(AppendEntriesReplyProto reply, TermIndex last) {
        AppendEntriesReplyProto.Builder corrected = reply.toBuilder().setIsHearbeat(false);
        if (reply.getResult() == AppendResult.SUCCESS) {
            corrected.setMatchIndex(last.getIndex()).setNextIndex(last.getIndex() + 1);
        }
        return corrected.build();
    }
}
