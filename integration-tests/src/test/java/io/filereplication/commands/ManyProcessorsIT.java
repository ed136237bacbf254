package io.filereplication.commands;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Each event loop opens its descriptors at once, but starts its thread only when it gets a connection. */
@Tag("slow")
@EnabledOnOs(OS.LINUX)
class ManyProcessorsIT {
    @Test
    void theOpenFilesOfANodeDoNotGrowWithTheProcessors(@TempDir Path home) throws Exception {
        try (Commands commands = new Commands(home)) {
            commands.javaOption("-XX:ActiveProcessorCount=64");
            Process node = commands.start("n1", "--peer", commands.peer("n1"));
            commands.awaitWell("n1");

            try (Stream<Path> descriptors = Files.list(Path.of("/proc/" + node.pid() + "/fd"))) {
                assertThat(descriptors.count()).isLessThanOrEqualTo(120);
            }
        }
    }
}
