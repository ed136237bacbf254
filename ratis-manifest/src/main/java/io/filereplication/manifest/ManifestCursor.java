package io.filereplication.manifest;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.NavigableMap;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.jspecify.annotations.Nullable;

/**
 * Reads the entries as they are at one log index, for a listing or a snapshot, while later log entries are applied. The
 * cursor ignores newer entries, and the apply thread passes it each entry before replacing or deleting that entry.
 *
 * <p>Used by one thread, except for {@link #overwrites}.
 */
final class ManifestCursor implements AutoCloseable {
    private final ManifestState state;
    private final Queue<Overwritten> overwritten = new ConcurrentLinkedQueue<>();
    /** The entries of {@link #index} that the manifest no longer has. */
    private final NavigableMap<FilePath, FileEntry> former = new TreeMap<>();

    /** The apply thread passes every entry until the constructor knows the index. */
    private volatile long index = Long.MAX_VALUE;

    private Iterator<FileEntry> live = Collections.emptyIterator();
    /** An entry of {@link #live} that has not been returned yet. */
    private @Nullable FileEntry ahead;
    /** The next entry comes after this path, or is at this path after a seek. Null at the end. */
    private @Nullable FilePath position;

    private boolean isAfterSeek;

    /** An entry that the log entry at {@code index} replaces or deletes. */
    private record Overwritten(long index, FileEntry entry) {}

    ManifestCursor(ManifestState state) {
        this.state = state;
        // Keep this order: every log entry after the index is applied later, and so sees this cursor.
        state.cursors.add(this);
        index = state.awaitWritten();
    }

    /** Called by the apply thread before the log entry at {@code at} replaces or deletes {@code entry}. */
    void overwrites(long at, FileEntry entry) {
        if (entry.lsn().index() <= index) {
            overwritten.add(new Overwritten(at, entry));
        }
    }

    long index() {
        return index;
    }

    /** Implements {@link Manifest#page(String, String, String, int)}. */
    List<FileEntry> page(String prefix, String delimiter, String after, int limit) {
        String finished = after.startsWith(prefix) ? groupOf(after, prefix, delimiter) : null;
        FilePath first = PathBounds.atLeast(prefix);
        FilePath next = finished != null ? PathBounds.beyond(finished) : PathBounds.atLeast(after);
        seek(first == null || next == null ? null : Collections.max(List.of(first, next)));
        FilePath end = PathBounds.beyond(prefix);
        List<FileEntry> page = new ArrayList<>(Math.min(limit, 256));
        while (page.size() < limit) {
            FileEntry entry = next();
            if (entry == null || (end != null && entry.path().compareTo(end) >= 0)) {
                break;
            }
            FilePath path = entry.path();
            if (path.isHidden() && !path.isListedWith(prefix)) {
                seek(PathBounds.beyond(FilePath.HIDDEN_PREFIX));
            } else if (!path.equals(next) || !path.value().equals(after)) {
                page.add(entry);
                String group = delimiter.isEmpty() ? null : groupOf(path.value(), prefix, delimiter);
                if (group != null) {
                    seek(PathBounds.beyond(group));
                }
            }
        }
        return page;
    }

    /**
     * Returns {@code path} up to the end of the first delimiter after the prefix, or null if there is no such
     * delimiter.
     */
    private static @Nullable String groupOf(String path, String prefix, String delimiter) {
        int at = delimiter.isEmpty() ? -1 : path.indexOf(delimiter, prefix.length());
        return at < 0 ? null : path.substring(0, at + delimiter.length());
    }

    /** Continues at the first entry. From there, {@link #next} returns all entries, also the hidden ones. */
    void rewind() {
        seek(PathBounds.atLeast(""));
    }

    /** Continues at {@code path}; null: at the end. */
    private void seek(@Nullable FilePath path) {
        live = path == null
                ? Collections.emptyIterator()
                : state.entries.tailMap(path).values().iterator();
        ahead = null;
        position = path;
        isAfterSeek = true;
    }

    /** Returns the next entry in path order, or null at the end. */
    @Nullable
    FileEntry next() {
        if (position == null) {
            return null;
        }
        while (ahead == null && live.hasNext()) {
            FileEntry entry = live.next();
            ahead = entry.lsn().index() <= index ? entry : null;
        }
        // Must follow the read of the manifest: an entry that was missed there is in the queue by now.
        for (Overwritten old = overwritten.poll(); old != null; old = overwritten.poll()) {
            if (old.index() > index && old.entry().lsn().index() <= index) {
                former.put(old.entry().path(), old.entry());
            }
        }
        // Searches for keys, because each entry that a map returns is garbage, and a snapshot makes millions of
        // searches.
        FilePath gone = isAfterSeek ? former.ceilingKey(position) : former.higherKey(position);
        FileEntry found = ahead;
        if (gone != null && (found == null || gone.compareTo(found.path()) < 0)) {
            found = former.get(gone);
        } else {
            ahead = null;
        }
        position = found == null ? null : found.path();
        isAfterSeek = false;
        return found;
    }

    @Override
    public void close() {
        state.cursors.remove(this);
    }
}
