package io.filereplication.plugin;

import static io.filereplication.plugin.EmbeddedMember.peersOf;
import static io.filereplication.plugin.LocalCluster.addGroup;
import static io.filereplication.plugin.LocalCluster.deleteGroup;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertAll;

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
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.TimeDuration;
import org.apache.ratis.util.function.CheckedRunnable;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The files outlive the removal of their group, and of the application's group. */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("long")
class GroupRemovalTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final Path directory = cluster.directory();
    private final RaftGroupId id = cluster.id();
    private final RaftGroupId ofFiles = GroupBeside.idOf(id);
    private final EmbeddedMember member = cluster.member("n1");
    private final EmbeddedMember n2 = cluster.member("n2");
    private final EmbeddedMember n3 = cluster.member("n3");
    private final RaftGroup group = cluster.group(member);

    private void assertHasFiles(FileReplicationServer server, String... paths) throws Exception {
        cluster.put(server, "new");
        for (String path : paths) {
            assertThat(server.files(id).get(FilePath.of(path))).isNotNull();
            assertThat(server.files(id).awaitLocal(FilePath.of(path), TIMEOUT)).succeedsWithin(TIMEOUT);
        }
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
        FileReplicationServer server = cluster.start(builder);
        cluster.put(server, "a");

        try (RaftClient client = client()) {
            client.getGroupManagementApi(member.id()).remove(ofFiles, deletes, renames);
        }

        assertThat(server.group(id).raftProblem()).hasValueSatisfying(problem -> {
            assertThat(problem.details().code()).isEqualTo(Problem.Code.FILE_GROUP_REMOVED);
            assertThat(problem.needsRestart()).isTrue();
        });
        await().atMost(TIMEOUT).until(() -> !server.group(id).fullyCaughtUp());
        assertThat(server.group(id).members().here().toString()).contains("file_group_removed");
        assertThatThrownBy(() -> addGroup(server.server(), RaftGroup.valueOf(ofFiles, member.peer()), false))
                .hasStackTraceContaining("restart this server");
        server.close();
        assertThat(raftDirectory("")).doesNotExist();
        assertHasFiles(cluster.start(builder), "a");
    }

    @Test
    void theFilesReturnWithTheApplicationsGroupAfterBothWereRemoved() throws Exception {
        FileReplicationServer server = cluster.start(member.builder(group));
        cluster.put(server, "a");

        deleteGroup(server.server(), ofFiles);
        deleteGroup(server.server(), id);
        addGroup(server.server(), group, false);

        assertHasFiles(server, "a");
    }

    /** A large manifest takes seconds to load. */
    @Test
    void theApplicationsGroupMayBeRemovedWhileTheFileGroupStarts() throws Exception {
        FileReplicationServer server = cluster.build(member.builder(group));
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

        deleteGroup(server.server(), id);
        // The owner looks for removed groups every second.
        table.scheduler.executeAfter(Duration.ofSeconds(2), () -> polled.complete(null));
        assertThat(delayedStart).succeedsWithin(TIMEOUT);

        await().atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(server.server().getGroupIds()).isEmpty());
        addGroup(server.server(), group, false);
        assertHasFiles(server, "new");
    }

    @Test
    void theFilesReturnWithAGroupThatIsAddedRightAfterTheStart() throws Exception {
        FileReplicationServer server = cluster.start(member.builder(group));
        cluster.put(server, "a");
        deleteGroup(server.server(), id);
        server.close();

        FileReplicationServer restarted = cluster.start(member.builder());
        String log = logOf(() -> {
            addGroup(restarted.server(), group, false);
            assertHasFiles(restarted, "a");
        });

        assertThat(log).doesNotContain("already locked");
    }

    @Test
    void aRemovedGroupHasRunAndIsNotRecoveredWithoutItsLog() throws Exception {
        RaftProperties properties = member.properties();
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(properties, true);
        FileReplicationServer server = cluster.start(member.builder(group).setProperties(properties));
        cluster.put(server, "a");
        String log = logOf(() -> deleteGroup(server.server(), ofFiles));
        server.close();
        FileReplicationNode.Builder survivor = FileReplicationNode.newBuilder()
                .setPeer(member.peer())
                .setGroup(RaftGroup.valueOf(ofFiles, member.peer()))
                .setStorageRoot(member.files())
                .setRaftDirectory(member.raft());

        assertAll(
                () -> assertThat(log).contains("Its manifest is kept").doesNotContain("Failed to take snapshot"),
                () -> assertThat(new EarlierStarts(NodeId.of("n1"), member.properties()).hasRun(ofFiles))
                        .as("a mistake in the setup does not fail the next start")
                        .isTrue(),
                () -> assertThatThrownBy(survivor::recover).hasMessageContaining("start the server"));

        assertHasFiles(cluster.start(member.builder(group)), "a");
    }

    @Test
    void aDirectoryThatCannotBeMovedIsNotDeleted() throws Exception {
        FileReplicationServer server = cluster.start(member.builder(group));
        cluster.put(server, "a");
        Files.createDirectories(raftDirectory(".removed").resolve("obstacle"));

        assertThatThrownBy(() -> deleteGroup(server.server(), ofFiles)).hasStackTraceContaining("must stay");

        server.close();
        assertHasFiles(cluster.start(member.builder(group)), "a");
        assertThat(raftDirectory(".removed")).doesNotExist();
    }

    /** The log of the server that returns still lists it as a voter of the file group, so the server campaigns. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theFilesReturnToAServerThatHadLeftWithoutWaiting(boolean startsWithGroup) throws Exception {
        RaftGroup all = cluster.group(member, n2, n3);
        FileReplicationServer leaving = cluster.start(member.builder(all));
        FileReplicationServer staying = cluster.start(n2.builder(all));
        FileReplicationServer third = cluster.start(n3.builder(all));
        for (FileReplicationServer each : List.of(leaving, staying, third)) {
            cluster.put(each, "a");
        }

        deleteGroup(leaving.server(), id);
        leaving.close();
        setMembers(peersOf(n2, n3));
        staying.group(id).awaitRemoved(member.id(), TIMEOUT);
        cluster.put(staying, "b");

        FileReplicationServer returned =
                cluster.start(startsWithGroup ? member.builder(RaftGroup.valueOf(id)) : member.builder());
        if (!startsWithGroup) {
            addGroup(returned.server(), RaftGroup.valueOf(id), false);
        }
        await().atMost(TIMEOUT).ignoreExceptions().untilAsserted(() -> assertReportsRemoval(returned));
        setMembers(peersOf(member, n2, n3));

        assertHasFiles(returned, "a", "b");
    }

    /** Tries the two servers that stay, until one leads. A client would fail at the server that has left. */
    private void setMembers(List<RaftPeer> peers) {
        await().atMost(TIMEOUT)
                .until(() -> setMembers(cluster.server(n2).server(), peers)
                        || setMembers(cluster.server(n3).server(), peers));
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
