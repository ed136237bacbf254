package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.LocalDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.ReadAccess;
import io.filereplication.disk.Trees;
import java.io.File;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Another program deletes the empty directories of a real storage root, like {@code find -type d -empty -delete}. */
final class EmptyDirectoriesTest {
    private static final byte[] SMALL = bytes(100, 1);
    private static final byte[] WITH_DIGESTS = bytes((1 << 20) + 1, 2);

    @TempDir
    Path temporary;

    private Path root() {
        return temporary.resolve("root");
    }

    private interface Job {
        void run(String call) throws IOException;
    }

    /** Opens a disk that runs {@code job} before each call. */
    private static Disk open(Path root, Job job) throws StorageException {
        Disk disk = LocalDisk.open(root);
        return (Disk) Proxy.newProxyInstance(
                Disk.class.getClassLoader(), new Class<?>[] {Disk.class}, (proxy, method, arguments) -> {
                    job.run(method.getName());
                    try {
                        return method.invoke(disk, arguments);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                });
    }

    private static void deleteIfEmpty(Path directory) {
        var _ = directory.toFile().isDirectory() && directory.toFile().delete();
    }

    private static void deleteAllEmpty(Path root) throws IOException {
        Trees.walk(root, file -> {}, EmptyDirectoriesTest::deleteIfEmpty);
    }

    private static void delete(StoreFixture fixture, Store store, FileEntry entry) throws Exception {
        fixture.manifest.delete(entry.path(), fixture.manifest.appliedIndex() + 1);
        store.deregistered(List.of(entry), List.of());
        store.remove(List.of(entry.path()));
        fixture.manifest.round(fixture.manifest.round() + 2);
        store.collect();
    }

    @Test
    void noCallFailsIfTheStoresOwnDirectoriesAreDeletedWheneverTheyAreEmpty() throws Exception {
        StoreFixture fixture = new StoreFixture();
        Job job = call -> {
            for (File own :
                    Objects.requireNonNull(root().resolve(Names.OWN).toFile().listFiles())) {
                deleteIfEmpty(own.toPath());
            }
        };
        try (Store store = fixture.start(open(root(), job))) {
            FileEntry entry = fixture.pull(store, "d/a", WITH_DIGESTS, 1);
            assertThat(StoreFixture.served(store, entry)).isEqualTo(WITH_DIGESTS);
            fixture.pull(store, "an unusual name?", SMALL, 2);
            StoreFixture.put(store, "b", SMALL).close();

            delete(fixture, store, entry);
            assertThat(store.parts.trash().has(entry)).isTrue();
            assertThat(store.emptyTrash("", Duration.ZERO).remainingFiles()).isZero();
        }
    }

    /** The directories of a path and of a part of the trash are empty for a moment, too. */
    @Test
    void oneRetrySufficesAfterAllEmptyDirectoriesWereDeletedAtAnyStep() throws Exception {
        Set<String> changes = Set.of("makeDirectory", "write", "rename", "link", "sync", "delete");
        AtomicInteger stepsLeft = new AtomicInteger();
        for (int step = 1; stepsLeft.get() <= 0; step++) {
            stepsLeft.set(step);
            Path root = temporary.resolve("step-" + step);
            StoreFixture fixture = new StoreFixture();
            Job job = call -> {
                if (changes.contains(call) && stepsLeft.decrementAndGet() == 0) {
                    deleteAllEmpty(root);
                }
            };
            try (Store store = fixture.start(open(root, job))) {
                FileEntry entry = StoreFixture.entry("d/e/a", SMALL, 1);
                fixture.manifest.register(entry);
                if (StoreFixture.publish(store, entry, SMALL).result() != PullStore.Result.PUBLISHED) {
                    StoreFixture.publish(store, entry, SMALL);
                }
                assertThat(root.resolve("d/e/a")).hasBinaryContent(SMALL);

                delete(fixture, store, entry);
                store.collect();
                assertThat(store.parts.trash().has(entry)).as("%s", root).isTrue();
                assertThat(store.deleted("").map(DeletedFile::entry)).containsExactly(entry);
            }
        }
    }

    @Test
    void aDirectoryGetsItsFirstPermissionsAgain() throws Exception {
        StoreFixture fixture = new StoreFixture();
        try (Store store = fixture.start(LocalDisk.open(root(), ReadAccess.EVERYONE, warning -> {}))) {
            Path kept = root().resolve(Names.KEPT);
            var first = Files.readAttributes(kept, "unix:mode,uid,gid");
            deleteAllEmpty(root());
            assertThat(kept).doesNotExist();

            fixture.pull(store, "a", SMALL, 1);

            assertThat(Files.readAttributes(kept, "unix:mode,uid,gid")).isEqualTo(first);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"vanished", "replaced", "emptied", "closed"})
    void nothingIsCreatedInARootThatIsGone(String how) throws Exception {
        Disk disk = LocalDisk.open(root());
        try (disk) {
            switch (how) {
                case "vanished" -> Files.move(root(), temporary.resolve("away"));
                case "replaced" -> {
                    Files.move(root(), temporary.resolve("away"));
                    Files.createDirectories(root().resolve(Names.OWN));
                }
                case "emptied" -> Trees.delete(root().resolve(Names.OWN));
                default -> disk.close();
            }
            Set<Path> before = directories();

            assertThatThrownBy(() -> disk.write(Names.inPartial("a"))).isInstanceOf(StorageException.class);
            assertThatThrownBy(() -> disk.sync(Names.KEPT)).isInstanceOf(StorageException.class);
            assertThat(directories()).isEqualTo(before);
        }
    }

    private Set<Path> directories() throws IOException {
        Set<Path> all = new HashSet<>();
        Trees.walk(temporary, file -> {}, all::add);
        return all;
    }
}
