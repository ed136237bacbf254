package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.disk.Names;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

/**
 * An entry that was deleted or replaced. {@link TrashClaims} decides what becomes of its bytes.
 *
 * @param goesToTrash true if the file belongs in the trash. False for a hidden file, an empty marker of S3, the old
 *     path of a moved file, and after the trash was emptied
 */
record Removed(DeletedFile file, boolean goesToTrash) {
    /**
     * The deletion time that the journal stores for a file that must bypass the trash. Older builds treat such a file
     * as expired.
     */
    private static final Instant BYPASSES_TRASH = Instant.ofEpochMilli(-1);

    Removed {
        goesToTrash = goesToTrash && Names.isForTrash(file.entry());
    }

    static Removed ofJournal(DeletedFile file) {
        return new Removed(file, !file.at().equals(BYPASSES_TRASH));
    }

    DeletedFile toJournal() {
        return goesToTrash ? file : new DeletedFile(entry(), BYPASSES_TRASH);
    }

    /** Returns a copy of this removal whose file is deleted permanently instead of moving to the trash. */
    Removed discarded() {
        return new Removed(file, false);
    }

    /** Returns true if the removed entry is {@code other} or a later registration of the same content. */
    boolean covers(FileEntry other) {
        return !other.contentLsn().isAfter(entry().contentLsn());
    }

    /**
     * Returns true if both removals are for the same entry. Ignores the deletion time, because the switch that removes
     * the file updates it.
     */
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
