package io.filereplication.client;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.manifest.Manifest;
import io.filereplication.store.PublishedFile;
import io.filereplication.time.Deadline;
import io.filereplication.write.LocalNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The files that the manifest has deleted or replaced, but that still have their path on this node. They reach the
 * trash a little later. Reads only memory. Not thread-safe.
 */
public final class PendingRemovals {
    /** Maximum time until the next file loses its path. */
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private final LocalNode node;
    private final List<FileEntry> pending = new ArrayList<>();
    private Deadline deadline;

    /** Each path is a file, a directory with a '/' at its end, or empty for all files. */
    PendingRemovals(LocalNode node, List<String> paths) {
        this.node = node;
        for (String path : paths) {
            if (path.isEmpty() || path.endsWith("/")) {
                addBelow(path);
            } else {
                add(node.files().published(FilePath.of(path)));
            }
        }
        deadline = new Deadline(node.scheduler(), TIMEOUT);
    }

    private void addBelow(String directory) {
        FilePath after = directory.isEmpty() ? null : FilePath.of(directory.substring(0, directory.length() - 1));
        FilePath end = after == null ? null : after.leastBelow();
        while (after == null || after.startsWith(directory) || (end != null && after.compareTo(end) < 0)) {
            List<PublishedFile> page = node.files().page(after, Manifest.MAX_PAGE);
            if (page.isEmpty()) {
                return;
            }
            page.stream().filter(file -> file.path().startsWith(directory)).forEach(this::add);
            after = page.get(page.size() - 1).path();
        }
    }

    private void add(@Nullable PublishedFile file) {
        if (file != null && isPending(file.entry())) {
            pending.add(file.entry());
        }
    }

    private boolean isPending(FileEntry entry) {
        PublishedFile published = node.files().published(entry.path());
        FileEntry registered = node.manifest().get(entry.path());
        return published != null
                && published.entry().hasContentOf(entry)
                && (registered == null || !registered.hasContentOf(entry));
    }

    /**
     * Returns true if no file is pending any more, if none has lost its path for 10 s, or if the node rejects calls.
     */
    public boolean isOver() {
        if (pending.removeIf(entry -> !isPending(entry))) {
            deadline = new Deadline(node.scheduler(), TIMEOUT);
        }
        return pending.isEmpty() || deadline.isOver() || node.writer().refusal().isPresent();
    }

    /** The files that had their path at the last {@link #isOver}. */
    public List<FileEntry> pending() {
        return Collections.unmodifiableList(pending);
    }
}
