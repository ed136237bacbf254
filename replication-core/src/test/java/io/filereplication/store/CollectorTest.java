package io.filereplication.store;

import static io.filereplication.store.StoreFixture.SELF;
import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static io.filereplication.store.StoreFixture.put;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.store.PromiseResult.Promised;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.PullStore.HashedCopy;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Tests when the collector may delete a kept file. In the typical case, a node promises to hold a file, and the
 * registration that relies on the promise arrives later.
 */
final class CollectorTest {
    private static final FilePath A = FilePath.of("a");
    private static final byte[] CONTENT = bytes(100, 1);

    private final StoreFixture fixture = new StoreFixture();
    private MemoryDisk disk = new MemoryDisk();
    private Store store;

    @BeforeEach
    void start() throws StorageException {
        fixture.manifest.round(2);
        store = fixture.start(disk);
    }

    private boolean isKept() throws StorageException {
        return !disk.list(Names.KEPT).isEmpty();
    }

    private void assertIsKeptUntilRound(long next) throws StorageException {
        store.collect();
        assertThat(isKept()).isTrue();
        fixture.manifest.round(next);
        store.collect();
        assertThat(isKept()).isFalse();
    }

    /**
     * Publishes and deletes a file, and advances the clock past the trash's retention time, so that only a promise
     * protects the file.
     */
    private void publishDeleteAndExpire() throws Exception {
        fixture.pull(store, "a", CONTENT, 1);
        fixture.manifest.delete(A, 2);
        store.remove(List.of(A));
        fixture.now = fixture.now.plus(Duration.ofDays(2));
    }

    /** A promise lasts until its round is over. */
    @Test
    void keepsAPromisedFileUntilTheCurrentRoundEnds() throws Exception {
        publishDeleteAndExpire();
        assertIsKeptUntilRound(3);
    }

    /**
     * An operator may accept the manifest early. Until its writer session opens, this process does not know how long
     * the previous process's promises last.
     */
    @Test
    void aRestartedStoreDeletesNoKeptFileUntilItsWriterSessionOpensEvenIfTheManifestIsTrusted() throws Exception {
        publishDeleteAndExpire();
        store.close();
        disk = disk.kill();
        store = fixture.open(disk);
        store.trust();
        store.collect();
        assertThat(isKept()).isTrue();
        store.opened();
        assertIsKeptUntilRound(3);
    }

    /** Promises are not stored on the disk, so after a restart every kept file may have been promised. */
    @Test
    void keepsFilesFromBeforeARestartUntilTheCurrentRoundEnds() throws Exception {
        var _ = put(store, "a", CONTENT);
        disk = disk.kill();
        start();
        assertIsKeptUntilRound(3);
    }

    /**
     * A member has received a file for a put that is not registered yet. The promise outlives the process that made it.
     */
    @Test
    void keepsAPromisedFileAcrossAPowerLossUntilItsRoundEnds() throws Exception {
        FileEntry file = entry("a", CONTENT, 1);
        store.keep(List.of(StoreFixture.receive(store, file, CONTENT)));
        assertThat(hold(file)).isEqualTo(2);
        disk = disk.losePower();
        start();
        assertIsKeptUntilRound(3);
    }

    /** A running put counts its local copy in every round in which it retries, and that copy may be the only one. */
    @Test
    void keepsTheFileOfAPendingPutWhileAnIdenticalFileIsPublishedAndDeleted() throws Exception {
        PendingFile pendingPut = put(store, "a", CONTENT);
        publishDeleteAndExpire();
        fixture.manifest.round(3);
        store.collect();
        assertThat(isKept()).isTrue();

        FileEntry registered = entry("a", CONTENT, 3);
        fixture.manifest.register(registered);
        pendingPut.close();
        var _ = StoreFixture.publish(store, registered, new byte[0]); // must use the local copy
        assertThat(disk.bytes("a")).isEqualTo(CONTENT);
    }

