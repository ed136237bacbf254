package io.filereplication.store;

import static io.filereplication.store.StoreFixture.SELF;
import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static io.filereplication.store.StoreFixture.publish;
import static io.filereplication.store.StoreFixture.put;
import static io.filereplication.store.StoreFixture.receive;
import static io.filereplication.store.StoreFixture.served;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.StorageException.Kind;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.store.PullStore.Outcome;
import io.filereplication.store.PullStore.Presence;
import io.filereplication.store.PullStore.Result;
import io.filereplication.store.PullStore.Whole;
import io.filereplication.store.PutStore.Placed;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * The disk fails at each step in turn and works again afterwards. The store must recover, and durable files must stay
 * durable.
 */
final class StoreFaultTest {
    private static final FilePath A = FilePath.of("d/a");
    private static final byte[] ONE = bytes(1_000, 1);
    private static final byte[] TWO = bytes(PrefixDigests.CHUNK_BYTES + 10, 2);

    private final StoreFixture fixture = new StoreFixture();

    /** An operation that is repeated until it succeeds. One of its steps fails. */
    private interface Work {
        /** Returns true on success. */
        boolean run(Store store) throws Exception;
    }

    private interface Check {
        void run(MemoryDisk disk, Store store) throws Exception;
    }

    private void failAtEachStep(Kind kind, Work before, Work work, Check check) throws Exception {
        boolean failed = true;
        for (int step = 1; failed; step++) {
            fixture.manifest.clear();
            MemoryDisk disk = new MemoryDisk();
            Store store = fixture.start(disk);
            assertThat(before.run(store)).isTrue();
            int[] left = {step};
            disk.failWhen(kind, name -> --left[0] == 0);
            for (int attempts = 0; !attempt(work, store); attempts++) {
                assertThat(attempts).isLessThan(3);
            }
            failed = left[0] <= 0;
            disk.failWhen(kind, name -> false);
            check.run(disk, store);
            // This put fsyncs kept/, so that earlier renames out of that directory survive the power loss.
            put(store, "later", bytes("later")).close();
            store.close();
            disk.assertNothingOpen();
            MemoryDisk after = disk.losePower();
            Store next = fixture.start(after);
            check.run(after, next);
            next.close();
        }
    }

    private static boolean attempt(Work work, Store store) throws Exception {
        try {
            return work.run(store);
        } catch (StorageException e) {
            return false;
        }
    }

    @ParameterizedTest
    @EnumSource(
            value = Kind.class,
            names = {"FAILED", "NO_ROOM"})
    void replacingAFileSucceedsOnRetryAfterADiskErrorAtAnyStep(Kind kind) throws Exception {
        FileEntry second = entry("d/a", TWO, 2);
        failAtEachStep(
                kind,
                store -> fixture.pull(store, "d/a", ONE, 1) != null,
                store -> {
                    fixture.manifest.register(second);
                    Result result = publish(store, second, TWO).result();
                    return result == Result.PUBLISHED || result == Result.ALREADY_HERE;
                },
                (disk, store) -> {
                    assertThat(disk.published()).containsOnlyKeys(A);
                    assertThat(disk.bytes("d/a")).isEqualTo(TWO);
                    assertThat(store.lookUp(second)).isEqualTo(Presence.HERE);
                    assertThat(served(store, second)).isEqualTo(TWO);
                });
    }

    /** A failure of one file does not affect the others, and no file is half written. */
    @ParameterizedTest
    @EnumSource(
            value = Kind.class,
            names = {"FAILED", "NO_ROOM"})
    void publishingABatchSucceedsOnRetryAfterADiskErrorAtAnyStep(Kind kind) throws Exception {
        Map<FileEntry, byte[]> contents = new LinkedHashMap<>();
        contents.put(entry("d/a", TWO, 2), TWO);
        contents.put(entry("d/b", bytes(100, 4), 3), bytes(100, 4));
        contents.put(entry("n/e/w/c", bytes(101, 5), 4), bytes(101, 5));
        contents.put(entry("f", bytes(102, 6), 5), bytes(102, 6));
        failAtEachStep(
                kind,
                store -> fixture.pull(store, "d/a", ONE, 1) != null,
                store -> {
                    contents.keySet().forEach(fixture.manifest::register);
                    List<Whole> files = new ArrayList<>();
                    try {
                        for (Map.Entry<FileEntry, byte[]> each : contents.entrySet()) {
                            files.add(receive(store, each.getKey(), each.getValue()));
                        }
                    } catch (StorageException e) {
                        files.forEach(file -> file.file().close());
                        throw e;
                    }
                    return StoreFixture.publish(store, files).stream()
                            .map(Outcome::result)
                            .allMatch(result -> result == Result.PUBLISHED || result == Result.ALREADY_HERE);
                },
                (disk, store) -> {
                    assertThat(disk.published()).hasSize(contents.size());
                    for (Map.Entry<FileEntry, byte[]> each : contents.entrySet()) {
                        assertThat(served(store, each.getKey())).isEqualTo(each.getValue());
                    }
                });
    }

