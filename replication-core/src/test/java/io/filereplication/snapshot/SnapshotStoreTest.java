package io.filereplication.snapshot;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.digests;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.OpenFile;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.StorageException;
import io.filereplication.StorageException.Kind;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.disk.Trees;
import io.filereplication.log.NodeLog;
import io.filereplication.snapshot.SnapshotStore.OwnFile;
import io.filereplication.store.FileSource;
import io.filereplication.testing.Modes;
import io.filereplication.time.ManualScheduler;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Snapshots of this node's state machine and of others, on a disk in memory. */
final class SnapshotStoreTest {
    private static final Path ROOT = Path.of("/group");
    private static final NodeId PEER = NodeId.of("peer");
    private static final int MIB = 1 << 20;

    private final ManualScheduler scheduler = new ManualScheduler();
    private MemoryDisk disk = new MemoryDisk();
    private SnapshotStore store = open(disk);

    SnapshotStoreTest() throws StorageException {}

    private SnapshotStore open(Disk on) throws StorageException {
        on.makeDirectory("sm");
        NodeLog log = NodeLog.of(NodeId.of("self"), GroupId.of("11111111-2222-3333-4444-555555555555"), scheduler);
        return new SnapshotStore(on, ROOT, ROOT, scheduler, () -> Instant.parse("2026-11-22T10:00:00Z"), log);
    }

    private void restart(MemoryDisk left) throws StorageException {
        disk = left;
        store = open(disk);
    }

    private static SnapshotId id(long index) {
        return new SnapshotId(1, index);
    }

    private OwnFile own(String name, byte[] content) {
        disk.place(FilePath.of("sm/" + name), content);
        return new OwnFile(name, ROOT.resolve("sm").resolve(name), null);
    }

    private List<SnapshotId> offered() {
        List<SnapshotId> ids =
                store.offered(PEER, null).stream().map(SnapshotOffer::id).toList();
        scheduler.runAll();
        return ids;
    }

    private static FileEntry entry(byte[] content) {
        return new SnapshotFile("label", digests(content).whole(), content.length, null).entry();
    }

    private byte[] served(FileEntry wanted) throws StorageException {
        if (store.open(wanted.path(), wanted.sha256(), wanted.sizeBytes())
                instanceof FileSource.Opening.Opened opened) {
            try (OpenFile file = opened.file()) {
                ByteBuffer all = ByteBuffer.allocate((int) file.sizeBytes());
                while (all.hasRemaining() && file.read(all, all.position()) >= 0) {}
                return all.array();
            }
        }
        return new byte[0];
    }

    private boolean isServed(byte[] content) throws StorageException {
        return Arrays.equals(served(entry(content)), content);
    }

    private void receive(byte[] content) throws StorageException {
        PartialFile file = store.receive(entry(content));
        file.append(ByteBuffer.wrap(content));
        store.finish(file, digests(content));
    }

    @Test
    void aSnapshotIsAddedAfterAnotherProgramHasDeletedTheEmptyDirectories(@TempDir Path root) throws Exception {
        Path file = Files.writeString(root.resolve("state"), "x");
        NodeLog log = NodeLog.of(PEER, null, scheduler);
        try (SnapshotStore real = SnapshotStore.open(root, scheduler, () -> Instant.EPOCH, log)) {
            for (String name : SnapshotStore.NAMES) {
                Files.deleteIfExists(root.resolve(name));
            }

            real.add(id(10), List.of(new OwnFile("state", file, null)));

            assertThat(real.offered(PEER, null)).hasSize(1);
        }
    }

    @Test
    void theFilesOfASnapshotKeepTheirModes(@TempDir Path root) throws Exception {
        Path own = Files.writeString(root.resolve("state"), "x");
        String usual = Modes.of(own);
        try (SnapshotStore real =
                SnapshotStore.open(root, scheduler, () -> Instant.EPOCH, NodeLog.of(PEER, null, scheduler))) {
            real.add(id(10), List.of(new OwnFile("state", own, null)));
            byte[] content = bytes("received");
            PartialFile file = real.receive(entry(content));
            file.append(ByteBuffer.wrap(content));
            real.finish(file, digests(content));
        }

        Trees.walk(root, file -> assertThat(Modes.of(file)).as("%s", file).isEqualTo(usual), directory -> {});
    }

