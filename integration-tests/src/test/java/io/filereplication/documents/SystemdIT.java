package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.TestCluster;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Installs and upgrades the distribution with the commands of docs/deploy/systemd.md, in a temporary directory. */
@EnabledOnOs(value = OS.LINUX, disabledReason = "the training needs Linux")
@Tag("long")
class SystemdIT {
    /** Replaces the programs that need root, and unpacks the archive as an operator does. */
    private static final String PRELUDE = """
            set -euo pipefail
            useradd() { :; }
            install() { :; }
            systemctl() { echo "$1, with $(find "$HOME/opt" -name '*.aot' | wc -l) caches"; }
            mkdir opt bin unpacked && cd unpacked
            tar -xzf "$TARGET"/file-replication-*.tar.gz --strip-components 1
            bin/fr secret generate ../generated
            """;

    private static final String FROM_CACHE = "io.filereplication.cli.Main source: shared objects file";

    @TempDir
    Path home;

    @Test
    void commandsAndNodesUseTheirCachesAndTheTrainingPrecedesTheStop() throws Exception {
        List<String> blocks = Pattern.compile("(?m)(^ {4}.*\n)+")
                .matcher(Documents.read("docs/deploy/systemd.md"))
                .results()
                .map(MatchResult::group)
                .map(block -> block.replace("/opt/", "~/opt/").replace("/usr/local/bin/", "~/bin/"))
                .toList();
        String training = "~/opt/file-replication/libexec/train";
        assertThat(blocks.get(0)).contains(training);
        // The training is expensive, so only the upgrade runs it.
        String script = PRELUDE
                + blocks.get(0).replace(training, "")
                + commandLogging("installed")
                + blocks.get(1)
                + commandLogging("upgraded");
        Map<String, String> environment = Map.of(
                "HOME", home.toString(),
                "JAVA_HOME", System.getProperty("java.home"),
                "PATH", home.resolve("bin") + ":/usr/bin:/bin",
                "TARGET", Documents.root().resolve("ratis-manifest/target").toString());

        try (Commands commands = new Commands(home, List.of(), environment)) {
            Process operator = commands.launch("operator", List.of("bash", "-c", "cd\n" + script));
            commands.expectDeath("operator");
            assertThat(operator.onExit()).succeedsWithin(TestCluster.LONG_TIMEOUT.multipliedBy(2));
            assertThat(commands.directory("operator").resolve("log"))
                    .content()
                    .endsWith("stop, with 1 caches\nstart, with 1 caches\n")
                    .doesNotContainIgnoringCase("warning");
            assertThat(home.resolve("installed")).content().contains(FROM_CACHE);
            assertThat(home.resolve("upgraded")).content().contains(FROM_CACHE);

            String node = "_JAVA_OPTIONS=-Xlog:class+load:file=$HOME/node exec fr node --id n1 --http off"
                    + " --dir ~/n1 --secrets ~/generated --peer " + commands.peer("n1");
            Files.createDirectories(commands.directory("n1"));
            commands.launch("n1", List.of("bash", "-c", node));
            commands.awaitWell("n1");
            commands.stop("n1");
            assertThat(home.resolve("node")).content().contains(FROM_CACHE);
            assertThat(commands.directory("n1").resolve("log")).content().doesNotContain("WARNING: ", "[aot");
        }
    }

    /** A command that writes the sources of its classes to {@code file}. */
    private static String commandLogging(String file) {
        return "_JAVA_OPTIONS=-Xlog:class+load:file=$HOME/" + file + " fr --version > /dev/null 2>&1\n";
    }
}
