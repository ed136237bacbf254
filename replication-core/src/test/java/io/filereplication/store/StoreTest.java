package io.filereplication.store;

import static io.filereplication.store.StoreFixture.OTHER;
import static io.filereplication.store.StoreFixture.SELF;
import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.digests;
import static io.filereplication.store.StoreFixture.entry;
import static io.filereplication.store.StoreFixture.publish;
import static io.filereplication.store.StoreFixture.put;
import static io.filereplication.store.StoreFixture.receive;
import static io.filereplication.store.StoreFixture.served;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.Lsn;
import io.filereplication.OpenFile;
import io.filereplication.PrefixDigests;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.StorageException.Kind;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.store.FileSource.Opening;
import io.filereplication.store.LocalFiles.Surplus;
import io.filereplication.store.PromiseResult.Declined;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.PullStore.Outcome;
import io.filereplication.store.PullStore.Presence;
import io.filereplication.store.PullStore.Removal;
import io.filereplication.store.PullStore.Result;
import io.filereplication.store.PullStore.Whole;
import io.filereplication.trash.TrashLimits;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests the store's guarantees to the puller, to peers and to puts. A simulated power loss discards everything that was
 * not fsynced.
 */
final class StoreTest {
    private static final FilePath A = FilePath.of("d/a");
    private static final byte[] ONE = bytes(4_096, 1);
    private static final byte[] TWO = bytes(4_096, 2);
    private static final byte[] LARGE = bytes(2 * PrefixDigests.CHUNK_BYTES + 17, 3);

    private final StoreFixture fixture = new StoreFixture();
    private MemoryDisk disk = new MemoryDisk();
    private Store store;

    @BeforeEach
    void start() throws StorageException {
        store = fixture.start(disk);
    }

    @AfterEach
    void nothingIsLeftOpen() {
        store.close();
        disk.assertNothingOpen();
    }

    private void restart() throws StorageException {
        store.close();
        disk.assertNothingOpen();
        disk = disk.losePower();
        start();
    }

    private FileEntry pull(String path, byte[] content, long index) throws StorageException {
        return fixture.pull(store, path, content, index);
    }

    private List<Removal> remove(FilePath... paths) throws Exception {
        return store.remove(List.of(paths));
    }

