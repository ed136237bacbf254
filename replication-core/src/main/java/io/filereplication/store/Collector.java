package io.filereplication.store;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.ManifestView;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.DigestStore;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Names;
import io.filereplication.log.NodeLog;
import io.filereplication.store.LocalFiles.Emptied;
import io.filereplication.store.LocalFiles.Switched;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler.Cancellable;
import io.filereplication.trash.Trash;
import io.filereplication.trash.TrashLimits;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Releases the names in {@code kept/} whose claims have ended: a file that a user has lost goes to the {@link Trash}, and any other is deleted.
 *
 * <p>A file may leave {@code kept/} if all of these are true:
 * <ul>
 *   <li>no wanted entry that is missing on this node needs the file
 *   <li>no code in this process uses the file
 *   <li>the round in which the file was promised is over
 *   <li>if the file was published through a link, that link is durable
 * </ul>
 *
 * <p>The order of the checks matters: read the round, then the manifest, then compare the promise under the lock of the kept files. A put
 * that relied on the promise was then either applied and announced here before the manifest was read, or can never be applied.
 *
 * <p>A large change takes many rounds. So the collector spares the bytes of unregistered puts until a scan runs or space is needed.
 *
 * <p>Thread-safe. One collection runs at a time. If files wait for the end of a round, the collector requests it, and then runs again.
 */
final class Collector {
    /** Delay before the collector requests the end of a round. */
    private static final Duration ROUND = Duration.ofSeconds(10);
    /** Replaces {@link #ROUND} if disk space or heap is needed. */
    private static final Duration URGENT_ROUND = Duration.ofSeconds(1);
    /** Replaces {@link #ROUND} if the files only go to the trash, which gets a directory each time, or are second names of published files. */
    private static final Duration LATE_ROUND = Duration.ofMinutes(1);
    /** This many second names need about 10 MB of heap. */
    private static final int MAX_SECOND_NAMES = 32_768;
    /** More than the files of the largest change. */
    private static final int MAX_ABANDONED = 16_384;

    private static final Duration POLL = Duration.ofMillis(50);
    private static final int PAGE = 1_000;
    private static final Logger LOG = LoggerFactory.getLogger(Collector.class);

    private final Disk disk;
    private final Journal journal;
    private final KeptFiles kept;
    private final PartialNames partials;
    final Losses losses;
    final Trash trash;
    private final DigestStore digests;
    private final StoreHost host;
    private final NodeLog log;

    private final Lock collecting;
    /** The names that were abandoned for space since the last scan. Guarded by {@link #collecting}. */
    private final Set<String> abandoned = new HashSet<>();
    /** True while a planned collection waits for a worker or for the lock. */
    private final AtomicBoolean isQueued = new AtomicBoolean();
    /** True once the writer session of this process is open. Until then, nothing is deleted. */
    private volatile boolean isOpened;

    // Estimates of the files that wait for a collection. They have no lock, because the apply thread counts too.
    private final AtomicLong lostBytes = new AtomicLong();
    private final AtomicLong removedFiles = new AtomicLong();
    private final AtomicLong secondNames = new AtomicLong();

    // Guarded by this.
    private @Nullable Next next;
    private boolean isClosed;

    /** The next collection. It first ends {@code round}, unless that is over. */
    private record Next(long dueNanos, long round, Cancellable timer) {}

    Collector(
            Disk disk,
            Journal journal,
            KeptFiles kept,
            PartialNames partials,
            DigestStore digests,
            StoreHost host,
            NodeLog log,
            TrashLimits limits) {
        this.disk = disk;
        this.journal = journal;
        this.kept = kept;
        this.partials = partials;
        this.digests = digests;
        this.host = host;
        this.log = log;
        this.trash = new Trash(
                disk,
                host.scheduler(),
                host.clock(),
                log,
                limits,
                file -> dropDigests(file.sha256(), file.sizeBytes()));
        this.losses = new Losses(journal, kept, trash, host);
        this.collecting = host.scheduler().newLock();
    }

    /** Called when the writer session of this process is open. Later calls have no effect. Requires the store's lock. */
    void opened() {
        if (!isOpened) {
            kept.opened();
            losses.opened();
            isOpened = true;
        }
    }

    boolean isAllowed() {
        return isOpened && host.manifest().isSettled() && journal.trusts(host.manifest());
    }

    // Events.

    /** Plans the collection of the files that a switch has taken or replaced. Does no I/O. */
    void switched(Switched effect) {
        removed(Stream.concat(effect.removed().stream(), effect.replaced().values().stream())
                .map(entry -> kept.get(Names.of(entry)))
                .filter(file -> file != null && file.isRemoved())
                .toList());
        trash.published(effect.published());
    }

