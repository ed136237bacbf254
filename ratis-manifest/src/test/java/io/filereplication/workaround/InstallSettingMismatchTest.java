package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.time.ManualScheduler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class InstallSettingMismatchTest {
    private static final RaftGroupId GROUP = RaftGroupId.randomId();

    private final ManualScheduler time = new ManualScheduler();
    private final List<InstallSnapshotRequestProto> seenByRatis = new ArrayList<>();

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void theOtherKindOfRequestEndsWithoutAReplyAndIsReported(boolean expectsChunks) throws Exception {
        RaftServer server =
                returning(RaftServer.class, returning(RaftServer.Division.class, returning(RaftLog.class, true)));
        InstallSettingMismatch mismatch = new InstallSettingMismatch(
                () -> expectsChunks, () -> server, Duration.ZERO, time, NodeLog.of(NodeId.of("n1"), null, time));

        var call = send(mismatch, !expectsChunks);

        assertThat(call.closed.get(1, TimeUnit.MINUTES).isOk()).isTrue();
        assertThat(call.replies).isEmpty();
        assertThat(seenByRatis).isEmpty();
        assertThat(mismatch.problem(GROUP).orElseThrow().sentence())
                .contains("the leader n2", "install.snapshot.enabled is " + !expectsChunks + " there");
        time.advance(Duration.ofMinutes(1));
        assertThat(mismatch.problem(GROUP))
                .as("nobody has repeated the request")
                .isEmpty();

        send(mismatch, !expectsChunks);
        send(mismatch, expectsChunks);
        assertThat(seenByRatis).hasSize(2);
        assertThat(mismatch.problem(GROUP))
                .as("the next leader has the same setting")
                .isEmpty();
    }

    private RecordedCall<?, ?> send(InstallSettingMismatch mismatch, boolean isChunk) {
        InstallSnapshotRequestProto.Builder request = InstallSnapshotRequestProto.newBuilder()
                .setServerRequest(RaftRpcRequestProto.newBuilder()
                        .setRequestorId(ByteString.copyFromUtf8("n2"))
                        .setRaftGroupId(RaftGroupIdProto.newBuilder().setId(GROUP.toByteString())));
        if (isChunk) {
            request.setSnapshotChunk(InstallSnapshotRequestProto.SnapshotChunkProto.getDefaultInstance());
        } else {
            request.setNotification(InstallSnapshotRequestProto.NotificationProto.getDefaultInstance());
        }
        var call = new RecordedCall<>(RaftServerProtocolServiceGrpc.getInstallSnapshotMethod());
        var listener = mismatch.interceptCall(call, new Metadata(), (started, headers) -> new ServerCall.Listener<>() {
            @Override
            public void onMessage(InstallSnapshotRequestProto message) {
                seenByRatis.add(message);
            }
        });
        listener.onMessage(request.build());
        listener.onMessage(request.build());
        listener.onHalfClose();
        return call;
    }

    private static <T> T returning(Class<T> type, Object result) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> result));
    }
}
