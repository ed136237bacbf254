package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.StorageException;
import io.filereplication.StorageException.Kind;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.Writeback;
import io.filereplication.time.ManualScheduler;
import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A file is synced while it grows. {@code sync()} must not succeed if the disk lacks any byte. */
final class WritebackTest {
    private static final String NAME = Names.inPartial("put-1");
    private static final byte[] CONTENT = bytes(100, 1);
    private static final int PIECE = 10;
    private static final long SYNC_BYTES = 20;

    private final ManualScheduler scheduler = new ManualScheduler();

    private static MemoryDisk newDisk() throws StorageException {
        MemoryDisk disk = new MemoryDisk();
        disk.makeDirectory(Names.OWN);
        disk.makeDirectory(Names.PARTIAL);
        return disk.settle();
    }

    private Writeback writeback(MemoryDisk disk) throws StorageException {
        return new Writeback(disk, scheduler, SYNC_BYTES);
    }

    /** Reads the existing bytes and writes the rest, like a resumed fetch. Background tasks run after each piece. */
    private void write(Disk.Writer file) throws StorageException {
        ByteBuffer piece = ByteBuffer.allocate(PIECE);
        for (long at = 0; at < file.length(); at += piece.position()) {
            assertThat(file.read(piece.clear(), at)).isPositive();
        }
        while (file.length() < CONTENT.length) {
            int at = (int) file.length();
            if (at < CONTENT.length / 2) {
                file.write(ByteBuffer.wrap(CONTENT, at, PIECE), at);
            } else {
                file.append(ByteBuffer.wrap(CONTENT, at, PIECE));
            }
            scheduler.runAll();
        }
        file.sync();
    }

    private static long syncs(MemoryDisk disk) {
        return disk.steps().stream().filter(step -> step.equals("sync " + NAME)).count();
    }

    @Test
    void aLargeFileIsFsyncedPeriodicallyWhileItIsWritten() throws Exception {
        MemoryDisk disk = newDisk();
        try (Disk.Writer file = writeback(disk).write(NAME)) {
            write(file);
        }
        assertThat(syncs(disk)).isEqualTo(CONTENT.length / SYNC_BYTES + 1);
    }

    /** The ways in which a write attempt ends after a disk error. */
    enum End {
        CLOSED,
        KILLED,
        /** The writer is closed, but deleting the file fails too. */
        DELETE_FAILS
    }

    /** Each step fails in turn. The operating system reports a failed fsync only once. */
    @ParameterizedTest
    @EnumSource(End.class)
    void aRetriedWriteIsDurableAfterADiskErrorAtAnyStep(End end) throws Exception {
        boolean hasFailed = true;
        for (int step = 1; hasFailed; step++) {
            MemoryDisk disk = newDisk();
            Writeback writeback = writeback(disk);
            int[] stepsUntilFailure = {step};
            disk.failWhen(
                    Kind.FAILED,
                    operation -> --stepsUntilFailure[0] == 0
                            || (stepsUntilFailure[0] < 0 && end == End.DELETE_FAILS && operation.startsWith("delete")));
            Disk.Writer file = null;
            try {
                file = writeback.write(NAME);
                write(file);
                hasFailed = false;
            } catch (StorageException e) {
                assertThat(stepsUntilFailure[0]).isLessThanOrEqualTo(0);
            }
            if (hasFailed && end == End.KILLED) {
                disk = disk.kill();
                writeback = writeback(disk);
            } else if (file != null) {
                file.close();
            }
            disk.failWhen(Kind.FAILED, operation -> false);
            if (hasFailed) {
                try (Disk.Writer again = writeback.write(NAME)) {
                    write(again);
                }
            }
            disk.assertNothingOpen();
            disk.sync(Names.PARTIAL);
            assertThat(disk.losePower().bytes(NAME)).as("step %d", step).isEqualTo(CONTENT);
        }
    }

    /** By the time the background fsync runs, a different file may have the same name. */
    @Test
    void aBackgroundFsyncIsSkippedAfterTheFinalFsync() throws Exception {
        MemoryDisk disk = newDisk();
        Writeback writeback = writeback(disk);
        Disk.Writer file = writeback.write(NAME);
        file.write(ByteBuffer.wrap(CONTENT), 0);
        file.sync();
        scheduler.runAll();
        file.close();
        assertThat(syncs(disk)).isEqualTo(1);
    }

    /** Otherwise each file's background fsync would occupy a worker thread that the transfers need. */
    @Test
    void onlyOneBackgroundFsyncIsScheduledAtATime() throws Exception {
        MemoryDisk disk = newDisk();
        Writeback writeback = writeback(disk);
        List<Disk.Writer> files = List.of(writeback.write(NAME), writeback.write(Names.inPartial("put-2")));
        for (Disk.Writer file : files) {
            file.write(ByteBuffer.wrap(CONTENT), 0);
        }
        assertThat(scheduler.waiting()).isEqualTo(1);
        scheduler.runAll();
        files.get(1).write(ByteBuffer.wrap(CONTENT, 0, 1), CONTENT.length);
        assertThat(scheduler.waiting()).isEqualTo(1);
        files.forEach(Disk.Writer::close);
    }

    /** A temporarily full task queue must not disable background fsyncs permanently. */
    @Test
    void aBackgroundFsyncThatTheSchedulerRejectsIsRequestedAgain() throws Exception {
        MemoryDisk disk = newDisk();
        scheduler.refuseAfter(0);
        try (Disk.Writer file = writeback(disk).write(NAME)) {
            write(file);
        }
        assertThat(syncs(disk)).isGreaterThan(2);
    }
}