    /** Plans the collection of kept files that have lost their path or their registration. Does no I/O. */
    void removed(List<Kept> files) {
        planFor(files, host.round().getAsLong());
    }

    /** Ends a use. Deletes the file if that was its last claim, or plans a collection for the end of the other claims. */
    void release(Kept used) {
        kept.release(used);
        if (kept.get(used.name()) == null || !isAllowed()) {
            return;
        }
        // The order of a collection: the round, the record, the manifest, and only then the lock of the name.
        long round = host.round().getAsLong();
        Kept known = kept.get(used.name());
        Kept file = known == null ? null : losses.review(known);
        if (file == null || !file.hasFile() || isNeeded(file, name -> true)) {
            return;
        }
        boolean isGone = !file.isRemoved() && file.isFree(round) && remove(file, round, null);
        if (!isGone && !isSpared(file)) {
            planFor(List.of(file), file.promisedUntil());
        }
    }

    /** Ends the current round soon, and collects. */
    void hurry() {
        plan(URGENT_ROUND, host.round().getAsLong());
    }

    // Kinds of files.

    boolean isForTrash(Kept file) {
        return file.isLost() && trash.takes(deleted(file));
    }

    private static boolean isSpared(Kept file) {
        return file.isForeign() || (file.expectsPut() && !file.isRemoved());
    }

    /** Returns true if the path of the file has its content, too. */
    private boolean isSecondName(Kept file) {
        PublishedFile published = file.path() == null ? null : journal.get(file.path());
        return published != null && file.hasContentOf(published.entry());
    }

    /**
     * Returns true if the file has the bytes of an entry that is missing here and is registered or part of an unfinished change. A removed file
     * is also needed until it has lost its path.
     */
    private boolean isNeeded(Kept file, Predicate<String> isMissing) {
        FilePath path = file.path();
        if (path == null) {
            return isMissing.test(file.name());
        }
        FileEntry entry = file.entryIn(host.manifest());
        return (entry != null && isMissing(entry))
                || (file.removal() != null && journal.lists(file.removal().entry()))
                || host.wanted().awaited(path).stream()
                        .anyMatch(awaited -> isMissing(awaited) && file.hasContentOf(awaited));
    }

    private boolean isMissing(FileEntry entry) {
        return !journal.has(entry) && host.wanted().wants(entry);
    }

    /** File names of all registered and wanted entries that are missing here. */
    private Set<String> missing() {
        ManifestView manifest = host.manifest();
        UnaryOperator<List<FileEntry>> following =
                page -> manifest.page(page.get(page.size() - 1).path(), PAGE);
        return Stream.iterate(manifest.page(null, PAGE), page -> !page.isEmpty(), following)
                .flatMap(List::stream)
                .filter(this::isMissing)
                .map(Names::of)
                .collect(Collectors.toSet());
    }

    // Collections. Files whose deletion fails stay for the next one.

    /** The collection of a scan. It also takes the bytes of puts that were never registered, and digests without a file. */
    void collect() throws StorageException {
        var unused = collect(() -> {
            abandoned.clear();
            abandonPuts(file -> true);
            digests.retainOnly(this::hasContent);
        });
    }

    /**
     * Also takes the bytes of puts that are not registered, but only once: a file that is requested again belongs to a change that is under way,
     * which would otherwise never fit.
     *
     * @return the unneeded files that wait for the end of their round
     */
    List<Kept> collectForSpace() throws StorageException {
        return collect(this::abandonOnce);
    }

    private void abandonOnce() throws StorageException {
        if (abandoned.size() > MAX_ABANDONED) {
            abandoned.clear();
        }
        abandonPuts(file -> abandoned.add(file.name()));
    }

    /** Returns the unneeded files that wait for the end of their round. */
    List<Kept> collectNow() throws StorageException {
        return collect(() -> {});
    }

    private List<Kept> collect(StoreParts.Action<StorageException> first) throws StorageException {
        collecting.lock();
        try {
            isQueued.set(false);
            if (!isAllowed()) {
                return List.of();
            }
            first.run();
            Stream.of(lostBytes, removedFiles, secondNames).forEach(estimate -> estimate.set(0));
            try {
                kept.syncLinks(kept.all());
            } catch (StorageException e) {
                log.failure(LOG, "cannot fsync the directory of a published file; will retry", e);
                plan(ROUND, Kept.NEVER);
            }
            long round = host.round().getAsLong();
            List<Kept> unneeded = unneeded();
            trash.expire();
            removeAll(unneeded.stream().filter(file -> file.isFree(round)).toList(), round);
            trash.trim();
            List<Kept> waiting =
                    unneeded.stream().filter(file -> file.isPromisedIn(round)).toList();
            planFor(waiting, round);
            if (unneeded.stream().anyMatch(file -> file.isInUse() && (file.isRemoved() || isSecondName(file)))) {
                plan(LATE_ROUND, Kept.NEVER);
            }
            trash.untilExpiry().ifPresent(pause -> plan(pause, Kept.NEVER));
            return waiting.stream()
                    .filter(file -> !file.isInUse() && !(file.isLinked() && isSecondName(file)))
                    .toList();
        } finally {
            collecting.unlock();
        }
    }

