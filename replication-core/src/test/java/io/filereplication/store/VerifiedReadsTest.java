package io.filereplication.store;

import static io.filereplication.PrefixDigests.BLOCK_BYTES;
import static io.filereplication.PrefixDigests.CHUNK_BYTES;
import static io.filereplication.store.StoreFixture.bytes;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.OpenFile;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.RecordCodec;
import io.filereplication.store.FileSource.Opening;
import io.filereplication.store.PullStore.Presence;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the reads of {@link LocalFiles#openVerified}, and the life of the stored checksums. */
final class VerifiedReadsTest {
    private static final byte[] LARGE = bytes(CHUNK_BYTES + BLOCK_BYTES + 17, 1);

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
        disk = disk.settle().kill();
        start();
    }

    private OpenFile open(FileEntry entry) throws StorageException {
        return opened(store.openVerified(entry));
    }

    private OpenFile openForPeer(FileEntry entry) throws StorageException {
        return opened(store.open(entry.path(), entry.sha256(), entry.sizeBytes()));
    }

    private static OpenFile opened(Opening opening) {
        assertThat(opening).isInstanceOf(Opening.Opened.class);
        return ((Opening.Opened) opening).file();
    }

    /** From now on, the store's tasks wait in the returned list. */
    private List<Runnable> holdTasks() {
        List<Runnable> tasks = new CopyOnWriteArrayList<>();
        fixture.scheduler.executeWith(tasks::add);
        return tasks;
    }

    private static byte[] read(OpenFile file, long position, int length) throws StorageException {
        ByteBuffer target = ByteBuffer.allocate(length);
        int count = file.read(target, position);
        assertThat(target.position()).isEqualTo(Math.max(0, count));
        return Arrays.copyOf(target.array(), target.position());
    }

    private void assertReadable(FileEntry entry, byte[] content) throws StorageException {
        try (OpenFile file = open(entry)) {
            assertThat(read(file, 0, content.length)).isEqualTo(content);
        }
    }

    private void assertDamageIsFound(FileEntry entry) throws StorageException {
        disk.rot(entry.path().value(), 5);
        try (OpenFile file = open(entry)) {
            assertThatThrownBy(() -> read(file, 0, 10)).hasMessageContaining("is damaged");
        }
    }

    private static String checksumsOf(FileEntry entry) {
        return Names.CHECKSUMS + "/" + entry.sha256().hex();
    }

    private FileEntry pullWithoutChecksums() throws StorageException {
        FileEntry entry = fixture.pull(store, "a", LARGE, 1);
        assertThat(disk.delete(checksumsOf(entry))).isTrue();
        restart();
        return entry;
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, BLOCK_BYTES - 1, BLOCK_BYTES, 3 * BLOCK_BYTES + 1, CHUNK_BYTES, 2 * CHUNK_BYTES})
    void everyRangeOfAnIntactFileIsReadCompletely(int size) throws Exception {
        byte[] content = bytes(size, 2);
        Random random = new Random(size);
        try (OpenFile file = open(fixture.pull(store, "a", content, 1))) {
            for (int i = 0; i < 100; i++) {
                int unit = i % 3 == 1 ? BLOCK_BYTES : 1;
                int from = random.nextInt(size + 1) / unit * unit;
                int length = 1 + random.nextInt(i % 2 == 0 ? 100 : 4 * BLOCK_BYTES);
                assertThat(read(file, from, length))
                        .isEqualTo(Arrays.copyOfRange(content, from, Math.min(size, from + length)));
            }
            assertThat(file.read(ByteBuffer.allocate(1), size)).isEqualTo(-1);
        }
        assertThat(fixture.toVerify).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, BLOCK_BYTES - 1, BLOCK_BYTES, CHUNK_BYTES, CHUNK_BYTES + BLOCK_BYTES + 16})
    void onlyTheReadsOfTheDamagedBlockFailAndOneRepairStarts(int damaged) throws Exception {
        FileEntry entry = fixture.pull(store, "a", LARGE, 1);
        restart();
        disk.rot("a", damaged);
        int start = damaged / BLOCK_BYTES * BLOCK_BYTES;

        try (OpenFile file = open(entry)) {
            assertThat(read(file, 0, start)).isEqualTo(Arrays.copyOf(LARGE, start));
            assertThat(fixture.toVerify).isEmpty();
            ByteBuffer all = ByteBuffer.allocateDirect(LARGE.length);
            assertThatThrownBy(() -> file.read(all, 0)).hasMessageContaining("is damaged");
            assertThat(all.position()).isZero();
            assertThat(fixture.toVerify).contains(entry);

            fixture.toVerify.clear();
            assertThatThrownBy(() -> read(file, damaged, 1)).isInstanceOf(StorageException.class);
            assertThat(fixture.toVerify).isEmpty();
        }
        assertThat(store.open(entry.path(), entry.sha256(), entry.sizeBytes())).isInstanceOf(Opening.NotReady.class);
    }

    @ParameterizedTest
    @ValueSource(ints = {10, 4_096, 3 * BLOCK_BYTES, CHUNK_BYTES})
    void aSmallFileIsVerifiedWithoutStoredChecksums(int size) throws Exception {
        byte[] content = bytes(size, 2);
        FileEntry readBefore = fixture.pull(store, "a", content, 1);
        assertReadable(readBefore, content);

        assertDamageIsFound(readBefore);
        assertDamageIsFound(fixture.pull(store, "b", bytes(size, 3), 2));
        assertThat(disk.list(Names.CHECKSUMS)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {100, CHUNK_BYTES + 1})
    void damageInAnOldInodeLeavesTheRepairedFileReadable(int size) throws Exception {
        byte[] content = bytes(size, 2);
        FileEntry entry = fixture.pull(store, "a", content, 1);
        disk.rot("a", 5);
        try (OpenFile first = open(entry);
                OpenFile second = open(entry)) {
            OpenFile copied = openForPeer(entry);
            assertThatThrownBy(() -> read(first, 0, 10)).hasMessageContaining("is damaged");
            assertThat(store.verify(entry, 0)).isEqualTo(Presence.ABSENT);
            fixture.pull(store, "a", content, 1);
            fixture.toVerify.clear();

            assertThatThrownBy(() -> read(second, 0, 10)).hasMessageContaining("is damaged");
            assertThatThrownBy(() -> store.concatenate(FilePath.of("copy"), List.of(entry), _ -> copied))
                    .hasMessageContaining("is damaged");
        }
        assertReadable(entry, content);
        assertThat(fixture.toVerify).isEmpty();
    }

    @Test
    void eachStreamAndChannelReadsItsBlockOnce() throws Exception {
        FileEntry entry = fixture.pull(store, "a", LARGE, 1);
        OpenFile file = OpenFile.of(entry, open(entry)); // as openCurrent returns it
        List<InputStream> streams = List.of(
                file.newInputStream(),
                file.newInputStream(BLOCK_BYTES, 10),
                Channels.newInputStream(file.newChannel().position(2 * BLOCK_BYTES)),
                Channels.newInputStream(file.newChannel().position(3 * BLOCK_BYTES)));

        for (int offset = 0; offset < 3; offset++) {
            for (int block = 0; block < streams.size(); block++) {
                assertThat((byte) streams.get(block).read()).isEqualTo(LARGE[block * BLOCK_BYTES + offset]);
                if (offset == 0) {
                    disk.rot("a", block * BLOCK_BYTES); // a second read of the block would fail
                }
            }
        }

        streams.getLast().close();
        assertThatThrownBy(() -> streams.getFirst().read()).hasMessageContaining("closed");
    }

    @Test
    void damageAfterTheFirstReadIsFound() throws Exception {
        try (OpenFile file = open(fixture.pull(store, "a", bytes(100, 2), 1))) {
            assertThat(read(file, 0, 100)).hasSize(100);
            disk.rot("a", 5);
            assertThatThrownBy(() -> read(file, 0, 100)).hasMessageContaining("is damaged");
        }
    }

    @Test
    void aDamagedFileWithoutChecksumsIsNotOpened() throws Exception {
        FileEntry entry = pullWithoutChecksums();
        disk.rot("a", LARGE.length - 1);

        assertThat(store.openVerified(entry)).isInstanceOf(Opening.NotReady.class);

        assertThat(fixture.toVerify).containsExactly(entry);
        assertThat(store.isPublished(entry)).isFalse();
    }

    @Test
    void aBadSectorInAFileWithoutChecksumsStartsItsRepair() throws Exception {
        FileEntry entry = pullWithoutChecksums();
        disk.breakSector("a");

        assertThat(store.openVerified(entry)).isInstanceOf(Opening.NotReady.class);

        assertThat(fixture.toVerify).containsExactly(entry);
        assertThat(store.isPublished(entry)).isFalse();
    }

    @ParameterizedTest
    @ValueSource(strings = {Names.DIGESTS, Names.CHECKSUMS})
    void theFirstOpenRebuildsALostFileAsItWas(String directory) throws Exception {
        FileEntry entry = fixture.pull(store, "a", LARGE, 1);
        String name = directory + "/" + entry.sha256().hex();
        byte[] stored = disk.bytes(name);
        disk.delete(name);

        assertReadable(entry, LARGE);

        assertThat(disk.bytes(name)).isEqualTo(stored);
        assertDamageIsFound(entry);
    }

    @Test
    void readersShareOneHashWhichOutlivesThoseThatGiveUp() throws Exception {
        FileEntry entry = pullWithoutChecksums();
        List<Runnable> tasks = holdTasks();

        store.awaitChecksums(entry).cancel(true);
        fixture.scheduler.whileAsleep(_ -> Thread.currentThread().interrupt());
        assertThatThrownBy(() -> open(entry))
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.INTERRUPTED));
        assertThat(Thread.interrupted()).isTrue();
        CompletableFuture<?> patient = store.awaitChecksums(entry);

        assertThat(patient).isNotDone();
        assertThat(tasks).hasSize(1);
        tasks.removeFirst().run();
        assertThat(patient).isCompleted();
        assertReadable(entry, LARGE);
        assertThat(tasks).isEmpty();
    }

    @Test
    void aHashDelaysNeitherPeersNorTheReadersOfOtherFiles() throws Exception {
        FileEntry slow = pullWithoutChecksums();
        byte[] content = bytes(LARGE.length, 2);
        FileEntry other = fixture.pull(store, "b", content, 2);
        disk.delete(checksumsOf(other));
        List<Runnable> tasks = holdTasks();
        openForPeer(slow).close();
        assertThat(tasks).isEmpty();
        CompletableFuture<?> waiting = store.awaitChecksums(slow);

        openForPeer(slow).close();
        fixture.scheduler.executeWith(Runnable::run);
        assertReadable(other, content);

        assertThat(waiting).isNotDone();
    }

    @Test
    void closingTheStoreFailsTheReadersThatWaitForAHash() throws Exception {
        FileEntry entry = pullWithoutChecksums();
        holdTasks();
        CompletableFuture<?> waiting = store.awaitChecksums(entry);

        store.close();

        assertThat(waiting).isCompletedExceptionally();
    }

    @Test
    void aFileThatIsNotHereNeedsNoHash() throws Exception {
        holdTasks();

        assertThat(store.awaitChecksums(StoreFixture.entry("a", LARGE, 1, StoreFixture.OTHER)))
                .isCompleted();
    }

    @Test
    void theBackgroundHashesOnlyFilesWithoutChecksumsAndKeepsItsRate() throws Exception {
        FileEntry entry = pullWithoutChecksums();
        long begun = fixture.scheduler.nanoTime();

        store.buildChecksums(entry, LARGE.length / 10);
        assertThat(disk.bytes(checksumsOf(entry))).isNotNull();
        store.buildChecksums(entry, LARGE.length / 10);

        assertThat(Duration.ofNanos(fixture.scheduler.nanoTime() - begun).toSeconds())
                .isEqualTo(10);
    }

    @Test
    void aLargeFileWithoutChecksumsGetsThemFromAVerification() throws Exception {
        FileEntry entry = pullWithoutChecksums();

        assertThat(store.verify(entry, 0)).isEqualTo(Presence.HERE);
        assertDamageIsFound(entry);
    }

    @Test
    void aFileWhoseChecksumsCannotBeStoredStillCountsAsIntact() throws Exception {
        FileEntry entry = pullWithoutChecksums();
        disk.failWhen(StorageException.Kind.NO_ROOM, step -> step.contains(Names.CHECKSUMS));

        assertThat(store.verify(entry, 0)).isEqualTo(Presence.HERE);
        assertReadable(entry, LARGE);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 11, 19, 20, 100, 127})
    void theFirstOpenReplacesDamagedChecksums(int offset) throws Exception {
        FileEntry entry = fixture.pull(store, "a", LARGE, 1);
        disk.rot(checksumsOf(entry), offset);

        assertReadable(entry, LARGE);

        restart();
        assertDamageIsFound(entry);
    }

    @Test
    void theChecksumsOfAnotherContentAreIgnored() throws Exception {
        FileEntry entry = fixture.pull(store, "a", LARGE, 1);
        FileEntry other = fixture.pull(store, "b", bytes(LARGE.length, 2), 2);
        try (Disk.Writer out = disk.write(checksumsOf(entry))) {
            out.write(ByteBuffer.wrap(disk.bytes(checksumsOf(other))), 0);
        }

        assertReadable(entry, LARGE);
    }

    @ParameterizedTest
    @ValueSource(strings = {Names.DIGESTS, Names.CHECKSUMS})
    void aFileWithUnreadableChecksumsIsHashedOnceAndVerified(String directory) throws Exception {
        FileEntry entry = fixture.pull(store, "a", LARGE, 1);
        disk.failReads(name -> name.contains(directory));

        assertReadable(entry, LARGE);
        assertDamageIsFound(entry); // by the read, and not by a second hash
    }

    @ParameterizedTest
    @ValueSource(strings = {Names.DIGESTS, Names.CHECKSUMS})
    void aFileWithUnwritableChecksumsIsPulledReadAndRepaired(String directory) throws Exception {
        Predicate<String> isRejected = step -> step.contains(directory + "/");
        disk.failWhen(StorageException.Kind.FAILED, isRejected);
        FileEntry entry = fixture.pull(store, "a", LARGE, 1);
        assertReadable(entry, LARGE);
        restart();
        disk.failWhen(StorageException.Kind.FAILED, isRejected);

        assertReadable(entry, LARGE);
        assertDamageIsFound(entry);

        assertThat(store.isPublished(entry)).isFalse();
        assertReadable(fixture.pull(store, "a", LARGE, 1), LARGE);
    }

    @Test
    void aScanDeletesTheChecksumsOfAFileThatAnOlderBuildHasDeleted() throws Exception {
        FileEntry entry = fixture.pull(store, "a", LARGE, 1);
        disk.write(Names.CHECKSUMS + "/" + Sha256.OF_EMPTY.hex()).close();

        store.collect();

        assertThat(disk.list(Names.CHECKSUMS)).containsExactly(entry.sha256().hex());
    }

    @Test
    void theFormatOfTheChecksumsStays() throws Exception {
        FileEntry entry = fixture.pull(store, "a", LARGE, 1);

        ByteBuffer expected = ByteBuffer.allocate(128);
        expected.put("FRBLOCKS".getBytes(StandardCharsets.US_ASCII)).putInt(1).putLong(LARGE.length);
        for (int at = 0; at < LARGE.length; at += 65_536) {
            expected.putInt(RecordCodec.crc(ByteBuffer.wrap(LARGE, at, Math.min(65_536, LARGE.length - at))));
        }
        expected.put(entry.sha256().toBytes()).putInt(RecordCodec.crc(expected.slice(0, 124)));
        assertThat(disk.bytes(checksumsOf(entry))).isEqualTo(expected.array());
    }
}
