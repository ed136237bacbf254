package io.filereplication.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cli.console.Streams;
import io.filereplication.node.control.ExitCode;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Help and errors, which need no node. */
class MainTest {
    private static Said run(String... arguments) {
        return Said.run("", List.of(arguments));
    }

    @Test
    void withoutACommandTheHelpIsPrintedAndTheExitCodeSaysThatNothingWasDone() {
        assertThat(run())
                .isEqualTo(new Said(ExitCode.USAGE.number(), "", run("--help").out()));
        assertThat(run("member").err()).isEqualTo(run("member", "--help").out());
    }

    @Test
    void helpTakesTheNameOfACommand() {
        assertThat(run("help")).isEqualTo(run("--help").succeeds());
        assertThat(run("help", "put")).isEqualTo(run("put", "--help"));
        assertThat(run("help", "member", "add")).isEqualTo(run("member", "add", "--help"));
        assertThat(run("help", "putt").code()).isEqualTo(ExitCode.USAGE.number());
    }

    @Test
    void aSentenceOfTheParserEndsWithOnePeriod() {
        assertThat(run("put").err()).contains(". See --help").doesNotContain(".. See");
    }

    /** The launcher hides their failure, and every later command would only start more slowly. */
    @Test
    void theCommandsThatTrainTheClassArchiveRunToTheirEnd() throws Exception {
        ByteArrayOutputStream said = new ByteArrayOutputStream();
        PrintStream both = new PrintStream(said, true, UTF_8);

        ClassArchive.runCommands(new Streams(InputStream.nullInputStream(), both, both, false));

        assertThat(said.toString(UTF_8).lines())
                .satisfiesExactly(
                        sync -> assertThat(sync).contains("1 unchanged"),
                        get -> assertThat(get).contains("\"unchanged\":1"));
    }

    /** Unlike {@code put -}, this command reads its input before it needs a node. */
    @Test
    @EnabledOnOs(OS.LINUX)
    void aClosedStandardInputIsNotMistakenForAFileOfTheJdk(@TempDir Path directory) throws Exception {
        Path said = directory.resolve("said");
        Process process = new ProcessBuilder(
                        "sh",
                        "-c",
                        "exec \"$0\" -XX:TieredStopAtLevel=1 -cp \"$1\" \"$2\" change --rm-from - --dir \"$3\" <&-",
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        System.getProperty("java.class.path"),
                        Main.class.getName(),
                        directory.toString())
                .redirectErrorStream(true)
                .redirectOutput(said.toFile())
                .start();
        try {
            assertThat(process.waitFor(60, TimeUnit.SECONDS)).isTrue();
        } finally {
            process.destroyForcibly();
        }

        assertThat(said).content().contains("standard input is closed");
        assertThat(process.exitValue()).isEqualTo(ExitCode.FAILED.number());
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "%",
                "help %",
                "ls --%",
                "ls --limit %",
                "ls --dir %",
                "get a --wait %",
                "put % a",
                "member add %",
                "ls /% --dir none"
            })
    void noArgumentControlsTheTerminal(String line) {
        Said said = run(line.replace("%", "\u001b[2J\u009b31m\r").split(" ", -1));

        assertThat(said.code()).isNotZero();
        assertThat(said.out() + said.err()).contains("[2J").doesNotContain("\u001b", "\u009b", "\r");
    }
}
