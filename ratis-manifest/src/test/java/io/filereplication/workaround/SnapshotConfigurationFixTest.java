package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.plugin.EmbeddedMember;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.NotificationProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.LogProtoUtils;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.util.ProtoUtils;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class SnapshotConfigurationFixTest {
    private RaftServer.Division division;

    @Test
    void anAppliedConfigurationIsNeverRemovedAndOthersAreAdopted(@TempDir Path directory) throws Exception {
        EmbeddedMember member = EmbeddedMember.of("n1", directory);
        RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), member.peer());
        RaftProperties properties = member.plainProperties();
        RaftServerConfigKeys.Log.Appender.setInstallSnapshotEnabled(properties, false);
        RaftServer server = member.ratisBuilder(properties, new Parameters(), id -> new BaseStateMachine())
                .setGroup(group)
                .build();
        try {
            server.start();
            division = server.getDivision(group.getGroupId());
            await().atMost(Duration.ofMinutes(2)).until(() -> division.getInfo().getLastAppliedIndex() >= 0);
            RaftConfiguration applied = division.getRaftConf();
            SnapshotConfigurationFix fix = new SnapshotConfigurationFix(id -> division);

            assertThat(afterNotification(fix, 0)).isSameAs(applied);
            assertThat(afterNotification(new SnapshotConfigurationFix(id -> null), 0))
                    .as("without the fix")
                    .isNotSameAs(applied);

            RaftConfiguration newer = afterNotification(fix, 7);
            assertThat(newer.getLogEntryIndex()).isEqualTo(7);
            assertThat(afterNotification(fix, 7)).as("not applied yet").isNotSameAs(newer);
        } finally {
            CacheEvictionFix.close(server);
        }
    }

    /** Ratis rejects the term 0 of this notification, but still adopts its configuration. */
    private RaftConfiguration afterNotification(SnapshotConfigurationFix fix, long configurationIndex) {
        var ratis = new ServerCall.Listener<InstallSnapshotRequestProto>() {
            @Override
            public void onMessage(InstallSnapshotRequestProto request) {
                try {
                    division.getRaftServer().installSnapshot(request);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            }
        };
        fix.interceptCall(
                        new RecordedCall<>(RaftServerProtocolServiceGrpc.getInstallSnapshotMethod()),
                        new Metadata(),
                        (call, headers) -> ratis)
                .onMessage(InstallSnapshotRequestProto.newBuilder()
                        .setServerRequest(RaftRpcRequestProto.newBuilder()
                                .setRequestorId(division.getId().toByteString())
                                .setRaftGroupId(ProtoUtils.toRaftGroupIdProtoBuilder(
                                        division.getMemberId().getGroupId())))
                        .setNotification(NotificationProto.getDefaultInstance())
                        .setLastRaftConfigurationLogEntryProto(
                                LogProtoUtils.toLogEntryProto(division.getRaftConf(), null, configurationIndex))
                        .build());
        return division.getRaftConf();
    }
}
