package io.filereplication.demo;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.TestCluster;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Short runs of the demo and of the losses campaign. The stage "demo" of CI runs the demo under normal conditions. */
@Tag("long")
class DemoIT {
    private static final Path GCC = Path.of("/usr/bin/gcc");
    private static final String TEMPORARY_ON_A_MAC =
            "private/var/folders/zz/zyxvpxvq6csfxvn_n0000000000000/T/file-replication-12345678901234567890";

    private final ByteArrayOutputStream said = new ByteArrayOutputStream();
    private final PrintStream out = new PrintStream(said, true, StandardCharsets.UTF_8);

    @TempDir
    Path home;

    /** The library mac.c imitates a Mac for the nodes and commands. */
    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "needs LD_PRELOAD")
    void theDemoPassesUnderTheConditionsOfAMac() throws Exception {
        assumeTrue(Files.isExecutable(GCC), "needs gcc");
        Path library = home.resolve("mac.so");
        Path source = Path.of(DemoIT.class.getResource("mac.c").toURI());
        Process compiler = new ProcessBuilder(
                        GCC.toString(), "-shared", "-fPIC", "-o", library.toString(), source.toString(), "-ldl")
                .redirectErrorStream(true)
                .start();
        assertThat(compiler.onExit()).succeedsWithin(TestCluster.LONG_TIMEOUT);
        assertThat(compiler.exitValue()).as(compiler.inputReader().readLine()).isZero();
        Path disk = Files.createDirectories(home.resolve(TEMPORARY_ON_A_MAC)).toRealPath();

        try (Commands nodes =
                new Commands(disk, List.of(), Map.of("LD_PRELOAD", library.toString(), "MAC_DISK", disk.toString()))) {
            boolean isRight = new Demo(out, 5, 2).run(nodes);

            assertThat(said.toString(StandardCharsets.UTF_8))
                    // A replay may also fetch inputs before it reaches their merge.
                    .containsPattern("n3 caught up by log replay. It had to fetch [2-8] files, and now has all 3")
                    .contains("n1 caught up from a snapshot. It had to fetch 2 files, and now has all 5")
                    .contains("The demo passed");
            assertThat(isRight).isTrue();
            assertThat(nodes.directory("n1").resolve("log")).content().contains("ignores case");
        }
    }

    @Test
    void theDemoStopsWithTheErrorOfANodeThatDies() throws Exception {
        try (Commands nodes = new Commands(home)) {
            Files.writeString(
                    Files.createDirectory(nodes.directory("n2")).resolve("node.properties"), "node.colour = red");

            assertThat(new Demo(out, 6, 1).run(nodes)).isFalse();

            assertThat(said.toString(StandardCharsets.UTF_8)).contains("The demo failed: n2 has died", "node.colour");
        }
    }

    @Test
    void noFileIsLostWhenItsOriginLosesItsDiskAtOnce() throws Exception {
        try (Commands nodes = new Commands(home)) {
            assertThat(new LossCampaign(out).run(nodes, 4, 3))
                    .as(said.toString(StandardCharsets.UTF_8))
                    .isZero();
        }
    }
}
