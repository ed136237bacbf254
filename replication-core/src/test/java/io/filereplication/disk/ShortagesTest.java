package io.filereplication.disk;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import java.io.FileOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class ShortagesTest {
    @ParameterizedTest
    @CsvSource({
        "No space left on device, true, false",
        "Disk quota exceeded, true, false",
        "Quota exceeded, true, false",
        "Too many open files, false, true",
        "No file descriptors available, false, true",
        "Input/output error, false, false"
    })
    void theTextsOfGlibcAndMuslAreKnown(String text, boolean isSpace, boolean isDescriptors) {
        IOException failure = new FileSystemException("a", null, text);

        assertThat(Shortages.isOfSpace(failure)).isEqualTo(isSpace);
        assertThat(Shortages.isOfDescriptors(failure)).isEqualTo(isDescriptors);
    }

    @Test
    void theNameOfAFileIsNoReason() {
        assertThat(Shortages.isOfSpace(new AccessDeniedException("No space left on device")))
                .isFalse();
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void aFullDiskIsRecognizedInGerman(@TempDir Path directory) throws Exception {
        Path output = directory.resolve("output");
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        ProcessBuilder builder = new ProcessBuilder(
                        java, "-cp", System.getProperty("java.class.path"), FailedWrite.class.getName())
                .redirectOutput(output.toFile());
        builder.environment().putAll(Map.of("LC_ALL", "C.UTF-8", "LANGUAGE", "de"));

        Process process = builder.start();
        try {
            assertThat(process.waitFor(60, TimeUnit.SECONDS)).isTrue();
        } finally {
            process.destroyForcibly();
        }

        String verdict = new String(Files.readAllBytes(output), UTF_8);
        assumeThat(verdict).as("the C library has no German texts").doesNotContain("No space left");
        assertThat(verdict).startsWith("true: ").contains("Speicherplatz");
    }

    static final class FailedWrite {
        private FailedWrite() {}

        public static void main(String[] arguments) {
            try (OutputStream full = new FileOutputStream("/dev/full")) {
                full.write(0);
            } catch (IOException e) {
                System.out.println(Shortages.isOfSpace(e) + ": " + e.getMessage());
            }
        }
    }
}
