package io.filereplication;

import java.util.List;

/**
 * Receives the changes of the manifest in log order.
 *
 * <p>The thread that applies the log calls these methods. An implementation must return at once, do no I/O and take no
 * lock that is held across I/O. The caller logs and counts exceptions and then continues.
 */
public interface ManifestListener {
    /**
     * One change was applied. Not called for a change that left the content of its files as it was.
     *
     * @param at log position of the change's first operation. It is later than the versions of {@code deletes} and
     *     earlier than any later registration of their paths.
     * @param puts entries with new content: first registered, or changed
     * @param deletes the removed entries, as they were before
     */
    void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes);

    /**
     * Like {@link #changed(Lsn, List, List)}, which it calls by default. The manifest calls this method.
     *
     * @param overwritten the entries whose content {@code puts} have replaced, as they were before
     */
    default void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes, List<FileEntry> overwritten) {
        changed(at, puts, deletes);
    }

    /** A change renewed a file or gave it other attributes, and left its content as it was. */
    default void attributesChanged(FileEntry entry) {}

    /**
     * A change gave these entries other attributes, and left their content as it was.
     *
     * @param before the entries as they were before
     */
    @Internal
    default void relabeled(Lsn at, List<FileEntry> before) {}

    /** A change put these files again, and left their entries as they were. It may have brought back lost bytes. */
    @Internal
    default void putAgain(List<FileEntry> entries) {}

    /**
     * An installed snapshot replaced the manifest. {@link #changed} is not called for the differences. The view already
     * shows the new manifest.
     */
    void replaced();
}
