package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Internal;
import io.filereplication.store.PullStore;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The files of one view. Until {@link #close}, this node fetches and keeps them, even if the log replaces or deletes
 * them.
 *
 * <p>Used by one thread. No method blocks or does I/O.
 */
@Internal
public final class PinnedFiles implements AutoCloseable {
    /**
     * The maximum number of files that one call of {@link #fetchMissing} queues. The puller queues files that are still
     * registered by itself.
     */
    private static final int MAX_OFFERS = 1_000;

    /**
     * The limit on failed tries that do not count as attempts. Without it, a node that has no peers would wait forever
     * for a version that it has lost.
     */
    private static final int MAX_UNCOUNTED = 5;

    private final List<FileEntry> entries;
    private final PullParts parts;
    private final Pulls pulls;
    private final PullStore files;
    private List<FileEntry> missing;

    PinnedFiles(List<FileEntry> entries, PullParts parts, Pulls pulls) {
        this.entries = new ArrayList<>(entries);
        this.parts = parts;
        this.pulls = pulls;
        this.files = parts.files();
        this.missing = this.entries;
        parts.pins().add(this.entries);
    }

    /** Returns the first file that is neither published nor kept, or null if all are here. */
    public @Nullable FileEntry firstMissing() {
        missing = missing.stream().filter(entry -> !isHere(entry)).toList();
        return missing.isEmpty() ? null : missing.get(0);
    }

    /**
     * Returns true if the file is published or kept. It checks "published" twice, because a concurrent switch can move
     * the file in either direction.
     */
    private boolean isHere(FileEntry entry) {
        return files.isPublished(entry) || isKept(entry) || files.isPublished(entry);
    }

    /** A deleted file whose content is registered again must be hashed first. */
    private boolean isKept(FileEntry entry) {
        return parts.isRegistered(entry) ? files.isPublishable(entry) : files.isKept(entry);
    }

    /**
     * Queues the files that {@link #firstMissing} has found missing.
     *
     * @return false if the peers do not send a file that is no longer registered, so that the view can be built only at
     *     a later log index
     */
    public boolean fetchMissing() {
        return parts.owner().call(() -> missing.stream().limit(MAX_OFFERS).allMatch(this::fetch));
    }

    private boolean fetch(FileEntry entry) {
        Pull pull = pulls.find(entry);
        if (pull == null && !isHere(entry)) {
            pulls.offer(entry, Occasion.VIEW);
        }
        return pull == null
                || !(pull.findings.isUnavailable()
                        || pull.hasFailed(parts.config().attempts())
                        || pull.failures.uncounted() > MAX_UNCOUNTED)
                || parts.isRegistered(entry);
    }

    /** Returns the failure of a missing file that waits for disk space, or null if there is no such file. */
    public @Nullable PullFailure lackOfSpace() {
        return parts.owner()
                .read(() -> pulls.awaitingSpace().stream()
                        .filter(pull ->
                                Collections.binarySearch(missing, pull.entry, Comparator.comparing(FileEntry::path))
                                        >= 0)
                        .findFirst()
                        .map(pull -> pull.failure(parts.nanoTime())))
                .orElse(null);
    }

    /** Ends the pulls that only this view needed. Idempotent. */
    @Override
    public void close() {
        parts.pins().remove(entries);
        List<FilePath> outdated = missing.stream()
                .filter(entry -> !parts.isRegistered(entry))
                .map(FileEntry::path)
                .toList();
        parts.owner().post(() -> outdated.forEach(pulls::endOutdated));
        missing = List.of();
    }
}
