package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Nodes with default settings continue after a pause for which Ratis would close its server. */
@Tag("long")
class SuspensionIT {
    private static final Duration PAUSE = Duration.ofSeconds(90);
    private static final List<String> ALL = List.of("n1", "n2", "n3");

    private final Map<String, Process> nodes = new HashMap<>();

    @TempDir
    Path home;

    /** The leader sleeps first and wakes first, so it still believes in its term and in files that are outdated. */
    @Test
    void suspendedNodesHealAndTheFormerLeaderBringsNothingBack() throws Exception {
        try (Commands commands = new Commands(home)) {
            List<String> peers = new ArrayList<>();
            ALL.forEach(id -> peers.addAll(List.of("--peer", commands.peer(id))));
            for (String id : ALL) {
                nodes.put(id, commands.start(id, peers.toArray(String[]::new)));
            }
            ALL.forEach(commands::awaitWell);
            put(commands, "n1", "d/replaced", "old");
            put(commands, "n1", "d/deleted", "old");
            ALL.forEach(id -> commands.awaitText(id, "d/deleted", "old"));
            String leader = leader(commands);
            List<String> others = ALL.stream().filter(id -> !id.equals(leader)).toList();

            try {
                signal("-STOP", List.of(leader));
                put(commands, others.get(0), "d/replaced", "new");
                commands.on(others.get(1), "rm", "d/deleted").succeeds();
                signal("-STOP", others);
                assertThat(nodes.get(leader).waitFor(PAUSE.toSeconds(), TimeUnit.SECONDS))
                        .isFalse();
                signal("-CONT", List.of(leader));

                assertThat(commands.on(
                                        leader,
                                        "get",
                                        "-r",
                                        "--local",
                                        "d/",
                                        home.resolve("copy").toString())
                                .err())
                        .contains("No quorum confirms that this node is current");
            } finally {
                signal("-CONT", ALL);
            }

            ALL.forEach(commands::awaitWell);
            for (String id : ALL) {
                put(commands, id, "from-" + id, id);
            }
            for (String id : ALL) {
                ALL.forEach(writer -> commands.awaitText(id, "from-" + writer, writer));
                commands.awaitText(id, "d/replaced", "new");
                commands.await("the delete on " + id, () -> !Files.exists(commands.published(id, "d/deleted")));
                assertThat(nodes.get(id).isAlive()).isTrue();
            }
        }
    }

    private static String leader(Commands commands) throws Exception {
        return commands.on("n1", "status", "--json")
                .succeeds()
                .json()
                .get(0)
                .get("members")
                .getListValue()
                .getValues(0)
                .getStructValue()
                .getFieldsOrThrow("leader")
                .getStringValue();
    }

    private static void put(Commands commands, String id, String path, String text) throws Exception {
        commands.on(id, "put", commands.file("source", text).toString(), path).succeeds();
    }

    private void signal(String signal, List<String> ids) throws Exception {
        for (String id : ids) {
            Process kill = new ProcessBuilder(
                            "kill", signal, Long.toString(nodes.get(id).pid()))
                    .start();
            assertThat(kill.waitFor(1, TimeUnit.MINUTES)).isTrue();
        }
    }
}
