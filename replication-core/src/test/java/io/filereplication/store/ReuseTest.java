package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static io.filereplication.store.StoreFixture.served;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.store.FileSource.Opening;
import io.filereplication.store.PromiseResult.Declined;
import io.filereplication.store.PromiseResult.Promised;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.PullStore.HashedCopy;
import io.filereplication.store.PullStore.Outcome;
import io.filereplication.store.PullStore.Presence;
import io.filereplication.store.PullStore.Result;
import io.filereplication.store.PullStore.Whole;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests that a node links or copies a large file from another local path instead of fetching it. Each test starts with
 * the file {@code a} published.
 */
final class ReuseTest {
    private static final byte[] LARGE = bytes(PrefixDigests.CHUNK_BYTES + 17, 1);
    private static final byte[] OTHER = bytes(PrefixDigests.CHUNK_BYTES + 17, 2);
    private static final FileEntry A = entry("a", LARGE, 1);
    private static final FileEntry B = entry("b", LARGE, 2);
    private static final FileEntry C = entry("c", LARGE, 2);

    private StoreFixture fixture = new StoreFixture();
    private MemoryDisk disk;
    private Store store;
    private long inodeOfA;

    @BeforeEach
    void publishA() throws StorageException {
        begin(new MemoryDisk());
    }

    private void begin(MemoryDisk empty) throws StorageException {
        fixture = new StoreFixture();
        disk = empty;
        store = fixture.start(disk);
        fixture.pull(store, "a", LARGE, 1);
        inodeOfA = inode("a");
    }

    @AfterEach
    void nothingIsLeftOpen() {
        store.close();
        disk.assertNothingOpen();
    }

    private void restart() throws StorageException {
        store.close();
        disk = disk.losePower();
        store = fixture.start(disk);
    }

    private long inode(String name) throws StorageException {
        return disk.stat(name).stamp().inode();
    }

    private void register(FileEntry... entries) {
        fixture.manifest.clear();
        Stream.of(entries).forEach(fixture.manifest::register);
        fixture.manifest.applyUpTo(9);
    }

    /** Simulates a pull that has no peer. Returns false if the store cannot supply the bytes from local files. */
    private boolean receive(FileEntry entry) throws StorageException {
        return receive(entry, 0);
    }

    /** {@code partialBytes} is the expected length of the partial file that a fetch would continue. */
    private boolean receive(FileEntry entry, long partialBytes) throws StorageException {
        try (PartialFile file = store.receive(entry)) {
            if (file.digests() == null) {
                assertThat(file.length()).isEqualTo(partialBytes);
                return false;
            }
            assertThat(store.keep(List.of(new Whole(file, file.digests())))).allMatch(Optional::isEmpty);
            assertThat(store.isKept(entry)).isTrue();
            return true;
        }
    }

    private List<Result> change(List<FileEntry> files, FileEntry... removed) {
        return store.change(files, Stream.of(removed).map(FileEntry::path).toList(), () -> true).files().stream()
                .map(Outcome::result)
                .toList();
    }

    private boolean hold(FileEntry entry) throws StorageException {
        PromiseResult result =
                store.promise(List.of(entry), Evidence.REGISTERED_OR_PROMISED).get(0);
        if (result == Declined.DISK_FAILED) {
            throw new StorageException("The disk has failed");
        }
        return result.isPromised();
    }

    private void move(FileEntry from, FileEntry to) throws StorageException {
        register(to);
        assertThat(receive(to)).isTrue();
        assertThat(change(List.of(to), from)).containsExactly(Result.PUBLISHED);
    }

    private void copyAToB() throws StorageException {
        register(A, B);
        assertThat(receive(B)).isTrue();
        assertThat(change(List.of(B))).containsExactly(Result.PUBLISHED);
    }