    @ParameterizedTest
    @EnumSource(
            value = Kind.class,
            names = {"FAILED", "NO_ROOM"})
    void aRetriedRemovalUnpublishesTheFileButKeepsItsBytesAfterADiskErrorAtAnyStep(Kind kind) throws Exception {
        failAtEachStep(
                kind,
                store -> fixture.pull(store, "d/a", ONE, 1) != null,
                store -> {
                    fixture.manifest.delete(A, 2);
                    store.remove(List.of(A));
                    return store.published(A) == null;
                },
                (disk, store) -> {
                    assertThat(disk.published()).isEmpty();
                    assertThat(store.page(null, 9)).isEmpty();
                    FileEntry removed = entry("d/a", ONE, 1);
                    store.receive(removed).close(); // hashes the kept file if a power loss has undone its publication
                    assertThat(served(store, removed)).isEqualTo(ONE);
                });
    }

    @ParameterizedTest
    @EnumSource(
            value = Kind.class,
            names = {"FAILED", "NO_ROOM"})
    void anotherProgramsFileIsPreservedDespiteADiskErrorAtAnyStepOfReplacingIt(Kind kind) throws Exception {
        boolean failed = true;
        for (int step = 1; failed; step++) {
            fixture.manifest.clear();
            MemoryDisk disk = new MemoryDisk();
            disk.place(A, bytes("somebody's"));
            Store store = fixture.start(disk);
            FileEntry entry = entry("d/a", ONE, 1);
            fixture.manifest.register(entry);
            int[] left = {step};
            disk.failWhen(kind, name -> --left[0] == 0);
            while (!attempt(files -> publish(files, entry, ONE).isAtPath(), store)) {
                assertThat(disk.published().get(A))
                        .as("the path always has a file")
                        .isNotNull();
                fixture.scheduler.skip(Duration.ofSeconds(10)); // skips the grace period before a repair
            }
            failed = left[0] <= 0;
            disk.failWhen(kind, name -> false);
            assertThat(served(store, entry)).isEqualTo(ONE);
            List<String> foreign = disk.list(Names.KEPT);
            assertThat(foreign).hasSize(1);
            assertThat(disk.bytes(Names.KEPT + "/" + foreign.get(0))).isEqualTo(bytes("somebody's"));
            store.close();
        }
    }

    @ParameterizedTest
    @EnumSource(
            value = Kind.class,
            names = {"FAILED", "NO_ROOM"})
    void aRetriedPutStoresTheCompleteFileAfterADiskErrorAtAnyStep(Kind kind) throws Exception {
        failAtEachStep(
                kind,
                store -> true,
                store -> {
                    var _ = put(store, "d/a", TWO);
                    return true;
                },
                (disk, store) -> assertThat(served(
                                store.isPublished(entry("d/a", TWO, 1)) ? store : verified(store),
                                entry("d/a", TWO, 1)))
                        .isEqualTo(TWO));
    }

    /** Hashes the kept file. After a restart, the store does this when the file is needed. */
    private static Store verified(Store store) throws StorageException {
        store.receive(entry("d/a", TWO, 1, SELF)).close();
        return store;
    }

