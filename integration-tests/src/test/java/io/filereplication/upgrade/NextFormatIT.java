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
 * Old and new nodes in one cluster: the upgrade to a build with a new log format, the way back, and the moment after
 * which there is none.
 *
 * <p>The old build is the present one, or the jar that the system property {@code old.jar} names.
 */
@Tag("long")
class NextFormatIT {
    private static final List<String> NODES = List.of("n1", "n2", "n3");

    @TempDir
    Path home;

    private Commands commands;
    private NextFormat next;

    @BeforeEach
    void startOldNodes() throws Exception {
        next = NextFormat.compile(Files.createDirectory(home.resolve("next")));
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

    private void startNext(String id) throws Exception {
        commands.launch(id, next.command(node(id)));
    }

    private void upgrade(String... ids) throws Exception {
        for (String id : ids) {
            commands.stop(id);
        }
        for (String id : ids) {
            startNext(id);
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

    @Test
    void nodesCanReturnToTheOldBuildUntilTheNewFormatIsEnabled() throws Exception {
        commands.awaitWell("n1");
        put("n1", "by-an-old-node");
        upgrade("n1");
        commands.awaitWell("n1");
        put("n1", "by-the-first-new-node");
        put("n2", "by-an-old-node-with-a-new-one");
        assertThat(commands.on("n1", "member", "enable-format").err())
                .contains("format " + next.number() + " is not enabled", "[n2, n3]");

        upgrade("n2", "n3");
        commands.awaitWell("n2");
        Commands.Result tooEarly = putOfTheNextFormat("n3");
        assertThat(tooEarly.code()).as(tooEarly.err()).isEqualTo(5);
        assertThat(tooEarly.err()).contains("needs log format " + next.number());
        long before = newestSnapshot("n2");
        put("n2", "by-new-nodes");
        commands.await("the new build writes a snapshot for the old one to load", () -> newestSnapshot("n2") > before);

        returnToTheOldBuild("n2");
        commands.awaitWell("n2");
        put("n2", "after-the-way-back");
        upgrade("n2");
        commands.awaitWell("n2");
        put("n2", "after-the-second-upgrade"); // so n1 has applied the new session of n2

        assertThat(commands.on("n1", "member", "enable-format").succeeds().out())
                .contains("Log format " + next.number() + " is enabled");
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
