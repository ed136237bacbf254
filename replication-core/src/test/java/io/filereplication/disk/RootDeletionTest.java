package io.filereplication.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

class RootDeletionTest {
    @TempDir
    Path root;

    @Test
    @Tag("root")
    @EnabledOnOs(OS.LINUX)
    void withoutAListOfMountsTheDeviceRevealsAVolume() throws Exception {
        Path below = Files.createDirectories(root.resolve("a/volume"));
        RootDeletion.requireOneDevice(root);
        assumeTrue(run("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", below.toString()), "only root can mount");
        try {
            assertThatIOException()
                    .isThrownBy(() -> RootDeletion.requireOneDevice(root))
                    .withMessageContaining("is mounted at " + below);
        } finally {
            assertThat(run("umount", "--lazy", below.toString())).isTrue();
        }
    }

    @Test
    void theLockExcludesANodeInBothDirections() throws Exception {
        Files.createDirectory(root.resolve("lost+found"));
        Files.writeString(root.resolve("file"), "bytes");
        try (var _ = LocalDisk.open(root)) {
            assertThatIOException().isThrownBy(() -> RootDeletion.begin(root)).withMessageContaining("is in use");
        }

        try (RootDeletion deletion = RootDeletion.begin(root)) {
            assertThatThrownBy(() -> LocalDisk.open(root)).hasMessageContaining("is in use");
            deletion.deleteContent();
        }

        assertThat(root.toFile().list()).containsExactly("lost+found");
    }

    @Test
    @Tag("root")
    @EnabledOnOs(OS.LINUX)
    void theListOfMountsRevealsABindMount(@TempDir Path source) throws Exception {
        LocalDisk.open(root).close();
        Path below = Files.createDirectories(root.resolve("a/mount point"));
        assumeTrue(run("mount", "--bind", source.toString(), below.toString()), "only root can mount");
        try {
            assertThatIOException()
                    .isThrownBy(() -> RootDeletion.begin(root))
                    .withMessageContaining("is mounted at " + below.toRealPath());
        } finally {
            assertThat(run("umount", "--lazy", below.toString())).isTrue();
        }
    }

    private static boolean run(String... command) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(command).start();
        return process.waitFor(1, TimeUnit.MINUTES) && process.exitValue() == 0;
    }
}