    private List<String> kept() throws StorageException {
        return disk.list(Names.KEPT);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aVersionInTheTrashHasItsLatestAttributesEvenIfBackgroundTasksAreDelayed(boolean isDeleted) throws Exception {
        FileEntry first = pull("d/a", ONE, 1);
        Attributes hot = Attributes.of(Map.of("tier", "hot"));
        List<Runnable> delayedTasks = new ArrayList<>();
        fixture.scheduler.executeWith(delayedTasks::add);
        store.attributesChanged(new FileEntry(
                A,
                first.sha256(),
                first.sizeBytes(),
                first.originNodeId(),
                first.createdAt(),
                hot,
                first.lsn(),
                new Lsn(2, 0)));
        fixture.scheduler.executeWith(Runnable::run);
        if (isDeleted) {
            fixture.manifest.delete(A, 3);
            remove(A);
        } else {
            pull("d/a", TWO, 3);
        }
        fixture.manifest.round(fixture.manifest.round() + 1);
        store.collect();
        assertThat(kept()).isEmpty();
        delayedTasks.forEach(Runnable::run);
        restart();

        assertThat(store.deleted(""))
                .extracting(file -> file.entry().attributes())
                .containsExactly(hot);
    }

    // Tests of publishing.

    @Test
    void publishesAFileDurablyAndServesIt() throws Exception {
        FileEntry entry = pull("d/a", LARGE, 1);

        assertThat(store.isPublished(entry)).isTrue();
        assertThat(store.lookUp(entry)).isEqualTo(Presence.HERE);
        assertThat(served(store, entry)).isEqualTo(LARGE);
        restart();
        assertThat(disk.published()).containsOnlyKeys(A);
        assertThat(disk.bytes("d/a")).isEqualTo(LARGE);
        assertThat(store.lookUp(entry)).isEqualTo(Presence.HERE);
        // The chunk digests get no fsync, because the store can compute them again.
        assertThat(disk.list(Names.DIGESTS)).isEmpty();
        ((Opening.Opened) store.open(A, entry.sha256(), entry.sizeBytes()))
                .file()
                .close();
        assertThat(disk.list(Names.DIGESTS)).hasSize(1);
        assertThat(served(store, entry)).isEqualTo(LARGE);
        fixture.manifest.round(fixture.manifest.round() + 1);
        store.collect();
        assertThat(kept()).isEmpty();
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
    }

    /** Empty files are received, published and served. Two paths with the same content get two files. */
    @Test
    void twoEmptyFilesAreBothPublishedAndServed() throws Exception {
        List<Whole> files = new ArrayList<>();
        List<FileEntry> entries = List.of(entry("a/_SUCCESS", new byte[0], 1), entry("b/_SUCCESS", new byte[0], 1));
        for (FileEntry entry : entries) {
            fixture.manifest.register(entry);
            files.add(receive(store, entry, new byte[0]));
        }

        assertThat(publish(store, files)).extracting(Outcome::result).containsOnly(Result.PUBLISHED);
        assertThat(disk.published()).hasSize(2);
        for (FileEntry entry : entries) {
            assertThat(served(store, entry)).isEmpty();
        }
    }

    /**
     * Generates more names than the cache in {@link Names} holds: first for many paths with one content, then for many
     * contents of one path.
     */
    @Test
    void eachCombinationOfPathAndContentGetsADistinctInternalFileName() {
        assertThat(IntStream.range(0, 5_000)
                        .mapToObj(i -> Names.of(FilePath.of("p" + i), Sha256.OF_EMPTY))
                        .distinct()
                        .count())
                .isEqualTo(5_000);
        assertThat(IntStream.range(0, 5_000)
                        .mapToObj(i -> Names.of(entry("p", bytes("c" + i), 1)))
                        .distinct()
                        .count())
                .isEqualTo(5_000);
    }

    /** Bytes of the right length are published only if their digest matches the entry. */
    @Test
    void rejectsReceivedBytesWhoseDigestDoesNotMatchTheEntry() throws Exception {
        FileEntry entry = entry("d/a", ONE, 1);
        fixture.manifest.register(entry);
        PartialFile file = store.receive(entry);
        file.append(ByteBuffer.wrap(TWO));

        assertThatThrownBy(() -> store.keep(List.of(new Whole(file, digests(TWO)))))
                .isInstanceOf(IllegalArgumentException.class);
        assertThat(disk.published()).isEmpty();
    }

    /**
     * Two new versions of one path are downloaded into separate partial files, and the published file is not touched.
     */
    @Test
    void receivesEachVersionOfAPathIntoASeparatePartialFile() throws Exception {
        pull("d/a", ONE, 1);
        FileEntry second = entry("d/a", TWO, 2);
        fixture.manifest.register(second);
        FileEntry third = entry("d/a", LARGE, 3);
        try (PartialFile file = store.receive(second);
                PartialFile other = store.receive(third)) {
            file.append(ByteBuffer.wrap(TWO, 0, 10));
            assertThat(other.length()).isZero();
            assertThatThrownBy(() -> store.receive(second))
                    .isInstanceOfSatisfying(
                            StorageException.class, e -> assertThat(e.kind()).isEqualTo(Kind.BUSY));
        }
        assertThat(disk.bytes("d/a")).isEqualTo(ONE);
    }

    /** After a restart, the download of a large file resumes where it stopped. Its bytes must be hashed again. */
    @Test
    void aPartialDownloadSurvivesAKillButMustBeHashedAgain() throws Exception {
        FileEntry entry = entry("d/a", LARGE, 1);
        fixture.manifest.register(entry);
        PartialFile file = store.receive(entry);
        file.append(ByteBuffer.wrap(LARGE, 0, 2 * PrefixDigests.CHUNK_BYTES));
        disk = disk.kill();
        start();

        store.collect();
        try (PartialFile again = store.receive(entry)) {
            assertThat(again.length()).isEqualTo(2 * PrefixDigests.CHUNK_BYTES);
            assertThat(again.digests()).isNull();
        }
        fixture.manifest.delete(A, 2);
        store.collect();
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
    }

    /**
     * A multi-file change is published only when its last file has arrived. A restart in the meantime must not discard
     * the files received so far.
     */
    @Test
    void aReceivedButUnpublishedFileSurvivesAKill() throws Exception {
        FileEntry entry = entry("d/a", ONE, 1);
        fixture.manifest.register(entry);
        assertThat(store.keep(List.of(receive(store, entry, ONE)))).containsExactly(Optional.empty());
        store.collect();
        disk = disk.kill();
        start();

        store.collect();
        try (PartialFile again = store.receive(entry)) {
            assertThat(again.length()).isEqualTo(ONE.length);
        }
    }

    /** An operator may delete kept files to free space. A put of the same content must write a new file. */
    @Test
    void aPutRewritesAKeptFileThatAnOperatorHasDeleted() throws Exception {
        try (PendingFile first = StoreFixture.put(store, A.value(), ONE)) {
            disk.delete(Names.KEPT + "/" + Names.of(A, first.sha256()));
            try (PendingFile second = StoreFixture.put(store, A.value(), ONE)) {
                assertThat(kept()).containsExactly(Names.of(A, second.sha256()));
            }
        }
    }

    /** The file is replaced after it was hashed, and before it is hard-linked into {@code kept/}. */
    @Test
    void anInPlaceRegistrationFailsIfTheFileIsReplacedAfterItWasHashed() throws Exception {
        store.close();
        disk = disk.kill();
        disk.place(A, ONE);
        Disk replacing = new CountingDisk(disk) {
            @Override
            public void link(String name, String other) throws StorageException {
                disk.place(A, TWO);
                super.link(name, other);
            }
        };
        store = fixture.start(replacing);

        assertThatThrownBy(() -> store.keepPlaced(A)).hasMessageContaining("was replaced");
        assertThat(disk.list(Names.KEPT)).isEmpty();
    }

    /** A file is published only if the manifest has its entry at this moment. The order of arrival does not matter. */
    @Test
    void doesNotPublishAVersionThatWasDeletedOrReplacedDuringItsDownload() throws Exception {
        FileEntry first = entry("d/a", ONE, 1);
        FileEntry second = entry("d/a", TWO, 2);
        Whole one = receive(store, first, ONE);
        fixture.manifest.register(first);
        fixture.manifest.register(second);

        assertThat(publish(store, second, TWO).result()).isEqualTo(Result.PUBLISHED);
        assertThat(publish(store, List.of(one)).get(0).result()).isEqualTo(Result.SUPERSEDED);
        assertThat(served(store, second)).isEqualTo(TWO);
        fixture.manifest.delete(A, 3);
        FileEntry third = entry("d/a", LARGE, 2);
        assertThat(publish(store, third, LARGE).result()).isEqualTo(Result.SUPERSEDED);
    }

    /** During replay the manifest is out of date, so no path changes until it has caught up. */
    @Test
    void postponesPublishingWhileTheManifestIsLoadingOrBehind() throws Exception {
        FileEntry entry = entry("d/a", ONE, 5);
        fixture.manifest.applyUpTo(4);
        assertThat(publish(store, entry, ONE).result()).isEqualTo(Result.POSTPONED);
        fixture.manifest.register(entry);
        fixture.manifest.settle(false);
        assertThat(publish(store, entry, ONE).result()).isEqualTo(Result.POSTPONED);
        fixture.manifest.settle(true);
        // The bytes were kept and need not be received again.
        try (PartialFile file = store.receive(entry)) {
            assertThat(file.digests()).isEqualTo(digests(ONE));
        }
        assertThat(publish(store, entry, ONE).result()).isEqualTo(Result.PUBLISHED);
        assertThat(publish(store, entry, ONE).result()).isEqualTo(Result.ALREADY_HERE);
    }

    /** An operator may truncate a kept file to free space. */
    @Test
    void aPutReplacesATruncatedKeptFile() throws Exception {
        var unused = put(store, "d/a", ONE);
        try (Disk.Writer out = disk.writeAsRoot(Names.inKept(kept().get(0)))) {
            out.truncate(1);
            out.sync();
        }
        restart();
        unused = put(store, "d/a", ONE);
        assertThat(store.isKept(entry("d/a", ONE, 1, store.parts.host().self())))
                .isTrue();
    }

    private List<String> removedToPublish(FileEntry entry, byte[] content) throws StorageException {
        assertThat(store.keep(List.of(receive(store, entry, content)))).containsExactly(Optional.empty());
        return store.publish(List.of(entry)).removed().stream()
                .map(file -> file.path().value())
                .toList();
    }

    /**
     * A file becomes a directory, and a directory becomes a file, in one step. The old files need no separate delete.
     */
    @Test
    void publishingRemovesDeletedFilesWhenAFileBecomesADirectoryOrViceVersa() throws Exception {
        pull("x", ONE, 1);
        fixture.manifest.delete(FilePath.of("x"), 2);
        FileEntry below = entry("x/y/z", TWO, 3);
        fixture.manifest.register(below);

        assertThat(removedToPublish(below, TWO)).containsExactly("x");
        assertThat(disk.published()).containsOnlyKeys(FilePath.of("x/y/z"));

        fixture.manifest.delete(FilePath.of("x/y/z"), 4);
        FileEntry above = entry("x", LARGE, 5);
        fixture.manifest.register(above);
        assertThat(removedToPublish(above, LARGE)).containsExactly("x/y/z");
        assertThat(disk.published()).containsOnlyKeys(FilePath.of("x"));
        assertThat(store.published(FilePath.of("x/y/z"))).isNull();
    }

    @Test
    void preservesAnotherProgramsFileThatOccupiedARegisteredPath() throws Exception {
        disk.place(A, bytes("somebody's"));
        FileEntry entry = pull("d/a", ONE, 1);
        fixture.now = fixture.now.plus(Duration.ofDays(9));
        fixture.manifest.round(9);
        store.collect();

        assertThat(served(store, entry)).isEqualTo(ONE);
        assertThat(kept()).hasSize(1).allMatch(name -> name.startsWith(Names.FOREIGN));
        assertThat(disk.bytes(Names.KEPT + "/" + kept().get(0))).isEqualTo(bytes("somebody's"));
    }

    @Test
    void anOpenReaderStillReadsTheOldContentAfterThePathIsReplacedAndRemoved() throws Exception {
        FileEntry first = pull("d/a", ONE, 1);
        Opening opening = store.open(A, first.sha256(), first.sizeBytes());
        try (OpenFile file = ((Opening.Opened) opening).file()) {
            pull("d/a", TWO, 2);
            fixture.manifest.delete(A, 3);
            remove(A);
            ByteBuffer buffer = ByteBuffer.allocate(ONE.length);
            assertThat(file.read(buffer, 0)).isEqualTo(ONE.length);
            assertThat(buffer.array()).isEqualTo(ONE);
        }
    }

    @Test
    void publishesReplacesAndRemovesFilesOnAFileSystemWithoutHardLinks() throws Exception {
        disk.refuseLinks();
        disk.place(A, bytes("somebody's"));
        pull("d/a", ONE, 1);
        FileEntry second = pull("d/a", TWO, 2);
        assertThat(served(store, second)).isEqualTo(TWO);
        assertThat(served(store, entry("d/a", ONE, 1))).isEqualTo(ONE);
        fixture.manifest.delete(A, 3);
        assertThat(remove(A).get(0).file()).isNotNull();
        assertThat(disk.published()).isEmpty();
        assertThat(kept()).hasSize(3);
        disk.place(A, LARGE);
        try (PendingFile placed = store.keepPlaced(A)) {
            fixture.manifest.register(entry("d/a", LARGE, 4, SELF));
            assertThat(publish(store, entry("d/a", LARGE, 4, SELF), LARGE).result())
                    .isEqualTo(Result.PUBLISHED);
            assertThat(placed.sizeBytes()).isEqualTo(LARGE.length);
        }
        assertThat(disk.bytes("d/a")).isEqualTo(LARGE);
    }

    // Tests of verification.

    /** A file of the right size is hashed before it is served. */
    @Test
    void hashesAnUnknownFileOfTheRightSizeBeforeServingIt() throws Exception {
        FileEntry entry = entry("d/a", ONE, 1);
        fixture.manifest.register(entry);
        disk.place(A, ONE);
        assertThat(store.lookUp(entry)).isEqualTo(Presence.UNKNOWN);
        assertThat(store.open(A, entry.sha256(), entry.sizeBytes())).isInstanceOf(Opening.NotReady.class);
        assertThat(store.verify(entry, 0)).isEqualTo(Presence.HERE);
        assertThat(served(store, entry)).isEqualTo(ONE);

        disk.place(FilePath.of("b"), TWO);
        FileEntry other = entry("b", ONE, 2);
        assertThat(store.verify(other, 0)).isEqualTo(Presence.ABSENT);
        assertThat(store.lookUp(other)).as("remembered after hashing").isEqualTo(Presence.ABSENT);
        assertThat(store.open(other.path(), other.sha256(), other.sizeBytes())).isInstanceOf(Opening.NotHere.class);
    }

    /** Hashing finds a corrupt file whose stamp is unchanged, and a good copy replaces it. */
    @Test
    void detectsBitRotByHashingAndReplacesTheCorruptFile() throws Exception {
        FileEntry entry = pull("d/a", ONE, 1);
        disk.rot("d/a", 7);
        assertThat(store.lookUp(entry)).isEqualTo(Presence.HERE);
        assertThat(store.verify(entry, 0)).isEqualTo(Presence.ABSENT);
        assertThat(store.isPublished(entry)).isFalse();
        restart();
        assertThat(store.isPublished(entry)).as("after a restart").isFalse();

        assertThat(publish(store, entry, ONE).result()).isEqualTo(Result.PUBLISHED);
        assertThat(served(store, entry)).isEqualTo(ONE);
        assertThat(disk.bytes(Names.inKept(Names.of(entry))))
                .as("the copy that a promise may need")
                .isEqualTo(ONE);
    }

    @Test
    void aFileReportedAsCorruptIsNotServedUntilItIsVerified() throws Exception {
        FileEntry entry = pull("d/a", LARGE, 1);
        store.doubt(A, entry.sha256());
        assertThat(store.isPublished(entry)).isFalse();
        assertThat(store.open(A, entry.sha256(), entry.sizeBytes())).isInstanceOf(Opening.NotReady.class);
        assertThat(store.verify(entry, 0)).isEqualTo(Presence.HERE);
        assertThat(served(store, entry)).isEqualTo(LARGE);
    }

    @Test
    void aLookupDetectsThatAnotherProgramDeletedOrChangedAFile() throws Exception {
        FileEntry entry = pull("d/a", ONE, 1);
        FileEntry other = pull("b", TWO, 2);
        disk.remove(A);
        disk.place(other.path(), ONE);
        assertThat(store.lookUp(entry)).isEqualTo(Presence.ABSENT);
        assertThat(store.isPublished(entry)).isFalse();
        assertThat(store.lookUp(other)).isEqualTo(Presence.UNKNOWN);
        assertThat(publish(store, entry, ONE).result()).isEqualTo(Result.PUBLISHED);
        assertThat(disk.published()).containsKey(A);
    }

    /**
     * Files are moved to another disk with their modification times preserved. Their inodes differ, so the store
     * compares their contents.
     */
    @Test
    void recognisesFilesThatWereMovedToAnotherDisk() throws Exception {
        FileEntry stays = pull("stays", ONE, 1);
        pull("goes", TWO, 2);
        pull("replaced", TWO, 3);
        disk.moveToAnotherDisk();
        restart();

        assertThat(store.lookUp(stays)).isEqualTo(Presence.UNKNOWN);
        assertThat(store.verify(stays, 0)).isEqualTo(Presence.HERE);
        fixture.manifest.delete(FilePath.of("goes"), 4);
        assertThat(remove(FilePath.of("goes")).get(0).file()).isNotNull();
        assertThat(disk.published()).doesNotContainKey(FilePath.of("goes"));
    }

    /** The store does not own a user's copy of a published file. */
    @Test
    void doesNotRemoveAUsersCopyOfAPublishedFile() throws Exception {
        pull("d/a", ONE, 1);
        disk.place(FilePath.of("d/copy"), ONE);
        fixture.manifest.delete(A, 2);
        remove(A, FilePath.of("d/copy"));
        assertThat(disk.published()).containsOnlyKeys(FilePath.of("d/copy"));
        assertThat(unpublished()).containsExactly(FilePath.of("d/copy"));
    }

    // Tests of deletion.

    /** A late delete does not remove a file that is registered again. */
    @Test
    void aDelayedRemovalSkipsAFileThatWasRegisteredAgain() throws Exception {
        pull("d/a", ONE, 1);
        fixture.manifest.delete(A, 2);
        fixture.manifest.register(entry("d/a", ONE, 3));
        assertThat(remove(A)).containsExactly(Removal.NOTHING);
        assertThat(disk.published()).containsKey(A);
        fixture.manifest.settle(false);
        fixture.manifest.delete(A, 4);
        assertThat(remove(A)).containsExactly(Removal.POSTPONED);
    }

    /** This node's filter excludes the new version, so the old file must be removed instead of being replaced. */
    @Test
    void removesTheOldVersionIfTheFilterExcludesTheNewOne() throws Exception {
        fixture.wantsAll = false;
        FileEntry own = entry("d/a", ONE, 1, SELF);
        fixture.manifest.register(own);
        publish(store, own, ONE);
        fixture.manifest.register(entry("d/a", TWO, 2, OTHER));
        assertThat(remove(A).get(0).file()).isNotNull();
        assertThat(disk.published()).isEmpty();
    }

    @Test
    void aFileWrittenInPlaceIsNotMistakenForTheVersionThatItOverwrote() throws Exception {
        fixture.wantsAll = false;
        FileEntry own = entry("d/a", ONE, 1, SELF);
        fixture.manifest.register(own);
        publish(store, own, ONE);
        disk.place(A, TWO);
        FileEntry unwanted = entry("d/a", ONE, 3, OTHER);
        try (PendingFile placed = store.keepPlaced(A)) {
            assertThat(placed.sha256()).isNotEqualTo(own.sha256());
            fixture.manifest.register(entry("d/a", TWO, 2, SELF));
            fixture.manifest.register(unwanted);
        }

        remove(A);
        assertThat(disk.published().get(A)).isEqualTo(TWO);
        assertThat(store.isPublished(unwanted)).isFalse();
        assertThat(store.lookUp(unwanted)).isEqualTo(PullStore.Presence.ABSENT);

        fixture.manifest.register(entry("d/a", LARGE, 4, OTHER));
        remove(A);
        assertThat(disk.published().get(A)).isEqualTo(TWO);
        assertThat(store.published(A)).isNull();
    }

    @Test
    void aFileModifiedByAnotherProgramStaysOnDiskWhenItsEntryIsDeleted() throws Exception {
        pull("d/a", ONE, 1);
        disk.place(A, bytes("changed"));
        fixture.manifest.delete(A, 2);
        remove(A);
        assertThat(disk.published().get(A)).isEqualTo(bytes("changed"));
        assertThat(store.published(A)).isNull();
    }

    @Test
    void aDeletedFileCanBeRestoredForADay() throws Exception {
        FileEntry entry = pull("d/a", LARGE, 1);
        fixture.manifest.delete(A, 2);
        remove(A);
        restart();

        List<DeletedFile> deleted = store.deleted("d/").toList();
        assertThat(deleted).hasSize(1);
        assertThat(deleted.get(0).entry()).isEqualTo(entry);
        fixture.manifest.round(2);
        store.collect();
        try (PendingFile file = store.keepDeleted(deleted.get(0))) {
            assertThat(file.sha256()).isEqualTo(entry.sha256());
            FileEntry again = entry("d/a", LARGE, 3, SELF);
            fixture.manifest.register(again);
            try (PartialFile partial = store.receive(again)) {
                assertThat(partial.digests()).isEqualTo(digests(LARGE));
            }
            assertThat(publish(store, again, LARGE).result()).isEqualTo(Result.PUBLISHED);
        }
        assertThat(store.deleted("")).isEmpty();

        fixture.manifest.delete(A, 4);
        remove(A);
        fixture.now = fixture.now.plus(TrashLimits.DEFAULT.time()).plusSeconds(1);
        fixture.manifest.round(3);
        store.collect();
        assertThat(kept()).isEmpty();
        assertThat(store.deleted("")).isEmpty();
        assertThatThrownBy(() -> store.keepDeleted(deleted.get(0))).hasMessageContaining("no longer kept");
    }

    // Tests of puts.

    /** A put changes the published file only when it is registered. */
    @Test
    void aPutLeavesThePublishedFileAloneUntilItIsRegistered() throws Exception {
        FileEntry first = pull("d/a", ONE, 1);
        try (PendingFile put = put(store, "d/a", TWO)) {
            store.collect();
            assertThat(served(store, first)).isEqualTo(ONE);
            FileEntry second = entry("d/a", TWO, 2, SELF);
            assertThat(served(store, second))
                    .as("served before the registration")
                    .isEqualTo(TWO);
            fixture.manifest.register(second);
            try (PartialFile file = store.receive(second)) {
                assertThat(file.digests()).isEqualTo(digests(TWO));
            }
            List<PullStore.Switched> switches = new ArrayList<>();
            store.watchSwitches(switches::add);
            publish(store, second, TWO);
            assertThat(switches)
                    .singleElement()
                    .satisfies(effect -> assertThat(effect.replaced()).containsOnlyKeys(second.path()));
            assertThat(put.sha256()).isEqualTo(second.sha256());
        }
        assertThat(disk.bytes("d/a")).isEqualTo(TWO);
    }

    /** Peers fetch the file while this node makes it durable. Nothing else may rely on the file before that. */
    @Test
    void aPutIsServedBeforeItIsDurable() throws Exception {
        FileEntry entry = entry("d/a", TWO, 1, SELF);
        try (PutFile put = store.beginPut(A, TWO.length)) {
            put.write(ByteBuffer.wrap(TWO));
            try (PendingFile file = put.finish()) {
                assertThat(served(store, entry)).isEqualTo(TWO);
                assertThat(store.isKept(entry)).isFalse();
                assertThat(store.promise(List.of(entry), Evidence.REGISTERED_OR_PROMISED))
                        .containsExactly(Declined.NO_VERIFIED_COPY);
                file.sync();
                assertThat(served(store, entry)).isEqualTo(TWO);
                assertThat(store.isKept(entry)).isTrue();
            }
            assertThat(kept()).isEmpty();
            assertThat(disk.list(Names.PARTIAL)).isEmpty();
        }
    }

    @Test
    void anAbandonedPutLeavesNoFilesBehind() throws Exception {
        put(store, "d/a", TWO).close();
        assertThat(kept()).isEmpty();
        try (PutFile put = store.beginPut(A, 0)) {
            put.write(ByteBuffer.wrap(ONE));
        }
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
    }

    @Test
    void aFinishedPutSurvivesTheLossOfPower() throws Exception {
        var _ = put(store, "d/a", TWO);
        restart();
        FileEntry entry = entry("d/a", TWO, 1, SELF);
        fixture.manifest.register(entry);
        store.collect();
        try (PartialFile file = store.receive(entry)) {
            assertThat(file.digests()).isEqualTo(digests(TWO));
        }
    }

    @Test
    void rejectsAPutAboveTheLimitOfConcurrentPuts() throws Exception {
        List<PendingFile> puts = new ArrayList<>();
        store.close();
        disk = disk.kill();
        store = Store.open(disk, host(StoreFixture.GROUP), 2);
        puts.add(put(store, "a", ONE));
        puts.add(put(store, "b", ONE));
        assertThatThrownBy(() -> store.beginPut(A, 0))
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(Kind.BUSY))
                .hasMessageContaining("2 puts are under way");
        puts.get(0).close();
        put(store, "c", ONE).close();
    }

