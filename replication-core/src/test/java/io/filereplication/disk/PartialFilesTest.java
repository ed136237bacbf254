package io.filereplication.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.time.ManualScheduler;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class PartialFilesTest {
    private static final int CHUNK = PrefixDigests.CHUNK_BYTES;
    private static final int CHUNKS = 12;

    /** With direct I/O, a chunk would reach the file only after its append has returned. */
    @Test
    void aRelayLeavesDirectIoWhenItsFirstReaderComes(@TempDir Path root) throws Exception {
        byte[] content = new byte[CHUNKS * CHUNK];
        new Random(1).nextBytes(content);
        Lsn lsn = new Lsn(1, 0);
        FileEntry entry = new FileEntry(
                FilePath.of("a"),
                Sha256.OF_EMPTY,
                content.length,
                NodeId.of("n1"),
                Instant.EPOCH,
                Attributes.NONE,
                lsn,
                lsn);
        Path place = root.resolve(Names.inPartial("a"));
        try (LocalDisk disk = LocalDisk.open(root)) {
            disk.makeDirectory(Names.PARTIAL);
            PartialFiles partials = new PartialFiles(disk, new Writeback(disk, new ManualScheduler()), failure -> {});
            try (PartialFile file = partials.open(entry, "a", new SpaceReservations(disk).reserve(0), () -> {})) {
                Arrival arrival = file.relay(peer -> true);
                for (int i = 0; i < CHUNKS / 2; i++) {
                    file.append(ByteBuffer.wrap(content, i * CHUNK, CHUNK));
                }

                arrival.open().close();

                for (int i = CHUNKS / 2; i < CHUNKS; i++) {
                    file.append(ByteBuffer.wrap(content, i * CHUNK, CHUNK));
                    assertThat(Files.size(place)).isEqualTo(file.length());
                }
            }
        }
        assertThat(Arrays.mismatch(Files.readAllBytes(place), content)).isEqualTo(-1);
    }
}
