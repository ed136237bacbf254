package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.served;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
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
import io.filereplication.store.FileSource.Opening;
import io.filereplication.store.LocalFiles.Emptied;
import io.filereplication.store.LocalFiles.TrashStatus;
import io.filereplication.store.PromiseResult.Promised;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.trash.TrashLimits;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests which files enter the trash, and when they are removed from it. */
final class TrashTest {
    private static final byte[] SMALL = bytes(100, 1);
    private static final int MIB = 1 << 20;

    private final StoreFixture fixture = new StoreFixture();
    private MemoryDisk disk = new MemoryDisk();
    private Store store;
    private long index;

    @BeforeEach
    void start() throws StorageException {
        fixture.manifest.round(Math.max(2, fixture.manifest.round()));
        store = fixture.start(disk);
    }

    private void startWith(Duration time, long bytes) throws StorageException {
        fixture.limits = new TrashLimits(time, OptionalLong.of(bytes));
        restart();
    }

    private void restart() throws StorageException {
        disk = disk.kill();
        fixture.scheduler.dropTimers();
        start();
    }

    private FileEntry entry(String path, byte[] content, Instant createdAt) {
        Lsn lsn = new Lsn(++index, 0);
        return new FileEntry(
                FilePath.of(path),
                StoreFixture.digests(content).whole(),
                content.length,
                StoreFixture.OTHER,
                createdAt,
                Attributes.NONE,
                lsn,
                lsn);
    }

    private FileEntry put(String path, byte[] content) throws StorageException {
        fixture.now = fixture.now.plusSeconds(1);
        FileEntry entry = entry(path, content, fixture.now);
        change(List.of(entry), content);
        return entry;
    }

    /** Applies the puts and deletes in one switch. All new files have the given content. */
    private void change(List<FileEntry> puts, byte[] content, FileEntry... deletes) throws StorageException {
        List<FilePath> removed = new ArrayList<>();
        Stream<FileEntry> overwritten =
                puts.stream().map(put -> fixture.manifest.get(put.path())).filter(Objects::nonNull);
        List<FileEntry> old = Stream.concat(Stream.of(deletes), overwritten).toList();
        for (FileEntry entry : deletes) {
            fixture.manifest.delete(entry.path(), index);
            removed.add(entry.path());
        }
        puts.forEach(fixture.manifest::register);
        store.deregistered(old, puts);
        for (FileEntry entry : puts) {
            store.keep(List.of(StoreFixture.receive(store, entry, content)));
        }
        assertThat(store.change(puts, removed, () -> true).files())
                .allMatch(file -> file.result() == PullStore.Result.PUBLISHED);
    }

    private FileEntry putAndDelete(String path, byte[] content) throws StorageException {
        FileEntry entry = put(path, content);
        change(List.of(), content, entry);
        return entry;
    }

    /** Runs the collection that the store has planned. */
    private void runCollection() {
        fixture.scheduler.fireTimers();
    }

    private List<String> listed() {
        return store.deleted("").map(file -> file.entry().path().value()).toList();
    }

    private List<String> onDisk() {
        return disk.ownNames("trash").stream()
                .filter(name -> name.contains("-"))
                .toList();
    }

    /** The runbook allows this on a full disk. The deletion may be interrupted after any of the four names. */
    @ParameterizedTest
    @ValueSource(strings = {"list", "file", "list file directory", "list file directory trash"})
    void deletingTheTrashOfAStoppedNodeLosesNoOtherFile(String deleted) throws Exception {
        FileEntry old = putAndDelete("old", SMALL);
        runCollection();
        FileEntry published = put("published", SMALL);
        putAndDelete("waiting", SMALL);
        FileEntry promised = entry("promised", SMALL, fixture.now);
        store.keep(List.of(StoreFixture.receive(store, promised, SMALL)));
        assertThat(store.promise(List.of(promised), PullStore.Evidence.VERIFIED_FOR_PUT))
                .allMatch(PromiseResult::isPromised);
        store.close();
        disk = disk.kill();

        String directory = Names.TRASH + "/1";
        for (String name : deleted.split(" ", -1)) {
            String place = switch (name) {
                case "list" -> directory + "/list";
                case "file" -> directory + "/" + Names.of(old);
                case "directory" -> directory;
                default -> Names.TRASH;
            };
            assertThat(disk.delete(place)).as(place).isTrue();
        }
        restart();

        assertThat(StoreFixture.served(store, published)).isEqualTo(SMALL);
        assertThat(disk.bytes(Names.inKept(Names.of(promised)))).isEqualTo(SMALL);
        assertThat(listed()).containsExactly("waiting");
        FileEntry later = putAndDelete("later", SMALL);
        runCollection();
        assertThat(store.parts.trash().has(later)).isTrue();
    }

    @Test
    void afterARestartAFailedPutIsNotMistakenForAnIdenticalFileInTheTrash() throws Exception {
        putAndDelete("a", SMALL);
        runCollection();
        List<String> before = onDisk();
        store.keep(List.of(StoreFixture.receive(store, entry("a", SMALL, fixture.now), SMALL)));

        restart();
        fixture.manifest.round(fixture.manifest.round() + 1);
        store.collect();

        assertThat(onDisk()).hasSize(1).isEqualTo(before);
        assertThat(disk.ownNames("kept")).isEmpty();
    }

