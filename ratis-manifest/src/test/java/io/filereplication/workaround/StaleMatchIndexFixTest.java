package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcReplyProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.TermIndexProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The follower's log ends at entry 9. {@code FollowerLogTest} has the replies of a real server. */
class StaleMatchIndexFixTest {
    private static final RaftGroupId GROUP = RaftGroupId.randomId();
    private static final AppendEntriesReplyProto INCONSISTENT = AppendEntriesReplyProto.newBuilder()
            .setServerReply(RaftRpcReplyProto.newBuilder()
                    .setRaftGroupId(RaftGroupIdProto.newBuilder().setId(GROUP.toByteString())))
            .setResult(AppendResult.INCONSISTENCY)
            .setIsHearbeat(true)
            .setNextIndex(10)
            .setMatchIndex(RaftLog.INVALID_LOG_INDEX)
            .build();
    private static final AppendEntriesReplyProto HARMLESS =
            INCONSISTENT.toBuilder().setResult(AppendResult.SUCCESS).build();

    @Test
    void aNodeThatKnowsOfItsLossReplacesMoreAndMoreRejections() {
        assertThat(sent(INCONSISTENT, true, 9))
                .containsExactly(INCONSISTENT, HARMLESS, INCONSISTENT, HARMLESS, HARMLESS, INCONSISTENT);
    }

    @Test
    void theLeadersMemoryProvesALossToo() {
        assertThat(sent(INCONSISTENT, false, 10)).isEqualTo(sent(INCONSISTENT, true, 9));
    }

    @ParameterizedTest
    @CsvSource({"1, 1", "3, 1", "10, 1", "40, 1", "1, 3", "3, 3", "10, 3"})
    void aFollowerCatchesUpAlthoughHeartbeatsOvertakeTheAppends(int heartbeatsPerAppend, int newBatches) {
        Link link = new Link(Link.STALE_MATCH_INDEX + newBatches * Link.BATCH);

        for (int beat = 1; beat <= 50 * heartbeatsPerAppend * newBatches; beat++) {
            link.heartbeat();
            if (beat % heartbeatsPerAppend == 0) {
                link.deliverAppend();
            }
        }

        assertThat(link.followerEnd).isEqualTo(link.leaderEnd);
    }

    @Test
    void theNextHeartbeatRepairsALostAppend() {
        Link link = new Link(Link.STALE_MATCH_INDEX + Link.BATCH);
        link.inFlight.clear();

        link.heartbeat();

        assertThat(link.inFlight).hasSize(1);
    }

    @Test
    void aFollowerThatIsOnlyBehindSaysSo() {
        assertThat(sent(INCONSISTENT, false, 9)).containsOnly(INCONSISTENT);
    }

    @Test
    void aFormerLeaderGetsTheTruth() {
        AppendEntriesReplyProto toFormerLeader =
                INCONSISTENT.toBuilder().setResult(AppendResult.NOT_LEADER).build();
        assertThat(sent(toFormerLeader, true, 10)).containsOnly(toFormerLeader);
    }

    /** Returns the replies that the leader gets if Ratis sends {@code reply} six times. */
    private static List<AppendEntriesReplyProto> sent(
            AppendEntriesReplyProto reply, boolean knowsLoss, long rememberedCommit) {
        var call = new RecordedCall<>(RaftServerProtocolServiceGrpc.getAppendEntriesMethod());
        var requests = new StaleMatchIndexFix(group -> knowsLoss && group.equals(GROUP))
                .interceptCall(call, new Metadata(), (started, headers) -> replying(started, request -> reply));
        for (int i = 0; i < 6; i++) {
            requests.onMessage(AppendEntriesRequestProto.newBuilder()
                    .setServerRequest(RaftRpcRequestProto.newBuilder().setReplyId(ByteString.copyFromUtf8("n1")))
                    .addCommitInfos(commit("leader", 50))
                    .addCommitInfos(commit("n1", rememberedCommit))
                    .build());
        }
        return call.replies;
    }

    private static <Q, R> ServerCall.Listener<Q> replying(ServerCall<Q, R> call, Function<Q, R> server) {
        return new ServerCall.Listener<>() {
            @Override
            public void onMessage(Q request) {
                call.sendMessage(server.apply(request));
            }
        };
    }

