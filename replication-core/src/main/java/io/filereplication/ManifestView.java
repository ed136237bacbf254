package io.filereplication;

import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Read access to the manifest for the puller, the server and readers. Callers always see a complete manifest, also
 * while a snapshot is loaded.
 *
 * <p>Thread-safe. No method blocks or waits for apply.
 */
public interface ManifestView {
    /**
     * Id of this log history, or null before the first writer session was opened. Versions and log indexes of another
     * history must not be compared with this one.
     */
    @Nullable
    UUID history();

    /**
     * The current round. A member that promised in a round to hold bytes holds them until that round ends. The
     * listeners are notified of all changes of a round before this method returns a later one.
     */
    long round();

    /**
     * Returns the entry at {@code path}, or null. The result is at least as new as {@link #appliedIndex()} was before
     * this call.
     */
    @Nullable
    FileEntry get(FilePath path);

    /**
     * The index of the last applied log entry, or -1 before the first one. The listeners are notified of a change
     * before this index reaches it.
     */
    long appliedIndex();

    /**
     * Returns at most {@code limit} entries after the path {@code after}, in path order. Null starts at the first
     * entry. Any page may be shorter than the limit, so only an empty page is the end. An entry that exists during the
     * whole iteration is never skipped.
     */
    List<FileEntry> page(@Nullable FilePath after, int limit);

    /** Number of registered files. */
    long count();

    /** Sum of the registered sizes in bytes. */
    long bytes();

    /**
     * Returns true while a change of several paths is being applied: this view may show a part of the change, or the
     * listeners may not have been notified yet. This state is brief. To find out if a read saw such a change, call this
     * method after the read.
     */
    boolean isMidChange();

    /**
     * Returns true if callers may act on the manifest. False while the state machine is paused or loads a snapshot, and
     * until the listeners have received {@link ManifestListener#replaced} for the loaded snapshot.
     */
    boolean isSettled();
}