    private StoreHost host(GroupId group) {
        return new StoreHost(
                group,
                SELF,
                fixture.manifest,
                entry -> true,
                round -> new CompletableFuture<>(),
                fixture.scheduler,
                () -> fixture.now);
    }

    /** A file that is already at its path is registered without copying a byte. */
    @Test
    void publishesAFileRegisteredInPlaceWithoutCopyingIt() throws Exception {
        disk.place(A, LARGE);
        long inode = disk.stat("d/a").stamp().inode();
        FileEntry entry = entry("d/a", LARGE, 1, SELF);
        try (PendingFile file = store.keepPlaced(A)) {
            assertThat(file.sha256()).isEqualTo(entry.sha256());
            fixture.manifest.register(entry);
            assertThat(publish(store, entry, LARGE).result()).isEqualTo(Result.PUBLISHED);
        }
        assertThat(disk.stat("d/a").stamp().inode()).isEqualTo(inode);
        assertThat(kept()).isEmpty();
        restart();
        assertThat(store.lookUp(entry)).isEqualTo(Presence.HERE);
    }

    /** During the registration, an older version is published at the same path, and then the path is deleted. */
    @Test
    void aFileBeingRegisteredInPlaceSurvivesAConcurrentReplaceAndDeleteOfItsPath() throws Exception {
        disk.place(A, TWO);
        try (PendingFile file = store.keepPlaced(A)) {
            pull("d/a", ONE, 1);
            fixture.manifest.delete(A, 2);
            remove(A);
            fixture.manifest.round(5);
            store.collect();
            FileEntry entry = entry("d/a", TWO, 3, SELF);
            fixture.manifest.register(entry);
            try (PartialFile partial = store.receive(entry)) {
                assertThat(partial.digests()).isEqualTo(digests(TWO));
            }
            assertThat(publish(store, entry, TWO).result()).isEqualTo(Result.PUBLISHED);
            assertThat(file.sizeBytes()).isEqualTo(TWO.length);
        }
        assertThat(disk.bytes("d/a")).isEqualTo(TWO);
    }

