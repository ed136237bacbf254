package io.filereplication.manifest;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ConcurrentNavigableMap;
import java.util.concurrent.ConcurrentSkipListMap;
import org.jspecify.annotations.Nullable;

/**
 * A consistent view of the manifest at one log index, readable while later entries are applied. Needs no copy and no lock.
 *
 * <p>Every write after the cut gives an entry a later {@code lsn}, so the reader recognizes unchanged entries. Before the apply thread
 * changes a path, it saves the old entry in {@link #preImages}. If the reader finds a changed or missing entry, it uses the saved one.
 *
 * <p>A copy of the map would double the memory, and a persistent map would slow every write. Writing the snapshot on the apply thread would
 * stall that thread for about a second per million entries.
 */
final class SnapshotCut {
    private final ConcurrentNavigableMap<FilePath, FileEntry> entries;
    private final ConcurrentSkipListMap<FilePath, FileEntry> preImages = new ConcurrentSkipListMap<>();
    private final List<Session> sessions;
    private final long round;
    private final @Nullable UUID history;
    private final long index;
    private final int enabledFormat;
    private final long count;
    /** Number of saved entries. It grows after an entry was saved, so a thread that sees the number also sees the entries. */
    private volatile long saves;

    SnapshotCut(
            ConcurrentNavigableMap<FilePath, FileEntry> entries,
            List<Session> sessions,
            long round,
            @Nullable UUID history,
            long index,
            int enabledFormat,
            long count) {
        this.entries = entries;
        this.sessions = sessions;
        this.round = round;
        this.history = history;
        this.index = index;
        this.enabledFormat = enabledFormat;
        this.count = count;
    }

    long index() {
        return index;
    }

    int enabledFormat() {
        return enabledFormat;
    }

    long count() {
        return count;
    }

    List<Session> sessions() {
        return sessions;
    }

    long round() {
        return round;
    }

    @Nullable
    UUID history() {
        return history;
    }

    /**
     * Saves {@code before}, the current entry of {@code path}. The apply thread calls this before it changes the path. Entries
     * that were written after the cut are not saved.
     */
    @SuppressWarnings("NonAtomicVolatileUpdate") // Only the apply thread writes.
    void save(FilePath path, @Nullable FileEntry before) {
        if (before != null && before.lsn().index() <= index) {
            preImages.put(path, before);
            saves++;
        }
    }

    /** Visits every entry of the cut, in path order. */
    void forEach(Visitor visitor) throws IOException {
        @Nullable FilePath last = null;
        @Nullable FilePath nextGone = null;
        long seen = 0;
        for (FileEntry entry : entries.values()) {
            FilePath path = entry.path();
            // An entry that was removed before the iterator reached it is among the saved ones, in the gap that it
            // left. There are as many
            // gaps as entries, and each search creates garbage. So this searches only if the gap may contain a saved
            // entry.
            long now = saves;
            if (now != seen || (nextGone != null && nextGone.compareTo(path) < 0)) {
                visitGone(last, path, visitor);
                nextGone = preImages.ceilingKey(path);
                seen = now;
            }
            if (entry.lsn().index() <= index) {
                visitor.visit(entry);
            } else {
                FileEntry before = preImages.get(path);
                if (before != null) {
                    visitor.visit(before);
                }
            }
            last = path;
        }
        visitGone(last, null, visitor);
    }

    private void visitGone(@Nullable FilePath after, @Nullable FilePath before, Visitor visitor) throws IOException {
        if (preImages.isEmpty()) {
            return;
        }
        ConcurrentNavigableMap<FilePath, FileEntry> gap = preImages;
        if (after != null) {
            gap = gap.tailMap(after, false);
        }
        if (before != null) {
            gap = gap.headMap(before, false);
        }
        for (FileEntry gone : gap.values()) {
            visitor.visit(gone);
        }
    }

    @FunctionalInterface
    interface Visitor {
        void visit(FileEntry entry) throws IOException;
    }
}