    @Test
    void theKeptCopyIsDeletedOnceTwoIdenticalPutsHaveBothClosed() throws Exception {
        PendingFile first = put(store, "a", CONTENT);
        fixture.pull(store, "a", CONTENT, 1);
        put(store, "a", CONTENT).close();
        first.close();
        assertThat(isKept()).isFalse();
    }

    @Test
    void aFileDeletedWhileAnIdenticalPutClosesCanStillBeRestored() throws Exception {
        FileEntry file = fixture.pull(store, "a", CONTENT, 1);
        PendingFile identicalPut = put(store, "a", CONTENT);
        fixture.beforeRound = () -> {
            fixture.manifest.delete(A, 2);
            assertThatCode(() -> store.remove(List.of(A))).doesNotThrowAnyException();
            fixture.manifest.round(3);
        };
        identicalPut.close();
        assertCanBeRestored(file);
    }

    private void assertCanBeRestored(FileEntry file) throws Exception {
        fixture.manifest.round(fixture.manifest.round() + 1);
        store.collect();
        assertThat(store.deleted("")).extracting(DeletedFile::entry).containsExactly(file);
    }

    /**
     * The file was registered and deleted while this node was down. The node learns of both when it replays the log.
     */
    @Test
    void aPromisedFileThatWasRegisteredAndDeletedWhileTheNodeWasDownCanBeRestored() throws Exception {
        FileEntry file = entry("a", CONTENT, 1);
        store.keep(List.of(StoreFixture.receive(store, file, CONTENT)));
        assertThat(hold(file)).isEqualTo(2);
        disk = disk.losePower();
        store = fixture.open(disk);
        store.deregistered(List.of(file, entry("b", CONTENT, 2)), List.of());
        store.opened();
        assertCanBeRestored(file);

        disk = disk.losePower();
        start();
        assertCanBeRestored(file);
        try (PendingFile restored = store.keepDeleted(store.deleted("").toList().get(0))) {
            assertThat(restored.sha256()).isEqualTo(file.sha256());
        }
        fixture.now = fixture.now.plus(Duration.ofDays(2));
        assertIsKeptUntilRound(fixture.manifest.round() + 1);
    }

    /** The file is still unpublished because the other files of its change have not arrived. */
    @Test
    void aFileThatIsDeletedBeforeItIsPublishedCanBeRestored() throws Exception {
        FileEntry file = entry("a", CONTENT, 1);
        store.keep(List.of(StoreFixture.receive(store, file, CONTENT)));
        store.deregistered(List.of(file), List.of());
        assertCanBeRestored(file);

        disk = disk.losePower();
        start();
        assertCanBeRestored(file);
    }

    /** On a full disk, hundreds of files may be rejected in a second. */
    @Test
    @Tag("slow")
    void filesRejectedForLackOfSpaceLeaveNoPartialFileAndTriggerAtMostOneCollectionPerSecond() throws Exception {
        store.close();
        CountingDisk counted = new CountingDisk(new MemoryDisk(1 << 20));
        store = fixture.start(counted);
        long before = counted.count("list");
        for (int i = 0; i < 100; i++) {
            FileEntry large = entry("large" + i, bytes(2 << 20, i), i);
            fixture.manifest.register(large);
            assertThatThrownBy(() -> store.receive(large))
                    .isInstanceOfSatisfying(
                            StorageException.class,
                            refused -> assertThat(refused.kind()).isEqualTo(StorageException.Kind.NO_ROOM));
            assertThatThrownBy(() -> store.beginPut(large.path(), large.sizeBytes()))
                    .hasMessageContaining("No room");
            fixture.scheduler.sleep(Duration.ofMillis(25));
        }
        assertThat(counted.count("list") - before).as("collections in 2.5 s").isEqualTo(3);
        assertThat(counted.list(Names.PARTIAL)).isEmpty();

        FileEntry unreachable = entry("small", CONTENT, 200);
        store.receive(unreachable).close();
        assertThat(counted.list(Names.PARTIAL)).as("no byte has arrived").isEmpty();
    }

