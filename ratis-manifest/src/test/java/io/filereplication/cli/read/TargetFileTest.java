package io.filereplication.cli.read;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TargetFileTest {
    @Test
    void aFileThatReplacesALinkToAPrivateFileIsPrivate(@TempDir Path directory) throws IOException {
        var mode = PosixFilePermissions.fromString("rwx------"); // no umask gives this mode to a new file
        Path linked = Files.setPosixFilePermissions(Files.writeString(directory.resolve("key-1"), "old"), mode);
        Path target = Files.createSymbolicLink(directory.resolve("key"), linked);

        try (TargetFile file = new TargetFile(target)) {
            file.out().write('x');
            file.publish(true);
        }

        assertThat(Files.getPosixFilePermissions(target, LinkOption.NOFOLLOW_LINKS))
                .isEqualTo(mode);
        assertThat(target).hasContent("x");
        assertThat(linked).hasContent("old");
    }
}
