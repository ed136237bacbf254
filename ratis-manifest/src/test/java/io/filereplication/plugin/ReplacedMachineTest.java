package io.filereplication.plugin;

import static io.filereplication.Attributes.NONE;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.FileVersion;
import io.filereplication.Problem;
import io.filereplication.cli.Said;
import io.filereplication.config.NodeSettings;
import io.filereplication.membership.JoinHandler;
import io.filereplication.status.DiskProbe;
import io.filereplication.status.NodeStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.apache.ratis.conf.Parameters;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Three machines with one list, after disks or entire machines were replaced. */
@Tag("long")
class ReplacedMachineTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final FilePath SINGLE = FilePath.of("single");

    @TempDir
    Path directory;

    /** The list that a node gets at its next start. */
    private final Map<String, EmbeddedMember> list = new TreeMap<>();

    private final Map<String, FileReplicationNode> running = new ConcurrentHashMap<>();

    @BeforeEach
    void listMachines() throws IOException {
        for (String name : List.of("n1", "n2", "n3")) {
            list.put(name, EmbeddedMember.of(name, directory));
        }
    }

    @AfterEach
    void close() {
        running.values().parallelStream().forEach(FileReplicationNode::close);
    }

    @Test
    void machinesWithGeneratedIdsMoveToTheAddressesOfTheirNames() throws Exception {
        startAll();
        for (String name : List.of("n2", "n3")) {
            loseDisk(name);
            start(name);
            awaitHealthyGroup();
        }
        close();
        listMachines();

        startAll();

        loseDisk("n1"); // The log that n1 now replays still has the old addresses.
        start("n1");
        awaitHealthyGroup();
    }

    @Test
    void theCommandRemovesNoMemberByItsName() throws Exception {
        startAll();
        loseDisk("n3");
        start("n3");
        awaitHealthyGroup();

        for (String machine : List.of("n1", "n3")) {
            Said said = fr(machine, "member", "remove", "n3");
            assertThat(said.code()).isEqualTo(2);
            assertThat(said.err()).contains("Nothing was removed", id("n3"));
        }
        awaitHealthyGroup();

        assertThat(fr("n1", "member", "remove", id("n3")).out()).contains("continues without " + id("n3"));
        assertThat(fr("n1", "member", "remove", id("n3")))
                .isEqualTo(new Said(
                        0,
                        "Nothing was removed; voters: 2\n",
                        id("n3") + " is not a member. The members are n1, n2\n"));
    }

    @Test
    void aMachineAtAnotherAddressWaitsUntilItsPredecessorIsSilent() throws Exception {
        startAll();
        FileReplicationNode predecessor = running.remove("n3");
        running.put("predecessor", predecessor);
        Map<String, EmbeddedMember> outdated = Map.copyOf(list);
        list.put("n3", EmbeddedMember.of("n3", directory.resolve("new")));

        start("n3");
        awaitStatus("n3", "n3 has the same name, and still runs");
        running.remove("predecessor").close();
        awaitHealthyGroup();

        running.remove("n1").close();
        start("n1");
        running.remove("n2").close();
        start("n2");
        awaitHealthyGroup();
        EmbeddedMember successor = list.put("n3", outdated.get("n3"));
        try (FileReplicationNode removed =
                configured(list.get("n3").data(), peers(), "n3").build()) {
            removed.start();
            awaitStatus(
                    "n3",
                    "was replaced by " + id("n3") + " at " + successor.peer().getAddress());
        }

        for (String name : List.of("n1", "n2")) {
            running.remove(name).close();
            start(name);
        }
        awaitHealthyGroup();
    }

    @Test
    void aFileThatWasOnlyOnTheLostDiskIsUnavailableUntilItsBytesReturn() throws Exception {
        startAll();
        Path source = putOnlyOnN3();
        loseDisk("n3");

        start("n3");

        awaitVoters();
        await().atMost(BOUND)
                .untilAsserted(() -> assertThat(running.get("n1").group().unavailable(2))
                        .map(FileVersion::path)
                        .containsExactly(SINGLE));
        running.remove("n3").close();
        Files.copy(source, list.get("n3").data().resolve("files/single"));
        start("n3");
        assertThat(running.get("n1").files().awaitLocal(SINGLE, BOUND)).succeedsWithin(BOUND);
    }

    @Test
    void aMachineAtAnotherAddressWaitsForTheOnlyCopyOfAFile() throws Exception {
        startAll();
        putOnlyOnN3();
        running.remove("n3").close();
        list.put("n3", EmbeddedMember.of("n3", directory.resolve("new")));
        for (String name : List.of("n1", "n2")) {
            running.remove(name).close();
            start(name); // The new address in their lists does not prove that the old disk is gone.
        }

        start("n3");

        awaitStatus("n3", "No member has sent single", "'fr member remove --force'");
        assertThat(voters("n1")).containsExactlyInAnyOrder("n1", "n2", "n3");
        assertThat(fr("n1", "member", "remove", "n3", "--force", "--wait", "2m").code())
                .isZero();
        awaitVoters();
    }

    @Test
    void aMachineThatHasLostOnlyItsFilesCountsForReplacementsButNotForARemoval() throws Exception {
        startAll();
        Path data = list.get("n2").data();
        Path raft = data.resolve("raft")
                .resolve(NodeSettings.groupId("files").getUuid().toString());
        await().atMost(BOUND).until(() -> DiskProbe.haveSameRootId(data.resolve("files"), raft));
        running.remove("n2").close();
        Files.move(data.resolve("files"), directory.resolve("lost claim"));
        start("n2");
        awaitStatus("n2", "is not the one that this node had before");

        running.remove("n3").close();
        list.put("n3", EmbeddedMember.of("n3", directory.resolve("new")));
        start("n3");
        awaitVoters();

        putOnlyOnN3();
        loseDisk("n3");
        start("n3");
        awaitVoters();

        running.get("n1").files().delete(SINGLE); // a stopped member could not deny it
        String third = id("n3");
        running.remove("n3").close(); // so that it does not request to join again
        assertThat(fr("n1", "member", "remove", third, "--wait", "2m").code()).isZero();
        await().atMost(BOUND)
                .untilAsserted(() -> assertThat(fr("n2", "member", "remove", "n1", "--wait", "2s")
                                .err())
                        .contains("n2: The storage root", "'fr verify --accept'"));
        assertThat(running.get("n2").group().acceptManifestAsync()).succeedsWithin(BOUND);
        assertThat(fr("n2", "member", "remove", "n1", "--wait", "2m").code()).isZero();
    }

    /** The runbook's way out of a split brain. */
    @Test
    void aMachineThatKeepsTheFilesOfAHistoryWithAHigherTermJoins() throws Exception {
        EmbeddedMember n3 = list.remove("n3");
        startAll();
        Map<String, String> alone = Map.of("node.machine", "n3", "node.peers", entry(n3));
        Path raft = n3.data().resolve("raft");
        for (int i = 0; i < 2; i++) {
            try (FileReplicationNode node =
                    FileReplicationNode.newBuilder().configure(n3.data(), alone).build()) {
                node.start();
                node.files().put(SINGLE, Files.writeString(directory.resolve("source"), "version " + i), NONE);
            }
            Files.writeString(
                    raft.resolve(NodeSettings.groupId("files").getUuid() + "/current/raft-meta"),
                    "term=1000\nvotedFor=n3\n");
        }
        Files.move(raft, directory.resolve("abandoned"));
        list.put("n3", n3);

        start("n3");

        awaitVoters();
    }

    @Test
    void afterTheLossOfTwoDisksEachNodeNamesTheCauseOfTheMissingLeader() throws Exception {
        startAll();
        loseDisk("n2");
        loseDisk("n3");
        // While n1 still knows a leader, it confirms the losses, and the nodes take new ids instead of waiting.
        awaitNoLeader("n1", "check that a majority", "'fr status'");

        start("n2");
        start("n3");

        awaitNoLeader("n1", "n2 and n3 do not vote", "'fr status'");
        awaitNoLeader("n2", "this node does not vote yet", "recover a member that has its log");
    }

    private void awaitNoLeader(String name, String... words) {
        await().atMost(BOUND)
                .untilAsserted(() -> assertThat(running.get(name).group().raftProblem())
                        .hasValueSatisfying(problem -> {
                            assertThat(problem.details().code()).isEqualTo(Problem.Code.NO_LEADER);
                            assertThat(problem.sentence()).contains(words);
                        }));
    }

    @Test
    void aJoiningNodeThatListsOnlyItselfSaysWhyItWaits() throws Exception {
        list.keySet().retainAll(List.of("n1"));

        start("n1");

        awaitStatus("n1", "waits until a member adds it", "remove node.join");
        assertThat(running.get("n1").group().raftProblem())
                .hasValueSatisfying(
                        problem -> assertThat(problem.details().code()).isEqualTo(Problem.Code.JOINING));
    }

    @Test
    void aProgramWhoseMainHasReturnedKeepsRunningWhileItsNodeJoins() throws Exception {
        EmbeddedMember n3 = list.remove("n3");
        startAll();
        running.get("n1").files().put(SINGLE, Files.writeString(directory.resolve("source"), "content"), NONE);
        list.put("n3", n3);
        Path output = directory.resolve("output");

        Process program = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-XX:-UsePerfData",
                        "-Djava.io.tmpdir=" + directory,
                        "-cp",
                        System.getProperty("java.class.path"),
                        ProgramOfN3.class.getName(),
                        n3.data().toString(),
                        peers())
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
        try {
            await().atMost(BOUND)
                    .until(() -> !program.isAlive() || Files.exists(n3.data().resolve("files/single")));
            assertThat(program.isAlive()).as(Files.readString(output)).isTrue();
        } finally {
            assertThat(program.destroyForcibly().onExit()).succeedsWithin(BOUND);
        }
    }

    static final class ProgramOfN3 {
        private ProgramOfN3() {}

        public static void main(String[] arguments) throws IOException {
            configured(Path.of(arguments[0]), arguments[1], "n3").build().start();
        }
    }

    private static FileReplicationNode.Builder configured(Path data, String peers, String name) {
        return FileReplicationNode.newBuilder()
                .configure(
                        data,
                        Map.of(
                                "node.peers",
                                peers,
                                "node.machine",
                                name,
                                "node.join",
                                "true",
                                FileReplicationConfigKeys.INSECURE_NETWORK_KEY,
                                "true"));
    }

    private String peers() {
        return list.values().stream().map(ReplacedMachineTest::entry).collect(joining(","));
    }

    private static String entry(EmbeddedMember machine) {
        return machine.peer().getId() + "=" + machine.peer().getAddress() + ":" + machine.dataPort();
    }

    private void startAll() throws Exception {
        for (String name : list.keySet()) {
            start(name);
        }
        awaitHealthyGroup();
    }

    private void start(String name) throws IOException {
        Parameters parameters = new Parameters();
        parameters.put(JoinHandler.GONE_PARAMETER, Duration.ofSeconds(3), Duration.class);
        FileReplicationNode node = configured(list.get(name).data(), peers(), name)
                .setParameters(parameters)
                .setCopies(1)
                .build();
        running.put(name, node);
        node.start();
    }

    private void loseDisk(String name) throws IOException {
        running.remove(name).close();
        Path lost = Files.createTempDirectory(directory, "lost");
        for (String part : List.of("raft", "files")) {
            Files.move(list.get(name).data().resolve(part), lost.resolve(part));
        }
    }

    /** Returns a file with the same bytes. */
    private Path putOnlyOnN3() throws Exception {
        Path source = Files.write(directory.resolve("large"), new byte[8 << 20]);
        FileReplicationNode n3 = running.get("n3");
        n3.limitOutgoing(OptionalLong.of(20_000), OptionalLong.empty());
        n3.files().put(SINGLE, source, NONE);
        return source;
    }

    private void awaitVoters() {
        await().atMost(BOUND).untilAsserted(() -> {
            List<String> ids = running.keySet().stream().map(this::id).toList();
            for (String name : running.keySet()) {
                assertThat(running.get(name)
                                .group()
                                .manifest()
                                .session(running.get(name)
                                        .group()
                                        .members()
                                        .here()
                                        .id()))
                        .isNotNull();
                assertThat(voters(name)).containsExactlyInAnyOrderElementsOf(ids);
            }
        });
    }

    /** Waits until the running nodes are the voters, report no problem, and get each other's files. */
    private void awaitHealthyGroup() throws Exception {
        awaitVoters();
        for (String name : running.keySet()) {
            await().atMost(BOUND).until(running.get(name).group()::fullyCaughtUp);
            Path source = Files.createTempFile(directory, "from", name);
            Files.writeString(source, source.toString().repeat(5_000));
            FilePath path = FilePath.of(source.getFileName().toString());
            running.get(name).files().put(path, source, NONE);
            assertThat(running.values())
                    .allSatisfy(node ->
                            assertThat(node.files().awaitLocal(path, BOUND)).succeedsWithin(BOUND));
        }
        await().atMost(BOUND)
                .untilAsserted(() -> assertThat(running.values())
                        .allSatisfy(
                                node -> assertThat(node.group().members().here().problems())
                                        .isEmpty()));
    }

    private void awaitStatus(String name, String... words) {
        await().atMost(BOUND)
                .pollInterval(Duration.ofMillis(300))
                .untilAsserted(
                        () -> assertThat(fr(name, "status", "--local").out().replaceAll("\\s+", " "))
                                .contains(words));
    }

    private List<String> voters(String name) {
        return running.get(name).group().members().here().members().stream()
                .map(NodeStatus.Member::id)
                .map(Object::toString)
                .toList();
    }

    private String id(String name) {
        return running.get(name).server().getId().toString();
    }

    private Said fr(String name, String... arguments) {
        Stream<String> node = Stream.of("--dir", list.get(name).data().toString());
        return Said.run("", Stream.concat(Stream.of(arguments), node).toList());
    }
}
