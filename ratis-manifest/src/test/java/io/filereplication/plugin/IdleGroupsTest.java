package io.filereplication.plugin;

import static io.filereplication.plugin.EmbeddedMember.peersOf;
import static io.filereplication.plugin.LocalCluster.addGroup;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.ids.RaftIds;
import io.filereplication.status.proto.StatusProtocol.PollProto;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.proto.RaftProtos.RaftClientRequestProto;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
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
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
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

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final Path directory = cluster.directory();
    private final EmbeddedMember self = cluster.member("idle" + FreePorts.next());
    private final EmbeddedMember near = cluster.member("n1");
    private final EmbeddedMember far = cluster.member("n2");
    private final List<RaftGroupId> groups =
            Stream.generate(RaftGroupId::randomId).limit(GROUPS).toList();

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void groupsThatWereUsedKeepNoThreadOfTheirOwn(boolean shipsSnapshots) throws Exception {
        RaftProperties properties = properties();
        Parameters parameters = new Parameters();
        FileReplicationPlugin.Builder builder = self.pluginBuilder(properties, parameters);
        try (FileReplicationPlugin plugin = (shipsSnapshots ? builder.shipSnapshots() : builder).build();
                RaftServer server = cluster.start(self.ratisBuilder(properties, parameters, plugin.registry()))) {
            plugin.start(server);
            for (RaftGroupId group : groups) {
                plugin.addGroup(GroupSettings.of(group, directory.resolve(group.toString()))
                        .withEvents(new FileEvents() {}));
                addGroup(server, RaftGroup.valueOf(group, self.peer()), true);
            }
            Path source = cluster.source("content");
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
        List<RaftGroupId> some = groups.subList(0, 4);
        startWith(some);
        for (RaftGroupId id : some) {
            cluster.server(near).files(id).put(FilePath.of("file"), cluster.source("content"), Attributes.NONE);
        }

        // A probe of the port may be open too.
        assertThat(connectionsTo(far.peer().getDataStreamAddress())).isLessThanOrEqualTo(2);
        // Ratis has one for entries and one for heartbeats.
        await().atMost(TIMEOUT)
                .untilAsserted(
                        () -> assertThat(connectionsTo(far.peer().getAddress())).isBetween(1L, 3L));
    }

    @Test
    void aRestartOpensFewerConnectionsThanItHasGroupsAndTheGroupsShareTheirProbes() throws Exception {
        startWith(groups);
        cluster.stop(far, near);

        Arrivals arrivals = new Arrivals();
        FileReplicationServer first = cluster.build(near.builder());
        cluster.start(far.builder().setParameters(arrivals.parameters()));
        first.start();
        awaitCaughtUp(groups);

        // Ratis needs two and the plugin one. A busy machine replaces some after timeouts.
        assertThat(arrivals.connections).hasValueLessThan(GROUPS);
        await().atMost(TIMEOUT).until(arrivals::hadOnlyPollsForSomeRounds);
    }

    private void startWith(List<RaftGroupId> ids) throws IOException {
        List<FileReplicationServer> servers = List.of(cluster.start(near.builder()), cluster.start(far.builder()));
        for (RaftGroupId id : ids) {
            for (FileReplicationServer each : servers) {
                addGroup(each.server(), RaftGroup.valueOf(id, peersOf(near, far)), false);
            }
        }
        awaitCaughtUp(ids);
    }

    private void awaitCaughtUp(List<RaftGroupId> ids) {
        await().atMost(TIMEOUT)
                .until(() -> ids.stream()
                        .allMatch(id -> cluster.server(near).group(id).fullyCaughtUp()
                                && cluster.server(far).group(id).fullyCaughtUp()));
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
                .filter(name -> namesAGroup(name) || name.matches(self.id() + "-(.*-)?(timer|worker-\\d+|answer-\\d+)"))
                .toList();
    }

    private boolean namesAGroup(String thread) {
        return groups.stream()
                .anyMatch(group -> thread.startsWith(self.id() + "-" + group)
                        || thread.equals("manifest-snapshot-" + RaftIds.groupId(group)));
    }

    private RaftProperties properties() {
        RaftProperties properties = self.prepareForPlugin(self.plainProperties());
        RaftServerConfigKeys.Log.setPreallocatedSize(properties, SizeInBytes.valueOf("64KB"));
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true);
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(properties, 4);
        return properties;
    }
}
