package io.filereplication.snapshots;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.metrics.GrpcServerMetrics;
import org.apache.ratis.metrics.MetricRegistries;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.NetUtils;
import org.apache.ratis.util.TimeDuration;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Ratis's own examples, which have no {@code pause()} and cannot install a snapshot on Ratis alone. */
@Timeout(value = 300, unit = TimeUnit.SECONDS)
class RatisExamplesIT {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private final RaftGroupId id = RaftGroupId.randomId();
    private final List<Member> running = new ArrayList<>();
    private int written;

    @TempDir
    Path directory;

    /** A server that is set up like those of the examples, with {@code setStateMachine}. */
    record Member(RaftPeer peer, RaftGroupId id, RaftServer server, FileReplicationPlugin plugin) {
        static Member start(RatisExample example, Path directory, RaftPeer peer, RaftGroup group, OptionalLong limit)
                throws Exception {
            RaftProperties properties = SnapshotCluster.properties();
            Parameters parameters = new Parameters();
            RaftServerConfigKeys.setStorageDir(
                    properties,
                    List.of(directory.resolve(peer.getId().toString()).toFile()));
            RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
            GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
            GrpcConfigKeys.Server.setPort(
                    properties, NetUtils.createSocketAddr(peer.getAddress()).getPort());
            NettyConfigKeys.DataStream.setHost(properties, "127.0.0.1");
            NettyConfigKeys.DataStream.setPort(
                    properties,
                    NetUtils.createSocketAddr(peer.getDataStreamAddress()).getPort());
            FileReplicationPlugin plugin = FileReplicationPlugin.newBuilder()
                    .setServerId(peer.getId())
                    .setProperties(properties)
                    .setParameters(parameters)
                    .setSecrets(ClusterSecrets.of("test", new byte[32]))
                    .shipSnapshots()
                    .build();
            plugin.limitIncoming(limit, OptionalLong.empty());
            RaftServer server = RaftServer.newBuilder()
                    .setServerId(peer.getId())
                    .setGroup(group)
                    .setProperties(properties)
                    .setParameters(parameters)
                    .setStateMachine(plugin.wrap(group.getGroupId(), example.create()))
                    .setOption(RaftStorage.StartupOption.RECOVER)
                    .build();
            server.start();
            plugin.start(server);
            return new Member(peer, group.getGroupId(), server, plugin);
        }

        RaftServer.Division division() throws IOException {
            return server.getDivision(id);
        }

        StateMachine own() throws IOException {
            return FileReplicationPlugin.unwrap(division().getStateMachine());
        }

        /** RATIS-2719: the server may never close. */
        CompletableFuture<Void> stop() {
            return CompletableFuture.runAsync(
                            () -> {
                                try (plugin) {
                                    server.close();
                                } catch (IOException e) {
                                    throw new IllegalStateException(e);
                                }
                            },
                            task -> new Thread(task).start())
                    .orTimeout(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        }
    }

    /** A member that receives so slowly that even a counter takes a second. Prints a line when it has chosen a snapshot. */
    public static final class SlowMember {
        private static final long BYTES_PER_SECOND = 100;

        private SlowMember() {}

