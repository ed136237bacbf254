package io.filereplication.manifest;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.manifest.proto.ManifestProtocol.ChangeProto;
import io.filereplication.manifest.proto.ManifestProtocol.DeleteProto;
import io.filereplication.manifest.proto.ManifestProtocol.PutProto;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Decides the outcome of a change. Checks every delete and put before any of them is done, and changes nothing itself.
 * Deletes come first, so one change can replace the file {@code a} by the file {@code a/b}.
 *
 * <p>The <i>round</i> is a number in the manifest. A log entry increases it when a node wants to delete promised bytes,
 * or before the voters change. A change names the round in which its holders have promised its bytes. In any later
 * round they may be gone, so a change with new content is then {@link Outcome#EXPIRED}. Content that the path already
 * has needs no promise, because its holders keep it as a registered file. The writer then replaces expired promises
 * before it acknowledges the change.
 */
final class ChangePlan {
    private final NavigableMap<FilePath, FileEntry> entries;
    private final long round;
    private final NodeId origin;
    private final ChangeProto change;
    private final boolean single;
    private final List<Edit> edits;
    /** The planned edits by path. Empty for a change of one operation. */
    private final NavigableMap<FilePath, Edit> planned;

    /** The entries that a put of the change leaves as they are. */
    final List<FileEntry> unchanged = new ArrayList<>();

    private final Collection<FilePath> named;
    private boolean conflict;
    private boolean newContent;

    /** {@code edits} receives the edits of the change. Ignore them unless the outcome is {@link Outcome#DONE}. */
    ChangePlan(
            NavigableMap<FilePath, FileEntry> entries,
            long round,
            NodeId origin,
            ChangeProto change,
            List<Edit> edits) {
        this.entries = entries;
        this.round = round;
        this.origin = origin;
        this.change = change;
        this.edits = edits;
        this.single = operations(change) == 1;
        this.planned = single ? Collections.emptyNavigableMap() : new TreeMap<>();
        this.named = single ? new ArrayList<>(1) : new HashSet<>();
    }

    static int operations(ChangeProto change) {
        return change.getDeletesCount() + change.getPutsCount();
    }

    /**
     * Decides the outcome. The first operation of the change is number {@code ordinal} in the log entry at
     * {@code index}.
     */
    Outcome decide(long index, int ordinal) {
        if (ordinal + operations(change) > Change.MAX_OPERATIONS) {
            return Outcome.INVALID;
        }
        try {
            int next = ordinal;
            for (DeleteProto delete : change.getDeletesList()) {
                plan(LogEntries.delete(delete));
                next++;
            }
            for (PutProto put : change.getPutsList()) {
                plan(LogEntries.put(put), new Lsn(index, next++));
            }
        } catch (IllegalArgumentException e) {
            return Outcome.INVALID;
        }
        if (conflict) {
            return Outcome.CONFLICT;
        }
        return newContent && change.getRound() != round ? Outcome.EXPIRED : Outcome.DONE;
    }

    /** Returns the entries that the paths of the change have now. */
    Map<FilePath, FileEntry> present() {
        Map<FilePath, FileEntry> present = new HashMap<>();
        named.forEach(path -> present.computeIfAbsent(path, entries::get));
        return present;
    }

    private void plan(Change.Delete delete) {
        FileEntry before = lookUp(delete.path(), delete.expected());
        if (before != null) {
            add(new Edit(before.path(), before, null));
        }
    }

    private void plan(Change.Put put, Lsn at) {
        FileEntry before = lookUp(put.path(), put.expected());
        if (before == null) {
            conflict |= isDirectory(put.path()) || isBelowFile(put.path());
        }
        // The current entry if the content stays the same, so that only the attributes and the time can change.
        FileEntry same = before != null && before.hasContent(put.sha256(), put.sizeBytes()) ? before : null;
        if (same != null && !put.renews() && same.attributes().equals(put.attributes())) {
            unchanged.add(same);
            return;
        }
        newContent |= same == null;
        FileEntry after = new FileEntry(
                before == null ? put.path() : before.path(),
                put.sha256(),
                put.sizeBytes(),
                same == null ? origin : same.originNodeId(),
                same == null ? put.createdAt() : createdAt(same, put),
                put.attributes(),
                same == null ? at : same.contentLsn(),
                at);
        add(new Edit(after.path(), before, after));
    }

    /** A renewal never makes a file older, even if the clock of its writer is behind. */
    private static Instant createdAt(FileEntry same, Change.Put put) {
        return put.renews() && put.createdAt().isAfter(same.createdAt()) ? put.createdAt() : same.createdAt();
    }

    /** Returns the current entry of a path that the change names for the first time. */
    private @Nullable FileEntry lookUp(FilePath path, Change.@Nullable Expected expected) {
        if (!named.add(path)) {
            throw new IllegalArgumentException("A change names " + path + " twice");
        }
        FileEntry before = entries.get(path);
        if (expected != null) {
            Lsn version = expected.version();
            conflict |= version == null
                    ? before != null
                    : before == null || !before.lsn().equals(version);
        }
        return before;
    }

    private void add(Edit edit) {
        edits.add(edit);
        if (!single) {
            planned.put(edit.path(), edit);
        }
    }

    private boolean isBelowFile(FilePath path) {
        FilePath parent = path.parent();
        if (parent == null) {
            return false;
        }
        FilePath neighbour = entries.lowerKey(path);
        if (planned.isEmpty() && neighbour != null && parent.isAbove(neighbour)) {
            // The neighbour is a file in the same directory, so no parent directory can be a file.
            return false;
        }
        for (FilePath above = parent; above != null; above = above.parent()) {
            if (isFile(above)) {
                return true;
            }
        }
        return false;
    }

    private boolean isDirectory(FilePath path) {
        for (FilePath below : path.subtreeOf(entries).keySet()) {
            if (isFile(below)) {
                return true;
            }
        }
        for (Edit edit : path.subtreeOf(planned).values()) {
            if (edit.after() != null) {
                return true;
            }
        }
        return false;
    }

    /** Returns true if {@code path} is a registered file after the edits planned so far. */
    private boolean isFile(FilePath path) {
        Edit edit = planned.get(path);
        return edit != null ? edit.after() != null : entries.containsKey(path);
    }
}