    /**
     * A power loss has undone the rename of a new version. Until a start succeeds in repeating it, the old file must
     * not be mistaken for another program's.
     */
    @Test
    void crashRecoverySucceedsOnRetryAfterADiskErrorAtAnyStep() throws Exception {
        FileEntry second = entry("d/a", TWO, 2);
        boolean failed = true;
        for (int step = 1; failed; step++) {
            fixture.manifest.clear();
            MemoryDisk disk = new MemoryDisk();
            Store store = fixture.start(disk);
            fixture.pull(store, "d/a", ONE, 1);
            disk.settle();
            fixture.manifest.register(second);
            assertThat(publish(store, second, TWO).result()).isEqualTo(Result.PUBLISHED);
            MemoryDisk left = disk.losePower();
            assertThat(left.bytes("d/a")).isEqualTo(ONE);

            int[] stepsUntilFailure = {step};
            left.failWhen(Kind.FAILED, name -> --stepsUntilFailure[0] == 0);
            Store next = startWithRetries(left);
            failed = stepsUntilFailure[0] <= 0;
            left.failWhen(Kind.FAILED, name -> false);
            assertThat(publish(next, second, TWO).result()).isIn(Result.PUBLISHED, Result.ALREADY_HERE);
            assertThat(left.bytes("d/a")).as("step %d", step).isEqualTo(TWO);
            assertThat(left.list(Names.KEPT)).noneMatch(name -> name.startsWith(Names.FOREIGN));
            next.close();
        }
    }

    private Store startWithRetries(MemoryDisk disk) {
        while (true) {
            try {
                return fixture.start(disk);
            } catch (StorageException e) {
                disk.assertNothingOpen();
            }
        }
    }

    /**
     * After a move to another disk, each file has a new inode and must be hashed before its removal. One of them cannot
     * be read.
     */
    @Test
    void anUnreadableFileDoesNotPreventTheRemovalOfOtherFiles() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        fixture.pull(store, "d/a", ONE, 1);
        fixture.pull(store, "d/b", ONE, 2);
        store.close();
        MemoryDisk moved = disk.kill();
        moved.moveToAnotherDisk();
        Store next = fixture.start(moved);
        moved.failReads(name -> name.equals("d/a"));
        List<FilePath> both = List.of(A, FilePath.of("d/b"));
        both.forEach(path -> fixture.manifest.delete(path, 3));
        next.remove(both);
        assertThat(moved.published()).containsOnlyKeys(A);

