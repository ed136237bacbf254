package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.log.NodeLog;
import io.filereplication.pull.Pull.Occasion;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.LocalFiles.Changed;
import io.filereplication.store.LocalFiles.Outcome;
import io.filereplication.store.LocalFiles.Result;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Publishes kept files and ends their pulls. The files of a change are published in one switch, when {@link PendingChanges} says that all are
 * here. Other files wait in the {@link PublishLine} and are published in batches.
 *
 * <p>Workers do not publish, because the files of a change must appear together, and many files can share one fsync.
 *
 * <p>Thread-safe. One serial task publishes, and the non-private methods never block.
 */
final class PublishQueue {
    private static final Logger LOG = LoggerFactory.getLogger(PublishQueue.class);
    /** The delay before failed changes are retried. */
    private static final Duration PAUSE = Duration.ofSeconds(1);

    private final LocalFiles files;
    private final Scheduler scheduler;
    private final NodeLog log;
    private final Counters counters;
    private final Selection selection;
    private final Readiness readiness;
    private final PendingChanges changes;
    private final PublishLine publishable;
    private final PullQueue queue;
    private final Removals removals;
    private final Reconciler reconciler;
    private final Wakeups wakeups;
    private final SerialTask task;
    /** True while a timer waits to retry the failed changes. */
    private volatile boolean retries;

    PublishQueue(
            LocalFiles files,
            Scheduler scheduler,
            NodeLog log,
            ActiveThreads threads,
            Counters counters,
            Selection selection,
            Readiness readiness,
            PendingChanges changes,
            PublishLine publishable,
            PullQueue queue,
            Removals removals,
            Reconciler reconciler,
            Wakeups wakeups) {
        this.files = files;
        this.scheduler = scheduler;
        this.log = log;
        this.counters = counters;
        this.selection = selection;
        this.readiness = readiness;
        this.changes = changes;
        this.publishable = publishable;
        this.queue = queue;
        this.removals = removals;
        this.reconciler = reconciler;
        this.wakeups = wakeups;
        this.task = new SerialTask(scheduler, threads, this::publishSome);
    }

    /** Schedules the publishing task, because there may be new work. */
    void wake() {
        task.request();
    }

    private void publishSome() throws InterruptedException {
        if (changes.isComparing()) {
            return; // publishing is requested again after the comparison
        }
        PendingChanges.State change = changes.next();
        if (change != null && !publish(change)) {
            changes.failed(change);
            retrySoon();
        }
        List<Pull> pulls = publishable.take();
        try {
            if (pulls.removeIf(queue::leaveToChange)) {
                wake(); // a change began while these files waited here
            }
            publish(pulls);
        } finally {
            publishable.takenAreDone();
            wakeups.wakeWorkers(); // no pull starts while the line is full
        }
        if (Thread.interrupted()) {
            throw new InterruptedException("interrupted while files were published");
        }
        if (change != null || !publishable.isEmpty()) {
            wake();
        }
    }

    // Files that do not wait for others.

    private void publish(List<Pull> pulls) {
        if (pulls.isEmpty()) {
            return;
        }
        List<Outcome> outcomes = List.of();
        long begun = scheduler.nanoTime();
        try {
            Changed changed =
                    files.publish(pulls.stream().map(pull -> pull.entry).toList());
            outcomes = changed.files();
            changed.removed().forEach(reconciler::removed);
        } catch (RuntimeException e) {
            log.error(LOG, "publishing files failed unexpectedly; will retry", e);
        } finally {
            for (int i = 0; i < pulls.size(); i++) {
                conclude(pulls.get(i), i < outcomes.size() ? outcomes.get(i) : null, begun);
            }
        }
    }

    /** {@code outcome} is null after an unexpected failure. */
    private void conclude(Pull pull, @Nullable Outcome outcome, long begun) {
        FileEntry entry = pull.entry;
        if (outcome == null) {
            queue.retry(pull, "publishing failed unexpectedly");
            return;
        }
        switch (outcome.result()) {
            case PUBLISHED -> {
                count(pull, begun);
                queue.end(pull, "published");
                arrived(entry);
            }
            case ALREADY_HERE -> {
                queue.end(pull, "it was here already");
                arrived(entry);
            }
            case SUPERSEDED -> {
                if (queue.supersede(pull, "superseded or deleted before it was published")) {
                    reconciler.recheck(entry.path(), null);
                }
            }
            case POSTPONED -> queue.retrySoon(pull, "the manifest is being loaded or changed");
            case FAILED -> {
                failed(pull, outcome.failure());
                queue.blocked(pull);
            }
            case NOT_BEGUN -> queue.retry(pull, "publishing was interrupted");
        }
    }

