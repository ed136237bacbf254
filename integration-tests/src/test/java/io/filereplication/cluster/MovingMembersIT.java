package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Runs {@link MovingMembers} in a process of its own, because a JVM chooses its name service at its start. */
@Tag("long")
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs 127.0.0.2, /proc and mkfifo")
class MovingMembersIT {
    @TempDir
    Path home;

    @ParameterizedTest
    @EnumSource
    void writesGoOnWhileAddressesMoveAndTheNameServerFails(MovingMembers.Kind kind) throws Exception {
        Path log = home.resolve("log");
        Process process = new ProcessBuilder(Jvm.command(
                        "-Djdk.net.hosts.file=" + home.resolve("hosts"),
                        "-Dsun.net.inetaddr.ttl=0",
                        "-Dsun.net.inetaddr.negative.ttl=0",
                        "-Dorg.slf4j.simpleLogger.log.io.filereplication=info",
                        MovingMembers.class.getName(),
                        kind.name(),
                        home.toString()))
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        try {
            boolean hasEnded = process.waitFor(2 * TestCluster.LONG_TIMEOUT.toSeconds(), TimeUnit.SECONDS);
            String output = Files.readString(log);
            System.out.println(output);
            assertThat(hasEnded && process.exitValue() == 0)
                    .withFailMessage("%s", output.substring(Math.max(0, output.length() - 6_000)))
                    .isTrue();
        } finally {
            process.destroyForcibly().waitFor(TestCluster.TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        }
    }
}
