package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.pull.Pull.Occasion;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PublishedFile;
import org.jspecify.annotations.Nullable;

/**
 * Compares one path of the manifest with the disk after either has changed, and queues the pull or the removal that follows.
 *
 * <p>Thread-safe. All methods work in memory, because the apply thread calls them.
 */
final class Reconciler {
    private final ManifestView manifest;
    private final LocalFiles files;
    private final Counters counters;
    private final Selection selection;
    private final PendingChanges changes;
    private final PullQueue queue;
    private final Removals removals;
    private final LocalWaiters waiters;
    private final Wakeups wakeups;

    private volatile boolean isOpen;

    Reconciler(
            ManifestView manifest,
            LocalFiles files,
            Counters counters,
            Selection selection,
            PendingChanges changes,
            PullQueue queue,
            Removals removals,
            LocalWaiters waiters,
            Wakeups wakeups) {
        this.manifest = manifest;
        this.files = files;
        this.counters = counters;
        this.selection = selection;
        this.changes = changes;
        this.queue = queue;
        this.removals = removals;
        this.waiters = waiters;
        this.wakeups = wakeups;
    }

    /**
     * Called when this process's writer session is open. Until then the manifest may be out of date, and nothing is queued. So the replay
     * of the log fetches no file that a later entry deletes.
     */
    void open() {
        isOpen = true;
    }

    boolean isOpen() {
        return isOpen;
    }

    /**
     * Queues a pull of {@code entry}, unless the file is here, already queued, or unwanted. If the file is unwanted, its older copy is
     * removed.
     */
    void enqueue(FileEntry entry) {
        if (!isOpen) {
            return;
        }
        if (!selection.wants(entry)) {
            counters.add(PullNumber.SKIPPED_UNWANTED);
            queue.deleted(entry.path(), entry.contentLsn());
            wakeups.resumeScan();
            removals.add(entry.path());
        } else if (files.isPublished(entry)) {
            counters.add(selection.isOwn(entry) ? PullNumber.SKIPPED_SELF : PullNumber.SKIPPED_LOCAL);
            queue.foundHere(entry);
            wakeups.resumeScan();
            waiters.arrived(entry);
        } else {
            offer(entry);
        }
    }

    private void offer(FileEntry entry) {
        PullQueue.Offer offer =
                files.isPublishable(entry) ? queue.offerKept(entry) : queue.offer(entry, Occasion.REGISTERED);
        if (offer == PullQueue.Offer.DUPLICATE) {
            counters.add(PullNumber.SKIPPED_DUPLICATE);
        } else if (offer == PullQueue.Offer.FULL) {
            queue.defer(entry);
        }
    }

    /** Called when the file is at its path, because it was just published or found there. */
    void arrived(FileEntry entry) {
        if (changes.arrived(entry)) {
            wakeups.wakePublisher();
        }
        waiters.arrived(entry);
        recheck(entry.path(), entry);
    }

    /** Called when the file was removed from its path. */
    void removed(PublishedFile file) {
        recheck(file.path(), null);
    }

    /**
     * Checks the manifest again after a path has changed on disk. The manifest may have changed in between, and the listener then still
     * saw the old file.
     *
     * @param here the file that the path has now; null if it has none
     */
    void recheck(FilePath path, @Nullable FileEntry here) {
        FileEntry registered = manifest.get(path);
        if (registered != null && (here == null || !registered.hasContentOf(here))) {
            enqueue(registered);
        } else if (registered == null && here != null && isOpen) {
            removals.add(path);
        }
    }
}