    /** Nobody has registered the received file, and nobody relies on it. */
    @Test
    void deletesAReceivedFileThatIsNeitherRegisteredNorPromised() throws Exception {
        store.keep(List.of(StoreFixture.receive(store, entry("a", CONTENT, 1), CONTENT)));
        store.collect();
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
        assertThat(isKept()).isFalse();
    }

    /** The manifest can be out of date until the writer session of this process is open. */
    @Test
    void collectsNothingBeforeTheWriterSessionIsOpen() throws Exception {
        var _ = put(store, "a", CONTENT);
        disk = disk.kill();
        Store next = fixture.open(disk);
        fixture.manifest.round(9);
        next.collect();
        assertThat(isKept()).isTrue();
    }

    /** While the log is replayed or a snapshot is installed, the manifest does not have the newest entries. */
    @Test
    void deletesNothingWhileTheManifestIsLoading() throws Exception {
        publishDeleteAndExpire();
        fixture.manifest.round(3);
        fixture.manifest.settle(false);
        store.collect();
        assertThat(isKept()).isTrue();

        fixture.manifest.settle(true);
        store.collect();
        assertThat(isKept()).isFalse();
    }

    /** Runs {@code event} while the collector looks up the path in the manifest. */
    private void duringManifestLookup(Runnable event) {
        fixture.manifest.onGet(path -> {
            if (path.equals(A)) {
                fixture.manifest.onGet(null);
                event.run();
            }
        });
    }

    private long hold(FileEntry file) {
        try {
            assertThat(store.hashAndPromise(file, bytes -> {})).isNotEqualTo(HashedCopy.NONE);
            return ((Promised) store.promise(List.of(file), Evidence.VERIFIED_FOR_PUT)
                            .get(0))
                    .round();
        } catch (StorageException e) {
            throw new AssertionError(e);
        }
    }

    /** The file is promised again after the collector has chosen it. */
    @Test
    void keepsAFileThatIsPromisedAgainDuringTheCollection() throws Exception {
        publishDeleteAndExpire();
        fixture.manifest.round(3);
        duringManifestLookup(() -> assertThat(hold(entry("a", CONTENT, 1))).isEqualTo(3));
        assertIsKeptUntilRound(4);
    }

    /** The put that has just registered the file again counted on this copy. */
    @Test
    void keepsAFileThatIsRegisteredAgainDuringTheCollection() throws Exception {
        publishDeleteAndExpire();
        fixture.manifest.round(3);
        duringManifestLookup(() -> fixture.manifest.register(entry("a", CONTENT, 3)));
        store.collect();
        assertThat(isKept()).isTrue();
    }

    /** The round ends and the file is registered again while the collector reads the manifest. */
    @Test
    void keepsAFileIfItIsRegisteredAgainAndTheRoundEndsDuringTheCollection() throws Exception {
        publishDeleteAndExpire();
        FileEntry again = entry("a", CONTENT, 3);
        duringManifestLookup(() -> {
            fixture.manifest.register(again);
            fixture.manifest.round(3);
        });
        store.collect();
        assertThat(isKept()).as("registered again").isTrue();
        store.collect();
        assertThat(isKept()).as("missing here").isTrue();
    }

    /** The put is still waiting for the result of its log entry. */
    @Test
    void keepsTheFileOfAPendingPutUntilThePutIsClosed() throws Exception {
        PendingFile put = put(store, "a", CONTENT);
        fixture.manifest.round(9);
        store.collect();
        assertThat(isKept()).isTrue();
        put.close();
        assertThat(isKept()).isFalse();
    }

    /** During the switch, the journal still lists the file as published, so its kept copy looks superfluous. */
    @Test
    void keepsTheBytesOfAFileThatIsRegisteredAgainWhileItIsBeingRemoved() throws Exception {
        FileEntry again = entry("a", CONTENT, 3);
        fixture.pull(store, "a", CONTENT, 1);
        PendingFile put = put(store, "a", CONTENT);
        fixture.manifest.delete(A, 2);
        disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk changed) {}