    private static CommitInfoProto.Builder commit(String member, long index) {
        return CommitInfoProto.newBuilder()
                .setServer(RaftPeerProto.newBuilder().setId(ByteString.copyFromUtf8(member)))
                .setCommitIndex(index);
    }

    /** A leader with the rules of Ratis's {@code GrpcLogAppender}, and a follower that has lost the end of its log. */
    private static final class Link {
        static final long STALE_MATCH_INDEX = 39;
        static final long BATCH = 10;

        final long leaderEnd;
        final Queue<AppendEntriesRequestProto> inFlight = new ArrayDeque<>();
        long followerEnd = 9;

        private final StaleMatchIndexFix fix = new StaleMatchIndexFix(group -> false);
        private final Stream heartbeats = new Stream();
        private final Stream appends = new Stream();
        private final Set<Long> pending = new HashSet<>();
        private long matchIndex = STALE_MATCH_INDEX;
        private long nextIndex = STALE_MATCH_INDEX + 1;
        private long callId;

        Link(long leaderEnd) {
            this.leaderEnd = leaderEnd;
            sendAppends();
        }

        void heartbeat() {
            onReply(heartbeats.send(request().build()), RaftLog.INVALID_LOG_INDEX);
        }

        void deliverAppend() {
            AppendEntriesRequestProto append = inFlight.poll();
            if (append != null) {
                boolean isPending = pending.remove(append.getServerRequest().getCallId());
                onReply(appends.send(append), isPending ? append.getEntries(0).getIndex() : RaftLog.INVALID_LOG_INDEX);
            }
        }

        private void onReply(AppendEntriesReplyProto reply, long firstIndex) {
            if (reply.getResult() == AppendResult.SUCCESS) {
                matchIndex = Math.max(matchIndex, reply.getMatchIndex());
                nextIndex = Math.max(nextIndex, reply.getMatchIndex() + 1);
            } else {
                pending.clear();
                nextIndex = firstIndex == matchIndex + 1
                        ? reply.getNextIndex()
                        : Math.max(matchIndex + 1, reply.getNextIndex());
            }
            sendAppends();
        }

        private void sendAppends() {
            while (nextIndex <= leaderEnd) {
                AppendEntriesRequestProto.Builder append = request();
                for (int i = 0; i < BATCH; i++) {
                    append.addEntries(LogEntryProto.newBuilder().setIndex(nextIndex++));
                }
                pending.add(callId);
                inFlight.add(append.build());
            }
        }

        private AppendEntriesRequestProto.Builder request() {
            return AppendEntriesRequestProto.newBuilder()
                    .setServerRequest(RaftRpcRequestProto.newBuilder()
                            .setReplyId(ByteString.copyFromUtf8("n1"))
                            .setCallId(++callId))
                    .setPreviousLog(TermIndexProto.newBuilder().setIndex(nextIndex - 1))
                    .addCommitInfos(commit("n1", STALE_MATCH_INDEX));
        }

        private AppendEntriesReplyProto replyOfFollower(AppendEntriesRequestProto request) {
            AppendEntriesReplyProto.Builder reply =
                    INCONSISTENT.toBuilder().setIsHearbeat(request.getEntriesCount() == 0);
            reply.getServerReplyBuilder().setCallId(request.getServerRequest().getCallId());
            long previous = request.getPreviousLog().getIndex();
            if (previous <= followerEnd) {
                long last = previous + request.getEntriesCount();
                followerEnd = Math.max(followerEnd, last);
                reply.setResult(AppendResult.SUCCESS).setMatchIndex(last > previous ? last : RaftLog.INVALID_LOG_INDEX);
            }
            return reply.setNextIndex(followerEnd + 1).build();
        }

        /** A gRPC stream to the follower, through the fix. */
        private final class Stream {
            private final RecordedCall<AppendEntriesRequestProto, AppendEntriesReplyProto> call =
                    new RecordedCall<>(RaftServerProtocolServiceGrpc.getAppendEntriesMethod());
            private final ServerCall.Listener<AppendEntriesRequestProto> requests = fix.interceptCall(
                    call, new Metadata(), (started, headers) -> replying(started, Link.this::replyOfFollower));

            AppendEntriesReplyProto send(AppendEntriesRequestProto request) {
                requests.onMessage(request);
                return call.replies.remove(0);
            }
        }
    }
}
