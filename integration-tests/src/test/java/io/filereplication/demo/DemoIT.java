package io.filereplication.demo;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cli.CommandServer;
import io.filereplication.commands.Commands;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Short runs of the demo and of the losses campaign. */
class DemoIT {
    private final ByteArrayOutputStream said = new ByteArrayOutputStream();
    private final PrintStream out = new PrintStream(said, true, StandardCharsets.UTF_8);

    @TempDir
    Path programs;

    private Path java;

    @BeforeEach
    void installCommandServer() throws IOException {
        java = CommandServer.install(programs);
    }

    @AfterEach
    void endCommandServer() throws IOException {
        CommandServer.endAll(programs);
    }

    @Test
    void everyQueryOverAViewIsRightWhileFilesAreMergedAndANodeIsKilled() throws Exception {
        boolean isRight = new Demo(out, 6, 1).run(java, Commands.archivedJar());

        assertThat(said.toString(StandardCharsets.UTF_8)).contains("The demo ended well");
        assertThat(isRight).isTrue();
    }

    @Test
    void noFileIsLostWhenItsOriginLosesItsDiskAtOnce() throws Exception {
        assertThat(new Losses(out).run(java, Commands.archivedJar(), 4, 3))
                .as(said.toString(StandardCharsets.UTF_8))
                .isZero();
    }
}