    // Tests with a manifest whose history differs from the journal's.

    /**
     * After the loss of the Raft directory, the log starts again. A log index says nothing about files of the old log,
     * so the store compares contents.
     */
    @Test
    void removesNoFilesAfterTheLogHistoryChangesUntilAnOperatorAcceptsTheManifest() throws Exception {
        pull("d/a", ONE, 7);
        pull("b", TWO, 8);
        fixture.manifest.clear();
        fixture.manifest.history(new UUID(0, 2));
        fixture.manifest.applyUpTo(1);
        restart();

        assertThat(store.distrust()).contains("another cluster").contains("acceptManifestAsync");
        assertThat(remove(A)).containsExactly(Removal.NOTHING);
        FileEntry again = entry("d/a", LARGE, 7);
        fixture.manifest.register(again);
        assertThat(publish(store, again, LARGE).result())
                .as("new files are still published")
                .isEqualTo(Result.PUBLISHED);
        fixture.now = fixture.now.plus(Duration.ofDays(9));
        fixture.manifest.round(9);
        store.collect();
        assertThat(served(store, entry("d/a", ONE, 7)))
                .as("replaced files are kept")
                .isEqualTo(ONE);
        restart();
        assertThat(store.distrust()).as("after a restart").isNotNull();

        store.trust();
        assertThat(store.distrust()).isNull();
        assertThat(remove(FilePath.of("b")).get(0).file()).isNotNull();
        restart();
        assertThat(store.distrust()).isNull();
        assertThat(disk.published()).containsOnlyKeys(A);
    }

