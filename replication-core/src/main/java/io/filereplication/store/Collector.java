package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.FileStamp;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.store.KeptFiles.Kept;
import io.filereplication.store.LocalFiles.Emptied;
import io.filereplication.store.LocalFiles.Switched;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler.Cancellable;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Garbage-collects kept files: a file that a user has lost goes to the {@link Trash}, and any other is deleted.
 *
 * <p>A file may leave {@code kept/} if all of these are true:
 * <ul>
 *   <li>no wanted entry that is missing on this node needs the file
 *   <li>no code in this process uses the file
 *   <li>the round in which the file was promised is over
 * </ul>
 *
 * <p>The order of the checks matters: read the round, then the manifest, then compare the promise under the lock of the kept files. A put
 * that relied on the promise was then either applied here before the manifest was read, or can never be applied.
 *
 * <p>Each delete ends a round, and a large change takes many rounds. So the collector spares the bytes of unregistered puts until a scan runs
 * or space is needed.
 *
 * <p>Thread-safe. One collection runs at a time. If files wait for the end of a round, the collector requests it, and then runs again.
 */
final class Collector {
    /** Delay before the collector requests the end of a round. */
    private static final Duration ROUND = Duration.ofSeconds(10);
    /** Replaces {@link #ROUND} if disk space or heap is needed. */
    private static final Duration URGENT_ROUND = Duration.ofSeconds(1);
    /** Replaces {@link #ROUND} if the files only go to the trash. The trash gets a directory each time. */
    private static final Duration TRASH_ROUND = Duration.ofMinutes(1);

    /**
     * Backoff after a collection that could not free enough space. During this time, files that do not fit are rejected without a
     * collection.
     */
    private static final Duration EXHAUSTED = Duration.ofSeconds(1);

    /** A new file waits this long for the end of a round. */
    private static final Duration ROUND_TIMEOUT = Duration.ofSeconds(2);

    private static final Duration POLL = Duration.ofMillis(50);
    private static final int PAGE = 1_000;
    private static final Logger LOG = LoggerFactory.getLogger(Collector.class);

    private final Disk disk;
    private final Journal journal;
    private final KeptFiles kept;
    private final Trash trash;
    private final StoreHost host;
    private final NodeLog log;
    /** Names in {@code partial/} that are being written. */
    private final Set<String> receiving = ConcurrentHashMap.newKeySet();
    /** The counted bytes of the lost files that wait in {@code kept/}. An estimate, which each collection corrects. */
    private final AtomicLong waitingBytes = new AtomicLong();

    private final Lock collecting;
    /** True while a planned collection waits for a worker or for the lock. */
    private final AtomicBoolean isQueued = new AtomicBoolean();
    /** No collection for free space runs before this time, in nanoseconds. */
    private volatile long exhaustedUntil;

    /** True once the writer session of this process is open. Until then, nothing is deleted. */
    private volatile boolean isOpened;

    /** Guarded by this. */
    private @Nullable Next next;

    /** Guarded by this. */
    private boolean isClosed;

    /** The next collection. It first ends {@code round}, unless that is over. */
    private record Next(long dueNanos, long round, Cancellable timer) {}

    Collector(Disk disk, Journal journal, KeptFiles kept, Trash trash, StoreHost host, NodeLog log) {
        this.disk = disk;
        this.journal = journal;
        this.kept = kept;
        this.trash = trash;
        this.host = host;
        this.log = log;
        this.collecting = host.scheduler().newLock();
        this.exhaustedUntil = host.scheduler().nanoTime();
    }

    /** Called when the writer session of this process is open. Later calls have no effect. Requires the store's lock. */
    void opened() {
        if (!isOpened) {
            kept.opened();
            isOpened = true;
        }
    }

    /** Protects the partial file until {@link #written}. Returns false if another thread is writing it. */
    boolean begin(String partial) {
        return receiving.add(partial);
    }

    void written(String partial) {
        receiving.remove(partial);
    }