        public static void main(String[] args) throws Exception {
            RaftGroupId id = RaftGroupId.valueOf(UUID.fromString(args[2]));
            List<RaftPeer> peers = Stream.of(args)
                    .skip(3)
                    .map(peer -> peer.split(",", -1))
                    .map(parts -> RaftPeer.newBuilder()
                            .setId(parts[0])
                            .setAddress(parts[1])
                            .setDataStreamAddress(parts[2])
                            .build())
                    .toList();
            try {
                Member member = Member.start(
                        RatisExample.valueOf(args[0]),
                        Path.of(args[1]),
                        peers.get(0),
                        RaftGroup.valueOf(id, peers),
                        OptionalLong.of(BYTES_PER_SECOND));
                SnapshotInfo before = member.own().getLatestSnapshot();
                // On an overloaded machine, the download may be over before this thread looks.
                await(
                        "the download begins",
                        () -> !Objects.equals(member.own().getLatestSnapshot(), before)
                                || member.plugin()
                                        .snapshotDownload(id)
                                        .filter(download -> download.snapshot() != null)
                                        .isPresent());
                member.plugin().limitIncoming(OptionalLong.of(1), OptionalLong.empty());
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
        running.stream().map(Member::stop).toList().forEach(CompletableFuture::join);
    }

    @ParameterizedTest
    @EnumSource
    void aReturningMemberThatIsKilledAndANewMemberGetTheState(RatisExample example) throws Exception {
        List<RaftPeer> peers = new ArrayList<>(
                Stream.of("n1", "n2", "n3").map(SnapshotMember::newPeer).toList());
        RaftGroup group = RaftGroup.valueOf(id, peers);
        for (RaftPeer peer : peers) {
            start(example, peer, group);
        }
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(SnapshotCluster.properties())
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(
                        600, TimeDuration.valueOf(100, TimeUnit.MILLISECONDS)))
                .build()) {
            writeUntilPurged(example, client, 0);
            Member away = running.stream()
                    .filter(member -> !member.peer().getId().equals(client.getLeaderId()))
                    .findFirst()
                    .orElseThrow();
            running.remove(away);
            away.stop().join();
            writeUntilPurged(
                    example,
                    client,
                    running.get(0).division().getRaftLog().getNextIndex() + SnapshotCluster.SNAPSHOT_EVERY);

            killDuringDownload(example, away.peer());
            start(example, away.peer(), group);
            assertAllHaveTheState(example);

            peers.add(SnapshotMember.newPeer("n4"));
            start(example, peers.get(3), RaftGroup.valueOf(id));
            assertThat(client.admin().setConfiguration(peers).isSuccess()).isTrue();
            write(example, client);
            assertAllHaveTheState(example);
            assertThat(ratisInstallCount()).isPositive();
        }
    }

    private void start(RatisExample example, RaftPeer peer, RaftGroup group) throws Exception {
        running.add(Member.start(example, directory, peer, group, OptionalLong.empty()));
    }

    private void write(RatisExample example, RaftClient client) throws Exception {
        assertThat(client.io().send(example.write(++written)).isSuccess()).isTrue();
    }

    private void writeUntilPurged(RatisExample example, RaftClient client, long index) throws Exception {
        for (Member member : running) {
            await("the log is purged", () -> {
                for (int i = 0; i < 10; i++) {
                    write(example, client);
                }
                return member.division().getRaftLog().getStartIndex() > index + 1;
            });
        }
    }

    private void killDuringDownload(RatisExample example, RaftPeer peer) throws Exception {
        List<String> command = MemberProcess.javaWithoutArchive();
        command.addAll(List.of(
                SlowMember.class.getName(),
                example.name(),
                directory.toString(),
                id.getUuid().toString(),
                MemberProcess.format(peer)));
        running.forEach(member -> command.add(MemberProcess.format(member.peer())));
        Process process = new ProcessBuilder(command)
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        try {
            assertThat(process.inputReader().readLine()).isEqualTo("downloading");
        } finally {
            process.destroyForcibly().waitFor();
        }
    }

    private void assertAllHaveTheState(RatisExample example) {
        for (Member member : running) {
            await(member.peer().getId() + " has the state", () -> example.hasAll(member.own(), written));
        }
    }

    /** Ratis's own metric, which exists on the leader. */
    private long ratisInstallCount() {
        return MetricRegistries.global().getMetricRegistries().stream()
                .filter(registry -> registry.getMetricRegistryInfo().getPrefix().endsWith(id.toString())
                        && registry.getMetricRegistryInfo().getApplicationName().equals("ratis_grpc"))
                .mapToLong(registry -> registry.counter(GrpcServerMetrics.RATIS_GRPC_INSTALL_SNAPSHOT_COUNT)
                        .getCount())
                .sum();
    }
}
