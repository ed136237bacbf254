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
import io.filereplication.store.PullStore.Switched;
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
 * The garbage collector of {@code kept/}. It moves files that a user has deleted or replaced to the {@link Trash}, and
 * deletes the other files that are no longer needed.
 *
 * <p>A file may leave {@code kept/} if all of these are true:
 *
 * <ul>
 *   <li>this node does not need the file to publish an entry that is still missing here, at this path or a new one
 *   <li>no code in this process uses the file, and no {@link Concatenation} is about to
 *   <li>the round in which the file was promised is over
 *   <li>if the file was published through a link, that link is durable
 * </ul>
 *
 * <p>The order of the checks matters: read the round, then the manifest, then compare the promise under the lock of the
 * kept files. A put that relied on the promise was then either applied and announced here before the manifest was read,
 * or can never be applied.
 *
 * <p>The puts of a large change may wait many rounds for their commit. The collector therefore leaves the files of
 * unregistered puts alone until space is needed, or a scan finds that their writer no longer requests them.
 *
 * <p>Thread-safe. One collection runs at a time. If files wait for the end of a round, the collector requests it, and
 * then runs again.
 */
final class Collector {
    /** Delay before the collector requests the end of a round. */
    private static final Duration ROUND_END_DELAY = Duration.ofSeconds(10);
    /** The shorter delay before ending a round, used when disk space or heap must be freed. */
    private static final Duration URGENT_ROUND_END_DELAY = Duration.ofSeconds(1);
    /**
     * The longer delay before ending a round, used when collecting would free no space: the files either move to the
     * trash, where each batch creates a directory, or are hard links to published files.
     */
    private static final Duration LONG_ROUND_END_DELAY = Duration.ofMinutes(1);
    /**
     * Collection becomes urgent when this many kept files are hard links to published files. Their records take about
     * 10 MB of heap.
     */
    private static final int MAX_SECOND_NAMES = 32_768;
    /** Size limit of {@link #abandoned}. It exceeds the maximum number of files in one change. */
    private static final int MAX_ABANDONED = 16_384;

    private static final Duration POLL = Duration.ofMillis(50);
    private static final int PAGE = 1_000;
    private static final Logger LOG = LoggerFactory.getLogger(Collector.class);

    private final Disk disk;
    private final Journal journal;
    private final KeptFiles kept;
    private final PartialNames partials;
    final TrashClaims trashClaims;
    final Trash trash;
    private final DigestStore digests;
    private final Concatenations concatenations;
    private final StoreHost host;
    private final NodeLog log;

    private final Lock collecting;
    /**
     * Names of the files of unregistered puts that were given up to free space since the last scan. Guarded by
     * {@link #collecting}.
     */
    private final Set<String> abandoned = new HashSet<>();
    /** True while a planned collection waits for a worker or for the lock. */
    private final AtomicBoolean isQueued = new AtomicBoolean();
    /** True once the writer session of this process is open. Until then, nothing is deleted. */
    private volatile boolean isOpened;

    // These three counters estimate how much is waiting for collection. They are atomic because the apply thread
    // updates them and must not block.
    private final AtomicLong bytesForTrash = new AtomicLong();
    private final AtomicLong removedFiles = new AtomicLong();
    private final AtomicLong secondNames = new AtomicLong();

    // The scheduled collection, or null. Guarded by this.
    private @Nullable ScheduledCollection next;
    private boolean isClosed;

    /** A scheduled collection. Before it runs, it requests the end of {@code round} if that round is still current. */
    private record ScheduledCollection(long dueNanos, long round, Cancellable timer) {}

    Collector(
            Disk disk,
            Journal journal,
            KeptFiles kept,
            PartialNames partials,
            DigestStore digests,
            Concatenations concatenations,
            StoreHost host,
            NodeLog log,
            TrashLimits limits) {
        this.disk = disk;
        this.journal = journal;
        this.kept = kept;
        this.partials = partials;
        this.digests = digests;
        this.concatenations = concatenations;
        this.host = host;
        this.log = log;
        this.trash = new Trash(
                disk,
                host.scheduler(),
                host.clock(),
                log,
                limits,
                file -> dropDigests(file.sha256(), file.sizeBytes()));
        this.trashClaims = new TrashClaims(journal, kept, trash, host);
        this.collecting = host.scheduler().newLock();
    }

