package io.filereplication.disk;

import static io.filereplication.disk.InodeReserve.BASE_FILES;
import static io.filereplication.disk.InodeReserve.FILES_PER_ROOT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.StorageException;
import io.filereplication.log.Closer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** {@code FullInodesIT} tests the reserve on a disk that really runs out of inodes. */
class InodeReserveTest {
    private static final String PARTIAL = Names.inPartial("put-1");

    @TempDir
    Path directory;

    @AutoClose
    private final Closer opened = new Closer("test");

    private final Map<Long, InodeReserve> reserves = new HashMap<>();

    private LocalDisk open(String name) throws StorageException {
        LocalDisk disk = opened.add(LocalDisk.open(directory.resolve(name)));
        disk.reserveInodes(reserves);
        return disk;
    }

    private static boolean probe(Disk disk) {
        return disk.inodes().probe(disk, false);
    }

    @Test
    void theRootsOfOneFileSystemShareOneReserveThatOutlivesTheFirst() throws StorageException {
        LocalDisk first = open("first");
        LocalDisk second = open("second");

        second.write(PARTIAL).close();
        assertThat(first.list(Names.RESERVE)).hasSize(BASE_FILES + 2 * FILES_PER_ROOT);
        assertThat(second.list(Names.RESERVE)).isEmpty();

        first.close();
        assertThat(probe(second)).isTrue();
        assertThat(directory.resolve("first").resolve(Names.RESERVE)).isEmptyDirectory();
        assertThat(second.list(Names.RESERVE)).hasSize(BASE_FILES + FILES_PER_ROOT);
    }

    @Test
    void theFilesOfAKilledProcessDoNotMultiplyTheReserve() throws IOException, StorageException {
        Path left = Files.createDirectories(directory.resolve("second").resolve(Names.RESERVE));
        Files.createFile(left.resolve("7"));

        open("first");
        open("second");

        assertThat(left).isEmptyDirectory();
    }

    @Test
    void aReleasedReserveRejectsNewFilesAndDirectoriesOfEachRootButNotTheRecordsOfADelete() throws StorageException {
        LocalDisk first = open("first");
        LocalDisk second = open("second");
        second.write(PARTIAL).close();
        second.makeDirectory("existing");

        second.inodes().release();

        assertThat(first.list(Names.RESERVE)).isEmpty();
        for (LocalDisk disk : new LocalDisk[] {first, second}) {
            assertThatThrownBy(() -> disk.write(Names.inPartial("put-2"))).matches(InodeReserveTest::isLackOfSpace);
            assertThatThrownBy(() -> disk.makeDirectory("new")).matches(InodeReserveTest::isLackOfSpace);
        }
        second.write(PARTIAL).close();
        second.makeDirectory("existing");
        second.makeDirectory(Names.TRASH);
        second.write(Names.TRASH + "/list").close();

        assertThat(probe(second)).isFalse();
        assertThat(probe(first)).isTrue();
        second.makeDirectory("new");
    }

    private static boolean isLackOfSpace(Throwable failure) {
        return failure instanceof StorageException storage && storage.kind() == StorageException.Kind.NO_ROOM;
    }

    @Test
    void onlyAProbeAfterWorkReplacesAReserveThatACleanupJobHasDeleted() throws IOException, StorageException {
        LocalDisk disk = open("root");
        assertThat(probe(disk)).isTrue();
        Trees.delete(directory.resolve("root").resolve(Names.RESERVE));

        assertThat(probe(disk)).isTrue();
        assertThat(disk.list(Names.RESERVE)).isEmpty();

        assertThat(disk.inodes().probe(disk, true)).isTrue();
        assertThat(disk.list(Names.RESERVE)).hasSize(BASE_FILES + FILES_PER_ROOT);
    }

    @Test
    void anotherFaultOfTheFirstRootDoesNotStopTheOthers() throws IOException, StorageException {
        open("first");
        LocalDisk second = open("second");
        Files.createFile(directory.resolve("first").resolve(Names.RESERVE));

        second.write(PARTIAL).close();

        assertThat(probe(second)).isTrue();
    }
}
