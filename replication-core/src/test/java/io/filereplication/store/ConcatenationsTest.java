package io.filereplication.store;

import static io.filereplication.store.StoreFixture.bytes;
import static io.filereplication.store.StoreFixture.entry;
import static io.filereplication.store.StoreFixture.served;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.PrefixDigests;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.PartialFile;
import io.filereplication.store.FileSource.Opening;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.PullStore.Whole;
import io.filereplication.trash.TrashLimits;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Queue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests that the parts of an upload are concatenated while they arrive, and that this never does harm. */
final class ConcatenationsTest {
    private static final int PART_BYTES = 400_000;
    private static final byte[] ONE = bytes(PART_BYTES, 1);
    private static final byte[] TWO = bytes(PART_BYTES, 2);
    private static final byte[] THREE = bytes(PART_BYTES, 3);
    private static final byte[] ALL = concatenated(ONE, TWO, THREE);
    private static final FileEntry OBJECT = entry("object", ALL, 1_000);

    private final Queue<Runnable> tasks = new ArrayDeque<>();
    /** The parts that a concatenation had to open, because they were not appended early. */
    private final List<FileEntry> opened = new ArrayList<>();

    private StoreFixture fixture;
    private MemoryDisk disk;
    private Store store;
    private long index;

    @BeforeEach
    void start() throws StorageException {
        start(new MemoryDisk());
    }

    private void start(MemoryDisk empty) throws StorageException {
        fixture = new StoreFixture();
        fixture.limits = new TrashLimits(Duration.ofDays(1), OptionalLong.of(10L * PART_BYTES));
        disk = empty;
        store = fixture.start(disk);
    }

    @AfterEach
    void aCloseLeavesNothingOpenAndNoConcatenation() {
        store.close();
        disk.assertNothingOpen();
        assertThat(copySizes()).isEmpty();
    }

    private static byte[] concatenated(byte[]... parts) {
        ByteArrayOutputStream all = new ByteArrayOutputStream();
        Stream.of(parts).forEach(all::writeBytes);
        return all.toByteArray();
    }

    private static Attributes crcOf(byte[] content) {
        CRC32C crc = new CRC32C();
        crc.update(content);
        byte[] value = ByteBuffer.allocate(4).putInt((int) crc.getValue()).array();
        return Attributes.of(Map.of("x-amz-checksum-crc32c", Base64.getEncoder().encodeToString(value)));
    }

    private static String part(String upload, int number) {
        return Names.S3_PARTS + upload + "/0000" + number;
    }

    private FileEntry register(String path, byte[] content, Attributes attributes) {
        FileEntry plain = entry(path, content, ++index);
        FileEntry entry = new FileEntry(
                plain.path(),
                plain.sha256(),
                plain.sizeBytes(),
                plain.originNodeId(),
                plain.createdAt(),
                attributes,
                plain.contentLsn(),
                plain.lsn());
        List<FileEntry> replaced =
                Stream.ofNullable(fixture.manifest.get(entry.path())).toList();
        fixture.manifest.register(entry);
        store.deregistered(replaced, List.of(entry));
        return entry;
    }

    private FileEntry upload(String path, byte[] content, Attributes attributes) throws StorageException {
        FileEntry entry = register(path, content, attributes);
        assertThat(StoreFixture.publish(store, entry, content).isAtPath()).isTrue();
        return entry;
    }

    private FileEntry upload(int number, byte[] content) throws StorageException {
        return upload(part("u", number), content, crcOf(content));
    }

    private List<FileEntry> uploadAll() throws StorageException {
        return List.of(upload(1, ONE), upload(2, TWO), upload(3, THREE));
    }

    private List<FileEntry> uploadWithoutCrc(String upload, byte[]... contents) throws StorageException {
        List<FileEntry> parts = new ArrayList<>();
        for (byte[] content : contents) {
            parts.add(upload(part(upload, parts.size() + 1), content, Attributes.NONE));
        }
        return parts;
    }

    private void delete(List<FileEntry> files) throws Exception {
        files.forEach(file -> fixture.manifest.delete(file.path(), ++index));
        store.deregistered(files, List.of());
        store.remove(files.stream().map(FileEntry::path).toList());
    }

    private void holdBackWorkers() {
        fixture.scheduler.executeWith(tasks::add);
    }

    private void releaseWorkers() {
        fixture.scheduler.executeWith(Runnable::run);
        while (!tasks.isEmpty()) {
            tasks.remove().run();
        }
    }

