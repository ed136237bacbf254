package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.StorageException;
import io.filereplication.pull.PendingChanges.State;
import io.filereplication.pull.Pull.Occasion;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PublishedFile;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reconciles the disk with the manifest, one page at a time. A scan passes superfluous files to {@link Removals} and missing files to the
 * {@link PullQueue}, with one {@link Search} for small files and one for large files. A scan keeps a cursor, so it occupies no thread while
 * the queue is full.
 *
 * <p>After a start or an installed snapshot, the entire difference becomes one change, so readers see the old files until all new ones are
 * here. Publishing new files at once would show the output of a compaction beside its inputs. Files appear one by one in three cases: this
 * node has published nothing yet, too many paths differ, or the change takes longer than {@link #CATCH_UP_CHANGE_TIMEOUT}.
 *
 * <p>Has no lock. Only the serial task of {@link CatchUpScan} uses it, except for {@link #canResume} and {@link #counts}.
 */
final class ScanPass {
    private static final Logger LOG = LoggerFactory.getLogger(ScanPass.class);
    private static final int PAGE = 256;
    /** Maximum number of paths in one switch. A node that is further behind publishes files one by one. */
    static final int MAX_CHANGING = 65_536;
    /**
     * After a start or an installed snapshot, a node keeps its old files in place for at most this long, and then publishes files one by
     * one.
     */
    static final Duration CATCH_UP_CHANGE_TIMEOUT = Duration.ofMinutes(1);

    private enum Phase {
        IDLE,
        COMPARING_HISTORIES,
        COMPARING_FILES,
        COMPARING_ENTRIES,
        FINDING_REMOVALS,
        COLLECTING,
        FINDING_MISSING
    }

    /** The number of entries that a scan has checked, and the number of files that it has queued. */
    record Counts(long scanned, long enqueued) {}

    private final ManifestView manifest;
    private final LocalFiles files;
    private final Scheduler scheduler;
    private final Selection selection;
    private final PendingChanges changes;
    private final PullQueue queue;
    private final Removals removals;
    private final Reconciler reconciler;
    private final PublishQueue publishQueue;
    private final List<Search> searches = List.of(new Search(true), new Search(false));

    private Phase phase = Phase.IDLE;
    private boolean checksDisk;
    private @Nullable FilePath cursor;
    private State difference = new State();
    private long comparison;
    private volatile Counts counts = new Counts(0, 0);

    ScanPass(
            ManifestView manifest,
            LocalFiles files,
            Scheduler scheduler,
            Selection selection,
            PendingChanges changes,
            PullQueue queue,
            Removals removals,
            Reconciler reconciler,
            PublishQueue publishQueue) {
        this.manifest = manifest;
        this.files = files;
        this.scheduler = scheduler;
        this.selection = selection;
        this.changes = changes;
        this.queue = queue;
        this.removals = removals;
        this.reconciler = reconciler;
        this.publishQueue = publishQueue;
    }

    /** Only a settled manifest shows which files a snapshot removed. A full disk may wait for that. */
    boolean canBegin() {
        return manifest.isSettled();
    }

    /** Begins a scan. Only one that {@code checksDisk} stats the published files; the others trust the journal. */
    void begin(boolean checksDisk) {
        this.checksDisk = checksDisk;
        forgetOutdated();
        counts = new Counts(0, 0);
        enter(Phase.COMPARING_HISTORIES);
    }

    /** Returns true from {@link #begin} until the last page or {@link #abandon}. */
    boolean isRunning() {
        return phase != Phase.IDLE;
    }

    void abandon() {
        phase = Phase.IDLE;
        searches.forEach(search -> search.waitsFor = null);
    }

    /** Returns true if the scan waits for a queue in which no pull may start. */
    boolean isStuck() {
        return isWaiting() && queue.isStopped();
    }

    /** Returns true if the scan waits and the queue has capacity now. Never blocks. */
    boolean canResume() {
        for (Search search : searches) {
            if (search.canResume()) {
                return true;
            }
        }
        return false;
    }

    /** The counts of the running scan, or of the last one. */
    Counts counts() {
        return counts;
    }

    /**
     * Ends pulls of versions that are no longer in the manifest. A snapshot announces no deletes, so readiness would otherwise wait for the
     * next attempt at these files.
     */
    private void forgetOutdated() {
        for (Pull pull : queue.all()) {
            FileEntry entry = manifest.get(pull.path());
            if (entry == null || entry.contentLsn().isAfter(pull.entry.contentLsn())) {
                queue.outdated(pull);
            }
        }
    }

    private void enter(Phase next) {
        phase = next;
        cursor = null;
        if (next == Phase.FINDING_MISSING) {
            searches.forEach(Search::begin);
        }
    }

    /** Does the next step of a running scan. Returns false if the step must be repeated after a pause, because a change is being applied. */
    boolean onePage() throws StorageException {
        switch (phase) {
            case COMPARING_HISTORIES -> {
                files.opened();
                queue.begin();
                difference = new State();
                comparison = changes.comparison();
                enter(changes.isComparing() ? Phase.COMPARING_FILES : Phase.FINDING_REMOVALS);
            }
            case COMPARING_FILES -> compareFiles();
            case COMPARING_ENTRIES -> {
                return compareEntries();
            }
            case FINDING_REMOVALS -> findRemovals();
            case COLLECTING -> {
                files.collect();
                enter(Phase.FINDING_MISSING);
            }
            case FINDING_MISSING -> findMissing();
            case IDLE -> {}
        }
        return true;
    }

    private void compareFiles() {
        List<PublishedFile> page = files.page(cursor, PAGE);
        if (files.distrust() != null || (cursor == null && page.isEmpty())) {
            compared(null);
            return;
        }
        for (PublishedFile file : page) {
            if (isSuperfluous(file)) {
                difference.delete(file.path());
            }
            cursor = file.path();
        }
        if (page.isEmpty()) {
            enter(Phase.COMPARING_ENTRIES);
        }
    }

    /** Returns true if the manifest has no file at this path, or another one that this node does not want. */
    private boolean isSuperfluous(PublishedFile file) {
        FileEntry registered = manifest.get(file.path());
        return registered == null || (!registered.hasContentOf(file.entry()) && !selection.wants(registered));
    }

    private boolean compareEntries() {
        List<FileEntry> page = manifest.page(cursor, PAGE);
        for (FileEntry entry : page) {
            if (selection.wants(entry) && !files.isPublished(entry)) {
                difference.put(entry);
            }
            cursor = entry.path();
        }
        if (difference.paths().size() > MAX_CHANGING) {
            compared(null);
        } else if (page.isEmpty() && manifest.isMidChange()) {
            // The difference may contain part of that change, which must not be published on its own.
            return false;
        } else if (page.isEmpty()) {
            compared(difference);
        }
        return true;
    }

    private void compared(@Nullable State change) {
        changes.compared(comparison, change);
        queue.changeEnded(queue.all().stream().map(Pull::path).toList());
        if (change != null && changes.isUnfinished(change)) {
            scheduler.executeAfter(CATCH_UP_CHANGE_TIMEOUT, () -> publishQueue.giveUp(change));
        }
        difference = new State();
        enter(Phase.FINDING_REMOVALS);
    }

    private void findRemovals() {
        List<PublishedFile> page = files.distrust() == null ? files.page(cursor, PAGE) : List.of();
        for (PublishedFile file : page) {
            if (isSuperfluous(file)) {
                removals.add(file.path());
            }
            cursor = file.path();
        }
        if (page.isEmpty()) {
            files.leftovers().forEach(removals::add);
            enter(Phase.COLLECTING);
        }
    }

    private void findMissing() {
        boolean done = true;
        for (Search search : searches) {
            search.onePage();
            done &= search.done;
        }
        if (done) {
            phase = Phase.IDLE;
        }
    }

    /** Returns true if the scan cannot continue until the queue has capacity. */
    boolean isWaiting() {
        return phase == Phase.FINDING_MISSING
                && searches.stream().allMatch(search -> search.done || search.waitsFor != null);
    }

    /**
     * Reads the manifest in path order, and queues the missing small files or the missing large files. Each kind waits for queue capacity
     * independently.
     */
    private final class Search {
        private final boolean small;
        private @Nullable FilePath last;
        private boolean done;
        /** The file that did not fit into the queue; null if the search is not waiting. */
        private volatile @Nullable FileEntry waitsFor;

        Search(boolean small) {
            this.small = small;
        }

        void begin() {
            last = null;
            done = false;
            waitsFor = null;
        }

        /** Returns true if the search waits and the queue has capacity now. */
        boolean canResume() {
            FileEntry next = waitsFor;
            return next != null && queue.isBelowHighWater(next);
        }

        /** Checks one page of the manifest, or less if the queue becomes full. */
        void onePage() {
            if (done || (waitsFor != null && !canResume())) {
                return;
            }
            waitsFor = null;
            List<FileEntry> page = manifest.page(last, PAGE);
            done = page.isEmpty();
            long scanned = 0;
            long enqueued = 0;
            for (FileEntry entry : page) {
                if (PullQueue.isSmall(entry) == small) {
                    PullQueue.Offer offer =
                            queue.isBelowHighWater(entry) ? offerIfMissing(entry) : PullQueue.Offer.FULL;
                    if (offer == PullQueue.Offer.FULL) {
                        awaitCapacity(entry);
                        break;
                    }
                    scanned++;
                    enqueued += offer == PullQueue.Offer.ADDED ? 1 : 0;
                }
                last = entry.path();
            }
            Counts before = counts;
            counts = new Counts(before.scanned() + scanned, before.enqueued() + enqueued);
        }

        private PullQueue.@Nullable Offer offerIfMissing(FileEntry entry) {
            if (!selection.wants(entry)) {
                return null;
            }
            if (isHere(entry)) {
                queue.foundHere(entry);
                reconciler.arrived(entry);
                return null;
            }
            return queue.offer(entry, Occasion.SCAN);
        }

        /** Returns true if the file is on this node. A file that cannot be checked counts as missing, and its pull checks again. */
        private boolean isHere(FileEntry entry) {
            // A pull of a published file means that a reader or a peer doubts the journal.
            if (!checksDisk && files.isPublished(entry) && queue.find(entry) == null) {
                return true;
            }
            try {
                return files.published(entry.path()) != null && files.lookUp(entry) == LocalFiles.Presence.HERE;
            } catch (StorageException e) {
                LOG.debug("{}: cannot check if the file is here", entry.version(), e);
                return false;
            }
        }

        /** Sets the flag first and then checks again, so that a concurrent wakeup is not lost. */
        private void awaitCapacity(FileEntry entry) {
            waitsFor = entry;
            if (queue.isBelowHighWater(entry)) {
                waitsFor = null;
            }
        }
    }
}
