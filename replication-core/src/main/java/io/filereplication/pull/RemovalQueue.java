package io.filereplication.pull;

import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.store.PullStore.Removal;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The queue of paths whose file may have to be removed, because the manifest has no entry there, or one that is not
 * wanted here. The store checks the manifest again and removes many files at once. Only the {@link Owner} uses this
 * class.
 */
final class RemovalQueue {
    private static final Logger LOG = LoggerFactory.getLogger(RemovalQueue.class);
    /** The largest number of waiting paths. The next scan finds the rest. */
    static final int MAX_WAITING = 65_536;

    private static final int BATCH_SIZE = 1_000;
    private static final Duration UNSETTLED_PAUSE = Duration.ofSeconds(1);

    private final PullParts parts;
    private final Owner owner;
    private final ScanSchedule scans;
    final Owner.Slot slot;
    private final Set<FilePath> waiting = new LinkedHashSet<>();

    RemovalQueue(PullParts parts, ScanSchedule scans) {
        this.parts = parts;
        this.owner = parts.owner();
        this.scans = scans;
        this.slot = owner.newSlot();
    }

    void add(FilePath path) {
        if (waiting.size() < MAX_WAITING) {
            waiting.add(path);
        } else if (!waiting.contains(path)) {
            scans.later();
        }
    }

    /** Returns true if no path waits or is being removed, and no scan is about to add one. */
    boolean isIdle() {
        return waiting.isEmpty() && !slot.isBusy() && scans.isIdle();
    }

    /** Starts the worker if paths wait. {@code onRemoved} runs on the owner, for each path that has lost its file. */
    void startWork(Consumer<FilePath> onRemoved) {
        if (!waiting.isEmpty() && !parts.waitsForManifest()) {
            slot.start(() -> remove(owner.call(this::take), onRemoved));
        }
    }

    private List<FilePath> take() {
        List<FilePath> taken = waiting.stream().limit(BATCH_SIZE).toList();
        taken.forEach(waiting::remove);
        return taken;
    }

    /** Removes the files on a worker, and posts the results to the owner. */
    private void remove(List<FilePath> paths, Consumer<FilePath> onRemoved) throws InterruptedException {
        try {
            List<Removal> removals = parts.files().remove(paths);
            owner.post(() -> onResults(paths, removals, onRemoved));
        } catch (StorageException e) {
            parts.counters().storageFailure(LOG, "cannot remove files; the next scan tries again", e);
            owner.post(() -> {
                paths.forEach(parts::afterSwitch);
                scans.later();
            });
        }
    }

    private void onResults(List<FilePath> paths, List<Removal> removals, Consumer<FilePath> onRemoved) {
        paths.forEach(parts::afterSwitch);
        List<FilePath> postponed = new ArrayList<>();
        for (int i = 0; i < paths.size(); i++) {
            if (removals.get(i).file() != null) {
                LOG.debug("{} was removed", removals.get(i).file());
                onRemoved.accept(paths.get(i));
            } else if (removals.get(i).isPostponed()) {
                postponed.add(paths.get(i));
            }
        }
        if (parts.manifest().isSettled()) {
            postponed.forEach(this::add); // they wait only for the change that the manifest is applying
        } else if (!postponed.isEmpty()) {
            owner.after(UNSETTLED_PAUSE, () -> postponed.forEach(this::add));
        }
    }
}
