package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static io.filereplication.store.StoreFixture.put;
import static io.filereplication.store.StoreFixture.receive;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;

import io.filereplication.FileEntry;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.StorageException.Kind;
import io.filereplication.disk.CountingDisk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.store.PromiseResult.Declined;
import io.filereplication.store.PromiseResult.Promised;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.PullStore.Result;
import io.filereplication.trash.TrashLimits;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests races, disk errors and restarts between receiving a file into {@code kept/} and publishing it. */
@Timeout(20)
final class ReceivedFileTest {
    private final StoreFixture fixture = new StoreFixture();
    private final MemoryDisk disk = new MemoryDisk();
    private final byte[] content = bytes(1_000, 1);
    private final FileEntry entry = entry("a", content, 1);

    private void keep(Store store, FileEntry file, byte[] bytes) throws StorageException {
        fixture.manifest.register(file);
        assertThat(store.keep(List.of(receive(store, file, bytes)))).containsExactly(Optional.empty());
    }

    /** A change of members counts such a file as a copy while it waits for the other files of its change. */
    @Test
    void aKeptFileSurvivesAPowerLossBeforeItsSwitch() throws Exception {
        keep(fixture.start(disk), entry, content);

        assertThat(disk.losePower().ownNames("kept")).containsExactly(MemoryDisk.nameOf(entry.path(), entry.sha256()));
    }

    @Test
    void aFileWhoseNameIsNotDurableMustBeKeptAgain() throws Exception {
        Store store = fixture.start(disk);
        fixture.manifest.register(entry);
        disk.failWhen(StorageException.Kind.FAILED, step -> step.startsWith("sync") && step.endsWith("/kept"));

        assertThat(store.keep(List.of(receive(store, entry, content))).get(0)).isPresent();
        assertThat(store.isPublishable(entry)).isFalse();
    }

    /**
     * A put finds a received file with the same content in {@code kept/}, just as another thread publishes that file.
     */
    @Test
    void aPutSucceedsWhileTheSameFileIsPublished() throws Exception {
        CountDownLatch journalSynced = new CountDownLatch(1);
        CountDownLatch mayRename = new CountDownLatch(1);
        Thread[] publisher = {null};
        Store store = fixture.start(new CountingDisk(disk) {
            @Override
            public void sync(String name) throws StorageException {
                super.sync(name);
                if (Thread.currentThread() == publisher[0] && name.contains("journal")) {
                    journalSynced.countDown();
                    try {
                        mayRename.await();
                    } catch (InterruptedException e) {
                        throw new AssertionError(e);
                    }
                }
            }
        });
        keep(store, entry, content);
        publisher[0] = new Thread(() -> store.publish(List.of(entry)));
        publisher[0].start();
        journalSynced.await();
        FutureTask<PendingFile> putting = new FutureTask<>(() -> put(store, "a", content));
        Thread putter = new Thread(putting);
        putter.start();
        while (!putting.isDone() && putter.getState() != Thread.State.WAITING) {
            Thread.onSpinWait();
        }
        mayRename.countDown();
        putting.get().close();
        publisher[0].join();
        assertThat(disk.bytes("a")).isEqualTo(content);
        assertThat(store.lookUp(entry)).as("the journal has the file's stamp").isEqualTo(PullStore.Presence.HERE);
    }

    /** The disk is full when the file is to be published, and still full at the next start. */
    @Test
    void theStoreOpensEvenIfAFullDiskPreventsFinishingAnInterruptedPublish() throws Exception {
        Store store = fixture.start(disk);
        keep(store, entry, content);
        disk.failWhen(Kind.NO_ROOM, step -> step.startsWith("rename"));
        store.publish(List.of(entry));
        MemoryDisk next = disk.kill();
        next.failWhen(Kind.NO_ROOM, step -> step.startsWith("rename") || step.startsWith("link"));
        Store restarted = fixture.start(next);
        next.failWhen(Kind.NO_ROOM, step -> false);
        assertThat(StoreFixture.publish(restarted, entry, content).result()).isEqualTo(Result.PUBLISHED);
        restarted.close();
    }

