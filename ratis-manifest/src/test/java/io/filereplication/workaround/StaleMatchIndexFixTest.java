package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcReplyProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.junit.jupiter.api.Test;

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
    void aNodeThatKnowsOfItsLossReplacesEverySecondRejection() {
        assertThat(sent(INCONSISTENT, true, 9)).containsExactly(INCONSISTENT, HARMLESS, INCONSISTENT, HARMLESS);
    }

    @Test
    void theLeadersMemoryProvesALossToo() {
        assertThat(sent(INCONSISTENT, false, 10)).containsExactly(INCONSISTENT, HARMLESS, INCONSISTENT, HARMLESS);
    }

    @Test
    void aFollowerThatIsOnlyBehindSaysSo() {
        assertThat(sent(INCONSISTENT, false, 9)).containsOnly(INCONSISTENT);
    }

    @Test
    void rejectedEntriesAndFormerLeadersGetTheTruth() {
        AppendEntriesReplyProto toEntries =
                INCONSISTENT.toBuilder().setIsHearbeat(false).build();
        AppendEntriesReplyProto toFormerLeader =
                INCONSISTENT.toBuilder().setResult(AppendResult.NOT_LEADER).build();
        assertThat(sent(toEntries, true, 10)).containsOnly(toEntries);
        assertThat(sent(toFormerLeader, true, 10)).containsOnly(toFormerLeader);
    }

    /** Returns the replies that the leader gets if Ratis sends {@code reply} four times. */
    private static List<AppendEntriesReplyProto> sent(
            AppendEntriesReplyProto reply, boolean knowsLoss, long rememberedCommit) {
        var call = new RecordedCall<>(RaftServerProtocolServiceGrpc.getAppendEntriesMethod());
        var requests = new StaleMatchIndexFix(group -> knowsLoss && group.equals(GROUP))
                .interceptCall(call, new Metadata(), (started, headers) -> replying(started, reply));
        for (int i = 0; i < 4; i++) {
            requests.onMessage(AppendEntriesRequestProto.newBuilder()
                    .setServerRequest(RaftRpcRequestProto.newBuilder().setReplyId(ByteString.copyFromUtf8("n1")))
                    .addCommitInfos(commit("leader", 50))
                    .addCommitInfos(commit("n1", rememberedCommit))
                    .build());
        }
        return call.replies;
    }

    private static <Q, R> ServerCall.Listener<Q> replying(ServerCall<Q, R> call, R reply) {
        return new ServerCall.Listener<>() {
            @Override
            public void onMessage(Q request) {
                call.sendMessage(reply);
            }
        };
    }

    private static CommitInfoProto.Builder commit(String member, long index) {
        return CommitInfoProto.newBuilder()
                .setServer(RaftPeerProto.newBuilder().setId(ByteString.copyFromUtf8(member)))
                .setCommitIndex(index);
    }
}
