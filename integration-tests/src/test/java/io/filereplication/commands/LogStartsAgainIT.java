package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.TestCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.thirdparty.com.google.protobuf.Value;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Nodes lose their Raft log but keep their files. The new log uses the log indexes of old files again. */
@Tag("long")
class LogStartsAgainIT {
    @TempDir
    Path home;

    @Test
    void aPutIsPublishedWhenTheLogBeganAgainAndItsIndexBelongedToAnOldFile() throws Exception {
        try (Commands commands = new Commands(home)) {
            commands.startAll("n1");
            commands.on("n1", "put", commands.file("old", "OLD").toString(), "current.txt")
                    .succeeds();
            commands.awaitText("n1", "current.txt", "OLD");
            commands.stop("n1");
            TestCluster.wipe(commands.directory("n1").resolve("raft"));
            commands.startMembers("n1");
            commands.await(
                    "n1 takes commands",
                    () -> commands.on("n1", "ls", "--local").code() == 0);

            commands.on("n1", "put", commands.file("new", "NEW").toString(), "current.txt")
                    .succeeds();

            commands.awaitText("n1", "current.txt", "NEW");
            assertThat(commands.on("n1", "get", "current.txt", "-").succeeds().out())
                    .isEqualTo("NEW");
        }
    }

    /** Both nodes lose their Raft log and keep their files. */
    @Test
    void everyMemberGetsWhatIsPutWhenTheLogBeganAgainOnAll() throws Exception {
        try (Commands commands = new Commands(home)) {
            commands.startAll("n1", "n2");
            put(commands, "n1", "SAME", "same.txt");
            put(commands, "n1", "OLD", "late.txt");
            put(commands, "n1", "KEPT", "unregistered.txt");
            commands.awaitText("n2", "unregistered.txt", "KEPT");
            for (String id : List.of("n1", "n2")) {
                commands.stop(id);
                TestCluster.wipe(commands.directory(id).resolve("raft"));
            }
            commands.startMembers("n1", "n2");
            commands.await(
                    "n1 takes commands",
                    () -> commands.on("n1", "ls", "--local").code() == 0);

            put(commands, "n1", "NEW", "late.txt", "--copies", "2");
            put(commands, "n1", "SAME", "same.txt", "--copies", "2");

            for (String id : List.of("n1", "n2")) {
                commands.awaitText(id, "late.txt", "NEW");
                assertThat(commands.published(id, "unregistered.txt")).hasContent("KEPT");
            }
            List<Value> members = commands.on("n1", "stat", "late.txt", "--json", "--timeout", "60s")
                    .succeeds()
                    .json()
                    .get(0)
                    .get("members")
                    .getListValue()
                    .getValuesList();
            assertThat(members)
                    .hasSize(2)
                    .allMatch(member ->
                            member.getStructValue().getFieldsOrThrow("holds").getBoolValue());

            assertThat(commands.on("n1", "status", "--local").succeeds().out()).contains("'fr verify --accept'");
            assertThat(commands.on("n1", "verify", "other/", "--accept").err()).contains("Nothing was done");
            commands.on("n1", "verify", "--accept").succeeds();
            commands.await("it is removed", () -> !Files.exists(commands.published("n1", "unregistered.txt")));
            commands.on("n1", "restore", "unregistered.txt").succeeds();
            commands.awaitText("n1", "unregistered.txt", "KEPT");
            assertThat(commands.published("n2", "unregistered.txt")).hasContent("KEPT");
        }
    }

    private static void put(Commands commands, String id, String text, String path, String... options)
            throws Exception {
        List<String> command =
                new ArrayList<>(List.of("put", commands.file("source", text).toString(), path));
        command.addAll(List.of(options));
        commands.on(id, command.toArray(String[]::new)).succeeds();
    }
}
