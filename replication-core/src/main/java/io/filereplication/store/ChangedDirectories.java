package io.filereplication.store;

import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Scheduler;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The directories whose names may not be durable yet. A {@link Switch} does not fsync them, because the {@link Journal}
 * can repeat it. So they must be fsynced before a compaction drops the records, and before the trash is emptied.
 *
 * <p><b>Invariant:</b> a directory is forgotten only after a successful fsync that began after the end of the last
 * switch that changes it.
 *
 * <p>{@link #syncAll} stops all switches, so {@link #syncAhead} first does most of the work without the store's lock.
 * Three steps keep the invariant meanwhile:
 *
 * <ol>
 *   <li>Before a switch changes a name, it marks the directories above with the number of applied records.
 *   <li>After its last change, the switch applies its record. A mark below that number thus belongs to a switch that
 *       has ended, and every later switch sets a higher mark.
 *   <li>{@code syncAhead} reads such a mark, fsyncs the directory, and forgets it only if the mark is still the same.
 * </ol>
 *
 * <p>If an fsync fails in {@code syncAhead}, the directory stays, and the next {@code syncAll} throws that failure.
 *
 * <p><b>Threads:</b> all methods except {@code syncAhead} and {@code stop} require the store's lock.
 */
final class ChangedDirectories {
    /** Up to this many directories are fsynced under the store's lock, without {@link #syncAhead}. */
    static final int MAX_UNDER_LOCK = 128;

    private static final Logger LOG = LoggerFactory.getLogger(ChangedDirectories.class);

    private final Disk disk;
    private final NodeLog log;
    private final LongSupplier appliedRecords;
    private final Map<String, Long> marks = new ConcurrentSkipListMap<>();
    /** The directories that the last {@link #syncAll} could not read. */
    private final Queue<String> skipped = new ConcurrentLinkedQueue<>();
    /** The failed fsync that {@link #syncAll} has yet to throw. */
    private final AtomicReference<@Nullable StorageException> failure = new AtomicReference<>();
    /** Null before {@link #start} and after {@link #stop}. */
    private volatile @Nullable Scheduler workers;

    private volatile int maxUnderLock;
    /** Belongs to the background task that prepares the next compaction. Null if none was started. */
    private @Nullable AtomicBoolean isPrepared;

    ChangedDirectories(Disk disk, NodeLog log, LongSupplier appliedRecords) {
        this.disk = disk;
        this.log = log;
        this.appliedRecords = appliedRecords;
    }

    /**
     * Enables parallel fsyncs and {@link #syncAhead}. The latter must not run before the end of {@link Switch#finish},
     * which changes the names of records that are already applied.
     */
    void start(Scheduler scheduler, int maxUnderLock) {
        this.maxUnderLock = maxUnderLock;
        workers = scheduler;
    }

    /** Ends a running {@link #syncAhead} early, without waiting for it. */
    void stop() {
        workers = null;
    }

    /** Marks all directories above a path that is about to change. */
    void add(FilePath path) {
        mark(Names.directoryOf(path.value()));
    }

    private void mark(String directory) {
        Long mark = appliedRecords.getAsLong();
        if (!mark.equals(marks.put(directory, mark)) && !directory.isEmpty()) {
            mark(Names.directoryOf(directory));
        }
    }

    /** Fsyncs all directories, except those that cannot be read, so that they do not stop the other paths. */
    void syncAll() throws StorageException {
        isPrepared = null;
        skipped.clear();
        Scheduler scheduler = workers;
        if (scheduler != null && marks.size() > maxUnderLock) {
            scheduler.forEachLong(List.copyOf(marks.keySet()), Scheduler.LOOP_THREADS, this::syncOrSkip);
        } else {
            marks.keySet().forEach(this::syncOrSkip);
        }
        StorageException failed = failure.getAndSet(null);
        if (failed != null) {
            throw failed;
        }
    }

    private void syncOrSkip(String directory) {
        try {
            if (failure.get() == null && !sync(directory)) {
                skipped.add(directory);
            }
        } catch (StorageException e) {
            failure.set(e);
        }
    }

    /** Forgets the directories that {@link #syncAll} has fsynced. No name may have changed since. */
    void forgetSynced() {
        marks.clear();
        skipped.forEach(this::mark);
    }

    /**
     * Returns true if a compaction that is due may begin. With many directories, the first call starts
     * {@link #syncAhead} in the background, and the result is false until that has ended.
     */
    boolean prepareCompaction() {
        Scheduler scheduler = workers;
        if (isPrepared == null && scheduler != null && marks.size() > maxUnderLock) {
            AtomicBoolean hasEnded = new AtomicBoolean();
            isPrepared = hasEnded;
            scheduler.executeSoon(() -> {
                try {
                    syncAhead();
                } finally {
                    hasEnded.set(true);
                }
            });
        }
        return isPrepared == null || isPrepared.get();
    }

    /**
     * Fsyncs and forgets directories while switches continue, until few remain or their number stops falling. A failure
     * or an interrupt ends it early. {@link #syncAll} must follow in each case.
     */
    void syncAhead() {
        Scheduler scheduler = workers;
        int before = Integer.MAX_VALUE;
        while (scheduler != null && marks.size() > maxUnderLock && marks.size() < before) {
            before = marks.size();
            scheduler.forEach(List.copyOf(marks.keySet()), directory -> {
                if (failure.get() == null
                        && workers != null
                        && !Thread.currentThread().isInterrupted()) {
                    syncAndForget(directory, appliedRecords.getAsLong());
                }
            });
        }
    }

    /** Not private, because the simulation plants a bug with a wrong number of {@code applied} records. */
    void syncAndForget(String directory, long applied) {
        Long mark = marks.get(directory);
        if (mark == null || mark >= applied) {
            return; // already forgotten, or its switch is still running
        }
        try {
            if (sync(directory)) {
                marks.remove(directory, mark);
            }
        } catch (StorageException e) {
            if (!isGone(directory)) { // a switch may have removed it after the stat
                failure.set(e);
            }
        }
    }

    /** Returns false if the directory cannot be read. */
    private boolean sync(String directory) throws StorageException {
        try {
            if (isDirectory(directory)) {
                disk.sync(directory);
            }
            return true;
        } catch (StorageException e) {
            if (canList(directory)) {
                throw e;
            }
            log.failure(LOG, "cannot fsync the directory {}; will retry", directory, e);
            return false;
        }
    }

    private boolean isDirectory(String name) throws StorageException {
        Disk.Seen seen = disk.stat(name);
        return seen != null && seen.kind() == Disk.Kind.DIRECTORY;
    }

    private boolean isGone(String directory) {
        try {
            return !isDirectory(directory);
        } catch (StorageException e) {
            return false;
        }
    }

    private boolean canList(String directory) {
        try {
            var _ = disk.list(directory);
            return true;
        } catch (StorageException e) {
            return false;
        }
    }
}
