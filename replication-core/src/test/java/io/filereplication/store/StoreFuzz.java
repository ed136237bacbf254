package io.filereplication.store;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.DigestStore;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.RecordCodec;
import io.filereplication.log.NodeLog;
import io.filereplication.time.ManualScheduler;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import java.util.zip.CRC32C;

/** Reads arbitrary bytes as a journal and as prefix digests. */
public final class StoreFuzz {
    private static final int DIGESTS_OFFSET = 20;

    private StoreFuzz() {}

    /**
     * Reads the input as a whole journal, which is opened or rejected with a {@link StorageException}. Then reads the
     * input as one record with a valid checksum: a record that can be parsed has exactly one encoding.
     */
    public static void journal(byte[] input) throws StorageException {
        MemoryDisk disk = new MemoryDisk();
        disk.makeDirectory(Names.OWN);
        write(disk, Names.OWN + "/journal-1", input);
        NodeLog log = NodeLog.of(StoreFixture.SELF, StoreFixture.GROUP, new ManualScheduler());
        try {
            Journal.open(disk, StoreFixture.GROUP, log).close();
        } catch (StorageException e) {
            assertThat(e.getMessage()).contains("storage root");
        }
        disk.assertNothingOpen();

        byte[] reencoded;
        try {
            reencoded = JournalRecord.parse(ByteBuffer.wrap(input), new RecordCodec.Origins())
                    .toBytes();
        } catch (RuntimeException e) {
            // The parser may reject any input.
            return;
        }
        JournalRecord again = JournalRecord.parse(ByteBuffer.wrap(reencoded), new RecordCodec.Origins());
        assertThat(again.toBytes()).isEqualTo(reencoded);
    }

    /**
     * Reads the input as the stored prefix digests of a file, with and without a valid checksum. The store ignores the
     * input, or returns the digests of the requested file.
     */
    public static void digests(byte[] input) throws StorageException {
        int chunks = Math.max(2, (input.length - DIGESTS_OFFSET + Sha256.BYTES - 1) / Sha256.BYTES);
        byte[] file = Arrays.copyOf(input, DIGESTS_OFFSET + chunks * Sha256.BYTES + Integer.BYTES);
        int end = file.length - Integer.BYTES;
        findDigests(file, chunks);
        CRC32C crc = new CRC32C();
        crc.update(file, 0, end);
        ByteBuffer.wrap(file).putInt(end, (int) crc.getValue());
        findDigests(file, chunks);
    }

    private static void findDigests(byte[] file, int chunks) throws StorageException {
        byte[] digests = Arrays.copyOfRange(file, DIGESTS_OFFSET, file.length - Integer.BYTES);
        Sha256 whole = Sha256.of(Arrays.copyOfRange(digests, digests.length - Sha256.BYTES, digests.length));
        MemoryDisk disk = new MemoryDisk();
        disk.makeDirectory(Names.OWN);
        disk.makeDirectory(Names.DIGESTS);
        write(disk, Names.DIGESTS + "/" + whole.hex(), file);
        for (long size :
                List.of((long) chunks * PrefixDigests.CHUNK_BYTES, (chunks - 1L) * PrefixDigests.CHUNK_BYTES + 1)) {
            PrefixDigests found = new DigestStore(disk).find(whole, size);
            if (found != null) {
                assertThat(found.whole()).isEqualTo(whole);
                assertThat(found.sizeBytes()).isEqualTo(size);
                assertThat(found.toBytes()).isEqualTo(digests);
            }
        }
        disk.assertNothingOpen();
    }

    private static void write(MemoryDisk disk, String name, byte[] content) throws StorageException {
        try (Disk.Writer out = disk.write(name)) {
            out.write(ByteBuffer.wrap(content), 0);
        }
    }
}
