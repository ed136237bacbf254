package io.filereplication.hosts;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.cluster.Member;
import io.filereplication.cluster.TestCertificates;
import io.filereplication.cluster.TestCluster;
import io.filereplication.hosts.Profile.Habit;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.api.DataStreamOutput;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.io.StandardWriteOption;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RoutingTable;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionTimeoutException;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * The builder works with the settings and habits of real programs. {@code -Dhosts=all} runs every {@link Profile} with
 * and without {@code shipSnapshots()}, and {@code -Dhosts=ALLUXIO,IOTDB} runs only these.
 */
@Tag("long")
class HostsIT {
    private static final Duration TIMEOUT = Duration.ofMinutes(3);
    private static final String NETTY = ".*_NETTY";
    private static final int STREAMED_BYTES = 100_000;

    @TempDir
    Path directory;

    /** The running members. */
    private final List<Host> hosts = new ArrayList<>();
    /** Each file contains its path. */
    private final List<String> paths = new ArrayList<>();

    private Profile profile;
    private Member.Kind<Host> kind;
    private TestCluster cluster;

    static Stream<Arguments> matrix() {
        String chosen = System.getProperty("hosts");
        if (chosen == null) {
            // A member catches up from a snapshot that we ship, from the log, and from a snapshot that Ratis sends.
            return Stream.of(Profile.OZONE_MANAGER, Profile.OZONE_SCM, Profile.IOTDB)
                    .map(each -> Arguments.of(each, false));
        }
        Stream<Profile> profiles = chosen.equals("all")
                ? Stream.of(Profile.values()).filter(each -> !each.name().matches(NETTY))
                : Stream.of(chosen.split(",", -1)).map(Profile::valueOf);
        return profiles.flatMap(each -> Stream.of(Arguments.of(each, false), Arguments.of(each, true)));
    }

    @ParameterizedTest(name = "{0}, shipSnapshots {1}")
    @MethodSource("matrix")
    void filesSurvivePurgesAReplacementAndRestarts(Profile program, boolean shipsSnapshots) throws Exception {
        create(program, shipsSnapshots);
        startThree();
        assertEverythingWorks("the first start");
        assertFollowersDoNotWaitForHeartbeats();
        if (profile.has(Habit.STREAMS)) {
            streamDuringPuts();
        }

        stopOneDuringPuts();
        assertEverythingWorks("a member was down");

        replaceOneAfterAPurge();
        assertEverythingWorks("a replacement");

        TestCluster.together(hosts, Host::stop);
        TestCluster.together(hosts, this::restart);
        assertEverythingWorks("a restart of all");

        if (profile.has(Habit.ERASES_STORAGE)) {
            // Both leaders stay, so they remember the entries that this member loses.
            List<Member> leaders = List.of(cluster.leader(), fileLeader());
            Host erased = hosts.stream()
                    .filter(host -> !leaders.contains(host))
                    .findFirst()
                    .orElseThrow();
            erased.stop();
            TestCluster.wipe(erased.raftDirectory());
            restart(erased);
            assertEverythingWorks("a member has erased its storage");
        }
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.MATCH_ALL, names = NETTY)
    void nettyRpcIsRejected(Profile program) throws Exception {
        create(program, false);

        assertThatIllegalArgumentException().isThrownBy(this::startThree).withMessageContaining("raft.rpc.type");
    }

    private void create(Profile program, boolean shipsSnapshots) throws Exception {
        GrpcTlsConfig tls = GrpcConfigKeys.TLS.conf(new TestCertificates("host").mutualTls("host"));
        profile = program;
        kind = (peer, home, properties) -> new Host(peer, home, program, shipsSnapshots, tls);
        cluster = new TestCluster(directory, 0, program.properties(), kind);
    }

    @AfterEach
    void closeCluster() {
        cluster.close();
    }

    private void startThree() throws Exception {
        hosts.add(cluster.add(kind));
        if (profile.has(Habit.STARTS_ALONE)) {
            Host first = hosts.get(0);
            first.start(group());
            cluster.leader();
            first.stop();
            restart(first);
            join();
            join();
        } else {
            hosts.addAll(List.of(cluster.add(kind), cluster.add(kind)));
            for (Host host : hosts) {
                host.start(group());
            }
        }
    }

    /** A busy machine only delays this check, whereas a follower that waits for heartbeats never passes it. */
    private void assertFollowersDoNotWaitForHeartbeats() {
        Duration heartbeat = Duration.ofMillis(
                RaftServerConfigKeys.Rpc.timeoutMin(cluster.properties).toLong(TimeUnit.MILLISECONDS) / 2);
        await("a follower's puts are almost as fast as the leader's", () -> {
            Duration onLeader = put(fileLeader(), 3);
            assertThat(put(fileFollower(), 3)).isLessThan(onLeader.plus(heartbeat));
        });
    }