    @Test
    void aSnapshotStaysAvailableWhenTheStateMachineDeletesItsFiles() throws Exception {
        byte[] large = bytes(3 * MIB + 5, 1);
        store.add(id(10), List.of(own("db/1.sst", large), own("current", bytes("x"))));
        disk.remove(FilePath.of("sm/db/1.sst"));

        assertThat(offered()).containsExactly(id(10));
        assertThat(isServed(large)).isTrue();
        SnapshotOffer offer = store.offered(PEER, null).get(0);
        assertThat(offer.totalBytes()).isEqualTo(large.length + 1L);
        byte[] list = served(new SnapshotFile("l", offer.list(), offer.listBytes(), null).entry());
        assertThat(SnapshotList.parse(list).files())
                .extracting(SnapshotFile::name)
                .containsExactly("current", "db/1.sst");
        disk.assertNothingOpen();
    }

    /** After a power loss, such a file could have its size and time, but not its bytes. */
    @Test
    void aFileThatTheStateMachineHasNotSyncedIsDurableBeforeItIsOffered() throws Exception {
        byte[] content = bytes(100, 1);
        changeInPlace("sm/f", content);
        store.add(id(1), List.of(new OwnFile("f", ROOT.resolve("sm/f"), null)));
        restart(disk.losePower());
        assertThat(offered()).containsExactly(id(1));
        assertThat(isServed(content)).isTrue();
    }

    @Test
    void onlyNewFilesAreHashedAlsoAfterARestart() throws Exception {
        OwnFile same = own("1.sst", bytes(100, 1));
        store.add(id(10), List.of(same));
        restart(disk.kill());
        disk.failReads(name -> name.startsWith(".filereplication/files"));
        store.add(id(20), List.of(same, own("2.sst", bytes(100, 2))));

        assertThat(offered()).containsExactly(id(20), id(10));
        assertThat(disk.steps().stream().filter(step -> step.startsWith("link")))
                .hasSize(1);
    }

    @Test
    void theNewestTwoSnapshotsStayAndTheOthersLeaveNoFile() throws Exception {
        byte[] shared = bytes(2 * MIB, 1);
        OwnFile sharedFile = own("shared", shared);
        for (int i = 1; i <= 4; i++) {
            store.add(id(i), List.of(sharedFile, own("own" + i, bytes(2 * MIB, 10 + i))));
        }

        assertThat(offered()).containsExactly(id(4), id(3));
        assertThat(disk.ownNames("files")).hasSize(3);
        assertThat(disk.ownNames("digests")).hasSize(3);
        assertThat(disk.ownNames("lists")).hasSize(2);
        assertThat(disk.ownNames("partial")).isEmpty();
    }

    @Test
    void anOlderSnapshotIsNotHashedIfTwoNewerOnesAreThere() throws Exception {
        store.add(id(3), List.of(own("3", bytes("3"))));
        store.add(id(4), List.of(own("4", bytes("4"))));
        int steps = disk.steps().size();
        store.add(id(2), List.of(own("2", bytes("2"))));

        assertThat(disk.steps()).hasSize(steps);
    }

    @Test
    void aMemberThatFetchesASnapshotKeepsItFor30Seconds() throws Exception {
        for (int i = 1; i <= 2; i++) {
            store.add(id(i), List.of(own("own" + i, bytes("" + i))));
        }
        assertThat(store.leastNeeded()).isEqualTo(Long.MAX_VALUE);
        store.offered(PEER, id(1));
        for (int i = 3; i <= 4; i++) {
            store.add(id(i), List.of(own("own" + i, bytes("" + i))));
        }
        assertThat(offered()).containsExactly(id(4), id(3), id(1));
        assertThat(store.leastNeeded()).isEqualTo(1);

        scheduler.advance(Duration.ofSeconds(29));
        store.offered(PEER, id(1));
        scheduler.advance(Duration.ofSeconds(29));
        assertThat(offered()).contains(id(1));

        scheduler.advance(Duration.ofSeconds(60));
        assertThat(offered()).containsExactly(id(4), id(3));
        assertThat(store.leastNeeded()).isEqualTo(Long.MAX_VALUE);
        assertThat(disk.ownNames("files")).hasSize(2);
    }

    @Test
    void aMemberCanKeepTheLogAfterAnEntryThatIsNoSnapshot() {
        store.offered(PEER, id(77));
        store.offered(NodeId.of("other"), id(99));
        assertThat(store.leastNeeded()).isEqualTo(77);
        store.offered(PEER, id(120));
        assertThat(store.leastNeeded()).isEqualTo(99);
    }

