package io.filereplication.beside;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

/** The searches never run out of rare failures, so only a limit keeps this package readable. */
class PackageSizeTest {
    @Test
    void thePackageStaysBelow5500Lines() throws IOException {
        int lines = 0;
        try (DirectoryStream<Path> files =
                Files.newDirectoryStream(Path.of("src/main/java/io/filereplication/beside"))) {
            for (Path file : files) {
                lines += Files.readAllLines(file).size();
            }
        }

        assertThat(lines)
                .as("the lines of the package; see docs/internals/decisions.md")
                .isLessThan(5_500);
    }
}
