package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.pull.Pull.Occasion;
import io.filereplication.store.LocalFiles.Changed;
import io.filereplication.store.LocalFiles.Outcome;
import io.filereplication.store.LocalFiles.Result;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Publishes kept files and ends their pulls. The files of a change are published in one switch, when {@link PendingChanges} says that all are
 * here. Other files wait in this queue and are published in batches.
 *
 * <p>Thread-safe. One serial task publishes, and the non-private methods never block. Code under the lock of this object calls no other
 * part.
 */
final class PublishQueue {
    private static final Logger LOG = LoggerFactory.getLogger(PublishQueue.class);
    private static final int AT_A_TIME = 1_000;
    /** The pause before refused changes are retried. */
    private static final Duration PAUSE = Duration.ofSeconds(1);

    private final Puller puller;
    private final PullQueue queue;
    private final PendingChanges changes;
    private final SerialTask task;
    /** Kept files that wait for no other file, oldest first. */
    private final Set<Pull> waiting = new LinkedHashSet<>();
    /** True from {@link #take} until the taken pulls have ended or wait elsewhere. */
    private volatile boolean hasTaken;
    /** True while a timer waits to retry the refused changes. */
    private volatile boolean retries;

    PublishQueue(Puller puller) {
        this.puller = puller;
        this.queue = puller.queue;
        this.changes = puller.changes;
        this.task = new SerialTask(puller, this::publishSome);
    }

    /** Takes over the pull of a kept file. Call {@link #wake} afterwards, once for all files of a batch. */
    void add(Pull pull) {
        if (!leaveToChange(pull)) {
            synchronized (this) {
                if (pull.become(Pull.State.PUBLISHING, "its file is kept")) {
                    waiting.add(pull);
                }
            }
        }
    }

    /** Returns true if an unfinished change will publish the file. */
    private boolean leaveToChange(Pull pull) {
        boolean isAwaited = changes.awaits(pull.entry) && queue.awaitChange(pull);
        if (isAwaited) {
            boolean unused = changes.arrived(pull.entry);
        }
        return isAwaited;
    }

    /** Forgets a pull that has ended. */
    synchronized void remove(Pull pull) {
        waiting.remove(pull);
    }

    synchronized boolean isFull() {
        return waiting.size() >= puller.config.queueSize();
    }

    synchronized boolean isEmpty() {
        return waiting.isEmpty() && !hasTaken;
    }

    /** There may be something to publish. */
    void wake() {
        task.request();
    }

    private void publishSome() throws InterruptedException {
        if (changes.isComparing()) {
            return; // publishing is requested again after the comparison
        }
        PendingChanges.State change = changes.next();
        if (change != null && !publish(change)) {
            changes.refused(change);
            retrySoon();
        }
        List<Pull> pulls = take();
        try {
            if (pulls.removeIf(this::leaveToChange)) {
                wake(); // a change began while these files waited here
            }
            publish(pulls);
        } finally {
            hasTaken = false;
            puller.worker.wake(); // no pull starts while this queue is full
        }
        if (Thread.interrupted()) {
            throw new InterruptedException("interrupted while files were published");
        }
        if (change != null || !isEmpty()) {
            wake();
        }
    }

    /** Takes the files of the next switch, each with a different path. */
    private synchronized List<Pull> take() {
        Map<FilePath, Pull> taken = new LinkedHashMap<>();
        for (Iterator<Pull> each = waiting.iterator(); each.hasNext() && taken.size() < AT_A_TIME; ) {
            Pull pull = each.next();
            if (taken.putIfAbsent(pull.path(), pull) == null) {
                each.remove();
            }
        }
        hasTaken = !taken.isEmpty();
        return new ArrayList<>(taken.values());
    }

    // Files that do not wait for others.

