package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.digests;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A program has renamed its file over a registered one, and the node replaces it before the program registers it. */
final class LateRegistrationTest {
    private static final FilePath A = FilePath.of("a");
    private static final byte[] OLD = bytes("old");
    private static final byte[] OF_PROGRAM = bytes("of the program");

    private final StoreFixture fixture = new StoreFixture();
    private MemoryDisk disk = new MemoryDisk();
    private Store store;
    private FileEntry registered;
    private String keptName;

    @BeforeEach
    void replaceTheRegisteredFile() throws StorageException {
        store = fixture.start(disk);
        registered = fixture.pull(store, A.value(), OLD, 1);
        disk.place(A, OF_PROGRAM);
        keptName = Names.inKept(Names.FOREIGN + Long.toHexString(disk.inode(A)));
    }

    @AfterEach
    void close() {
        store.close();
    }

    private void repair() throws StorageException {
        assertThat(StoreFixture.publish(store, registered, OLD).isAtPath()).isFalse();
        fixture.scheduler.skip(Duration.ofSeconds(12));
        assertThat(StoreFixture.publish(store, registered, OLD).isAtPath()).isTrue();
    }

    private void assertRegistrationFails() {
        assertThatThrownBy(() -> store.keepPlaced(A))
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.CHANGED))
                .hasMessageContaining(keptName + " ");
        assertThat(disk.bytes(keptName)).isEqualTo(OF_PROGRAM);
    }

    private void assertRegisters(byte[] content) throws Exception {
        try (PendingFile file = store.keepPlaced(A)) {
            assertThat(file.sha256()).isEqualTo(digests(content).whole());
        }
    }

    @Test
    void eachRegistrationAfterARepairFailsAndNamesTheProgramsFile() throws Exception {
        repair();

        assertRegistrationFails();
        assertRegistrationFails();
    }

    @Test
    void aRegistrationDoesNotTakeTheNewVersionOfAnotherMember() throws Exception {
        fixture.pull(store, A.value(), bytes("of another member"), 2);

        assertRegistrationFails();
    }

    @Test
    void aRegistrationDoesNotTakeOtherBytesOfTheSameSize() throws Exception {
        long inode = disk.inode(A);
        FileEntry other = fixture.pull(store, A.value(), bytes("OF THE PROGRAM"), 2);
        keptName = Names.inKept(Names.ofForeign(inode, other.sha256()));

        assertRegistrationFails();
    }

    /** The replicas of an application produce the same file, and each registers it. */
    @Test
    void aRegistrationSucceedsIfTheFileOfAnotherMemberHasTheSameBytes() throws Exception {
        fixture.pull(store, A.value(), OF_PROGRAM, 2);

        assertRegisters(OF_PROGRAM);
    }

    @Test
    void aRegistrationSucceedsWhileTheEqualFileOfTheProgramIsStillKept() throws Exception {
        fixture.scheduler.executeWith(_ -> {});
        long inode = disk.inode(A);
        FileEntry other = fixture.pull(store, A.value(), OF_PROGRAM, 2);
        assertThat(disk.bytes(Names.inKept(Names.ofForeign(inode, other.sha256()))))
                .isEqualTo(OF_PROGRAM);

        assertRegisters(OF_PROGRAM);
    }

    @Test
    void theProgramCanMoveItsFileBackAndRegisterIt() throws Exception {
        repair();
        assertRegistrationFails();

        disk.rename(keptName, A.value());

        assertRegisters(OF_PROGRAM);
    }

    @Test
    void aFileThatWasMovedBackIsKeptAgainByTheNextRepair() throws Exception {
        repair();
        disk.rename(keptName, A.value());

        repair();

        keptName += "-2";
        assertRegistrationFails();
    }

    @Test
    void aRegistrationFailsAfterTheStartHasRepeatedASwitch() throws Exception {
        MemoryDisk killed;
        // The open put keeps a second name of the published file, from which the start publishes it again.
        try (PendingFile put = StoreFixture.put(store, A.value(), bytes("second"))) {
            FileEntry second = StoreFixture.entry(A.value(), bytes("second"), 2);
            fixture.manifest.register(second);
            assertThat(store.publish(List.of(second)).files()).allMatch(PullStore.Outcome::isAtPath);
            disk.place(A, OF_PROGRAM);
            keptName = Names.inKept(Names.FOREIGN + Long.toHexString(disk.inode(A)));
            killed = disk.kill();
        }
        store.close();
        disk = killed;
        store = fixture.start(disk);

        assertThat(disk.bytes(A.value())).isEqualTo(bytes("second"));
        assertRegistrationFails();
    }

    @Test
    void theProgramCanPlaceAnotherFile() throws Exception {
        repair();

        disk.place(A, bytes("next"));

        assertRegisters(bytes("next"));
    }

    @Test
    void theRestoredFileCanBeRegisteredOnceTheProgramsFileIsDeleted() throws Exception {
        repair();

        disk.delete(keptName);

        assertRegisters(OLD);
    }
}
