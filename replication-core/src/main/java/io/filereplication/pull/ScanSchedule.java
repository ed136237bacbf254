package io.filereplication.pull;

import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Decides when the next scan is due: on request, periodically, soon after the queue was full, and some time after a
 * failed pull or removal was dropped from memory. Requests during a scan are coalesced into one more scan. Only the
 * {@link Owner} uses this class.
 *
 * <p>A scan that only looks for deferred files trusts the journal, as a registration does. Otherwise each burst would
 * cost a stat of every published file, while the workers have nothing to do.
 */
final class ScanSchedule {
    /** The kind of scan that is due. A later constant takes precedence over an earlier one. */
    enum Due {
        NOTHING,
        /** A scan is due when the running one has finished. */
        SCAN,
        /**
         * The manifest was replaced, so the running scan is abandoned for a new one. The running scan might wait
         * forever for disk space that only the new scan can free.
         */
        RESTART
    }

    private final PullParts parts;
    private final Owner owner;

    private Due due = Due.NOTHING;
    /**
     * True if the next scan must stat the published files. False if it only looks for files that overflowed the queue.
     */
    private boolean checksDisk;
    /** True if a file was deferred and no scan has begun since. */
    private boolean hasDeferred;
    /** The running time of the last scan; null while a scan runs. */
    private @Nullable Duration lastScanTime = Duration.ZERO;

    private Scheduler.@Nullable Cancellable overflowTimer;
    private boolean isRepeatScheduled;
    private int repeats;

    ScanSchedule(PullParts parts) {
        this.parts = parts;
        this.owner = parts.owner();
    }

    Due due() {
        return due;
    }

    /** Returns true if no scan runs, is due, or was requested with {@link #later}. */
    boolean isIdle() {
        return lastScanTime != null && due == Due.NOTHING && !isRepeatScheduled;
    }

    /** Requests a scan now, and then periodically. */
    void start() {
        now();
        owner.after(parts.jitter().apply(parts.config().catchUpInterval()), this::start);
    }

    void now() {
        checksDisk = true;
        request();
    }

    void restart() {
        checksDisk = true;
        due = Due.RESTART;
    }

    private void request() {
        due = due == Due.NOTHING ? Due.SCAN : due;
    }

    /**
     * Requests a scan for files that did not fit into the queue. The scan starts after a short pause, which is at least
     * as long as the last scan took. So a node that is always behind spends at most half of a thread on scans.
     *
     * @param withDisk true if the journal may still list a file that another program has changed or deleted
     */
    void soon(boolean withDisk) {
        checksDisk |= withDisk;
        hasDeferred = true;
        if (lastScanTime != null && overflowTimer == null) {
            overflowTimer = owner.after(Collections.max(List.of(lastScanTime, parts.backoff(0))), this::request);
        }
    }

    /** Requests a scan after a pause that grows each time. */
    void later() {
        if (!isRepeatScheduled) {
            isRepeatScheduled = true;
            owner.after(parts.backoff(repeats++), () -> {
                isRepeatScheduled = false;
                now();
            });
        }
    }

    /** Records that the due scan begins. Returns true if it must check the disk. */
    boolean onBegun() {
        boolean withDisk = checksDisk;
        due = Due.NOTHING;
        checksDisk = false;
        hasDeferred = false;
        lastScanTime = null;
        if (overflowTimer != null) {
            overflowTimer.cancel();
            overflowTimer = null;
        }
        return withDisk;
    }

    /** {@code isComplete} is true if nothing was deferred during the scan. */
    void onFinished(Duration took, boolean isComplete) {
        lastScanTime = took;
        repeats = isComplete ? 0 : repeats;
        if (hasDeferred) {
            soon(false);
        }
    }

    void onAbandoned(Duration took) {
        checksDisk = true;
        onFinished(took, false);
    }
}
