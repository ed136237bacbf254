package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.StorageException;
import io.filereplication.log.NodeLog;
import io.filereplication.pull.PendingChanges.State;
import io.filereplication.pull.Pull.Occasion;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PublishedFile;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reconciles the disk with the manifest, one page at a time. A scan passes superfluous files to {@link Removals} and missing files to the
 * {@link PullQueue}, with one {@link Search} for small files and one for large files. A scan keeps a cursor, so it occupies no thread while
 * the queue is full. Requests during a scan are coalesced into one more scan.
 *
 * <p>After a start or an installed snapshot, the entire difference becomes one change, so readers see the old files until all new ones are
 * here. There are three exceptions: this node has published nothing yet, too many paths differ, or the change takes longer than {@link
 * #CATCH_UP_CHANGE_TIMEOUT}.
 *
 * <p>A scan starts on request and periodically. It also starts soon after the queue was full, and some time after a failed pull was dropped
 * from memory.
 *
 * <p>Scans run as one serial task. Other threads may call the non-private methods at any time, also under the lock of the queue. Code under
 * the lock of this object therefore never calls the queue.
 */
final class CatchUpScan {
    private static final Logger LOG = LoggerFactory.getLogger(CatchUpScan.class);
    private static final int PAGE = 256;
    /** Maximum number of paths in one switch. A node that is further behind publishes files one by one. */
    static final int MAX_CHANGING = 65_536;
    /**
     * After a start or an installed snapshot, a node keeps its old files in place for at most this long, and then publishes files one by
     * one.
     */
    static final Duration CATCH_UP_CHANGE_TIMEOUT = Duration.ofMinutes(1);
    /** Loading a snapshot or applying a change takes only moments, so this pause does not grow. */
    private static final Duration UNSETTLED_PAUSE = Duration.ofMillis(100);

    private enum Phase {
        IDLE,
        COMPARING_HISTORIES,
        COMPARING_FILES,
        COMPARING_ENTRIES,
        FINDING_REMOVALS,
        COLLECTING,
        FINDING_MISSING
    }

    private final PullerConfig config;
    private final ManifestView manifest;
    private final LocalFiles files;
    private final Scheduler scheduler;
    private final InstantSource wallClock;
    private final NodeLog log;
    private final Jitter jitter;
    private final Counters counters;
    private final Selection selection;
    private final Readiness readiness;
    private final PendingChanges changes;
    private final PullQueue queue;
    private final Removals removals;
    private final Reconciler reconciler;
    private final PublishQueue publishQueue;
    private final List<Search> searches = List.of(new Search(true), new Search(false));
    private final SerialTask task;

    /** True once this process's writer session is open. Until then the manifest may be out of date. */
    private volatile boolean opened;

    // Schedule of the next scan. Guarded by this.
    private boolean requested;
    /** True if the requested scan replaces a running one. */
    private boolean restart;

    private Scheduler.@Nullable Cancellable periodic;
    private Scheduler.@Nullable Cancellable repeat;
    private Scheduler.@Nullable Cancellable soon;
    /** True if a file was deferred and no scan has begun since. */
    private boolean deferred;

    private boolean scanning;
    /** The running time of the last scan. A scan for deferred files starts after a pause of at least this length. */
    private long restNanos;

    private int repeats;
    private boolean closed;

    // Used only by the serial task.
    private Phase phase = Phase.IDLE;
    private @Nullable FilePath cursor;
    private State difference = new State();
    private long comparison;
    private long spentNanos;
    private volatile Progress progress = new Progress(0, 0, 0, 0, 0);

    private record Progress(long startedAt, long completedAt, long scans, long scanned, long enqueued) {
        Progress counted(long moreScanned, long moreEnqueued) {
            return new Progress(startedAt, completedAt, scans, scanned + moreScanned, enqueued + moreEnqueued);
        }
    }

    CatchUpScan(
            PullerConfig config,
            ManifestView manifest,
            LocalFiles files,
            Scheduler scheduler,
            InstantSource wallClock,
            NodeLog log,
            ActiveThreads threads,
            Jitter jitter,
            Counters counters,
            Selection selection,
            Readiness readiness,
            PendingChanges changes,
            PullQueue queue,
            Removals removals,
            Reconciler reconciler,
            PublishQueue publishQueue) {
        this.config = config;
        this.manifest = manifest;
        this.files = files;
        this.scheduler = scheduler;
        this.wallClock = wallClock;
        this.log = log;
        this.jitter = jitter;
        this.counters = counters;
        this.selection = selection;
        this.readiness = readiness;
        this.changes = changes;
        this.queue = queue;
        this.removals = removals;
        this.reconciler = reconciler;
        this.publishQueue = publishQueue;
        this.task = new SerialTask(scheduler, threads, this::step);
    }

    /** Starts the first scan. Called when this process's writer session is open. Never blocks. */
    void opened() {
        opened = true;
        request();
        schedulePeriodic();
    }

    private synchronized void schedulePeriodic() {
        if (!closed) {
            periodic = scheduler.schedule(jitter.apply(config.catchUpInterval()), () -> {
                request();
                schedulePeriodic();
            });
        }
    }

    /**
     * Requests a scan, because some missing files did not fit into the queue. The scan starts after a short pause, which is at least as
     * long as the last scan took. So a node that is always behind spends at most half of a thread on scans.
     */
    synchronized void requestSoon() {
        deferred = true;
        scheduleDeferred();
    }

    private void scheduleDeferred() {
        if (closed || !deferred || scanning || soon != null) {
            return;
        }
        Duration pause = jitter.apply(config.initialBackoff());
        Duration rest = Duration.ofNanos(restNanos);
        soon = scheduler.schedule(rest.compareTo(pause) > 0 ? rest : pause, this::request);
    }

    /** Requests a scan after a pause, because a failed pull was dropped from memory or a scan was aborted. The pause grows each time. */
    synchronized void requestLater() {
        if (closed || repeat != null) {
            return;
        }
        Duration pause = jitter.apply(new Backoff(config.initialBackoff(), config.maxBackoff()).pause(repeats++));
        repeat = scheduler.schedule(pause, () -> {
            synchronized (this) {
                repeat = null;
            }
            request();
        });
    }

    /** Cancels all scheduled scans. */
    synchronized void close() {
        closed = true;
        task.close();
        for (Scheduler.Cancellable timer :
                Stream.of(periodic, repeat, soon).filter(Objects::nonNull).toList()) {
            timer.cancel();
        }
    }

    /** Requests a scan. It does not start before {@link #opened()}. Never blocks. */
    void request() {
        synchronized (this) {
            requested = true;
        }
        task.request();
    }

    /**
     * Requests a scan and abandons the running one, because the manifest was replaced. The running scan might never end: it may wait for
     * disk space that only the removals of the new scan free.
     */
    void requestRestart() {
        synchronized (this) {
            requested = true;
            restart = true;
        }
        task.request();
    }

    /** Resumes a waiting scan if the queue has capacity again. Never blocks. */
    void queueHasCapacity() {
        for (Search search : searches) {
            if (search.canResume()) {
                task.request();
            }
        }
    }

    /** Adds the statistics of the scans to {@code numbers}. */
    void addTo(Map<PullNumber, Long> numbers) {
        Progress now = progress;
        numbers.put(PullNumber.CATCH_UP_STARTED_AT, now.startedAt());
        numbers.put(PullNumber.CATCH_UP_COMPLETED_AT, now.completedAt());
        numbers.put(PullNumber.CATCH_UP_SCANS, now.scans());
        numbers.put(PullNumber.CATCH_UP_ENTRIES_SCANNED, now.scanned());
        numbers.put(PullNumber.CATCH_UP_ENQUEUED, now.enqueued());
        numbers.put(PullNumber.CATCH_UP_SKIPPED, now.scanned() - now.enqueued());
    }

    private void step() {
        if (phase != Phase.IDLE && shouldYield()) {
            giveUp();
        }
        long begun = scheduler.nanoTime();
        if (phase == Phase.IDLE && !begin()) {
            return;
        }
        try {
            onePage();
        } catch (StorageException e) {
            counters.storageFailure(LOG, "storage failure during a scan of the manifest; will retry", e);
            abort();
        } catch (RuntimeException e) {
            log.error(LOG, "a scan of the manifest failed unexpectedly; will retry", e);
            abort();
        }
        spentNanos += scheduler.nanoTime() - begun;
        if (phase != Phase.IDLE && !isWaiting() && !task.isPausing()) {
            task.request();
        } else if (phase == Phase.IDLE && isRequested()) {
            task.request();
        }
    }

    /**
     * Returns true if the running scan must yield to the requested one. While no pull may start, only a new scan can find files to remove.
     */
    private boolean shouldYield() {
        boolean stuck = isWaiting() && queue.isStopped();
        synchronized (this) {
            return restart || (requested && stuck);
        }
    }

    private void giveUp() {
        phase = Phase.IDLE;
        searches.forEach(search -> search.waitsFor = null);
    }

    private void abort() {
        giveUp();
        synchronized (this) {
            scanning = false;
            requestLater();
            scheduleDeferred();
        }
    }

    private synchronized boolean isRequested() {
        return requested;
    }

    private boolean begin() {
        if (!opened) {
            return false;
        }
        if (isRequested() && !manifest.isSettled()) {
            // Only a settled manifest shows which files a snapshot removed. A full disk may wait for that.
            task.requestIn(UNSETTLED_PAUSE);
            return false;
        }
        synchronized (this) {
            if (!requested) {
                return false;
            }
            requested = false;
            restart = false;
            scanning = true;
            deferred = false;
            if (soon != null) {
                soon.cancel();
                soon = null;
            }
        }
        readiness.scanBegan();
        spentNanos = 0;
        forgetOutdated();
        Progress last = progress;
        progress = new Progress(wallClock.millis(), last.completedAt(), last.scans(), 0, 0);
        enter(Phase.COMPARING_HISTORIES);
        return true;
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

    private void onePage() throws StorageException {
        switch (phase) {
            case COMPARING_HISTORIES -> {
                files.opened();
                queue.begin();
                difference = new State();
                comparison = changes.comparison();
                enter(changes.isComparing() ? Phase.COMPARING_FILES : Phase.FINDING_REMOVALS);
            }
            case COMPARING_FILES -> compareFiles();
            case COMPARING_ENTRIES -> compareEntries();
            case FINDING_REMOVALS -> findRemovals();
            case COLLECTING -> {
                files.collect();
                enter(Phase.FINDING_MISSING);
            }
            case FINDING_MISSING -> findMissing();
            case IDLE -> {}
        }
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

    private void compareEntries() {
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
            task.requestIn(UNSETTLED_PAUSE);
        } else if (page.isEmpty()) {
            compared(difference);
        }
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
            finish();
        }
    }

    /** Returns true if the scan cannot continue until the queue has capacity. */
    private boolean isWaiting() {
        return phase == Phase.FINDING_MISSING
                && searches.stream().allMatch(search -> search.done || search.waitsFor != null);
    }

    private void finish() {
        phase = Phase.IDLE;
        Progress now = progress;
        progress = new Progress(now.startedAt(), wallClock.millis(), now.scans() + 1, now.scanned(), now.enqueued());
        boolean complete = readiness.scanFinished();
        if (now.enqueued() > 0) {
            log.info(
                    LOG,
                    "a scan of the manifest finished: {} entries, {} files are missing here",
                    now.scanned(),
                    now.enqueued());
        } else {
            LOG.debug("Scan finished: {} entries", now.scanned());
        }
        synchronized (this) {
            scanning = false;
            restNanos = spentNanos;
            repeats = complete ? 0 : repeats;
            scheduleDeferred();
        }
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
            progress = progress.counted(scanned, enqueued);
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
