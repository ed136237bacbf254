package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.GroupId;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.store.JournalRecord.Note;
import io.filereplication.trash.Trash;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The content of a stopped node's journal.
 *
 * @param history the history of the files; empty if none is recorded
 * @param isDistrusted true if the node has found that the files do not match its manifest
 * @param appliedIndex the last log index that the journal knows, or -1
 * @param published the published files, in path order
 * @param deleted the files that recently lost their path, with those of the trash. An iteration reads the disk, because
 *     they may not fit into the heap
 */
public record StoredJournal(
        String history,
        boolean isDistrusted,
        long appliedIndex,
        List<FileEntry> published,
        Iterable<DeletedFile> deleted) {

    /** The content of a storage root that no node has used. */
    public static final StoredJournal EMPTY = new StoredJournal("", false, -1, List.of(), List.of());

    /**
     * Reads the journal without changing the disk.
     *
     * @throws StorageException if the disk fails, or if the journal belongs to another group or a newer build
     */
    public static StoredJournal read(Disk disk, GroupId group, NodeLog log) throws StorageException {
        Journal journal = Journal.inspect(disk, group, log);
        Supplier<Stream<DeletedFile>> inTrash = Trash.readAll(disk, log);
        List<DeletedFile> recent =
                journal.takeRemoved(Stream::empty).stream().map(Removed::file).toList();
        return new StoredJournal(
                journal.note(Note.HISTORY),
                !journal.note(Note.DISTRUST).isEmpty(),
                lastIndex(journal),
                journal.published().values().stream().map(PublishedFile::entry).toList(),
                () -> Stream.concat(inTrash.get(), recent.stream()).iterator());
    }

    /** Returns the group of a used storage root's journal, if it has one. Reads only headers, and takes no lock. */
    public static Optional<GroupId> groupOf(Path storageRoot) throws IOException {
        try (DirectoryStream<Path> files = Files.newDirectoryStream(storageRoot.resolve(Names.OWN))) {
            for (Path file : files) {
                GroupId group = Journal.groupOf(file);
                if (group != null) {
                    return Optional.of(group);
                }
            }
            return Optional.empty();
        }
    }

    /**
     * Returns the last log index that the journal reflects. This can be one more than the recorded index, because the
     * puller is notified of a change before the applied index advances.
     */
    private static long lastIndex(Journal journal) {
        long next = journal.appliedIndex() + 1;
        return journal.published().values().stream()
                        .anyMatch(file -> file.entry().contentLsn().index() == next)
                ? next
                : next - 1;
    }
}