    /**
     * If the journal kept the old log's higher index, a replay would skip the new log's deletions as already recorded.
     */
    @Test
    void theJournalsLogIndexIsResetWhenItFirstRecordsAHistoryId() throws Exception {
        store.close();
        disk = new MemoryDisk();
        store = fixture.open(disk);
        pull("d/a", ONE, 7);
        fixture.manifest.clear();
        fixture.manifest.history(new UUID(0, 2));
        fixture.manifest.applyUpTo(1);

        restart();

        assertThat(store.journaled()).isEqualTo(new LocalFiles.Journaled(new UUID(0, 2), 1));
    }

    @Test
    void removesNothingIfTheManifestIsOlderThanTheFiles() throws Exception {
        pull("d/a", ONE, 7);
        fixture.manifest.clear();
        fixture.manifest.applyUpTo(6);
        restart();
        assertThat(store.distrust()).contains("up to log entry 7");
        assertThat(remove(A)).containsExactly(Removal.NOTHING);
    }

    @Test
    void aLogThatEndedBeforeTheJournalIsDistrustedAlthoughItHasGrownSince() throws Exception {
        pull("d/a", ONE, 7);
        store.close();
        disk = disk.kill();
        fixture.manifest.clear();
        fixture.manifest.applyUpTo(9);
        store = fixture.open(disk);

        store.logEndedAt(fixture.manifest.history(), 7);
        store.logEndedAt(new UUID(0, 2), 3);
        store.opened();
        assertThat(store.distrust()).as("a complete log, and another history").isNull();
        store.logEndedAt(fixture.manifest.history(), 6);
        store.opened();

        assertThat(store.distrust()).contains("up to log entry 7, but the manifest ends at 6");
        assertThat(remove(A)).containsExactly(Removal.NOTHING);
        store.trust();
        store.opened();
        assertThat(store.distrust()).isNull();
    }