    @Test
    void afterARestartTheTrashListsTheLatestDeletionOfAFileThatWasDeletedTwice() throws Exception {
        FileEntry first = putAndDelete("a", SMALL);
        runCollection();
        fixture.scheduler.executeWith(task -> {}); // the first version stays in the trash
        FileEntry second = entry("a", SMALL, first.createdAt());
        change(List.of(second), SMALL);
        fixture.now = fixture.now.plusSeconds(1);
        change(List.of(), SMALL, second);

        restart();

        assertThat(onDisk()).hasSize(1);
        assertThat(store.deleted("").map(DeletedFile::entry)).last().isEqualTo(second);
    }

    private FileEntry renew(FileEntry entry) {
        fixture.now = fixture.now.plusSeconds(1);
        FileEntry renewed = new FileEntry(
                entry.path(),
                entry.sha256(),
                entry.sizeBytes(),
                entry.originNodeId(),
                fixture.now,
                entry.attributes(),
                entry.contentLsn(),
                new Lsn(++index, 0));
        fixture.manifest.register(renewed);
        store.attributesChanged(renewed);
        return renewed;
    }

    @Test
    void theJournalKeepsTheTimeOfARenewal() throws Exception {
        FileEntry renewed = renew(put("a", SMALL));

        restart();

        assertThat(store.published(renewed.path()).entry().createdAt()).isEqualTo(renewed.createdAt());
    }

    @Test
    void theEntryFromBeforeARenewalStillFindsItsFileInTheTrash() throws Exception {
        FileEntry first = put("a", SMALL);
        change(List.of(), SMALL, renew(first));
        runCollection();
        assertThat(onDisk()).hasSize(1);

        assertThat(store.isInTrash(first)).isTrue();
        try (PendingFile restored = store.keepDeleted(new DeletedFile(first, fixture.now))) {
            assertThat(restored.sha256()).isEqualTo(first.sha256());
        }
    }

    @Test
    void filesDeletedInOneChangeHaveTheSameDeletionTime() throws Exception {
        FileEntry[] files = {put("a", SMALL), put("b", SMALL)};
        fixture.onClock = () -> fixture.now = fixture.now.plusMillis(1);

        change(List.of(), SMALL, files);

        List<Instant> times = store.deleted("").map(DeletedFile::at).toList();
        assertThat(times).hasSize(2).containsOnly(times.get(0));
        restart();
        assertThat(store.deleted("").map(DeletedFile::at)).isEqualTo(times);
    }

    @Test
    void aDeletedFileIsListedInTheTrashBothBeforeAndAfterItIsMovedThere() throws Exception {
        FileEntry file = putAndDelete("a", SMALL);
        DeletedFile deleted = new DeletedFile(file, fixture.now);
        store.collect();
        assertThat(disk.list(Names.KEPT)).hasSize(1);
        assertThat(store.deleted("")).containsExactly(deleted);
        LocalFiles.TrashStatus waiting = store.trash();

        runCollection();
        assertThat(disk.list(Names.KEPT)).isEmpty();
        restart();
        assertThat(store.deleted("")).containsExactly(deleted);
        assertThat(store.isInTrash(file)).isTrue();
        assertThat(store.trash())
                .isEqualTo(waiting)
                .extracting(TrashStatus::files, TrashStatus::bytes, TrashStatus::oldest)
                .containsExactly(1L, 100L, fixture.now);
    }

    @Test
    void theOnDiskFormatOfTheTrashListIsUnchanged() throws Exception {
        putAndDelete("a", bytes("a"));
        runCollection();
        assertThat(HexFormat.of().formatHex(disk.bytes(Names.TRASH + "/1/list")))
                .isEqualTo("4652545241534831000000010000006c84017c8400000000000000000000000000000000000000000000000000"
                        + "00000001000161ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb000000000000"
                        + "0001000000000000000100000000000001a202b2c8e8056f7468657200000001a202b2c8e800");
    }

    @Test
    void aDeletedS3FolderMarkerGoesToTheTrashIfItIsNotEmpty() throws Exception {
        putAndDelete(".s3-markers/shop/_a/_", SMALL);
        runCollection();
        assertThat(listed()).containsExactly(".s3-markers/shop/_a/_");
    }

    @Test
    void hiddenFilesAndSourcesOfMovesNeitherEnterTheTrashNorEvictOtherFiles() throws Exception {
        startWith(Duration.ofDays(1), 4 << 10);
        putAndDelete("lost", SMALL);
        runCollection();
        putAndDelete(FilePath.HIDDEN_PREFIX + "part", SMALL);
        putAndDelete(".s3-markers/shop/_", new byte[0]);
        FileEntry old = put("old", SMALL);
        change(List.of(entry("new", SMALL, old.createdAt())), SMALL, old);
        assertThat(listed()).containsExactly("lost");
        assertThat(fixture.scheduler.lastDelay()).isEqualTo(Duration.ofSeconds(10));

        restart();
        assertThat(listed()).containsExactly("lost");
        store.collect();
        runCollection();
        assertThat(listed()).containsExactly("lost");
        assertThat(disk.list(Names.KEPT)).isEmpty();
        assertThat(store.trash().earlyFiles()).isZero();
    }

