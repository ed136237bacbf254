package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the shell blocks of docs/cli.md: starts a cluster, and puts, fetches and restores files. */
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
        try (ShellScript script = new ShellScript(home, "/tmp/cluster")) {
            blocks.forEach(script::add);

            script.run("bash");

            Path cluster = script.cluster();
            assertThat(cluster.resolve("n3/files/reports/2026/report.parquet"))
                    .hasSameBinaryContentAs(cluster.resolve("report.parquet"));
            assertThat(cluster.resolve("n3/files/notes/second.txt")).hasContent("a second file");
            assertThat(cluster.resolve("n3/files/parts")).doesNotExist();
            for (String node : List.of("n1", "n2", "n3")) {
                assertThat(Files.readString(cluster.resolve(node + "/log"))).endsWith(node + " has stopped\n");
                assertThat(cluster.resolve(node + "/control.socket")).doesNotExist();
            }
        }
    }
}
