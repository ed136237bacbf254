package io.filereplication.cli.backup;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cli.Said;
import io.filereplication.node.control.ExitCode;
import io.filereplication.plugin.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tries each way to restore after each kind of history, on a real node. Each test has a directory, written as '@', that
 * starts with the files a, b and other, and has a backup. {@link KeptRestoreTest} has the histories that take hours.
 */
@Tag("long")
class CompactionWarningTest {
    private static final String WARNING = "a merged file with its inputs";

    /** The columns of the table, in four groups. */
    private static final List<String> WAYS = List.of(
            // Files from the trash.
            "@a",
            "@a --from-version VERSION",
            "@a --replace --json --quiet",
            // A directory from the trash.
            "@",
            "@ --since 1h",
            "@ --removed-from TIME --removed-until TIME",
            "@ --replace",
            // Files from a backup.
            "--from BACKUP @a",
            "--from BACKUP @a --to @renamed",
            "--from BACKUP @a --delete",
            // A directory from a backup.
            "--from BACKUP --replace",
            "--from BACKUP @ --replace",
            "--from BACKUP @ --replace --delete",
            "--from BACKUP @ --to @empty/");

    @TempDir
    static Path home;

    @AutoClose
    private static final LocalCluster cluster = new LocalCluster();

    @TempDir
    Path scratch;

    private final String directory = UUID.randomUUID() + "/";
    private Path backup;

    @BeforeAll
    static void startNode() throws Exception {
        cluster.startFrNode(home, Map.of());
    }

    @BeforeEach
    void backUpThreeFiles() throws IOException {
        play("+a +b +other");
        backup = scratch.resolve("backups");
        backup = Path.of(field("backup BACKUP --prefix @", "directory"));
    }

    private List<String> arguments(String line, Path nodeHome) {
        List<String> words = new ArrayList<>();
        for (String word : line.split(" ", -1)) {
            words.add(word.equals("BACKUP") ? backup.toString() : word.replace("@", directory));
        }
        words.addAll(List.of("--dir", nodeHome.toString()));
        return words;
    }

    private Said fr(String line) {
        return Said.run("", arguments(line, home)).succeeds();
    }

    private Said onTerminal(String reply, String line) {
        return Said.run(reply, arguments(line, home), true);
    }

    private String field(String line, String name) {
        return fr(line + " --json").json().get(0).get(name).getAsString();
    }

    /** Makes the changes that commas separate. "+a" puts a file, "0a" puts an empty one, and "-a" deletes one. */
    private void play(String history) throws IOException {
        for (String change : history.split(", ", -1)) {
            List<String> words = arguments("change", home);
            for (String step : change.split(" ", -1)) {
                String path = directory + step.substring(1);
                Path source = Files.createTempFile(scratch, "source", "");
                Files.writeString(source, step.startsWith("+") ? change + step : "");
                words.add(step.startsWith("-") ? "--rm=" + path : "--put=" + source + "=" + path);
            }
            Said.run("", words).succeeds();
            fr("catch-up");
            // A restore waits for the node's deletes, so that each change becomes a removal of its own.
            onTerminal("", "restore @ --dry-run");
        }
    }

    /** 'W' is a way that warns and asks. 'C' is a removal that the list marks as a compaction. */
    @ParameterizedTest(name = "{0}")
    @CsvSource(delimiter = '|', textBlock = """
            a delete in a quiet directory  | -a -b                    | ... .... ... .... | .
            two deletes                    | -a, -b                   | ... .... ... .... | ..
            a deleted directory            | +new, -a -b -other -new  | ... .... ... .... | .
            ingest in another directory    | +sub/new, -a -b          | ... .... ... .... | .
            an empty marker                | 0marker, -a -b           | ... .... ... .... | .
            ingest after a delete          | -a -b, +new              | WWW WWWW WWW WW.. | .
            an overwrite after a delete    | -a, +b +other            | WWW WWW. WWW .... | ..
            a compaction                   | +m -a -b                 | WWW WWWW WWW WW.. | C
            a compaction in two steps      | +m, -a -b                | WWW WWWW WWW WW.. | C
            a compaction with a marker     | +m 0marker -a -b         | WWW WWWW WWW WW.. | C
            a compaction into an input     | +b -a                    | WWW WWW. WWW .... | C
            two compactions                | +m -a -b, +n -m -other   | WWW WWWW WWW WW.. | CC
            a compaction, then a mistake   | +m -a -b, -m -other      | ... WW.W ... .... | C.
            the same across directories    | +sub/m -a -b, -sub/m     | ... WW.W ... .... | ..
            a mistake, then a compaction   | -a, +m -b -other         | WWW WWWW WWW WW.. | .C
            """)
    void everyWayFollowsOneRule(String name, String history, String warnings, String marks) throws IOException {
        String version = field("ls @a", "lsn");
        play(history);
        String time = field("restore --list @a", "deleted_at");
        String before = fr("ls @ --json").out();

        StringBuilder seen = new StringBuilder();
        for (String way : WAYS) {
            String line = "restore " + way.replace("VERSION", version).replace("TIME", time);
            boolean warns = onTerminal("", line + " --dry-run").succeeds().err().contains(WARNING);
            seen.append(warns ? 'W' : '.');
            if (warns) {
                Said declined = onTerminal("n\n", line);
                assertThat(declined.code()).as(line).isEqualTo(ExitCode.REFUSED.number());
                assertThat(declined.err()).as(line).contains(WARNING, "[y/N]");
            }
        }

        assertThat(seen.toString()).as(name).isEqualTo(warnings.replace(" ", ""));
        assertThat(fr("ls @ --json").out()).isEqualTo(before);
        assertThat(fr("restore --list @").err().lines().map(line -> line.contains("compaction") ? "C" : "."))
                .containsExactly(marks.split(""));
    }

    @ParameterizedTest
    @CsvSource({"restore", "restore --from BACKUP"})
    void theRestoreProceedsAfterConsentAndInAScript(String restore) throws IOException {
        play("+m -a -b -other");

        assertThat(onTerminal("y\n", restore + " @a").succeeds().err()).contains(WARNING, directory + "m (", "[y/N]");
        assertThat(onTerminal("", restore + " @b --yes").succeeds().err()).contains(WARNING);
        assertThat(fr(restore + " @other").err()).contains(WARNING).doesNotContain("[y/N]");
        assertThat(fr("ls @ --json").json()).hasSize(4);
    }

    @Test
    void filesOfOneBackupDoNotReplaceEachOther() throws IOException {
        play("-a -b -other");

        for (String path : List.of("@a", "@b", "@")) {
            assertThat(fr("restore --from BACKUP " + path).err()).doesNotContain(WARNING);
        }
    }

    @Test
    void aDamagedBackupWarnsBecauseItDeletesNothing() throws IOException {
        play("+m -a -b");
        Files.delete(backup.resolve(directory + "b"));

        assertThat(onTerminal("n\n", "restore --from BACKUP --delete").err()).contains(WARNING, "[y/N]");
    }

    @Test
    void theLogIndexOfAnotherClusterIsNotCompared(@TempDir Path otherHome) throws Exception {
        try (var _ = cluster.startFrNode(otherHome, Map.of())) {
            Said.run("merged", arguments("put - @m", otherHome)).succeeds();

            assertThat(Said.run("", arguments("restore --from BACKUP", otherHome))
                            .succeeds()
                            .err())
                    .contains(WARNING);
        }
    }
}