    /**
     * Enables collection. Called when the writer session of this process is open. Later calls have no effect. Requires
     * the store's lock.
     */
    void opened() {
        if (!isOpened) {
            kept.opened();
            trashClaims.opened();
            isOpened = true;
        }
    }

    boolean isAllowed() {
        return isOpened && host.manifest().isSettled() && journal.trusts(host.manifest());
    }

    // Events that schedule a collection.

    /** Schedules the collection of the files that a switch has removed or replaced. Does no I/O. */
    void switched(Switched effect) {
        List<FileEntry> old = Stream.concat(effect.removed().stream(), effect.replaced().values().stream())
                .toList();
        old.stream()
                .filter(MoveDetector.among(old, effect.published()))
                .map(Names::of)
                .forEach(trashClaims::endMove);
        removed(old.stream()
                .map(entry -> kept.get(Names.of(entry)))
                .filter(file -> file != null && file.isRemoved())
                .toList());
        trash.published(effect.published());
    }

    /** Schedules the collection of kept files whose entries were deleted or replaced. Does no I/O. */
    void removed(List<Kept> files) {
        scheduleFor(files, host.round().getAsLong());
    }

    /**
     * Releases the caller's use of a kept file. Deletes the file if nothing else needs it, or schedules a collection if
     * it may be deleted only later.
     */
    void release(Kept used) {
        kept.release(used);
        if (kept.get(used.name()) == null || !isAllowed()) {
            return;
        }
        // Keep the order that the class comment explains: read the round, the file's record and the manifest before
        // locking the file's name.
        long round = host.round().getAsLong();
        Kept known = kept.get(used.name());
        Kept file = known == null ? null : trashClaims.review(known);
        if (file == null || !file.hasFile() || isNeeded(file, name -> true)) {
            return;
        }
        boolean isGone = !file.isRemoved() && file.isFree(round) && remove(file, round, null);
        if (!isGone && !isExempt(file)) {
            scheduleFor(List.of(file), file.promisedUntil());
        }
    }

    /** Schedules an urgent collection, which first ends the current round. */
    void hurry() {
        schedule(URGENT_ROUND_END_DELAY, host.round().getAsLong());
    }

    /** Like {@link #hurry}, but only if deleted or replaced files wait for a collection. */
    void hurryRemoved() {
        if (removedFiles.get() > 0) {
            hurry();
        }
    }

    // Classification of kept files.

    boolean isForTrash(Kept file) {
        return file.goesToTrash() && trash.takes(deleted(file));
    }

    private static boolean isExempt(Kept file) {
        return file.isForeign() || (file.expectsPut() && !file.isRemoved());
    }

    /** Returns true if the same content is already published at the kept file's path. */
    private boolean isSecondName(Kept file) {
        PublishedFile published = file.path() == null ? null : journal.get(file.path());
        return published != null && file.hasContentOf(published.entry());
    }

    /**
     * Returns true if this node still has to publish the file, for a registered entry or an unfinished change. Also
     * returns true for a deleted or replaced file until a switch has removed it from its path.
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
        return missingEntries().map(Names::of).collect(Collectors.toSet());
    }

    private Stream<FileEntry> missingEntries() {
        ManifestView manifest = host.manifest();
        UnaryOperator<List<FileEntry>> following =
                page -> manifest.page(page.get(page.size() - 1).path(), PAGE);
        return Stream.iterate(manifest.page(null, PAGE), page -> !page.isEmpty(), following)
                .flatMap(List::stream)
                .filter(this::isMissing);
    }

    // Running a collection. A file that cannot be deleted is retried in the next collection.

    /**
     * Runs the full collection that is part of a scan. It also deletes the files of puts that have ended without a
     * registration, and stored digests whose file is gone.
     */
    void collect(Predicate<String> isRequested) throws StorageException {
        var _ = collectAfter(() -> {
            abandoned.clear();
            abandonPuts(file -> !isRequested.test(file.name()));
            deleteIdlePartials(isRequested);
            digests.retainOnly(this::hasContent);
        });
    }