    /** The puller hears of a change before the applied index advances, so its switch may record the index before it. */
    @Test
    void aLogThatLacksOnlyTheLastPublishedChangeIsDistrusted() throws Exception {
        FileEntry entry = StoreFixture.entry("d/a", ONE, 7);
        fixture.manifest.register(entry);
        fixture.manifest.applyUpTo(6);
        assertThat(StoreFixture.publish(store, entry, ONE).result()).isEqualTo(Result.PUBLISHED);
        store.close();
        disk = disk.kill();
        fixture.manifest.clear();
        fixture.manifest.applyUpTo(9);
        store = fixture.open(disk);

        store.logEndedAt(fixture.manifest.history(), 6);
        store.opened();

        assertThat(store.distrust()).contains("up to log entry 7, but the manifest ends at 6");
    }

    @Test
    void aFileThatWasRegisteredAgainAfterARollbackIsNoSignOfAnotherOne() throws Exception {
        pull("d/a", ONE, 7);
        fixture.manifest.clear();
        fixture.manifest.register(StoreFixture.entry("d/a", ONE, 6));
        store.trust();
        store.close();
        disk = disk.kill();
        fixture.manifest.applyUpTo(9);
        store = fixture.open(disk);

        store.logEndedAt(fixture.manifest.history(), 6);
        store.opened();
        assertThat(store.distrust()).isNull();

        fixture.manifest.delete(A, 10);
        store.opened();
        assertThat(store.distrust()).as("at a later scan").isNull();
    }