    /** Plans the collection of the files that a switch has taken or replaced. Does no I/O. */
    void switched(Switched effect) {
        removed(Stream.concat(effect.removed().stream(), effect.replaced().values().stream())
                .toList());
        trash.published(effect.published());
    }

    /** Plans the collection of kept files that have lost their path. Does no I/O. */
    void removed(List<FileEntry> entries) {
        List<Removed> files = entries.stream()
                .map(entry -> journal.removed().get(Names.of(entry)))
                .filter(Objects::nonNull)
                .toList();
        kept.spreadStale(files.stream().filter(Removed::isLost).map(Removed::name), this::isRegistered);
        if (!files.isEmpty() && isAllowed()) {
            long bytes = waitingBytes.addAndGet(countedBytes(files.stream().filter(Removed::isLost)));
            plan(
                    pause(bytes, files.stream().allMatch(trash::takes)),
                    host.manifest().round());
        }
    }

    private boolean isRegistered(Kept file) {
        FilePath path = file.path();
        FileEntry entry = path == null ? null : host.manifest().get(path);
        return entry != null && entry.sha256().equals(file.sha256());
    }

    private static long countedBytes(Stream<Removed> files) {
        return files.mapToLong(file -> TrashLimits.countedBytes(file.entry().sizeBytes()))
                .sum();
    }

    private Duration pause(long lostBytes, boolean areAllForTrash) {
        if (journal.removed().size() >= Trash.BATCH_FILES || trash.isFarExceededBy(lostBytes)) {
            return URGENT_ROUND;
        }
        return areAllForTrash ? TRASH_ROUND : ROUND;
    }

    private boolean isAllowed() {
        return isOpened && host.manifest().isSettled() && journal.trusts(host.manifest());
    }

    /** The number of bytes that must be freed before a file fits. */
    @FunctionalInterface
    interface Missing {
        long bytes() throws StorageException;
    }

    /**
     * Frees space for a new file. If files that have just lost their path are in the way, waits briefly for the end of their round. Does
     * nothing if an attempt failed less than a second ago.
     */
    void freeSpace(Missing missing) throws StorageException {
        // Other threads may need no collection after this one.
        collecting.lock();
        try {
            if (host.scheduler().nanoTime() - exhaustedUntil < 0 || missing.bytes() <= 0) {
                return;
            }
            long round = host.manifest().round();
            abandonPuts(file -> true);
            // The trash gives way only if parts and other waiting files do not free enough.
            if (countedBytes(journal.removed().values().stream().filter(file -> !file.isLost())) < missing.bytes()) {
                collect(missing);
            }
            if (mayFitAfterRound(missing.bytes())) {
                awaitEnd(round);
                collect(missing);
            }
            if (missing.bytes() > 0) {
                exhaustedUntil = host.scheduler().nanoTime() + EXHAUSTED.toNanos();
            }
        } finally {
            collecting.unlock();
        }
    }

    private boolean mayFitAfterRound(long missingBytes) {
        long waiting = countedBytes(journal.removed().values().stream());
        return missingBytes > 0 && waiting > 0 && missingBytes <= waiting + trash.countedBytes() && isAllowed();
    }