    /**
     * Runs a collection to free disk space. It also deletes the files of unregistered puts, but each at most once
     * between two scans. A file that is fetched again belongs to a running change, which could otherwise never
     * complete.
     *
     * @return the unneeded files that wait for the end of their round
     */
    List<Kept> collectForSpace() throws StorageException {
        return collectAfter(this::abandonOnce);
    }

    private void abandonOnce() throws StorageException {
        if (abandoned.size() > MAX_ABANDONED) {
            abandoned.clear();
        }
        abandonPuts(file -> abandoned.add(file.name()));
        deleteIdlePartials(name -> false);
    }

    /** Runs an ordinary collection. Returns the unneeded files that must stay until the round of their promise ends. */
    List<Kept> collectNow() throws StorageException {
        return collectAfter(() -> {});
    }

    private List<Kept> collectAfter(StoreParts.Action<StorageException> preparation) throws StorageException {
        collecting.lock();
        try {
            isQueued.set(false);
            if (!isAllowed()) {
                return List.of();
            }
            preparation.run();
            Stream.of(bytesForTrash, removedFiles, secondNames).forEach(estimate -> estimate.set(0));
            try {
                kept.syncLinks(kept.all());
            } catch (StorageException e) {
                log.failure(LOG, "cannot fsync the directory of a published file; will retry", e);
                schedule(ROUND_END_DELAY, Kept.NEVER);
            }
            long round = host.round().getAsLong();
            List<Kept> unneeded = unneeded();
            if (unneeded.removeIf(file -> file.path() != null && concatenations.needs(file.sha256()))) {
                schedule(ROUND_END_DELAY, Kept.NEVER);
            }
            trash.expire();
            removeAll(unneeded.stream().filter(file -> file.isFree(round)).toList(), round);
            trash.trim();
            List<Kept> waiting =
                    unneeded.stream().filter(file -> file.isPromisedIn(round)).toList();
            scheduleFor(waiting, round);
            if (unneeded.stream().anyMatch(file -> file.isInUse() && (file.isRemoved() || isSecondName(file)))) {
                schedule(LONG_ROUND_END_DELAY, Kept.NEVER);
            }
            trash.untilExpiry().ifPresent(pause -> schedule(pause, Kept.NEVER));
            return waiting.stream()
                    .filter(file -> !file.isInUse() && !(file.isLinked() && isSecondName(file)))
                    .toList();
        } finally {
            collecting.unlock();
        }
    }

    private List<Kept> unneeded() {
        List<Kept> all = kept.records()
                .map(trashClaims::review)
                .filter(file -> file.hasFile() && !isExempt(file))
                .toList();
        Predicate<String> isMissing =
                all.stream().allMatch(file -> file.path() != null) ? name -> false : missing()::contains;
        List<Kept> unneeded = all.stream()
                .filter(file -> !isNeeded(file, isMissing))
                .collect(Collectors.toCollection(ArrayList::new));
        if (unneeded.stream().anyMatch(trashClaims::isMoving)) {
            Set<Sha256> lacking = missingEntries().map(FileEntry::sha256).collect(Collectors.toSet());
            if (unneeded.removeIf(file -> trashClaims.isMoving(file) && lacking.contains(file.sha256()))) {
                schedule(LONG_ROUND_END_DELAY, Kept.NEVER);
            }
        }
        return unneeded;
    }

    /** Makes the selected files of unregistered puts eligible for collection. */
    private void abandonPuts(Predicate<Kept> isSelected) {
        kept.all()
                .filter(file -> file.expectsPut() && isSelected.test(file))
                .forEach(file -> kept.update(file.name(), Kept::abandoned));
    }