    /** The trash may use a tenth of the disk, here 4 MiB, so 3 MB of files fit and 4.3 MB do not. */
    @Test
    void reportsWhichFilesAcceptingANewManifestWouldRemoveAndWhetherTheyFitInTheTrash() throws Exception {
        store.close();
        disk = new MemoryDisk(40L << 20);
        start();
        for (int i = 1; i <= 7; i++) {
            pull("f" + i, bytes(500_000, i), i);
        }
        assertThat(store.surplus()).as("of the same history").isEqualTo(new Surplus(0, 0, List.of(), true));
        fixture.manifest.clear();
        fixture.manifest.register(entry("f1", bytes(500_000, 1), 1));
        fixture.manifest.history(new UUID(0, 2));
        restart();

        List<FilePath> first =
                Stream.of("f2", "f3", "f4", "f5", "f6").map(FilePath::of).toList();
        assertThat(store.surplus()).isEqualTo(new Surplus(6, 3_000_000, first, true));
        assertThat(unpublished()).as("they can be registered where they are").contains(FilePath.of("f2"));
        pull("f8", bytes(1_300_000, 8), 8);
        fixture.manifest.delete(FilePath.of("f8"), 9);
        assertThat(store.surplus()).isEqualTo(new Surplus(7, 4_300_000, first, false));

        store.trust();
        assertThat(store.surplus().files()).isZero();
        assertThat(unpublished()).isEmpty();
    }

