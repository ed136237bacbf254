package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.disk.Names;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/**
 * An entry that was deleted or replaced. {@link Losses} decides what becomes of its bytes.
 *
 * @param isLost true if a user has lost the file, so that it belongs into the trash. False for a hidden file, an empty marker of S3, the old path of a moved
 *     file, and after the trash was emptied
 */
record Removed(DeletedFile file, boolean isLost) {
    /** The journal's time of a file that is not lost. Older builds take such a file for expired. */
    private static final Instant NOT_LOST = Instant.ofEpochMilli(-1);

    Removed {
        isLost = isLost && Names.isForTrash(file.entry());
    }

    static Removed ofJournal(DeletedFile file) {
        return new Removed(file, !file.at().equals(NOT_LOST));
    }

    DeletedFile toJournal() {
        return isLost ? file : new DeletedFile(entry(), NOT_LOST);
    }

    /** The same file, no longer meant for the trash. */
    Removed discarded() {
        return new Removed(file, false);
    }

    /** Returns true if this is about {@code other}, or about a later registration of its content. */
    boolean covers(FileEntry other) {
        return !other.contentLsn().isAfter(entry().contentLsn());
    }

    /** Ignores the time, which the switch that takes the path sets again. */
    boolean isSameAs(@Nullable Removed other) {
        return other != null && other.entry().equals(entry());
    }

    FileEntry entry() {
        return file.entry();
    }

    /** The name in {@code kept/}. */
    String name() {
        return Names.of(file.entry());
    }
}
