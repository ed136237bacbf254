package io.filereplication.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.StorageException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class SpaceReservationsTest {
    private static final long STEP = SpaceReservations.STEP_BYTES;

    private final CountingDisk disk = new CountingDisk(new MemoryDisk());
    private final SpaceReservations room = new SpaceReservations(disk);

    SpaceReservationsTest() {
        disk.space = new Disk.Space(100 * STEP, 0);
    }

    @ParameterizedTest
    @CsvSource({"2000, 100", "100000, 1024"})
    void fivePercentOfTheDiskStayFreeButAtMostOneGib(long diskMib, long freeMib) throws Exception {
        disk.space = new Disk.Space(diskMib << 20, diskMib << 20);

        room.reserve((diskMib - freeMib) << 20);

        assertThatThrownBy(() -> room.reserve(1))
                .isInstanceOf(StorageException.class)
                .hasMessageContaining("open or mapped");
    }

    @Test
    void queriesTheFreeSpaceOnceForManySmallFiles() throws Exception {
        for (int i = 0; i < 100; i++) {
            room.reserve(4_096).close();
        }

        assertThat(disk.count("space")).isEqualTo(1);
    }

    @Test
    void spaceReservedInAdvanceForSmallFilesIsNotGrantedTwice() throws Exception {
        room.reserve(4_096).close();
        disk.space = new Disk.Space(2 * STEP, 0);
        room.reserve(4_096);

        // The large file gets the space that was reserved in advance for small files.
        room.reserve(2 * STEP - 4_096);
        assertThatThrownBy(() -> room.reserve(STEP)).isInstanceOf(StorageException.class);
        assertThatThrownBy(() -> room.reserve(4_096)).isInstanceOf(StorageException.class);
    }

    @Test
    void aSmallFileIsAcceptedEvenIfAnAdvanceReservationDoesNotFit() throws Exception {
        disk.space = new Disk.Space(5_000, 0);

        room.reserve(4_096);
        assertThatThrownBy(() -> room.reserve(4_096))
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.NO_ROOM));
    }
}
