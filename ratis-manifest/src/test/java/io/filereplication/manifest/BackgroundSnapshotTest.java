package io.filereplication.manifest;

import static io.filereplication.manifest.ManifestFixture.put;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotRetentionPolicy;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** When snapshots are written in the background, and which of them are known to be durable. */
@Timeout(value = 60, unit = TimeUnit.SECONDS)
class BackgroundSnapshotTest {
    private static final long TERM = 1;

    @TempDir
    Path directory;

    private final Manifest manifest = new Manifest(ManifestFixture.GROUP);
    private final AtomicBoolean isFull = new AtomicBoolean();
    private final AtomicLong now = new AtomicLong();
    private final BackgroundSnapshot snapshots =
            new BackgroundSnapshot("test-snapshot", manifest::log, index -> {}, new SmallDisk(), now::get);
    private RaftStorage storage;
    private ManifestFixture log;

    private final class SmallDisk implements SnapshotFiles.DiskSync {
        @Override
        public void sync(Path path) {}

        @Override
        public long usableBytes(Path path) {
            return isFull.get() ? 1_000 : Long.MAX_VALUE;
        }
    }

    @BeforeEach
    void open() throws Exception {
        storage = ManifestFixture.storage(directory);
        snapshots.files().init(storage);
        log = new ManifestFixture(manifest);
        log.apply(put("a", "1"));
        log.apply(put("b", "2"));
    }

    @AfterEach
    void close() throws Exception {
        snapshots.close();
        storage.close();
    }

    /** Begins a snapshot if it is due, and waits until it has ended. */
    private void writeIfDue(long interval) throws InterruptedException {
        snapshots.beginIfDue(manifest, TERM, interval);
        assertThat(snapshots.awaitWritten(Duration.ofSeconds(30))).isTrue();
    }

    @Test
    void tracksTheTwoNewestSnapshots() throws Exception {
        writeIfDue(1);
        long first = manifest.appliedIndex();
        assertThat(snapshots.newestIndex()).isEqualTo(first);
        assertThat(snapshots.olderIndex()).isNegative();

        log.apply(put("c", "3"));
        writeIfDue(2);
        assertThat(snapshots.newestIndex()).as("one entry is not enough").isEqualTo(first);

        log.apply(put("d", "4"));
        writeIfDue(2);
        assertThat(snapshots.newestIndex()).isEqualTo(first + 2);
        assertThat(snapshots.olderIndex()).isEqualTo(first);
    }

    /** Ratis's default policy would keep all of them. {@code LongLogTest} shows that Ratis requests the cleanup. */
    @Test
    void theDiskHoldsAtMostThreeSnapshots() throws Exception {
        snapshots.files().retainTwo();
        for (int written = 1; written <= 5; written++) {
            log.apply(put("c" + written, "3"));
            writeIfDue(1);

            assertThat(snapshots.files().directory().toFile().list()).hasSize(Math.min(written, 3));
            snapshots.files().cleanupOldSnapshots(new SnapshotRetentionPolicy() {});
        }
    }

    @Test
    void countsTheBytesSinceTheLastSnapshotThatWasWritten() throws Exception {
        int limit = (int) BackgroundSnapshot.MIN_LOG_BYTES;
        assertThat(snapshots.isOutgrownWith(limit)).isFalse();
        assertThat(snapshots.isOutgrownWith(1)).isTrue();

        isFull.set(true);
        writeIfDue(1);
        assertThat(snapshots.isOutgrownWith(0)).as("the snapshot has failed").isTrue();

        isFull.set(false);
        now.addAndGet(BackgroundSnapshot.FIRST_PAUSE.toNanos());
        writeIfDue(1);
        assertThat(snapshots.isOutgrownWith(limit)).isFalse();
        assertThat(snapshots.isOutgrownWith(1)).isTrue();
    }

    @Test
    void manySmallEntriesAlsoOutgrowTheSnapshot() {
        for (int entry = 0; entry < 32_768; entry++) {
            assertThat(snapshots.isOutgrownWith(entry % 100)).isFalse();
        }

        assertThat(snapshots.isOutgrownWith(0)).isTrue();
    }

    /** Otherwise a large manifest would cost more writes than its changes. */
    @Test
    void theLogMayGrowAsLargeAsTheSnapshot() throws Exception {
        int size = 3 * (int) BackgroundSnapshot.MIN_LOG_BYTES;
        try (RandomAccessFile sparse = new RandomAccessFile(
                snapshots.files().directory().resolve("snapshot.1_2").toFile(), "rw")) {
            sparse.setLength(size);
        }
        snapshots.files().refresh();
        snapshots.found(2);

        assertThat(snapshots.isOutgrownWith(size)).isFalse();
        assertThat(snapshots.isOutgrownWith(1)).isTrue();
    }

    /** Ratis ends the group on this server if the index goes back. */
    @Test
    void aLocalSnapshotDoesNotSupersedeANewerOneFromTheLeader() throws Exception {
        long leaders = manifest.appliedIndex() + 1_000;
        snapshots.begin(manifest, TERM);
        snapshots.found(leaders);
        assertThat(snapshots.awaitWritten(Duration.ofSeconds(30))).isTrue();

        assertThat(snapshots.newestIndex()).isEqualTo(leaders);
        assertThat(snapshots.olderIndex()).isLessThan(leaders);
    }

    @Test
    void backsOffAfterEachFailureOnAFullDisk() throws Exception {
        isFull.set(true);
        writeIfDue(1);
        writeIfDue(1);
        assertThat(snapshots.failures()).isEqualTo(1);

        now.addAndGet(BackgroundSnapshot.FIRST_PAUSE.toNanos());
        writeIfDue(1);
        assertThat(snapshots.failures()).isEqualTo(2);
        now.addAndGet(BackgroundSnapshot.FIRST_PAUSE.toNanos());
        writeIfDue(1);
        assertThat(snapshots.failures()).as("the second pause is longer").isEqualTo(2);

        isFull.set(false);
        now.addAndGet(BackgroundSnapshot.FIRST_PAUSE.toNanos());
        writeIfDue(1);
        assertThat(snapshots.newestIndex()).isEqualTo(manifest.appliedIndex());
    }

    @Test
    void aCancelledSnapshotIsNoFailureAndIsTheLast() throws Exception {
        AtomicLong attempts = new AtomicLong();
        manifest.beforeSnapshots(() -> {
            attempts.incrementAndGet();
            throw new CancellationException();
        });
        writeIfDue(1);
        writeIfDue(1);

        assertThat(snapshots.failures()).isZero();
        assertThat(attempts).hasValue(1);
        assertThat(snapshots.files().directory()).isEmptyDirectory();
    }

    @Test
    void theFirstSnapshotIsWrittenAfterItsEmptyDirectoryWasDeleted() throws Exception {
        Files.delete(snapshots.files().directory());

        writeIfDue(1);

        assertThat(snapshots.newestIndex()).isEqualTo(manifest.appliedIndex());
    }

    @Test
    void anOperatorsRequestDoesNotWaitForThePause() throws Exception {
        isFull.set(true);
        writeIfDue(1);
        isFull.set(false);

        snapshots.begin(manifest, TERM);
        assertThat(snapshots.awaitWritten(Duration.ofSeconds(30))).isTrue();
        assertThat(snapshots.newestIndex()).isEqualTo(manifest.appliedIndex());
    }
}