    private void assertSeparateAndIntact(String... paths) throws StorageException {
        List<Long> inodes = new ArrayList<>();
        for (String path : paths) {
            assertThat(Arrays.equals(disk.bytes(path), LARGE)).as(path).isTrue();
            inodes.add(inode(path));
        }
        assertThat(inodes).doesNotHaveDuplicates();
    }

    /**
     * Opens the file on another thread in the middle of a disk operation. Returns once that thread has finished or is
     * blocked on a lock.
     */
    private Future<Boolean> openMeanwhile(MemoryDisk paused, FileEntry entry) {
        FutureTask<Boolean> isOpened = new FutureTask<>(() -> {
            if (store.open(entry.path(), entry.sha256(), entry.sizeBytes()) instanceof Opening.Opened opened) {
                opened.file().close();
                return true;
            }
            return false;
        });
        Thread reader = new Thread(isOpened);
        reader.start();
        synchronized (paused) {
            while (!isOpened.isDone() && reader.getState() != Thread.State.WAITING) {
                try {
                    paused.wait(1);
                } catch (InterruptedException e) {
                    throw new AssertionError(e);
                }
            }
        }
        return isOpened;
    }

    @Test
    void aPromisedFileIsReadableAtEveryStepOfBeingCopiedAndPublished() throws Exception {
        assertThat(hold(B)).isTrue();
        List<Future<Boolean>> readers = new ArrayList<>();
        disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk paused) {
                readers.add(openMeanwhile(paused, B));
            }

