package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A program has placed a file on this node, and another member registers its path. */
final class DuplicatesTest {
    private static final FilePath A = FilePath.of("a");
    private static final byte[] REGISTERED = bytes("registered");
    private static final byte[] OF_SAME_SIZE = bytes("REGISTERED");

    private final StoreFixture fixture = new StoreFixture();
    private final Queue<Runnable> background = new ArrayDeque<>();
    private final AtomicInteger reads = new AtomicInteger();
    private MemoryDisk disk = new MemoryDisk();
    private Store store;

    @BeforeEach
    void start() throws StorageException {
        fixture.scheduler.executeWith(background::add);
        store = fixture.start(disk);
        disk.beforeRead(reads::incrementAndGet);
    }

    @AfterEach
    void close() {
        store.close();
        disk.assertNothingOpen();
    }

    private FileEntry publishOver(byte[] placed) throws StorageException {
        disk.place(A, placed);
        return fixture.pull(store, A.value(), REGISTERED, 1);
    }

    private void runBackground() {
        while (!background.isEmpty()) {
            background.remove().run();
        }
    }

    private void scan() throws StorageException {
        store.collect();
        runBackground();
    }

    private List<String> foreignNames() {
        return disk.ownNames("kept").stream()
                .filter(name -> name.startsWith(Names.FOREIGN))
                .toList();
    }

    private List<byte[]> foreignFiles() {
        return foreignNames().stream()
                .map(name -> disk.bytes(Names.inKept(name)))
                .toList();
    }

    @Test
    void anEqualFileIsStoredOnce() throws Exception {
        publishOver(REGISTERED);
        runBackground();

        assertThat(disk.ownNames("kept")).isEmpty();
        assertThat(disk.bytes(A.value())).isEqualTo(REGISTERED);
    }

    @Test
    void theNodeForgetsAnEqualFileThatItHasDeleted() throws Exception {
        publishOver(REGISTERED);
        String name = foreignNames().getFirst();
        FileStamp published = disk.stat(A.value()).stamp();
        assertThat(store.parts.kept().displacedBy(A, published)).isEqualTo(name);

        runBackground();
        disk.link(A.value(), Names.inKept(name)); // a remaining record would now have a file again

        assertThat(store.parts.kept().displacedBy(A, published)).isNull();
    }

    @Test
    void anEqualFileIsStoredOnceOnADiskWithoutHardLinks() throws Exception {
        disk.refuseLinks();

        publishOver(REGISTERED);
        runBackground();

        assertThat(disk.ownNames("kept")).isEmpty();
    }

    @Test
    void noPublicationWaitsForTheHash() throws Exception {
        publishOver(REGISTERED);
        assertThat(reads).hasValue(0);
        disk.beforeRead(() -> {
            disk.beforeRead(() -> {});
            assertThat(store.parts.switching().tryLock()).isTrue();
            store.parts.switching().unlock();
            reads.incrementAndGet();
        });

        runBackground();

        assertThat(reads).hasValue(1);
        assertThat(foreignNames()).isEmpty();
    }

    @Test
    void anEqualFileIsDeletedEvenIfItsPathWasDeletedMeanwhile() throws Exception {
        publishOver(REGISTERED);
        fixture.manifest.delete(A, 2);
        store.remove(List.of(A));

        runBackground();

        assertThat(foreignNames()).isEmpty();
    }

    @Test
    void theNextProcessComparesTheFileOnceItsManifestIsCurrent() throws Exception {
        publishOver(REGISTERED);
        MemoryDisk killed = disk.kill();
        store.close();
        background.clear();
        disk = killed;

        store = fixture.open(disk);
        scan();
        assertThat(foreignFiles()).containsExactly(REGISTERED);

        store.opened();
        scan();
        assertThat(foreignNames()).isEmpty();
    }

    @Test
    void aNodeThatDistrustsItsManifestKeepsTheFile() throws Exception {
        fixture.manifest.history(new UUID(0, 2));
        store.opened();

        publishOver(REGISTERED);
        scan();
        assertThat(foreignFiles()).containsExactly(REGISTERED);

        store.trust();
        scan();
        assertThat(foreignNames()).isEmpty();
    }

    @Test
    void aFileWithOtherBytesStaysAndIsHashedOnce() throws Exception {
        publishOver(OF_SAME_SIZE);
        runBackground();
        assertThat(reads.getAndSet(0)).isPositive();

        scan();

        assertThat(reads).hasValue(0);
        assertThat(foreignFiles()).containsExactly(OF_SAME_SIZE);
    }

    @Test
    void aFileOfAnotherSizeStaysWithoutAHash() throws Exception {
        publishOver(bytes("short"));
        scan();

        assertThat(reads).hasValue(0);
        assertThat(foreignFiles()).containsExactly(bytes("short"));
    }

    @Test
    void aFileThatChangesDuringItsHashStays() throws Exception {
        publishOver(REGISTERED);
        String place = Names.inKept(foreignNames().getFirst());
        disk.beforeRead(() -> {
            disk.beforeRead(() -> {});
            try (var out = disk.writeAsRoot(place)) {
                out.write(ByteBuffer.wrap(REGISTERED), 0);
            } catch (StorageException e) {
                throw new AssertionError(e);
            }
        });

        runBackground();

        assertThat(foreignNames()).hasSize(1);
    }

    @Test
    void theNextScanComparesAFileThatCouldNotBeRead() throws Exception {
        publishOver(REGISTERED);
        disk.failReads(name -> name.contains(Names.FOREIGN));
        runBackground();
        assertThat(foreignNames()).hasSize(1);

        disk.failReads(_ -> false);
        scan();

        assertThat(foreignNames()).isEmpty();
    }
}
