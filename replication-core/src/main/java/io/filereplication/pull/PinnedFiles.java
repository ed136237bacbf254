package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.ManifestView;
import io.filereplication.pull.Pull.Occasion;
import io.filereplication.store.LocalFiles;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The files of one view. Until {@link #close}, this node fetches and keeps them, even if the log replaces or deletes them.
 *
 * <p>Used by one thread. No method blocks or does I/O.
 */
public final class PinnedFiles implements AutoCloseable {
    /** Limits the work of one poll. The puller queues the files that are still registered without a poll. */
    private static final int MAX_OFFERS = 1_000;

    private final List<FileEntry> entries;
    private final Pins pins;
    private final PullQueue queue;
    private final ManifestView manifest;
    private final LocalFiles files;
    private List<FileEntry> missing;

    PinnedFiles(List<FileEntry> entries, Pins pins, PullQueue queue, ManifestView manifest, LocalFiles files) {
        this.entries = new ArrayList<>(entries);
        this.pins = pins;
        this.queue = queue;
        this.manifest = manifest;
        this.files = files;
        this.missing = this.entries;
        pins.add(this.entries);
    }

    /** Returns the first file that is neither published nor kept, or null if all are here. */
    public @Nullable FileEntry firstMissing() {
        missing = missing.stream().filter(entry -> !isHere(entry)).toList();
        return missing.isEmpty() ? null : missing.get(0);
    }

    /** A switch moves a file in either direction, so one check of each place could miss it. */
    private boolean isHere(FileEntry entry) {
        return files.isPublished(entry) || isKept(entry) || files.isPublished(entry);
    }

    /** A deleted file whose content is registered again must be hashed first. */
    private boolean isKept(FileEntry entry) {
        return isRegistered(entry) ? files.isPublishable(entry) : files.isKept(entry);
    }

    /**
     * Queues the files that {@link #firstMissing} has found missing.
     *
     * @return false if the peers do not send a file that is no longer registered, so that only a later index can be completed
     */
    public boolean fetchMissing() {
        for (FileEntry entry : missing.subList(0, Math.min(missing.size(), MAX_OFFERS))) {
            Pull pull = queue.find(entry);
            if (pull == null && !isHere(entry)) {
                var unused = queue.offer(entry, Occasion.VIEW);
            } else if (pull != null && (pull.unavailable || queue.hasFailed(pull)) && !isRegistered(entry)) {
                return false;
            }
        }
        return true;
    }

    private boolean isRegistered(FileEntry entry) {
        FileEntry registered = manifest.get(entry.path());
        return registered != null && registered.version().equals(entry.version());
    }

    /** Ends the pulls that only this view needed. Idempotent. */
    @Override
    public void close() {
        pins.remove(entries);
        for (FileEntry entry : missing) {
            if (!isRegistered(entry)) {
                queue.unpinned(entry);
            }
        }
        missing = List.of();
    }
}