        moved.failReads(name -> false);
        next.remove(both);
        assertThat(moved.published()).isEmpty();
        next.close();
    }

    /** A file is lost only when all members deny it, and a change of members waits for it until then. */
    @Test
    void aFileThatWasFoundCorruptIsStillDeniedAfterAReadError() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        FileEntry entry = fixture.pull(store, "d/a", ONE, 1);
        disk.rot("d/a", 0);
        assertThat(store.verify(entry, 0)).isEqualTo(Presence.ABSENT);

        disk.failReads(name -> name.equals("d/a"));
        assertThatThrownBy(() -> store.verify(entry, 0)).isInstanceOf(StorageException.class);

        assertThat(store.open(A, entry.sha256(), entry.sizeBytes())).isInstanceOf(FileSource.Opening.NotHere.class);
        assertThat(store.lookUp(entry)).isEqualTo(Presence.ABSENT);
        store.close();
    }

    /** A denial would let a change of members give up this copy. */
    @Test
    void aMisreadThatALaterHashHasCorrectedIsNoReasonToDenyTheFile() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        FileEntry entry = fixture.pull(store, "d/a", ONE, 1);
        disk.rot("d/a", 0);
        assertThat(store.verify(entry, 0)).isEqualTo(Presence.ABSENT);
        disk.rot("d/a", 0); // flips the bit back
        assertThat(store.verify(entry, 0)).isEqualTo(Presence.HERE);

        disk.failReads(name -> name.equals("d/a"));
        assertThatThrownBy(() -> store.verify(entry, 0)).isInstanceOf(StorageException.class);
        store.doubt(A, entry.sha256());

        assertThat(store.open(A, entry.sha256(), entry.sizeBytes())).isInstanceOf(FileSource.Opening.NotReady.class);
        store.close();
    }

    /**
     * After a failed fsync, the bytes are still readable from the page cache. A retry that reused them would publish a
     * file that is not on the disk.
     */
    @Test
    void bytesWhoseFsyncFailedAreDeleted() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        FileEntry entry = entry("d/a", TWO, 1);
        fixture.manifest.register(entry);
        disk.failWhen(Kind.FAILED, step -> step.startsWith("sync " + Names.PARTIAL));
        assertThat(publish(store, entry, TWO).result()).isEqualTo(Result.FAILED);
        assertThatThrownBy(() -> put(store, "b", TWO)).isInstanceOf(StorageException.class);
        disk.failWhen(Kind.FAILED, step -> false);
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
        assertThat(disk.list(Names.KEPT)).isEmpty();

        assertThat(publish(store, entry, TWO).result()).isEqualTo(Result.PUBLISHED);
        store.close();
        Store next = fixture.start(disk.losePower());
        assertThat(served(next, entry)).isEqualTo(TWO);
        next.close();
    }

    /** The process is killed before it deletes the file. The next process can read the bytes and uses them. */
    @Test
    void bytesWhoseFsyncFailedInTheLastProcessAreWrittenAgain() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        FileEntry entry = entry("d/a", TWO, 1);
        fixture.manifest.register(entry);
        disk.failWhen(Kind.FAILED, step -> step.matches("(sync|delete) " + Names.PARTIAL + "/.*"));
        assertThat(publish(store, entry, TWO).result()).isEqualTo(Result.FAILED);
        MemoryDisk killed = disk.kill();
        Store next = fixture.start(killed);
        PartialFile left = next.receive(entry);
        ByteBuffer read = ByteBuffer.allocate(TWO.length);
        while (read.hasRemaining() && left.read(read, read.position()) >= 0) {}
        assertThat(read.array()).isEqualTo(TWO);
        assertThat(StoreFixture.publish(next, List.of(new Whole(left, StoreFixture.digests(TWO)))))
                .extracting(Outcome::result)
                .containsExactly(Result.PUBLISHED);
        next.close();
        Store last = fixture.start(killed.losePower());
        assertThat(served(last, entry)).isEqualTo(TWO);
        last.close();
    }

    /** A large file is synced while it arrives. The last fsync does not report again that an earlier one failed. */
    @Test
    void aFailedBackgroundFsyncFailsTheDownloadOrPutOfALargeFile() throws Exception {
        byte[] large = new byte[33 << 20];
        large[7] = 1;
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        FileEntry entry = entry("d/a", large, 1);
        fixture.manifest.register(entry);
        int[] syncs = {0};
        disk.failWhen(Kind.FAILED, step -> step.startsWith("sync " + Names.PARTIAL) && ++syncs[0] % 2 == 1);
        PartialFile file = store.receive(entry);
        file.append(ByteBuffer.wrap(large));
        assertThat(store.keep(List.of(new Whole(file, StoreFixture.digests(large)))))
                .singleElement()
                .satisfies(failure -> assertThat(failure).isPresent());
        assertThat(syncs[0]).isEqualTo(1);
        syncs[0] = 0;
        assertThatThrownBy(() -> put(store, "b", large)).hasMessageContaining("Injected: sync");
        assertThat(syncs[0]).isEqualTo(1);
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
        assertThat(disk.list(Names.KEPT)).isEmpty();
        store.close();
    }

    /** A user has placed the file at its path to register it there, so the store must not delete it. */
    @Test
    void aFileRegisteredInPlaceIsCopiedIfItsFsyncHasFailed() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        FileEntry entry = entry("a", ONE, 1, SELF);
        placeFileAndFailItsFsync(disk, () -> store.keepPlaced(entry.path()));
        try (PendingFile copy = store.keepPlaced(entry.path())) {
            assertThat(copy.sha256()).isEqualTo(entry.sha256());
            fixture.manifest.register(entry);
        }
        assertTheCopyIsPublished(disk, store, entry);
    }

    /** The files of one directory share one directory fsync, so its failure fails all of them, and no others. */
    @Test
    void aFailedDirectoryFsyncFailsOnlyThatDirectorysInPlaceRegistrationsAndTheRestAreDurable() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        for (String directory : List.of("d", "d/bad", "e")) {
            disk.makeDirectory(directory);
        }
        List<FilePath> paths = Stream.of("a", "d/a", "d/bad/a", "d/b", "d/bad/b", "e/a")
                .map(FilePath::of)
                .toList();
        for (FilePath path : paths) {
            try (Disk.Writer file = disk.write(path.value())) {
                file.write(ByteBuffer.wrap(ONE), 0);
            }
        }
        disk.failWhen(Kind.FAILED, step -> step.equals("sync d/bad"));

        List<Placed> placed = store.keepPlaced(paths);

        List<FilePath> keptPaths = placed.stream()
                .filter(each -> each.failure() == null)
                .map(each -> Objects.requireNonNull(each.file()).path())
                .toList();
        assertThat(keptPaths).extracting(FilePath::value).containsExactly("a", "d/a", "d/b", "e/a");
        MemoryDisk left = disk.losePower();
        assertThat(left.publishedPaths()).containsAll(keptPaths);
        assertThat(left.list(Names.KEPT)).hasSize(keptPaths.size());
        for (FilePath path : keptPaths) {
            assertThat(left.bytes(path.value())).isEqualTo(ONE);
        }
    }

    /** The file is registered, but no journal lists it. This copy may be the only one in the cluster. */
    @Test
    void aFileMissingFromTheJournalIsReplacedByACopyIfItsFsyncHasFailed() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        FileEntry entry = entry("a", ONE, 1);
        fixture.manifest.register(entry);
        placeFileAndFailItsFsync(disk, () -> store.verify(entry, 0));
        assertThat(store.verify(entry, 0)).isEqualTo(Presence.ABSENT);
        assertTheCopyIsPublished(disk, store, entry);
    }

    private static void placeFileAndFailItsFsync(MemoryDisk disk, ThrowingCallable use) throws StorageException {
        try (Disk.Writer file = disk.write("a")) {
            file.write(ByteBuffer.wrap(ONE), 0);
        }
        disk.failWhen(Kind.FAILED, step -> step.equals("sync a"));
        assertThatThrownBy(use).isInstanceOf(StorageException.class);
        disk.failWhen(Kind.FAILED, step -> false);
    }

    private void assertTheCopyIsPublished(MemoryDisk disk, Store store, FileEntry entry) throws Exception {
        assertThat(store.lookUp(entry)).isEqualTo(Presence.ABSENT);
        PartialFile copy = store.receive(entry);
        assertThat(StoreFixture.publish(store, List.of(new Whole(copy, Objects.requireNonNull(copy.digests())))))
                .extracting(Outcome::result)
                .containsExactly(Result.PUBLISHED);
        store.close();
        Store next = fixture.start(disk.losePower());
        assertThat(served(next, entry)).isEqualTo(ONE);
        next.close();
    }

    /** The journal record reached the disk although its fsync failed, and the process ignored the record. */
    @Test
    void afterAFailedJournalFsyncAndARestartTheOldVersionIsNotMistakenForAnotherProgramsFile() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        fixture.pull(store, "d/a", ONE, 1);
        FileEntry second = entry("d/a", TWO, 2);
        fixture.manifest.register(second);
        disk.failWhen(Kind.FAILED, step -> step.startsWith("sync .filereplication/journal"));
        assertThat(publish(store, second, TWO).result()).isEqualTo(Result.FAILED);
        disk.failWhen(Kind.FAILED, step -> false);
        FileEntry third = entry("d/a", bytes("third"), 3);
        fixture.manifest.register(third);
        store.collect();
        store.close();

        MemoryDisk after = disk.kill();
        Store next = fixture.start(after);
        assertThat(publish(next, third, bytes("third")).result()).isEqualTo(Result.PUBLISHED);
        assertThat(after.list(Names.KEPT)).noneMatch(name -> name.startsWith(Names.FOREIGN));
        next.close();
    }

    /** A published file is corrupt, and the power failed while a good copy replaced it. */
    @Test
    void startupCompletesTheRepairOfACorruptFileAfterAPowerLoss() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        FileEntry entry = fixture.pull(store, "d/a", ONE, 1);
        disk.settle();
        disk.rot("d/a", 3);
        store.doubt(A, entry.sha256());
        assertThat(store.verify(entry, 0)).isEqualTo(Presence.ABSENT);
        assertThat(publish(store, entry, ONE).result()).isEqualTo(Result.PUBLISHED);

        MemoryDisk after = disk.losePower();
        assertThat(after.bytes("d/a")).isNotEqualTo(ONE);
        Store next = fixture.start(after);
        assertThat(after.bytes("d/a")).isEqualTo(ONE);
        next.close();
    }

    /** A second {@code sync()} must not make a failed put succeed. */
    @Test
    void aPutWhoseFsyncFailedAlsoFailsOnASecondSync() throws Exception {
        MemoryDisk disk = new MemoryDisk();
        Store store = fixture.start(disk);
        try (PutFile put = store.beginPut(A, 0)) {
            put.write(ByteBuffer.wrap(ONE));
            PendingFile file = put.finish();
            disk.failWhen(Kind.FAILED, step -> step.startsWith("sync"));
            assertThatThrownBy(file::sync).isInstanceOf(StorageException.class);
            disk.failWhen(Kind.FAILED, step -> false);
            assertThatThrownBy(file::sync).isInstanceOf(StorageException.class);
            file.close();
        }
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
        store.close();
    }
}
