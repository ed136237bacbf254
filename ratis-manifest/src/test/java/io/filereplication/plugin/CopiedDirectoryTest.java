package io.filereplication.plugin;

import static io.filereplication.Attributes.NONE;
import static io.filereplication.plugin.LocalCluster.copyTree;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.Problem;
import io.filereplication.cli.Said;
import io.filereplication.config.NodeSettings;
import io.filereplication.disk.Trees;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A Raft directory takes part only under its owner's name. A directory of an earlier release is one without the file
 * {@code owner}.
 */
@Tag("slow")
@Timeout(300)
class CopiedDirectoryTest {
    private static final Duration BOUND = Duration.ofMinutes(1);
    private static final RaftGroupId GROUP = NodeSettings.groupId("files");
    private static final FilePath FILE = FilePath.of("file");

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(BOUND);

    private final Path directory = cluster.directory();

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aNodeDoesNotStartWithACopyOfAnotherMembersDirectory(boolean isOfEarlierRelease) throws Exception {
        EmbeddedMember original = member("web-bcdfg");
        bootstrap(original);
        if (isOfEarlierRelease) {
            Files.delete(owner(original));
        }

        for (String name : List.of("web-hjkmn", "web", "web-bcdfg-hjkmn")) {
            EmbeddedMember copy = member(name);
            copyTree(original.data(), copy.data());

            assertRefused(configured("node.machine", copy, original), "web-bcdfg", name);
            assertRefused(configured("node.id", copy, original), "web-bcdfg", name);
            assertRefused(
                    copy.nodeBuilder(RaftGroup.valueOf(GROUP, copy.peer(), original.peer()))
                            .setRaftDirectory(copy.data().resolve("raft")),
                    "web-bcdfg",
                    name);
        }
        assertWorks(configured("node.machine", original));
        assertThat(owner(original)).content().contains("name=web-bcdfg");
    }

    @Test
    void frNodeEndsWithExitCodeTwoOnACopyOfOnlyTheRaftDirectory() throws Exception {
        EmbeddedMember n1 = member("n1");
        EmbeddedMember n2 = member("n2");
        bootstrap(n1);
        copyTree(n1.data().resolve("raft"), n2.data().resolve("raft"));

        Said said = fr(n2, "node");

        assertThat(said.code()).isEqualTo(2);
        assertThat(said.err()).contains("belongs to n1, but this node is n2", "To rename", "[log_lost]");
        assertThat(n2.files()).isEmptyDirectory();
    }

