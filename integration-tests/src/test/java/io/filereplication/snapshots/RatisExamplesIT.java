package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Jvm;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCluster;
import io.filereplication.plugin.FileReplicationPlugin;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.metrics.GrpcServerMetrics;
import org.apache.ratis.metrics.MetricRegistries;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Ratis's own examples, which have no {@code pause()} and cannot install a snapshot on Ratis alone. */
@Timeout(value = 300, unit = TimeUnit.SECONDS)
@Tag("long")
class RatisExamplesIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private TestCluster cluster;
    private int written;

    @TempDir
    Path directory;

    /** A server that is set up like those of the examples, with {@code setStateMachine}. */
    static final class Server extends Member {
        private final RatisExample example;
        private final OptionalLong limit;
        private FileReplicationPlugin plugin;
        private RaftGroupId id;

        Server(RatisExample example, OptionalLong limit, RaftPeer peer, Path directory, RaftProperties properties) {
            super(peer, directory, properties);
            this.example = example;
            this.limit = limit;
        }

        @Override
        public void start(RaftGroup group) throws IOException {
            id = group.getGroupId();
            RaftProperties own = serverProperties();
            Parameters parameters = new Parameters();
            RaftConfigKeys.DataStream.setType(own, SupportedDataStreamType.NETTY);
            StateMachine wrapped;
            try {
                plugin = FileReplicationPlugin.newBuilder()
                        .setServerId(peer().getId())
                        .setProperties(own)
                        .setParameters(parameters)
                        .setSecrets(TestCluster.secrets())
                        .shipSnapshots()
                        .build();
                wrapped = plugin.wrap(id, example.create());
            } catch (Exception e) {
                throw new IOException(e);
            }
            plugin.limitIncoming(limit, OptionalLong.empty());
            plugin.start(serve(
                    RaftServer.newBuilder()
                            .setGroup(group)
                            .setProperties(own)
                            .setParameters(parameters)
                            .setStateMachine(wrapped),
                    plugin));
        }

        StateMachine own() {
            return FileReplicationPlugin.unwrap(division(id).getStateMachine());
        }
    }

    /**
     * A member that receives so slowly that even a counter takes a second. Prints a line when it has chosen a snapshot.
     */
    public static final class SlowMember {
        private static final long BYTES_PER_SECOND = 100;

        private SlowMember() {}

        public static void main(String[] args) throws Exception {
            RaftGroupId id = RaftGroupId.valueOf(UUID.fromString(args[2]));
            List<RaftPeer> peers =
                    Stream.of(args).skip(3).map(MemberProcess::parse).toList();
            try {
                Server member = new Server(
                        RatisExample.valueOf(args[0]),
                        OptionalLong.of(BYTES_PER_SECOND),
                        peers.get(0),
                        Path.of(args[1]),
                        SnapshotCluster.settings());
                member.start(RaftGroup.valueOf(id, peers));
                SnapshotInfo before = member.own().getLatestSnapshot();
                // On an overloaded machine, the download may be over before this thread looks.
                await(
                        "the download begins",
                        () -> !Objects.equals(member.own().getLatestSnapshot(), before)
                                || member.plugin
                                        .snapshotDownload(id)
                                        .filter(download -> download.snapshot() != null)
                                        .isPresent());
                member.plugin.limitIncoming(OptionalLong.of(1), OptionalLong.empty());
                System.out.println("downloading");
                while (System.in.read() >= 0) {}
            } catch (Exception e) {
                System.out.println(e);
            } finally {
                Runtime.getRuntime().halt(1);
            }
        }
    }

    private static void await(String what, Callable<Boolean> condition) {
        Awaitility.await(what)
                .atMost(TIMEOUT)
                .pollInterval(Duration.ofMillis(20))
                .pollInSameThread()
                .ignoreException(IllegalStateException.class) // The arithmetic example throws for a missing variable.
                .until(condition);
    }

    @AfterEach
    void stop() {
        cluster.close();
    }

    @ParameterizedTest
    @EnumSource
    void aReturningMemberThatIsKilledAndANewMemberGetTheState(RatisExample example) throws Exception {
        Member.Kind<Server> kind =
                (peer, home, properties) -> new Server(example, OptionalLong.empty(), peer, home, properties);
        cluster = new TestCluster(directory, 3, SnapshotCluster.settings(), kind);
        cluster.start();
        try (RaftClient client = cluster.client()) {
            writeUntilPurged(example, client, 0);
            Member away = cluster.followers().get(0);
            away.stop();
            writeUntilPurged(
                    example, client, cluster.leader().logEnd(cluster.id()) + 1 + SnapshotCluster.SNAPSHOT_EVERY);

            killDuringDownload(example, away);
            away.start(cluster.group());
            assertAllHaveTheState(example);

            cluster.add(kind).start(RaftGroup.valueOf(cluster.id()));
            cluster.setMembers(cluster.members(), List.of());
            write(example, client);
            assertAllHaveTheState(example);
            assertThat(ratisInstallCount()).isPositive();
        }
    }

    private void write(RatisExample example, RaftClient client) throws Exception {
        assertThat(client.io().send(example.write(++written)).isSuccess()).isTrue();
    }

    private void writeUntilPurged(RatisExample example, RaftClient client, long index) throws Exception {
        for (Member member : cluster.running()) {
            await("the log is purged", () -> {
                for (int i = 0; i < 10; i++) {
                    write(example, client);
                }
                return member.logStart(cluster.id()) > index + 1;
            });
        }
    }

    private void killDuringDownload(RatisExample example, Member away) throws Exception {
        List<String> command = Jvm.command(
                "-Xmx300m",
                "-XX:+DisplayVMOutputToStderr",
                "-Xlog:disable",
                SlowMember.class.getName(),
                example.name(),
                away.directory().toString(),
                cluster.id().getUuid().toString(),
                MemberProcess.format(away.peer()));
        cluster.running().forEach(member -> command.add(MemberProcess.format(member.peer())));
        Process process = away.fork(new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT));
        assertThat(process.inputReader().readLine()).isEqualTo("downloading");
        away.kill();
    }

    private void assertAllHaveTheState(RatisExample example) {
        for (Member member : cluster.running()) {
            await(member.peer().getId() + " has the state", () -> example.hasAll(((Server) member).own(), written));
        }
    }

    /** Ratis's own metric, which exists on the leader. */
    private long ratisInstallCount() {
        return MetricRegistries.global().getMetricRegistries().stream()
                .filter(registry -> registry.getMetricRegistryInfo()
                                .getPrefix()
                                .endsWith(cluster.id().toString())
                        && registry.getMetricRegistryInfo().getApplicationName().equals("ratis_grpc"))
                .mapToLong(registry -> registry.counter(GrpcServerMetrics.RATIS_GRPC_INSTALL_SNAPSHOT_COUNT)
                        .getCount())
                .sum();
    }
}