            @Override
            public void syncs(MemoryDisk synced) {
                fixture.manifest.round(3);
                fixture.manifest.register(again);
                put.close();
            }
        });
        store.remove(List.of(A));
        disk.watch(null);
        assertThat(disk.published()).isEmpty();
        assertThat(StoreFixture.served(store, again)).isEqualTo(CONTENT);
    }

    /** An unused kept file can have the content of a registered file that is missing here. */
    @Test
    void keepsAFileThatIsRegisteredButNotYetPublished() throws Exception {
        var _ = put(store, "a", CONTENT);
        disk = disk.kill();
        start();
        fixture.manifest.register(entry("a", CONTENT, 5, SELF));
        fixture.manifest.round(9);
        store.collect();
        assertThat(isKept()).isTrue();
        fixture.manifest.delete(A, 6);
        store.collect();
        assertThat(isKept()).isFalse();
    }

    /** The collector requests the end of the round, because an old file is kept until then. */
    @Test
    void requestsTheEndOfTheRoundOnceAndThenDeletesTheExpiredFile() throws Exception {
        publishDeleteAndExpire();
        store.collect();
        store.collect();
        assertThat(fixture.scheduler.timers()).as("one request").isOne();
        fixture.scheduler.fireTimers();
        assertThat(fixture.endedRounds).containsExactly(2L);
        assertThat(isKept()).isFalse();
    }

    /** The collector reads the manifest in pages of 1,000 entries. */
    @Test
    void keepsAFileFromBeforeARestartThatIsRegisteredBehindManyOthers() throws Exception {
        for (int i = 0; i < 1_000; i++) {
            fixture.manifest.register(entry("0/" + i, CONTENT, 1));
        }
        FileEntry file = keepRestartAndRegister();

        store.collect();

        assertThat(disk.list(Names.KEPT)).containsExactly(Names.of(file));
    }

    @Test
    void keepsARegisteredFileFromBeforeARestartWhenItsLastUserReleasesIt() throws Exception {
        FileEntry file = keepRestartAndRegister();

        store.parts.collector().release(store.parts.kept().use(Names.of(file)));

        assertThat(isKept()).isTrue();
    }

    /** Leaves a kept file whose path the store does not know, and which only the manifest protects. */
    private FileEntry keepRestartAndRegister() throws StorageException {
        var _ = put(store, "a", CONTENT);
        disk = disk.kill();
        start();
        FileEntry file = entry("a", CONTENT, 5, SELF);
        fixture.manifest.register(file);
        fixture.manifest.round(9);
        return file;
    }

    @Test
    void keepsOnlyTheUnregisteredVersionThatAnUnfinishedChangeNeeds() throws Exception {
        FileEntry needed = entry("a", CONTENT, 1);
        fixture.awaited.add(needed);
        store.keep(List.of(
                StoreFixture.receive(store, needed, CONTENT),
                StoreFixture.receive(store, entry("a", bytes("other"), 2), bytes("other"))));

        store.collect();

        assertThat(disk.list(Names.KEPT)).containsExactly(Names.of(needed));
    }

    /** The delete has an index that the journal has seen before, but it is not replayed. */
    @Test
    void anUnpublishedFileThatIsDeletedAfterAnOlderManifestWasTrustedCanBeRestored() throws Exception {
        fixture.manifest.applyUpTo(50);
        fixture.pull(store, "b", CONTENT, 50);
        store = new StoreFixture().start(disk.kill());
        store.trust();
        FileEntry file = entry("a", CONTENT, 1);
        store.keep(List.of(StoreFixture.receive(store, file, CONTENT)));

        store.deregistered(List.of(file), List.of());

        assertThat(store.deleted("")).extracting(DeletedFile::entry).containsExactly(file);
    }
}