    /**
     * Returns the disk of an earlier build that crashed after writing the journal record, with the file still in
     * {@code partial/}.
     */
    private MemoryDisk unfinishedSwitchOfAnEarlierBuild() throws StorageException {
        Store store = fixture.start(disk);
        keep(store, entry, content);
        disk.failWhen(Kind.FAILED, step -> step.startsWith("rename"));
        store.publish(List.of(entry));
        MemoryDisk next = disk.kill();
        next.rename(Names.inKept(Names.of(entry)), Names.inPartial(Names.of(entry)));
        return next;
    }

    @Test
    void startupFinishesAnInterruptedPublishOfAnOlderBuild() throws Exception {
        MemoryDisk next = unfinishedSwitchOfAnEarlierBuild();

        assertThat(fixture.open(next).lookUp(entry)).isEqualTo(PullStore.Presence.HERE);
        assertThat(next.bytes("a")).isEqualTo(content);
        assertThat(next.list(Names.PARTIAL)).isEmpty();
    }

    @Test
    void theStoreOpensEvenIfAFullDiskPreventsFinishingAnOlderBuildsPublish() throws Exception {
        MemoryDisk next = unfinishedSwitchOfAnEarlierBuild();
        next.failWhen(Kind.NO_ROOM, step -> step.startsWith("rename"));
        Store restarted = fixture.start(next);
        next.failWhen(Kind.NO_ROOM, step -> false);

        assertThat(restarted.lookUp(entry)).isEqualTo(PullStore.Presence.ABSENT);
        assertThat(restarted.received(entry)).isEqualTo(content.length);
        assertThat(StoreFixture.publish(restarted, entry, content).result()).isEqualTo(Result.PUBLISHED);
    }

    /** A put stores a good copy just after a pull has opened the corrupt kept file, or has found it missing. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aGoodCopyThatReplacesACorruptFileDuringVerificationIsNotDeleted(boolean isGone) throws Exception {
        String name = Names.inKept(Names.of(entry));
        keep(fixture.start(disk), entry, content);
        MemoryDisk next = disk.kill();
        AtomicReference<Store> putsOnce = new AtomicReference<>();
        Store store = fixture.start(new CountingDisk(next) {
            @Override
            public Reader read(String opened) throws StorageException {
                Reader in = super.read(opened);
                if (opened.equals(name) && putsOnce.get() != null) {
                    put(putsOnce.getAndSet(null), "a", content).close();
                }
                return in;
            }
        });
        if (isGone) {
            next.delete(name);
        } else {
            next.rot(name, 0);
        }
        putsOnce.set(store);

        try (PartialFile file = store.receive(entry)) {
            assertThat(next.bytes(name)).isEqualTo(content);
            assertThat(file.digests()).isEqualTo(StoreFixture.digests(content));
        }
    }

    /** After a restart, a pull hashes a kept file while the application repeats its put. */
    @Test
    void aKeptFileIsStillServedIfAPutReplacesItWhileItIsBeingHashed() throws Exception {
        String name = Names.inKept(Names.of(entry));
        keep(fixture.start(disk), entry, content);
        AtomicReference<Store> putsOnce = new AtomicReference<>();
        Store store = fixture.start(new CountingDisk(disk.kill()) {
            @Override
            public Reader read(String opened) throws StorageException {
                Reader in = super.read(opened);
                if (opened.equals(name) && putsOnce.get() != null) {
                    put(putsOnce.getAndSet(null), "a", content).close();
                }
                return in;
            }
        });
        putsOnce.set(store);

        store.receive(entry).close();

        assertThat(StoreFixture.served(store, entry)).isEqualTo(content);
    }

    /** The file is deleted and the round ends just after a hold request has found the published file. */
    @Test
    void aFileThatIsDeletedDuringAHoldRequestIsNotPromised() throws Exception {
        AtomicReference<Store> removesOnce = new AtomicReference<>();
        Store store = fixture.start(new CountingDisk(disk) {
            @Override
            public @Nullable Seen stat(String name) throws StorageException {
                Seen seen = super.stat(name);
                Store removing = removesOnce.getAndSet(null);
                if (removing != null) {
                    fixture.manifest.delete(entry.path(), 2);
                    assertThatNoException().isThrownBy(() -> removing.remove(List.of(entry.path())));
                    fixture.manifest.round(8);
                }
                return seen;
            }
        });
        fixture.manifest.round(7);
        fixture.pull(store, "a", content, 1);
        removesOnce.set(store);

        List<PromiseResult> results = store.promise(List.of(entry), Evidence.REGISTERED_OR_PROMISED);
        fixture.now = fixture.now.plus(TrashLimits.DEFAULT.time().multipliedBy(2));
        store.collect();

        assertThat(disk.list(Names.KEPT)).isEmpty();
        assertThat(results).containsExactly(Declined.NO_VERIFIED_COPY);
    }

