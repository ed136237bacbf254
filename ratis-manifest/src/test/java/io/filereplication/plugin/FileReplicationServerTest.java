package io.filereplication.plugin;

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
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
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
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(value = 3, unit = TimeUnit.MINUTES)
@Tag("slow")
class FileReplicationServerTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    private final List<FileReplicationServer> servers = new ArrayList<>();
    /** The groups for which the application's registry was called. */
    private final List<RaftGroupId> requested = new CopyOnWriteArrayList<>();

    private final RaftGroupId id = RaftGroupId.randomId();
    private EmbeddedMember member;
    private RaftGroup group;

    @BeforeEach
    void createMember() throws IOException {
        member = EmbeddedMember.of("n1", directory);
        group = RaftGroup.valueOf(id, member.peer());
    }

    @AfterEach
    void close() {
        servers.forEach(FileReplicationServer::close);
        servers.clear();
    }

    private StateMachine stateMachine(RaftGroupId of) {
        requested.add(of);
        return new BaseStateMachine();
    }

    private FileReplicationServer start(FileReplicationServer.Builder builder) throws IOException {
        FileReplicationServer server = builder.build();
        servers.add(server);
        server.start();
        return server;
    }

    private void put(FileReplicationServer server, RaftGroupId to, String path) throws Exception {
        server.files(to).put(FilePath.of(path), Files.writeString(directory.resolve("source"), path), Attributes.NONE);
    }

    private static void awaitEntry(FileReplicationServer server, RaftGroupId of, String path) {
        await().atMost(TIMEOUT).until(() -> server.files(of).get(FilePath.of(path)) != null);
    }

    private static void add(FileReplicationServer server, RaftGroup added) throws IOException {
        manage(
                server,
                GroupManagementRequest.newAdd(
                        ClientId.randomId(), server.server().getId(), CallId.getAndIncrement(), added, false));
    }

    private static void removeAndDelete(FileReplicationServer server, RaftGroupId removed) throws IOException {
        manage(
                server,
                GroupManagementRequest.newRemove(
                        ClientId.randomId(), server.server().getId(), CallId.getAndIncrement(), removed, true, false));
    }

    private static void manage(FileReplicationServer server, GroupManagementRequest request) throws IOException {
        assertThat(server.server().groupManagement(request).isSuccess()).isTrue();
    }

    @Test
    void reportsTheWaitForTheBootstrapAsSoonAsItHasStarted() throws Exception {
        RaftPeer absent = EmbeddedMember.of("n2", directory).peer();

        FileReplicationServer server = start(member.builder(RaftGroup.valueOf(id, member.peer(), absent)));

        assertThat(server.group(id).raftProblem().orElseThrow().details().code())
                .isEqualTo(Problem.Code.AWAITING_GROUP);
    }

    @Test
    void reportsTheTimeSinceAMemberRepliedOnlyAfterItsFirstReply() throws Exception {
        EmbeddedMember late = EmbeddedMember.of("n2", directory);
        RaftGroup both = RaftGroup.valueOf(id, member.peer(), late.peer());
        ReplicatedGroup first = start(member.builder(both)).group(id);
        assertThat(first.sinceAnswer(NodeId.of("n2"))).isEmpty();
        long startNanos = System.nanoTime();

        start(late.builder(both));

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
                start(member.builder(group).setProperties(properties).setStateMachine(new BaseStateMachine()));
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
        FileReplicationServer second = start(member.builder());
        put(second, id, "b");

        await().atMost(TIMEOUT).until(() -> Files.exists(member.data().resolve("files/b")));
        assertThat(member.data().resolve("files/a")).hasContent("a");
    }

    @Test
    void aGroupThatIsAddedGetsFilesWhichOutliveItsRemoval() throws Exception {
        FileReplicationServer server = start(member.builder().setStateMachineRegistry(this::stateMachine));
        Path home = member.data().resolve("groups/" + id.getUuid());
        add(server, group);
        put(server, id, "a");
        server.files(id).awaitLocal(FilePath.of("a"), TIMEOUT).join();
        assertThat(home.resolve("control.socket")).exists();

        removeAndDelete(server, id);

        await().atMost(TIMEOUT).until(() -> Files.notExists(home.resolve("control.socket")));
        assertThat(server.server().getGroupIds()).isEmpty();
        assertThatIllegalArgumentException().isThrownBy(() -> server.files(id));
        assertThat(home.resolve("files/a")).hasContent("a");
        assertThatThrownBy(() -> add(server, RaftGroup.valueOf(GroupBeside.idOf(id), member.peer())))
                .hasStackTraceContaining("No files are replicated");

        // The directory of the file group is now the only one.
        server.close();
        FileReplicationServer next = start(member.builder().setStateMachineRegistry(this::stateMachine));
        await().atMost(TIMEOUT)
                .until(() -> !next.server().getGroupIds().iterator().hasNext());
        add(next, group);
        awaitEntry(next, id, "a");

        // Faster than the poll.
        removeAndDelete(next, id);
        add(next, group);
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
        List<RaftPeer> peers = new ArrayList<>();
        for (String name : List.of("n1", "n2", "n3")) {
            EmbeddedMember each = EmbeddedMember.of(name, directory);
            start(each.builder());
            peers.add(RaftPeer.newBuilder(each.peer()).setDataStreamAddress("").build());
        }
        RaftGroup two = RaftGroup.valueOf(id, peers.subList(0, 2));
        add(servers.get(0), two);
        await().atMost(TIMEOUT)
                .until(() -> servers.get(0).group(id).raftProblem().isPresent());
        add(servers.get(1), two);
        await().atMost(TIMEOUT).until(() -> servers.get(1).group(id).fullyCaughtUp());
        put(servers.get(1), id, "a");

        add(servers.get(2), RaftGroup.valueOf(id));
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(two)
                .setProperties(new RaftProperties())
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(100, TimeDuration.ONE_SECOND))
                .build()) {
            client.admin().setConfiguration(peers);
            client.admin().setConfiguration(peers.subList(1, 3));
        }
        servers.get(0).group(id).awaitRemoved(peers.get(0).getId(), TIMEOUT);
        removeAndDelete(servers.get(0), id);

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
                start(member.builder().configureGroups(settings -> settings.withManifest(new Manifest(id))));

        assertThat(server.server()
                        .groupManagementAsync(GroupManagementRequest.newAdd(
                                ClientId.randomId(), member.peer().getId(), CallId.getAndIncrement(), group, false)))
                .succeedsWithin(Duration.ofSeconds(20));
        assertThat(server.group(id).id()).isEqualTo(id);

        removeAndDelete(server, id);
        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThatIllegalArgumentException().isThrownBy(() -> server.group(id)));
    }

    @Test
    void aStoredFileGroupOfAnEarlierReleaseIsRecognizedBesideItsGroup() throws Exception {
        put(start(member.builder(group)), id, "a");
        close();
        RaftGroupId ofFiles = GroupBeside.idOf(id);
        Files.delete(member.raft().resolve(ofFiles.getUuid() + "/file-group"));

        start(member.builder().setStateMachineRegistry(of -> of.equals(id) ? null : stateMachine(of)));
        close();
        assertThat(requested).isEmpty();

        // Nothing tells the file group from another one now, but a single state machine has only one group.
        Trees.delete(member.raft().resolve(id.getUuid().toString()));
        Trees.delete(member.data().resolve("files"));
        RaftGroup other = RaftGroup.valueOf(RaftGroupId.randomId(), member.peer());
        BaseStateMachine own = new BaseStateMachine();
        FileReplicationServer server = start(member.builder(other).setStateMachine(own));

        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(server.server().getGroupIds()).doesNotContain(ofFiles));
        assertThat(own.getGroupId()).isEqualTo(other.getGroupId());
    }

    @Test
    void theOptionsReachThePluginAndTheGroups() throws Exception {
        Files.delete(member.data().resolve("secret"));
        Path root = directory.resolve("elsewhere");
        FileReplicationServer server = start(member.builder(group)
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
                .isThrownBy(FileReplicationServer.newBuilder()
                        .setServerId(member.peer().getId())::build)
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
        start(member.builder(group));
    }

    @Test
    void aGroupOnADiskThatIsNotMountedIsNotFormattedAgain() throws Exception {
        List<Path> disks = List.of(member.raft(), directory.resolve("second"));
        RaftProperties properties = member.properties();
        RaftServerConfigKeys.setStorageDir(
                properties, disks.stream().map(Path::toFile).toList());
        start(member.builder(group).setProperties(properties).setOption(StartupOption.FORMAT));
        close();
        for (Path disk : disks) {
            if (Files.exists(disk.resolve(id.getUuid().toString()))) {
                Files.move(disk, directory.resolve("unmounted"));
            }
        }

        assertThatIOException()
                .isThrownBy(() -> start(member.builder(group).setProperties(properties)))
                .withMessageContaining("Storage directory not found");
    }

    /** The next start is no first one, and would wait for {@code allowBootstrap}. */
    @Test
    void aRejectedFirstStartWithPeersDoesNotCountAsOneWithout() throws Exception {
        RaftPeer wrong = RaftPeer.newBuilder(member.peer())
                .setDataStreamAddress(member.peer().getAddress())
                .build();
        RaftGroup both =
                RaftGroup.valueOf(id, wrong, EmbeddedMember.of("n2", directory).peer());
        Path marker = member.raft().resolve(GroupBeside.idOf(id).getUuid() + ".joined");
        FileReplicationServer server = member.builder(both).build();
        servers.add(server);
        assertThat(marker).exists();

        assertThatIllegalArgumentException().isThrownBy(server::start).withMessageContaining("is its Raft address");

        assertThat(marker).doesNotExist();
    }

    @Test
    void startsWithoutItsControlSocket() throws Exception {
        Path taken = Files.writeString(member.data().resolve("control.socket"), "of the application");

        FileReplicationServer server = start(member.builder(group));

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
        List<EmbeddedMember> members =
                List.of(member, EmbeddedMember.of("n2", directory), EmbeddedMember.of("n3", directory));
        RaftGroup all =
                RaftGroup.valueOf(id, members.stream().map(EmbeddedMember::peer).toList());
        List<FileReplicationServer.Builder> builders = new ArrayList<>();
        for (EmbeddedMember each : members) {
            // A busy machine must not cause an election.
            RaftProperties properties = each.properties();
            properties.set("raft.server.rpc.timeout.min", "4s");
            properties.set("raft.server.rpc.timeout.max", "5s");
            builders.add(each.builder(all).setProperties(properties));
            start(builders.get(builders.size() - 1));
        }

        for (int attempt = 1; ; attempt++) {
            await().atMost(TIMEOUT)
                    .until(() ->
                            servers.stream().allMatch(each -> each.group(id).fullyCaughtUp()));
            FileReplicationServer leader = await().atMost(TIMEOUT)
                    .until(() -> servers.stream().filter(this::leadsFiles).findAny(), Optional::isPresent)
                    .orElseThrow();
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
            int position = servers.indexOf(leader);
            servers.set(position, builders.get(position).build());
            servers.get(position).start();
        }
    }

    private boolean leadsFiles(FileReplicationServer server) {
        return server.group(id).parts().context.isLeader();
    }
}
