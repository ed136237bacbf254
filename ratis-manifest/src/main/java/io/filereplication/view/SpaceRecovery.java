package io.filereplication.view;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.Manifest;
import io.filereplication.pull.Puller;
import io.filereplication.store.ViewStore;
import io.filereplication.time.Scheduler;
import io.filereplication.view.ViewLeases.Stall;
import io.filereplication.view.ViewLeases.Use;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Ends the deadlock on a full disk, in which the last views keep deleted files and the next views wait for their space.
 *
 * <p>A stale view is better than none. So the last views are given up only if the {@link SpaceForecast} says that the
 * next ones then fit, and a quorum has just confirmed the manifest. The followers of a group are considered together,
 * because they may keep the same files.
 *
 * <p>Thread-safe. One check runs at a time, and only while a follower lacks space.
 */
final class SpaceRecovery {
    private static final Logger LOG = LoggerFactory.getLogger(SpaceRecovery.class);
    private static final Duration CHECK_PAUSE = Duration.ofSeconds(1);
    private static final Duration BARRIER_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration MAX_WITHHOLDING = Duration.ofSeconds(10);
    /** Readers get leases for at least this time before leases are withheld again. */
    private static final Duration MIN_SERVING = Duration.ofSeconds(30);
    /** If this many retries bring no file although the disk has the bytes, it lacks inodes. */
    private static final int MAX_FUTILE_RETRIES = 10;

    private final Manifest manifest;
    private final ViewStore files;
    private final Puller puller;
    private final Supplier<List<Stall>> stalled;
    private final Supplier<CompletableFuture<Long>> barrier;
    private final Scheduler scheduler;
    /** Runs the checks, because puts of slow streams can occupy all workers of the scheduler. */
    private final Executor workers;

    private final NodeLog log;
    /** True from the request of a check to its end. The check owns the fields below. */
    private final AtomicBoolean isChecking = new AtomicBoolean();

    private long mayWithholdAtNanos;
    private int futileRetries;
    private int missingFiles;

    SpaceRecovery(
            Manifest manifest,
            ViewStore files,
            Puller puller,
            Supplier<List<Stall>> stalled,
            Supplier<CompletableFuture<Long>> barrier,
            Scheduler scheduler,
            Executor workers,
            NodeLog log) {
        this.manifest = manifest;
        this.files = files;
        this.puller = puller;
        this.stalled = stalled;
        this.barrier = barrier;
        this.scheduler = scheduler;
        this.workers = workers;
        this.log = log;
        this.mayWithholdAtNanos = scheduler.nanoTime();
    }

    /** Starts the checks, which continue while a follower lacks space. Never blocks. */
    void request() {
        if (isChecking.compareAndSet(false, true)) {
            checkLater();
        }
    }

    private void checkLater() {
        scheduler.schedule(CHECK_PAUSE, () -> workers.execute(() -> check(false)));
    }

    private void check(boolean hasLeader) {
        try {
            if (!tryRecover(stalled.get(), hasLeader)) {
                checkAfterBarrier();
                return;
            }
        } catch (StorageException | RuntimeException | Error e) {
            log.failure(LOG, "cannot tell if the next view would fit on the disk; will retry", e);
        }
        checked();
    }

    private void checkAfterBarrier() {
        CompletableFuture<Long> current = barrier.get();
        Scheduler.Cancellable limit = scheduler.schedule(BARRIER_TIMEOUT, () -> current.cancel(false));
        var _ = current.whenComplete((index, failure) -> {
            limit.cancel();
            workers.execute(failure == null ? () -> check(true) : this::checked);
        });
    }

    private void checked() {
        if (stalled.get().isEmpty()) {
            futileRetries = 0;
            isChecking.set(false); // a follower that stalls just now repeats its request with its next pass
        } else {
            checkLater();
        }
    }

    /** Returns false if the next step needs a leader. */
    private boolean tryRecover(List<Stall> stalls, boolean hasLeader) throws StorageException {
        if (puller.isPaused()) {
            explain(stalls, "Pulling is paused");
            return true;
        }
        if (stalls.stream().noneMatch(stall -> stall.last() == null || keepsDeletedFiles(stall))) {
            explain(stalls, "Delete files, or enlarge the disk");
            return true;
        }
        List<FileEntry> wanted =
                manifest.list("").entries().stream().filter(puller::wants).toList();
        SpaceForecast forecast = new SpaceForecast(files, wanted);
        boolean hasBytes = stalls.stream().anyMatch(forecast::fitsAlready);
        futileRetries = hasBytes && forecast.missingFiles() >= missingFiles ? futileRetries + 1 : 0;
        missingFiles = forecast.missingFiles();
        if (hasBytes && futileRetries <= MAX_FUTILE_RETRIES) {
            puller.spaceFreed();
            return true;
        }
        for (Use use : Use.values()) {
            List<Stall> fitting = forecast.fitting(stalls, use, hasBytes);
            if (!fitting.isEmpty()) {
                return tryRelease(fitting, use, hasLeader);
            }
        }
        stalls.forEach(stall -> stall.leases().serveAgain());
        explain(
                stalls,
                "The missing files would not fit even without the followed views: delete more files, or enlarge the"
                        + " disk. Other views, backups, and open or mapped files also keep the space of deleted files");
        return true;
    }

    private boolean keepsDeletedFiles(Stall stall) {
        return stall.views(Use.OVERDUE)
                .anyMatch(made -> !made.view().files().stream().allMatch(files::isPublished));
    }

    /** Returns false if the next step needs a leader. */
    private boolean tryRelease(List<Stall> stalls, Use use, boolean hasLeader) {
        boolean mayWithhold = scheduler.nanoTime() - mayWithholdAtNanos >= 0;
        if (use == Use.OVERDUE || (use == Use.LEASED && !mayWithhold)) {
            explain(stalls, "An open lease keeps deleted files on the disk: close each lease after reading");
        } else if (!hasLeader) {
            explain(stalls, "The last view keeps deleted files on the disk until this node reaches a leader");
            return false;
        } else {
            explain(stalls, "The node is giving up the last view, which keeps deleted files on the disk");
            if (use == Use.LEASED) {
                withhold(stalls);
            } else {
                giveUp(stalls);
            }
        }
        return true;
    }

    private void withhold(List<Stall> stalls) {
        mayWithholdAtNanos =
                scheduler.nanoTime() + MAX_WITHHOLDING.plus(MIN_SERVING).toNanos();
        for (Stall stall : stalls) {
            stall.leases().withhold(stall);
            scheduler.schedule(MAX_WITHHOLDING, stall.leases()::serveAgain);
        }
    }

    private void giveUp(List<Stall> stalls) {
        if (ViewLeases.tryGiveUp(stalls, puller::spaceFreed)) {
            futileRetries = 0;
            log.warn(
                    LOG,
                    "the disk is full, so the last views of {} were given up to free the space of deleted files;"
                            + " readers wait for the next views",
                    stalls.stream().map(stall -> "'" + stall.prefix() + "'").toList());
        }
    }

    private static void explain(List<Stall> stalls, String advice) {
        stalls.forEach(stall -> stall.leases().advise(advice));
    }
}
