package io.filereplication.failover;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Tells, without a listing, whether only the writer has changed the files below its prefix. The writer's thread and the
 * thread that applies the log share it.
 */
final class PrefixWatch implements ManifestListener {
    private final String prefix;

    /** A new file of the writer's own change, until that change is applied. */
    private volatile @Nullable FilePath awaited;

    private volatile boolean hasForeignChange;

    PrefixWatch(String prefix) {
        this.prefix = prefix;
    }

    /** Forgets the changes so far. Call this before a listing, which then shows them. */
    void reset() {
        hasForeignChange = false;
    }

    /** Notes a change from before this watch began, unless {@code files} still begin with {@code earlier}. */
    void compare(List<FileEntry> earlier, List<FileEntry> files) {
        if (files.size() < earlier.size() || !files.subList(0, earlier.size()).equals(earlier)) {
            hasForeignChange = true;
        }
    }

    /** Declares that the next change that puts {@code file} is the writer's own. */
    void expect(FilePath file) {
        awaited = file;
    }

    /**
     * Call this between two commits. If the last one was not announced, this node has skipped it with a snapshot, which
     * may hide other changes too.
     */
    boolean isDisturbed() {
        return awaited != null || hasForeignChange;
    }

    @Override
    public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
        FilePath own = awaited;
        if (own != null && puts.stream().anyMatch(file -> file.path().equals(own))) {
            awaited = null;
        } else {
            puts.forEach(this::note);
            deletes.forEach(this::note);
        }
    }

    /** A member's filter may now exclude the file. */
    @Override
    public void attributesChanged(FileEntry entry) {
        note(entry);
    }

    @Override
    public void replaced() {
        hasForeignChange = true;
    }

    private void note(FileEntry file) {
        if (file.path().isListedWith(prefix)) {
            hasForeignChange = true;
        }
    }
}
