package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.StorageException;
import io.filereplication.pull.PendingChanges.State;
import io.filereplication.store.PublishedFile;
import io.filereplication.store.PullStore;
import io.filereplication.store.PullStore.Presence;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One comparison of the disk with the manifest, one page at a time. It finds superfluous files, and then missing ones,
 * with one {@link Search} for small files and one for large files.
 *
 * <p>After a start or an installed snapshot, the entire difference becomes one change, so readers see the old files
 * until all new ones are here. Publishing new files at once would show the output of a compaction beside its inputs.
 * Files appear one by one in three cases: this node has published nothing yet, too many paths differ, or the change
 * takes longer than {@link #CATCH_UP_CHANGE_TIMEOUT}.
 *
 * <p>Used by one thread at a time. {@link #step} blocks on the disk.
 */
final class ScanPass {
    private static final Logger LOG = LoggerFactory.getLogger(ScanPass.class);
    private static final int PAGE = 256;
    /** Maximum number of paths in one switch. A node that is further behind publishes files one by one. */
    static final int MAX_CHANGING = 65_536;
    /** After a start or an installed snapshot, a node keeps its old files in place for at most this long. */
    static final Duration CATCH_UP_CHANGE_TIMEOUT = Duration.ofMinutes(1);

    private enum Phase {
        COMPARING_HISTORIES,
        COMPARING_FILES,
        COMPARING_ENTRIES,
        FINDING_REMOVALS,
        COLLECTING,
        FINDING_MISSING
    }

    /** The numbers of small and of large files that the queue can accept now. */
    record Capacity(int small, int large) {}

    /** The result of a step. */
    sealed interface Found {}

    record Nothing() implements Found {}

    /** The store has checked if its files belong to the manifest's Raft log, so publishing may start. */
    record StoreOpened() implements Found {}

    /** A change is being applied. Repeat the step after a pause. */
    record MidChange() implements Found {}

    /**
     * The comparison is finished, and {@code difference} was passed to {@link PendingChanges} as one change. It is null
     * if the files are published one by one.
     */
    record Compared(@Nullable State difference) implements Found {}

    record Superfluous(List<FilePath> paths) implements Found {}

    /**
     * The result of checking one page of the manifest. {@code here} lists only the files whose presence was confirmed
     * on the disk. {@code missing} includes the excluded copies that must be hashed.
     */
    record Entries(int scanned, List<FileEntry> missing, List<FileEntry> here, boolean isLast) implements Found {}

    private final PullParts parts;
    private final ManifestView manifest;
    private final PullStore files;
    private final Selection selection;
    private final PendingChanges changes;
    private final boolean checksDisk;
    private final Search small = new Search(true);
    private final Search large = new Search(false);
    private final State difference = new State();
    /** The published entries whose content the manifest no longer has at their path. */
    private final List<FileEntry> gone = new ArrayList<>();

    private Phase phase = Phase.COMPARING_HISTORIES;
    private @Nullable FilePath cursor;
    private long comparison;

    /** Only a scan that {@code checksDisk} stats the published files; the others trust the journal. */
    ScanPass(PullParts parts, boolean checksDisk) {
        this.parts = parts;
        this.manifest = parts.manifest();
        this.files = parts.files();
        this.selection = parts.selection();
        this.changes = parts.changes();
        this.checksDisk = checksDisk;
    }

    /** Returns false if the scan must wait until the queue has more capacity. */
    boolean canProceed(Capacity capacity) {
        return phase != Phase.FINDING_MISSING
                || small.canProceed(capacity.small())
                || large.canProceed(capacity.large());
    }

    Found step(Capacity capacity) throws StorageException {
        return switch (phase) {
            case COMPARING_HISTORIES -> {
                files.opened();
                comparison = changes.comparison();
                enter(changes.isComparing() ? Phase.COMPARING_FILES : Phase.FINDING_REMOVALS);
                yield new StoreOpened();
            }
            case COMPARING_FILES -> compareFiles();
            case COMPARING_ENTRIES -> compareEntries();
            case FINDING_REMOVALS -> findRemovals();
            case COLLECTING -> {
                files.collect(parts.requested()::contains);
                enter(Phase.FINDING_MISSING);
                yield new Nothing();
            }
            case FINDING_MISSING -> {
                List<FileEntry> missing = new ArrayList<>();
                List<FileEntry> here = new ArrayList<>();
                int scanned = small.scanPage(capacity.small(), missing, here)
                        + large.scanPage(capacity.large(), missing, here);
                yield new Entries(scanned, missing, here, small.isDone && large.isDone);
            }
        };
    }

    private void enter(Phase next) {
        phase = next;
        cursor = null;
    }

    private Found compareFiles() {
        List<PublishedFile> page = files.page(cursor, PAGE);
        if (files.distrust() != null || (cursor == null && page.isEmpty())) {
            return compared(null);
        }
        superfluous(page, false).forEach(difference::delete);
        for (PublishedFile file : page) {
            FileEntry registered = manifest.get(file.path());
            if (gone.size() < MAX_CHANGING && (registered == null || !registered.hasContentOf(file.entry()))) {
                gone.add(file.entry());
            }
        }
        if (page.isEmpty()) {
            enter(Phase.COMPARING_ENTRIES);
        }
        return new Nothing();
    }

    /**
     * Advances the cursor over the page, and returns the paths to remove: those that are not registered, or whose
     * registered content differs and is excluded by the filter.
     *
     * @param withDoubted true to also remove excluded files that are suspected of damage, because no pull would repair
     *     them
     */
    private List<FilePath> superfluous(List<PublishedFile> page, boolean withDoubted) {
        List<FilePath> paths = new ArrayList<>();
        for (PublishedFile file : page) {
            FileEntry registered = manifest.get(file.path());
            boolean isSame =
                    registered != null && registered.hasContentOf(file.entry()) && !(withDoubted && file.isDoubted());
            if (registered == null || (!isSame && !selection.wants(registered))) {
                paths.add(file.path());
            } else if (file.isOutdatedBy(registered)) {
                files.attributesChanged(registered); // a snapshot sends no events for attributes and renewals
            }
            cursor = file.path();
        }
        return paths;
    }

    private Found compareEntries() {
        List<FileEntry> page = manifest.page(cursor, PAGE);
        for (FileEntry entry : page) {
            if (selection.wants(entry) && !files.isPublished(entry)) {
                difference.put(entry);
            }
            cursor = entry.path();
        }
        if (difference.paths().size() > MAX_CHANGING) {
            return compared(null);
        }
        if (!page.isEmpty()) {
            return new Nothing();
        }
        // The difference may contain part of a change that is being applied, which must not be published on its own.
        return manifest.isMidChange() ? new MidChange() : compared(difference);
    }

    private Found compared(@Nullable State change) {
        files.compared(gone, gone.isEmpty() ? List.of() : difference.files());
        gone.clear();
        changes.compared(comparison, change);
        enter(Phase.FINDING_REMOVALS);
        return new Compared(change);
    }

    private Found findRemovals() {
        List<PublishedFile> page = files.distrust() == null ? files.page(cursor, PAGE) : List.of();
        if (page.isEmpty()) {
            enter(Phase.COLLECTING);
            return new Superfluous(files.leftovers());
        }
        return new Superfluous(superfluous(page, true));
    }

    /**
     * Reads the manifest in path order, for the missing small files or the missing large files. Each kind waits for
     * capacity on its own.
     */
    private final class Search {
        private final boolean isSmall;
        private @Nullable FilePath last;
        private boolean isDone;
        /** True if this search has stopped at an entry because the queue for its size class was full. */
        private boolean isWaiting;

        Search(boolean isSmall) {
            this.isSmall = isSmall;
        }

        boolean canProceed(int capacity) {
            return !isDone && (!isWaiting || capacity > 0);
        }

        /**
         * Checks one page of the manifest, or less if {@code capacity} files are missing. Returns the number of entries
         * that it checked.
         */
        int scanPage(int capacity, List<FileEntry> missing, List<FileEntry> here) {
            if (!canProceed(capacity)) {
                return 0;
            }
            List<FileEntry> page = manifest.page(last, PAGE);
            isDone = page.isEmpty();
            isWaiting = false;
            int maxMissing = missing.size() + capacity;
            int scanned = 0;
            for (FileEntry entry : page) {
                if (PullQueue.isSmall(entry) == isSmall) {
                    if (missing.size() >= maxMissing) {
                        isWaiting = true;
                        break;
                    }
                    scanned++;
                    boolean isChecked = checksDisk || !files.isPublished(entry);
                    if (isChecked && selection.wants(entry)) {
                        (lookUp(entry) == Presence.HERE ? here : missing).add(entry);
                    } else if (isChecked && parts.hasExcludedCopy(entry) && lookUp(entry) == Presence.UNKNOWN) {
                        missing.add(entry);
                    }
                }
                last = entry.path();
            }
            return scanned;
        }

        /**
         * A published file that is gone stops counting as published. A file that cannot be checked gets a pull, which
         * checks again.
         */
        private Presence lookUp(FileEntry entry) {
            try {
                return files.published(entry.path()) == null ? Presence.ABSENT : files.lookUp(entry);
            } catch (StorageException e) {
                LOG.debug("{}: cannot check if the file is here", entry.version(), e);
                return Presence.UNKNOWN;
            }
        }
    }
}