    /** Deletes the idle partial files that no registered file needs. */
    private void deleteIdlePartials(Predicate<String> isSpared) throws StorageException {
        List<String> idle = idlePartials();
        Set<String> missing = idle.isEmpty() ? Set.of() : missing();
        for (String partial : idle) {
            if (!missing.contains(partial) && !isSpared.test(partial) && partials.begin(partial)) {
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
            // A file may have been completed and moved to kept/ since the directory was listed.
            boolean isGone = disk.isFree(Names.inPartial(name));
            if (!isGone && !partials.isInUse(name) && Names.isOwn(Names.PARTIAL, name)) {
                idle.add(name);
            }
        }
        return idle;
    }

    private void removeAll(List<Kept> free, long round) throws StorageException {
        List<Kept> forTrash = new ArrayList<>();
        for (Kept file : free) {
            if (isForTrash(file)) {
                forTrash.add(file);
            } else {
                remove(file, round, null);
            }
        }
        forTrash.sort(Comparator.comparing(file -> deleted(file).at()));
        for (int from = 0; from < forTrash.size(); from += Trash.BATCH_FILES) {
            moveToTrash(forTrash.subList(from, Math.min(forTrash.size(), from + Trash.BATCH_FILES)), round);
        }
    }

    private static DeletedFile deleted(Kept file) {
        return Objects.requireNonNull(file.removal()).file();
    }

    private void moveToTrash(List<Kept> forTrash, long round) throws StorageException {
        Map<DeletedFile, Kept> files = forTrash.stream().collect(Collectors.toMap(Collector::deleted, file -> file));
        LongStream intact = forTrash.stream()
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
                freeSpaceForTrashList(forTrash, round);
            }
        }
    }

    /**
     * Frees space when the disk is too full even for the trash's list of files. Deletes garbage if there is any, and
     * otherwise the oldest deleted files. The next collection retries writing the list.
     */
    private void freeSpaceForTrashList(List<Kept> forTrash, long round) throws StorageException {
        abandonOnce();
        boolean hasGarbage = concatenations.discardEarly();
        for (Kept file : unneeded()) {
            if (!isForTrash(file) && disk.isLastName(file.place())) {
                hasGarbage |= remove(file, round, null) || file.isPromisedIn(round);
            }
        }
        if (hasGarbage) {
            hurry();
            return;
        }
        long needed = Trash.LIST_BYTES_PER_FILE * forTrash.size();
        needed = trash.free(needed, 0) ? 0 : needed;
        for (Kept file : forTrash) {
            if (needed > 0 && disk.isLastName(file.place()) && remove(file, round, null)) {
                needed -= TrashLimits.countedBytes(file.sizeBytes());
            }
        }
        schedule(URGENT_ROUND_END_DELAY, Kept.NEVER);
    }

    /**
     * Deletes the file, or renames it to {@code place}. Returns false if the file is still needed or the disk failed.
     *
     * @param file the state on which the caller based its decision. It is checked again, because a switch or a log
     *     entry may have claimed the file since
     */
    private boolean remove(Kept file, long round, @Nullable String place) {
        Predicate<Kept> mayRemove = current -> current.isFree(round)
                && current.hasSameRemovalAs(file)
                && (current.registration() == null || current.entryIn(host.manifest()) != null)
                && (current.path() == null || !isNeeded(current, name -> true));
        try {
            if (!kept.removeIf(file.name(), mayRemove, place)) {
                return false;
            }
        } catch (StorageException e) {
            log.failure(LOG, "cannot remove {}; will retry", file.place(), e);
            return false;
        }
        journal.neverWrite(file.removal());
        trashClaims.endMove(file.name());
        if (place == null && file.goesToTrash()) {
            trash.leftEarly(deleted(file));
        }
        if (place == null && ContentIndex.covers(file.sizeBytes())) {
            dropDigests(file.sha256(), file.sizeBytes());
        }
        return true;
    }

    /**
     * Returns true if a published or kept file has this content. Files in the trash are ignored, because their digests
     * are rarely needed and can be rebuilt.
     */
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
        Predicate<FilePath> isSelected =
                each -> each.startsWith(directory) || each.value().equals(path);
        Predicate<Kept> mayBeSelected = file -> file.path() == null || isSelected.test(file.path());
        List<Removed> waiting;
        List<Removed> discarded;
        // Also delete kept copies that the trash does not list. They exist if this node received a file after its
        // deletion, or if a restore has failed.
        List<Kept> unlisted = List.of();
        LongSummaryStatistics sizes;
        collecting.lockInterruptibly();
        try {
            if (isAllowed()) {
                abandonPuts(mayBeSelected);
                deleteIdlePartials(name -> false);
                unlisted = unneeded().stream()
                        .filter(file -> mayBeSelected.test(file) && !file.isRemoved() && !isSecondName(file))
                        .toList();
            }
            waiting = trashClaims
                    .all()
                    .filter(file -> isSelected.test(file.entry().path()))
                    .toList();
            discarded = trashClaims.discard(isSelected);
            sizes = trash.empty(path, isSelected);
        } finally {
            collecting.unlock();
        }
        List<String> others = unlisted.stream().map(Kept::name).toList();
        // Counts the files that still have to be deleted. Files that a running put needs are not waited for.
        LongSupplier remaining =
                () -> discarded.stream().filter(trashClaims::remains).count()
                        + others.stream()
                                .map(kept::get)
                                .filter(current -> current != null
                                        && !isExempt(current)
                                        && !current.isInUse()
                                        && !isSecondName(current)
                                        && !isNeeded(current, name -> false))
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
                .filter(file -> file.goesToTrash() && !trashClaims.remains(file))
                .forEach(file -> sizes.accept(file.entry().sizeBytes()));
        return new Emptied(sizes.getCount(), sizes.getSum(), remaining.getAsLong());
    }

    // Scheduling of collections.

    /**
     * Schedules a collection of these files after the end of {@code round}. The delay depends on how much the
     * collection would free.
     */
    private void scheduleFor(List<Kept> files, long round) {
        Duration pause = LONG_ROUND_END_DELAY;
        for (Kept file : files) {
            boolean isSecondName = !file.isRemoved() && isSecondName(file);
            secondNames.addAndGet(isSecondName ? 1 : 0);
            removedFiles.addAndGet(file.isRemoved() ? 1 : 0);
            bytesForTrash.addAndGet(file.goesToTrash() ? TrashLimits.countedBytes(file.sizeBytes()) : 0);
            pause = isSecondName || isForTrash(file) ? pause : ROUND_END_DELAY;
        }
        boolean isUrgent = secondNames.get() >= MAX_SECOND_NAMES
                || removedFiles.get() >= Trash.BATCH_FILES
                || trash.isFarExceededBy(bytesForTrash.get());
        if (!files.isEmpty() && isAllowed()) {
            schedule(isUrgent ? URGENT_ROUND_END_DELAY : pause, round);
        }
    }

    /**
     * Schedules a collection within {@code pause}, merged with any that is already scheduled. The collection first ends
     * {@code round}.
     */
    private synchronized void schedule(Duration pause, long round) {
        if (isClosed) {
            return;
        }
        long due = host.scheduler().nanoTime() + pause.toNanos();
        ScheduledCollection before = next;
        long last = before == null ? round : Math.max(round, before.round());
        if (before != null && before.dueNanos() - due <= 0) {
            next = new ScheduledCollection(before.dueNanos(), last, before.timer());
            return;
        }
        if (before != null) {
            before.timer().cancel();
        }
        next = new ScheduledCollection(due, last, host.scheduler().schedule(pause, this::endRound));
    }

    /** Cancels the scheduled collection, because the scheduler is shared with other groups and outlives this store. */
    synchronized void close() {
        isClosed = true;
        Stream.ofNullable(takeNext()).forEach(planned -> planned.timer().cancel());
    }

    private synchronized @Nullable ScheduledCollection takeNext() {
        ScheduledCollection taken = next;
        next = null;
        return taken;
    }

    private void endRound() {
        ScheduledCollection due = takeNext();
        if (due == null) {
            return;
        }
        if (host.round().getAsLong() > due.round()) {
            collectSoon();
            return;
        }
        // Collect even if the round could not be ended, because the collection then schedules another attempt.
        var _ = host.endRound().apply(due.round()).whenComplete((done, failure) -> collectSoon());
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
            schedule(ROUND_END_DELAY, Kept.NEVER);
        }
    }
}