    /** A job replaces a directory, and both have an empty {@code _SUCCESS}. */
    @Test
    void aDeletedFileGoesToTheTrashEvenIfTheSameChangeCreatesANewFileWithEqualContent() throws Exception {
        FileEntry old = put("old/_SUCCESS", new byte[0]);
        change(List.of(entry("new/_SUCCESS", new byte[0], fixture.now.plusSeconds(1))), new byte[0], old);
        assertThat(listed()).containsExactly("old/_SUCCESS");
    }

    @Test
    void twoIdenticalRemovedFilesBothGoToTheTrashIfOnlyOneWasMoved() throws Exception {
        FileEntry one = entry("one", SMALL, fixture.now);
        FileEntry two = entry("two", SMALL, fixture.now);
        change(List.of(one, two), SMALL);
        change(List.of(entry("moved", SMALL, fixture.now)), SMALL, one, two);
        assertThat(listed()).containsExactly("one", "two");
    }

    @Test
    void theTrashListingIsSortedByPathAndDeletionTime() throws Exception {
        List<String> paths = new ArrayList<>();
        for (int batch = 0; batch < 3; batch++) {
            for (int i = batch; i < 150; i += 3) {
                paths.add(putAndDelete("d" + i % 2 + "/" + i, SMALL).path().value());
            }
            putAndDelete("same", SMALL);
            putAndDelete("same", bytes("version " + batch));
            if (batch < 2) {
                runCollection();
            }
        }
        assertThat(store.deleted("d1/").map(file -> file.entry().path().value()))
                .containsExactlyElementsOf(paths.stream()
                        .filter(path -> path.startsWith("d1/"))
                        .sorted()
                        .toList());
        assertThat(store.deleted("same").map(file -> file.entry().sha256()))
                .containsExactlyElementsOf(
                        Stream.of(SMALL, bytes("version 0"), SMALL, bytes("version 1"), SMALL, bytes("version 2"))
                                .map(content -> StoreFixture.digests(content).whole())
                                .toList());
        assertThat(store.deleted("d2")).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aRestoredFileLeavesTheTrashOnlyWhenItIsPublished(boolean lacksLinks) throws Exception {
        if (lacksLinks) {
            disk.refuseLinks();
        }
        FileEntry file = putAndDelete("a", SMALL);
        putAndDelete("b", SMALL);
        runCollection();
        DeletedFile deleted = store.deleted("a").findFirst().orElseThrow();
        store.keepDeleted(deleted).close();
        store.collect();
        runCollection();
        assertThat(listed()).as("after a change that failed").containsExactly("a", "b");

        try (PendingFile pending = store.keepDeleted(deleted)) {
            pending.sync();
            FileEntry again = entry("a", SMALL, file.createdAt());
            change(List.of(again), new byte[0]);
            assertThat(served(store, again)).isEqualTo(SMALL);
        }
        assertThat(listed()).containsExactly("b");
        assertThat(store.trash().files()).isEqualTo(1);
        assertThat(onDisk()).hasSize(1);
    }

    @ParameterizedTest
    @ValueSource(ints = {100, 2 * MIB})
    void aMemberTakesARestoredFileFromItsOwnTrashInsteadOfFetchingIt(int size) throws Exception {
        byte[] content = bytes(size, 1);
        FileEntry file = putAndDelete("a", content);
        runCollection();
        restart();
        try (PartialFile partial = store.receive(entry("a", content, file.createdAt()))) {
            assertThat(partial.digests()).isEqualTo(StoreFixture.digests(content));
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {100, 2 * MIB})
    void aReplacedFileIsServedFromTheTrashUntilAnotherProgramModifiesIt(int size) throws Exception {
        byte[] content = bytes(size, 1);
        FileEntry file = put("a", content);
        put("a", bytes("next"));
        runCollection();
        assertThat(served(store, file)).isEqualTo(content);

        try (Disk.Writer out = disk.writeAsRoot(Names.TRASH + "/" + onDisk().get(0))) {
            out.write(ByteBuffer.allocate(10), 0);
        }
        assertThat(store.open(file.path(), file.sha256(), size)).isInstanceOf(Opening.NotHere.class);
    }

    @Test
    void aLargeFileThatMayBeCorruptIsNotServedFromTheTrash() throws Exception {
        FileEntry file = putAndDelete("a", bytes(MIB + 1, 1));
        disk.rot(Names.inKept(Names.of(file)), 5);
        store.parts.kept().doubt(Names.of(file));
        runCollection();

        assertThat(onDisk()).hasSize(1);
        assertThat(store.open(file.path(), file.sha256(), file.sizeBytes())).isInstanceOf(Opening.NotHere.class);
    }

    @Test
    void aCorruptFileCannotBeRestoredAndIsRemovedFromTheTrash() throws Exception {
        putAndDelete("a", SMALL);
        runCollection();
        disk.rot(Names.TRASH + "/" + onDisk().get(0), 5);
        DeletedFile deleted = store.deleted("").findFirst().orElseThrow();
        assertThatThrownBy(() -> store.keepDeleted(deleted)).hasMessageContaining("no longer kept");
        assertThat(listed()).isEmpty();
        assertThat(store.trash().files()).isZero();
    }

    @Test
    void eachFileExpiresFromTheTrashRelativeToItsOwnDeletionTime() throws Exception {
        startWith(Duration.ofMinutes(30), 10 * MIB);
        putAndDelete("first", bytes(2 * MIB, 1));
        fixture.now = fixture.now.plus(Duration.ofMinutes(20));
        putAndDelete("second", SMALL);
        runCollection();
        assertThat(fixture.scheduler.lastDelay()).isBetween(Duration.ofMinutes(9), Duration.ofMinutes(10));

        fixture.now = fixture.now.plus(Duration.ofMinutes(10));
        runCollection();
        assertThat(listed()).containsExactly("second");
        assertThat(disk.list(Names.DIGESTS)).isEmpty();
        assertThat(disk.list(Names.CHECKSUMS)).isEmpty();
        fixture.now = fixture.now.plus(Duration.ofMinutes(20));
        runCollection();
        assertThat(disk.list(Names.TRASH)).isEmpty();
        assertThat(store.trash().earlyFiles()).isZero();
        assertThat(fixture.scheduler.timers()).isZero();
    }

    @Test
    void aDisabledTrashAcceptsNoFilesAndDeletesItsExistingOnes() throws Exception {
        putAndDelete("before", SMALL);
        runCollection();
        startWith(Duration.ZERO, MIB);
        store.collect();
        putAndDelete("after", SMALL);
        assertThat(listed()).isEmpty();
        runCollection();
        assertThat(disk.list(Names.KEPT)).isEmpty();
        assertThat(disk.list(Names.TRASH)).isEmpty();
        assertThat(store.trash().earlyFiles()).isZero();
    }

    @Test
    void aFullTrashEvictsItsOldestFilesAndCountsTheEvictions() throws Exception {
        startWith(Duration.ofDays(1), 3 * (4 << 10));
        for (String path : List.of("e", "d", "c", "b", "a")) {
            putAndDelete(path, SMALL);
        }
        assertThat(fixture.scheduler.lastDelay()).isEqualTo(Duration.ofSeconds(1));
        runCollection();
        assertThat(listed()).containsExactly("a", "b", "c");
        assertThat(store.trash().earlyFiles()).isEqualTo(2);
    }

    @Test
    void aFileLargerThanTheTrashLimitIsDeletedWithoutEvictingOthers() throws Exception {
        disk = new MemoryDisk(10 * MIB);
        start();
        putAndDelete("small", SMALL);
        putAndDelete("huge", bytes(MIB + 1, 1));
        runCollection();
        assertThat(listed()).containsExactly("small");
        assertThat(disk.list(Names.KEPT)).isEmpty();
        assertThat(store.trash().earlyFiles()).isEqualTo(1);
    }

    /**
     * The file {@code second} is still in {@code kept/}, so the store must end the round before it can evict that file.
     */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aPutOnAFullDiskEvictsTheOldestFilesFromTheTrash(boolean isSizeKnown) throws Exception {
        disk = new MemoryDisk(30 * MIB);
        startWith(Duration.ofDays(1), 30 * MIB);
        putAndDelete("first", bytes(6 * MIB, 1));
        runCollection();
        putAndDelete("second", bytes(12 * MIB, 2));
        putAndDelete("third", SMALL);
        try (PutFile put = store.beginPut(FilePath.of("new"), isSizeKnown ? 17 * MIB : 0)) {
            put.write(ByteBuffer.allocate(17 * MIB));
        }
        assertThat(listed()).containsExactly("third");
        assertThat(store.trash().earlyFiles()).isEqualTo(2);
    }

    /**
     * Users delete files hastily when the disk is full. A put that cannot fit anyway must not evict those files from
     * the trash.
     */
    @Test
    void aPutThatCanNeverFitEvictsNothingFromTheTrash() throws Exception {
        disk = new MemoryDisk(8 * MIB);
        start();
        for (int i = 0; i < 100; i++) {
            putAndDelete("a" + i, SMALL);
        }
        runCollection();
        assertThatThrownBy(() -> store.beginPut(FilePath.of("large"), 9 * MIB)).hasMessageContaining("No room");
        assertThat(listed()).hasSize(100);
    }

    @Test
    void aPutIsAdmittedWithoutEvictingTheTrashIfDeletedUploadPartsCanFreeEnoughSpace() throws Exception {
        disk = new MemoryDisk(30 * MIB);
        startWith(Duration.ofDays(1), 30 * MIB);
        putAndDelete("a", bytes(8 * MIB, 1));
        runCollection();
        putAndDelete(FilePath.HIDDEN_PREFIX + "part", bytes(12 * MIB, 2));
        store.beginPut(FilePath.of("new"), 12 * MIB).close();
        assertThat(listed()).containsExactly("a");
    }

    private void fillTrash() throws StorageException {
        disk = new MemoryDisk(30 * MIB);
        startWith(Duration.ofDays(1), 30 * MIB);
        putAndDelete("first", bytes(6 * MIB, 1));
        putAndDelete("second", bytes(6 * MIB, 2));
        runCollection();
    }

    private void write(int size) throws StorageException {
        try (PutFile put = store.beginPut(FilePath.of("new"), size)) {
            put.write(ByteBuffer.allocate(size));
        }
    }

    @Test
    void reservingSpaceEvictsNothingFromTheTrashUntilTheBytesAreWritten() throws Exception {
        fillTrash();
        try (PutFile put = store.beginPut(FilePath.of("new"), 25 * MIB)) {
            put.write(ByteBuffer.allocate(MIB));
            assertThatThrownBy(() -> store.beginPut(FilePath.of("other"), 25 * MIB))
                    .hasMessageContaining("No room");
        }

        assertThat(listed()).containsExactly("first", "second");
    }

    @Test
    void rejectingAnOversizedPutDoesNotFailAConcurrentPut() throws Exception {
        fillTrash();
        try (PutFile put = store.beginPut(FilePath.of("new"), 20 * MIB)) {
            assertThatThrownBy(() -> store.beginPut(FilePath.of("huge"), 99 * MIB))
                    .hasMessageContaining("No room");
            put.write(ByteBuffer.allocate(20 * MIB));
        }

        assertThat(listed()).containsExactly("second");
    }

    @Test
    void aFileHardLinkedIntoAViewIsNotEvictedBecauseThatFreesNoSpace() throws Exception {
        fillTrash();
        String first = Names.of(store.deleted("first").findFirst().orElseThrow().entry());
        disk.link(Names.TRASH + "/1/" + first, "view");
        assertThatThrownBy(() -> write(25 * MIB)).hasMessageContaining("No room");
        assertThat(listed()).containsExactly("first", "second");
        fixture.scheduler.skip(Duration.ofSeconds(1));
        write(20 * MIB);

        assertThat(listed()).containsExactly("first");
    }

    /**
     * A file that is received a second time belongs to a running change, which could never complete if the file were
     * evicted again.
     */
    @Test
    void anUnregisteredFileIsEvictedBeforeTheTrashUnlessItWasAlreadyEvictedOnce() throws Exception {
        fillTrash();
        byte[] content = bytes(10 * MIB, 3);
        FileEntry held = hold("held", content);
        write(10 * MIB);
        assertThat(store.isKept(held)).isFalse();
        assertThat(listed()).containsExactly("first", "second");
        hold("held", content);
        write(10 * MIB);

        assertThat(store.isKept(held)).isTrue();
        assertThat(listed()).containsExactly("second");
    }

    @Test
    void filesAreEvictedFromTheTrashWhenTheDiskRunsOutOfInodes() throws Exception {
        for (int i = 10; i < 50; i++) {
            putAndDelete("a" + i, SMALL);
        }
        runCollection();
        long maxInodes = disk.usedInodes();
        disk.failWhen(
                StorageException.Kind.NO_ROOM, step -> step.contains("partial/put") && disk.usedInodes() >= maxInodes);
        write(100);

        assertThat(listed()).hasSize(24).startsWith("a26");
    }

    /** Only files in the trash can give way, and they would usually arrive there after a minute. */
    @Test
    void deletedFilesHurryToTheTrashWhileTheDiskLacksInodes() throws Exception {
        disk.lackInodesForReserve();
        putAndDelete("a", SMALL);
        assertThat(onDisk()).isEmpty();

        assertThat(store.probeInodes(true)).isFalse();
        fixture.scheduler.advance(Duration.ofSeconds(2));

        assertThat(onDisk()).hasSize(1);
    }

    @Test
    void aLackOfInodesEndsNoRoundIfNothingWasDeleted() throws Exception {
        disk.lackInodesForReserve();
        put("a", SMALL);
        int rounds = fixture.endedRounds.size();

        assertThat(store.probeInodes(true)).isFalse();
        fixture.scheduler.advance(Duration.ofSeconds(2));

        assertThat(fixture.endedRounds).hasSize(rounds);
    }

    /** Receives a file and promises to hold it, as for another member's put. */
    private FileEntry hold(String path) throws StorageException {
        return hold(path, SMALL);
    }

    private FileEntry hold(String path, byte[] content) throws StorageException {
        FileEntry entry = entry(path, content, Instant.EPOCH);
        store.keep(List.of(StoreFixture.receive(store, entry, content)));
        assertThat(store.promise(List.of(entry), Evidence.VERIFIED_FOR_PUT))
                .containsExactly(new Promised(fixture.manifest.round()));
        return entry;
    }

    private FileEntry receiveHalf(String path) throws StorageException {
        FileEntry entry = entry(path, bytes(2 * MIB, 1), Instant.EPOCH);
        try (PartialFile partial = store.receive(entry)) {
            partial.append(ByteBuffer.wrap(bytes(2 * MIB, 1), 0, MIB));
        }
        return entry;
    }

    /** A large change could never complete if its first files were collected before its last file arrived. */
    @Test
    void collectionsTriggeredByOtherDeletesKeepTheFilesOfASlowPut() throws Exception {
        FileEntry held = hold("first");
        FileEntry interrupted = receiveHalf("second");
        for (int i = 0; i < 3; i++) {
            putAndDelete("other" + i, SMALL);
            runCollection();
        }
        assertThat(fixture.endedRounds).hasSize(3);
        assertThat(store.isKept(held)).isTrue();
        assertThat(store.received(interrupted)).isEqualTo(MIB);

        store.collect();
        runCollection();
        assertThat(disk.list(Names.KEPT)).as("after a scan").isEmpty();
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
    }

    @Test
    void aSpaceShortageDeletesTheFileOfAPutThatWasNeverRegistered() throws Exception {
        disk = new MemoryDisk(8 * MIB);
        start();
        FileEntry held = hold("a");
        assertThatThrownBy(() -> store.beginPut(FilePath.of("large"), 9 * MIB)).hasMessageContaining("No room");
        runCollection();
        assertThat(store.isKept(held)).isFalse();
    }

    /** A slow member got these versions only after they were deleted or replaced, so its trash does not list them. */
    @Test
    void emptyingTheTrashAlsoDeletesUnregisteredCopiesThatWereNeverPublished() throws Exception {
        FileEntry late = hold("secret/a");
        receiveHalf("secret/b");
        FileEntry registered = hold("secret/c");
        fixture.manifest.register(registered);
        FileEntry other = hold("other");

        assertThat(store.emptyTrash("secret", Duration.ZERO)).isEqualTo(new Emptied(0, 0, 1));
        assertThat(disk.list(Names.PARTIAL)).isEmpty();
        assertThat(store.isKept(late)).as("promised").isTrue();
        runCollection();
        assertThat(store.emptyTrash("secret", Duration.ZERO)).isEqualTo(new Emptied(0, 0, 0));
        assertThat(disk.list(Names.KEPT)).containsExactlyInAnyOrder(Names.of(registered), Names.of(other));
    }

    /** Otherwise every worker could be blocked behind one long collection, and none would be left to fetch files. */
    @Test
    void severalDueCollectionsAreCoalescedIntoOneTask() throws Exception {
        Deque<Runnable> queued = new ArrayDeque<>();
        for (int i = 0; i < 3; i++) {
            putAndDelete("a" + i, SMALL);
            fixture.scheduler.executeWith(queued::add);
            runCollection();
            fixture.scheduler.executeWith(Runnable::run);
        }
        assertThat(queued).hasSize(1);
        queued.remove().run();
        assertThat(onDisk()).hasSize(3);
    }

    /** An operator has deleted the file from the disk before the delete was applied from the log. */
    @Test
    void aSpaceShortageDoesNotTryToReclaimADeletedFileThatIsNoLongerOnDisk() throws Exception {
        disk = new MemoryDisk(8 * MIB);
        start();
        FileEntry gone = put("gone", bytes(4 * MIB, 1));
        disk.delete("gone");
        change(List.of(), SMALL, gone);
        runCollection();
        fixture.endedRounds.clear();
        assertThatThrownBy(() -> store.beginPut(FilePath.of("large"), 9 * MIB)).hasMessageContaining("No room");
        assertThat(fixture.endedRounds).as("rounds that cannot free anything").isEmpty();
    }

    @Test
    void theOldestDeletedFileIsEvictedIfTheDiskIsTooFullToWriteTheTrashList() throws Exception {
        putAndDelete("first", bytes(10_000, 1));
        putAndDelete("second", SMALL);
        disk.failWhen(StorageException.Kind.NO_ROOM, step -> step.contains("/list"));
        runCollection();
        disk.failWhen(StorageException.Kind.NO_ROOM, step -> false);
        runCollection();
        assertThat(listed()).containsExactly("second");
        assertThat(onDisk()).hasSize(1);
    }

    @Test
    void unregisteredFilesAreDeletedFirstIfTheDiskIsTooFullToWriteTheTrashList() throws Exception {
        putAndDelete("a", SMALL);
        FileEntry garbage = hold("failed");
        disk.failWhen(StorageException.Kind.NO_ROOM, step -> step.contains("/list") && store.isKept(garbage));
        runCollection();
        runCollection();

        assertThat(listed()).containsExactly("a");
        assertThat(onDisk()).hasSize(1);
    }

    @Test
    void noDeletedFileIsEvictedForTheTrashListWhileAnUnregisteredFileWaitsForItsRound() throws Exception {
        putAndDelete("a", SMALL);
        fixture.manifest.round(3);
        hold("failed");
        disk.failWhen(StorageException.Kind.NO_ROOM, step -> step.contains("/list"));

        store.collect();

        assertThat(listed()).containsExactly("a");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void onlyTheOldestOfManyDeletedFilesIsEvictedForTheTrashList(boolean isCollected) throws Exception {
        putAndDelete("oldest", bytes(100_000, 1));
        if (isCollected) {
            runCollection();
        }
        List<String> newer = List.of("a", "b", "c", "d", "e", "f", "g");
        for (String path : newer) {
            putAndDelete(path, SMALL);
        }
        disk.failWhen(StorageException.Kind.NO_ROOM, step -> step.matches("create .*/list"));

        runCollection();

        assertThat(listed()).isEqualTo(newer);
    }

    @Test
    void aFileInTheTrashDoesNotReturnToTheKeptFilesAfterAPowerLoss() throws Exception {
        putAndDelete("a", SMALL);
        runCollection();

        assertThat(disk.losePower().list(Names.KEPT)).isEmpty();
    }

    @Test
    void theBytesOfAFileThatWasEmptiedBeforeItReachedTheTrashDoNotReturnAfterAPowerLoss() throws Exception {
        putAndDelete("a", SMALL);
        assertThat(empties("a")).isFalse();
        runCollection();
        assertThat(empties("a")).isTrue();

        assertThat(disk.losePower().list(Names.KEPT)).isEmpty();
    }

    @Test
    void emptyingOneDirectoryOfTheTrashLeavesOtherPathsAndDefersFilesThatAreStillPromised() throws Exception {
        for (String path : List.of("shop/old", "shop-archive/a", "shop.txt")) {
            putAndDelete(path, SMALL);
        }
        runCollection();
        putAndDelete("shop/recent", SMALL);
        putAndDelete("other", SMALL);

        assertThat(store.emptyTrash("shop", Duration.ZERO)).isEqualTo(new Emptied(1, 100, 1));
        assertThat(listed()).containsExactly("other", "shop-archive/a", "shop.txt");
        assertThat(disk.list(Names.KEPT)).as("a put may rely on the file").hasSize(2);
        runCollection();
        assertThat(store.emptyTrash("shop", Duration.ZERO)).isEqualTo(new Emptied(0, 0, 0));
        assertThat(store.emptyTrash("shop.txt", Duration.ZERO)).isEqualTo(new Emptied(1, 100, 0));
        disk = disk.losePower();
        start();
        assertThat(listed()).containsExactly("other", "shop-archive/a");
        assertThat(onDisk()).hasSize(2);
        assertThat(disk.list(Names.KEPT)).isEmpty();
    }

    /**
     * The second call of {@code emptyTrash} finds nothing to delete, but must still fsync the deletions of the failed
     * first call.
     */
    @ParameterizedTest
    @ValueSource(strings = {"", "a"})
    void emptyingTheTrashAgainIsDurableWhicheverFsyncFailedTheFirstTime(String path) throws Exception {
        boolean hasFailed = true;
        for (int steps = 0; hasFailed; steps++) {
            disk = new MemoryDisk();
            restart();
            putAndDelete("a", SMALL);
            putAndDelete("b", SMALL);
            runCollection();
            AtomicInteger left = new AtomicInteger(steps);
            disk.failWhen(StorageException.Kind.NO_ROOM, step -> step.startsWith("sync") && left.decrementAndGet() < 0);
            hasFailed = !empties(path);
            restart();

            assertThat(empties(path)).isTrue();
            disk = disk.losePower();
            restart();
            assertThat(listed()).as("after %d fsyncs", steps).doesNotContain("a");
        }
    }

    /**
     * The old journal still lists the deleted version. After a restart, an identical file from a failed put would be
     * mistaken for it, and reappear in the trash.
     */
    @Test
    void emptyingTheTrashMustCompactTheJournalEvenIfNoFileIsLeftToDelete() throws Exception {
        FileEntry lost = putAndDelete("a", SMALL);
        runCollection();
        for (int process = 0; process < 2; process++) {
            restart();
            disk.failWhen(
                    StorageException.Kind.NO_ROOM, step -> step.startsWith("write") && step.contains("journal-2"));
            assertThat(empties("a")).isFalse();
        }
        restart();

        assertThat(empties("a")).isTrue();
        store.keep(List.of(StoreFixture.receive(store, lost, SMALL)));
        restart();
        assertThat(listed()).isEmpty();
    }

    private boolean empties(String path) throws InterruptedException {
        try {
            return store.emptyTrash(path, Duration.ZERO).remainingFiles() == 0;
        } catch (StorageException e) {
            return false;
        }
    }

    /**
     * Without hard links, a restore renames the file out of the trash. Emptying the trash then deletes nothing in that
     * directory, but must still make the rename durable.
     */
    @Test
    void aFileEmptiedFromTheTrashAfterAFailedRestoreDoesNotReappearAfterAPowerLoss() throws Exception {
        disk.refuseLinks();
        putAndDelete("a", SMALL);
        putAndDelete("b", SMALL);
        runCollection();
        store.keepDeleted(store.deleted("a").findFirst().orElseThrow()).close();

        var _ = store.emptyTrash("a", Duration.ZERO);
        runCollection();
        assertThat(store.emptyTrash("a", Duration.ZERO)).isEqualTo(new Emptied(0, 0, 0));
        disk = disk.losePower();
        start();

        assertThat(listed()).containsExactly("b");
    }

    @Test
    void aCorruptTrashListDoesNotPreventStartupAndEmptyingTheWholeTrashDeletesItsFiles() throws Exception {
        putAndDelete("a", SMALL);
        runCollection();
        putAndDelete("b", SMALL);
        runCollection();
        disk.rot(Names.TRASH + "/1/list", 40);
        restart();
        store.collect();
        assertThat(listed()).containsExactly("b");
        assertThat(onDisk()).hasSize(2);

        assertThatThrownBy(() -> store.emptyTrash("a", Duration.ZERO)).hasMessageContaining("empty the whole trash");
        assertThat(store.emptyTrash("", Duration.ZERO).files()).isEqualTo(1);
        assertThat(disk.list(Names.TRASH)).isEmpty();
    }

    @Test
    void aTrashListThatWasUnreadableAtStartupIsLoadedByTheNextCollection() throws Exception {
        putAndDelete("a", SMALL);
        runCollection();
        disk = disk.kill();
        disk.failReads(name -> name.endsWith("/list"));
        start();
        assertThatThrownBy(this::listed).isInstanceOf(UncheckedIOException.class);
        disk.failReads(name -> false);
        store.collect();

        assertThat(store.trash().files()).isEqualTo(1);
        assertThat(listed()).containsExactly("a");
    }

    /** A restore would otherwise choose an older version, or omit a file. */
    @ParameterizedTest
    @ValueSource(strings = {"open .*/trash/2/list", "stat .*/trash/2/.*-.*"})
    void aListingFailsIfTheDiskFailsToReadAPartThatMayHaveItsPaths(String failing) throws Exception {
        putAndDelete("other", SMALL);
        runCollection();
        putAndDelete("d/a", SMALL);
        runCollection();
        disk.failWhen(StorageException.Kind.FAILED, step -> step.matches(failing));

        assertThatThrownBy(() -> store.deleted("d/").toList())
                .isInstanceOf(UncheckedIOException.class)
                .hasMessageContaining(Names.TRASH + "/2");
        assertThat(store.deleted("other").toList()).hasSize(1);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aListingPassesADamagedListAndReportsItAtItsClose(boolean isRestarted) throws Exception {
        putAndDelete("a", SMALL);
        runCollection();
        putAndDelete("b", SMALL);
        runCollection();
        disk.rot(Names.TRASH + "/1/list", 40);
        if (isRestarted) {
            restart();
        }

        Stream<String> listing =
                store.deleted("").map(file -> file.entry().path().value());

        assertThat(listing.toList()).containsExactly("b");
        assertThatThrownBy(listing::close).hasMessageContaining(Names.TRASH + "/1/list is damaged");
    }

    @Test
    void aFileOfTheTrashIsNotDeniedAfterAnError() throws Exception {
        FileEntry entry = putAndDelete("a", SMALL);
        runCollection();
        disk.failBelow(Names.TRASH + "/1");

        assertThatThrownBy(() -> store.isInTrash(entry)).isInstanceOf(StorageException.class);
        assertThatThrownBy(() -> store.parts.trash().open(entry.path(), entry.sha256(), entry.sizeBytes()))
                .isInstanceOf(StorageException.class);
    }

    @Test
    void aFileDoesNotSkipTheTrashAfterAnError() throws Exception {
        FileEntry entry = putAndDelete("a", SMALL);
        disk.failWhen(StorageException.Kind.FAILED, ("stat " + Names.inKept(Names.of(entry)))::equals);
        runCollection();
        disk.failWhen(StorageException.Kind.FAILED, step -> false);

        assertThat(listed()).containsExactly("a");
    }

    /** The interrupt arrives before the first read, or between any two reads of the list. */
    @Test
    void anInterruptNeitherShortensAListingNorGetsLost() throws Exception {
        for (int i = 0; i < 40; i++) {
            putAndDelete("file " + i, SMALL);
        }
        runCollection();
        List<String> all = listed();
        assertThat(onDisk()).hasSize(40);

        for (int read = 1; read <= 5; read++) {
            int[] left = {read};
            disk.beforeRead(() -> {
                if (--left[0] == 0) {
                    Thread.currentThread().interrupt();
                }
            });
            List<String> found = listed();

            assertThat(Thread.interrupted()).as("read %d", read).isTrue();
            assertThat(found).as("read %d", read).isEqualTo(all);
        }
    }

    @Test
    void aFileStaysRestorableIfMovingItToTheTrashFails() throws Exception {
        FileEntry stuck = putAndDelete("a", SMALL);
        putAndDelete("b", SMALL);
        disk.failWhen(
                StorageException.Kind.FAILED, step -> step.startsWith("rename") && step.contains(Names.of(stuck)));
        runCollection();
        assertThat(listed()).containsExactly("a", "b");
        assertThat(store.trash().files()).isEqualTo(2);
        assertThat(onDisk()).hasSize(1);
    }

    @ParameterizedTest
    @EnumSource(MemoryDisk.Loss.class)
    @Tag("slow")
    void deletedFilesStayRestorableAfterACrashAtAnyStepOfMovingThemToTheTrash(MemoryDisk.Loss loss) throws Exception {
        putAndDelete("a", SMALL);
        putAndDelete("b", SMALL);
        List<MemoryDisk> crashes = new ArrayList<>();
        disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk changed) {
                crashes.add(changed.now());
            }

            @Override
            public void syncs(MemoryDisk synced) {
                crashes.addAll(synced.powerLosses(loss));
            }
        });
        runCollection();
        assertThat(crashes).hasSizeGreaterThan(10);
        for (MemoryDisk crashed : crashes) {
            disk = crashed;
            fixture.scheduler.dropTimers();
            start();
            store.collect();
            runCollection();
            assertThat(listed()).containsExactly("a", "b");
            assertThat(disk.list(Names.KEPT)).isEmpty();
            assertThat(disk.published()).isEmpty();
            for (DeletedFile file : store.deleted("").toList()) {
                store.keepDeleted(file).close();
            }
        }
    }

    @Test
    void aPutMakesTheSameNumberOfDiskCallsRegardlessOfTheSizeOfTheTrash() throws Exception {
        store.close();
        CountingDisk counted = new CountingDisk(new MemoryDisk());
        store = fixture.start(counted);
        put("first", SMALL);
        long withoutTrash = callsOfPuts(counted, "m");
        for (int i = 0; i < 20; i++) {
            putAndDelete("a" + i, bytes(MIB + 1, i));
            putAndDelete("z" + i, SMALL);
            runCollection();
        }
        assertThat(callsOfPuts(counted, "n")).isEqualTo(withoutTrash);
    }

    private long callsOfPuts(CountingDisk counted, String name) throws StorageException {
        List<String> calls = List.of("stat", "list", "read", "link");
        long before = calls.stream().mapToLong(counted::count).sum();
        for (int size : new int[] {100, MIB + 1}) {
            byte[] content = bytes(size, name.hashCode());
            // Simulates the next member of the relay chain, which requests the file before this node has it.
            assertThat(store.open(
                            FilePath.of(name + size),
                            StoreFixture.digests(content).whole(),
                            size))
                    .isInstanceOf(Opening.NotHere.class);
            put(name + size, content);
        }
        return calls.stream().mapToLong(counted::count).sum() - before;
    }
}