    @Test
    void theOnlyVoterCanBeRenamedAsTheMessageSays() throws Exception {
        EmbeddedMember original = member("n1");
        bootstrap(original);
        EmbeddedMember renamed = renamed(original, "n2");

        assertThat(fr(renamed, "node").err())
                .contains("If n1 is the only voter, keep the directory instead", "in the runbook");
        fr(renamed, "member", "recover", "--force").succeeds();

        assertWorks(configured("node.machine", renamed));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aGeneratedIdStaysWithItsMachine(boolean isOfEarlierRelease) throws Exception {
        EmbeddedMember original = member("web-bcdfg");
        runWithGeneratedId(original, "web-bcdfg-k4xwz");
        if (isOfEarlierRelease) {
            Files.delete(owner(original));
        }

        for (String name : List.of("web-hjkmn", "web")) {
            EmbeddedMember copy = member(name);
            copyTree(original.data().resolve("raft"), copy.data().resolve("raft"));

            assertRefused(configured("node.machine", copy, original), "web-bcdfg-k4xwz", name);
            assertRefused(configured("node.id", copy, original), "web-bcdfg-k4xwz", name);
        }
        // The log also fits its machine at another address.
        assertWorks(configured(
                "node.machine",
                new EmbeddedMember(member("moved/web-bcdfg").peer(), original.data(), original.raft())));
    }

    @ParameterizedTest
    @ValueSource(strings = {"n3", "n3-k4xwz"})
    void theSettingsMayNameAMemberByItsNameOrByItsGeneratedId(String nameAtUpgrade) throws Exception {
        EmbeddedMember n3 = member("n3");
        runWithGeneratedId(n3, "n3-k4xwz");
        Files.delete(owner(n3));
        assertWorks(configured("node.machine", renamed(n3, nameAtUpgrade)));

        assertWorks(configured("node.machine", renamed(n3, "n3-k4xwz")));
        assertWorks(configured("node.id", renamed(n3, "n3-k4xwz")));
        assertWorks(configured("node.machine", n3));

        assertRefused(configured("node.id", n3), "n3-k4xwz", "n3");
        assertRefused(configured("node.machine", renamed(n3, "n4")), "n3-k4xwz", "n4");
    }

    /** Earlier releases let the name change, and could themselves generate an id that does not fit the name. */
    @Test
    void anEarlierReleasesMemberKeepsAnIdThatDoesNotFitItsName() throws Exception {
        EmbeddedMember n3 = member("n3-k4xwz");
        runWithGeneratedId(n3, "n3-7bqtd");
        Files.delete(owner(n3));

        assertWorks(configured("node.machine", n3));
        assertWorks(configured("node.machine", n3));
    }

    @Test
    void anEmptyLogHasNoOwner() throws Exception {
        EmbeddedMember n1 = member("n1");
        cluster.start(configured("node.id", n1, member("absent")));
        cluster.stopAll();
        assertThat(owner(n1)).doesNotExist();

        bootstrap(renamed(n1, "n2"));
        try (Stream<Path> files = Files.list(log(n1).resolve("current"))) {
            for (Path file : files.filter(each -> !each.endsWith("owner") && !each.endsWith("raft-meta"))
                    .toList()) {
                Files.delete(file);
            }
        }
        Trees.delete(log(n1).resolve("sm"));

        bootstrap(renamed(n1, "n3"));
        assertThat(owner(n1)).content().contains("name=n3");
    }

    @Test
    void theFilesOfAnotherNodeSayNothingAboutTheOwner() throws Exception {
        EmbeddedMember n1 = member("n1");
        EmbeddedMember n2 = member("n2");
        bootstrap(n1, n2);
        Files.delete(owner(n2));
        Trees.delete(n2.files());
        copyTree(n1.files(), n2.files());

        cluster.start(configured("node.machine", n2, n1));

        await().atMost(BOUND)
                .untilAsserted(() -> assertThat(owner(n2)).content().contains("name=n2"));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aRecoveryGivesTheLogToTheRecoveredNode(boolean hasGeneratedId) throws Exception {
        EmbeddedMember n1 = member("n1");
        EmbeddedMember n9 = member("n9");
        if (hasGeneratedId) {
            runWithGeneratedId(n1, "n1-k4xwz");
        } else {
            bootstrap(n1);
        }
        copyTree(n1.data(), n9.data());

        assertThat(fr(n9, "member", "recover", "--force").code()).isZero();

        try (FileReplicationNode recovered = configured("node.machine", n9).build()) {
            assertThat(recovered.server().getId()).hasToString("n9");
        }
        EmbeddedMember n8 = member("n8");
        copyTree(n9.data(), n8.data());
        assertRefused(configured("node.machine", n8), "n9", "n8");
        assertWorks(configured("node.machine", n9));
    }

    /** An earlier release moves the owner away with the old log, and leaves the position of that log. */
    @Test
    void aLogThatAnEarlierReleaseHasRecoveredUnderAnotherNameStarts() throws Exception {
        EmbeddedMember n1 = member("n1");
        bootstrap(n1);
        FileReplicationNode.Builder n9 = configured("node.id", renamed(n1, "n9"));
        Path oldLog = n9.recover().oldLog().orElseThrow();
        assertThat(oldLog.resolve("current/owner")).content().contains("name=n1");
        Files.delete(owner(n1));

        assertWorks(n9);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void inAHostsServerOnlyTheFileGroupStaysOut(boolean isOfEarlierRelease) throws Exception {
        List<EmbeddedMember> members = List.of(member("n1"), member("n2"), member("n3"));
        RaftGroup group = RaftGroup.valueOf(
                GROUP, members.stream().map(EmbeddedMember::peer).toList());
        String ofFiles = GroupBeside.idOf(GROUP).getUuid().toString();
        List<FileReplicationServer> servers = startServers(group, members);
        Path original = members.get(0).raft().resolve(ofFiles);
        awaitOwned(original);
        servers.get(0).close();
        servers.get(1).files(GROUP).put(FILE, cluster.source("content"), NONE);
        cluster.stopAll();
        Path copied = members.get(1).raft().resolve(ofFiles);
        Trees.delete(copied);
        Trees.delete(members.get(1).data());
        copyTree(original, copied);
        copyTree(members.get(0).data(), members.get(1).data());
        if (isOfEarlierRelease) {
            Files.delete(copied.resolve("current/owner"));
        }

        servers = startServers(group, members.subList(0, 2));

        ReplicatedGroup excluded = servers.get(1).group(GROUP);
        await().atMost(BOUND)
                .untilAsserted(() -> assertThat(excluded.raftProblem()).hasValueSatisfying(problem -> {
                    assertThat(problem.details().code()).isEqualTo(Problem.Code.LOG_LOST);
                    assertThat(problem.sentence()).contains(copied + " belongs to n1, but this node is n2");
                    assertThat(problem.needsRestart()).isFalse();
                }));
        assertThatThrownBy(() -> excluded.files().put(FILE, cluster.source("content"), NONE))
                .hasMessageContaining("belongs to n1");
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(new RaftProperties())
                .build()) {
            assertThat(client.io().send(Message.valueOf("needs n1 and n2")).isSuccess())
                    .isTrue();
        }
        ReplicatedGroup alone = servers.get(0).group(GROUP);
        await().atMost(BOUND)
                .untilAsserted(() -> assertThat(alone.raftProblem()
                                .map(problem -> problem.details().code()))
                        .contains(Problem.Code.NO_LEADER));
        RaftServer host = servers.get(1).server();
        assertThat(host.getDivision(GroupBeside.idOf(GROUP)).getInfo().getLeaderId())
                .isNull();
        assertThat(members.get(1).raft().resolve(GROUP.getUuid() + "/current/owner"))
                .doesNotExist();

        servers.get(1).close();
        Files.move(copied, directory.resolve("moved away"));
        for (FileReplicationServer server : startServers(group, members.subList(1, 3))) {
            assertThat(server.files(GROUP).awaitLocal(FILE, BOUND)).succeedsWithin(BOUND);
        }
    }

    private List<FileReplicationServer> startServers(RaftGroup group, List<EmbeddedMember> members) throws IOException {
        List<FileReplicationServer> servers = new ArrayList<>();
        for (EmbeddedMember member : members) {
            servers.add(cluster.start(member.builder(group)));
        }
        return servers;
    }

    /** The id is the last part of {@code path}. */
    private EmbeddedMember member(String path) throws IOException {
        Path home = directory.resolve(path);
        return EmbeddedMember.of(String.valueOf(home.getFileName()), home.resolveSibling(""));
    }

    private static EmbeddedMember renamed(EmbeddedMember member, String name) {
        return member.with(peer -> peer.setId(name));
    }

    /** Bootstraps a group of these members, puts a file, and stops them. */
    private void bootstrap(EmbeddedMember... members) throws Exception {
        List<FileReplicationNode> nodes = new ArrayList<>();
        for (EmbeddedMember member : members) {
            nodes.add(cluster.start(configured("node.machine", member, members)));
        }
        nodes.get(0).files().put(FILE, cluster.source("content"), NONE);
        for (EmbeddedMember member : members) {
            awaitOwned(log(member));
        }
        cluster.stopAll();
    }

    /** Leaves the directories of a member that has once lost its log, and is now alone in its group. */
    private void runWithGeneratedId(EmbeddedMember member, String id) throws Exception {
        bootstrap(renamed(member, id));
        Files.writeString(log(member).resolve("node-id"), id);
        Files.delete(owner(member));
        assertWorks(configured("node.machine", member));
    }

    private static void awaitOwned(Path log) {
        await().atMost(BOUND)
                .until(() -> Files.exists(log.resolve("current/owner")) && Files.exists(log.resolve("root-id")));
    }

    private void assertWorks(FileReplicationNode.Builder settings) throws Exception {
        FileReplicationNode node = cluster.start(settings);
        node.files().put(FilePath.of("later"), cluster.source("content"), NONE);
        assertThat(node.files().get(FILE)).isNotNull();
        cluster.stopAll();
    }

    private void assertRefused(FileReplicationNode.Builder settings, String owner, String name) {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> cluster.build(settings))
                .withMessageMatching(".* belongs to [^,]*" + owner + "[^,]*, but this node is " + name + ",.*");
    }

    /** {@code key} selects this node in the list. */
    private static FileReplicationNode.Builder configured(String key, EmbeddedMember self, EmbeddedMember... others) {
        String peers = Stream.concat(Stream.of(self), Stream.of(others))
                .map(EmbeddedMember::entry)
                .collect(joining(","));
        return FileReplicationNode.newBuilder()
                .configure(
                        self.data(),
                        Map.of(
                                key,
                                self.id().toString(),
                                "node.peers",
                                peers,
                                FileReplicationConfigKeys.INSECURE_NETWORK_KEY,
                                "true"));
    }

    private static Said fr(EmbeddedMember self, String... command) throws IOException {
        Files.writeString(
                self.data().resolve("node.properties"),
                "node.machine=" + self.id() + "\nnode.peers=" + self.entry() + "\nnode.http=off\n");
        return Said.run(
                "",
                Stream.concat(Stream.of(command), Stream.of("--dir", self.data().toString()))
                        .toList());
    }

    private static Path log(EmbeddedMember member) {
        return member.data().resolve("raft/" + GROUP.getUuid());
    }

    private static Path owner(EmbeddedMember member) {
        return log(member).resolve("current/owner");
    }
}