    /** Schedules a retry after a storage failure. */
    void failed(Pull pull, @Nullable StorageException reason) {
        if (reason != null && reason.kind() == StorageException.Kind.NO_ROOM) {
            queue.noSpace(pull, String.valueOf(reason.getMessage()));
        } else {
            queue.retry(pull, noted(pull.entry, reason));
        }
    }

    /** Counts and logs the failure, and returns a message for operators. */
    private String noted(FileEntry file, @Nullable StorageException reason) {
        counters.storageFailure(LOG, "cannot publish {}; will retry", file.version(), reason);
        return "cannot publish the file: " + (reason == null ? "" : reason.getMessage());
    }

    private void count(Pull pull, long begun) {
        boolean own = selection.isOwn(pull.entry);
        counters.time(begun, (timings, took) -> timings.published(pull.entry.sizeBytes(), took));
        counters.add(own && !pull.fromPeer ? PullNumber.PUBLISHED_LOCAL : PullNumber.PULLED);
        if (!own && pull.occasion == Occasion.REGISTERED) {
            counters.time(pull.createdAtNanos, PullTimings::registeredToPublished);
        }
    }

    private void arrived(FileEntry file) {
        try {
            reconciler.arrived(file);
        } catch (RuntimeException e) {
            log.error(LOG, "{} is here, but a follow-up step failed", file.version(), e);
        }
    }

    // Changes.

    /** Returns false if the change must be tried again. */
    private boolean publish(PendingChanges.State change) {
        List<FileEntry> entries = change.files();
        long begun = scheduler.nanoTime();
        Changed changed;
        try {
            changed = files.change(entries, change.removed(), () -> changes.isUnfinished(change));
        } catch (RuntimeException e) {
            log.error(LOG, "publishing a change failed unexpectedly; will retry", e);
            return false;
        }
        if (!changed.hasChanged() && !changes.isUnfinished(change)) {
            return true;
        }
        // Report removals now, because a retry of the change would not report them again.
        changed.removed().forEach(reconciler::removed);
        boolean isDone = changed.hasChanged();
        for (int i = 0; i < entries.size(); i++) {
            FileEntry file = entries.get(i);
            Outcome outcome = changed.files().get(i);
            if (outcome.result() == Result.PUBLISHED || outcome.result() == Result.ALREADY_HERE) {
                Pull pull = queue.find(file);
                if (pull != null) {
                    count(pull, begun);
                    queue.end(pull, "published with its change");
                }
                arrived(file);
            } else {
                isDone = false;
                if (!files.isKept(file)) {
                    queue.fetchAgain(file);
                } else if (outcome.result() == Result.FAILED) {
                    String reason = noted(file, outcome.failure());
                    queue.blocked(file, reason);
                }
            }
        }
        // Some removals may have failed.
        boolean mayRemove = files.distrust() == null;
        isDone &= !mayRemove || change.removed().stream().allMatch(path -> files.published(path) == null);
        if (!isDone) {
            return false;
        }
        List<FileEntry> needed = changes.finished(change);
        needed.forEach(file -> queue.offer(file, Occasion.REGISTERED));
        queue.changeEnded(change.paths().keySet());
        return true;
    }

    /** Schedules a retry of the failed changes. Other changes continue in the meantime. */
    private void retrySoon() {
        if (!retries) {
            retries = true;
            scheduler.schedule(PAUSE, () -> {
                retries = false;
                changes.retry();
                task.request();
            });
        }
    }

    /** Stops treating the change of {@code entry} as one step, after several tries found no disk space for the file. */
    void giveUpChangeOf(FileEntry entry) {
        PendingChanges.State change = changes.giveUp(entry.path());
        if (change != null) {
            log.warn(
                    LOG,
                    "no room for {} beside the old files: this node applies the change file by file, so readers may see part of it",
                    entry.version());
            publishOneByOne(change);
        }
    }

    /**
     * Stops treating the difference after a start or an installed snapshot as one step, if it is still unfinished after {@link
     * ScanPass#CATCH_UP_CHANGE_TIMEOUT}.
     */
    void giveUp(PendingChanges.State difference) {
        PendingChanges.State change = changes.giveUp(difference);
        if (change != null) {
            log.info(
                    LOG,
                    "catching up takes long: this node now publishes each file as soon as it is complete, so readers"
                            + " may see part of a change until the node is ready");
            publishOneByOne(change);
        }
    }

    private void publishOneByOne(PendingChanges.State change) {
        readiness.changeGivenUp();
        change.removed().forEach(removals::add);
        queue.changeEnded(change.paths().keySet());
    }
}
