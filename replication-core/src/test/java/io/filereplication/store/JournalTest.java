package io.filereplication.store;

import static io.filereplication.store.StoreFixture.GROUP;
import static io.filereplication.store.StoreFixture.entry;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.StorageException.Kind;
import io.filereplication.disk.Disk;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.disk.RecordCodec;
import io.filereplication.log.NodeLog;
import io.filereplication.store.JournalRecord.Note;
import io.filereplication.store.JournalRecord.Part;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Format of the journal, torn records, and the replacement of an old journal by a new one. */
final class JournalTest {
    private static final NodeLog LOG = NodeLog.of(GROUP, () -> 0);

    private MemoryDisk disk = new MemoryDisk();

    private Journal open() throws StorageException {
        return open(GROUP);
    }

    private Journal open(GroupId group) throws StorageException {
        disk.makeDirectory(Names.OWN);
        disk.sync("");
        return Journal.open(disk, group, LOG);
    }

    private static PublishedFile file(String path, int number) {
        return new PublishedFile(entry(path, new byte[number], number), new FileStamp(number, number, number), false);
    }

    private static void publish(Journal journal, long index, PublishedFile... files) throws StorageException {
        change(journal, JournalRecord.ofSwitch(1_000 + index, index, List.of(files), List.of()));
    }

    private static void change(Journal journal, JournalRecord record) throws StorageException {
        journal.write(record);
        journal.apply(record);
    }

    private static String files(Journal journal) {
        return journal.page(null, 100).stream()
                .map(file -> file.path() + ":" + file.stamp().inode() + (file.isDoubted() ? "?" : ""))
                .collect(Collectors.joining(" "));
    }

    private String journalName() throws StorageException {
        return Names.OWN + "/"
                + disk.list(Names.OWN).stream()
                        .filter(name -> name.startsWith("journal-"))
                        .findFirst()
                        .orElseThrow();
    }

    @Test
    void theTimeOfAHistoryMismatchSurvivesACompactionByAnOldBuild() throws StorageException {
        Journal journal = open();
        journal.note(Map.of(Note.DISTRUST, "another history (noticed at 2026-01-02T03:04:05.006Z)"), 0, 3);

        assertThat(journal.distrustedAt()).isEqualTo(Instant.parse("2026-01-02T03:04:05.006Z"));
    }

    @Test
    void theStoredAppliedIndexIncludesAFilePublishedOneEntryAheadOfTheRecordedIndex() throws Exception {
        try (Journal journal = open()) {
            publish(journal, 19, file("a", 20));
        }

        assertThat(StoredJournal.read(disk, GROUP, LOG).appliedIndex()).isEqualTo(20);
    }

