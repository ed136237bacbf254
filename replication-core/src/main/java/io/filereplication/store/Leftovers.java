package io.filereplication.store;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.disk.Disk.Seen;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Deleted entries whose files an earlier process may have published although the journal does not list them, because
 * the journal was lost or restored. A removal hashes the file at such a path, and removes it if it has the entry's
 * content.
 *
 * <p>A program may place the same bytes again in order to register them. To protect such a file, a delete is tracked
 * only if it is newer than the journal was at startup, and a file is removed only if it is older than this process. The
 * status does not report other unregistered files, because placing files is normal use.
 *
 * <p>Thread-safe; no I/O. The number of entries is bounded; files beyond the limit stay on the disk.
 */
final class Leftovers {
    private static final int MAX_ENTRIES = 65_536;

    private final long journaledIndex;
    private final Instant started;
    /** A path may be deleted several times, and the disk can have any of these versions. Newest first. */
    private final Map<FilePath, Deque<FileEntry>> entries = new ConcurrentHashMap<>();

    private final AtomicInteger size = new AtomicInteger();

    /** {@code journaledIndex} is the journal's applied index at the time {@code started}. */
    Leftovers(long journaledIndex, Instant started) {
        this.journaledIndex = journaledIndex;
        this.started = started;
    }

    /**
     * Remembers a deleted entry that the journal does not list. {@code appliedIndex} is the last log index that was
     * applied before the delete.
     */
    void add(FileEntry deleted, long appliedIndex) {
        if (appliedIndex >= journaledIndex && size.get() < MAX_ENTRIES) {
            size.incrementAndGet();
            entries.compute(deleted.path(), (path, known) -> {
                Deque<FileEntry> versions = known == null ? new ArrayDeque<>(1) : known;
                versions.addFirst(deleted);
                return versions;
            });
        }
    }

    List<FilePath> paths() {
        return List.copyOf(entries.keySet());
    }

    boolean has(FilePath path) {
        return entries.containsKey(path);
    }

    /** Returns the deleted entries of this path, and forgets them. */
    Collection<FileEntry> take(FilePath path) {
        Deque<FileEntry> versions = entries.remove(path);
        if (versions == null) {
            return List.of();
        }
        size.addAndGet(-versions.size());
        return versions;
    }

    /**
     * Returns true if {@code seen} may be the deleted entry's file: it has the same size, and was last modified before
     * this process started.
     */
    boolean mayBe(FileEntry deleted, Seen seen) {
        return seen.isFile()
                && seen.stamp().sizeBytes() == deleted.sizeBytes()
                && Instant.EPOCH.plusNanos(seen.stamp().modifiedNanos()).isBefore(started);
    }
}
