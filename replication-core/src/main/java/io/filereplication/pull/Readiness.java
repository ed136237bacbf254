package io.filereplication.pull;

import io.filereplication.Lsn;
import io.filereplication.ManifestView;
import io.filereplication.time.Scheduler;
import java.util.HashSet;
import java.util.Set;
import java.util.TreeSet;

/**
 * Tracks whether this node has all the files that it should have. The queue and the scan report missing files here.
 *
 * <p>This node has <em>caught up</em> when a scan that began after the last installed snapshot has finished, and the files that scans found
 * missing are here. The node is <em>ready</em> while it also follows the log and no path is blocked. A deferred version has no pull, so it
 * counts as missing until a scan that began later has finished.
 *
 * <p>Readiness does not wait for {@link #caughtUpIndex}. That index passes a missing file when a newer version replaces it, although the
 * path is still empty. It also stops at a file that no member has, which an operator can exclude from readiness.
 *
 * <p>Thread-safe. Changes take the lock of this object for a moment. Reads of the readiness take no lock.
 */
final class Readiness {
    private static final long NONE = Long.MAX_VALUE;

    private final PullerConfig config;
    private final ManifestView manifest;
    private final Scheduler scheduler;
    private final SerialTask announcing;

    /** The versions of the pulls whose files are missing. */
    private final TreeSet<Lsn> missing = new TreeSet<>();
    /** The pulls that must end before this node has caught up. */
    private final Set<Pull> awaited = new HashSet<>();

    private final Set<Pull> blocked = new HashSet<>();

    private Deferred beforeScan = Deferred.NOTHING;
    private Deferred sinceScan = Deferred.NOTHING;
    /** The applied index when the last scan began. */
    private long scanIndex = -1;
    /** True if the last scan began after the last installed snapshot. */
    private boolean scanCounts;

    private boolean scanDone;
    private boolean followsLog = true;
    private boolean closed;

    private volatile boolean completed;
    private volatile boolean caughtUp;
    private volatile boolean ready;
    private volatile long firstMissing = NONE;
    /** The limit of {@link #caughtUpIndex} while this node has not caught up. */
    private volatile long frozen = -1;
    /** A log index. Readers may see a part of a change until all files up to this index are here. */
    private volatile long mixedUpTo = -1;

    /**
     * The versions that were deferred in some period.
     *
     * @param index their lowest log index
     * @param atNanos the time when the first one was deferred
     * @param foundByScan true if a scan had found one of them missing
     */
    private record Deferred(long count, long index, long atNanos, boolean foundByScan) {
        static final Deferred NOTHING = new Deferred(0, NONE, 0, false);

        Deferred plus(Deferred later) {
            return count == 0
                    ? later
                    : new Deferred(
                            count + later.count,
                            Math.min(index, later.index),
                            atNanos,
                            foundByScan || later.foundByScan);
        }
    }

    Readiness(
            PullerConfig config,
            ManifestView manifest,
            Scheduler scheduler,
            ActiveThreads threads,
            Announcements announcements) {
        this.config = config;
        this.manifest = manifest;
        this.scheduler = scheduler;
        this.announcing = new SerialTask(scheduler, threads, () -> announcements.readiness(ready));
    }

    boolean isReady() {
        return ready;
    }

    boolean showsWholeChanges() {
        return caughtUp && caughtUpIndex() >= mixedUpTo;
    }

    boolean isCompleted() {
        return completed;
    }

    /**
     * The log index up to which every file of the manifest is here. The method reads the manifest's index first. That index advances only
     * after the listeners were notified of the applied changes, so all missing files up to it are already known here.
     */
    long caughtUpIndex() {
        long applied = manifest.appliedIndex();
        boolean current = caughtUp && manifest.isSettled();
        return Math.min(current ? applied : frozen, firstMissing - 1);
    }

    /** The age of the oldest deferred version; 0 if there is none. */
    synchronized long oldestDeferredNanos(long now) {
        Deferred all = beforeScan.plus(sinceScan);
        return all.count() == 0 ? 0 : now - all.atNanos();
    }

    /** The number of versions that were deferred since the last scan began. */
    synchronized long deferredCount() {
        return sinceScan.count();
    }

    // Reports.

    /** Updates the readiness from the flags of a pull. The queue calls this under its lock, for the last time when the pull ends. */
    synchronized void update(Pull pull) {
        include(missing, pull.entry.contentLsn(), pull.missing);
        include(awaited, pull, pull.foundByScan && (!pull.unavailable || config.unavailableBlocksReadiness()));
        include(blocked, pull, pull.blocked);
        evaluate();
    }

    private static <T> void include(Set<T> set, T element, boolean is) {
        if (is) {
            set.add(element);
        } else if (!set.isEmpty()) {
            set.remove(element);
        }
    }

    /** Records that {@code version} is missing and its pull did not fit into the queue. */
    synchronized void deferred(Lsn version, boolean foundByScan) {
        sinceScan = sinceScan.plus(new Deferred(1, version.index(), scheduler.nanoTime(), foundByScan));
        evaluate();
    }

    synchronized void scanBegan() {
        scanCounts = true;
        scanDone = false;
        beforeScan = beforeScan.plus(sinceScan);
        sinceScan = Deferred.NOTHING;
        scanIndex = manifest.appliedIndex();
    }

    /** Returns true if nothing was deferred during the scan. */
    synchronized boolean scanFinished() {
        completed = true;
        if (scanCounts) {
            scanDone = true;
            beforeScan = Deferred.NOTHING;
            evaluate();
        }
        return sinceScan.count() == 0;
    }

    /** Sets whether new log entries reach this node. This does not change {@link #caughtUpIndex}. */
    synchronized void followsLog(boolean now) {
        followsLog = now;
        evaluate();
    }

    /** Records that the files of a change will be published one by one. */
    void changeGivenUp() {
        mixedUpTo = manifest.appliedIndex();
    }

    /**
     * Called when a snapshot has replaced the manifest. {@link #caughtUpIndex} stays at the index that was certain when the last scan
     * began.
     */
    synchronized void replaced() {
        scanCounts = false;
        scanDone = false;
        freezeAt(scanIndex);
    }

    /** Called when the puller closes, after which missing files are no longer detected. {@link #caughtUpIndex} stops growing. */
    synchronized void close() {
        closed = true;
        freezeAt(manifest.appliedIndex());
    }

    private void freezeAt(long index) {
        if (caughtUp) {
            frozen = Math.max(frozen, Math.min(index, firstMissing - 1));
            caughtUp = false;
            evaluate();
        }
    }

    private void evaluate() {
        long firstDeferred = Math.min(beforeScan.index(), sinceScan.index());
        firstMissing = Math.min(missing.isEmpty() ? NONE : missing.first().index(), firstDeferred);
        if (!closed && scanDone && awaited.isEmpty() && !sinceScan.foundByScan()) {
            caughtUp = true;
        }
        boolean was = ready;
        ready = caughtUp && followsLog && blocked.isEmpty();
        if (ready != was && !closed) {
            announcing.request();
        }
    }
}
