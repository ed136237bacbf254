package io.filereplication.disk;

import static io.filereplication.PrefixDigests.CHUNK_BYTES;
import static io.filereplication.store.StoreFixture.bytes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.filereplication.StorageException;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * A writer of {@link LocalDisk} behaves the same although chunks are still on their way. Needs temporary files on ext4
 * or XFS.
 */
final class DirectAppendsTest {
    private static final int CHUNKS = 14;
    private static final byte[] CONTENT = bytes(CHUNKS * CHUNK_BYTES + 5, 1);
    private static final byte[] WHOLE_CHUNKS = Arrays.copyOf(CONTENT, CHUNKS * CHUNK_BYTES);
    /** A file of ext4 ends just before 16 TiB. */
    private static final long TOO_LONG = 1L << 44;

    @TempDir
    Path root;

    private Disk disk;

    @BeforeEach
    void open() throws Exception {
        disk = LocalDisk.open(root);
        assumeThat(Files.getFileStore(root).type()).isIn("ext4", "xfs");
    }

    @AfterEach
    void close() {
        disk.close();
    }

    /** Appends each chunk in two parts of odd sizes, as they come from the network. */
    private static void appendChunks(Disk.Writer file, int from, int to) throws StorageException {
        for (int at = from * CHUNK_BYTES; at < to * CHUNK_BYTES; at += CHUNK_BYTES) {
            file.append(ByteBuffer.wrap(CONTENT, at, 777), ByteBuffer.wrap(CONTENT, at + 777, CHUNK_BYTES - 777));
        }
    }

    private void assertFileHas(String name, byte[] content) throws IOException {
        assertThat(Arrays.mismatch(Files.readAllBytes(root.resolve(name)), content))
                .as("the first wrong byte of " + name)
                .isEqualTo(-1);
    }

    @Test
    void aSyncedFileHasAllChunks() throws Exception {
        try (Disk.Writer file = disk.write("file")) {
            appendChunks(file, 0, CHUNKS);

            assertThat(file.length()).isEqualTo(WHOLE_CHUNKS.length);
            assertThat(file.sync().sizeBytes()).isEqualTo(WHOLE_CHUNKS.length);
            assertFileHas("file", WHOLE_CHUNKS);
        }
    }

    @Test
    void aFileThatWasClosedByAnInterruptedThreadContinuesAfterItsLastChunk() throws Exception {
        try (Disk.Writer file = disk.write("file")) {
            appendChunks(file, 0, 9);
            Thread.currentThread().interrupt();
        }
        assertThat(Thread.interrupted()).isTrue();

        try (Disk.Writer file = disk.write("file")) {
            assertThat(file.length()).isEqualTo(9L * CHUNK_BYTES);
            appendChunks(file, 9, CHUNKS);
            file.append(ByteBuffer.wrap(CONTENT, WHOLE_CHUNKS.length, 5));
        }
        assertFileHas("file", CONTENT);
    }

    @Test
    void readsAndTruncationsWaitForEarlierChunks() throws Exception {
        try (Disk.Writer file = disk.write("file")) {
            appendChunks(file, 0, 9);
            ByteBuffer last = ByteBuffer.allocate(100);
            assertThat(file.read(last, file.length() - 100)).isEqualTo(100);
            assertThat(last.flip()).isEqualTo(ByteBuffer.wrap(CONTENT, 9 * CHUNK_BYTES - 100, 100));

            appendChunks(file, 9, CHUNKS);
            file.truncate(3);
        }
        assertFileHas("file", Arrays.copyOf(CONTENT, 3));
    }

    @Test
    void filesBeyondTheLimitUseThePageCache() throws Exception {
        List<Disk.Writer> files = new ArrayList<>();
        try {
            for (int i = 0; i <= DirectAppends.MAX_FILES; i++) {
                files.add(disk.write("file" + i));
                appendChunks(files.get(i), 0, CHUNKS);
            }
            assertThat(DirectAppends.open(root.resolve("file0"), 0))
                    .as("one more")
                    .isNull();
        } finally {
            files.forEach(Disk.Writer::close);
        }
        for (int i = 0; i < files.size(); i++) {
            assertFileHas("file" + i, WHOLE_CHUNKS);
        }
        DirectAppends again = DirectAppends.open(root.resolve("file0"), 0);
        assertThat(again).isNotNull();
        again.finish();
    }

    @Test
    void theFirstChunksBypassThePageCacheOnlyOnRequest() throws Exception {
        try (Disk.Writer cached = disk.write("cached");
                Disk.Writer direct = new Writeback(disk, new ManualScheduler()).write("direct")) {
            direct.bypassCache();
            appendChunks(cached, 0, 2);
            appendChunks(direct, 0, 2);
            direct.sync();
        }
        assertThat(isInPageCache("cached")).isTrue();
        assertThat(isInPageCache("direct")).isFalse();
        assertFileHas("direct", Arrays.copyOf(CONTENT, 2 * CHUNK_BYTES));
    }

    private boolean isInPageCache(String name) throws IOException {
        try (FileChannel file = FileChannel.open(root.resolve(name))) {
            return file.map(FileChannel.MapMode.READ_ONLY, 0, file.size()).isLoaded();
        }
    }

    /** Opens a sparse file that has room for one more chunk. */
    private Disk.Writer almostTooLong() throws Exception {
        assumeThat(Files.getFileStore(root).type()).isEqualTo("ext4");
        assumeThat(Files.getFileStore(root).getBlockSize()).isEqualTo(4_096);
        try (RandomAccessFile sparse = new RandomAccessFile(root.resolve("file").toFile(), "rw")) {
            sparse.setLength(TOO_LONG - 2L * CHUNK_BYTES);
        }
        return disk.write("file");
    }

    @Test
    @Tag("slow")
    void aChunkThatFailsLaterFailsTheSyncAndDoesNotCount() throws Exception {
        try (Disk.Writer file = almostTooLong()) {
            appendChunks(file, 0, 2);
            assertThat(file.length()).isEqualTo(TOO_LONG);

            assertThatThrownBy(file::sync).isInstanceOf(StorageException.class).hasMessageContaining("Cannot write");

            assertThat(file.length()).isLessThan(TOO_LONG).isEqualTo(Files.size(root.resolve("file")));
        }
    }

    @Test
    @Tag("slow")
    void aChunkThatFailsLaterFailsOneOfTheNextAppends() throws Exception {
        try (Disk.Writer file = almostTooLong()) {
            assertThatThrownBy(() -> appendChunks(file, 0, CHUNKS)).isInstanceOf(StorageException.class);

            assertThat(file.length()).isLessThan(TOO_LONG).isEqualTo(Files.size(root.resolve("file")));
        }
    }
}
