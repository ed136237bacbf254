package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import io.filereplication.Checkpoints;
import io.filereplication.SnapshotId;
import io.filereplication.testing.PrometheusParser;
import io.filereplication.wire.ClusterSecrets;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.metrics.MetricRegistries;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.SizeInBytes;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Calls of {@code openSnapshots} that cannot work, on a server that is not started. */
class OpenSnapshotsTest {
    private static final RaftPeerId SELF = RaftPeerId.valueOf("n1");

    private final RaftGroupId group = RaftGroupId.randomId();
    private final Database database = new Database();
    private FileReplicationPlugin plugin;
    private RaftServer server;
    private RaftStorage storage;

    @TempDir
    Path directory;

    static class WithoutPause extends BaseStateMachine {
        @Override
        public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
            throw new AssertionError("There is no leader");
        }
    }

    static final class Database extends WithoutPause implements Checkpoints {
        @Override
        public void pause() {
            throw new AssertionError("Nothing is installed");
        }

        @Override
        public SnapshotId write(Path checkpoint) {
            throw new AssertionError("No member orders a checkpoint");
        }

        @Override
        public void install(SnapshotId snapshot, Path checkpoint) {
            throw new AssertionError("No member offers a checkpoint");
        }
    }

    private void build(boolean shipsSnapshots) throws Exception {
        RaftProperties properties = EmbeddedMember.withoutTls();
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(directory.resolve("raft").toFile()));
        FileReplicationPlugin.Builder builder = FileReplicationPlugin.newBuilder()
                .setServerId(SELF)
                .setProperties(properties)
                .setParameters(new Parameters())
                .setSecrets(ClusterSecrets.of("test", new byte[32]));
        plugin = (shipsSnapshots ? builder.shipSnapshots() : builder).build();
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.DISABLED); // It would open a port.
        server = RaftServer.newBuilder()
                .setServerId(SELF)
                .setProperties(properties)
                .setStateMachine(database)
                .build();
        storage = RaftStorage.newBuilder()
                .setDirectory(directory.resolve("group").toFile())
                .setOption(RaftStorage.StartupOption.FORMAT)
                .setStorageFreeSpaceMin(SizeInBytes.ZERO)
                .build();
        storage.initialize();
    }

    private OnDemandSnapshots open() throws IOException {
        return plugin.openSnapshots(server, group, storage, database, database);
    }

    @AfterEach
    void close() throws IOException {
        storage.close();
        server.close();
        plugin.close();
    }

    @Test
    void needsShipSnapshots() throws Exception {
        build(false);

        assertThatIllegalStateException().isThrownBy(this::open).withMessageContaining("call shipSnapshots()");
    }

    @Test
    void rejectsAWrappedStateMachine() throws Exception {
        build(true);
        var _ = plugin.wrap(group, database);

        assertThatIllegalStateException()
                .isThrownBy(this::open)
                .withMessageContaining("give it to the server as it is");
    }

    @Test
    void namesTheMethodThatAStateMachineLacks() throws Exception {
        build(true);

        assertThatIllegalStateException()
                .isThrownBy(() -> plugin.openSnapshots(server, group, storage, new BaseStateMachine(), database))
                .withMessageContaining("override notifyInstallSnapshotFromLeader");
        assertThatIllegalStateException()
                .isThrownBy(() -> plugin.openSnapshots(server, group, storage, new WithoutPause(), database))
                .withMessageContaining("override pause()");
    }

    @Test
    void thePluginClosesSnapshotsThatWereLeftOpen() throws Exception {
        build(true);
        OnDemandSnapshots forgotten = open();
        assertThat(hasMetrics()).isTrue();

        plugin.close();

        assertThat(hasMetrics()).isFalse();
        // A server that is closed after the plugin takes a last snapshot.
        assertThat(forgotten.takeSnapshot(() -> 7L)).isEqualTo(7);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aGroupWithoutFilesHasTheMetricsOfItsSnapshotsUntilItIsClosed(boolean isWrapped) throws Exception {
        build(true);
        StateMachine wrapped = isWrapped ? plugin.wrap(group, new BaseStateMachine()) : null;
        MeterRegistry registry = new SimpleMeterRegistry();
        try (AutoCloseable snapshots = isWrapped ? wrapped : open()) {
            if (isWrapped) {
                wrapped.initialize(server, group, storage);
            }
            new FileReplicationMetrics(plugin).bindTo(registry);

            assertThat(PrometheusParser.parse(plugin.prometheusMetrics()).values())
                    .flatExtracting(family -> family.samples().keySet())
                    .hasSize(5)
                    .contains(new PrometheusParser.Series(
                            "file_replication_snapshot_installations_total",
                            Map.of("node", "n1", "group", group.toString())));
            assertThat(registry.getMeters())
                    .hasSize(5)
                    .allMatch(meter -> group.toString().equals(meter.getId().getTag("group")));
        }
        assertThat(plugin.prometheusMetrics()).doesNotContain(group.toString());
    }

    private boolean hasMetrics() {
        return MetricRegistries.global().getMetricRegistryInfos().stream()
                .anyMatch(info -> info.getPrefix().contains(group.toString()));
    }

    @Test
    void aGroupIsOpenOnlyOnceAtATime() throws Exception {
        build(true);
        OnDemandSnapshots first = open();

        assertThatIllegalStateException().isThrownBy(this::open).withMessageContaining("open already");
        assertThat(first.takeSnapshot(() -> 7L)).isEqualTo(7);

        first.close();
        try (OnDemandSnapshots second = open()) {
            first.close();
            assertThatIllegalStateException().isThrownBy(this::open);
            assertThat(second.takeSnapshot(() -> 9L)).isEqualTo(9);
        }
    }
}
