package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FilePath;
import io.filereplication.ReplicationFilter;
import io.filereplication.disk.Names;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** A node starts with a large file that has no checksums, as after an upgrade from 1.x. */
@Timeout(60)
final class LostChecksumsTest {
    private static final FilePath PATH = FilePath.of("a");
    private static final int BYTES = 2 << 20;

    private OneNodesFiles node;
    private FileEntry entry;
    private String checksums;

    @BeforeEach
    void restartWithoutChecksums() throws Exception {
        node = new OneNodesFiles();
        node.startPulling();
        try (FileChange change = node.files.change()) {
            change.write(PATH, Attributes.NONE, out -> out.write(new byte[BYTES]));
            var _ = change.commitAsync();
        }
        node.time.advance(Duration.ofSeconds(1));
        entry = node.files.get(PATH);
        checksums = Names.CHECKSUMS + "/" + entry.sha256().hex();
        assertThat(node.storage.delete(checksums)).isTrue();
        node.close();
        node = new OneNodesFiles(node.storage.settle().kill(), node.log, ReplicationFilter.ALL);
    }

    @AfterEach
    void close() {
        node.close();
    }

    @Test
    void theNodeBuildsThemAtTheRateOfTheScrub() {
        long begun = node.time.nanoTime();

        node.startPulling();

        assertThat(node.storage.bytes(checksums)).isNotNull();
        assertThat(Duration.ofNanos(node.time.nanoTime() - begun)).hasMillis(100); // 20 MiB/s
    }

    @Test
    void theHashOutlivesTheTimeoutOfItsReader() throws Exception {
        CompletableFuture<Void> impatient = node.files.awaitChecksums(entry, Duration.ofMillis(1));

        assertThat(impatient)
                .failsWithin(Duration.ofSeconds(30))
                .withThrowableThat()
                .withCauseInstanceOf(TimeoutException.class);
        node.time.runReady();
        assertThat(node.storage.bytes(checksums)).isNotNull();
    }

    @Test
    void theTimeoutOfOpenCurrentCoversTheHash() throws Exception {
        node.barrier = () -> CompletableFuture.completedFuture(null);

        assertThatThrownBy(() -> node.files.openCurrent(PATH, Duration.ofMillis(1)))
                .isInstanceOf(FileNotLocalException.class)
                .hasMessageContaining("checksums");
        node.time.runReady();
        node.files.openCurrent(PATH, Duration.ofMillis(1)).close();
    }
}