    @Test
    void publishedFilesRemovalsAndNotesSurviveAPowerLossAndACompaction() throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1), file("b", 2));
        publish(journal, 2, file("a", 3), file("c", 4).doubted());
        change(journal, JournalRecord.ofSwitch(2_000, 3, List.of(), List.of(FilePath.of("b"))));
        journal.note(Map.of(Note.DISTRUST, "another history"), 2_001, 3);
        journal.note(Map.of(Note.SCRUB, "half"), 2_002, 3);
        for (int i = 0; i < 2; i++) {
            journal.close();
            disk = disk.losePower();
            journal = open();
            assertThat(files(journal)).isEqualTo("a:3 c:4?");
            assertThat(journal.note(Note.SCRUB)).isEqualTo("half");
            assertThat(journal.distrustedAt()).isEqualTo(Instant.ofEpochMilli(2_001));
            assertThat(journal.appliedIndex()).isEqualTo(3);
            List<Removed> removed = new ArrayList<>();
            removed.addAll(journal.takeRemoved(removed::stream));
            assertThat(removed.stream().map(Removed::file))
                    .extracting(file -> file.entry().path() + "@" + file.at().toEpochMilli())
                    .containsExactlyInAnyOrder("a@1002", "b@2000");
            journal.renew();
        }
        journal.close();
        disk.assertNothingOpen();
    }

    /**
     * Compares the bytes with the format that {@link JournalRecord} documents. If this test fails, the format has
     * changed: raise its version and keep reading the old one.
     */
    @Test
    void serializesARecordInTheDocumentedFormat() {
        byte[] digest = new byte[Sha256.BYTES];
        Arrays.fill(digest, (byte) 0xd1);
        Lsn at = new Lsn(7, 2);
        FileEntry entry = new FileEntry(
                FilePath.of("d/a"),
                Sha256.of(digest),
                5,
                NodeId.of("n1"),
                Instant.ofEpochMilli(6),
                Attributes.of(Map.of("k", "v")),
                at,
                at);
        JournalRecord record = new JournalRecord(
                Part.END_OF_CHECKPOINT,
                1,
                2,
                List.of(new PublishedFile(entry, new FileStamp(5, 3, 4), false)),
                List.of(FilePath.of("b")),
                List.of(new DeletedFile(entry, Instant.ofEpochMilli(8))),
                Map.of(Note.DISTRUST, "no"));
        String written = "0003642f61" + "d1".repeat(32) + "0000000000000005" + "0000000000000007" + "00000002"
                + "0000000000000006" + "026e31" + "01016b000176";

        assertThat(HexFormat.of().formatHex(record.toBytes()))
                .isEqualTo("02" + "0000000000000001" + "0000000000000002"
                        + "00000001" + written + "0000000000000003" + "0000000000000004"
                        + "00000001" + "000162"
                        + "00000001" + written + "0000000000000008"
                        + "01" + "01" + "00000002" + "6e6f");
        JournalRecord read = JournalRecord.parse(ByteBuffer.wrap(record.toBytes()), new RecordCodec.Origins());
        assertThat(read.toBytes()).isEqualTo(record.toBytes());
        assertThat(read.given().get(0).entry()).isEqualTo(entry);
    }

    /** A crash can leave a part of the last record. Earlier records stay valid, and the next process can append. */
    @Test
    void toleratesATornRecordAtEveryByte() throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1));
        String name = journalName();
        byte[] before = Objects.requireNonNull(disk.bytes(name));
        publish(journal, 2, file("b", 2));
        byte[] after = Objects.requireNonNull(disk.bytes(name));
        int from = Arrays.mismatch(before, after);
        int to = after.length;
        while (after[to - 1] == 0) {
            to--;
        }
        journal.close();
        MemoryDisk intactDisk = disk;
        for (int end = from; end < to; end++) {
            disk = intactDisk.now();
            try (Disk.Writer out = disk.write(name)) {
                out.write(ByteBuffer.wrap(new byte[to - end]), end);
            }
            journal = open();
            assertThat(files(journal)).isEqualTo("a:1");
            publish(journal, 3, file("c", 3));
            journal.close();
            disk = disk.losePower();
            journal = open();
            assertThat(files(journal)).isEqualTo("a:1 c:3");
            journal.close();
        }
    }

    @Test
    void readingStopsBeforeARecordWithAFlippedBit() throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1));
        String name = journalName();
        publish(journal, 2, file("b", 2));
        journal.close();
        MemoryDisk intactDisk = disk;
        byte[] bytes = Objects.requireNonNull(disk.bytes(name));
        int to = bytes.length;
        while (bytes[to - 1] == 0) {
            to--;
        }
        for (int offset = 0; offset < to; offset += 3) {
            disk = intactDisk.now();
            disk.rot(name, offset);
            journal = open();
            assertThat(files(journal)).isIn("", "a:1");
            journal.close();
        }
    }

    /** A journal of another group or of a newer build is rejected and not changed. */
    @Test
    void rejectsAJournalOfAnotherGroupOrWithANewerFormat() throws Exception {
        open().close();
        assertThatThrownBy(() -> open(new GroupId(new UUID(0, 1))))
                .hasMessageContaining("give this group a root of its own");
        ByteBuffer header = ByteBuffer.wrap(Objects.requireNonNull(disk.bytes(journalName())));
        header.putInt(8, Journal.VERSION + 1);
        CRC32C crc = new CRC32C();
        crc.update(header.array(), 0, 28);
        header.putInt(28, (int) crc.getValue());
        try (Disk.Writer out = disk.write(journalName())) {
            out.write(header, 0);
        }
        assertThatThrownBy(this::open).hasMessageContaining("start the newer build again");
        disk.assertNothingOpen();
    }

    /**
     * A record with a valid checksum but unknown content comes from a newer build. It must not be skipped like a torn
     * record.
     */
    @Test
    void rejectsARecordOfANewerBuildAndLeavesTheJournalUnchanged() throws Exception {
        Journal journal = open();
        // Write a text note last, because append() finds the end of the journal by its last non-zero byte.
        journal.note(Map.of(Note.SCRUB, "half"), 1, 1);
        journal.close();
        byte[] known = JournalRecord.ofSwitch(1, 2, List.of(), List.of()).toBytes();
        byte[] newPart = known.clone();
        newPart[0] = 3;
        byte[] newNote = Arrays.copyOf(known, known.length + 5);
        newNote[known.length - 1] = 1;
        newNote[known.length] = 3;
        byte[] newField = Arrays.copyOf(known, known.length + 1);
        MemoryDisk intactDisk = disk;
        for (byte[] payload : List.of(newPart, newNote, newField)) {
            disk = intactDisk.now();
            byte[] before = append(payload);
            assertThatThrownBy(this::open)
                    .isInstanceOf(StorageException.class)
                    .hasMessageContaining("start the newer build again");
            assertThat(disk.bytes(journalName())).isEqualTo(before);
            disk.assertNothingOpen();
        }
        disk = intactDisk.now();
        append(known);
        open().close();
    }

    /** Appends a record with this payload, and returns the content of the journal. */
    private byte[] append(byte[] payload) throws StorageException {
        int end = usedBytes(journalName());
        CRC32C crc = new CRC32C();
        crc.update(payload);
        ByteBuffer frame = ByteBuffer.allocate(8 + payload.length)
                .putInt(payload.length)
                .putInt((int) crc.getValue())
                .put(payload)
                .flip();
        try (Disk.Writer out = disk.write(journalName())) {
            out.write(frame, end);
        }
        return Objects.requireNonNull(disk.bytes(journalName()));
    }

    /** The old journal is deleted after the new one is durable. */
    @Test
    @Tag("slow")
    void aLongJournalIsCompactedWithoutLosingFiles() throws Exception {
        Journal journal = open();
        String first = journalName();
        PublishedFile[] files = new PublishedFile[1_000];
        for (int i = 0; journalName().equals(first); i++) {
            assertThat(i).isLessThan(1_000);
            for (int j = 0; j < files.length; j++) {
                files[j] = file("a".repeat(100) + j, i % 7);
            }
            publish(journal, i, files);
        }
        journal.close();
        disk = disk.losePower();
        journal = open();
        assertThat(journal.published()).hasSize(files.length);
        journal.close();
    }

    /** After a failed fsync, the state of the old journal is unknown. A new journal gets all records. */
    @Test
    void theNextWriteAfterAFailedFsyncStartsANewJournalFile() throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1));
        String first = journalName();
        disk.failWhen(Kind.FAILED, step -> step.equals("sync " + first));
        assertThatThrownBy(() -> publish(journal, 2, file("b", 2))).isInstanceOf(StorageException.class);
        disk.failWhen(Kind.FAILED, step -> false);
        publish(journal, 3, file("c", 3));
        assertThat(journalName()).isNotEqualTo(first);
        journal.close();
        disk = disk.losePower();
        Journal next = open();
        assertThat(files(next)).isEqualTo("a:1 c:3");
        next.close();
    }

    /**
     * After the failed fsync, the next process reads a record that is only in the page cache, and must make it durable
     * before appending.
     */
    @Test
    void aRecordWhoseFsyncFailedIsMadeDurableByTheNextProcess() throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1));
        disk.failWhen(Kind.FAILED, step -> step.startsWith("sync"));
        assertThatThrownBy(() -> publish(journal, 2, file("b", 2))).isInstanceOf(StorageException.class);
        disk.failWhen(Kind.FAILED, step -> false);
        journal.close();
        disk = disk.kill();
        Journal next = open();
        publish(next, 3, file("c", 3));
        next.close();
        disk = disk.losePower();
        Journal last = open();
        assertThat(files(last)).isEqualTo("a:1 b:2 c:3");
        last.close();
    }

    /** The journal preallocates space for the records of deletions. */
    @Test
    void removalsCanStillBeRecordedOnAFullDisk() throws Exception {
        Journal journal = open();
        PublishedFile[] files = new PublishedFile[500];
        for (int i = 0; i < files.length; i++) {
            files[i] = file("f" + i, i);
        }
        publish(journal, 1, files);
        disk.fill();
        assertThatThrownBy(() -> {
                    for (int i = 0; i < 1_000; i++) {
                        publish(journal, i, files);
                    }
                })
                .isInstanceOfSatisfying(
                        StorageException.class, e -> assertThat(e.kind()).isEqualTo(Kind.NO_ROOM));
        for (PublishedFile file : files) {
            change(journal, JournalRecord.ofSwitch(1, 2, List.of(), List.of(file.path())));
        }
        assertThat(journal.published()).isEmpty();
        journal.close();
    }

    /** Returns the length of a file without the zeros at its end. */
    private int usedBytes(String name) {
        byte[] bytes = Objects.requireNonNull(disk.bytes(name));
        int end = bytes.length;
        while (bytes[end - 1] == 0) {
            end--;
        }
        return end;
    }

    private Journal openAfterPowerLoss() throws StorageException {
        disk = disk.losePower();
        return open();
    }

    private static void remove(Journal journal, long index, PublishedFile... files) throws StorageException {
        List<FilePath> paths = Stream.of(files).map(PublishedFile::path).toList();
        change(journal, JournalRecord.ofSwitch(1_000 + index, index, List.of(), paths));
    }

    /** The ways in which a crash can damage the last write. */
    enum Tear {
        ZEROS,
        CUT_IN_THE_FRAME,
        CUT_IN_THE_PAYLOAD,
        WRONG_BYTE
    }

    private void tear(String name, int recordOffset, Tear tear) throws StorageException {
        int end = usedBytes(name);
        try (Disk.Writer out = disk.write(name)) {
            switch (tear) {
                case ZEROS -> out.write(ByteBuffer.allocate(end - recordOffset), recordOffset);
                case CUT_IN_THE_FRAME -> out.truncate(recordOffset + 1L);
                case CUT_IN_THE_PAYLOAD -> out.truncate(end - 1L);
                case WRONG_BYTE -> disk.rot(name, end - 1);
            }
        }
    }

    @ParameterizedTest
    @EnumSource
    void aNewJournalWithATornCheckpointDoesNotReplaceTheOldOne(Tear tear) throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1));
        disk.failWhen(Kind.FAILED, step -> step.startsWith("delete"));
        assertThatThrownBy(journal::renew).isInstanceOf(StorageException.class);
        disk = disk.kill();
        int headerBytes = 32;
        tear(Names.OWN + "/journal-2", headerBytes, tear);

        assertThat(files(open())).isEqualTo("a:1");
    }

    /** The first start may crash before it has repeated the renames of these switches. */
    @ParameterizedTest
    @EnumSource
    void theSwitchesBeforeATornRecordCanStillBeFinishedByTheSecondStart(Tear tear) throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1));
        journal.note(Map.of(Note.SCRUB, "ends without a zero"), 1, 1);
        int offset = usedBytes(journalName());
        publish(journal, 2, file("b", 2));
        tear(journalName(), offset, tear);
        open().close();

        assertThat(openAfterPowerLoss().takeFormer()).containsOnlyKeys(FilePath.of("a"));
    }

    @Test
    void aRecordThatIsLargerThanTheReadBufferIsNotMistakenForATornOne() throws Exception {
        publish(open(), 1, thousandFiles());

        assertThat(openAfterPowerLoss().published()).hasSize(1_000);
    }

    private static PublishedFile[] thousandFiles() {
        return IntStream.range(0, 1_000).mapToObj(i -> file("f" + i, 1)).toArray(PublishedFile[]::new);
    }

    @Test
    void aCheckpointOfSeveralRecordsHasAllFiles() throws Exception {
        Journal journal = open();
        publish(journal, 1, thousandFiles());
        publish(journal, 2, file("a", 2));

        journal.renew();

        assertThat(openAfterPowerLoss().published()).hasSize(1_001);
    }

    @Test
    void theReadableDeletionsOfADamagedCheckpointSurviveTheNextStart() throws Exception {
        Journal journal = open();
        publish(journal, 1, thousandFiles());
        remove(journal, 2, thousandFiles());
        openAfterPowerLoss().renew();
        disk.settle();
        disk.rot(journalName(), usedBytes(journalName()) - 1);
        open().close();

        assertThat(openAfterPowerLoss().takeRemoved(Stream::of)).hasSize(1_000);
    }

    @Test
    void aRecordBehindADamagedOneDoesNotReturnWhenANewRecordFillsTheGap() throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1));
        journal.note(Map.of(Note.SCRUB, "1"), 1, 1);
        int inNote = usedBytes(journalName()) - 1;
        remove(journal, 2, file("a", 1));
        disk.rot(journalName(), inNote);

        open().note(Map.of(Note.SCRUB, "2"), 1, 1);

        assertThat(files(openAfterPowerLoss())).isEqualTo("a:1");
    }

    /** The start finishes the record's switch, without appending anything. */
    @Test
    void aRecordThatAStartHasReadIsDurable() throws Exception {
        Journal journal = open();
        disk.failWhen(Kind.FAILED, step -> step.startsWith("sync"));
        assertThatThrownBy(() -> publish(journal, 1, file("a", 1))).isInstanceOf(StorageException.class);
        disk = disk.kill();

        assertThat(files(open())).isEqualTo("a:1");
        assertThat(files(openAfterPowerLoss())).isEqualTo("a:1");
    }

    @Test
    void aStartFinishesACompactionThatWasKilledBeforeItsLastFsync() throws Exception {
        Journal journal = open();
        disk.failWhen(Kind.FAILED, step -> step.equals("sync " + Names.OWN) || step.startsWith("delete"));
        assertThatThrownBy(journal::renew).isInstanceOf(StorageException.class);
        disk = disk.kill();

        publish(open(), 1, file("a", 1));

        assertThat(disk.list(Names.OWN)).containsExactly("journal-2");
        assertThat(files(openAfterPowerLoss())).isEqualTo("a:1");
    }

    /** A start prefers the newest complete journal, so a failed compaction must not leave one behind. */
    @ParameterizedTest
    @ValueSource(strings = {"sync .*-2", "sync .filereplication", "(sync|delete) .*-2"})
    void aFailedCompactionHidesNoLaterRecord(String failingSteps) throws Exception {
        Journal journal = open();
        disk.failWhen(Kind.FAILED, step -> step.matches(failingSteps));
        assertThatThrownBy(journal::renew).isInstanceOf(StorageException.class);
        disk.failWhen(Kind.FAILED, step -> false);

        publish(journal, 1, file("a", 1));

        List<MemoryDisk> crashes = new ArrayList<>(disk.powerLosses(MemoryDisk.Loss.IN_ORDER));
        crashes.add(disk.kill()); // keeps the bytes whose fsync has failed
        for (MemoryDisk crashed : crashes) {
            disk = crashed;
            assertThat(files(open())).isEqualTo("a:1");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"sync .*-2", "(sync|delete) .*-2"})
    void aRemovalIsRecordedOnAFullDiskAfterAFailedCompaction(String failingSteps) throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1));
        disk.failWhen(Kind.FAILED, step -> step.matches(failingSteps));
        assertThatThrownBy(() -> journal.forgetRemoved(1, 2)).isInstanceOf(StorageException.class);
        disk.failWhen(Kind.NO_ROOM, step -> step.startsWith("create"));

        remove(journal, 3, file("a", 1));

        assertThat(files(openAfterPowerLoss())).isEmpty();
    }

    @Test
    void noRecordIsAcceptedIfTheCompactionBeforeItLeavesANewerJournalBehind() throws Exception {
        Journal journal = open();
        failToForgetRemoved(journal);
        disk.failWhen(Kind.FAILED, step -> step.matches("(sync|delete) .*-2"));

        assertThatThrownBy(() -> publish(journal, 3, file("a", 1))).isInstanceOf(StorageException.class);
    }

    /** Afterwards, a compaction is due. */
    private void failToForgetRemoved(Journal journal) {
        disk.failWhen(Kind.NO_ROOM, step -> step.startsWith("create"));
        assertThatThrownBy(() -> journal.forgetRemoved(1, 2)).isInstanceOf(StorageException.class);
    }

    @Test
    void aDiscardedFileStaysDiscardedEvenIfTheCompactionFails() throws Exception {
        Journal journal = open();
        PublishedFile file = file("a", 1);
        publish(journal, 1, file);
        remove(journal, 2, file);
        journal.writeLater(new Removed(new DeletedFile(file.entry(), Instant.ofEpochMilli(1_002)), true).discarded());

        failToForgetRemoved(journal);

        assertThat(openAfterPowerLoss().takeRemoved(Stream::of)).isNotEmpty().noneMatch(Removed::goesToTrash);
    }

    @Test
    void aFileThatIsPublishedAgainNoLongerCountsAsDeleted() throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1));
        remove(journal, 2, file("a", 1));
        publish(journal, 3, file("a", 1));

        assertThat(openAfterPowerLoss().takeRemoved(Stream::of)).isEmpty();
    }

    /** The new journal has no record from which a start could repeat the deletion. */
    @Test
    void aCompactionMakesTheDeletionOfADirectoryByTheLastProcessDurable() throws Exception {
        Journal journal = open();
        disk.place(FilePath.of("d/a"), new byte[1]);
        remove(journal, 1, file("d/a", 1));
        disk.delete("d/a");
        disk.delete("d");
        disk = disk.kill();

        Journal.open(disk, GROUP, LOG).renew();

        assertThat(disk.losePower().published()).isEmpty();
    }

    @Test
    void settlingRecordsWhichFilesAFailedSwitchHasLeftAtTheirPaths() throws Exception {
        Journal journal = open();
        disk.place(FilePath.of("a"), new byte[1]);
        PublishedFile left =
                new PublishedFile(entry("a", new byte[1], 1), disk.stat("a").stamp(), false);
        publish(journal, 2, file("a", 2), file("b", 2));
        journal.stays(left);
        journal.stays(file("b", 2).doubted());

        journal.settle(1);

        assertThat(openAfterPowerLoss().page(null, 9))
                .extracting(PublishedFile::entry)
                .containsExactly(left.entry());
    }

    /** A view has a hard link to the old inode, so it shows only bytes that were written in place. */
    @Test
    void anOverwrittenFileIsDoubtedAndReportedToViewsIfItHasKeptItsInode() throws Exception {
        Journal journal = open();
        publish(journal, 1, file("a", 1), file("b", 2));
        List<FilePath> reported = new ArrayList<>();
        journal.watchers.add(reported::add);

        journal.overwritten(journal.get(FilePath.of("a")), new FileStamp(1, 9, 1));
        journal.overwritten(journal.get(FilePath.of("b")), new FileStamp(2, 9, 9));

        assertThat(files(journal)).isEqualTo("a:1? b:2?");
        assertThat(reported).containsExactly(FilePath.of("a"));
    }

    /** Returns a file that is large enough for the index by content. Its digest is zero except for the last byte. */
    private static PublishedFile largeFile(String path, int lastByte, long inode) {
        byte[] digest = new byte[Sha256.BYTES];
        digest[Sha256.BYTES - 1] = (byte) lastByte;
        Lsn at = new Lsn(1, 0);
        FileEntry entry = new FileEntry(
                FilePath.of(path),
                Sha256.of(digest),
                2 << 20,
                StoreFixture.OTHER,
                Instant.EPOCH,
                Attributes.NONE,
                at,
                at);
        return new PublishedFile(entry, new FileStamp(entry.sizeBytes(), 1, inode), false);
    }

    @Test
    void aLookupByContentIgnoresADifferentDigestWithTheSameHashCode() throws Exception {
        PublishedFile wanted = largeFile("a", 1, 1);
        PublishedFile other = largeFile("b", 2, 2);
        Journal journal = open();
        publish(journal, 1, wanted, other);

        assertThat(other.entry().sha256()).hasSameHashCodeAs(wanted.entry().sha256());
        assertThat(journal.withContent(wanted.entry().sha256())).containsExactly(wanted);
    }

    @Test
    void aReplacedFileMayHaveAnyInodeButIsNoEvidenceOfContent() throws Exception {
        PublishedFile file = largeFile("a", 1, 1);
        Sha256 content = file.entry().sha256();
        Journal journal = open();
        publish(journal, 1, file);

        journal.overwritten(file, new FileStamp(1, 1, 9));

        assertThat(journal.withInode(content, 9))
                .extracting(PublishedFile::path)
                .containsExactly(file.path());
        assertThat(journal.hasInode(content, 9)).isFalse();
        assertThat(journal.withContent(content)).isEmpty();
    }
}
