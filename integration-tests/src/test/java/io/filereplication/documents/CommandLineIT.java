package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the shell blocks of docs/cli.md: starts a cluster, and puts, fetches and restores files. Also checks the output
 * that the page shows.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc and GNU tools")
class CommandLineIT {
    @TempDir
    Path home;

    @Test
    void everyBlockOfTheDocumentRuns() throws Exception {
        List<Documents.Block> blocks =
                new ArrayList<>(Documents.blocks(Documents.root().resolve("docs/cli.md"), "sh"));
        assertThat(blocks.remove(0).text())
                .as("the command that builds fr")
                .isEqualTo("mvn -B -ntp -q -DskipTests package\n");
        assertThat(blocks.remove(0).text())
                .as("the commands that install fr, which InstallationIT runs")
                .startsWith("mkdir -p ~/file-replication\n");
        Documents.Block stopping = blocks.remove(blocks.size() - 1);
        Documents.Block sample = Documents.blocks(Documents.root().resolve("docs/cli.md"), "console")
                .get(0);
        try (ShellScript script = new ShellScript(home, "~/fr-cluster")) {
            blocks.forEach(script::add);
            script.add(sample.toString(), writingTranscript(sample)).add(stopping);

            String said = script.run("bash");

            String status = Documents.blocks(Documents.root().resolve("docs/cli.md"), "text")
                    .get(0)
                    .text();
            assertThat(said).containsIgnoringWhitespaces(status.substring(0, status.indexOf("\nn1 ")));
            Path cluster = script.cluster();
            // A slow command adds lines of progress.
            assertThat(Files.readAllLines(cluster.resolve("transcript")))
                    .containsSubsequence(sample.text().lines().toList());
            assertThat(cluster.resolve("n3/files/reports/2026/report.parquet"))
                    .hasSameBinaryContentAs(cluster.resolve("report.parquet"));
            assertThat(cluster.resolve("n3/files/notes/second.txt")).hasContent("a second file");
            assertThat(cluster.resolve("n3/files/parts")).doesNotExist();
            for (String node : List.of("n1", "n2", "n3")) {
                assertThat(Files.readString(cluster.resolve(node + "/log")))
                        .endsWith(node + " has stopped\n")
                        .doesNotContain("WARNING: ");
                assertThat(cluster.resolve(node + "/control.socket")).doesNotExist();
            }
        }
    }

    /**
     * Returns a script that runs the lines after a prompt, and writes them with their output into the file
     * {@code transcript}.
     */
    private static String writingTranscript(Documents.Block session) {
        String commands = session.text()
                .lines()
                .filter(line -> line.startsWith("$ "))
                .map(line -> "echo '" + line + "'\n" + line.substring(2) + "\n")
                .collect(Collectors.joining());
        // A pipe keeps the order, because the CommandServer opens both outputs anew.
        return "{\n" + commands + "} 2>&1 | cat > transcript\n";
    }
}