    private List<Integer> copySizes() {
        return disk.ownNames("partial").stream()
                .filter(name -> name.startsWith(PartialNames.COPY))
                .map(name -> disk.bytes(Names.inPartial(name)).length)
                .toList();
    }

    /** Concatenates the parts as the origin does, and returns the bytes of the result. */
    private byte[] complete(List<FileEntry> parts) throws Exception {
        PutStore.Sources sources = part -> {
            opened.add(part);
            return ((Opening.Opened) store.open(part.path(), part.sha256(), part.sizeBytes())).file();
        };
        try (PendingFile file = store.concatenate(OBJECT.path(), parts, sources)) {
            file.sync();
            byte[] kept = disk.bytes(Names.inKept(Names.of(file.path(), file.sha256())));
            assertThat(StoreFixture.digests(kept).whole()).isEqualTo(file.sha256());
            return kept;
        }
    }

    /** Pulls the object as a member without peers. Returns null if bytes are missing. */
    private byte @Nullable [] pull(FileEntry object) throws Exception {
        try (PartialFile file = store.receive(object)) {
            if (file.digests() == null) {
                return null;
            }
            Optional<StorageException> failure =
                    store.keep(List.of(new Whole(file, file.digests()))).get(0);
            if (failure.isPresent()) {
                throw failure.get();
            }
        }
        return served(store, object);
    }

    private void holdRecipe(List<FileEntry> parts) throws StorageException {
        byte[] recipe = Recipe.of(parts).array();
        FileEntry held = entry(Recipe.pathFor(OBJECT.path()).value(), recipe, 0);
        store.keep(List.of(StoreFixture.receive(store, held, recipe)));
        assertThat(store.promise(List.of(held), Evidence.VERIFIED_FOR_PUT)).allMatch(PromiseResult::isPromised);
    }

    // The origin.

    @ParameterizedTest
    @ValueSource(strings = {"123", "321", "213", "132", "11223", "1232"})
    void partsAreConcatenatedBeforeCompleteInWhicheverOrderTheyArrive(String order) throws Exception {
        FileEntry[] parts = new FileEntry[3];
        for (int number : order.chars().map(digit -> digit - '0').toArray()) {
            parts[number - 1] = upload(number, List.of(ONE, TWO, THREE).get(number - 1));
        }

        assertThat(copySizes()).containsExactly(ALL.length);
        assertThat(complete(List.of(parts))).isEqualTo(ALL);
        assertThat(opened).isEmpty();
        assertThat(copySizes()).isEmpty();
        assertThat(store.isPutting()).isFalse();
    }

    @Test
    void completeAppendsThePartsAfterAGap() throws Exception {
        List<FileEntry> parts = List.of(upload(1, ONE), upload(2, TWO), upload(4, THREE));

        assertThat(complete(parts)).isEqualTo(ALL);
        assertThat(opened).containsExactly(parts.get(2));
    }