    @Test
    void anUnreadableLostAndFoundDirectoryIsReportedUnlessItIsInTheRoot() throws Exception {
        disk.place(FilePath.of("lost+found/#12"), new byte[1]);
        disk.place(FilePath.of("d/lost+found/#13"), new byte[1]);
        disk.failReads(name -> name.endsWith("lost+found/"));
        List<String> unreadable = new ArrayList<>();

        store.unpublished("", new PutStore.Found() {
            @Override
            public void file(FilePath path, long sizeBytes) {}

            @Override
            public void other(PutStore.Unregistrable object) {
                unreadable.add(object.name());
            }
        });

        assertThat(unreadable).containsExactly("d/lost+found");
    }

    private List<FilePath> unpublished() throws StorageException {
        List<FilePath> found = new ArrayList<>();
        store.unpublished("", (path, sizeBytes) -> found.add(path));
        return found;
    }

    /** Files of another group are rejected and not changed. */
    @Test
    void rejectsAStorageRootThatBelongsToAnotherGroup() throws Exception {
        pull("d/a", ONE, 1);
        store.close();
        disk = disk.kill();
        GroupId other = new GroupId(new UUID(0, 9));
        assertThatThrownBy(() -> Store.open(disk, host(other), 1))
                .hasMessageContaining("belongs to group " + StoreFixture.GROUP);
        assertThat(disk.published()).containsKey(A);
        start();
    }

    /** Operators may leave notes and backup copies, such as {@code journal-4.bak}, in the store's directories. */
    @Test
    void leavesUnknownFilesInItsInternalDirectoriesUntouched() throws Exception {
        pull("d/a", LARGE, 1);
        String kept = "kept/" + MemoryDisk.nameOf(A, entry("d/a", LARGE, 1).sha256());
        List<String> foreign = Stream.of(
                        "journal-",
                        "journal-4.bak",
                        "journal-007",
                        "journal-99999999999999999999",
                        "journal-2/notes",
                        kept + ".bak",
                        "kept/notes",
                        "partial/put-notes",
                        "partial/notes/today",
                        "digests/notes")
                .map(name -> Names.OWN + "/" + name)
                .toList();
        disk.makeDirectory(Names.OWN + "/journal-2");
        disk.makeDirectory(Names.PARTIAL + "/notes");
        for (String name : foreign) {
            disk.write(name).close();
        }
        store.close();
        disk = disk.kill();
        start();
        store.parts.journal().renew();
        fixture.manifest.round(9);
        store.collect();

        for (String name : foreign) {
            assertThat(disk.stat(name)).as(name).isNotNull();
        }
        restart();
        assertThat(store.published(A)).isNotNull();
    }

    // Tests with a full disk.

    /** If space is needed, kept files are deleted, the oldest first. */
    @Test
    void theOldestDeletedFileIsEvictedWhenANewFileNeedsSpace() throws Exception {
        store.close();
        disk = new MemoryDisk(40L << 20);
        start();
        for (int i = 1; i <= 2; i++) {
            FilePath path = FilePath.of("f" + i);
            pull(path.value(), bytes(1 << 20, i), i);
            fixture.manifest.delete(path, 10 + i);
            remove(path);
            fixture.now = fixture.now.plusSeconds(1);
        }
        long reserve = disk.space().totalBytes() / SpaceReservations.RESERVE_PART;
        byte[] content = bytes((int) (disk.space().freeBytes() - reserve) + 1_000, 9);
        FileEntry next = entry("next", content, 20);
        fixture.manifest.register(next);

        assertThat(publish(store, next, content).result()).isEqualTo(Result.PUBLISHED);
        assertThat(fixture.endedRounds)
                .as("the files were promised until the round was over")
                .containsExactly(1L);
        assertThat(store.deleted(""))
                .extracting(file -> file.entry().path().value())
                .containsExactly("f2");
    }

    /** On a full disk, files can still be deleted. */
    @Test
    void deletesFilesEvenIfTheDiskIsCompletelyFull() throws Exception {
        for (int i = 0; i < 50; i++) {
            pull("d/f" + i, bytes(100 + i, i), i + 1);
        }
        disk.failWhen(Kind.NO_ROOM, step -> step.startsWith("write") && !step.contains("journal"));
        disk.fill();
        List<FilePath> paths = new ArrayList<>();
        for (int i = 0; i < 50; i++) {
            FilePath path = FilePath.of("d/f" + i);
            fixture.manifest.delete(path, 100 + i);
            paths.add(path);
        }
        assertThat(store.remove(paths)).allMatch(removal -> removal.file() != null);
        assertThat(disk.published()).isEmpty();
    }
}
