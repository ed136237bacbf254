package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static io.filereplication.store.StoreFixture.put;
import static io.filereplication.store.StoreFixture.served;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.StorageException;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.log.NodeLog;
import io.filereplication.store.PromiseResult.Promised;
import io.filereplication.store.PullStore.Evidence;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests that a file stays in {@code kept/} while a put or a promise needs it, and that only log entries decide which
 * files go to the trash.
 */
final class ClaimsTest {
    private static final FilePath A = FilePath.of("a");
    private static final byte[] ONE = bytes(100, 1);
    private static final byte[] TWO = bytes(200, 2);
    private static final byte[] LARGE = bytes((1 << 20) + 1, 3);
    private static final FileEntry FIRST = entry("a", ONE, 1);
    private static final FileEntry SECOND = entry("a", TWO, 2);

    private final StoreFixture fixture = new StoreFixture();
    private MemoryDisk disk = new MemoryDisk();
    private Store store;

    @BeforeEach
    void start() throws StorageException {
        fixture.scheduler.dropTimers();
        store = fixture.start(disk);
    }

    private void hold(FileEntry entry, byte[] content) throws StorageException {
        store.keep(List.of(StoreFixture.receive(store, entry, content)));
        assertThat(store.promise(List.of(entry), Evidence.VERIFIED_FOR_PUT))
                .containsExactly(new Promised(fixture.manifest.round()));
    }

    /** Registers the entry, and notifies the store of the entry that it replaces, as applying a log entry does. */
    private void apply(FileEntry entry) {
        FileEntry old = fixture.manifest.get(entry.path());
        fixture.manifest.register(entry);
        store.deregistered(old == null ? List.of() : List.of(old), List.of(entry));
    }

    private void publish(FileEntry entry) {
        assertThat(store.publish(List.of(entry)).files().get(0).result()).isEqualTo(PullStore.Result.PUBLISHED);
    }

    private void replaceByRename(byte[] content) {
        disk.remove(A);
        disk.place(A, content);
    }

    private void writeInPlace() throws StorageException {
        try (Disk.Writer out = disk.writeAsRoot("a")) {
            out.write(ByteBuffer.wrap(TWO), 0);
        }
    }

    private List<FileEntry> trash() {
        return store.deleted("").map(DeletedFile::entry).toList();
    }

    @ParameterizedTest
    @CsvSource({"true, true", "true, false", "false, true", "false, false"})
    void aPendingOrPromisedFileIsStillServedAfterAProgramReplacesItsPublishedCopy(boolean isPromise, boolean hasLinks)
            throws Exception {
        if (!hasLinks) {
            disk.refuseLinks();
        }
        if (isPromise) {
            hold(FIRST, ONE);
        }
        PendingFile pendingPut = isPromise ? null : put(store, "a", ONE);
        apply(FIRST);
        publish(FIRST);
        replaceByRename(TWO);
        store.collect();

        if (pendingPut != null) {
            pendingPut.requireIntact();
        }
        assertThat(served(store, FIRST)).isEqualTo(ONE);
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
    }

    @Test
    void crashRecoveryDoesNotOverwriteAnIntactKeptFileWithACorruptOldCopy() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        disk.rot("a", 0);
        disk.settle();
        fixture.manifest.delete(A, 2);
        store.remove(List.of(A));
        put(store, "a", ONE);