    private List<Kept> unneeded() {
        List<Kept> all = kept.records()
                .map(losses::review)
                .filter(file -> file.hasFile() && !isSpared(file))
                .toList();
        Predicate<String> isMissing =
                all.stream().allMatch(file -> file.path() != null) ? name -> false : missing()::contains;
        return all.stream().filter(file -> !isNeeded(file, isMissing)).toList();
    }

    /** Stops sparing these kept files, and deletes the idle partial files that no registered file needs. */
    private void abandonPuts(Predicate<Kept> isMeant) throws StorageException {
        kept.all()
                .filter(file -> file.expectsPut() && isMeant.test(file))
                .forEach(file -> kept.update(file.name(), Kept::abandoned));
        List<String> idle = idlePartials();
        Set<String> missing = idle.isEmpty() ? Set.of() : missing();
        for (String partial : idle) {
            if (!missing.contains(partial) && partials.begin(partial)) {
                try {
                    disk.delete(Names.inPartial(partial));
                } catch (StorageException e) {
                    log.failure(LOG, "cannot delete {}/{}; will retry", Names.PARTIAL, partial, e);
                } finally {
                    partials.end(partial);
                }
            }
        }
    }

    private List<String> idlePartials() throws StorageException {
        List<String> idle = new ArrayList<>();
        for (String name : disk.list(Names.PARTIAL)) {
            // Some files may have become complete since the directory was listed.
            boolean isGone = disk.isFree(Names.inPartial(name));
            if (!isGone && !partials.isInUse(name) && Names.isOwn(Names.PARTIAL, name)) {
                idle.add(name);
            }
        }
        return idle;
    }

    private void removeAll(List<Kept> free, long round) throws StorageException {
        List<Kept> lost = new ArrayList<>();
        for (Kept file : free) {
            var unused = isForTrash(file) ? lost.add(file) : remove(file, round, null);
        }
        lost.sort(Comparator.comparing(file -> deleted(file).at()));
        for (int from = 0; from < lost.size(); from += Trash.BATCH_FILES) {
            moveToTrash(lost.subList(from, Math.min(lost.size(), from + Trash.BATCH_FILES)), round);
        }
    }

    private static DeletedFile deleted(Kept lost) {
        return Objects.requireNonNull(lost.removal()).file();
    }

    private void moveToTrash(List<Kept> lost, long round) throws StorageException {
        Map<DeletedFile, Kept> files = lost.stream().collect(Collectors.toMap(Collector::deleted, file -> file));
        LongStream intact = lost.stream()
                .filter(file -> file.isReadable() && ContentIndex.covers(file.sizeBytes()))
                .mapToLong(file -> Trash.fingerprint(file.name(), file.lastSeen()));
        try {
            trash.add(
                    files.keySet(),
                    intact,
                    (file, place) -> remove(Objects.requireNonNull(files.get(file)), round, place));
            disk.sync(Names.KEPT);
        } catch (StorageException e) {
            log.failure(LOG, "cannot move deleted files to the trash", e);
            if (e.kind() == StorageException.Kind.NO_ROOM) {
                makeRoomForList(lost, round);
            }
        }
    }

    /** Not even a list fits on the disk. Garbage makes room for it, or else the oldest files do. The next collection writes the list. */
    private void makeRoomForList(List<Kept> lost, long round) throws StorageException {
        abandonOnce();
        boolean hasGarbage = false;
        for (Kept file : unneeded()) {
            if (!isForTrash(file) && disk.isLastName(file.place())) {
                hasGarbage |= remove(file, round, null) || file.isPromisedIn(round);
            }
        }
        if (hasGarbage) {
            hurry();
            return;
        }
        long needed = Trash.LIST_BYTES_PER_FILE * lost.size();
        needed = trash.free(needed, 0) ? 0 : needed;
        for (Kept file : lost) {
            if (needed > 0 && disk.isLastName(file.place()) && remove(file, round, null)) {
                needed -= TrashLimits.countedBytes(file.sizeBytes());
            }
        }
        plan(URGENT_ROUND, Kept.NEVER);
    }

