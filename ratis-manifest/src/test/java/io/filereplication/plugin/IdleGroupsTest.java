package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.ids.RaftIds;
import io.filereplication.status.proto.StatusProtocol.PollProto;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.proto.RaftProtos.RaftClientRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.thirdparty.io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import org.apache.ratis.thirdparty.io.grpc.Metadata;
import org.apache.ratis.thirdparty.io.grpc.ServerCall;
import org.apache.ratis.thirdparty.io.grpc.ServerCallHandler;
import org.apache.ratis.thirdparty.io.grpc.ServerInterceptor;
import org.apache.ratis.thirdparty.io.grpc.ServerTransportFilter;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Counts the threads and the connections of the plugin in a server with many groups. */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("long")
class IdleGroupsTest {
    private static final int GROUPS = 12;
    /** Timers, the check of the secrets, and a few workers for the periodic checks of all groups. */
    private static final int MAX_THREADS = 16;

    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    @TempDir
    Path directory;

    private final int raftPort = FreePorts.next();
    private final int streamPort = FreePorts.next();
    private final RaftPeer self = RaftPeer.newBuilder()
            .setId("idle" + raftPort)
            .setAddress("127.0.0.1:" + raftPort)
            .setDataStreamAddress("127.0.0.1:" + streamPort)
            .build();
    private final List<RaftGroupId> groups =
            Stream.generate(RaftGroupId::randomId).limit(GROUPS).toList();

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void groupsThatWereUsedKeepNoThreadOfTheirOwn(boolean shipsSnapshots) throws Exception {
        RaftProperties properties = properties();
        Parameters parameters = new Parameters();
        FileReplicationPlugin.Builder builder = FileReplicationPlugin.newBuilder()
                .setServerId(self.getId())
                .setProperties(properties)
                .setParameters(parameters)
                .setSecrets(ClusterSecrets.of("test", new byte[32]));
        try (FileReplicationPlugin plugin = (shipsSnapshots ? builder.shipSnapshots() : builder).build();
                RaftServer server = RaftServer.newBuilder()
                        .setServerId(self.getId())
                        .setProperties(properties)
                        .setParameters(parameters)
                        .setStateMachineRegistry(plugin.registry())
                        .build()) {
            server.start();
            plugin.start(server);
            for (RaftGroupId group : groups) {
                plugin.addGroup(GroupSettings.of(group, directory.resolve(group.toString()))
                        .withEvents(new FileEvents() {}));
                server.groupManagement(GroupManagementRequest.newAdd(
                        ClientId.randomId(),
                        self.getId(),
                        CallId.getAndIncrement(),
                        RaftGroup.valueOf(group, self),
                        true));
            }
            Path source = Files.writeString(directory.resolve("source"), "content");
            for (RaftGroupId group : groups) {
                plugin.group(group).files().put(FilePath.of("file"), source, Attributes.NONE);
                plugin.group(group).files().awaitCurrent().get();
            }
            await().atMost(TIMEOUT)
                    .until(() -> groups.stream()
                            .allMatch(group ->
                                    plugin.group(group).parts().stateMachine().snapshotIndex() >= 0));

            await().atMost(TIMEOUT)
                    .pollInterval(Duration.ofMillis(500))
                    .untilAsserted(() -> assertThat(ourThreads())
                            .noneMatch(this::namesAGroup)
                            .isNotEmpty()
                            .hasSizeLessThanOrEqualTo(MAX_THREADS));
        }
        await().atMost(TIMEOUT).untilAsserted(() -> assertThat(ourThreads()).isEmpty());
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void moreGroupsNeedNoMoreConnections() throws Exception {
        EmbeddedMember near = EmbeddedMember.of("n1", directory);
        EmbeddedMember far = EmbeddedMember.of("n2", directory);
        Path source = Files.writeString(directory.resolve("source"), "content");
        try (FileReplicationServer first = near.builder().build();
                FileReplicationServer second = far.builder().build()) {
            first.start();
            second.start();
            List<RaftGroupId> some = groups.subList(0, 4);
            for (RaftGroupId id : some) {
                RaftGroup group = RaftGroup.valueOf(id, near.peer(), far.peer());
                for (RaftServer server : List.of(first.server(), second.server())) {
                    server.groupManagement(
                            GroupManagementRequest.newAdd(ClientId.randomId(), server.getId(), 0, group, false));
                }
            }
            await().atMost(TIMEOUT)
                    .until(() -> some.stream()
                            .allMatch(id -> first.group(id).fullyCaughtUp()
                                    && second.group(id).fullyCaughtUp()));
            for (RaftGroupId id : some) {
                first.files(id).put(FilePath.of("file"), source, Attributes.NONE);
            }

            // A probe of the port may be open too.
            assertThat(connectionsTo(far.peer().getDataStreamAddress())).isLessThanOrEqualTo(2);
            // Ratis has one for entries and one for heartbeats.
            await().atMost(TIMEOUT)
                    .untilAsserted(() ->
                            assertThat(connectionsTo(far.peer().getAddress())).isBetween(1L, 3L));
        }
    }

    @Test
    void aRestartOpensFewerConnectionsThanItHasGroupsAndTheGroupsShareTheirProbes() throws Exception {
        List<EmbeddedMember> members = List.of(EmbeddedMember.of("n1", directory), EmbeddedMember.of("n2", directory));
        RaftPeer[] peers = members.stream().map(EmbeddedMember::peer).toArray(RaftPeer[]::new);
        try (FileReplicationServer first = members.get(0).builder().build();
                FileReplicationServer second = members.get(1).builder().build()) {
            first.start();
            second.start();
            for (RaftGroupId id : groups) {
                for (RaftServer server : List.of(first.server(), second.server())) {
                    server.groupManagement(GroupManagementRequest.newAdd(
                            ClientId.randomId(), server.getId(), 0, RaftGroup.valueOf(id, peers), false));
                }
            }
            awaitCaughtUp(first, second);
        }

        Arrivals arrivals = new Arrivals();
        try (FileReplicationServer first = members.get(0).builder().build();
                FileReplicationServer second = members.get(1)
                        .builder()
                        .setParameters(arrivals.parameters())
                        .build()) {
            second.start();
            first.start();
            awaitCaughtUp(first, second);

            // Ratis needs two and the plugin one. A busy machine replaces some after timeouts.
            assertThat(arrivals.connections).hasValueLessThan(GROUPS);
            await().atMost(TIMEOUT).until(arrivals::hadOnlyPollsForSomeRounds);
        }
    }

    private void awaitCaughtUp(FileReplicationServer first, FileReplicationServer second) {
        await().atMost(TIMEOUT)
                .until(() -> groups.stream()
                        .allMatch(id -> first.group(id).fullyCaughtUp()
                                && second.group(id).fullyCaughtUp()));
    }

    /** Counts the connections and requests that arrive at a Raft port. */
    private static final class Arrivals extends ServerTransportFilter implements ServerInterceptor {
        final AtomicInteger connections = new AtomicInteger();
        private final AtomicInteger pollsSinceRequestOfGroup = new AtomicInteger();

        Parameters parameters() {
            Parameters parameters = new Parameters();
            GrpcConfigKeys.Server.setServicesCustomizer(
                    parameters,
                    (builder, types) -> builder.addTransportFilter(this).intercept(this));
            return parameters;
        }

        boolean hadOnlyPollsForSomeRounds() {
            return pollsSinceRequestOfGroup.get() >= 3;
        }

        @Override
        public org.apache.ratis.thirdparty.io.grpc.Attributes transportReady(
                org.apache.ratis.thirdparty.io.grpc.Attributes connection) {
            connections.incrementAndGet();
            return connection;
        }

        @Override
        public <Q, R> ServerCall.Listener<Q> interceptCall(
                ServerCall<Q, R> call, Metadata headers, ServerCallHandler<Q, R> next) {
            return new SimpleForwardingServerCallListener<>(next.startCall(call, headers)) {
                @Override
                public void onMessage(Q request) {
                    if (request instanceof PollProto) {
                        pollsSinceRequestOfGroup.incrementAndGet();
                    } else if (request instanceof RaftClientRequestProto) {
                        pollsSinceRequestOfGroup.set(0);
                    }
                    super.onMessage(request);
                }
            };
        }
    }

    /** Counts the established connections, which have the state 01. */
    private static long connectionsTo(String address) throws IOException {
        String remote = ":%04X 01 ".formatted(NetUtils.createSocketAddr(address).getPort());
        long count = 0;
        for (Path table : List.of(Path.of("/proc/net/tcp"), Path.of("/proc/net/tcp6"))) {
            if (Files.exists(table)) {
                count += Files.readAllLines(table).stream()
                        .filter(line -> line.contains(remote))
                        .distinct()
                        .count();
            }
        }
        return count;
    }

    /** Omits Ratis's threads, whose names have other patterns, such as {@code <node>@<group>-StateMachineUpdater}. */
    private List<String> ourThreads() {
        return Thread.getAllStackTraces().keySet().stream()
                .map(Thread::getName)
                .filter(name ->
                        namesAGroup(name) || name.matches(self.getId() + "-(.*-)?(timer|worker-\\d+|answer-\\d+)"))
                .toList();
    }

    private boolean namesAGroup(String thread) {
        return groups.stream()
                .anyMatch(group -> thread.startsWith(self.getId() + "-" + group)
                        || thread.equals("manifest-snapshot-" + RaftIds.groupId(group)));
    }

    private RaftProperties properties() {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(directory.resolve("raft").toFile()));
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
        RaftServerConfigKeys.Log.setPreallocatedSize(properties, SizeInBytes.valueOf("64KB"));
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true);
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, 4);
        GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
        NettyConfigKeys.DataStream.setHost(properties, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(properties, raftPort);
        NettyConfigKeys.DataStream.setPort(properties, streamPort);
        return properties;
    }
}
