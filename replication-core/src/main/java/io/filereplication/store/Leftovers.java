package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.disk.Disk.Seen;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Deleted entries whose files an earlier process may have published although the journal does not list them, because the journal was lost or
 * restored. A removal hashes the file at such a path, and removes it if it has the entry's content.
 *
 * <p>A program may place the same bytes again in order to register them. So a delete counts only if the journal had not reached it at the
 * start, and a file only if it is older than this process.
 *
 * <p>Thread-safe; no I/O. Bounded: the files of further deletes stay, like those of other programs.
 */
final class Leftovers {
    private static final int MAX_ENTRIES = 65_536;

    private final long journaledIndex;
    private final Instant started;
    private final Map<FilePath, FileEntry> entries = new ConcurrentHashMap<>();

    /** {@code journaledIndex} is the journal's applied index at the time {@code started}. */
    Leftovers(long journaledIndex, Instant started) {
        this.journaledIndex = journaledIndex;
        this.started = started;
    }

    /** Notes a deleted entry that the journal does not list. The delete follows the log entry {@code appliedIndex}. */
    void add(FileEntry deleted, long appliedIndex) {
        if (appliedIndex >= journaledIndex && entries.size() < MAX_ENTRIES) {
            entries.putIfAbsent(deleted.path(), deleted);
        }
    }

    List<FilePath> paths() {
        return List.copyOf(entries.keySet());
    }

    /** Returns the deleted entry of this path, or null, and forgets it. */
    @Nullable
    FileEntry take(FilePath path) {
        return entries.remove(path);
    }

    /** Returns true if only a hash can tell {@code seen} from the file of {@code deleted}. */
    boolean mayBe(FileEntry deleted, @Nullable Seen seen) {
        return seen != null
                && seen.isFile()
                && seen.stamp().sizeBytes() == deleted.sizeBytes()
                && Instant.EPOCH.plusNanos(seen.stamp().modifiedNanos()).isBefore(started);
    }
}