        assertThat(disk.powerLosses(MemoryDisk.Loss.IN_ANY_ORDER)).isNotEmpty().allSatisfy(crashed -> {
            fixture.open(crashed).close();
            assertThat(crashed.bytes(Names.inKept(Names.of(FIRST)))).isEqualTo(ONE);
        });
    }

    @Test
    void aFilePromisedAfterPublishingIsStillServedWhenAProgramReplacesIt() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        assertThat(disk.list(Names.KEPT)).as("a catch-up renames").isEmpty();
        assertThat(store.promise(List.of(FIRST), Evidence.REGISTERED_OR_PROMISED))
                .containsExactly(new Promised(fixture.manifest.round()));
        replaceByRename(TWO);

        assertThat(served(store, FIRST)).isEqualTo(ONE);
    }

    @Test
    void theKeptLinkOfAPublishedFileIsDeletedByTheNextScheduledCollection() throws Exception {
        hold(FIRST, ONE);
        apply(FIRST);
        publish(FIRST);
        assertThat(disk.hasSecondName("a")).isTrue();
        assertThat(fixture.scheduler.lastDelay()).isEqualTo(Duration.ofMinutes(1));
        fixture.scheduler.fireTimers();

        assertThat(disk.hasSecondName("a")).isFalse();
        assertThat(trash()).isEmpty();
        assertThat(fixture.scheduler.timers()).isZero();
    }

    @Test
    void aKeptLinkThatIsInUseDuringOneCollectionIsDeletedByTheNext() throws Exception {
        hold(FIRST, ONE);
        apply(FIRST);
        publish(FIRST);
        try (PartialFile inUse = store.receive(FIRST)) {
            fixture.scheduler.fireTimers();
        }
        fixture.scheduler.fireTimers();

        assertThat(disk.list(Names.KEPT)).isEmpty();
    }

    @ParameterizedTest
    @EnumSource(MemoryDisk.Loss.class)
    void aPublishedFileSurvivesAPowerLossWhileItsKeptLinkIsDeleted(MemoryDisk.Loss loss) throws Exception {
        FileEntry entry = entry("d/a", ONE, 1);
        hold(entry, ONE);
        apply(entry);
        publish(entry);
        List<MemoryDisk> crashes = new ArrayList<>();
        disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk changed) {
                crashes.addAll(changed.powerLosses(loss));
            }

            @Override
            public void syncs(MemoryDisk synced) {
                crashes.addAll(synced.powerLosses(loss));
            }
        });
        fixture.scheduler.fireTimers();

        assertThat(disk.list(Names.KEPT)).isEmpty();
        assertThat(crashes).isNotEmpty();
        for (MemoryDisk crashed : crashes) {
            fixture.open(crashed).close();
            assertThat(crashed.bytes("d/a")).isEqualTo(ONE);
        }
    }

    @Test
    void modifyingAPublishedFileFailsAPendingPutThatSharesItsInode() throws Exception {
        PendingFile pendingPut = put(store, "a", ONE);
        apply(FIRST);
        publish(FIRST);
        writeInPlace();

        assertThatThrownBy(pendingPut::requireIntact).hasMessageContaining("put the file again");
        assertThat(disk.list(Names.KEPT)).isEmpty();
    }

    @Test
    void aKeptFileModifiedThroughItsPublishedPathIsNeitherPublishableNorRestorable() throws Exception {
        hold(FIRST, ONE);
        apply(FIRST);
        publish(FIRST);
        writeInPlace();
        assertThat(store.isPublishable(FIRST)).isFalse();
        try (PendingFile placed = store.keepPlaced(A)) {
            apply(SECOND);
            publish(SECOND);
        }

        assertThat(disk.bytes("a")).isEqualTo(TWO);
        assertThat(trash()).isEmpty();
        assertThat(disk.list(Names.KEPT)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aVersionThatIsReplacedBeforeItIsPublishedCanBeRestored(boolean isSkippedBySnapshot) throws Exception {
        hold(FIRST, ONE);
        apply(FIRST);
        if (isSkippedBySnapshot) {
            fixture.manifest.register(SECOND);
            store.collect();
        } else {
            apply(SECOND);
        }
        assertThat(trash()).containsExactly(FIRST);
        store.keep(List.of(StoreFixture.receive(store, SECOND, TWO)));
        publish(SECOND);
        disk = disk.losePower();
        start();

        assertThat(trash()).containsExactly(FIRST);
    }

    /** The order matters because a restore picks the most recently deleted version. */
    @Test
    void theTrashListsVersionsInLogOrderEvenIfTheOlderOneLeavesTheDiskLast() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        hold(SECOND, TWO);
        apply(SECOND);
        fixture.manifest.delete(A, 3);
        store.deregistered(List.of(SECOND), List.of());
        fixture.now = fixture.now.plusSeconds(1);
        store.remove(List.of(A));
        assertThat(trash()).containsExactly(FIRST, SECOND);
        disk = disk.losePower();
        start();

        assertThat(trash()).containsExactly(FIRST, SECOND);
    }

    /**
     * This looks like a move, because both files have the same content and creation time, and one switch applies both
     * changes.
     */
    @Test
    void aDeletedFileGoesToTheTrashEvenIfASeparateChangePutsAnIdenticalFile() throws Exception {
        FileEntry identicalFile = entry("b", ONE, 3);
        fixture.pull(store, "a", ONE, 1);
        fixture.manifest.delete(A, 2);
        store.deregistered(List.of(FIRST), List.of());
        apply(identicalFile);
        store.compared(List.of(FIRST), List.of(identicalFile));
        store.keep(List.of(StoreFixture.receive(store, identicalFile, ONE)));
        store.change(List.of(identicalFile), List.of(A), () -> true);
        assertThat(trash()).containsExactly(FIRST);
        disk = disk.losePower();
        start();

        assertThat(trash()).containsExactly(FIRST);
    }

    @Test
    void emptyingTheTrashAlsoDiscardsAReplacedVersionThatIsStillPublished() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        apply(SECOND);
        assertThat(store.emptyTrash("a", Duration.ZERO).remainingFiles()).isOne();
        StoreFixture.publish(store, SECOND, TWO);
        assertThat(trash()).isEmpty();

        disk = disk.losePower();
        start();
        assertThat(trash()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aVersionReceivedAfterItWasReplacedGoesToTheTrashUnlessTheTrashWasEmptiedMeanwhile(boolean isEmptied)
            throws Exception {
        apply(FIRST);
        fixture.awaited.add(FIRST);
        apply(SECOND);
        store.collect();
        if (isEmptied) {
            assertThat(store.emptyTrash("a", Duration.ZERO).remainingFiles()).isOne();
        }

        store.keep(List.of(StoreFixture.receive(store, FIRST, ONE)));
        store.change(List.of(FIRST), List.of(), () -> true);
        assertThat(disk.bytes("a")).isEqualTo(ONE);
        fixture.awaited.clear();
        StoreFixture.publish(store, SECOND, TWO);
        disk = disk.losePower();
        start();

        assertThat(trash()).isEqualTo(isEmptied ? List.of() : List.of(FIRST));
    }

    @Test
    void aReplacedVersionThatIsNeverReceivedLeavesNoRecordInMemory() throws Exception {
        apply(FIRST);
        fixture.awaited.add(FIRST);
        apply(SECOND);
        fixture.awaited.clear();

        assertThat(store.emptyTrash("a", Duration.ZERO)).isEqualTo(new LocalFiles.Emptied(0, 0, 0));
        assertThat(store.parts.kept().size()).isZero();
    }

    @Test
    void aFailedPutDoesNotBringBackAVersionThatWasEmptiedFromTheTrash() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        fixture.manifest.delete(A, 2);
        store.remove(List.of(A));
        fixture.scheduler.fireTimers();
        assertThat(store.emptyTrash("", Duration.ZERO).files()).isOne();
        hold(FIRST, ONE);
        disk = disk.losePower();
        fixture.manifest.applyUpTo(1);
        store = fixture.open(disk);
        store.deregistered(List.of(FIRST), List.of()); // simulates the replay of the delete

        assertThat(trash()).isEmpty();
    }

    @Test
    void aLookupDuringTheRemovalOfAFileReportsItAbsent() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        fixture.manifest.delete(A, 2);
        FutureTask<PullStore.Presence> found = new FutureTask<>(() -> store.lookUp(FIRST));
        Thread pull = new Thread(found);
        disk = disk.kill();
        store = fixture.start(new CountingDisk(disk) {
            @Override
            public void link(String name, String other) throws StorageException {
                pull.start();
                await().until(() -> found.isDone() || pull.getState() == Thread.State.WAITING);
                super.link(name, other);
            }
        });
        store.remove(List.of(A));

        assertThat(found.get(1, TimeUnit.MINUTES)).isEqualTo(PullStore.Presence.ABSENT);
    }

    @Test
    void aFileOverwrittenForAnInPlaceRegistrationNoLongerCountsAsPublished() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        replaceByRename(TWO);
        store.keepPlaced(A).close();

        assertThat(store.isPublished(FIRST)).isFalse();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void registeringInPlaceReplacesACorruptKeptCopyFromAnEarlierPut(boolean hasLinks) throws Exception {
        if (!hasLinks) {
            disk.refuseLinks();
        }
        hold(FIRST, ONE);
        String kept = Names.inKept(Names.of(FIRST));
        disk.rot(kept, 0);
        disk.place(A, ONE);

        try (PendingFile placed = store.keepPlaced(A)) {
            assertThat(disk.bytes(kept)).isEqualTo(ONE);
        }
    }

    @Test
    void anEvictionIsCountedIfItsDeleteTakesEffectDespiteAnError() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        fixture.manifest.delete(A, 2);
        store.remove(List.of(A));
        fixture.manifest.round(fixture.manifest.round() + 1);
        String kept = Names.inKept(Names.of(FIRST));
        AtomicBoolean isFirst = new AtomicBoolean(true);
        disk.failWhen(StorageException.Kind.NO_ROOM, step -> {
            try {
                return step.endsWith("/list")
                        || (step.equals("delete " + kept) && isFirst.getAndSet(false) && disk.delete(kept));
            } catch (StorageException e) {
                throw new AssertionError(e);
            }
        });

        store.collect();

        assertThat(store.trash().earlyFiles()).isEqualTo(1);
    }

    @Test
    void emptyingTheTrashFailsAndAsksForARetryIfTheJournalCannotBeCompacted() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        fixture.manifest.delete(A, 2);
        store.remove(List.of(A));
        fixture.scheduler.fireTimers();
        disk.failWhen(StorageException.Kind.NO_ROOM, step -> step.startsWith("write") && step.contains("journal-2"));

        for (int i = 0; i < 2; i++) {
            assertThatThrownBy(() -> store.emptyTrash("", Duration.ZERO)).hasMessageContaining("empty the trash again");
        }
        assertThat(trash()).isEmpty();
    }

    @Test
    void anUnpublishedVersionRecordedAsReplacedIsStillInTheTrashAfterAPowerLoss() throws Exception {
        hold(FIRST, ONE);
        fixture.scheduler.executeWith(task -> {});
        apply(FIRST);
        apply(SECOND);
        store.recordTrashClaims();
        disk = disk.losePower();
        start();

        assertThat(trash()).containsExactly(FIRST);
    }

    @Test
    void aClosedStoreReportsLossesThatItCannotRecord() throws Exception {
        hold(FIRST, ONE);
        apply(FIRST);
        store.close();
        assertThat(store.recordTrashClaims()).isTrue();

        apply(SECOND);

        assertThat(store.recordTrashClaims()).isFalse();
    }

    @Test
    void anUnpublishedFileMustBeHashedAgainAfterItsAttributesChange() throws Exception {
        apply(FIRST);
        hold(FIRST, ONE);
        assertThat(store.isPublishable(FIRST)).isTrue();

        store.attributesChanged(FIRST);

        assertThat(store.isPublishable(FIRST)).isFalse();
    }

    @ParameterizedTest
    @CsvSource({"1, true", "1, false", "9, true", "9, false"})
    void aKeptFileMustBeHashedAgainIfASnapshotContainsALaterUpdateOfItsEntry(int changedAt, boolean isOwn)
            throws Exception {
        apply(FIRST);
        hold(FIRST, ONE);
        FileEntry current = new FileEntry(
                A,
                FIRST.sha256(),
                FIRST.sizeBytes(),
                isOwn ? StoreFixture.SELF : FIRST.originNodeId(),
                FIRST.createdAt(),
                FIRST.attributes(),
                FIRST.contentLsn(),
                new Lsn(changedAt, 0));
        fixture.manifest.register(current);

        store.snapshotInstalled();

        assertThat(store.isPublishable(current)).isEqualTo(changedAt == 1);
    }

    @Test
    void theWatcherIsNotifiedWheneverAKeptFileBecomesPublishableOrUnpublishable() throws Exception {
        apply(FIRST);
        List<Boolean> events = new ArrayList<>();
        store.watchKept(path -> events.add(store.isPublishable(FIRST)));
        put(store, "a", ONE);
        store.doubt(A, FIRST.sha256());
        store.hashAndPromise(FIRST, bytes -> {});

        assertThat(events).containsExactly(true, false, true, true); // the promise causes the last event
    }

    @Test
    void aFailedPutDeletesItsStoredDigestsUnlessAPublishedFileHasTheSameContent() throws Exception {
        FileEntry published = fixture.pull(store, "a", LARGE, 1);
        disk.failReads(name -> name.contains(Names.DIGESTS));
        disk.failWhen(
                StorageException.Kind.INTERRUPTED, step -> step.startsWith("write") && step.contains(Names.DIGESTS));
        assertThatThrownBy(() -> put(store, "b", LARGE)).isInstanceOf(StorageException.class);
        disk.failReads(name -> false);
        disk.failWhen(StorageException.Kind.INTERRUPTED, step -> false);
        put(store, "c", bytes(LARGE.length, 4)).close();

        assertThat(disk.list(Names.DIGESTS)).containsExactly(published.sha256().hex());
    }

    /**
     * Temporary links in {@code partial/} are numbered from 1 in each process, so leftover links could collide with new
     * ones.
     */
    @Test
    void crashRecoveryKeepsAChangeAtomicDespiteLeftoverTemporaryLinks() throws Exception {
        List<FileEntry> change = List.of(entry("a", TWO, 3), entry("b", TWO, 3));
        fixture.pull(store, "a", ONE, 1);
        fixture.pull(store, "b", ONE, 2);
        for (FileEntry entry : change) {
            hold(entry, TWO);
            apply(entry);
        }
        List<MemoryDisk> crashes = new ArrayList<>();
        disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk changed) {
                crashes.add(changed.now());
            }

            @Override
            public void syncs(MemoryDisk synced) {}
        });
        store.change(change, List.of(), () -> true);

        assertThat(crashes)
                .anySatisfy(crashed -> assertThat(crashed.list(Names.PARTIAL)).isNotEmpty());
        for (MemoryDisk crashed : crashes) {
            fixture.open(crashed).close();
            assertThat(crashed.bytes("b")).isEqualTo(crashed.bytes("a"));
        }
    }

    /**
     * The journal can record a delete under the previous log index, so after a restart the replayed delete looks new.
     */
    @Test
    void aReplayedDeleteDoesNotRemoveAnIdenticalFileThatAUserHasSinceCreated() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        fixture.manifest.delete(A, 2);
        fixture.manifest.applyUpTo(1);
        store.deregistered(List.of(FIRST), List.of());
        store.remove(List.of(A));
        disk.place(A, ONE);
        disk.touch(A, fixture.now.minusSeconds(1));
        disk = disk.kill();
        store = fixture.open(disk);
        store.deregistered(List.of(FIRST), List.of());
        fixture.manifest.applyUpTo(3);
        store.opened();
        store.remove(List.of(A));

        assertThat(disk.bytes("a")).isEqualTo(ONE);
    }

    /** Builds up to 0.4.0 do not record that a removed path was the source of a move, so the store must infer it. */
    @Test
    void aMoveJournaledByAnOlderBuildDoesNotPutTheOldPathInTheTrash() throws Exception {
        fixture.pull(store, "a", ONE, 1);
        PublishedFile moved =
                new PublishedFile(entry("b", ONE, 2), store.published(A).stamp(), false);
        disk = disk.kill();
        disk.link("a", Names.inKept(Names.of(moved.entry())));
        NodeLog log = NodeLog.of(StoreFixture.SELF, StoreFixture.GROUP, fixture.scheduler);
        try (Journal journal = Journal.open(disk, StoreFixture.GROUP, log)) {
            journal.write(JournalRecord.ofSwitch(fixture.now.toEpochMilli(), 2, List.of(moved), List.of(A)));
        }
        store = fixture.open(disk);

        assertThat(disk.publishedPaths()).containsExactly(moved.path());
        assertThat(trash()).isEmpty();
    }

    /** A collection can be slow, because it examines each kept file, and there may be 100,000 of them. */
    @Test
    void theThreadThatAppliesTheLogNeverWaitsForACollection() throws Exception {
        hold(FIRST, ONE);
        apply(FIRST);
        apply(SECOND);
        Thread collecting = Thread.currentThread();
        List<Boolean> hasPassed = new ArrayList<>();
        fixture.onClock = () -> {
            if (Thread.currentThread().equals(collecting)) {
                hasPassed.add(CompletableFuture.supplyAsync(() -> {
                            store.deregistered(List.of(FIRST), List.of());
                            return true;
                        })
                        .completeOnTimeout(false, 10, TimeUnit.SECONDS)
                        .join());
            }
        };
        store.collect();

        assertThat(hasPassed).containsOnly(true);
    }
}
