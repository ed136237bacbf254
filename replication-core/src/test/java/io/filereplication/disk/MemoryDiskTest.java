package io.filereplication.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.StorageException;
import io.filereplication.StorageException.Kind;
import io.filereplication.store.StoreFixture;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.Test;

/** The fake keeps the contract of {@link Disk} and loses everything that a real disk can lose. */
final class MemoryDiskTest extends DiskContract {
    @Override
    Disk disk() {
        return new MemoryDisk();
    }

    @Override
    AutoCloseable denyAccess(Disk disk, String directory) {
        ((MemoryDisk) disk).failBelow(directory);
        return () -> ((MemoryDisk) disk).failBelow(null);
    }

    @Test
    void aPowerLossDiscardsUnsyncedChanges() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        write(disk, "a", "one");
        assertThat(disk.now().losePower().stat("a")).as("the name").isNull();
        disk.sync("");
        try (Disk.Writer out = disk.write("a")) {
            out.write(ByteBuffer.wrap(StoreFixture.bytes("two")), 0);
        }
        assertThat(read(disk.now().losePower(), "a")).isEqualTo("one");
        disk.rename("a", "b");
        assertThat(read(disk.now().losePower(), "a")).isEqualTo("one");
        disk.sync("");
        assertThat(disk.now().losePower().stat("a")).isNull();
        assertThat(disk.kill().stat("b")).isNotNull();
        assertThatThrownBy(() -> disk.stat("b")).isInstanceOf(SimulatedCrash.class);
    }

    /** After a failed fsync the bytes can be read and the next fsync succeeds, but the disk contains zeros. */
    @Test
    void aFailedSyncLosesBytesPermanently() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        write(disk, "a", "");
        disk.sync("");
        try (Disk.Writer out = disk.write("a")) {
            out.write(ByteBuffer.wrap(StoreFixture.bytes("two")), 0);
        }
        disk.failWhen(Kind.FAILED, step -> step.equals("sync a"));
        assertThatThrownBy(() -> disk.sync("a")).isInstanceOf(StorageException.class);
        disk.failWhen(Kind.FAILED, step -> false);
        disk.sync("a");
        assertThat(read(disk, "a")).isEqualTo("two");
        assertThat(read(disk.losePower(), "a")).isEqualTo("\0\0\0");
    }
}
