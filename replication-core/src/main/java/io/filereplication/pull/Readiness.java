package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.Lsn;
import io.filereplication.ManifestView;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Tracks whether this node has all the files that it should have. {@link Pulls} and the scan report missing files here.
 *
 * <p>This node has <em>caught up</em> when a scan that began after the last installed snapshot has finished, and the
 * files that scans found missing are here. The node is <em>ready</em> while it also follows the log and no path is
 * blocked. A deferred version has no pull, so it counts as missing until a scan that began later has finished.
 *
 * <p>Readiness does not wait for {@link #caughtUpIndex}. That index passes a missing file when a newer version replaces
 * it, although the path is still empty. It also stops at a file that no member has, which an operator can exclude from
 * readiness.
 *
 * <p>The {@link Owner} publishes a {@link Summary} after each event. A summary does not reflect the manifest events
 * that are still queued for the owner, so readers check these too. They read in the order manifest, waiting events,
 * summary, which is the opposite of the order of the writes.
 */
final class Readiness {
    private static final long NONE = Long.MAX_VALUE;

    /**
     * The state that other threads read.
     *
     * @param frozen the limit of {@link #caughtUpIndex} while this node has not caught up
     * @param mixedUpTo a log index. Readers may see a part of a change until all files up to this index are here
     */
    private record Summary(
            boolean completed, boolean caughtUp, boolean ready, long firstMissing, long frozen, long mixedUpTo) {}

    /**
     * The versions that were deferred in some period.
     *
     * @param index their lowest log index
     * @param availableIndex the same without the {@link LostFiles}
     * @param atNanos the time when the first one was deferred
     * @param foundByScan true if a scan had found one of them missing
     */
    private record Deferred(long count, long index, long availableIndex, long atNanos, boolean foundByScan) {
        static final Deferred NOTHING = new Deferred(0, NONE, NONE, 0, false);

        Deferred plus(Deferred later) {
            return count == 0
                    ? later
                    : new Deferred(
                            count + later.count,
                            Math.min(index, later.index),
                            Math.min(availableIndex, later.availableIndex),
                            atNanos,
                            foundByScan || later.foundByScan);
        }

        Deferred withoutVerdicts() {
            return new Deferred(count, index, index, atNanos, foundByScan);
        }
    }

    private final PullParts parts;
    private final ManifestView manifest;
    private final Announcements announcements;
    private final Owner.Slot announcing;

    private volatile Summary summary = new Summary(false, false, false, NONE, -1, -1);
    /** For each change that the owner has not processed yet, the applied index before that change. */
    private final Queue<Long> waitingChanges = new ConcurrentLinkedQueue<>();
    /** The number of installed snapshots that the owner has not processed yet. */
    private final AtomicInteger waitingSnapshots = new AtomicInteger();

    private volatile boolean followsLog = true;

    // Only the owner uses the following fields.

    /** The versions of the pulls whose files are missing. */
    private final TreeSet<Lsn> missing = new TreeSet<>();
    /** The pulls that must end before this node has caught up. */
    private final Set<Pull> awaited = new HashSet<>();

    private final Set<Pull> blocked = new HashSet<>();

    private enum Scan {
        /** No scan has begun since the start or the last installed snapshot. */
        OUTDATED,
        RUNNING,
        FINISHED
    }

    private Scan scan = Scan.OUTDATED;
    /** True if a scan that began after the start and the last installed snapshot has finished. */
    private boolean knowsMissingFiles;
    /** The applied index when the last scan began. */
    private long scanIndex = -1;

    private Deferred beforeScan = Deferred.NOTHING;
    private Deferred sinceScan = Deferred.NOTHING;
    private boolean completed;
    private boolean caughtUp;
    private long frozen = -1;
    private long mixedUpTo = -1;
    /** True until the deleted files of the changes that were given up are removed. */
    private boolean removesInParts;

    private boolean announcedReady;

    Readiness(PullParts parts, Announcements announcements) {
        this.parts = parts;
        this.manifest = parts.manifest();
        this.announcements = announcements;
        this.announcing = parts.owner().newSlot();
    }

    // The following methods may be called on any thread.

    boolean isReady() {
        return followsLog && waitingSnapshots.get() == 0 && summary.ready();
    }

    boolean showsWholeChanges() {
        long index = caughtUpIndex();
        boolean isCurrent = waitingSnapshots.get() == 0;
        Summary now = summary;
        return isCurrent && now.caughtUp() && index >= now.mixedUpTo();
    }

    boolean isCompleted() {
        return summary.completed();
    }

    /**
     * The log index up to which every file of the manifest is here. The manifest's index advances only after its
     * listeners were called.
     */
    long caughtUpIndex() {
        long applied = manifest.appliedIndex();
        boolean isCurrent = manifest.isSettled() && waitingSnapshots.get() == 0;
        long seen = Math.min(applied, Objects.requireNonNullElse(waitingChanges.peek(), NONE));
        Summary now = summary;
        return Math.min(isCurrent && now.caughtUp() ? seen : now.frozen(), now.firstMissing() - 1);
    }

    /** Sets whether new log entries reach this node. This does not change {@link #caughtUpIndex}. */
    void followsLog(boolean now) {
        followsLog = now;
        parts.owner().post(this::publish);
    }

    /**
     * Posts the event of a change. {@link #caughtUpIndex} stays below that change until the event has run. On the apply
     * thread.
     */
    void postChange(Runnable event) {
        if (!parts.owner().isClosed()) {
            waitingChanges.add(manifest.appliedIndex());
            post(event, waitingChanges::remove);
        }
    }

    /**
     * Posts the event of an installed snapshot. The node immediately stops counting as caught up, and
     * {@link #caughtUpIndex} is limited to the index that the last scan confirmed.
     */
    void postSnapshot(Runnable event) {
        waitingSnapshots.incrementAndGet();
        post(
                () -> {
                    freezeAt(scanIndex);
                    event.run();
                },
                waitingSnapshots::decrementAndGet);
    }

    private void post(Runnable event, Runnable afterSummary) {
        parts.owner().post(() -> {
            try {
                event.run();
            } finally {
                publish();
                afterSummary.run();
            }
        });
    }

    // The following methods run on the owner.

    /**
     * Updates the sets of missing, awaited and blocked files from {@code pull}. Called after each change of the pull,
     * including its end.
     */
    void update(Pull pull) {
        boolean isAlive = pull.state != Pull.Stage.ENDED;
        boolean blocksReadiness =
                !pull.findings.isUnavailable() || parts.config().unavailableBlocksReadiness();
        if (pull.missing != null) {
            include(missing, pull.entry.contentLsn(), isAlive);
            include(awaited, pull, isAlive && pull.isFoundByScan() && blocksReadiness);
            include(blocked, pull, isAlive && pull.failures.isBlocked());
        }
    }

    private static <T> void include(Set<T> set, T element, boolean isMember) {
        if (isMember) {
            set.add(element);
        } else if (!set.isEmpty()) {
            set.remove(element);
        }
    }

    /** Records that {@code version} is missing and its pull did not fit into the queue. */
    void deferred(Lsn version, boolean foundByScan, boolean isLost) {
        long index = version.index();
        sinceScan = sinceScan.plus(new Deferred(1, index, isLost ? NONE : index, parts.nanoTime(), foundByScan));
    }

    /** Records that a member may have the deferred versions that were lost. */
    void verdictsEnded() {
        beforeScan = beforeScan.withoutVerdicts();
        sinceScan = sinceScan.withoutVerdicts();
    }

    /**
     * Returns the log index up to which this node has every wanted file that any member has, or -1 if that is unknown.
     *
     * @param firstPulled the lowest log index among the missing files that have a pull and are not lost
     * @param excusesLost false if the verdicts on the deferred versions are out of date
     */
    long availableIndex(long firstPulled, boolean excusesLost) {
        Deferred deferred = beforeScan.plus(sinceScan);
        long first = Math.min(firstPulled, excusesLost ? deferred.availableIndex() : deferred.index());
        long seen = seenIndex();
        boolean isKnown = knowsMissingFiles && manifest.isSettled() && waitingSnapshots.get() == 0;
        return isKnown ? Math.min(seen, first - 1) : -1;
    }

    void scanBegan() {
        scan = Scan.RUNNING;
        beforeScan = beforeScan.plus(sinceScan);
        sinceScan = Deferred.NOTHING;
        scanIndex = seenIndex();
    }

    /** Returns true if nothing was deferred during the scan. */
    boolean scanFinished() {
        completed = true;
        if (scan == Scan.RUNNING) {
            scan = Scan.FINISHED;
            knowsMissingFiles = true;
            beforeScan = Deferred.NOTHING;
        }
        return sinceScan.count() == 0;
    }

    /** Records that the files of a change will be published one by one. */
    void changeGivenUp(List<FileEntry> files) {
        mixedUpTo = Math.max(mixedUpTo, manifest.appliedIndex());
        for (FileEntry file : files) { // they may belong to the log entry that is still being applied
            mixedUpTo = Math.max(mixedUpTo, file.contentLsn().index());
        }
        removesInParts = true;
    }

    /** The puller closes, and no longer detects missing files. {@link #caughtUpIndex} stops growing. */
    void close() {
        freezeAt(seenIndex());
        publish();
    }

    /** The log index up to which the owner has processed all changes. */
    private long seenIndex() {
        long applied = manifest.appliedIndex();
        if (!manifest.isSettled() || waitingSnapshots.get() > 0) {
            return scanIndex;
        }
        return Math.min(applied, Objects.requireNonNullElse(waitingChanges.peek(), NONE));
    }

    private void freezeAt(long index) {
        scan = Scan.OUTDATED;
        knowsMissingFiles = false;
        if (caughtUp) {
            frozen = Math.max(frozen, Math.min(index, firstMissing() - 1));
            caughtUp = false;
        }
    }

    private long firstMissing() {
        long firstDeferred = Math.min(beforeScan.index(), sinceScan.index());
        return Math.min(missing.isEmpty() ? NONE : missing.first().index(), firstDeferred);
    }

    private void publish() {
        caughtUp |= scan == Scan.FINISHED && awaited.isEmpty() && !sinceScan.foundByScan();
        boolean ready = caughtUp && followsLog && blocked.isEmpty();
        summary = new Summary(completed, caughtUp, ready, firstMissing(), frozen, removesInParts ? NONE : mixedUpTo);
    }

    /**
     * Publishes the summary, and has a worker notify the application if the readiness has changed. Runs after each
     * event.
     */
    void startWork(boolean areRemovalsDone) {
        removesInParts &= !areRemovalsDone;
        publish();
        boolean ready = summary.ready();
        if (ready != announcedReady && !announcing.isBusy()) {
            announcedReady = ready;
            announcing.start(() -> announcements.readiness(ready));
        }
    }

    /** Adds the gauges of the deferred versions to {@code numbers}. */
    void addTo(Map<PullNumber, Long> numbers) {
        Deferred all = beforeScan.plus(sinceScan);
        long age = all.count() == 0 ? 0 : TimeUnit.NANOSECONDS.toMillis(parts.nanoTime() - all.atNanos());
        numbers.merge(PullNumber.OLDEST_MISSING_AGE_MS, age, Math::max);
        numbers.put(PullNumber.CATCH_UP_DEFERRED, sinceScan.count());
    }
}
