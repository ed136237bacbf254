package io.filereplication.workaround;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationPlugin;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.FileChunkProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.NotificationProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.SnapshotChunkProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.TermIndexProto;
import org.apache.ratis.proto.grpc.RaftServerProtocolServiceGrpc;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.thirdparty.io.grpc.CallOptions;
import org.apache.ratis.thirdparty.io.grpc.ManagedChannel;
import org.apache.ratis.thirdparty.io.grpc.Status;
import org.apache.ratis.thirdparty.io.grpc.StatusRuntimeException;
import org.apache.ratis.thirdparty.io.grpc.netty.NettyChannelBuilder;
import org.apache.ratis.thirdparty.io.grpc.stub.ClientCalls;
import org.apache.ratis.util.ProtoUtils;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The test plays a leader that wants to install a snapshot on a member whose group is just being added. */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("slow")
class StartingGroupFixTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final long LEADER_TERM = 1_000;

    private EmbeddedMember member;
    private RaftPeer leader;
    private RaftGroup group;

    enum Transfer {
        CHUNKS,
        NOTIFICATION
    }

    @BeforeEach
    void createGroup(@TempDir Path directory) throws IOException {
        member = EmbeddedMember.of("n1", directory);
        leader = EmbeddedMember.of("n2", directory).peer();
        group = RaftGroup.valueOf(RaftGroupId.randomId(), member.peer(), leader);
    }

    @ParameterizedTest
    @EnumSource
    void aGroupIsAddedAlthoughASnapshotArrivesDuringItsStart(Transfer transfer) throws Exception {
        RaftProperties properties = member.properties();
        RaftServerConfigKeys.Log.Appender.setInstallSnapshotEnabled(properties, transfer == Transfer.CHUNKS);
        InstallSnapshotRequestProto request = request(transfer);
        CompletableFuture<Status.Code> duringStart = new CompletableFuture<>();
        BaseStateMachine application = new BaseStateMachine() {
            @Override
            public void initialize(RaftServer server, RaftGroupId id, RaftStorage storage) throws IOException {
                super.initialize(server, id, storage);
                duringStart.complete(send(request));
            }
        };
        try (RaftServer server = member.builder()
                .setProperties(properties)
                .setStateMachineRegistry(id -> application)
                .build()
                .asRaftServer()) {
            server.start();

            RaftClientReply added = addGroup(server);

            assertThat(added.isSuccess()).isTrue();
            assertThat(duringStart).isCompletedWithValue(Status.Code.UNAVAILABLE);
            assertThat(send(request)).as("the leader's retry").isEqualTo(Status.Code.OK);
            assertFollowsLeader(server);
        }
    }

    @Test
    void theFirstGroupIsAddedAlthoughThePluginDoesNotKnowItsServerYet() throws Exception {
        RaftProperties properties = member.prepareForPlugin(member.properties());
        Parameters parameters = new Parameters();
        InstallSnapshotRequestProto request = request(Transfer.CHUNKS);
        CompletableFuture<Status.Code> duringStart = new CompletableFuture<>();
        BaseStateMachine application = new BaseStateMachine() {
            @Override
            public void initialize(RaftServer server, RaftGroupId id, RaftStorage storage) throws IOException {
                duringStart.complete(send(request));
                super.initialize(server, id, storage); // tells the plugin about the server
            }
        };
        try (FileReplicationPlugin plugin =
                        member.pluginBuilder(properties, parameters).build();
                RaftServer server = member.ratisBuilder(properties, parameters, plugin.registry(id -> application))
                        .build()) {
            server.start();

            assertThat(addGroup(server).isSuccess()).isTrue();
            assertThat(duringStart).isCompletedWithValue(Status.Code.UNAVAILABLE);
            assertThat(send(request)).as("the leader's retry").isEqualTo(Status.Code.OK);
            assertFollowsLeader(server);
        }
    }

    /** The state machine never calls {@code super.initialize}, so only {@code plugin.start} would name the server. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aServerThatThePluginDoesNotKnowAcceptsASnapshot(boolean isFromRegistry) throws Exception {
        RaftProperties properties = member.prepareForPlugin(member.properties());
        Parameters parameters = new Parameters();
        StateMachine.Registry own = id -> new BaseStateMachine() {
            @Override
            public void initialize(RaftServer server, RaftGroupId id, RaftStorage storage) {}
        };
        try (FileReplicationPlugin plugin =
                        member.pluginBuilder(properties, parameters).build();
                RaftServer server = member.ratisBuilder(
                                properties, parameters, isFromRegistry ? plugin.registry(own) : own)
                        .build()) {
            server.start();
            assertThat(addGroup(server).isSuccess()).isTrue();

            if (isFromRegistry) {
                await().atMost(TIMEOUT)
                        .pollInterval(Duration.ofSeconds(1))
                        .until(() -> send(request(Transfer.CHUNKS)) == Status.Code.OK);
            } else {
                assertThat(send(request(Transfer.CHUNKS))).isEqualTo(Status.Code.OK);
            }
            assertFollowsLeader(server);
        }
    }

    @Test
    void aGroupWithoutMembersAcceptsASnapshot() throws Exception {
        try (RaftServer server =
                member.builder(RaftGroup.valueOf(group.getGroupId())).build().asRaftServer()) {
            server.start();

            assertThat(send(request(Transfer.CHUNKS))).isEqualTo(Status.Code.OK);
            assertFollowsLeader(server);
        }
    }

    @Test
    void aRequestForAMissingGroupIsRejected() throws Exception {
        try (RaftServer server = member.builder().build().asRaftServer()) {
            server.start();

            assertThat(send(request(Transfer.CHUNKS))).isEqualTo(Status.Code.UNAVAILABLE);
        }
    }

    private RaftClientReply addGroup(RaftServer server) throws IOException {
        return server.groupManagement(
                GroupManagementRequest.newAdd(ClientId.randomId(), server.getId(), 1, group, true));
    }

    private void assertFollowsLeader(RaftServer server) throws IOException {
        assertThat(server.getDivision(group.getGroupId()).getInfo().getCurrentTerm())
                .isEqualTo(LEADER_TERM);
    }

    private InstallSnapshotRequestProto request(Transfer transfer) {
        TermIndexProto position = TermIndex.valueOf(1, 10).toProto();
        InstallSnapshotRequestProto.Builder request = InstallSnapshotRequestProto.newBuilder()
                .setLeaderTerm(LEADER_TERM)
                .setServerRequest(RaftRpcRequestProto.newBuilder()
                        .setRequestorId(leader.getId().toByteString())
                        .setReplyId(member.peer().getId().toByteString())
                        .setRaftGroupId(ProtoUtils.toRaftGroupIdProtoBuilder(group.getGroupId())));
        if (transfer == Transfer.CHUNKS) {
            request.setSnapshotChunk(SnapshotChunkProto.newBuilder()
                    .setRequestId("first")
                    .setTermIndex(position)
                    .addFileChunks(FileChunkProto.newBuilder().setFilename("sm/snapshot.1_10")));
        } else {
            request.setNotification(NotificationProto.newBuilder().setFirstAvailableTermIndex(position));
        }
        return request.build();
    }

    private Status.Code send(InstallSnapshotRequestProto request) {
        ManagedChannel channel = NettyChannelBuilder.forTarget(member.peer().getAddress())
                .usePlaintext()
                .build();
        try {
            ClientCalls.blockingUnaryCall(
                    channel,
                    RaftServerProtocolServiceGrpc.getInstallSnapshotMethod(),
                    CallOptions.DEFAULT.withDeadlineAfter(TIMEOUT),
                    request);
            return Status.Code.OK;
        } catch (StatusRuntimeException e) {
            return e.getStatus().getCode();
        } finally {
            channel.shutdownNow();
        }
    }
}
