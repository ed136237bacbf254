package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A switch finds something in its way, or cannot change a name. Each test starts with the file {@code a} published. */
final class SwitchObstaclesTest {
    private static final byte[] OLD = bytes("old");
    private static final byte[] NEW = bytes("new bytes");
    private static final FileEntry A = entry("a", OLD, 1);

    private final StoreFixture fixture = new StoreFixture();
    private final MemoryDisk disk = new MemoryDisk();
    private Store store;

    @BeforeEach
    void publishA() throws StorageException {
        store = fixture.start(new CountingDisk(disk) {
            @Override
            public void requireChangeable(String name, Set<String> writable) throws StorageException {
                disk.requireChangeable(name, writable);
            }

            // Simulates a device, and a name that is not UTF-8.
            @Override
            public Seen stat(String name) throws StorageException {
                Seen seen = name.contains("\uFFFD") ? null : super.stat(name);
                return seen != null && name.endsWith("device") ? new Seen(Kind.OTHER, seen.stamp()) : seen;
            }
        });
        fixture.pull(store, "a", OLD, 1);
        disk.settle();
    }

    private List<FileEntry> registerAndKeep(String path) throws StorageException {
        FileEntry file = entry(path, NEW, 2);
        fixture.manifest.register(file);
        store.keep(List.of(StoreFixture.receive(store, file, NEW)));
        return List.of(file);
    }

    private void replaceAByB() throws StorageException {
        fixture.manifest.delete(A.path(), 2);
        store.change(registerAndKeep("b"), List.of(A.path()), () -> true);
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "b"})
    void aChangeHasNoEffectIfOneOfItsPathsCannotBeChanged(String blocked) throws Exception {
        disk.block(blocked::equals);

        replaceAByB();

        assertThat(disk.published()).containsOnlyKeys(A.path());
    }

    @ParameterizedTest
    @ValueSource(strings = {"b/device", "b/\uFFFD"})
    void aChangeHasNoEffectIfADirectoryInItsWayCannotBeEmptied(String obstacle) throws Exception {
        disk.place(FilePath.of(obstacle), OLD);

        replaceAByB();

        assertThat(disk.published()).containsOnlyKeys(A.path(), FilePath.of(obstacle));
    }

    /** Otherwise the collector could delete the kept copy if the file is registered again meanwhile. */
    @Test
    void aFileInTheWayDoesNotCountAsPublishedDuringTheSwitch() throws Exception {
        fixture.manifest.delete(A.path(), 2);
        List<FileEntry> below = registerAndKeep("a/b");
        List<Boolean> states = new ArrayList<>();
        disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk changed) {
                states.add(store.parts.journal().has(A));
            }

            @Override
            public void syncs(MemoryDisk synced) {}
        });

        store.publish(below);

        assertThat(states).containsOnly(false);
    }

    @Test
    void aFileWhoseRenameHasFailedIsNotCollected() throws Exception {
        List<FileEntry> files = registerAndKeep("b");
        disk.failWhen(StorageException.Kind.FAILED, step -> step.matches("rename .* b"));
        store.publish(files);

        store.collect();

        assertThat(disk.bytes(Names.inKept(Names.of(files.get(0))))).isEqualTo(NEW);
    }

    @Test
    void withoutHardLinksAFileThatCannotBeMovedAwayIsNotOverwritten() throws Exception {
        disk.refuseLinks();
        disk.failWhen(StorageException.Kind.FAILED, step -> step.startsWith("rename a "));

        store.publish(registerAndKeep("a"));

        assertThat(disk.bytes("a")).isEqualTo(OLD);
    }

    @Test
    void withoutHardLinksAReplacedFileIsKeptDurably() throws Exception {
        disk.refuseLinks();

        store.publish(registerAndKeep("a"));

        assertThat(disk.losePower().bytes(Names.inKept(Names.of(A)))).isEqualTo(OLD);
    }
}
