package io.filereplication.plugin;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertAll;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.setup.EarlierStarts;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.TimeDuration;
import org.apache.ratis.util.function.CheckedRunnable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The files outlive the removal of their group, and of the application's group. */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("long")
class GroupRemovalTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @TempDir
    Path directory;

    private final List<FileReplicationServer> servers = new ArrayList<>();
    private final RaftGroupId id = RaftGroupId.randomId();
    private final RaftGroupId ofFiles = GroupBeside.idOf(id);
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
    }

    private FileReplicationServer start(FileReplicationServer.Builder builder) throws IOException {
        FileReplicationServer server = builder.build();
        servers.add(server);
        server.start();
        return server;
    }

    private void put(FileReplicationServer server, String path) throws Exception {
        await().atMost(TIMEOUT).until(() -> server.group(id).fullyCaughtUp());
        server.files(id).put(FilePath.of(path), Files.writeString(directory.resolve("source"), path), Attributes.NONE);
    }

    private void assertHasFiles(FileReplicationServer server, String... paths) throws Exception {
        put(server, "new");
        for (String path : paths) {
            assertThat(server.files(id).get(FilePath.of(path))).isNotNull();
            assertThat(server.files(id).awaitLocal(FilePath.of(path), TIMEOUT)).succeedsWithin(TIMEOUT);
        }
    }

    private static void add(FileReplicationServer server, RaftGroup added) throws IOException {
        RaftServer raft = server.server();
        var request = GroupManagementRequest.newAdd(ClientId.randomId(), raft.getId(), 1, added, false);
        assertThat(raft.groupManagement(request).isSuccess()).isTrue();
    }

    private static void removeAndDelete(FileReplicationServer server, RaftGroupId removed) throws IOException {
        RaftServer raft = server.server();
        var request = GroupManagementRequest.newRemove(ClientId.randomId(), raft.getId(), 1, removed, true, false);
        assertThat(raft.groupManagement(request).isSuccess()).isTrue();
    }

    private RaftClient client() {
        RaftProperties properties = new RaftProperties();

        RaftClientConfigKeys.Rpc.setRequestTimeout(properties, TimeDuration.ONE_MINUTE);
        return RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(properties)
                .setRetryPolicy(RetryPolicies.noRetry())
                .build();
    }

    static String logOf(CheckedRunnable<Exception> action) throws Exception {
        PrintStream before = System.err;
        ByteArrayOutputStream log = new ByteArrayOutputStream();
        System.setErr(new PrintStream(log, true, UTF_8));
        try {
            action.run();
        } finally {
            System.setErr(before);
            before.print(log.toString(UTF_8));
        }
        return log.toString(UTF_8);
    }

    private Path raftDirectory(String suffix) {
        return member.raft().resolve(ofFiles.getUuid() + suffix);
    }

    @ParameterizedTest
    @CsvSource({"true, false, false", "false, true, false", "true, false, true"})
    void aRemoteRemovalIsReportedAndUndoneByTheNextStart(boolean deletes, boolean renames, boolean ships)
            throws Exception {
        RaftProperties properties = member.properties();
        RaftServerConfigKeys.setRemovedGroupsDir(
                properties, directory.resolve("removed").toFile());
        FileReplicationServer.Builder builder = member.builder(group).setProperties(properties);
        if (ships) {
            builder.configurePlugin(FileReplicationPlugin.Builder::shipSnapshots);
        }
        FileReplicationServer server = start(builder);
        put(server, "a");

        try (RaftClient client = client()) {
            client.getGroupManagementApi(member.peer().getId()).remove(ofFiles, deletes, renames);
        }

        assertThat(server.group(id).raftProblem()).hasValueSatisfying(problem -> {
            assertThat(problem.details().code()).isEqualTo(Problem.Code.FILE_GROUP_REMOVED);
            assertThat(problem.needsRestart()).isTrue();
        });
        await().atMost(TIMEOUT).until(() -> !server.group(id).fullyCaughtUp());
        assertThat(server.group(id).members().here().toString()).contains("file_group_removed");
        assertThatThrownBy(() -> add(server, RaftGroup.valueOf(ofFiles, member.peer())))
                .hasStackTraceContaining("restart this server");
        server.close();
        assertThat(raftDirectory("")).doesNotExist();
        assertHasFiles(start(builder), "a");
    }

    @Test
    void theFilesReturnWithTheApplicationsGroupAfterBothWereRemoved() throws Exception {
        FileReplicationServer server = start(member.builder(group));
        put(server, "a");

        removeAndDelete(server, ofFiles);
        removeAndDelete(server, id);
        add(server, group);

        assertHasFiles(server, "a");
    }

    /** A large manifest takes seconds to load. */
    @Test
    void theApplicationsGroupMayBeRemovedWhileTheFileGroupStarts() throws Exception {
        FileReplicationServer server = member.builder(group).build();
        servers.add(server);
        GroupTable table = server.plugin().groups();
        CompletableFuture<Void> starting = new CompletableFuture<>();
        CompletableFuture<Void> polled = new CompletableFuture<>();
        CompletableFuture<Void> delayedStart = table.find(ofFiles)
                .stateMachine()
                .getServer()
                .thenRun(() -> {
                    starting.complete(null);
                    assertThat(polled).succeedsWithin(TIMEOUT);
                });
        server.start();
        assertThat(starting).succeedsWithin(TIMEOUT);

        removeAndDelete(server, id);
        // The owner looks for removed groups every second.
        table.scheduler.executeAfter(Duration.ofSeconds(2), () -> polled.complete(null));
        assertThat(delayedStart).succeedsWithin(TIMEOUT);

        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(server.server().getGroupIds()).isEmpty());
        add(server, group);
        assertHasFiles(server, "new");
    }

    @Test
    void theFilesReturnWithAGroupThatIsAddedRightAfterTheStart() throws Exception {
        FileReplicationServer server = start(member.builder(group));
        put(server, "a");
        removeAndDelete(server, id);
        server.close();

        FileReplicationServer restarted = start(member.builder());
        String log = logOf(() -> {
            add(restarted, group);
            assertHasFiles(restarted, "a");
        });

        assertThat(log).doesNotContain("already locked");
    }

    @Test
    void aRemovedGroupHasRunAndIsNotRecoveredWithoutItsLog() throws Exception {
        RaftProperties properties = member.properties();
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true);
        FileReplicationServer server = start(member.builder(group).setProperties(properties));
        put(server, "a");
        String log = logOf(() -> removeAndDelete(server, ofFiles));
        server.close();
        FileReplicationNode.Builder survivor = FileReplicationNode.newBuilder()
                .setPeer(member.peer())
                .setGroup(RaftGroup.valueOf(ofFiles, member.peer()))
                .setStorageRoot(member.data().resolve("files"))
                .setRaftDirectory(member.raft());

        assertAll(
                () -> assertThat(log).contains("Its manifest is kept").doesNotContain("Failed to take snapshot"),
                () -> assertThat(new EarlierStarts(NodeId.of("n1"), member.properties()).hasRun(ofFiles))
                        .as("a mistake in the setup does not fail the next start")
                        .isTrue(),
                () -> assertThatThrownBy(survivor::recover).hasMessageContaining("start the server"));

        assertHasFiles(start(member.builder(group)), "a");
    }

    @Test
    void aDirectoryThatCannotBeMovedIsNotDeleted() throws Exception {
        FileReplicationServer server = start(member.builder(group));
        put(server, "a");
        Files.createDirectories(raftDirectory(".removed").resolve("obstacle"));

        assertThatThrownBy(() -> removeAndDelete(server, ofFiles)).hasStackTraceContaining("must stay");

        server.close();
        assertHasFiles(start(member.builder(group)), "a");
        assertThat(raftDirectory(".removed")).doesNotExist();
    }

    /** The log of the server that returns still lists it as a voter of the file group, so the server campaigns. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theFilesReturnToAServerThatHadLeftWithoutWaiting(boolean startsWithGroup) throws Exception {
        List<EmbeddedMember> members =
                List.of(member, EmbeddedMember.of("n2", directory), EmbeddedMember.of("n3", directory));
        List<RaftPeer> peers = members.stream().map(EmbeddedMember::peer).toList();
        group = RaftGroup.valueOf(id, peers);
        for (EmbeddedMember each : members) {
            start(each.builder(group));
        }
        for (FileReplicationServer each : servers) {
            put(each, "a");
        }
        FileReplicationServer leaving = servers.get(0);
        FileReplicationServer staying = servers.get(1);

        removeAndDelete(leaving, id);
        leaving.close();
        setMembers(peers.subList(1, 3));
        staying.group(id).awaitRemoved(member.peer().getId(), TIMEOUT);
        put(staying, "b");

        FileReplicationServer returned =
                start(startsWithGroup ? member.builder(RaftGroup.valueOf(id)) : member.builder());
        if (!startsWithGroup) {
            add(returned, RaftGroup.valueOf(id));
        }
        await().atMost(TIMEOUT).ignoreExceptions().untilAsserted(() -> assertReportsRemoval(returned));
        setMembers(peers);

        assertHasFiles(returned, "a", "b");
    }

    /** Tries the two servers that stay, until one leads. A client would fail at the server that has left. */
    private void setMembers(List<RaftPeer> peers) {
        await().atMost(TIMEOUT)
                .until(() -> setMembers(servers.get(1).server(), peers)
                        || setMembers(servers.get(2).server(), peers));
    }

    private boolean setMembers(RaftServer server, List<RaftPeer> peers) throws IOException {
        var request = new SetConfigurationRequest(ClientId.randomId(), server.getId(), id, 1, peers);
        return server.setConfiguration(request).isSuccess();
    }

    /** The member has campaigned by then, because this report comes only after several election timeouts. */
    private void assertReportsRemoval(FileReplicationServer server) {
        assertThat(server.group(id).raftProblem()).hasValueSatisfying(problem -> {
            assertThat(problem.details().code()).isEqualTo(Problem.Code.REMOVED);
            assertThat(problem.sentence()).contains("not a member any more").doesNotContain("restart");
            assertThat(problem.needsRestart()).isFalse();
        });
    }
}
