package io.filereplication.upgrade;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Old and new nodes in one cluster: one release reads a new log format, the next one enables it, and a node can always
 * return to the previous release.
 *
 * <p>The old build is the present one, or the jar that the system property {@code old.jar} names.
 */
@Tag("long")
class NextFormatIT {
    private static final List<String> NODES = List.of("n1", "n2", "n3");

    @TempDir
    Path home;

    private Commands commands;
    private NextFormat reading;

    @BeforeEach
    void startOldNodes() throws Exception {
        reading = NextFormat.reading(Files.createDirectory(home.resolve("reading")));
        commands = new Commands(home);
        for (String id : NODES) {
            startOld(id);
        }
    }

    @AfterEach
    void stop() throws Exception {
        commands.close();
    }

    private List<String> node(String id) throws Exception {
        List<String> arguments = new ArrayList<>(List.of(
                "node",
                "--dir",
                Files.createDirectories(commands.directory(id)).toString(),
                "--id",
                id,
                "--secrets",
                home.resolve("secret").toString(),
                "--http",
                "off",
                Commands.TRUSTED_NETWORK,
                "-D",
                "raft.server.snapshot.auto.trigger.threshold=2"));
        for (String peer : NODES) {
            arguments.addAll(List.of("--peer", commands.peer(peer)));
        }
        return commands.command(arguments);
    }

    private void startOld(String id) throws Exception {
        List<String> command = node(id);
        command.replaceAll(word -> word.endsWith("-cli.jar") ? System.getProperty("old.jar", word) : word);
        commands.launch(id, command);
    }

    private void restartWith(NextFormat build, String... ids) throws Exception {
        for (String id : ids) {
            commands.stop(id);
        }
        for (String id : ids) {
            commands.launch(id, build.command(node(id)));
        }
    }

    private void returnToTheOldBuild(String id) throws Exception {
        commands.stop(id);
        startOld(id);
    }

    /** Puts a file on one node, and waits until all have it. */
    private void put(String id, String path, String... options) throws Exception {
        Path file = commands.file("source", path);
        List<String> arguments = new ArrayList<>(List.of("put", file.toString(), path));
        arguments.addAll(List.of(options));
        commands.on(id, arguments.toArray(String[]::new)).succeeds();
        for (String each : NODES) {
            commands.awaitText(each, path, path);
        }
    }

    private Commands.Result putOfTheNextFormat(String id) throws Exception {
        return commands.on(
                id,
                "put",
                commands.file("source", "new").toString(),
                "new",
                "--attribute",
                NextFormat.ATTRIBUTE + "=1");
    }

    /** The log index of the newest snapshot, or -1. */
    private long newestSnapshot(String id) throws Exception {
        return commands.inRaftStorage(id, "sm").stream()
                .filter(name -> name.matches("snapshot\\.\\d+_\\d+"))
                .mapToLong(name -> Long.parseLong(name.substring(name.indexOf('_') + 1)))
                .max()
                .orElse(-1);
    }

    private void assertIsNotEnabled(String id) throws Exception {
        Commands.Result tooEarly = putOfTheNextFormat(id);
        assertThat(tooEarly.code()).as(tooEarly.err()).isEqualTo(5);
        assertThat(tooEarly.err()).contains("needs log format " + reading.number());
    }

    @Test
    void oneReleaseReadsAFormatAndTheNextOneEnablesIt() throws Exception {
        NextFormat enabling = NextFormat.enabling(Files.createDirectory(home.resolve("enabling")));
        commands.awaitWell("n1");
        put("n1", "by-an-old-node");
        restartWith(reading, "n1");
        commands.awaitWell("n1");
        put("n1", "by-the-first-new-node");
        put("n2", "by-an-old-node-with-a-new-one");

        restartWith(reading, "n2", "n3");
        commands.awaitWell("n2");
        long before = newestSnapshot("n2");
        put("n2", "by-new-nodes");
        put("n3", "by-the-last-new-node");
        assertIsNotEnabled("n3");
        commands.await("the new build writes a snapshot for the old one to load", () -> newestSnapshot("n2") > before);

        returnToTheOldBuild("n2");
        commands.awaitWell("n2");
        put("n2", "after-the-way-back");
        restartWith(enabling, "n1");
        commands.awaitWell("n1");
        put("n1", "beside-a-node-that-is-two-releases-behind");
        assertIsNotEnabled("n1");

        restartWith(reading, "n2");
        commands.await("n1 enables the format", () -> putOfTheNextFormat("n3").code() == 0);
        commands.awaitText("n1", "new", "new");
        restartWith(reading, "n1");
        commands.awaitWell("n1");
        put("n1", "after-the-return-to-the-previous-release");
    }

    @Test
    void anOperatorEnablesTheFormatEarlyAndEndsTheWayBack() throws Exception {
        commands.awaitWell("n1");
        restartWith(reading, "n1");
        commands.awaitWell("n1");
        assertThat(commands.on("n1", "member", "enable-format").err())
                .contains("format " + reading.number() + " is not enabled", "[n2, n3]");
        restartWith(reading, "n2", "n3");
        commands.awaitWell("n2");
        put("n2", "from-n2"); // so n1 has applied the new sessions
        put("n3", "from-n3");

        assertThat(commands.on("n1", "member", "enable-format").succeeds().out())
                .contains("Log format " + reading.number() + " is enabled");
        commands.awaitWell("n1"); // so n3 has applied the entry that enables the format
        putOfTheNextFormat("n3").succeeds();
        commands.awaitText("n1", "new", "new");

        returnToTheOldBuild("n1");
        commands.await(
                "n1 says that it needs the new build",
                () -> commands.on("n1", "status", "--local").out().contains("start this node with a newer build"));
        assertThat(commands.published("n1", "new")).hasContent("new");
    }
}
