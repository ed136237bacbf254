package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.disk.MemoryDisk;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A deleted file is removed from its path even if the journal and the disk disagree. Files that other programs wrote
 * are not removed.
 */
class PullerLeftoversTest {
    private static final byte[] OLD = content("old");
    private static final byte[] NEW = content("new");

    private OneNode node = new OneNode().started();
    private FileEntry entry;

    @BeforeEach
    void publish() {
        entry = pull(OLD);
    }

    @AfterEach
    void close() {
        node.close();
    }

    private FileEntry pull(byte[] content) {
        node.fetcher.has(A, content);
        FileEntry pulled = node.manifest.register(PATH, content, A);
        node.run();
        node.assertHere(pulled);
        return pulled;
    }

    private void delete() {
        node.manifest.delete(PATH);
        node.run();
    }

    /** Starts a process on {@code disk}, whose snapshot has {@code entries}. Its writer session is not open yet. */
    private void restart(MemoryDisk disk, long index, FileEntry... entries) {
        OneNode next = new OneNode(settings -> settings, disk);
        next.manifest.history(node.manifest.history());
        next.manifest.install(index, List.of(entries));
        node.close();
        node = next;
    }

    private MemoryDisk withoutJournal() {
        MemoryDisk disk = node.files.disk.kill();
        disk.loseJournal();
        return disk;
    }

    private void catchUp() {
        node.started().advance(Duration.ofSeconds(5));
    }

    private void assertDeleted(FileEntry deleted) {
        node.assertNotHere(PATH);
        assertThat(node.removed).containsExactly(PATH);
        assertThat(node.files.files().deleted(""))
                .extracting(DeletedFile::entry)
                .contains(deleted);
    }

    @Test
    void aDeleteReplayedAtStartupRemovesTheFileEvenIfTheJournalIsLost() {
        restart(withoutJournal(), 0, entry);
        delete();
        catchUp();
        assertDeleted(entry);
    }

    @Test
    void aDeleteIsNotForgottenAfterAnErrorEvenIfTheJournalIsLost() {
        restart(withoutJournal(), 0, entry);
        node.files.disk.failBelow("db");
        delete();
        catchUp();
        node.assertStillThere(PATH);

        node.files.disk.failBelow(null);
        node.puller.runCatchUp();
        node.run();
        assertDeleted(entry);
    }

    @Test
    void aDeleteRemovesAFileThatWasNotYetHashedAfterTheJournalWasLost() {
        restart(withoutJournal(), 0, entry);
        node.puller.pause();
        catchUp();
        assertThat(node.files.files().published(PATH)).isNull();
        delete();
        assertDeleted(entry);
    }

    @Test
    void aDeleteRemovesTheFileEvenIfTheJournalIsOlderThanTheFile() {
        MemoryDisk disk = node.files.disk.now();
        FileEntry newer = pull(NEW);
        disk.place(PATH, NEW);
        restart(disk, 1, newer);
        delete();
        catchUp();
        assertDeleted(newer);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aPathThatIsDeletedTwiceIsRemovedEvenIfTheJournalIsLost(boolean hasSecondVersion) {
        MemoryDisk disk = withoutJournal();
        if (hasSecondVersion) {
            disk.place(PATH, NEW);
        }
        restart(disk, 0, entry);
        delete();
        FileEntry second = node.manifest.register(PATH, NEW, A);
        delete();
        catchUp();
        assertDeleted(hasSecondVersion ? second : entry);
    }

    @Test
    void aDeleteDoesNotRemoveAnUnknownFileWithDifferentContent() {
        MemoryDisk disk = withoutJournal();
        disk.place(PATH, NEW);
        restart(disk, 0, entry);
        delete();
        catchUp();
        assertThat(node.files.read(PATH)).isEqualTo(NEW);
    }

    /**
     * The application has written the file again in order to register it. The delete was carried out before the
     * restart, so its replay must not remove the new file.
     */
    @Test
    void aReplayedDeleteDoesNotRemoveAnIdenticalFileWrittenAfterTheRemoval() {
        delete();
        node.files.disk.place(PATH, OLD);
        node.files.disk.touch(PATH, Instant.EPOCH);
        restart(node.files.disk.kill(), 0, entry);
        delete();
        catchUp();
        node.assertStillThere(PATH);
    }

    @Test
    void aReplayedDeleteDoesNotRemoveAnIdenticalFileWrittenAfterStartup() {
        MemoryDisk disk = withoutJournal();
        disk.touch(PATH, Instant.ofEpochMilli(node.begunMillis).plusSeconds(1));
        restart(disk, 0, entry);
        delete();
        catchUp();
        node.assertStillThere(PATH);
    }

    @Test
    void aDeletedFileThatReappearsFromADiskBackupIsRemovedAgain() {
        MemoryDisk copy = node.files.disk.now();
        delete();
        restart(restored(copy, PATH), 1);
        catchUp();
        assertDeleted(entry);
    }

    @Test
    void aDeleteRemovesAnOlderVersionThatWasRestoredFromADiskBackup() {
        MemoryDisk copy = node.files.disk.now();
        FileEntry newer = pull(NEW);
        restart(restored(copy, PATH), 1, newer);
        delete();
        catchUp();
        assertDeleted(entry);
    }

    @Test
    void aFileWithTheTimestampOfADeletedFileButDifferentContentIsNotRemoved() {
        MemoryDisk copy = node.files.disk.now();
        delete();
        MemoryDisk disk = restored(copy, PATH);
        disk.rot(PATH.value(), 0);
        restart(disk, 1);
        catchUp();
        node.assertStillThere(PATH);
    }

    @Test
    void aDeleteRemovesTheFileAfterTheStorageWasMovedToAnotherDisk() {
        MemoryDisk disk = node.files.disk.kill();
        disk.moveToAnotherDisk();
        restart(disk, 0, entry);
        delete();
        catchUp();
        assertDeleted(entry);
    }

    private MemoryDisk restored(MemoryDisk copy, FilePath path) {
        MemoryDisk disk = node.files.disk.kill();
        disk.restore(path, copy);
        return disk;
    }
}
