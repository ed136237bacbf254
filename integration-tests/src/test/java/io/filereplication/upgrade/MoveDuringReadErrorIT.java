package io.filereplication.upgrade;

import static org.assertj.core.api.Assumptions.assumeThat;

import io.filereplication.cluster.Commands;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/**
 * An application moves its only server while that server cannot open a file. The error is a real one: the file has no
 * permissions, and if root runs the test, the server's process gives up all capabilities.
 */
@Tag("long")
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs setpriv")
class MoveDuringReadErrorIT {
    private static final String GROUP = "moving";
    private static final String SETPRIV = "/usr/bin/setpriv";
    /** Several times as long as the file group needs to drop a server whose file it takes for lost. */
    private static final Duration READ_ERROR = Duration.ofSeconds(20);

    @Test
    void deleteFilesWaitsUntilTheOldServerHasSentItsOnlyCopy(@TempDir Path home) throws Exception {
        boolean isRoot = Files.getAttribute(home, "unix:uid").equals(0);
        assumeThat(!isRoot || Files.isExecutable(Path.of(SETPRIV))).isTrue();
        String[] unprivileged =
                isRoot ? new String[] {SETPRIV, "--bounding-set=-all", "--inh-caps=-all"} : new String[0];
        try (Commands running = new Commands(home)) {
            GroupHosts hosts = new GroupHosts(running);
            hosts.start("n1", Commands.archivedJar(), unprivileged);
            hosts.start("n2", Commands.archivedJar());
            hosts.add(GROUP, "n1");
            hosts.put(GROUP, "n1"); // a readable file, which must arrive too
            Path file = hosts.put(GROUP, "n1");
            hosts.assertHaveTheFiles(GROUP, "n1");
            Set<PosixFilePermission> permissions = Files.getPosixFilePermissions(file);
            Files.setPosixFilePermissions(file, Set.of());

            hosts.move(GROUP, "n1", "n2");
            running.await(
                    "n1 fails to open the file for n2",
                    () -> Files.readString(running.directory("n1").resolve("log"))
                            .contains("cannot open " + file.getFileName() + " for a peer"));
            hosts.assertRejectsDeletion(GROUP, "n1", READ_ERROR);

            Files.setPosixFilePermissions(file, permissions);
            hosts.deleteFiles(GROUP, "n1");
            running.stop("n1");
            hosts.assertHaveTheFiles(GROUP, "n2");
        }
    }
}