    /** The program's stream passes through all members, at the port from which they fetch the files. */
    private void streamDuringPuts() throws Exception {
        Host primary = hosts.get(0);
        RoutingTable route = RoutingTable.newBuilder()
                .addSuccessor(primary.peer().getId(), hosts.get(1).peer().getId())
                .addSuccessor(hosts.get(1).peer().getId(), hosts.get(2).peer().getId())
                .build();
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(group())
                .setPrimaryDataStreamServer(primary.peer())
                .setProperties(primary.serverProperties())
                .build()) {
            DataStreamOutput out = client.getDataStreamApi().stream(UTF_8.encode("header"), route);
            for (Host host : hosts) {
                var written = out.writeAsync(ByteBuffer.allocate(STREAMED_BYTES), StandardWriteOption.FLUSH);
                put(host, 1);
                assertThat(written.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS).isSuccess())
                        .isTrue();
            }
            assertThat(out.closeAsync()
                            .get(TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                            .isSuccess())
                    .isTrue();
        }
        assertThat(hosts)
                .extracting(host -> host.stateMachine().streamedBytes())
                .containsOnly(3L * STREAMED_BYTES);
    }

    private void stopOneDuringPuts() throws Exception {
        Host down = fileFollower();
        down.stop();
        hosts.remove(down);
        long firstMissed = fileLeader().fileDivision().getRaftLog().getNextIndex();
        put(fileLeader(), 80);
        if (RaftServerConfigKeys.Log.purgeUptoSnapshotIndex(cluster.properties)) {
            awaitPurgeOf(firstMissed);
        }
        hosts.add(down);
        restart(down);
    }

    private void replaceOneAfterAPurge() throws Exception {
        put(fileLeader(), 40);
        awaitPurgeOf(1);
        Host old = hosts.get(0);
        join();
        hosts.remove(old);
        configure();
        old.fileGroup().awaitRemoved(old.peer().getId(), TIMEOUT);
        if (profile.has(Habit.MANAGES_GROUPS)) {
            old.removeGroup();
        }
        old.stop();
    }

    private void awaitPurgeOf(long index) {
        await("all members have purged entry " + index, () -> {
            put(fileLeader(), 1);
            for (Host host : hosts) {
                assertThat(host.fileDivision().getRaftLog().getStartIndex()).isGreaterThan(index);
            }
        });
    }

    private RaftGroup group() {
        return RaftGroup.valueOf(cluster.id(), hosts.stream().map(Host::peer).toList());
    }

    private void restart(Host host) throws IOException {
        host.start(profile.has(Habit.STARTS_ALONE) ? RaftGroup.valueOf(cluster.id()) : group());
    }

    private void join() throws IOException {
        Host added = cluster.add(kind);
        added.start(RaftGroup.valueOf(cluster.id()));
        hosts.add(added);
        configure();
    }

    /** Changes only the program's own group. */
    private void configure() {
        await("the program's group has the members " + hosts, () -> {
            RaftServer leader = cluster.leader().server();
            SetConfigurationRequest change = new SetConfigurationRequest(
                    ClientId.randomId(), leader.getId(), cluster.id(), 1, List.copyOf(group().getPeers()));
            assertThat(leader.setConfigurationAsync(change))
                    .succeedsWithin(TIMEOUT)
                    .matches(RaftClientReply::isSuccess);
        });
    }

    private void assertEverythingWorks(String after) throws Exception {
        assertFilesWork(after);
        await("the program's own write succeeds after " + after, () -> {
            RaftServer leader = cluster.leader().server();
            RaftClientRequest write = RaftClientRequest.newBuilder()
                    .setClientId(ClientId.randomId())
                    .setServerId(leader.getId())
                    .setGroupId(cluster.id())
                    .setMessage(Message.valueOf(after))
                    .setType(RaftClientRequest.writeRequestType())
                    .build();
            assertThat(leader.submitClientRequestAsync(write))
                    .succeedsWithin(TIMEOUT)
                    .matches(RaftClientReply::isSuccess);
        });
        for (Host host : hosts) {
            host.assertListsOnlyItsGroup();
        }
    }

    private void assertFilesWork(String after) throws Exception {
        await("all members are ready after " + after, () -> {
            for (Host host : hosts) {
                assertThat(host.fileGroup().fullyCaughtUp()).as(host.id()).isTrue();
                assertThat(host.fileDivision().getRaftConf().getAllPeers()).hasSameElementsAs(group().getPeers());
            }
        });
        for (Host host : hosts) {
            put(host, 1);
        }
        for (Host host : hosts) {
            await(host + " has all files and no problem after " + after, () -> {
                assertThat(host.fileGroup().members().here().problems()).isEmpty();
                assertThat(host.fileGroup().files().list("", null, paths.size() + 1))
                        .hasSameSizeAs(paths);
                paths.forEach(
                        path -> assertThat(host.storageRoot().resolve(path)).hasBinaryContent(path.getBytes(UTF_8)));
            });
        }
    }

    /** Puts new files one after another, and returns the time that they took. */
    private Duration put(Host host, int count) throws Exception {
        long startNanos = System.nanoTime();
        for (int i = 0; i < count; i++) {
            String path = paths.size() + "-from-" + host;
            host.fileGroup()
                    .files()
                    .put(
                            FilePath.of(path),
                            Channels.newChannel(new ByteArrayInputStream(path.getBytes(UTF_8))),
                            Attributes.NONE);
            paths.add(path);
        }
        return Duration.ofNanos(System.nanoTime() - startNanos);
    }

    private Host fileLeader() {
        List<Host> leaders = new ArrayList<>();
        await("the files have a leader", () -> {
            for (Host host : hosts) {
                if (host.fileDivision().getInfo().isLeaderReady()) {
                    leaders.add(host);
                }
            }
            assertThat(leaders).isNotEmpty();
        });
        return leaders.get(0);
    }

    private Host fileFollower() {
        return hosts.get((hosts.indexOf(fileLeader()) + 1) % hosts.size());
    }

    private void await(String what, ThrowingRunnable assertion) {
        try {
            Awaitility.await(what)
                    .atMost(TIMEOUT)
                    .pollDelay(Duration.ZERO)
                    .pollInterval(Duration.ofMillis(200))
                    .pollInSameThread()
                    .dontCatchUncaughtExceptions()
                    .untilAsserted(assertion);
        } catch (ConditionTimeoutException e) {
            throw new AssertionError(e.getMessage() + "\n" + cluster.describe(), e);
        }
    }
}