    private void awaitEnd(long round) {
        try {
            host.scheduler().await(host.endRound().apply(round), ROUND_TIMEOUT);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Collects all files that may go. Files whose deletion fails stay for the next collection. */
    void collect() throws StorageException {
        collecting.lock();
        try {
            abandonPuts(file -> true);
            collect(() -> 0);
        } finally {
            collecting.unlock();
        }
    }

    private void collect(Missing space) throws StorageException {
        if (!isAllowed()) {
            return;
        }
        long round = host.manifest().round();
        journal.removed().entrySet().removeIf(file -> kept.get(file.getKey()) == null);
        List<Kept> unneeded = unneeded();
        trash.expire();
        removeKept(unneeded, round);
        long missing = space.bytes();
        trash.trim(missing);
        planNext(unneeded, round, missing > 0 && space.bytes() > 0);
    }

    private List<Kept> unneeded() {
        List<Kept> all = kept.all().stream()
                .filter(file -> !file.isForeign())
                .filter(file -> !file.isExpected() || journal.removed().containsKey(file.name()))
                .toList();
        Predicate<String> isMissing =
                all.stream().allMatch(file -> file.path() != null) ? name -> false : missing()::contains;
        return all.stream().filter(file -> !isNeeded(file, isMissing)).toList();
    }

    /** Stops sparing these kept files, and deletes the idle partial files that no registered file needs. */
    private void abandonPuts(Predicate<Kept> isMeant) throws StorageException {
        if (!isAllowed()) {
            return;
        }
        kept.all().stream().filter(isMeant).forEach(Kept::abandon);
        List<String> partials = partials();
        Set<String> missing = partials.isEmpty() ? Set.of() : missing();
        for (String partial : partials) {
            if (!missing.contains(partial) && receiving.add(partial)) {
                try {
                    disk.delete(Names.inPartial(partial));
                } catch (StorageException e) {
                    log.failure(LOG, "cannot delete {}/{}; will retry", Names.PARTIAL, partial, e);
                } finally {
                    receiving.remove(partial);
                }
            }
        }
    }

    private List<String> partials() throws StorageException {
        List<String> partials = new ArrayList<>();
        for (String name : disk.list(Names.PARTIAL)) {
            // Some files may have become complete since the directory was listed.
            boolean isGone = disk.isFree(Names.inPartial(name));
            if (!isGone && !receiving.contains(name) && Names.isOwn(Names.PARTIAL, name)) {
                partials.add(name);
            }
        }
        return partials;
    }

    private void removeKept(List<Kept> unneeded, long round) {
        List<Removed> lost = new ArrayList<>();
        for (Kept file : unneeded) {
            Removed removed = removedFile(file);
            if (removed == null || !trash.takes(removed)) {
                remove(file, removed, round, null);
            } else if (kept.isUnused(file, round)) {
                lost.add(removed);
            }
        }
        lost.sort(Comparator.comparing(file -> file.file().at()));
        for (int from = 0; from < lost.size(); from += Trash.BATCH_FILES) {
            moveToTrash(lost.subList(from, Math.min(lost.size(), from + Trash.BATCH_FILES)), round);
        }
    }

    /** Returns the record of a file that has lost its path, or null. */
    private @Nullable Removed removedFile(Kept file) {
        Removed removed = journal.removed().get(file.name());
        // A node that has missed a move, or has an older journal, sees the two halves in different switches.
        boolean isMoved = removed != null
                && removed.isLost()
                && ContentIndex.covers(file.sizeBytes())
                && journal.withInode(removed.entry().sha256(), file.inode()).stream()
                        .anyMatch(other ->
                                other.stamp().inode() == file.inode() && removed.mayHaveMovedTo(other.entry()));
        if (removed != null && isMoved) {
            journal.removed().replace(file.name(), removed, removed.discarded());
            return removed.discarded();
        }
        return removed;
    }

    private void moveToTrash(List<Removed> lost, long round) {
        Map<DeletedFile, Kept> files = new HashMap<>();
        LongStream.Builder intact = LongStream.builder();
        for (Removed removed : lost) {
            Kept file = kept.get(removed.name());
            if (file != null) {
                files.put(removed.file(), file);
                FileStamp stamp = file.stamp();
                if (stamp != null && ContentIndex.covers(stamp.sizeBytes())) {
                    intact.add(Trash.fingerprint(file.name(), stamp));
                }
            }
        }
        try {
            trash.add(files.keySet(), intact.build(), (file, place) -> {
                Kept bytes = Objects.requireNonNull(files.get(file));
                return remove(bytes, journal.removed().get(bytes.name()), round, place);
            });
            disk.sync(Names.KEPT);
        } catch (StorageException e) {
            log.failure(LOG, "cannot move deleted files to the trash", e);
            if (e.kind() == StorageException.Kind.NO_ROOM) {
                deleteForSpace(lost, round);
            }
        }
    }

    /** Not even a list fits on the disk. The oldest files make room for the list of the others, which the next collection writes. */
    private void deleteForSpace(List<Removed> lost, long round) {
        long needed = Trash.LIST_BYTES_PER_FILE * lost.size();
        needed -= trash.evict(needed);
        for (Removed removed : lost) {
            Kept file = kept.get(removed.name());
            if (needed > 0 && file != null && remove(file, removed, round, null)) {
                needed -= TrashLimits.countedBytes(file.sizeBytes());
            }
        }
        plan(URGENT_ROUND, KeptFiles.NEVER);
    }

    private void planNext(List<Kept> unneeded, long round, boolean lacksSpace) {
        List<Kept> waiting = unneeded.stream()
                .filter(file -> kept.get(file.name()) == file && kept.isPromised(file, round))
                .toList();
        List<Removed> lost = waiting.stream()
                .map(this::removedFile)
                .filter(file -> file != null && file.isLost())
                .toList();
        waitingBytes.set(countedBytes(lost.stream()));
        if (!waiting.isEmpty()) {
            boolean areAllForTrash = lost.stream().filter(trash::takes).count() == waiting.size();
            plan(lacksSpace ? URGENT_ROUND : pause(waitingBytes.get(), areAllForTrash), round);
        }
        trash.untilExpiry().ifPresent(pause -> plan(pause, KeptFiles.NEVER));
    }

    /**
     * Deletes the file, or renames it to {@code place}. Returns false if the file may not go now or the disk failed.
     *
     * @param removed the record on which the caller has decided
     */
    private boolean remove(Kept file, @Nullable Removed removed, long round, @Nullable String place) {
        // Checked under the lock: meanwhile a switch may have released the file for the trash, or a put for its entry.
        BooleanSupplier may = () -> Objects.equals(removed, journal.removed().get(file.name()))
                && (file.path() == null || !isNeeded(file, name -> true));
        try {
            if (!kept.removeIfUnused(file, round, may, place)) {
                return false;
            }
            if (removed != null) {
                journal.removed().remove(file.name(), removed);
                if (place == null) {
                    trash.deleted(removed);
                }
            }
            return true;
        } catch (StorageException e) {
            log.failure(LOG, "cannot remove {}; will retry", file.place(), e);
            return false;
        }
    }

    /** Returns true if the file has the bytes of an entry that is missing here and is registered or part of an unfinished change. */
    private boolean isNeeded(Kept file, Predicate<String> isMissing) {
        FilePath path = file.path();
        if (path == null) {
            return isMissing.test(file.name());
        }
        FileEntry entry = host.manifest().get(path);
        return (entry != null && isMissing(entry, file))
                || host.wanted().awaited(path).stream().anyMatch(awaited -> isMissing(awaited, file));
    }

    private boolean isMissing(FileEntry entry, Kept file) {
        return isMissing(entry) && Names.of(entry).equals(file.name());
    }

    private boolean isMissing(FileEntry entry) {
        return !journal.has(entry) && host.wanted().wants(entry);
    }

    /** File names of all registered and wanted entries that are missing here. */
    private Set<String> missing() {
        Set<String> names = new HashSet<>();
        FilePath after = null;
        ManifestView manifest = host.manifest();
        for (List<FileEntry> page = manifest.page(null, PAGE); !page.isEmpty(); page = manifest.page(after, PAGE)) {
            for (FileEntry entry : page) {
                if (isMissing(entry)) {
                    names.add(Names.of(entry));
                }
                after = entry.path();
            }
        }
        return names;
    }

    /** Deletes the file now if allowed. Otherwise {@link #collect} deletes it later. */
    void tryDelete(String name) {
        Kept file = kept.get(name);
        if (file != null && isAllowed()) {
            remove(file, null, host.manifest().round(), null);
        }
    }

    /** See {@link LocalFiles#emptyTrash}. */
    Emptied emptyTrash(String path, Duration timeout) throws StorageException, InterruptedException {
        String directory = path.isEmpty() || path.endsWith("/") ? path : path + "/";
        Predicate<FilePath> isMeant =
                each -> each.startsWith(directory) || each.value().equals(path);
        Predicate<Kept> mayBeMeant = file -> {
            FilePath known = file.path();
            return known == null || isMeant.test(known);
        };
        List<Removed> waiting;
        // A slow member gets a file after its deletion, and a failed restore leaves a link.
        List<Kept> unlisted;
        Emptied emptied;
        collecting.lockInterruptibly();
        try {
            abandonPuts(mayBeMeant);
            unlisted = unneeded().stream()
                    .filter(file -> mayBeMeant.test(file) && !journal.removed().containsKey(file.name()))
                    .toList();
            waiting = journal.removed().values().stream()
                    .filter(file -> isMeant.test(file.entry().path()) && kept.get(file.name()) != null)
                    .toList();
            waiting.forEach(file -> journal.removed().replace(file.name(), file, file.discarded()));
            emptied = trash.empty(path, isMeant);
        } finally {
            collecting.unlock();
        }
        Predicate<Removed> remains =
                file -> file.discarded().equals(journal.removed().get(file.name())) && kept.get(file.name()) != null;
        // The files of a put that is under way are none of the trash's.
        Predicate<Kept> isLeft =
                file -> !file.isExpected() && kept.isUnused(file, Long.MAX_VALUE) && !isNeeded(file, name -> false);
        LongSupplier remaining = () -> waiting.stream().filter(remains).count()
                + unlisted.stream().filter(isLeft).count();
        Deadline deadline = new Deadline(host.scheduler(), timeout);
        while (remaining.getAsLong() > 0 && isAllowed()) {
            plan(URGENT_ROUND, host.manifest().round());
            if (deadline.isOver()) {
                break;
            }
            host.scheduler().sleep(POLL);
        }
        disk.sync(Names.KEPT);
        List<Removed> gone = waiting.stream()
                .filter(Removed::isLost)
                .filter(remains.negate())
                .toList();
        return new Emptied(
                emptied.files() + gone.size(),
                emptied.bytes()
                        + gone.stream()
                                .mapToLong(file -> file.entry().sizeBytes())
                                .sum(),
                emptied.remainingFiles() + remaining.getAsLong());
    }

    /** Collects after {@code pause} at the latest, and ends {@code round} before. */
    private synchronized void plan(Duration pause, long round) {
        if (isClosed) {
            return;
        }
        long due = host.scheduler().nanoTime() + pause.toNanos();
        Next before = next;
        long last = before == null ? round : Math.max(round, before.round());
        if (before != null && before.dueNanos() - due <= 0) {
            next = new Next(before.dueNanos(), last, before.timer());
            return;
        }
        if (before != null) {
            before.timer().cancel();
        }
        next = new Next(due, last, host.scheduler().schedule(pause, this::endRound));
    }

    /** Cancels the next collection, because the scheduler may serve other groups for longer. */
    synchronized void close() {
        isClosed = true;
        Next planned = takeNext();
        if (planned != null) {
            planned.timer().cancel();
        }
    }

    private synchronized @Nullable Next takeNext() {
        Next taken = next;
        next = null;
        return taken;
    }

    private void endRound() {
        Next due = takeNext();
        if (due == null) {
            return;
        }
        if (host.manifest().round() > due.round()) {
            collectSoon();
            return;
        }
        // After a failure, the collection plans the next attempt.
        var unused = host.endRound().apply(due.round()).whenComplete((done, failure) -> collectSoon());
    }

    private void collectSoon() {
        if (isQueued.compareAndSet(false, true)) {
            host.scheduler().executeSoon(this::collectAgain);
        }
    }

    private void collectAgain() {
        collecting.lock();
        try {
            isQueued.set(false);
            // The end of a round allows more deletions.
            exhaustedUntil = host.scheduler().nanoTime();
            collect(() -> 0);
        } catch (StorageException e) {
            log.failure(LOG, "cannot delete kept files; will retry", e);
        } finally {
            collecting.unlock();
        }
    }
}