            @Override
            public void syncs(MemoryDisk unused) {}
        });
        copyAToB();
        disk.watch(null);

        List<Boolean> opened = new ArrayList<>();
        for (Future<Boolean> reader : readers) {
            opened.add(reader.get());
        }
        assertThat(opened).containsOnly(true);
    }

    /**
     * The move succeeds despite the flipped bit, which proves that the file was not hashed. The periodic scrub detects
     * such damage later.
     */
    @Test
    void aMoveNeitherCopiesNorHashes() throws Exception {
        disk.rot("a", 5);
        assertThat(hold(B)).isTrue();
        move(A, B);

        assertThat(disk.publishedPaths()).containsExactly(B.path());
        assertThat(inode("b")).isEqualTo(inodeOfA);
    }

    @Test
    void swappingTwoFilesReusesBothInodes() throws Exception {
        fixture.pull(store, "b", OTHER, 1);
        long inodeOfB = inode("b");
        FileEntry newA = entry("a", OTHER, 2);
        register(newA, B);

        assertThat(receive(newA) && receive(B)).isTrue();
        assertThat(change(List.of(newA, B))).containsOnly(Result.PUBLISHED);
        assertThat(List.of(inode("a"), inode("b"))).containsExactly(inodeOfB, inodeOfA);
    }

    @Test
    void aSwapThatFailsHalfwayLeavesNoInodeAtTwoPaths() throws Exception {
        fixture.pull(store, "b", OTHER, 1);
        FileEntry newA = entry("a", OTHER, 2);
        register(newA, B);
        assertThat(receive(newA) && receive(B)).isTrue();
        disk.failWhen(StorageException.Kind.FAILED, step -> step.matches("rename .* a"));

        assertThat(change(List.of(newA, B))).containsExactly(Result.FAILED, Result.PUBLISHED);

        assertThat(inode("b")).isEqualTo(inodeOfA);
        assertThat(disk.publishedPaths()).containsExactly(B.path());
        assertThat(store.parts.journal().lists(A)).isFalse();
    }

    @Test
    void aCopyGetsItsOwnInode() throws Exception {
        assertThat(hold(B)).isTrue();
        assertThat(store.isKept(B)).as("needs a pull, which decides").isFalse();
        copyAToB();

        assertSeparateAndIntact("a", "b");
    }

    @Test
    void aSmallFileIsFetchedEvenIfAnotherLocalPathHasItsContent() throws Exception {
        byte[] small = bytes(PrefixDigests.CHUNK_BYTES, 3);
        fixture.pull(store, "s", small, 2);

        assertThat(hold(entry("t", small, 3))).isFalse();
        assertThat(receive(entry("t", small, 3))).isFalse();
    }

    @Test
    void aPromisedHardLinkSurvivesAPowerLossAndTheDeletionOfItsSource() throws Exception {
        assertThat(hold(B)).isTrue();
        disk = disk.losePower();
        disk.remove(A.path());
        store = fixture.start(disk);
        store.collect();

        register(B);
        assertThat(receive(B)).isTrue();
    }

    /**
     * The manifest already contains a copy and the later delete of its source, so the pull mistakes the copy for a
     * move.
     */
    @Test
    void aHardLinkIsCopiedBeforePublishingIfItsSourceStaysPublished() throws Exception {
        register(B);
        assertThat(receive(B)).isTrue();

        assertThat(change(List.of(B))).containsExactly(Result.POSTPONED);
        assertThat(store.publish(List.of(B)).files().get(0).result()).isEqualTo(Result.POSTPONED);
        assertThat(store.isKept(B)).isFalse();
        assertThat(receive(B)).isTrue();
        assertThat(change(List.of(B))).containsExactly(Result.PUBLISHED);
        assertSeparateAndIntact("a", "b");
    }

    /** After the journal is lost, the store does not know that the kept file is a hard link to {@code a}. */
    @Test
    void aHardLinkIsCopiedBeforePublishingIfTheJournalWasLost() throws Exception {
        assertThat(hold(B)).isTrue();
        store.close();
        disk = disk.kill();
        disk.loseJournal();
        store = fixture.start(disk);

        register(B, C);
        for (FileEntry entry : List.of(B, C)) {
            assertThat(receive(entry)).isTrue();
            if (change(List.of(entry)).contains(Result.POSTPONED)) {
                assertThat(receive(entry)).isTrue();
                assertThat(change(List.of(entry))).containsExactly(Result.PUBLISHED);
            }
        }

        assertSeparateAndIntact("a", "b", "c");
    }

    /**
     * A power loss has undone the switch of a move. The new journal knows that {@code a} was deleted, but not that it
     * still has its file.
     */
    @Test
    void aHardLinkIsCopiedIfItsSourceIsJournaledAsDeletedButStillOnDisk() throws Exception {
        assertThat(hold(B)).isTrue();
        assertThat(hold(A)).isTrue();
        store.close();
        disk = disk.kill();
        disk.loseJournal();
        store = fixture.start(disk);
        fixture.manifest.delete(A.path(), 2);
        register(B);
        store.deregistered(List.of(A), List.of(B));
        store.recordTrashClaims();
        restart();

        assertThat(receive(B)).isTrue();
        assertThat(change(List.of(B))).containsExactly(Result.POSTPONED);
        assertThat(receive(B)).isTrue();
        assertThat(change(List.of(B))).containsExactly(Result.PUBLISHED);

        assertSeparateAndIntact("a", "b");
    }

    @Test
    void aMoveNeedsNoCopyAfterARestart() throws Exception {
        assertThat(hold(B)).isTrue();
        restart();

        move(A, B);

        assertThat(inode("b")).isEqualTo(inodeOfA);
    }

    @Test
    void onlyOneOfTwoNewPathsGetsTheInodeOfTheSource() throws Exception {
        register(B, C);
        assertThat(receive(B) && receive(C)).isTrue();

        assertThat(change(List.of(B, C), A)).containsOnly(Result.PUBLISHED);
        assertSeparateAndIntact("b", "c");
    }

    @Test
    void aChangeWithTwoLinksToOneInodeIsPostponedUntilOneIsCopied() throws Exception {
        store.keepLinked(A, B.path());
        store.keepLinked(A, C.path());
        register(B, C);

        assertThat(change(List.of(B, C), A)).containsExactly(Result.NOT_BEGUN, Result.POSTPONED);
        assertThat(receive(C)).isTrue();
        assertThat(change(List.of(B, C), A)).containsOnly(Result.PUBLISHED);
        assertSeparateAndIntact("b", "c");
    }

    @Test
    void publishingFailsIfTheKeptFileIsConcurrentlyReplacedByAHardLink() throws Exception {
        register(B, C);
        assertThat(receive(B) && receive(C)).isTrue();
        disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk now) {
                if (now.bytes("a") == null) {
                    now.watch(null);
                    assertThatCode(() -> now.delete(Names.inKept(Names.of(C)))).doesNotThrowAnyException();
                    assertThatCode(() -> store.hashAndPromise(C, bytes -> {})).doesNotThrowAnyException();
                }
            }

            @Override
            public void syncs(MemoryDisk unused) {}
        });

        assertThat(change(List.of(B, C), A)).containsExactly(Result.PUBLISHED, Result.FAILED);
        assertThat(receive(C)).isTrue();
        assertThat(change(List.of(C))).containsExactly(Result.PUBLISHED);
        assertSeparateAndIntact("b", "c");
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aVerifiedLinkIsNotReplacedByACorruptDuplicateThatIsBeingDeleted(boolean restarts) throws Exception {
        assertThat(store.hashAndPromise(B, bytes -> {})).isNotEqualTo(HashedCopy.NONE);
        assertThat(store.promise(List.of(B), Evidence.VERIFIED_FOR_PUT).get(0)).isInstanceOf(Promised.class);
        FileEntry x = fixture.pull(store, "x", LARGE, 1);
        disk.rot("x", 0);
        if (restarts) {
            restart();
        }

        register(A, B);
        assertThatCode(() -> receive(B))
                .as("the first copy reads the damaged file")
                .hasMessageContaining("could not be copied");
        assertThat(receive(B)).isTrue();

        assertThat(change(List.of(B), x)).containsExactly(Result.PUBLISHED);
        assertSeparateAndIntact("a", "b");
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void identicalFilesAreMovedWithoutCopyingEvenIfAThirdDuplicateStaysPublished(boolean isOrigin) throws Exception {
        FileEntry x = fixture.pull(store, "x", LARGE, 1);
        FileEntry y = fixture.pull(store, "y", LARGE, 1);
        List<Long> inodes = List.of(inode("x"), inode("y"));
        if (isOrigin) {
            store.keepLinked(x, B.path());
            store.keepLinked(y, C.path());
            register(A, B, C);
        } else {
            assertThat(hold(B) && hold(C)).isTrue();
            register(A, B, C);
            assertThat(receive(B) && receive(C)).isTrue();
        }

        assertThat(change(List.of(B, C), x, y)).containsOnly(Result.PUBLISHED);
        assertThat(List.of(inode("b"), inode("c"))).containsExactlyInAnyOrderElementsOf(inodes);
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
    }

    @Test
    void theOldPathOfAMovedFileIsRestoredAsACopy() throws Exception {
        move(A, B);
        restart();
        try (PendingFile restored = store.keepDeleted(new DeletedFile(A, fixture.now))) {
            register(entry("a", LARGE, 3), B);
            assertThat(change(List.of(A))).containsExactly(Result.POSTPONED);
            assertThat(receive(A)).isTrue();
            assertThat(change(List.of(A))).containsExactly(Result.PUBLISHED);
            assertThat(restored.path()).isEqualTo(A.path());
        }
        assertSeparateAndIntact("a", "b");
    }

    @Test
    void aPutAtTheOldPathOfAMovedFileGetsItsOwnInode() throws Exception {
        move(A, B);
        StoreFixture.put(store, "a", LARGE);
        register(A, B);

        assertThat(change(List.of(A))).containsExactly(Result.PUBLISHED);
        assertSeparateAndIntact("a", "b");
    }

    @Test
    void aDeletedFilesInodeIsReusedForTheSameContentEvenAfterARestart() throws Exception {
        register();
        store.remove(List.of(A.path()));
        restart();

        move(A, B);
        assertThat(inode("b")).isEqualTo(inodeOfA);
    }

    @Test
    void aFileThatIsBeingRegisteredInPlaceIsNotReusedForAnotherPath() throws Exception {
        disk.place(FilePath.of("placed"), OTHER);
        try (var _ = store.keepPlaced(FilePath.of("placed"))) {
            assertThat(hold(entry("b", OTHER, 2))).isFalse();
        }
    }

    @Test
    void localContentIsCopiedIfTheDiskHasNoHardLinks() throws Exception {
        disk.refuseLinks();
        assertThat(store.keepLinked(A, B.path())).isNull();
        copyAToB();

        assertSeparateAndIntact("a", "b");
    }

    @Test
    void onANearlyFullDiskACopyFailsButAMoveSucceeds() throws Exception {
        begin(new MemoryDisk(LARGE.length * 2L));
        assertThat(hold(B)).isTrue();
        register(A, B);
        assertThatThrownBy(() -> receive(B))
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.NO_ROOM));

        move(A, B);
    }

    @Test
    void aPostponedCopySurvivesALossOfPower() throws Exception {
        store.keepToCopy(A, B.path()).sync();
        register(A, B);
        assertThat(store.isKept(B)).as("may be published as it is").isFalse();
        restart();

        assertThat(receive(B)).isTrue();
        assertThat(change(List.of(B))).containsExactly(Result.PUBLISHED);
        assertSeparateAndIntact("a", "b");
    }

    /**
     * The store must decline the link, so that the caller copies the bytes. Otherwise the node would publish the
     * corrupt kept file, and delete the intact source of the move.
     */
    @Test
    void aMoveDoesNotReuseACorruptKeptCopyFromAnEarlierPut() throws Exception {
        store.keep(List.of(StoreFixture.receive(store, B, LARGE)));
        disk.rot(Names.inKept(Names.of(B)), 0);

        assertThat(store.keepLinked(A, B.path())).isNull();
    }

    @Test
    void copyingIsDeferredOnlyWhileTheDiskHasSpaceForAllDeferredCopies() throws Exception {
        begin(new MemoryDisk(LARGE.length * 3L));

        assertThat(store.keepToCopy(A, B.path())).isNotNull();
        assertThat(store.keepToCopy(A, C.path())).isNull();
    }

    @Test
    void movingAFileEvictsNothingFromTheTrash() throws Exception {
        begin(new MemoryDisk(LARGE.length * 5L));
        FileEntry small = fixture.pull(store, "small", bytes("small"), 1);
        register(A);
        store.remove(List.of(small.path()));
        fixture.now = fixture.now.plusSeconds(1);
        move(A, B);
        fixture.manifest.round(5);
        store.collect();

        assertThat(store.deleted("")).extracting(file -> file.entry().path()).containsExactly(small.path());
    }

    /**
     * A move and a restore to another path produce the same creation time and inode. The difference is that in a move,
     * the new path is already registered when the old one is removed.
     */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aRemovedFileGoesToTheTrashUnlessAScanFindsThatItWasMoved(boolean isMove) throws Exception {
        FileEntry target = entry("b", LARGE, 10);
        store.compared(List.of(A), isMove ? List.of(target) : List.of());
        register();
        store.remove(List.of(A.path()));
        register(target);
        assertThat(receive(target)).isTrue();
        assertThat(change(List.of(target))).containsExactly(Result.PUBLISHED);
        assertThat(inode("b")).isEqualTo(inodeOfA);
        fixture.manifest.round(5);
        store.collect();

        assertThat(store.isInTrash(A)).isEqualTo(!isMove);
    }

    @Test
    void aLeftoverHardLinkMustBeHashedBeforeReuseOnceItsSourceIsDeleted() throws Exception {
        register(A);
        assertThat(hold(B)).isTrue();
        register(A, C);
        assertThat(receive(C)).isTrue();
        assertThat(change(List.of(C))).containsExactly(Result.PUBLISHED);
        register(C);
        store.remove(List.of(A.path()));
        disk.rot(Names.inKept(Names.of(B)), 5);

        assertThat(hold(B)).as("promised without a hash").isFalse();
        assertThat(store.hashAndPromise(B, bytes -> {})).isNotEqualTo(HashedCopy.NONE);
        move(C, B);

        assertSeparateAndIntact("b");
    }

    @Test
    void aMovedFileStaysReadableWhenItsOldPathIsCollected() throws Exception {
        move(A, B);
        fixture.now = fixture.now.plus(Duration.ofDays(2));
        fixture.manifest.round(5);
        store.collect();

        assertThat(disk.list(Names.KEPT)).isEmpty();
        assertOpens(B);
    }

    private void assertOpens(FileEntry entry) throws StorageException {
        assertThat(store.open(entry.path(), entry.sha256(), entry.sizeBytes()))
                .isInstanceOfSatisfying(
                        Opening.Opened.class, opened -> opened.file().close());
    }

    @Test
    void aMoveDoesNotPublishTheNewPathUntilTheOldOneCanBeRemoved() throws Exception {
        register(B);
        assertThat(receive(B)).isTrue();
        disk.failWhen(StorageException.Kind.FAILED, step -> step.equals("delete a"));

        assertThat(change(List.of(B), A)).containsExactly(Result.FAILED);
        assertThat(disk.publishedPaths()).containsExactly(A.path());
        disk.failWhen(StorageException.Kind.FAILED, step -> false);
        assertThat(change(List.of(B), A)).containsExactly(Result.PUBLISHED);
        assertThat(disk.publishedPaths()).containsExactly(B.path());
    }

    // Tests with corrupt files.

    @Test
    void aCorruptSourceIsNotCopiedAndIsMarkedForVerification() throws Exception {
        assertThat(hold(B)).isTrue();
        disk.rot("a", 5);
        register(A, B);

        assertThat(receive(B)).isFalse();
        assertThat(store.lookUp(A)).isEqualTo(Presence.UNKNOWN);
        assertThat(hold(B)).isFalse();
    }

    @Test
    void aMoveFailsIfAnotherProgramHasModifiedTheSource() throws Exception {
        register(B);
        assertThat(receive(B)).isTrue();
        try (var out = disk.writeAsRoot("a")) {
            out.write(ByteBuffer.wrap(bytes("damage")), 0);
        }

        assertThat(store.publish(List.of(B)).files().get(0).result()).isEqualTo(Result.FAILED);
        assertThat(receive(B)).isFalse();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aCorruptMovedFileIsNotRepairedFromAHardLinkToItself(boolean isReportedByPeer) throws Exception {
        move(A, B);
        disk.rot("b", 5);
        if (isReportedByPeer) {
            store.doubt(B.path(), B.sha256());
        } else {
            assertThat(store.verify(B, 0)).isEqualTo(Presence.ABSENT);
        }

        assertThat(receive(B)).isFalse();
    }

    @Test
    void aCorruptionReportForAHardLinkAlsoPreventsReuseOfItsSource() throws Exception {
        assertThat(hold(B)).isTrue();
        disk.rot("a", 5);
        store.doubt(B.path(), B.sha256());
        register(B);

        assertThat(hold(B)).isFalse();
        assertThat(receive(B)).isFalse();
    }

    @Test
    void aDamagedCopyDoesNotHarmItsSourceAndIsRepairedFromIt() throws Exception {
        copyAToB();
        disk.rot("b", 5);
        assertThat(store.verify(B, 0)).isEqualTo(Presence.ABSENT);
        assertOpens(A);

        copyAToB();
        assertSeparateAndIntact("a", "b");
    }

    // Tests of crash recovery.

    /** After each step, the process is killed or the power fails. The next process finishes without a peer. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aCrashDuringAMoveOrCopyNeitherLosesTheFileNorLeavesTwoPathsSharingAnInode(boolean isMove) throws Exception {
        store.parts.journal().renew();
        assertThat(hold(B)).isTrue();
        disk.settle();
        List<MemoryDisk> crashes = new ArrayList<>();
        disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk now) {
                crashes.add(now.now());
            }

            @Override
            public void syncs(MemoryDisk now) {
                crashes.addAll(now.powerLosses(MemoryDisk.Loss.IN_ANY_ORDER));
            }
        });
        FileEntry[] removed = isMove ? new FileEntry[] {A} : new FileEntry[0];
        FileEntry[] registered = isMove ? new FileEntry[] {B} : new FileEntry[] {A, B};
        register(registered);
        assertThat(receive(B)).isTrue();
        assertThat(change(List.of(B), removed)).containsExactly(Result.PUBLISHED);
        crashes.addAll(disk.powerLosses(MemoryDisk.Loss.IN_ANY_ORDER));
        disk.watch(null);

        assertThat(crashes).hasSizeGreaterThan(10);
        for (MemoryDisk crashed : crashes) {
            disk = crashed;
            store = fixture.start(disk);
            List<FilePath> paths = disk.publishedPaths();
            assertThat(paths).hasSizeBetween(1, isMove ? 1 : 2);
            assertSeparateAndIntact(paths.stream().map(FilePath::value).toArray(String[]::new));
            if (!store.isPublished(B)) {
                assertThat(disk.stat(Names.inKept(Names.of(B)))).isNotNull();
                assertThat(receive(B)).isTrue();
                assertThat(change(List.of(B), removed)).containsExactly(Result.PUBLISHED);
            }
            assertSeparateAndIntact(
                    Stream.of(registered).map(file -> file.path().value()).toArray(String[]::new));
        }
    }

    // Tests of building a concatenated file from local parts.

    /**
     * Stores a recipe that concatenates {@code a}, a small file, and {@code a} again. Returns the entry of the
     * concatenated file.
     */
    private FileEntry holdRecipe() throws StorageException {
        byte[] small = bytes("a small part");
        FileEntry part = fixture.pull(store, "small", small, 2);
        byte[] all = ByteBuffer.allocate(2 * LARGE.length + small.length)
                .put(LARGE)
                .put(small)
                .put(LARGE)
                .array();
        return holdRecipe(all, A, part, A);
    }

    private FileEntry holdRecipe(byte[] all, FileEntry... parts) throws StorageException {
        FileEntry target = entry("all", all, 3);
        byte[] recipe = Recipe.of(List.of(parts)).array();
        FileEntry held = entry(Recipe.pathFor(target.path()).value(), recipe, 0);
        store.keep(List.of(StoreFixture.receive(store, held, recipe)));
        assertThat(store.promise(List.of(held), Evidence.VERIFIED_FOR_PUT))
                .containsExactly(new Promised(fixture.manifest.round()));
        return target;
    }

    @Test
    void aConcatenatedFileIsBuiltFromLocalPartsEvenAfterTheyWereDeleted() throws Exception {
        FileEntry target = holdRecipe();
        register(target);
        store.remove(List.of(A.path(), FilePath.of("small")));

        assertThat(receive(target)).isTrue();
        assertThat(StoreFixture.digests(served(store, target)).whole()).isEqualTo(target.sha256());
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aConcatenatedFileIsFetchedIfALocalPartIsMissingOrDamaged(boolean isMissing) throws Exception {
        FileEntry target = holdRecipe();
        if (isMissing) {
            disk.remove(FilePath.of("small"));
        } else {
            disk.rot("small", 1);
        }

        assertThat(receive(target, isMissing ? LARGE.length : 0)).isFalse();
    }

    @Test
    void buildingAConcatenatedFileWaitsForAPartThatHasNotArrivedYet() throws Exception {
        FileEntry last = entry("last", OTHER, 2);
        FileEntry target = holdRecipe(largeAndOther(), A, last);
        fixture.scheduler.whileAsleep(pause -> {
            fixture.scheduler.skip(pause);
            assertThatNoException().isThrownBy(() -> store.keep(List.of(StoreFixture.receive(store, last, OTHER))));
        });

        assertThat(receive(target)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aConcatenationWaitsForAnArrivingPartUntilATimeoutEvenIfItIsCommitted(boolean isCommitted) throws Exception {
        FileEntry target = holdRecipe(largeAndOther(), A, entry("last", OTHER, 2));
        if (isCommitted) {
            register(target);
        }
        long startNanos = fixture.scheduler.nanoTime();

        try (PartialFile arriving = store.receive(entry("last", OTHER, 2))) {
            assertThat(receive(target, LARGE.length)).isFalse();
        }
        assertThat(Duration.ofNanos(fixture.scheduler.nanoTime() - startNanos)).isEqualTo(Reuse.PARTS_TIMEOUT);
    }

    @Test
    void aConcatenationWaitsOnlyBrieflyForAPartThatIsNotBeingDownloaded() throws Exception {
        FileEntry target = holdRecipe(largeAndOther(), A, entry("excluded", OTHER, 2));
        long startNanos = fixture.scheduler.nanoTime();

        assertThat(receive(target, LARGE.length)).isFalse();
        assertThat(Duration.ofNanos(fixture.scheduler.nanoTime() - startNanos)).isEqualTo(Reuse.IDLE_PART_TIMEOUT);
    }

    /** The index of the other file is 0 if it is not registered. That of the concatenated file is 3. */
    @ParameterizedTest
    @CsvSource({"false, 0, true", "true, 2, true", "true, 4, false", "true, 0, false"})
    void aCommittedConcatenationWaitsOnlyBehindOlderHiddenFiles(boolean isCommitted, long index, boolean waits)
            throws Exception {
        FileEntry target = holdRecipe(largeAndOther(), A, entry("missing", OTHER, 2));
        FileEntry other = entry(Names.S3_PARTS + "other/00001", bytes("another part"), index);
        if (isCommitted) {
            register(target);
        }
        if (index > 0) {
            fixture.manifest.register(other);
        }
        long startNanos = fixture.scheduler.nanoTime();

        try (PartialFile arriving = store.receive(other)) {
            assertThat(receive(target, LARGE.length)).isFalse();
        }
        assertThat(Duration.ofNanos(fixture.scheduler.nanoTime() - startNanos))
                .isEqualTo(waits ? Reuse.PARTS_TIMEOUT : Reuse.IDLE_PART_TIMEOUT);
    }

    private static byte[] largeAndOther() {
        return ByteBuffer.allocate(LARGE.length + OTHER.length)
                .put(LARGE)
                .put(OTHER)
                .array();
    }

    @Test
    void parsingAnInvalidConcatenationRecipeReturnsNoParts() {
        byte[] recipe = Recipe.of(List.of(A, entry("small", bytes("x"), 2))).array();
        long size = LARGE.length + 1L;
        assertThat(Recipe.parse(ByteBuffer.wrap(recipe), size)).hasSize(2);
        assertThat(Recipe.parse(ByteBuffer.wrap(recipe), size + 1)).isEmpty();
        assertThat(Recipe.parse(ByteBuffer.wrap(recipe), size - 1)).isEmpty();
        for (int length = 0; length < recipe.length; length++) {
            assertThat(Recipe.parse(ByteBuffer.wrap(recipe, 0, length), size)).isEmpty();
        }
        recipe[0] = 2;
        assertThat(Recipe.parse(ByteBuffer.wrap(recipe), size)).isEmpty();
    }
}
