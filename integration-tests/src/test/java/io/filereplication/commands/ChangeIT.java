package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.Commands.Result;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.apache.ratis.thirdparty.com.google.protobuf.Value;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Several files in one change, on the command line. */
@Tag("slow")
class ChangeIT {
    @TempDir
    Path home;

    @Test
    void filesArePutAndDeletedTogetherOrNotAtAll() throws Exception {
        try (Commands commands = new Commands(home)) {
            commands.startAll("n1");
            String one = commands.file("1.csv", "1").toString();
            String two = commands.file("2.csv", "2").toString();
            String merged = commands.file("merged.csv", "12").toString();

            Result put = commands.on("n1", "put", one, two, "sales/", "--json").succeeds();
            assertThat(put.json())
                    .extracting(entry -> entry.get("path").getStringValue())
                    .containsExactly("sales/1.csv", "sales/2.csv");
            // One log entry contains all operations of the change.
            assertThat(put.json())
                    .extracting(entry -> logIndex(entry))
                    .containsOnly(logIndex(put.json().get(0)));

            commands.on(
                            "n1",
                            "change",
                            "--put",
                            merged + "=sales/all.csv",
                            "--rm",
                            "sales/1.csv",
                            "--rm",
                            "sales/2.csv",
                            "--expect",
                            "sales/1.csv=" + put.json().get(0).get("lsn").getStringValue(),
                            "--expect",
                            "sales/all.csv=absent")
                    .succeeds();
            assertThat(commands.on("n1", "ls", "--json").succeeds().json())
                    .extracting(entry -> entry.get("path").getStringValue())
                    .containsExactly("sales/all.csv");
            assertThat(Files.readString(commands.published("n1", "sales/all.csv")))
                    .isEqualTo("12");

            Result refused = commands.on(
                    "n1",
                    "change",
                    "--put",
                    one + "=sales/3.csv",
                    "--rm",
                    "sales/all.csv",
                    "--expect",
                    "sales/all.csv=1.0");
            assertThat(refused.code()).isEqualTo(5);
            assertThat(refused.err()).contains("sales/all.csv has version", "not 1.0");
            Result conflict = commands.on("n1", "change", "--put", one + "=x", "--put", two + "=x/y");
            assertThat(conflict.code()).as(conflict.err()).isEqualTo(5);
            assertThat(commands.on("n1", "ls", "--json").succeeds().json()).hasSize(1);

            assertThat(commands.on("n1", "rm", "sales/all.csv", "nothing").code())
                    .isEqualTo(3);
            assertThat(commands.on("n1", "ls").succeeds().out()).isEmpty();

            aBlockedPathStopsOnlyItsOwnChange(commands, one, two);
        }
    }

    private static void aBlockedPathStopsOnlyItsOwnChange(Commands commands, String one, String two) throws Exception {
        Path link = Files.createSymbolicLink(commands.published("n1", "link"), Path.of("elsewhere"));
        commands.begin("n1", "put", one, two, "link/"); // waits for the files
        commands.await(
                "the files are registered",
                () -> commands.on("n1", "ls").succeeds().out().contains("link/2.csv"));
        commands.on("n1", "put", one, two, "good/").succeeds();
        commands.awaitText("n1", "good/2.csv", "2");
        commands.await(
                "the node says why it is not ready",
                () -> commands.on("n1", "status").out().contains("blocked on this disk: 2"));
        Result status = commands.on("n1", "status", "--check");
        assertThat(status.code()).isNotZero();
        assertThat(status.out()).contains("cannot get link/1.csv", "remove link");

        Files.delete(link);
        commands.awaitText("n1", "link/2.csv", "2");
        commands.awaitWell("n1");
    }

    private static String logIndex(Map<String, Value> entry) {
        String position = entry.get("lsn").getStringValue();
        return position.substring(0, position.indexOf('.'));
    }
}
