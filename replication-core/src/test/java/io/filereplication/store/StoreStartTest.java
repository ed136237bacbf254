package io.filereplication.store;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.LocalDisk;
import io.filereplication.log.NodeLog;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * At its start, a node reads its journal once and no published file. {@code -Dstart.files=1000000} times the start of a
 * large store.
 */
final class StoreStartTest {
    private static final int FILES = Integer.getInteger("start.files", 20_000);

    @TempDir
    Path root;

    private static PublishedFile file(int number) {
        byte[] digest =
                Sha256.newDigest().digest(new byte[] {(byte) number, (byte) (number >> 8), (byte) (number >> 16)});
        long size = number % 10 == 0 ? 10 * PrefixDigests.CHUNK_BYTES : 100_000;
        Lsn at = new Lsn(number, 0);
        FilePath path = FilePath.of(String.format(
                "databases/metrics/measurements/cpu/year=2026/month=11/day=%02d/part-%08d.parquet",
                number % 30, number));
        FileEntry entry = new FileEntry(
                path, Sha256.of(digest), size, NodeId.of("n" + number % 3), Instant.EPOCH, Attributes.NONE, at, at);
        return new PublishedFile(entry, new FileStamp(size, number, number), false);
    }

    private void write(StoreFixture fixture) throws StorageException {
        fixture.open(LocalDisk.open(root)).close();
        try (LocalDisk disk = LocalDisk.open(root);
                Journal journal = Journal.open(disk, StoreFixture.GROUP, NodeLog.of(StoreFixture.GROUP, () -> 0))) {
            List<PublishedFile> files = new ArrayList<>();
            for (int i = 0; i < FILES; i++) {
                files.add(file(i));
                if (files.size() == 1_000 || i == FILES - 1) {
                    journal.apply(JournalRecord.ofSwitch(0, i, files, List.of()));
                    files.clear();
                }
            }
            journal.renew();
        }
    }

    @Test
    void startupNeitherStatsNorReadsPublishedFiles() throws Exception {
        StoreFixture fixture = new StoreFixture();
        write(fixture);
        CountingDisk disk = new CountingDisk(LocalDisk.open(root));

        long startNanos = System.nanoTime();
        long cpuBefore = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime();
        try (Store store = fixture.open(disk)) {
            long elapsedNanos = System.nanoTime() - startNanos;
            long cpu = ManagementFactory.getThreadMXBean().getCurrentThreadCpuTime() - cpuBefore;
            System.out.printf(
                    "start with %,d files: %d ms, %d ms of processor%n",
                    FILES,
                    Duration.ofNanos(elapsedNanos).toMillis(),
                    Duration.ofNanos(cpu).toMillis());

            assertThat(disk.count("stat")).isZero();
            assertThat(disk.count("read"))
                    .as("the journal, and its end a second time")
                    .isEqualTo(2);
            PublishedFile last = file(FILES - 1);
            assertThat(store.isPublished(last.entry())).isTrue();
        }
    }
}