    @Test
    void aReplacedPartEndsTheEarlyConcatenation() throws Exception {
        List<FileEntry> parts = new ArrayList<>(uploadAll());
        parts.set(2, upload(3, ONE));
        fixture.scheduler.advance(Concatenations.CHECK_INTERVAL);

        assertThat(copySizes()).isEmpty();
        assertThat(complete(parts)).isEqualTo(concatenated(ONE, TWO, ONE));
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2})
    void aReplacedPartAtTheBeginningGivesANewEarlyConcatenation(int number) throws Exception {
        List<FileEntry> parts = new ArrayList<>(List.of(upload(1, ONE), upload(2, ONE)));
        parts.set(number - 1, upload(number, TWO));

        assertThat(complete(parts)).isEqualTo(number == 1 ? concatenated(TWO, ONE) : concatenated(ONE, TWO));
        assertThat(opened).isEmpty();
    }

    @Test
    void anotherListDoesNotGetTheEarlyConcatenation() throws Exception {
        List<FileEntry> parts = uploadAll();

        assertThat(complete(parts.subList(0, 2))).isEqualTo(concatenated(ONE, TWO));
        assertThat(complete(List.of(parts.get(0), parts.get(2), parts.get(1))))
                .isEqualTo(concatenated(ONE, THREE, TWO));
        assertThat(copySizes()).containsExactly(ALL.length);
    }

    @ParameterizedTest
    @CsvSource({"1, true", "2, true", "3, true", "2, false"})
    void aDamagedPartNeverBecomesAnObject(int number, boolean hasCrc) throws Exception {
        holdBackWorkers();
        List<FileEntry> parts = new ArrayList<>();
        for (byte[] content : List.of(ONE, TWO, THREE)) {
            parts.add(upload(part("u", parts.size() + 1), content, hasCrc ? crcOf(content) : Attributes.NONE));
        }
        disk.rot(part("u", number), 7);
        releaseWorkers();

        assertThat(copySizes()).isEmpty();
        assertThatThrownBy(() -> complete(parts)).hasMessageContainingAll(part("u", number) + "@", "is damaged");
        assertThat(store.isPutting()).isFalse();
    }

    @Test
    void theSha256DecidesIfTheCrcIsAbsentOrDiffers() throws Exception {
        List<FileEntry> parts = List.of(
                upload(1, ONE), upload(part("u", 2), TWO, Attributes.NONE), upload(part("u", 3), THREE, crcOf(ONE)));

        assertThat(complete(parts)).isEqualTo(ALL);
        assertThat(opened).isEmpty();
    }

    @Test
    void aMatchingCrcSavesTheSecondHash() throws Exception {
        upload(1, ONE);
        FileEntry second = register(part("u", 2), TWO, crcOf(THREE));
        holdBackWorkers();
        StoreFixture.publish(store, second, TWO);
        disk.place(second.path(), THREE); // only a SHA-256 could notice this
        releaseWorkers();

        assertThat(copySizes()).containsExactly(2 * PART_BYTES);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "visible/0000",
                FilePath.HIDDEN_PREFIX + "u/0000",
                Names.S3_PARTS + "u/000",
                Names.S3_PARTS + "u/x0000"
            })
    void otherNamesAreNotConcatenated(String prefix) throws Exception {
        upload(prefix + 1, ONE, Attributes.NONE);
        upload(prefix + 2, TWO, Attributes.NONE);

        assertThat(copySizes()).isEmpty();
    }

    // The other members.

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aMemberTakesItsEarlyConcatenationWithOrWithoutTheRecipe(boolean hasRecipe) throws Exception {
        upload(part("same size", 1), TWO, Attributes.NONE);
        upload(part("same size", 2), concatenated(ONE, THREE), Attributes.NONE);
        List<FileEntry> parts = uploadAll();
        if (hasRecipe) {
            holdRecipe(parts);
        }
        disk.failReads(name -> name.startsWith(FilePath.HIDDEN_PREFIX));

        assertThat(pull(OBJECT)).isEqualTo(ALL);
        assertThat(copySizes()).containsExactly(ALL.length);
    }

    @Test
    void aFileOfTheSameSizeLeavesTheEarlyConcatenationOfARunningUploadAlone() throws Exception {
        FileEntry other = entry("other", concatenated(THREE, TWO, ONE), 900);
        upload(1, ONE);
        upload(2, TWO);
        FileEntry last = register(part("u", 3), THREE, Attributes.NONE);
        assertThat(pull(other)).isNull();
        StoreFixture.publish(store, last, THREE);
        assertThat(pull(other)).isNull();

        assertThat(pull(OBJECT)).isEqualTo(ALL);
    }

    @Test
    void aSlowMemberTellsUploadsOfOneSizeApartByTheOrderOfTheLog() throws Exception {
        holdBackWorkers();
        List<FileEntry> aborted = uploadWithoutCrc("aborted", TWO, ONE, THREE);
        List<FileEntry> ofLater = uploadWithoutCrc("later", THREE, TWO, ONE);
        List<FileEntry> parts = uploadAll();
        delete(aborted);
        index++; // unlike the real manifest, this one shows a deletion as applied before the store learns of it
        FileEntry object = register("object", ALL, Attributes.NONE);
        delete(parts);
        FileEntry later = register("later", concatenated(THREE, TWO, ONE), Attributes.NONE);
        delete(ofLater);

        assertThat(pull(object)).isEqualTo(ALL);
        assertThat(pull(later)).isEqualTo(concatenated(THREE, TWO, ONE));
    }

    @Test
    void aCommitMayOvertakeTheRecipeAndTheLastPart() throws Exception {
        upload(1, ONE);
        upload(2, TWO);
        FileEntry last = register(part("u", 3), THREE, Attributes.NONE);
        fixture.manifest.register(OBJECT);
        fixture.scheduler.whileAsleep(pause -> {
            fixture.scheduler.skip(pause);
            assertThatNoException().isThrownBy(() -> StoreFixture.publish(store, last, THREE));
        });

        assertThat(pull(OBJECT)).isEqualTo(ALL);
    }

    @Test
    void aMemberFetchesOnlyTheRestIfTheLastPartWasDeletedBeforeItArrived() throws Exception {
        byte[] all = concatenated(ALL, ONE);
        List<FileEntry> parts = new ArrayList<>(uploadAll());
        parts.add(register(part("u", 4), ONE, Attributes.NONE));
        FileEntry object = register("object", all, Attributes.NONE);
        delete(parts);

        try (PartialFile file = store.receive(object)) {
            ByteBuffer chunk = ByteBuffer.allocate(PrefixDigests.CHUNK_BYTES);
            file.read(chunk, 0);
            assertThat(file.length()).isEqualTo(ALL.length);
            assertThat(chunk.array()).isEqualTo(Arrays.copyOf(all, chunk.capacity()));
        }
    }

    @Test
    void deletedPartsStayUntilASlowEarlyConcatenationHasAppendedThem() throws Exception {
        holdBackWorkers();
        List<FileEntry> parts = uploadAll();
        fixture.scheduler.executeWith(Runnable::run);
        delete(parts);
        fixture.scheduler.advance(Duration.ofMinutes(2));
        releaseWorkers();
        fixture.scheduler.advance(Duration.ofSeconds(10));

        assertThat(disk.ownNames("kept")).isEmpty();
        assertThat(pull(OBJECT)).isEqualTo(ALL);
    }

    @Test
    void deletedPartsStayUntilASlowPullHasAppendedThemAndItReportsItsProgress() throws Exception {
        FileEntry first = upload("first", ONE, Attributes.NONE);
        FileEntry second = register("second", TWO, Attributes.NONE);
        FileEntry third = upload(part("gap", 3), THREE, Attributes.NONE);
        holdRecipe(List.of(first, second, third));
        fixture.scheduler.whileAsleep(pause -> assertThatNoException().isThrownBy(() -> {
            assertThat(store.received(OBJECT)).isEqualTo(PART_BYTES);
            delete(List.of(third));
            fixture.scheduler.advance(Duration.ofMinutes(2));
            StoreFixture.publish(store, second, TWO);
        }));

        assertThat(pull(OBJECT)).isEqualTo(ALL);
        fixture.scheduler.advance(Duration.ofSeconds(10));
        assertThat(disk.ownNames("kept")).doesNotContain(Names.of(third));
    }

    // An early concatenation costs nothing.

    @Test
    void anAbortedUploadFreesAllItsSpaceWithinAMinute() throws Exception {
        delete(List.of(upload(1, ONE), upload(2, TWO), register(part("u", 3), ONE, Attributes.NONE), upload(4, THREE)));
        assertThat(copySizes()).containsExactly(2 * PART_BYTES);

        fixture.scheduler.advance(Duration.ofSeconds(50));
        assertThat(copySizes()).isEmpty();
        assertThat(disk.ownNames("kept")).isEmpty();
    }

    @Test
    void anIdleEarlyConcatenationEndsAndIsNotBegunAgain() throws Exception {
        upload(1, ONE);
        upload(2, TWO);
        fixture.scheduler.advance(Concatenations.IDLE_TIMEOUT.minus(Concatenations.CHECK_INTERVAL));
        upload(3, THREE);
        fixture.scheduler.advance(Concatenations.IDLE_TIMEOUT.minus(Concatenations.CHECK_INTERVAL));
        assertThat(copySizes()).hasSize(1);

        fixture.scheduler.advance(Concatenations.CHECK_INTERVAL);
        upload(4, ONE);
        assertThat(copySizes()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"put", "stream", "fetch"})
    void anEarlyConcatenationGivesWayBeforeTheTrashAndBeforeAWriteFails(String write) throws Exception {
        start(new MemoryDisk(13L * PART_BYTES));
        delete(List.of(upload("lost", bytes(PART_BYTES, 9), Attributes.NONE)));
        fixture.scheduler.advance(Duration.ofMinutes(2));
        uploadAll();
        assertThat(copySizes()).containsExactly(ALL.length);

        byte[] large = new byte[6 * PART_BYTES];
        if (write.equals("fetch")) {
            upload("large", large, Attributes.NONE);
        } else {
            try (PutFile put = store.beginPut(FilePath.of("large"), write.equals("put") ? large.length : 0)) {
                put.write(ByteBuffer.wrap(large));
            }
        }

        assertThat(copySizes()).isEmpty();
        assertThat(store.deleted("")).hasSize(1);
    }

    @Test
    void anEarlyConcatenationLeavesAsMuchSpaceFreeAsItUses() throws Exception {
        start(new MemoryDisk(8L * PART_BYTES));
        List<FileEntry> parts = uploadAll();

        assertThat(copySizes()).isEmpty();
        assertThat(complete(parts)).isEqualTo(ALL);
    }

    @Test
    void allEarlyConcatenationsTogetherLeaveAsMuchSpaceFreeAsTheyUse() throws Exception {
        start(new MemoryDisk(21L * PART_BYTES));
        holdBackWorkers();
        for (int upload = 0; upload < 5; upload++) {
            uploadWithoutCrc("u" + upload, ONE, TWO);
        }
        releaseWorkers();

        // The parts leave room for almost 11 more.
        assertThat(copySizes()).containsExactly(2 * PART_BYTES, 2 * PART_BYTES);
    }

    @Test
    void earlyConcatenationsAndTheirWorkersAreLimited() throws Exception {
        holdBackWorkers();
        for (int upload = 0; upload <= Concatenations.MAX_EARLY; upload++) {
            upload(part("u" + upload, 1), bytes("a"), Attributes.NONE);
            upload(part("u" + upload, 2), bytes("b"), Attributes.NONE);
        }
        assertThat(tasks).hasSize(Store.CONCATENATION_THREADS);

        releaseWorkers();
        assertThat(copySizes()).hasSize(Concatenations.MAX_EARLY).containsOnly(2);
    }

    @Test
    void uploadsOfOnePartDoNotCountAgainstTheLimit() throws Exception {
        for (int upload = 0; upload < Concatenations.MAX_EARLY; upload++) {
            delete(List.of(upload(part("u" + upload, 1), bytes("a"), Attributes.NONE)));
        }
        uploadAll();

        assertThat(copySizes()).containsExactly(ALL.length);
    }

    // Faults.

    @ParameterizedTest
    @CsvSource({"true, NO_ROOM", "false, NO_ROOM", "true, FAILED", "false, FAILED"})
    void aFailureAtAnyStepLeavesNoConcatenationAndNoWrongFile(boolean isOrigin, StorageException.Kind kind)
            throws Exception {
        AtomicInteger stepsLeft = new AtomicInteger();
        for (int step = 1; stepsLeft.get() <= 0; step++) {
            start();
            holdBackWorkers();
            List<FileEntry> parts = uploadAll();
            holdRecipe(parts);
            stepsLeft.set(step);
            disk.failWhen(kind, any -> stepsLeft.decrementAndGet() == 0);
            releaseWorkers();
            boolean hasEarlyFailed = stepsLeft.get() <= 0;
            try {
                assertThat(isOrigin ? complete(parts) : pull(OBJECT)).isEqualTo(ALL);
            } catch (StorageException e) {
                assertThat(hasEarlyFailed)
                        .as("an early concatenation has failed the call: %s", e)
                        .isFalse();
            }
            assertThat(store.isPutting()).isFalse();
            disk.failWhen(kind, any -> false);
            store.collect();
            fixture.scheduler.advance(
                    Concatenations.IDLE_TIMEOUT); // the call may have failed before it took the early one
            assertThat(copySizes()).isEmpty();
            aCloseLeavesNothingOpenAndNoConcatenation();
        }
        start();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void afterACrashAtAnyStepTheConcatenationIsGoneAndCompleteStillWorks(boolean isOrigin) throws Exception {
        holdBackWorkers();
        List<FileEntry> parts = uploadAll();
        disk.settle();
        List<MemoryDisk> crashes = new ArrayList<>();
        disk.watch(new MemoryDisk.Watcher() {
            @Override
            public void changed(MemoryDisk changed) {
                crashes.add(changed.now());
            }

            @Override
            public void syncs(MemoryDisk synced) {
                crashes.addAll(synced.powerLosses(MemoryDisk.Loss.IN_ORDER));
            }
        });
        releaseWorkers();
        assertThat(isOrigin ? complete(parts) : pull(OBJECT)).isEqualTo(ALL);
        disk.watch(null);

        assertThat(crashes).hasSizeGreaterThan(parts.size());
        for (MemoryDisk crashed : crashes) {
            store.close();
            disk = crashed;
            store = fixture.start(disk);
            assertThat(copySizes()).isEmpty();
            assertThat(disk.bytes(Names.inKept(Names.of(OBJECT)))).isIn(null, ALL);
            assertThat(complete(parts)).isEqualTo(ALL);
        }
    }
}
