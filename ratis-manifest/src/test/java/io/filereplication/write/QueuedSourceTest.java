package io.filereplication.write;

import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import com.sun.management.UnixOperatingSystemMXBean;
import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.client.OneNodesFiles;
import io.filereplication.testing.Modes;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.lang.management.ManagementFactory;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** A program uses the name of a source again before a worker has read it. */
final class QueuedSourceTest {
    private static final FilePath A = FilePath.of("a");
    private static final FileTime ONE_TICK = FileTime.fromMillis(1_000_000);

    @TempDir
    Path outside;

    private Path source;
    private OneNodesFiles node;

    @BeforeEach
    void open() throws Exception {
        source = outside.resolve("export");
        node = new OneNodesFiles();
        node.startPulling();
    }

    @AfterEach
    void close() {
        node.close();
    }

    /** All files get the same modification time, as within one tick of the kernel's clock. */
    private static Path write(Path file, String text) throws IOException {
        return Files.setLastModifiedTime(Files.writeString(file, text), ONE_TICK);
    }

    private CompletableFuture<FileEntry> put() {
        return node.files.putAsync(A, source, Attributes.NONE);
    }

    private void assertChanged(CompletableFuture<?> put) throws StorageException {
        node.time.runReady();
        assertThat(put)
                .failsWithin(Duration.ZERO)
                .withThrowableThat()
                .havingCause()
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.CHANGED))
                .withMessageContaining(source.toString());
        assertThat(node.files.get(A)).isNull();
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aPutFailsIfAnotherFileIsRenamedOverItsSource() throws Exception {
        write(source, "1");
        CompletableFuture<?> put = put();
        Files.move(write(outside.resolve("next"), "2"), source, ATOMIC_MOVE);

        assertChanged(put);
    }

    /** A new file that gets the inode number of the deleted one looks the same. */
    @Test
    void aPutFailsIfItsSourceIsWrittenAgainWithTheSameSizeAndTime() throws Exception {
        write(source, "1");
        CompletableFuture<?> put = put();
        write(source, "2");

        assertChanged(put);
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void theTimeOfTheInodeRevealsAChangeOfALargeSource() throws Exception {
        try (RandomAccessFile file = new RandomAccessFile(source.toFile(), "rw")) {
            file.setLength(33 << 20);
            Files.setLastModifiedTime(source, ONE_TICK);
            Object atCall = Files.getAttribute(source, "unix:ctime");
            CompletableFuture<?> put = put();
            file.write(1);
            Awaitility.await()
                    .atMost(Duration.ofSeconds(30))
                    .until(() -> !Files.getAttribute(Files.setLastModifiedTime(source, ONE_TICK), "unix:ctime")
                            .equals(atCall));

            assertChanged(put);
        }
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void aSourceThatAScrubMakesReadOnlyHasNotChanged() throws Exception {
        write(source, "1");
        Object atCall = Files.getAttribute(source, "unix:ctime");
        QueuedSource queued = QueuedSource.of(source, Instant.MAX);
        String readOnly = Modes.of(source).replace('w', '-');
        Awaitility.await()
                .atMost(Duration.ofSeconds(30))
                .until(() -> !Files.getAttribute(Modes.set(source, readOnly), "unix:ctime")
                        .equals(atCall));

        try (ReadableByteChannel opened = queued.open()) {
            assertThatCode(() -> queued.read(opened)).doesNotThrowAnyException();
        }
    }

    @Test
    void aPutFailsIfItsSourceIsDeleted() throws Exception {
        write(source, "1");
        CompletableFuture<?> put = put();
        Files.delete(source);

        assertChanged(put);
    }

    @Test
    void aPutDoesNotTakeASourceThatIsCreatedAfterTheCall() throws Exception {
        CompletableFuture<?> put = put();
        write(source, "1");
        node.time.runReady();

        assertThat(put).failsWithin(Duration.ZERO).withThrowableThat().withCauseInstanceOf(NoSuchFileException.class);
    }

    @Test
    void aNewLinkToTheSourceIsNoChange() throws Exception {
        write(source, "1");
        var _ = put();
        Files.createLink(outside.resolve("link"), source);
        node.time.runReady();

        assertThat(node.published(A)).asString().isEqualTo("1");
    }

    @Test
    void aSourceMayBeInAZip() throws Exception {
        try (FileSystem zip = FileSystems.newFileSystem(outside.resolve("a.zip"), Map.of("create", "true"))) {
            source = Files.writeString(zip.getPath("a"), "1");
            var _ = put();
            node.time.runReady();
        }

        assertThat(node.published(A)).asString().isEqualTo("1");
    }

    @Test
    void anInterruptedThreadCanStartAPut() throws Exception {
        write(source, "1");
        Thread.currentThread().interrupt();
        var _ = put();
        assertThat(Thread.interrupted()).isTrue();
        node.time.runReady();

        assertThat(node.published(A)).asString().isEqualTo("1");
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void waitingPutsKeepNoFileOpen() throws Exception {
        UnixOperatingSystemMXBean system = ManagementFactory.getPlatformMXBean(UnixOperatingSystemMXBean.class);
        write(source, "1");
        long before = system.getOpenFileDescriptorCount();

        for (int i = 0; i < 1_000; i++) {
            var _ = put();
        }

        assertThat(system.getOpenFileDescriptorCount()).isLessThan(before + 100);
        node.files.close();
        node.time.runReady();
    }
}
