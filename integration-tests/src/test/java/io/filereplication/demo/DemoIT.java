package io.filereplication.demo;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import java.io.ByteArrayOutputStream;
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
    Path home;

    private Commands nodes;

    @BeforeEach
    void open() throws Exception {
        nodes = new Commands(home);
    }

    @AfterEach
    void close() throws Exception {
        nodes.close();
    }

    @Test
    void everyQueryOverAViewIsRightWhileFilesAreMergedAndANodeIsKilled() throws Exception {
        boolean isRight = new Demo(out, 6, 1).run(nodes);

        assertThat(said.toString(StandardCharsets.UTF_8)).contains("The demo ended well");
        assertThat(isRight).isTrue();
    }

    @Test
    void noFileIsLostWhenItsOriginLosesItsDiskAtOnce() throws Exception {
        assertThat(new Losses(out).run(nodes, 4, 3))
                .as(said.toString(StandardCharsets.UTF_8))
                .isZero();
    }
}
