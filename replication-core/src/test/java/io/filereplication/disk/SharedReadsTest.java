package io.filereplication.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.time.Garbage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

@EnabledOnOs(OS.LINUX)
final class SharedReadsTest {
    @Test
    void aCollectionClosesTheDroppedFilesAndNoOther(@TempDir Path directory) throws Exception {
        Path file = Files.write(directory.resolve("file"), new byte[10]).toRealPath();
        try (SharedReads kept = new SharedReads(file)) {
            for (int i = 0; i < 5; i++) {
                assertThat(new SharedReads(file).read(ByteBuffer.allocate(1), i))
                        .isOne();
            }

            await().atMost(Duration.ofSeconds(60)).untilAsserted(() -> {
                Garbage.collect();
                assertThat(descriptors(file)).isOne();
            });
            assertThat(kept.read(ByteBuffer.allocate(10), 0)).isEqualTo(10);
        }
        assertThat(descriptors(file)).isZero();
    }

    private static int descriptors(Path file) throws IOException {
        int count = 0;
        try (Stream<Path> all = Files.list(Path.of("/proc/self/fd"))) {
            for (Path descriptor : all.toList()) {
                try {
                    count += Files.readSymbolicLink(descriptor).equals(file) ? 1 : 0;
                } catch (NoSuchFileException expected) {
                    // It was closed meanwhile.
                }
            }
        }
        return count;
    }
}
