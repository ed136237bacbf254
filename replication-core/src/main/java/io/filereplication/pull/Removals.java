package io.filereplication.pull;

import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.LocalFiles.Removal;
import io.filereplication.store.PublishedFile;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The queue of paths whose file may have to be removed, because the manifest has no entry there, or one that is not wanted here. The store
 * checks the manifest again and removes many files at once.
 *
 * <p>Thread-safe. The queue is bounded, and a scan finds the rest.
 */
final class Removals {
    private static final Logger LOG = LoggerFactory.getLogger(Removals.class);
    /** The largest number of waiting paths. The next scan finds the rest. */
    static final int MAX_WAITING = 65_536;

    private static final int AT_A_TIME = 1_000;
    private static final Duration UNSETTLED_PAUSE = Duration.ofSeconds(1);

    private final LocalFiles files;
    private final Scheduler scheduler;
    private final Counters counters;
    private final Wakeups wakeups;
    private final Consumer<PublishedFile> onRemoved;
    private final SerialTask task;
    private final Set<FilePath> waiting = new LinkedHashSet<>();
    private boolean closed;

    Removals(
            LocalFiles files,
            Scheduler scheduler,
            ActiveThreads threads,
            Counters counters,
            Wakeups wakeups,
            Consumer<PublishedFile> onRemoved) {
        this.files = files;
        this.scheduler = scheduler;
        this.counters = counters;
        this.wakeups = wakeups;
        this.onRemoved = onRemoved;
        this.task = new SerialTask(scheduler, threads, this::removeSome);
    }

    /** Queues a path. Never blocks. */
    void add(FilePath path) {
        boolean isFull;
        synchronized (this) {
            if (closed) {
                return;
            }
            isFull = waiting.size() >= MAX_WAITING && !waiting.contains(path);
            if (!isFull) {
                waiting.add(path);
            }
        }
        if (isFull) {
            wakeups.scanLater();
        } else {
            task.request();
        }
    }

    private synchronized List<FilePath> take() {
        List<FilePath> taken = new ArrayList<>();
        for (Iterator<FilePath> each = waiting.iterator(); each.hasNext() && taken.size() < AT_A_TIME; ) {
            taken.add(each.next());
            each.remove();
        }
        return taken;
    }

    private void removeSome() throws InterruptedException {
        List<FilePath> paths = take();
        if (paths.isEmpty()) {
            return;
        }
        try {
            List<Removal> removals = files.remove(paths);
            List<FilePath> postponed = new ArrayList<>();
            for (int i = 0; i < paths.size(); i++) {
                PublishedFile file = removals.get(i).file();
                if (file != null) {
                    LOG.debug("{} was removed", file);
                    onRemoved.accept(file);
                } else if (removals.get(i).isPostponed()) {
                    postponed.add(paths.get(i));
                }
            }
            if (!postponed.isEmpty()) {
                scheduler.schedule(UNSETTLED_PAUSE, () -> postponed.forEach(this::add));
            }
        } catch (StorageException e) {
            counters.storageFailure(LOG, "cannot remove files; the next scan tries again", e);
            wakeups.scanLater();
        }
        task.request();
    }

    /** Drops all waiting paths. */
    synchronized void close() {
        closed = true;
        waiting.clear();
    }
}
