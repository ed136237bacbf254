package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.GroupId;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.FileStamp;
import io.filereplication.log.NodeLog;
import io.filereplication.store.JournalRecord.Note;
import io.filereplication.trash.Trash;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The content of a stopped node's journal.
 *
 * @param history the history of the files; empty if none is recorded
 * @param isDistrusted true if the node has found that the files do not match its manifest
 * @param appliedIndex the last log index that the journal knows, or -1
 * @param published the published files, in path order
 * @param deleted the files that recently lost their path, with those of the trash
 */
public record StoredJournal(
        String history, boolean isDistrusted, long appliedIndex, List<FileEntry> published, List<DeletedFile> deleted) {

    /** The content of a storage root that no node has used. */
    public static final StoredJournal EMPTY = new StoredJournal("", false, -1, List.of(), List.of());

    /**
     * Reads the journal without changing the disk.
     *
     * @throws StorageException also if the journal belongs to another group or a newer build
     */
    public static StoredJournal read(Disk disk, GroupId group, NodeLog log) throws StorageException {
        try (Journal journal = Journal.open(new DryRunDisk(disk), group, log)) {
            List<DeletedFile> deleted = new ArrayList<>(Trash.readAll(disk, log));
            journal.takeRemoved(Stream::empty).forEach(file -> deleted.add(file.file()));
            return new StoredJournal(
                    journal.note(Note.HISTORY),
                    !journal.note(Note.DISTRUST).isEmpty(),
                    lastIndex(journal),
                    journal.published().values().stream()
                            .map(PublishedFile::entry)
                            .toList(),
                    deleted);
        }
    }

    /** The puller hears a change before the manifest shows it as applied, so a switch can be one entry ahead of the index in its record. */
    private static long lastIndex(Journal journal) {
        long next = journal.appliedIndex() + 1;
        return journal.published().values().stream()
                        .anyMatch(file -> file.entry().contentLsn().index() == next)
                ? next
                : next - 1;
    }

    /** Discards the repairs that opening a journal writes. */
    private record DryRunDisk(Disk disk) implements Disk {
        @Override
        public @Nullable Seen stat(String name) throws StorageException {
            return disk.stat(name);
        }

        @Override
        public boolean hasSecondName(String name) throws StorageException {
            return disk.hasSecondName(name);
        }

        @Override
        public List<String> list(String directory) throws StorageException {
            return disk.list(directory);
        }

        @Override
        public @Nullable Reader read(String name) throws StorageException {
            return disk.read(name);
        }

        @Override
        public Space space() throws StorageException {
            return disk.space();
        }

        @Override
        public Writer write(String name) {
            return new DiscardingWriter();
        }

        @Override
        public boolean delete(String name) {
            return false;
        }

        @Override
        public void link(String name, String other) {}

        @Override
        public void rename(String name, String other) {}

        @Override
        public void makeDirectory(String name) {}

        @Override
        public void sync(String name) {}

        @Override
        public void close() {}
    }

    private static final class DiscardingWriter implements Disk.Writer {
        @Override
        public long length() {
            return 0;
        }

        @Override
        public int read(ByteBuffer target, long position) {
            return -1;
        }

        @Override
        public FileStamp sync() {
            return new FileStamp(0, 0, 0);
        }

        @Override
        public void write(ByteBuffer bytes, long position) {}

        @Override
        public void truncate(long length) {}

        @Override
        public void close() {}
    }
}