    /** The disk reports an error although it has renamed the file. */
    @Test
    void aPromisedFileIsPublishedAfterARenameThatOnlySeemedToFail() throws Exception {
        boolean[] fails = {false};
        Store store = fixture.start(new CountingDisk(disk) {
            @Override
            public void rename(String name, String other) throws StorageException {
                super.rename(name, other);
                if (fails[0]) {
                    throw new StorageException("Injected failure after the rename");
                }
            }
        });
        fails[0] = true;
        keep(store, entry, content);
        assertThat(store.promise(List.of(entry), Evidence.REGISTERED_OR_PROMISED))
                .containsExactly(new Promised(fixture.manifest.round()));
        fails[0] = false;
        assertThat(store.change(List.of(entry), List.of(), () -> true).files())
                .extracting(PullStore.Outcome::result)
                .containsExactly(Result.PUBLISHED);
    }

    /**
     * The file vanished from the disk and was fetched again as a repair, but a newer version is published before the
     * repair completes.
     */
    @Test
    void aReceivedFileThatIsReplacedBeforeItIsPublishedCanBeRestoredAfterARestart() throws Exception {
        Store store = fixture.start(disk);
        fixture.manifest.register(entry);
        StoreFixture.publish(store, entry, content);
        disk.remove(entry.path());
        keep(store, entry, content);
        fixture.pull(
                store,
                entry.path().value(),
                StoreFixture.bytes("newer"),
                entry.contentLsn().index() + 1);
        store.collect();
        store.close();

        Store next = fixture.start(disk.kill());
        assertThat(next.deleted(""))
                .singleElement()
                .satisfies(file -> assertThat(file.entry().sha256()).isEqualTo(entry.sha256()));
    }

    /** Operators may delete kept files to free space. The change then needs a new copy. */
    @Test
    void aReceivedFileThatAnOperatorDeletesMustBeReceivedAgainBeforeItIsPublished() throws Exception {
        Store store = fixture.start(disk);
        keep(store, entry, content);
        assertThat(disk.delete(Names.inKept(Names.of(entry)))).isTrue();
        assertThat(store.change(List.of(entry), List.of(), () -> true).files())
                .extracting(PullStore.Outcome::result)
                .containsExactly(Result.FAILED);
        assertThat(store.isKept(entry)).isFalse();
        assertThat(StoreFixture.publish(store, entry, content).result()).isEqualTo(Result.PUBLISHED);
        assertThat(disk.bytes("a")).isEqualTo(content);
    }

    /** The file was deleted from the manifest before it was published, and an operator has deleted the bytes, too. */
    @Test
    void garbageCollectionContinuesIfAnOperatorHasDeletedAReceivedFile() throws Exception {
        Store store = fixture.start(disk);
        keep(store, entry, content);
        FileEntry unwanted = entry("b", content, 2);
        assertThat(store.keep(List.of(receive(store, unwanted, content)))).containsExactly(Optional.empty());
        assertThat(disk.delete(Names.inKept(Names.of(entry)))).isTrue();
        fixture.manifest.delete(entry.path(), 3);
        store.deregistered(List.of(entry), List.of());
        store.collect();
        assertThat(store.isKept(unwanted)).isFalse();
    }

    /** A large file that waits for other files of its change is hashed after a restart, but not written again. */
    @Test
    void aReceivedButUnpublishedLargeFileIsNotWrittenAgainAfterARestart() throws Exception {
        byte[] large = bytes(3 * PrefixDigests.CHUNK_BYTES, 1);
        FileEntry waiting = entry("large", large, 1);
        Store store = fixture.start(disk);
        keep(store, waiting, large);
        store.close();
        MemoryDisk next = disk.kill();
        PartialFile file = fixture.start(next).receive(waiting);
        ByteBuffer buffer = ByteBuffer.allocate(256 << 10);
        for (long at = 0; file.digests() == null && at < file.length(); at += buffer.position()) {
            assertThat(file.read(buffer.clear(), at)).isPositive();
        }
        file.close();
        assertThat(next.steps()).noneMatch(step -> step.startsWith("write " + Names.PARTIAL));
    }
}
