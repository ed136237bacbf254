package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.setup.LocalServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupListRequest;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.server.storage.RaftStorage.StartupOption;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.ExitUtils;
import org.apache.ratis.util.LifeCycle;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** A program that gets its {@link RaftServer} from our builder sees what it would see with Ratis's builder. */
@Timeout(value = 3, unit = TimeUnit.MINUTES)
@Tag("long")
class ServerContractTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    enum Maker {
        RATIS,
        OURS
    }

    @TempDir
    Path directory;

    private final List<RaftServer> servers = new ArrayList<>();
    private final RaftGroupId groupId = RaftGroupId.randomId();
    private EmbeddedMember member;

    // The arguments of the next builder.
    private RaftPeerId serverId;
    private RaftGroup group;
    private RaftProperties properties;
    private StateMachine.Registry registry = id -> new BaseStateMachine();
    private StartupOption option = StartupOption.RECOVER;
    private ThreadGroup threads;

    @BeforeEach
    void createMember() throws IOException {
        member = EmbeddedMember.of("contract" + groupId.getUuid().toString().substring(0, 8), directory);
        serverId = member.peer().getId();
        group = RaftGroup.valueOf(groupId, member.peer());
        properties = member.properties();
    }

    @AfterEach
    void close() throws IOException {
        for (RaftServer server : servers) {
            server.close();
        }
    }

    private RaftServer build(Maker maker) throws IOException {
        RaftServer server = switch (maker) {
            case RATIS ->
                RaftServer.newBuilder()
                        .setServerId(serverId)
                        .setGroup(group)
                        .setProperties(properties)
                        .setParameters(null)
                        .setStateMachineRegistry(registry)
                        .setOption(option)
                        .setThreadGroup(threads)
                        .build();
            case OURS ->
                FileReplicationServer.newBuilder()
                        .setServerId(serverId)
                        .setGroup(group)
                        .setProperties(properties)
                        .setParameters(null)
                        .setStateMachineRegistry(registry)
                        .setOption(option)
                        .setThreadGroup(threads)
                        .setFiles(member.data(), member.dataPort())
                        .build()
                        .asRaftServer();
        };
        servers.add(server);
        return server;
    }

    private RaftServer start(Maker maker) throws IOException {
        RaftServer server = build(maker);
        server.start();
        return server;
    }

    private void write(RaftServer server) throws IOException {
        await().atMost(TIMEOUT)
                .until(() -> server.getDivision(groupId).getInfo().isLeaderReady());
        RaftClientReply reply = server.submitClientRequest(RaftClientRequest.newBuilder()
                .setClientId(ClientId.randomId())
                .setServerId(serverId)
                .setGroupId(groupId)
                .setMessage(Message.valueOf("write"))
                .setType(RaftClientRequest.writeRequestType())
                .build());
        assertThat(reply.isSuccess()).isTrue();
    }

    /** No thread keeps the JVM alive, and the next server gets the ports and the storage. */
    private void assertNothingIsLeft(Maker maker) throws IOException {
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(Thread.getAllStackTraces().keySet())
                        .filteredOn(thread -> !thread.isDaemon())
                        .noneMatch(thread -> thread.getName().contains(serverId.toString())));
        registry = id -> new BaseStateMachine();
        option = StartupOption.RECOVER;
        write(start(maker));
    }

    @ParameterizedTest
    @EnumSource
    void optionalArgumentsMayBeNull(Maker maker) throws IOException {
        RaftGroup later = group;
        group = null;
        option = null;
        RaftServer server = start(maker);
        assertThat(server.getGroupIds()).isEmpty();

        server.groupManagement(GroupManagementRequest.newAdd(ClientId.randomId(), serverId, 1, later, true));
        write(server);
        assertThat(server.getGroupIds()).containsExactly(groupId);

        server.groupManagement(
                GroupManagementRequest.newRemove(ClientId.randomId(), serverId, 2, groupId, true, false));
        assertThat(server.getGroups()).isEmpty();
        assertThatThrownBy(() -> server.getDivision(groupId)).isInstanceOf(GroupMismatchException.class);
    }

    @ParameterizedTest
    @EnumSource
    void aMissingOrWrongArgumentIsNamed(Maker maker) throws IOException {
        serverId = null;
        assertThatThrownBy(() -> build(maker)).hasMessageContaining(" id");
        serverId = member.peer().getId();

        properties = null;
        assertThatThrownBy(() -> build(maker)).hasMessageContaining("properties");
        properties = member.properties();

        group = RaftGroup.valueOf(groupId, EmbeddedMember.of("other", directory).peer());
        assertThatIOException().isThrownBy(() -> build(maker)).withMessageContaining("is not in RaftGroup");
        group = RaftGroup.valueOf(groupId, member.peer());

        registry = null;
        assertThatThrownBy(() -> build(maker)).hasMessageContaining("setStateMachine");

        assertNothingIsLeft(maker);
    }

    @ParameterizedTest
    @EnumSource
    void showsOnlyTheApplicationsGroup(Maker maker) throws Exception {
        threads = new ThreadGroup("application");
        RaftServer server = build(maker);
        assertThat(server.getLifeCycleState()).isEqualTo(LifeCycle.State.NEW);
        assertThat(server.getGroupIds()).containsExactly(groupId);

        server.start();
        if (maker == Maker.OURS) {
            await().atMost(TIMEOUT).until(() -> LocalServer.division(server, GroupBeside.idOf(groupId)) != null);
        }

        GroupListRequest list = new GroupListRequest(ClientId.randomId(), serverId, groupId, 1);
        assertThat(server.getGroupIds()).containsExactly(groupId);
        assertThat(server.getGroups()).containsExactly(group);
        assertThat(server.getGroupList(list).getGroupIds()).containsExactly(groupId);
        assertThat(server.getGroupListAsync(list).get().getGroupIds()).containsExactly(groupId);
        assertThat(threads.parentOf(server.getDivision(groupId).getThreadGroup()))
                .isTrue();
        assertThat(servers.indexOf(server)).as("a server equals itself").isZero();
    }

    @ParameterizedTest
    @EnumSource
    void aClosedServerStaysClosed(Maker maker) throws IOException {
        RaftServer server = start(maker);
        write(server);

        server.close();
        server.close();

        assertThat(server.getLifeCycleState()).isEqualTo(LifeCycle.State.CLOSED);
        assertThatIllegalStateException().isThrownBy(server::start);
        assertNothingIsLeft(maker);
    }

    @ParameterizedTest
    @EnumSource
    void formatRejectsAnExistingGroup(Maker maker) throws IOException {
        option = StartupOption.FORMAT;
        start(maker).close();

        try (RaftServer second = build(maker)) {
            assertThatThrownBy(second::start).hasMessageContaining("Failed to FORMAT");
        }

        assertNothingIsLeft(maker);
    }

    @ParameterizedTest
    @EnumSource
    void aStateMachineThatCannotStartFailsTheStart(Maker maker) throws IOException {
        IOException failure = new IOException("the database is locked");
        registry = id -> new BaseStateMachine() {
            @Override
            public void initialize(RaftServer server, RaftGroupId of, RaftStorage storage) throws IOException {
                throw failure;
            }
        };

        try (RaftServer server = build(maker)) {
            assertThatThrownBy(server::start).hasRootCause(failure);
        }

        assertNothingIsLeft(maker);
    }

    @ParameterizedTest
    @EnumSource
    void aTakenRaftPortIsNamed(Maker maker) throws IOException {
        ExitUtils.disableSystemExit();
        try {
            assertStartFailsIfTaken(maker, GrpcConfigKeys.Server.port(properties));
        } finally {
            ExitUtils.clear();
        }
    }

    /** Ratis's own server keeps its groups running in this case. */
    @Test
    void aTakenDataPortIsNamed() throws IOException {
        assertStartFailsIfTaken(Maker.OURS, member.dataPort());
    }

    private void assertStartFailsIfTaken(Maker maker, int port) throws IOException {
        try (ServerSocket taken = new ServerSocket(port, 1, InetAddress.getLoopbackAddress());
                RaftServer server = build(maker)) {
            assertThatThrownBy(server::start).hasStackTraceContaining(Integer.toString(port));
        }
        assertNothingIsLeft(maker);
    }

    /** Ratis's own server leaves a thread in this case. */
    @Test
    void aServerThatWasNeverStartedLeavesNothing() throws IOException {
        build(Maker.OURS).close();

        assertNothingIsLeft(Maker.OURS);
    }

    @ParameterizedTest
    @EnumSource
    void aStateMachineMayCloseItsServerWhileItIsClosed(Maker maker) throws IOException {
        CompletableFuture<LifeCycle.State> afterInnerClose = new CompletableFuture<>();
        registry = id -> new BaseStateMachine() {
            @Override
            public void close() throws IOException {
                servers.get(0).close();
                afterInnerClose.complete(servers.get(0).getLifeCycleState());
            }
        };
        RaftServer server = start(maker);

        server.close();

        assertThat(afterInnerClose).isCompletedWithValue(LifeCycle.State.CLOSING);
        assertThat(server.getLifeCycleState()).isEqualTo(LifeCycle.State.CLOSED);
    }

    /** Our server has a timeout of 30 s for its other parts, and Ratis's has none. */
    @ParameterizedTest
    @CsvSource({"RATIS, PT1S", "OURS, PT40S"})
    void closeWaitsForTheLastSnapshot(Maker maker, Duration snapshotTime) throws IOException {
        CompletableFuture<Boolean> written = new CompletableFuture<>();
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true);
        registry = id -> new BaseStateMachine() {
            @Override
            public long takeSnapshot() {
                written.completeOnTimeout(true, snapshotTime.toMillis(), TimeUnit.MILLISECONDS)
                        .join();
                return RaftLog.INVALID_LOG_INDEX;
            }
        };
        RaftServer server = start(maker);
        write(server);

        server.close();

        assertThat(written).isCompleted();
        assertNothingIsLeft(maker);
    }
}