    private void publish(List<Pull> pulls) {
        if (pulls.isEmpty()) {
            return;
        }
        List<Outcome> outcomes = List.of();
        long begun = puller.scheduler.nanoTime();
        try {
            Changed changed =
                    puller.files.publish(pulls.stream().map(pull -> pull.entry).toList());
            outcomes = changed.files();
            changed.removed().forEach(puller::removed);
        } catch (RuntimeException e) {
            puller.log.error(LOG, "publishing files failed unexpectedly; will retry", e);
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
                tell(entry, outcome);
            }
            case ALREADY_HERE -> {
                queue.end(pull, "it was here already");
                tell(entry, outcome);
            }
            case SUPERSEDED -> {
                if (queue.supersede(pull, "superseded or deleted before it was published")) {
                    puller.lookAgain(entry.path(), null);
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

    /** The disk did not accept the file. */
    void failed(Pull pull, @Nullable StorageException reason) {
        if (reason != null && reason.kind() == StorageException.Kind.NO_ROOM) {
            queue.noRoom(pull, String.valueOf(reason.getMessage()));
        } else {
            queue.retry(pull, noted(pull.entry, reason));
        }
    }

    /** Counts and logs the failure, and describes it for people. */
    private String noted(FileEntry file, @Nullable StorageException reason) {
        puller.counters.storageFailure(LOG, "cannot publish {}; will retry", file.version(), reason);
        return "cannot publish the file: " + (reason == null ? "" : reason.getMessage());
    }

    private void count(Pull pull, long begun) {
        boolean own = puller.isOwn(pull.entry);
        puller.counters.time(begun, (timings, took) -> timings.published(pull.entry.sizeBytes(), took));
        puller.counters.add(own && !pull.fromPeer ? PullNumber.PUBLISHED_LOCAL : PullNumber.PULLED);
        if (!own && pull.occasion == Occasion.REGISTERED) {
            puller.counters.time(pull.createdAtNanos, PullTimings::registeredToPublished);
        }
    }

    private void tell(FileEntry file, Outcome outcome) {
        try {
            if (outcome.result() == Result.PUBLISHED) {
                puller.announcements.published(file, outcome.replaced());
            }
            puller.arrived(file);
        } catch (RuntimeException e) {
            puller.log.error(LOG, "{} is here, but a follow-up step failed", file.version(), e);
        }
    }

    // Changes.

    /** Returns false if the change must be tried again. */
    private boolean publish(PendingChanges.State change) {
        List<FileEntry> files = change.files();
        long begun = puller.scheduler.nanoTime();
        Changed changed;
        try {
            changed = puller.files.change(files, change.removed(), () -> changes.isUnfinished(change));
        } catch (RuntimeException e) {
            puller.log.error(LOG, "publishing a change failed unexpectedly; will retry", e);
            return false;
        }
        if (!changed.hasChanged() && !changes.isUnfinished(change)) {
            return true;
        }
        // This reports removals at once, because a retry of the change would not report them again.
        changed.removed().forEach(puller::removed);
        boolean isDone = changed.hasChanged();
        for (int i = 0; i < files.size(); i++) {
            FileEntry file = files.get(i);
            Outcome outcome = changed.files().get(i);
            if (outcome.result() == Result.PUBLISHED || outcome.result() == Result.ALREADY_HERE) {
                Pull pull = queue.find(file);
                if (pull != null) {
                    count(pull, begun);
                    queue.end(pull, "published with its change");
                }
                tell(file, outcome);
            } else {
                isDone = false;
                if (!puller.files.isKept(file)) {
                    queue.fetchAgain(file);
                } else if (outcome.result() == Result.FAILED) {
                    String reason = noted(file, outcome.failure());
                    queue.blocked(file, reason);
                }
            }
        }
        // The disk may have refused to remove some files.
        boolean mayRemove = puller.files.distrust() == null;
        isDone &= !mayRemove || change.removed().stream().allMatch(path -> puller.files.published(path) == null);
        if (!isDone) {
            return false;
        }
        List<FileEntry> needed = changes.finished(change);
        needed.forEach(file -> queue.offer(file, Occasion.REGISTERED));
        queue.changeEnded(change.paths().keySet());
        return true;
    }

    /** Other changes continue during the pause. */
    private void retrySoon() {
        if (!retries) {
            retries = true;
            puller.scheduler.schedule(PAUSE, () -> {
                retries = false;
                changes.retry();
                task.request();
            });
        }
    }

    /** Gives up the change of a file for which several tries found no disk space. */
    void giveUpChangeOf(FileEntry entry) {
        PendingChanges.State change = changes.giveUp(entry.path());
        if (change != null) {
            puller.log.warn(
                    LOG,
                    "no room for {} beside the old files: this node applies the change file by file, so readers may see part of it",
                    entry.version());
            publishOneByOne(change);
        }
    }

    /** Gives up the change after a start or an installed snapshot, if it is still unfinished. Readers have waited long enough. */
    void giveUp(PendingChanges.State difference) {
        PendingChanges.State change = changes.giveUp(difference);
        if (change != null) {
            puller.log.info(
                    LOG,
                    "catching up takes long: this node now publishes each file as soon as it is complete, so readers"
                            + " may see part of a change until the node is ready");
            publishOneByOne(change);
        }
    }

    private void publishOneByOne(PendingChanges.State change) {
        puller.readiness.changeGivenUp();
        change.removed().forEach(puller.removals::add);
        queue.changeEnded(change.paths().keySet());
    }
}