    /**
     * Deletes the file, or renames it to {@code place}. Returns false if the file may not go now or the disk failed.
     *
     * @param file the record on which the caller has decided. Meanwhile a switch or the log may have claimed the file
     */
    private boolean remove(Kept file, long round, @Nullable String place) {
        Predicate<Kept> may = now -> now.isFree(round)
                && now.hasSameRemovalAs(file)
                && (now.registration() == null || now.entryIn(host.manifest()) != null)
                && (now.path() == null || !isNeeded(now, name -> true));
        try {
            if (!kept.removeIf(file.name(), may, place)) {
                return false;
            }
        } catch (StorageException e) {
            log.failure(LOG, "cannot remove {}; will retry", file.place(), e);
            return false;
        }
        journal.neverWrite(file.removal());
        if (place == null && file.isLost()) {
            trash.leftEarly(deleted(file));
        }
        if (place == null && ContentIndex.covers(file.sizeBytes())) {
            dropDigests(file.sha256(), file.sizeBytes());
        }
        return true;
    }

    /** The trash does not count, because the digests of its files are rarely needed, and can be rebuilt. */
    private boolean hasContent(Sha256 sha256) {
        return journal.withContent(sha256).findAny().isPresent()
                || kept.withContent(sha256).findAny().isPresent();
    }

    private void dropDigests(Sha256 sha256, long sizeBytes) {
        try {
            if (ContentIndex.covers(sizeBytes) && !hasContent(sha256)) {
                digests.drop(sha256, sizeBytes);
            }
        } catch (StorageException e) {
            log.failure(LOG, "cannot delete the digests of {}; the next scan does", sha256, e);
        }
    }

    /** See {@link LocalFiles#emptyTrash}. */
    Emptied emptyTrash(String path, Duration timeout) throws StorageException, InterruptedException {
        String directory = path.isEmpty() || path.endsWith("/") ? path : path + "/";
        Predicate<FilePath> isMeant =
                each -> each.startsWith(directory) || each.value().equals(path);
        Predicate<Kept> mayBeMeant = file -> file.path() == null || isMeant.test(file.path());
        List<Removed> waiting;
        List<Removed> discarded;
        // A slow member gets a file after its deletion, and a failed restore leaves a link.
        List<Kept> unlisted = List.of();
        LongSummaryStatistics sizes;
        collecting.lockInterruptibly();
        try {
            if (isAllowed()) {
                abandonPuts(mayBeMeant);
                unlisted = unneeded().stream()
                        .filter(file -> mayBeMeant.test(file) && !file.isRemoved() && !isSecondName(file))
                        .toList();
            }
            waiting = losses.all()
                    .filter(file -> isMeant.test(file.entry().path()))
                    .toList();
            discarded = losses.discard(isMeant);
            sizes = trash.empty(path, isMeant);
        } finally {
            collecting.unlock();
        }
        List<String> others = unlisted.stream().map(Kept::name).toList();
        // The files of a put that is under way are none of the trash's.
        LongSupplier remaining =
                () -> discarded.stream().filter(losses::remains).count()
                        + others.stream()
                                .map(kept::get)
                                .filter(now -> now != null
                                        && !isSpared(now)
                                        && !now.isInUse()
                                        && !isSecondName(now)
                                        && !isNeeded(now, name -> false))
                                .count();
        Deadline deadline = new Deadline(host.scheduler(), timeout);
        while (remaining.getAsLong() > 0 && isAllowed()) {
            hurry();
            if (deadline.isOver()) {
                break;
            }
            host.scheduler().sleep(POLL);
        }
        disk.sync(Names.KEPT);
        waiting.stream()
                .filter(file -> file.isLost() && !losses.remains(file))
                .forEach(file -> sizes.accept(file.entry().sizeBytes()));
        return new Emptied(sizes.getCount(), sizes.getSum(), remaining.getAsLong());
    }

    // Planning.

    /** Plans a collection for these files, which first ends {@code round}. */
    private void planFor(List<Kept> files, long round) {
        Duration pause = LATE_ROUND;
        for (Kept file : files) {
            boolean isSecondName = !file.isRemoved() && isSecondName(file);
            secondNames.addAndGet(isSecondName ? 1 : 0);
            removedFiles.addAndGet(file.isRemoved() ? 1 : 0);
            lostBytes.addAndGet(file.isLost() ? TrashLimits.countedBytes(file.sizeBytes()) : 0);
            pause = isSecondName || isForTrash(file) ? pause : ROUND;
        }
        boolean isUrgent = secondNames.get() >= MAX_SECOND_NAMES
                || removedFiles.get() >= Trash.BATCH_FILES
                || trash.isFarExceededBy(lostBytes.get());
        if (!files.isEmpty() && isAllowed()) {
            plan(isUrgent ? URGENT_ROUND : pause, round);
        }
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
        Stream.ofNullable(takeNext()).forEach(planned -> planned.timer().cancel());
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
        if (host.round().getAsLong() > due.round()) {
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
        try {
            collectNow();
        } catch (StorageException e) {
            log.failure(LOG, "cannot delete kept files; will retry", e);
            plan(ROUND, Kept.NEVER);
        }
    }
}