    /** Other members could not load it. */
    @Test
    void aFileWhoseMd5DiffersFromTheStateMachinesIsNotOffered() throws Exception {
        OwnFile file = own("snapshot.1_10", bytes("abc"));
        OwnFile damaged = new OwnFile(file.name(), file.path(), "0".repeat(32));
        assertThatThrownBy(() -> store.add(id(10), List.of(damaged)))
                .isInstanceOf(StorageException.class)
                .hasMessageContaining("its MD5 is 900150983cd24fb0d6963f7d28e17f72");
        assertThat(offered()).isEmpty();

        store.add(id(10), List.of(new OwnFile(file.name(), file.path(), "900150983cd24fb0d6963f7d28e17f72")));

        assertThat(offered()).containsExactly(id(10));
    }

    private OwnFile abcWithMd5(String name) {
        return new OwnFile(name, own(name, bytes("abc")).path(), "900150983cd24fb0d6963f7d28e17f72");
    }

    @Test
    void theMd5OfAnUnchangedFileIsCheckedOnce() throws Exception {
        OwnFile same = abcWithMd5("1.sst");
        store.add(id(10), List.of(same));
        disk.failReads(name -> name.startsWith(".filereplication/files"));

        store.add(id(20), List.of(same));

        assertThat(offered()).containsExactly(id(20), id(10));
    }

    @Test
    void aKnownFileIsNotCalledDamagedBecauseANewOneIsEqual() throws Exception {
        OwnFile known = abcWithMd5("1.sst");
        store.add(id(10), List.of(known));
        restart(disk.kill());

        store.add(id(20), List.of(abcWithMd5("2.sst"), known));

        assertThat(offered()).containsExactly(id(20), id(10));
    }

