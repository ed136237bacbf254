package io.filereplication.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.disk.Trees;
import io.filereplication.manifest.Manifest;
import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The runbook's commands on the servers and nodes of an application. */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("long")
class EmbeddedCommandsTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(90);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final Path directory = cluster.directory();
    private final RaftGroupId id = cluster.id();
    private final EmbeddedMember n1 = cluster.member("n1");
    private final EmbeddedMember n2 = cluster.member("n2");

    private static Said fr(EmbeddedMember member, Object... words) {
        List<String> arguments = new ArrayList<>();
        for (Object word : words) {
            arguments.add(word.toString());
        }
        arguments.addAll(List.of("--dir", member.data().toString()));
        return Said.run("", arguments);
    }

    private void put(EmbeddedMember member, String path) throws IOException {
        fr(member, "put", cluster.source(path), path).succeeds();
    }

    private static void awaitHealthy(EmbeddedMember member) {
        await().atMost(TIMEOUT)
                .pollInterval(Duration.ofMillis(500))
                .untilAsserted(() -> fr(member, "status", "--check").succeeds());
    }

    @Test
    void anOperatorRestoresFilesAndRecoversFromTheLossOfTheQuorum() throws Exception {
        RaftGroup group = RaftGroup.valueOf(id, n1.peer(), n2.peer());
        // The command must find the log in the second directory too.
        RaftProperties ofFirst = n1.properties();
        RaftServerConfigKeys.setStorageDir(
                ofFirst, List.of(directory.resolve("other").toFile(), n1.raft().toFile()));
        cluster.start(n1.builder(group));
        cluster.start(n2.builder(group));
        awaitHealthy(n1);
        String ofFiles = cluster.server(n1).group(id).id().getUuid().toString();
        assertThat(fr(n2, "status", "--json").out()).contains(ofFiles);

        put(n1, "a");
        put(n1, "b");
        assertThat(fr(n2, "get", "b", "-", "--wait", "1m").succeeds().out()).isEqualTo("b");
        Path backups = directory.resolve("backups");
        fr(n2, "backup", backups).succeeds();
        fr(n1, "rm", "a").succeeds();
        fr(n1, "restore", "a").succeeds();
        fr(n1, "rm", "b").succeeds();
        fr(n1, "trash", "empty", "b").succeeds();
        assertThat(fr(n1, "ls").succeeds().out()).doesNotContainPattern("(?m)\\bb$");
        fr(n1, "restore", "--from", backups, "b").succeeds();
        fr(n1, "verify").succeeds();
        assertThat(fr(n1, "member", "recover").err()).contains("stop the node first");

        cluster.stopAll();
        Trees.delete(n2.raft().resolve(ofFiles));
        n1.builder(group).setProperties(ofFirst).build().close();
        assertThat(fr(n1, "member", "recover").succeeds().out()).contains("n1, n2", "files       2", "Nothing was");
        assertThat(fr(n1, "member", "recover", "--force").succeeds().out())
                .contains("without the directory " + ofFiles, "the application's groups must stay");
        cluster.start(n1.builder(group));
        put(n1, "c");
        cluster.start(n2.builder(group));

        await().atMost(TIMEOUT)
                .untilAsserted(
                        () -> assertThat(fr(n2, "status", "--local").out()).contains("belong to the history"));
        fr(n2, "catch-up").succeeds();
        fr(n2, "verify", "--accept").succeeds();
        awaitHealthy(n2);
        put(n2, "d");
        for (String path : List.of("a", "b", "c", "d")) {
            assertThat(fr(n2, "get", path, "-", "--wait", "1m").succeeds().out())
                    .isEqualTo(path);
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theRecoveryOfANodeNamesNoGroupsOfAnApplication(boolean opensTheSocketItself) throws Exception {
        Map<String, String> settings = Map.of("node.id", "n1", "node.peers", n1.entry());
        Path control = opensTheSocketItself ? directory.resolve("control") : n1.data();
        try (FileReplicationNode node =
                FileReplicationNode.newBuilder().configure(n1.data(), settings).build()) {
            node.start();
            if (opensTheSocketItself) {
                assertThat(node.group().openControlSocket(control)).isTrue();
            }
            put(n1, "a");
        }

        Said recovered = Said.run("", List.of("member", "recover", "--force", "--dir", control.toString()));

        assertThat(recovered.succeeds().out())
                .contains("let the others join without their Raft directories.")
                .doesNotContain("application's groups");
    }

    @Test
    void anOperatorChangesFilesAndAddsAServerToFilesThatDoNotFollow() throws Exception {
        RaftGroup group = RaftGroup.valueOf(id, n1.peer());
        cluster.start(n1.builder(group).followMembers(false));
        cluster.start(n2.builder(RaftGroup.valueOf(id)).followMembers(false));
        awaitHealthy(n1);
        Path source = Files.createDirectory(directory.resolve("tree"));
        Files.writeString(source.resolve("a"), "synced");
        Files.writeString(n1.data().resolve("files/old"), "registered");

        fr(n1, "sync", source, "mirror/", "--cache", "off").succeeds();
        fr(n1, "cp", "-r", "mirror/", "draft/").succeeds();
        fr(n1, "mv", "draft/a", "final").succeeds();
        fr(n1, "register", "old").succeeds();
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(new RaftProperties())
                .build()) {
            assertThat(client.admin()
                            .setConfiguration(List.of(n1.peer(), n2.peer()))
                            .isSuccess())
                    .isTrue();
        }
        // The runbook's rule for a stop needs the exit code, because a new server knows no members of the files.
        assertThat(fr(n2, "status", "--check").code()).isEqualTo(ExitCode.NOT_WELL.number());
        fr(n1, "member", "add", n2.entry(), "--wait", "90s").succeeds();

        awaitHealthy(n2);
        Path view = directory.resolve("view");
        fr(n2, "view", "", view).succeeds();
        assertThat(view.resolve("mirror/a")).hasContent("synced");
        assertThat(view.resolve("final")).hasContent("synced");
        assertThat(view.resolve("old")).hasContent("registered");
        assertThat(view.resolve("draft")).doesNotExist();
    }

    @Test
    void getDoesNotWaitForAFileThatTheFilterLeavesOut() throws Exception {
        RaftGroup group = RaftGroup.valueOf(id, n1.peer(), n2.peer());
        cluster.start(n1.builder(group));
        cluster.start(n2.builder(group).configureGroups(settings -> settings.withFilter((path, attributes) -> false)));
        awaitHealthy(n1);
        fr(n1, "put", cluster.source("a"), "a", "--copies", "1").succeeds();

        assertThat(fr(n2, "get", "a", "-", "--wait", "1h").code()).isEqualTo(ExitCode.NOT_HERE.number());
    }

    @Test
    void aRecoveryThatCouldLoseSomethingIsRejected() throws Exception {
        RaftGroup group = RaftGroup.valueOf(id, n1.peer());
        n1.builder(group)
                .configureGroups(settings -> settings.withFilter((path, attributes) -> false))
                .build()
                .close();
        Said filtered = fr(n1, "member", "recover", "--force");
        n2.builder(RaftGroup.valueOf(id, n2.peer()))
                .configureGroups(settings -> settings.withManifest(new Manifest(id)))
                .build()
                .close();
        Said inside = fr(n2, "member", "recover", "--force");

        assertThat(List.of(filtered.code(), inside.code())).containsOnly(ExitCode.USAGE.number());
        assertThat(filtered.err()).contains("has a filter");
        assertThat(inside.err()).contains("inside the application's state machine");
    }

    @Test
    void aDirectoryThatWasCopiedOrMovedNeedsItsPaths() throws Exception {
        cluster.start(n1.builder(RaftGroup.valueOf(id, n1.peer())));
        put(n1, "a");
        cluster.stopAll();
        EmbeddedMember copy = cluster.member("copy");
        Files.copy(n1.data().resolve("control.properties"), copy.data().resolve("control.properties"));
        assertThat(fr(copy, "member", "recover", "--force").err()).contains("was written in", "--files and --raft");

        Path home = Files.move(n1.data().getParent(), directory.resolve("moved"));
        EmbeddedMember moved = new EmbeddedMember(n1.peer(), home.resolve("data"), home.resolve("raft"));
        assertThat(fr(moved, "member", "recover", "--raft", moved.raft()).err()).contains("was written in");
        assertThat(fr(moved, "member", "recover", "--raft", moved.raft(), "--files", home.resolve("data/files"))
                        .succeeds()
                        .out())
                .contains("files       1");
    }

    @Test
    void aSurvivorWithoutItsLogNeedsItsAddress() throws Exception {
        RaftGroup group = RaftGroup.valueOf(id, n1.peer());
        cluster.start(n1.builder(group));
        put(n1, "a");
        String ofFiles = cluster.server(n1).group(id).id().getUuid().toString();
        cluster.stopAll();
        Trees.delete(n1.raft().resolve(ofFiles));

        assertThat(fr(n1, "member", "recover", "--force").err()).contains("has no address of n1", ofFiles);
        String peer = n1.entry();
        fr(n1, "member", "recover", "--force", "--id", "n1", "--peer", peer, "--group", ofFiles, "--raft", n1.raft())
                .succeeds();

        cluster.start(n1.builder(group));
        put(n1, "b");
        assertThat(fr(n1, "get", "a", "-").succeeds().out()).isEqualTo("a");
    }
}
