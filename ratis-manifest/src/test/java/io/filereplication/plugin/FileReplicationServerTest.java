package io.filereplication.plugin;

import static io.filereplication.plugin.LocalCluster.addGroup;
import static io.filereplication.plugin.LocalCluster.deleteGroup;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.disk.Trees;
import io.filereplication.manifest.Manifest;
import io.filereplication.wire.ClusterSecrets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.storage.RaftStorage.StartupOption;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(value = 3, unit = TimeUnit.MINUTES)
@Tag("slow")
class FileReplicationServerTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final Path directory = cluster.directory();

    /** The groups for which the application's registry was called. */
    private final List<RaftGroupId> requested = new CopyOnWriteArrayList<>();

    private final RaftGroupId id = cluster.id();
    private final EmbeddedMember member = cluster.member("n1");
    private final RaftGroup group = cluster.group(member);

    private StateMachine stateMachine(RaftGroupId of) {
        requested.add(of);
        return new BaseStateMachine();
    }

    private void put(FileReplicationServer server, RaftGroupId to, String path) throws Exception {
        server.files(to).put(FilePath.of(path), cluster.source(path), Attributes.NONE);
    }

    private static void awaitEntry(FileReplicationServer server, RaftGroupId of, String path) {
        await().atMost(TIMEOUT).until(() -> server.files(of).get(FilePath.of(path)) != null);
    }

    @Test
    void reportsTheWaitForTheBootstrapAsSoonAsItHasStarted() throws Exception {
        RaftPeer absent = cluster.member("n2").peer();

        FileReplicationServer server = cluster.start(member.builder(RaftGroup.valueOf(id, member.peer(), absent)));

        assertThat(server.group(id).raftProblem().orElseThrow().details().code())
                .isEqualTo(Problem.Code.AWAITING_GROUP);
    }

    @Test
    void reportsTheTimeSinceAMemberRepliedOnlyAfterItsFirstReply() throws Exception {
        EmbeddedMember late = cluster.member("n2");
        RaftGroup both = RaftGroup.valueOf(id, member.peer(), late.peer());
        ReplicatedGroup first = cluster.start(member.builder(both)).group(id);
        assertThat(first.sinceAnswer(NodeId.of("n2"))).isEmpty();
        long startNanos = System.nanoTime();

        cluster.start(late.builder(both));

        Duration since = await().atMost(TIMEOUT)
                .until(() -> first.sinceAnswer(NodeId.of("n2")), Optional::isPresent)
                .orElseThrow();
        assertThat(since).isBetween(Duration.ZERO, Duration.ofNanos(System.nanoTime() - startNanos));
    }

    @Test
    void toStringNamesTheServer() throws Exception {
        try (FileReplicationServer server = member.builder(group).build()) {
            assertThat(server.toString()).contains("n1");
        }
    }

    @Test
    void hasFilesAfterEachStartAndLeavesThePropertiesAlone() throws Exception {
        RaftProperties properties = member.properties();
        FileReplicationServer first =
                cluster.start(member.builder(group).setProperties(properties).setStateMachine(new BaseStateMachine()));
        put(first, id, "a");

        assertThat(properties.get(RaftConfigKeys.DataStream.TYPE_KEY)).isNull();
        assertThat(first.server()
                        .getDataStreamServerRpc()
                        .getInetSocketAddress()
                        .getAddress()
                        .isLoopbackAddress())
                .isTrue();
        first.close();
        assertThatIllegalStateException().isThrownBy(first::start);
        assertThat(member.data().resolve("control.socket")).doesNotExist();

        // Without setGroup, Ratis finds the group on the disk. A server without a socket has no control.properties.
        Files.delete(member.data().resolve("control.properties"));
        FileReplicationServer second = cluster.start(member.builder());
        put(second, id, "b");

        await().atMost(TIMEOUT).until(() -> Files.exists(member.data().resolve("files/b")));
        assertThat(member.data().resolve("files/a")).hasContent("a");
    }

    @Test
    void aGroupThatIsAddedGetsFilesWhichOutliveItsRemoval() throws Exception {
        FileReplicationServer server = cluster.start(member.builder().setStateMachineRegistry(this::stateMachine));
        Path home = member.data().resolve("groups/" + id.getUuid());
        addGroup(server.server(), group, false);
        put(server, id, "a");
        server.files(id).awaitLocal(FilePath.of("a"), TIMEOUT).join();
        assertThat(home.resolve("control.socket")).exists();

        deleteGroup(server.server(), id);

        await().atMost(TIMEOUT).until(() -> Files.notExists(home.resolve("control.socket")));
        assertThat(server.server().getGroupIds()).isEmpty();
        assertThatIllegalArgumentException().isThrownBy(() -> server.files(id));
        assertThat(home.resolve("files/a")).hasContent("a");
        assertThatThrownBy(
                        () -> addGroup(server.server(), RaftGroup.valueOf(GroupBeside.idOf(id), member.peer()), false))
                .hasStackTraceContaining("No files are replicated");

        // The directory of the file group is now the only one.
        server.close();
        FileReplicationServer next = cluster.start(member.builder().setStateMachineRegistry(this::stateMachine));
        await().atMost(TIMEOUT)
                .until(() -> !next.server().getGroupIds().iterator().hasNext());
        addGroup(next.server(), group, false);
        awaitEntry(next, id, "a");

        // Faster than the poll.
        deleteGroup(next.server(), id);
        addGroup(next.server(), group, false);
        put(next, id, "b");
        awaitEntry(next, id, "a");
        assertThat(requested).containsExactly(id, id, id);
    }

    /**
     * The first server gets the group long before the second. Then the group moves to the third, which has had no group
     * at all.
     */
    @Test
    void theFilesOfAGroupThatIsAddedToSeveralServersFollowIt() throws Exception {
        List<FileReplicationServer> servers = new ArrayList<>();
        List<RaftPeer> peers = new ArrayList<>();
        for (String name : List.of("n1", "n2", "n3")) {
            EmbeddedMember each = cluster.member(name);
            servers.add(cluster.start(each.builder()));
            peers.add(RaftPeer.newBuilder(each.peer()).setDataStreamAddress("").build());
        }
        RaftGroup two = RaftGroup.valueOf(id, peers.subList(0, 2));
        addGroup(servers.get(0).server(), two, false);
        await().atMost(TIMEOUT)
                .until(() -> servers.get(0).group(id).raftProblem().isPresent());
        addGroup(servers.get(1).server(), two, false);
        await().atMost(TIMEOUT).until(() -> servers.get(1).group(id).fullyCaughtUp());
        put(servers.get(1), id, "a");

        addGroup(servers.get(2).server(), RaftGroup.valueOf(id), false);
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(two)
                .setProperties(new RaftProperties())
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(100, TimeDuration.ONE_SECOND))
                .build()) {
            client.admin().setConfiguration(peers);
            client.admin().setConfiguration(peers.subList(1, 3));
        }
        servers.get(0).group(id).awaitRemoved(peers.get(0).getId(), TIMEOUT);
        deleteGroup(servers.get(0).server(), id);

        await().atMost(TIMEOUT)
                .until(() -> !servers.get(0).server().getGroupIds().iterator().hasNext());
        servers.get(2).files(id).awaitLocal(FilePath.of("a"), TIMEOUT).join();
        put(servers.get(2), id, "b");
        awaitEntry(servers.get(1), id, "b");
        assertThat(member.data().resolve("groups/" + id.getUuid() + "/files/a")).hasContent("a");
    }

    /** Ratis's {@code getDivision} waits for the registry, in which the group is opened. */
    @Test
    void aGroupThatIsAddedMayHaveItsManifestInside() throws Exception {
        FileReplicationServer server =
                cluster.start(member.builder().configureGroups(settings -> settings.withManifest(new Manifest(id))));

        assertThat(server.server()
                        .groupManagementAsync(GroupManagementRequest.newAdd(
                                ClientId.randomId(), member.id(), CallId.getAndIncrement(), group, false)))
                .succeedsWithin(Duration.ofSeconds(20));
        assertThat(server.group(id).id()).isEqualTo(id);

        deleteGroup(server.server(), id);
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThatIllegalArgumentException().isThrownBy(() -> server.group(id)));
    }

    @Test
    void aStoredFileGroupOfAnEarlierReleaseIsRecognizedBesideItsGroup() throws Exception {
        put(cluster.start(member.builder(group)), id, "a");
        cluster.stopAll();
        RaftGroupId ofFiles = GroupBeside.idOf(id);
        Files.delete(member.raft().resolve(ofFiles.getUuid() + "/file-group"));

        cluster.start(member.builder().setStateMachineRegistry(of -> of.equals(id) ? null : stateMachine(of)));
        cluster.stopAll();
        assertThat(requested).isEmpty();

        // Nothing tells the file group from another one now, but a single state machine has only one group.
        Trees.delete(member.raft().resolve(id.getUuid().toString()));
        Trees.delete(member.files());
        RaftGroup other = RaftGroup.valueOf(RaftGroupId.randomId(), member.peer());
        BaseStateMachine own = new BaseStateMachine();
        FileReplicationServer server = cluster.start(member.builder(other).setStateMachine(own));

        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(server.server().getGroupIds()).doesNotContain(ofFiles));
        assertThat(own.getGroupId()).isEqualTo(other.getGroupId());
    }

    @Test
    void theOptionsReachThePluginAndTheGroups() throws Exception {
        Files.delete(member.data().resolve("secret"));
        Path root = directory.resolve("elsewhere");
        FileReplicationServer server = cluster.start(member.builder(group)
                .configurePlugin(plugin -> plugin.setSecrets(ClusterSecrets.of("own", new byte[32])))
                .configurePlugin(plugin -> plugin.setClusterName("shop"))
                .configureGroups(settings -> GroupSettings.of(settings.group(), root)));

        assertThat(server.plugin().secretIds()).containsExactly("own");
        assertThat(root.resolve(FilePath.RESERVED_SEGMENT)).isDirectory();
    }

    @Test
    void aMistakeIsNamedAndLeavesNothingOpen() throws Exception {
        RaftProperties otherPort = member.properties();
        NettyConfigKeys.DataStream.setPort(otherPort, 1);

        assertThatIllegalArgumentException()
                .isThrownBy(() -> member.builder(group).setFiles(directory, 0))
                .withMessageContaining("The data port is 0");
        assertThatIllegalArgumentException()
                .isThrownBy(FileReplicationServer.newBuilder().setServerId(member.id())::build)
                .withMessageContaining("setFiles");
        assertThatIllegalArgumentException()
                .isThrownBy(member.builder(group).setProperties(otherPort)::build)
                .withMessageContainingAll("is 1,", "setFiles has the port " + member.dataPort());
        assertThatIOException()
                .isThrownBy(member.builder(group).setFiles(directory, member.dataPort())::build)
                .withMessageContaining("There is no secret " + directory.resolve("secret"));
        assertThatIllegalArgumentException()
                .isThrownBy(member.builder(group)
                        .configureGroups(settings -> GroupSettings.of(RaftGroupId.randomId(), directory))::build)
                .withMessageContaining("configureGroups");

        member.builder(group).build().close();
        cluster.start(member.builder(group));
    }

    @Test
    void aGroupOnADiskThatIsNotMountedIsNotFormattedAgain() throws Exception {
        List<Path> disks = List.of(member.raft(), directory.resolve("second"));
        RaftProperties properties = member.properties();
        RaftServerConfigKeys.setStorageDir(
                properties, disks.stream().map(Path::toFile).toList());
        cluster.start(member.builder(group).setProperties(properties).setOption(StartupOption.FORMAT));
        cluster.stopAll();
        for (Path disk : disks) {
            if (Files.exists(disk.resolve(id.getUuid().toString()))) {
                Files.move(disk, directory.resolve("unmounted"));
            }
        }

        assertThatIOException()
                .isThrownBy(() -> cluster.start(member.builder(group).setProperties(properties)))
                .withMessageContaining("Storage directory not found");
    }

    /** The next start is no first one, and would wait for {@code allowBootstrap}. */
    @Test
    void aRejectedFirstStartWithPeersDoesNotCountAsOneWithout() throws Exception {
        RaftPeer wrong = RaftPeer.newBuilder(member.peer())
                .setDataStreamAddress(member.peer().getAddress())
                .build();
        RaftGroup both = RaftGroup.valueOf(id, wrong, cluster.member("n2").peer());
        Path marker = member.raft().resolve(GroupBeside.idOf(id).getUuid() + ".joined");
        FileReplicationServer server = cluster.build(member.builder(both));
        assertThat(marker).exists();

        assertThatIllegalArgumentException().isThrownBy(server::start).withMessageContaining("is its Raft address");

        assertThat(marker).doesNotExist();
    }

    @Test
    void startsWithoutItsControlSocket() throws Exception {
        Path taken = Files.writeString(member.data().resolve("control.socket"), "of the application");

        FileReplicationServer server = cluster.start(member.builder(group));

        put(server, id, "a");
        assertThat(taken).hasContent("of the application");
        assertThat(server.group(id).openControlSocket(member.data())).isFalse();
        assertThat(server.group(id).openControlSocket(directory.resolve("other")))
                .isTrue();
    }

    /**
     * A hand-over gives up after a few seconds, which a busy machine may exceed. So up to three leaders are closed, one
     * after another.
     */
    @Test
    void aLeaderHandsOverWhenItIsClosed() throws Exception {
        EmbeddedMember[] members = {member, cluster.member("n2"), cluster.member("n3")};
        Map<EmbeddedMember, FileReplicationServer.Builder> builders = new HashMap<>();
        for (EmbeddedMember each : members) {
            // A busy machine must not cause an election.
            RaftProperties properties = each.properties();
            properties.set("raft.server.rpc.timeout.min", "4s");
            properties.set("raft.server.rpc.timeout.max", "5s");
            builders.put(each, each.builder(cluster.group(members)).setProperties(properties));
            cluster.start(builders.get(each));
        }

        for (int attempt = 1; ; attempt++) {
            await().atMost(TIMEOUT)
                    .until(() -> Stream.of(members)
                            .allMatch(each -> cluster.server(each).group(id).fullyCaughtUp()));
            EmbeddedMember leading = cluster.leader(members);
            FileReplicationServer leader = cluster.server(leading);
            DivisionInfo closed =
                    leader.server().getDivision(leader.group(id).id()).getInfo();
            long term = closed.getCurrentTerm();
            leader.close();
            if (closed.getCurrentTerm() > term) {
                return;
            }
            assertThat(attempt)
                    .as("leaders that were closed before they saw a later term")
                    .isLessThan(3);
            cluster.start(builders.get(leading));
        }
    }
}
