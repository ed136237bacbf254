package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The registered files that no member has. A change of members does not wait for them, so a wrong verdict loses a file.
 *
 * <p>A file is <em>lost</em> when every other member has denied it within one attempt, and this node has no copy that
 * may be intact. The verdict outlasts the file's pull, because more files may be lost than the puller tracks. It ends
 * with the first reply that is no denial, with a put or a delete of the path, and when the members change. Silence does
 * not end it, but an election does, because each new leader writes the members into the log.
 *
 * <p>A verdict remembers the members that have denied the file on a storage root that was not confirmed. Such a member
 * may stop, or return with its volume, long before the next attempt, so its own status cannot tell that.
 *
 * <p>The manifest's entries bound the memory. Only the {@link Owner} uses this class, except for {@link #isEmpty}.
 */
final class LostFiles {
    private Map<FilePath, FileEntry> entries = new HashMap<>();
    /** The members under which all verdicts were reached. */
    private Set<NodeId> members = Set.of();

    /** The paths that each member has denied on an unconfirmed root. No set is empty. */
    private final Map<NodeId, Set<FilePath>> unconfirmed = new HashMap<>();

    private volatile boolean isEmpty = true;

    /** The {@code members} of one attempt, of which none has the file, and those whose roots were not confirmed. */
    record Denials(Set<NodeId> members, Set<NodeId> unconfirmed) {}

    boolean isEmpty() {
        return isEmpty;
    }

    /** Returns true if {@code current} are the members that have denied the files. */
    boolean holdsFor(Set<NodeId> current) {
        return members.equals(current);
    }

    boolean contains(FileEntry entry) {
        FileEntry lost = entries.isEmpty() ? null : entries.get(entry.path());
        return lost != null && lost.version().equals(entry.version());
    }

    /** Records a verdict. Call {@link #clear} first, unless the earlier verdicts {@linkplain #holdsFor hold} too. */
    void add(FileEntry registered, Denials denials) {
        forgetUnconfirmed(registered.path());
        for (NodeId member : denials.unconfirmed()) {
            unconfirmed.computeIfAbsent(member, first -> new HashSet<>()).add(registered.path());
        }
        entries.put(registered.path(), registered);
        members = denials.members();
        isEmpty = false;
    }

    /** The members on whose unconfirmed roots a verdict rests. */
    Set<NodeId> unconfirmedRoots() {
        return unconfirmed.keySet();
    }

    boolean restsOnUnconfirmedRoot(FilePath path) {
        return unconfirmed.values().stream().anyMatch(paths -> paths.contains(path));
    }

    private void forgetUnconfirmed(FilePath path) {
        unconfirmed.values().removeIf(paths -> paths.remove(path) && paths.isEmpty());
    }

    void remove(FileEntry entry) {
        if (contains(entry)) {
            entries.remove(entry.path());
            forgetUnconfirmed(entry.path());
            isEmpty = entries.isEmpty();
        }
    }

    /**
     * Ends the verdict on {@code path} if the log has written the path since, and returns true in that case. A put of
     * the same content counts too, because it brings the bytes back.
     */
    boolean removeIfRewritten(FilePath path, @Nullable FileEntry registered) {
        FileEntry lost = entries.isEmpty() ? null : entries.get(path);
        if (lost == null || lost.equals(registered)) {
            return false;
        }
        remove(lost);
        return true;
    }

    void clear() {
        entries = new HashMap<>();
        unconfirmed.clear();
        isEmpty = true;
    }
}
