package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.pull.ScanSchedule.Due;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a scan when the {@link ScanSchedule} says that one is due. A worker runs one step of a {@link ScanPass} at a
 * time, and this class passes the results to {@link Pulls} and {@link RemovalQueue}. A scan occupies no thread while
 * the queue is full. Only the {@link Owner} uses this class.
 */
final class CatchUpScan {
    private static final Logger LOG = LoggerFactory.getLogger(CatchUpScan.class);
    /** Loading a snapshot or applying a change takes only moments, so this pause does not grow. */
    private static final Duration UNSETTLED_PAUSE = Duration.ofMillis(100);

    private final PullParts parts;
    private final Owner owner;
    private final ScanSchedule schedule;
    private final Readiness readiness;
    private final Pulls pulls;
    private final RemovalQueue removals;
    private final Owner.Slot slot;

    /** The running scan; null if there is none. While {@link #slot} is busy, only the worker may use it. */
    private @Nullable ScanPass pass;
    /** True before this process's writer session is open, and during a pause. */
    private boolean mustWait = true;

    // Statistics of the running or last scan.
    private long startedAtMillis;
    private long completedAtMillis;
    private long finishedScans;
    private long scanned;
    private long enqueued;
    private long spentNanos;

    CatchUpScan(PullParts parts, ScanSchedule schedule, Readiness readiness, Pulls pulls, RemovalQueue removals) {
        this.parts = parts;
        this.owner = parts.owner();
        this.schedule = schedule;
        this.readiness = readiness;
        this.pulls = pulls;
        this.removals = removals;
        this.slot = owner.newSlot();
    }

    void onSessionOpened() {
        mustWait = false;
        schedule.start();
    }

    /** Starts the next step if there is one. Runs after each event. */
    void startWork() {
        if (slot.isBusy() || mustWait) {
            return;
        }
        boolean isWaiting = pass != null && !pass.canProceed(capacity());
        // A scan that waits for queue capacity cannot finish while pulling is stopped. It is abandoned, so that the
        // next scan can still find files to remove.
        if (pass != null
                && (schedule.due() == Due.RESTART || (schedule.due() == Due.SCAN && isWaiting && pulls.isStopped()))) {
            abandon();
        }
        if (pass == null ? schedule.due() != Due.NOTHING : !isWaiting) {
            slot.start(() -> run(owner.call(this::nextStep)));
        }
    }

    private ScanPass.Capacity capacity() {
        return new ScanPass.Capacity(pulls.capacityForScan(true), pulls.capacityForScan(false));
    }

    private record Step(ScanPass pass, ScanPass.Capacity capacity) {}

    private @Nullable Step nextStep() {
        if (pass == null && !parts.manifest().isSettled()) {
            pause(); // the files that a snapshot removes are known only after it has been loaded
            return null;
        }
        if (pass == null) {
            pass = begin();
        }
        return new Step(pass, capacity());
    }

    private ScanPass begin() {
        readiness.scanBegan();
        // Ends the pulls of files that a snapshot has deleted. A snapshot sends no delete events, so these pulls would
        // otherwise block readiness until their next attempt.
        paths().forEach(pulls::endOutdated);
        startedAtMillis = parts.wallClock().millis();
        scanned = 0;
        enqueued = 0;
        spentNanos = 0;
        return new ScanPass(parts, schedule.onBegun());
    }

    private List<FilePath> paths() {
        return pulls.all().map(Pull::path).toList();
    }

    /** Runs one step of the scan on a worker, and posts its result to the owner. */
    private void run(@Nullable Step step) {
        if (step == null) {
            return;
        }
        long startNanos = parts.nanoTime();
        Runnable event = this::onFailed;
        try {
            ScanPass.Found found = step.pass().step(step.capacity());
            long took = parts.nanoTime() - startNanos;
            event = () -> onFound(found, took);
        } catch (StorageException e) {
            parts.counters().storageFailure(LOG, "storage failure during a scan of the manifest; will retry", e);
        } catch (RuntimeException e) {
            parts.log().error(LOG, "a scan of the manifest failed unexpectedly; will retry", e);
        } finally {
            owner.post(event);
        }
    }

    private void onFound(ScanPass.Found found, long tookNanos) {
        spentNanos += tookNanos;
        switch (found) {
            case ScanPass.Nothing _ -> {}
            case ScanPass.StoreOpened _ -> pulls.onStoreOpened();
            case ScanPass.MidChange _ -> pause();
            case ScanPass.Compared compared -> onCompared(compared.difference());
            case ScanPass.Superfluous superfluous -> superfluous.paths().forEach(removals::add);
            case ScanPass.Entries entries -> onEntries(entries);
        }
    }

    private void onEntries(ScanPass.Entries entries) {
        scanned += entries.scanned();
        entries.here().forEach(pulls::onFoundHere);
        for (FileEntry entry : entries.missing()) {
            enqueued += pulls.offer(entry, Occasion.SCAN) ? 1 : 0;
        }
        if (entries.isLast()) {
            finish();
        }
    }

    private void onCompared(PendingChanges.@Nullable State difference) {
        pulls.onChangeEnded(paths());
        if (difference != null && parts.changes().isUnfinished(difference)) {
            owner.after(ScanPass.CATCH_UP_CHANGE_TIMEOUT, () -> giveUp(difference));
        }
    }

    private void giveUp(PendingChanges.State difference) {
        PendingChanges.State change = parts.changes().giveUp(difference);
        if (change != null) {
            parts.log()
                    .info(
                            LOG,
                            "catching up is taking a long time: this node now publishes each file as soon as it is complete, so readers"
                                    + " may see part of a change until the node is ready");
            pulls.onChangeGivenUp(change);
        }
    }

    private void pause() {
        mustWait = true;
        owner.after(UNSETTLED_PAUSE, () -> mustWait = false);
    }

    private void finish() {
        pass = null;
        completedAtMillis = parts.wallClock().millis();
        finishedScans++;
        schedule.onFinished(Duration.ofNanos(spentNanos), readiness.scanFinished());
        if (enqueued > 0) {
            parts.log()
                    .info(
                            LOG,
                            "a scan of the manifest finished: {} entries, {} files are missing here",
                            scanned,
                            enqueued);
        } else {
            LOG.debug("Scan finished: {} entries", scanned);
        }
    }

    private void onFailed() {
        abandon();
        schedule.later();
    }

    private void abandon() {
        pass = null;
        schedule.onAbandoned(Duration.ofNanos(spentNanos));
    }

    /** Adds the statistics of the scans to {@code numbers}. */
    void addTo(Map<PullNumber, Long> numbers) {
        numbers.put(PullNumber.CATCH_UP_STARTED_AT, startedAtMillis);
        numbers.put(PullNumber.CATCH_UP_COMPLETED_AT, completedAtMillis);
        numbers.put(PullNumber.CATCH_UP_SCANS, finishedScans);
        numbers.put(PullNumber.CATCH_UP_ENTRIES_SCANNED, scanned);
        numbers.put(PullNumber.CATCH_UP_ENQUEUED, enqueued);
        numbers.put(PullNumber.CATCH_UP_SKIPPED, scanned - enqueued);
    }
}
