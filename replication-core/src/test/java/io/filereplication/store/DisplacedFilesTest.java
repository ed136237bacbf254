package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.store.LocalFiles.Surplus;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The acceptance of a manifest that has replaced the only copy of a file of another history. */
class DisplacedFilesTest {
    private static final FilePath PATH = FilePath.of("latest");
    private static final byte[] OWN = bytes("only copy");
    private static final byte[] OF_GROUP = bytes("of the group");

    private final StoreFixture fixture = new StoreFixture();
    /** The trash may use a tenth of the disk. */
    private MemoryDisk disk = new MemoryDisk(40L << 20);

    private Store store;

    @BeforeEach
    void start() throws StorageException {
        store = fixture.start(disk);
    }

    @AfterEach
    void close() {
        store.close();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theTimeInTheTrashBeginsAtTheAcceptance(boolean restarts) throws Exception {
        FileEntry own = joinAnotherHistoryWith(OWN);
        fixture.pull(store, PATH.value(), OF_GROUP, 1);
        fixture.now = fixture.now.plus(Duration.ofDays(9));

        store.trust();
        if (restarts) {
            restart();
        }
        fixture.manifest.round(9);
        store.collect();

        assertThat(store.deleted("")).containsExactly(new DeletedFile(own, fixture.now));
        assertThat(store.isInTrash(own)).isTrue();
    }

    @Test
    void aDisplacedVersionThatIsLargerThanTheTrashIsNotRestorable() throws Exception {
        joinAnotherHistoryWith(bytes(4_300_000, 1));
        fixture.pull(store, PATH.value(), OF_GROUP, 1);

        assertThat(store.surplus()).isEqualTo(new Surplus(1, 4_300_000, List.of(PATH), false));
        assertThat(store.hasUnregistered()).as("views go on").isFalse();
    }

    @Test
    void aVersionWhoseReplacementHasNotArrivedIsSurplus() throws Exception {
        joinAnotherHistoryWith(OWN);
        fixture.manifest.register(entry(PATH.value(), OF_GROUP, 1));

        assertThat(store.surplus()).isEqualTo(new Surplus(1, OWN.length, List.of(PATH), true));
    }

    @Test
    void aVersionStaysDisplacedIfTheGroupDeletesItsPath() throws Exception {
        FileEntry own = joinAnotherHistoryWith(OWN);
        fixture.pull(store, PATH.value(), OF_GROUP, 1);
        fixture.manifest.delete(PATH, 2);

        assertThat(store.displaced()).map(DeletedFile::entry).containsExactly(own);
        assertThat(store.surplus()).isEqualTo(new Surplus(2, OWN.length + OF_GROUP.length, List.of(PATH, PATH), true));
        assertThat(store.hasUnregistered()).isTrue();
    }

    private FileEntry joinAnotherHistoryWith(byte[] content) throws StorageException {
        FileEntry own = fixture.pull(store, PATH.value(), content, 7);
        fixture.manifest.clear();
        fixture.manifest.history(new UUID(0, 2));
        restart();
        return own;
    }

    private void restart() throws StorageException {
        store.close();
        disk = disk.losePower();
        start();
    }
}
