package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.disk.Names;
import java.time.Instant;
import java.util.List;
import java.util.function.Predicate;

/**
 * A kept file that has lost its path.
 *
 * @param isLost true if a user has lost the file, so that it belongs into the trash. False for a hidden file, an empty marker of S3, the old path of a moved
 *     file, and after the trash was emptied
 * @param appliedIndex the index of the manifest when this node noticed the loss. After a restart it may be a later one
 */
record Removed(DeletedFile file, boolean isLost, long appliedIndex) {
    Removed {
        isLost = isLost && Names.isForTrash(file.entry());
    }

    /** Describes the files {@code old}, which lose their paths in one step with the arrival of others. */
    static List<Removed> of(List<FileEntry> old, List<FileEntry> arrived, Instant at, long appliedIndex) {
        Predicate<FileEntry> isMoved = Moves.among(old, arrived);
        return old.stream()
                .map(entry -> new Removed(new DeletedFile(entry, at), !isMoved.test(entry), appliedIndex))
                .toList();
    }

    /** The same file, no longer meant for the trash. */
    Removed discarded() {
        return new Removed(file, false, appliedIndex);
    }

    /** Returns true if {@code other} may be this file after a move. A restore keeps the creation time too, but is registered later. */
    boolean mayHaveMovedTo(FileEntry other) {
        return other.createdAt().equals(entry().createdAt())
                && other.contentLsn().index() <= appliedIndex;
    }

    FileEntry entry() {
        return file.entry();
    }

    /** The name in {@code kept/}. */
    String name() {
        return Names.of(file.entry());
    }
}