    @Test
    void aFileThatVanishedIsReportedAndNothingChanges() throws Exception {
        OwnFile gone = own("gone", bytes("gone"));
        OwnFile here = own("here", bytes("here"));
        disk.remove(FilePath.of("sm/gone"));

        assertThatThrownBy(() -> store.add(id(1), List.of(here, gone)))
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(Kind.CHANGED))
                .hasMessageContaining("gone already");
        assertThat(offered()).isEmpty();
        assertThat(disk.ownNames("files")).isEmpty();
        assertThat(disk.ownNames("partial")).isEmpty();
    }

    @Test
    void aFileThatWasChangedInPlaceIsNeitherOfferedNorSent() throws Exception {
        byte[] content = bytes("before");
        store.add(id(1), List.of(own("f", content)));
        store.add(id(2), List.of(own("g", bytes("other"))));
        changeInPlace("sm/f", bytes("after!"));

        assertThat(isServed(content)).isFalse();
        assertThat(offered()).containsExactly(id(2));
    }

    @Test
    void aChangeInPlaceIsFoundWhenAMemberAsks() throws Exception {
        store.add(id(1), List.of(own("f", bytes("before"))));
        changeInPlace("sm/f", bytes("after!"));
        var _ = store.offered(PEER, id(0)); // the member needs any snapshot after this entry
        scheduler.runAll();

        assertThat(offered()).isEmpty();
        store.add(id(2), List.of(new OwnFile("f", ROOT.resolve("sm/f"), null)));
        assertThat(isServed(bytes("after!"))).isTrue();
    }

    @Test
    void equalFilesOfAReceivedSnapshotAreIndependent() throws Exception {
        byte[] content = bytes("equal");
        begin(id(5), files(content, content));
        receive(content);
        store.complete(id(5), files(content, content), target());

        changeInPlace("new/d/f0", bytes("other"));

        assertThat(disk.bytes("new/d/f1")).isEqualTo(content);
    }

    @Test
    void aStateMachineThatHasMovedInstalledFilesCannotWriteIntoTheNextSnapshot() throws Exception {
        byte[] content = bytes("journal");
        begin(id(5), files(content));
        receive(content);
        store.complete(id(5), files(content), target());
        disk.rename("new/d/f0", "live");
        store.add(id(5), List.of(own("d/f0", content)));
        begin(id(9), files(content));
        store.complete(id(9), files(content), target());

        changeInPlace("live", bytes("flushed"));

        assertThat(disk.bytes("new/d/f0")).isEqualTo(content);
        assertThat(offered()).containsExactly(id(9), id(5));
    }

    @Test
    void aDamagedSnapshotIsNotRepairedWithOtherContent() throws Exception {
        OwnFile file = own("f", bytes("before"));
        store.add(id(1), List.of(file));
        changeInPlace("sm/f", bytes("after!"));
        assertThat(isServed(bytes("before"))).isFalse();
        assertThat(store.isDamaged(id(1))).isTrue();

        assertThatThrownBy(() -> store.add(id(1), List.of(file))).hasMessageContaining("has changed its files");
        assertThat(offered()).isEmpty();
    }

    private void changeInPlace(String name, byte[] content) throws StorageException {
        try (Disk.Writer out = disk.write(name)) {
            out.write(ByteBuffer.wrap(content), 0);
        }
    }

    @Test
    void aReportedFileIsHashedAndDeletedIfItIsBad() throws Exception {
        byte[] content = bytes(100, 1);
        FileEntry good = entry(bytes("good"));
        store.add(id(1), List.of(own("f", bytes("good"))));
        store.add(id(2), List.of(own("f", bytes("good")), own("g", content)));
        disk.rot("sm/g", 7);

        store.doubt(good.path(), good.sha256());
        assertThat(store.offered(PEER, id(9))).isEmpty();
        assertThat(store.has(good)).isFalse();
        begin(id(5), files(bytes("deletes old files")));
        scheduler.runAll();
        assertThat(offered()).containsExactly(id(2), id(1));

        store.doubt(FilePath.of("label"), entry(content).sha256());
        scheduler.runAll();
        assertThat(offered()).containsExactly(id(1));
        assertThat(store.has(entry(content))).isFalse();
    }

    @Test
    void filesAreCopiedIfThereAreNoHardLinks() throws Exception {
        disk.refuseLinks();
        byte[] content = bytes(2 * MIB, 1);
        OwnFile file = own("f", content);
        store.add(id(1), List.of(file));
        disk.remove(FilePath.of("sm/f"));

        assertThat(isServed(content)).isTrue();
        store.complete(
                id(3), List.of(new SnapshotFile("d/f", digests(content).whole(), content.length, null)), target());
        assertThat(digests(disk.bytes("new/d/f"))).isEqualTo(digests(content));
    }

    @Test
    void aCopiedFileIsNotCopiedAgain() throws Exception {
        disk.refuseLinks();
        OwnFile file = own("f", bytes(100, 1));
        store.add(id(1), List.of(file));
        disk.failWhen(
                Kind.FAILED, step -> step.startsWith("write .filereplication/partial/own-") && step.endsWith(" 100"));
        store.add(id(2), List.of(file));
        assertThat(offered()).hasSize(2);
    }

    private static Path target() {
        return ROOT.resolve("new");
    }

    // Snapshots of other members.

    private static List<SnapshotFile> files(byte[]... contents) {
        List<SnapshotFile> files = new ArrayList<>();
        for (int i = 0; i < contents.length; i++) {
            files.add(new SnapshotFile("d/f" + i, digests(contents[i]).whole(), contents[i].length, null));
        }
        return files;
    }

    private List<SnapshotFile> begin(SnapshotId id, List<SnapshotFile> files) throws StorageException {
        return store.begin(id, list(id, files));
    }

    /** Receives the list of a snapshot. */
    private FileEntry list(SnapshotId id, List<SnapshotFile> files) throws StorageException {
        byte[] list = SnapshotList.of(id, files).toBytes();
        if (!store.has(entry(list))) {
            receive(list);
        }
        return entry(list);
    }

    @Test
    void aWithdrawnSnapshotIsOfferedAgainWithoutANewHash() throws Exception {
        store.add(id(10), List.of(own("old", bytes("old"))));
        OwnFile newest = own("new", bytes("new"));
        store.add(id(20), List.of(newest));
        List<SnapshotOffer> before = store.offered(PEER, null);
        scheduler.runAll();
        restart(disk.kill());

        store.withdrawAll();

        assertThat(offered()).isEmpty();
        disk.failReads(name -> true);
        store.add(id(20), List.of(newest));
        assertThat(store.offered(PEER, null)).containsExactly(before.get(0));
        assertThat(disk.ownNames("files")).hasSize(1);
    }

    @ParameterizedTest(name = "complete: {0}")
    @ValueSource(booleans = {false, true})
    void aDownloadSurvivesTheWithdrawalAndTheOfferOfAnOlderOwnSnapshot(boolean isComplete) throws Exception {
        OwnFile old = own("old", bytes("old"));
        store.add(id(10), List.of(old));
        List<SnapshotFile> all = begin(id(20), files(bytes("first"), bytes("second")));
        receive(bytes("first"));
        if (isComplete) {
            receive(bytes("second"));
            store.complete(id(20), all, target());
        }
        restart(disk.kill());

        store.withdrawAll();
        store.add(id(10), List.of(old));

        assertThat(offered()).containsExactly(id(10));
        assertThat(store.missingBytes(list(id(20), all))).isEqualTo(isComplete ? 0 : "second".length());
    }

    @Test
    void aReceivedSnapshotIsDurableAndOffered() throws Exception {
        byte[] here = bytes(100, 1);
        byte[] missing = bytes(2 * MIB + 7, 2);
        store.add(id(1), List.of(own("f", here)));
        SnapshotFile withMd5 =
                new SnapshotFile("x", digests(here).whole(), here.length, "0123456789abcdef0123456789abcdef");
        List<SnapshotFile> files = new ArrayList<>(files(here, missing));
        files.add(withMd5);
        files.add(new SnapshotFile("y", withMd5.sha256(), here.length, withMd5.md5()));
        files.add(new SnapshotFile("y.md5/z", withMd5.sha256(), here.length, null));
        disk.place(FilePath.of("new/old"), bytes("an earlier download"));

        assertThat(begin(id(5), files)).containsExactlyElementsOf(files);
        assertThat(store.has(entry(here))).isTrue();
        assertThat(store.has(entry(missing))).isFalse();
        receive(missing);
        store.complete(id(5), files, target());
        restart(disk.losePower());

        assertThat(disk.bytes("new/d/f0")).isEqualTo(here);
        assertThat(digests(disk.bytes("new/d/f1"))).isEqualTo(digests(missing));
        assertThat(disk.bytes("new/x.md5")).isEqualTo(bytes("0123456789abcdef0123456789abcdef *x\n"));
        assertThat(disk.bytes("new/y.md5/z")).isEqualTo(here);
        assertThat(disk.bytes("new/old")).isNull();
        assertThat(offered()).containsExactly(id(5), id(1));
        disk.assertNothingOpen();
    }

    @Test
    void anInterruptedDownloadContinuesAfterAPowerLoss() throws Exception {
        byte[] whole = bytes(2 * MIB, 1);
        byte[] half = bytes(2 * MIB, 2);
        begin(id(5), files(whole, half));
        receive(whole);
        try (PartialFile file = store.receive(entry(half))) {
            file.append(ByteBuffer.wrap(half, 0, MIB));
        }
        restart(disk.kill());

        assertThat(store.has(entry(whole))).isTrue();
        try (PartialFile file = store.receive(entry(half))) {
            assertThat(file.length()).isEqualTo(MIB);
        }
        assertThat(offered()).isEmpty();
    }

    @Test
    void anotherSnapshotKeepsTheSharedFilesOfTheUnfinishedOne() throws Exception {
        byte[] shared = bytes(100, 1);
        byte[] other = bytes(100, 2);
        byte[] half = bytes(2 * MIB, 3);
        begin(id(5), files(shared, other, half));
        receive(shared);
        receive(other);
        try (PartialFile file = store.receive(entry(half))) {
            file.append(ByteBuffer.wrap(half, 0, MIB));
        }
        begin(id(6), files(shared));

        assertThat(store.has(entry(shared))).isTrue();
        assertThat(store.has(entry(other))).isFalse();
        assertThat(disk.ownNames("partial")).isEmpty();
        assertThat(disk.ownNames("lists")).hasSize(1);

        store.abandon(target());
        assertThat(disk.ownNames("files")).isEmpty();
        assertThat(disk.ownNames("lists")).isEmpty();
    }

    @Test
    void aFileThatVanishesDuringADownloadIsReceivedAgain() throws Exception {
        byte[] content = bytes(100, 1);
        begin(id(5), files(content));
        receive(content);
        for (String name : disk.list(ContentFiles.DIRECTORY)) {
            disk.delete(ContentFiles.DIRECTORY + "/" + name);
        }

        assertThatThrownBy(() -> store.complete(id(5), files(content), target()))
                .isInstanceOf(StorageException.class);
        assertThat(store.has(entry(content))).isFalse();

        begin(id(5), files(content));
        receive(content);
        store.complete(id(5), files(content), target());
        assertThat(disk.bytes("new/d/f0")).isEqualTo(content);
        assertThat(offered()).containsExactly(id(5));
    }

    @Test
    void aSnapshotThatDoesNotFitIsRefusedBeforeTheFirstByte() throws Exception {
        restart(new MemoryDisk(20 * MIB));
        byte[] large = bytes(15 * MIB, 1);
        byte[] larger = bytes(10 * MIB, 2);
        byte[] list = SnapshotList.of(id(5), files(large, larger)).toBytes();
        receive(list);

        assertThatThrownBy(() -> store.begin(id(5), entry(list)))
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(Kind.NO_ROOM))
                .hasMessageContaining("No room for " + 25 * MIB + " bytes");
        assertThat(disk.ownNames("partial")).isEmpty();

        begin(id(6), files(large));
        receive(large);
        store.complete(id(6), files(large), target());
        assertThat(offered()).containsExactly(id(6));
    }

    @Test
    void theOlderOfTwoOwnSnapshotsMakesRoom() throws Exception {
        restart(new MemoryDisk(20 * MIB));
        store.add(id(1), List.of(own("a", bytes(8 * MIB, 1))));
        store.add(id(2), List.of(own("b", bytes(1 * MIB, 2))));
        disk.remove(FilePath.of("sm/a"));

        begin(id(5), files(bytes(15 * MIB, 3)));
        assertThat(offered()).containsExactly(id(2));
    }

    @Test
    void aFileIsReceivedByOneAtATime() throws Exception {
        byte[] content = bytes(100, 1);
        PartialFile first = store.receive(entry(content));
        assertThatThrownBy(() -> store.receive(entry(content)))
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(Kind.BUSY));
        first.close();
        store.receive(entry(content)).close();
        assertThat(disk.ownNames("partial")).isEmpty();
    }

    @Test
    void alreadyKnownContentNeedsNoBytes() throws Exception {
        byte[] content = bytes(2 * MIB, 1);
        store.add(id(1), List.of(own("f", content)));
        assertThat(store.has(entry(content))).isTrue();
        assertThat(isServed(content)).isTrue();
    }

    /** The first 32 MiB are synced while the rest arrives. The operating system reports each failure only once. */
    @Test
    void aFileWhoseEarlyFsyncFailedIsDeleted() throws Exception {
        byte[] content = new byte[33 * MIB];
        FileEntry entry = entry(content);
        PartialFile file = store.receive(entry);
        file.append(ByteBuffer.wrap(content, 0, 32 * MIB));
        disk.failWhen(Kind.FAILED, step -> step.startsWith("sync"));
        scheduler.runAll();
        disk.failWhen(Kind.FAILED, step -> false);

        assertThatThrownBy(() -> file.append(ByteBuffer.wrap(content, 32 * MIB, MIB)))
                .isInstanceOf(StorageException.class);
        file.close();
        assertThat(disk.ownNames("partial")).isEmpty();
        receive(content);
        assertThat(store.has(entry)).isTrue();
    }

    /**
     * An fsync failed, and the process ended before anybody heard of that. The bytes can be read, but the disk lacks
     * them.
     */
    @Test
    void theBytesOfAnEarlierProcessAreWrittenAgain() throws Exception {
        byte[] content = bytes(2 * MIB, 1);
        begin(id(5), files(content));
        PartialFile lost = store.receive(entry(content));
        lost.append(ByteBuffer.wrap(content));
        disk.failSync(Names.inPartial(entry(content).sha256().hex()));
        restart(disk.kill());

        PartialFile file = store.receive(entry(content));
        ByteBuffer all = ByteBuffer.allocate(content.length);
        while (file.read(all, all.position()) > 0) {}
        store.finish(file, digests(content));
        store.complete(id(5), files(content), target());
        restart(disk.losePower());
        assertThat(isServed(content)).isTrue();
    }

    @Test
    void aListOfAnotherSnapshotIsRefused() throws Exception {
        byte[] list = SnapshotList.of(id(5), files(bytes("x"))).toBytes();
        receive(list);
        assertThatThrownBy(() -> store.begin(id(6), entry(list))).hasMessageContaining("that of snapshot 1_5");
    }
}
