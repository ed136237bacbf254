package io.filereplication.workaround;

import static org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc.getAppendEntriesMethod;
import static org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc.getInstallSnapshotMethod;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.junit.jupiter.api.Test;

class FailedSnapshotFixTest {
    private static final InstallSnapshotRequestProto CHUNK = InstallSnapshotRequestProto.getDefaultInstance();

    private final List<Runnable> afterPause = new ArrayList<>();
    private final List<Object> seenByRatis = new ArrayList<>();

    @Test
    void aFailedTransferEndsAfterThePauseAndRatisSeesNoFurtherChunk() {
        var call = new RecordedCall<>(getInstallSnapshotMethod());
        var requests = start(call, Status.INTERNAL);

        requests.onMessage(CHUNK);
        requests.onMessage(CHUNK);

        assertThat(seenByRatis).hasSize(1);
        assertThat(call.closed).isNotDone();
        afterPause.forEach(Runnable::run);
        assertThat(call.closed).isCompletedWithValue(Status.INTERNAL);
    }

    @Test
    void aSuccessfulTransferEndsAtOnce() {
        var call = new RecordedCall<>(getInstallSnapshotMethod());

        start(call, Status.OK).onMessage(CHUNK);

        assertThat(call.closed).isCompletedWithValue(Status.OK);
    }

    @Test
    void aFailedAppendEndsAtOnce() {
        var call = new RecordedCall<>(getAppendEntriesMethod());

        start(call, Status.INTERNAL).onMessage(AppendEntriesRequestProto.getDefaultInstance());

        assertThat(call.closed).isCompletedWithValue(Status.INTERNAL);
    }

    /** Ratis ends the call with {@code result} when it gets a request. */
    private <Q, R> ServerCall.Listener<Q> start(ServerCall<Q, R> call, Status result) {
        return new FailedSnapshotFix(afterPause::add)
                .interceptCall(call, new Metadata(), (started, headers) -> new ServerCall.Listener<Q>() {
                    @Override
                    public void onMessage(Q request) {
                        seenByRatis.add(request);
                        started.close(result, new Metadata());
                    }
                });
    }
}
