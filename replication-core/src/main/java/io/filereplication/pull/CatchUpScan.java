package io.filereplication.pull;

import io.filereplication.StorageException;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Backoff;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides when the disk is compared with the manifest, and drives the {@link ScanPass} that compares them.
 *
 * <p>A scan starts on request and periodically. It also starts soon after the queue was full, and some time after a failed pull was dropped
 * from memory. Requests during a scan are coalesced into one more scan.
 *
 * <p>A scan that only looks for deferred files trusts the journal, as a registration does. Otherwise each burst would cost a stat of every
 * published file, while the workers have nothing to do.
 *
 * <p>Scans run as one serial task. Other threads may call the non-private methods at any time, also under the lock of the queue. Code under
 * the lock of this object therefore never calls the queue.
 */
final class CatchUpScan {
    private static final Logger LOG = LoggerFactory.getLogger(CatchUpScan.class);
    /** Loading a snapshot or applying a change takes only moments, so this pause does not grow. */
    private static final Duration UNSETTLED_PAUSE = Duration.ofMillis(100);

    private final PullerConfig config;
    private final Scheduler scheduler;
    private final InstantSource wallClock;
    private final NodeLog log;
    private final Jitter jitter;
    private final Counters counters;
    private final Readiness readiness;
    private final ScanPass pass;
    private final SerialTask task;

    /** True once this process's writer session is open. Until then the manifest may be out of date. */
    private volatile boolean opened;

    // Schedule of the next scan. Guarded by this.
    private boolean requested;
    /** True if the requested scan replaces a running one. */
    private boolean restart;
    /** True if the next scan has another reason than deferred files, or follows a scan that did not finish. */
    private boolean checksDisk;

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
    private long spentNanos;
    private volatile Progress progress = new Progress(0, 0, 0);

    private record Progress(long startedAt, long completedAt, long scans) {}

    CatchUpScan(
            PullerConfig config,
            Scheduler scheduler,
            InstantSource wallClock,
            NodeLog log,
            ActiveThreads threads,
            Jitter jitter,
            Counters counters,
            Readiness readiness,
            ScanPass pass) {
        this.config = config;
        this.scheduler = scheduler;
        this.wallClock = wallClock;
        this.log = log;
        this.jitter = jitter;
        this.counters = counters;
        this.readiness = readiness;
        this.pass = pass;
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

    /** Like {@link #requestSoon}, for a file that the journal may still list although another program has changed or deleted it. */
    synchronized void requestSoonWithDisk() {
        checksDisk = true;
        requestSoon();
    }

    private void scheduleDeferred() {
        if (closed || !deferred || scanning || soon != null) {
            return;
        }
        Duration pause = jitter.apply(config.initialBackoff());
        Duration rest = Duration.ofNanos(restNanos);
        soon = scheduler.schedule(rest.compareTo(pause) > 0 ? rest : pause, this::requestForDeferred);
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
            checksDisk = true;
        }
        task.request();
    }

    private void requestForDeferred() {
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
            checksDisk = true;
        }
        task.request();
    }

    /** Resumes a waiting scan if the queue has capacity again. Never blocks. */
    void queueHasCapacity() {
        if (pass.canResume()) {
            task.request();
        }
    }

    /** Adds the statistics of the scans to {@code numbers}. */
    void addTo(Map<PullNumber, Long> numbers) {
        Progress now = progress;
        ScanPass.Counts counts = pass.counts();
        numbers.put(PullNumber.CATCH_UP_STARTED_AT, now.startedAt());
        numbers.put(PullNumber.CATCH_UP_COMPLETED_AT, now.completedAt());
        numbers.put(PullNumber.CATCH_UP_SCANS, now.scans());
        numbers.put(PullNumber.CATCH_UP_ENTRIES_SCANNED, counts.scanned());
        numbers.put(PullNumber.CATCH_UP_ENQUEUED, counts.enqueued());
        numbers.put(PullNumber.CATCH_UP_SKIPPED, counts.scanned() - counts.enqueued());
    }

    private void step() {
        if (pass.isRunning() && shouldYield()) {
            pass.abandon();
        }
        long begun = scheduler.nanoTime();
        if (!pass.isRunning() && !begin()) {
            return;
        }
        try {
            if (!pass.onePage()) {
                task.requestIn(UNSETTLED_PAUSE);
            } else if (!pass.isRunning()) {
                finish();
            }
        } catch (StorageException e) {
            counters.storageFailure(LOG, "storage failure during a scan of the manifest; will retry", e);
            abort();
        } catch (RuntimeException e) {
            log.error(LOG, "a scan of the manifest failed unexpectedly; will retry", e);
            abort();
        }
        spentNanos += scheduler.nanoTime() - begun;
        if (pass.isRunning() && !pass.isWaiting() && !task.isPausing()) {
            task.request();
        } else if (!pass.isRunning() && isRequested()) {
            task.request();
        }
    }

    /**
     * Returns true if the running scan must yield to the requested one. While no pull may start, only a new scan can find files to remove.
     */
    private boolean shouldYield() {
        boolean stuck = pass.isStuck();
        synchronized (this) {
            boolean yields = restart || (requested && stuck);
            checksDisk |= yields;
            return yields;
        }
    }

    private void abort() {
        pass.abandon();
        synchronized (this) {
            scanning = false;
            checksDisk = true;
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
        if (isRequested() && !pass.canBegin()) {
            task.requestIn(UNSETTLED_PAUSE);
            return false;
        }
        boolean withDisk;
        synchronized (this) {
            if (!requested) {
                return false;
            }
            withDisk = checksDisk;
            checksDisk = false;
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
        pass.begin(withDisk);
        Progress last = progress;
        progress = new Progress(wallClock.millis(), last.completedAt(), last.scans());
        return true;
    }

    private void finish() {
        Progress now = progress;
        ScanPass.Counts counts = pass.counts();
        progress = new Progress(now.startedAt(), wallClock.millis(), now.scans() + 1);
        boolean complete = readiness.scanFinished();
        if (counts.enqueued() > 0) {
            log.info(
                    LOG,
                    "a scan of the manifest finished: {} entries, {} files are missing here",
                    counts.scanned(),
                    counts.enqueued());
        } else {
            LOG.debug("Scan finished: {} entries", counts.scanned());
        }
        synchronized (this) {
            scanning = false;
            restNanos = spentNanos;
            repeats = complete ? 0 : repeats;
            scheduleDeferred();
        }
    }
}
