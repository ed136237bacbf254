package io.filereplication.store;

import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.Names;
import io.filereplication.disk.SpaceReservations;
import io.filereplication.disk.SpaceReservations.Attempt;
import io.filereplication.disk.SpaceReservations.Reservation;
import io.filereplication.trash.Trash;
import io.filereplication.trash.TrashLimits;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Lock;

/**
 * Frees disk space and inodes for new files. The only other code that deletes files early is the {@link Collector},
 * when the disk is too full for the trash's list of files.
 *
 * <ol>
 *   <li>The early {@link Concatenations} are deleted first.
 *   <li>Unneeded kept files (garbage) are next. If they were promised, this class first ends the round.
 *   <li>The trash is evicted last, the oldest file first, and only if no garbage is left.
 * </ol>
 *
 * <p>A file is admitted if there is enough to delete, but files are deleted only when its bytes arrive. So a client
 * that announces a large file and sends nothing destroys nothing. A file that has another hard link, for example in a
 * view, stays because deleting it frees nothing.
 *
 * <p>Thread-safe. The callers must not hold the lock of the switch. No lock is held while a caller waits for a round,
 * and ending a round needs no thread that writes files.
 */
final class FreeSpace implements SpaceReservations.Reclaimer {
    /** After a failure to free enough, requests for as many bytes or more are rejected at once for this long. */
    private static final Duration FAIL_FAST_TIME = Duration.ofSeconds(1);

    private static final Duration ROUND_TIMEOUT = Duration.ofSeconds(2);
    /** Each eviction frees an extra 1/100 of the trash, so that not every small file triggers a collection. */
    private static final int EXTRA_EVICTION_DIVISOR = 100;

    private static final int MIN_INODES = 16;
    /**
     * Maximum number of retries after freeing space. Retries are needed because other threads may use the freed space
     * first.
     */
    private static final int MAX_RETRIES = 5;

    private final Disk disk;
    private final SpaceReservations reservations;
    private final PartialNames partials;
    private final Concatenations concatenations;
    private final Collector collector;
    private final Trash trash;
    private final StoreHost host;
    private final Lock evicting;
    private final AtomicLong evictions = new AtomicLong();
    /** The {@code nanoTime} until which requests for {@link #exhaustedBytes} or more fail immediately. */
    private volatile long exhaustedUntil;

    private volatile long exhaustedBytes;

    FreeSpace(
            Disk disk,
            SpaceReservations reservations,
            PartialNames partials,
            Concatenations concatenations,
            Collector collector,
            StoreHost host) {
        this.disk = disk;
        this.reservations = reservations;
        this.partials = partials;
        this.concatenations = concatenations;
        this.collector = collector;
        this.trash = collector.trash;
        this.host = host;
        this.evicting = host.scheduler().newLock();
        this.exhaustedUntil = host.scheduler().nanoTime();
    }

    /** Returns true if this many bytes can be written without deleting anything. */
    boolean has(long bytes) throws StorageException {
        return reservations.missing(bytes) <= 0;
    }

    /** Forgets the last failure to free space, so that the next request tries again instead of failing immediately. */
    void forgetShortage() {
        exhaustedUntil = host.scheduler().nanoTime();
    }

    /** See {@link ViewStore#reclaimable}. */
    ViewStore.Reclaimable reclaimable() throws StorageException {
        List<Kept> waiting = collector.collectNow();
        // Count the free space, then the trash, then the kept files. Files move in the opposite direction, so none is
        // counted twice.
        AtomicLong bytes = new AtomicLong(-reservations.missing(0) - reservations.credits());
        Map<Long, Integer> links = new HashMap<>();
        Trash.PlaceVisitor count = place -> {
            Disk.Seen seen = disk.stat(place);
            if (seen != null && disk.isLastName(place)) {
                bytes.addAndGet(seen.stamp().sizeBytes());
            } else if (seen != null) {
                links.merge(seen.stamp().inode(), 1, Integer::sum);
            }
        };
        if (collector.isAllowed()) {
            trash.forEachPlace(count);
        }
        for (Kept file : waiting) {
            count.visit(file.place());
        }
        return new ViewStore.Reclaimable(bytes.get(), links);
    }

    /**
     * Returns a reservation that grows as its file is written. It uses only free space, and never causes an eviction.
     */
    Reservation reserveFree() throws StorageException {
        return reservations.reserve(0);
    }

    /** Reserves space for a file of this size, or throws {@link StorageException.Kind#NO_ROOM}. */
    Reservation reserve(long bytes) throws StorageException {
        try {
            return withoutEarlyConcatenations(() -> reservations.reserve(bytes, this));
        } catch (StorageException e) {
            rethrowUnlessReclaimable(e, bytes);
            long waiting = collect().stream()
                    .mapToLong(file -> TrashLimits.countedBytes(file.sizeBytes()))
                    .sum();
            // Do not evict anything for a file that would not fit even with an empty trash.
            if (!trash.canFree(reservations.missing(bytes) + reservations.credits() - waiting)) {
                throw giveUp(e, bytes, waiting > 0);
            }
            return reservations.onCredit(bytes, this);
        }
    }

    @Override
    public <T> T withSpace(long bytes, Attempt<T> attempt) throws StorageException {
        boolean isGarbageGone = false;
        for (int retry = 0; ; retry++) {
            long evicted = evictions.get();
            try {
                return withoutEarlyConcatenations(attempt);
            } catch (StorageException e) {
                rethrowUnlessReclaimable(e, bytes);
                if (retry == 0) {
                    isGarbageGone = deleteGarbage(bytes);
                } else if (retry == MAX_RETRIES || !isGarbageGone || !evict(bytes, evicted)) {
                    throw giveUp(e, bytes, !isGarbageGone);
                }
                if (bytes == 0) {
                    disk.inodes().restore();
                }
            }
        }
    }

    /** Runs {@code attempt}, and repeats it if it lacks space that early concatenations have occupied. */
    private <T> T withoutEarlyConcatenations(Attempt<T> attempt) throws StorageException {
        try {
            return attempt.run();
        } catch (StorageException e) {
            if (e.kind() != StorageException.Kind.NO_ROOM || !concatenations.discardEarly()) {
                throw e;
            }
            return attempt.run();
        }
    }

    /** Called after a switch has failed for lack of space. */
    void afterFailedSwitch() throws StorageException {
        concatenations.discardEarly();
        freeInodes();
    }

    /** Creates a probe file, which triggers an eviction if the disk has run out of inodes. */
    private void freeInodes() throws StorageException {
        String probe = partials.beginCopy();
        try {
            withSpace(0, () -> disk.write(Names.inPartial(probe))).close();
        } finally {
            partials.end(probe);
            disk.delete(Names.inPartial(probe));
        }
    }

    /** See {@link LocalFiles#probeInodes}. */
    boolean probeInodes(boolean hasWritten) {
        if (disk.inodes().probe(disk, hasWritten)) {
            return true;
        }
        collector.hurryRemoved(); // so that a later probe finds them in the trash
        try {
            if (trash.canFree(1)) {
                freeInodes();
                return true;
            }
            return false;
        } catch (StorageException e) {
            return e.kind() != StorageException.Kind.NO_ROOM;
        }
    }

    private void rethrowUnlessReclaimable(StorageException failure, long bytes) throws StorageException {
        if (failure.kind() != StorageException.Kind.NO_ROOM
                || !collector.isAllowed()
                || (bytes >= exhaustedBytes && host.scheduler().nanoTime() - exhaustedUntil < 0)) {
            throw failure;
        }
    }

    private StorageException giveUp(StorageException failure, long bytes, boolean areFilesWaiting) {
        exhaustedBytes = bytes;
        exhaustedUntil = host.scheduler().nanoTime() + FAIL_FAST_TIME.toNanos();
        if (areFilesWaiting) {
            collector.hurry();
        }
        return failure;
    }

    /**
     * Deletes the unneeded kept files that are no longer promised. Returns the files whose deletion would free space
     * but must wait for the end of their round.
     */
    private List<Kept> collect() throws StorageException {
        return collector.collectForSpace().stream()
                .filter(file -> disk.isLastName(file.place()))
                .toList();
    }

    /**
     * Deletes unneeded kept files, and ends their round first if necessary. Returns false if some remain because the
     * round has not ended.
     */
    private boolean deleteGarbage(long bytes) throws StorageException {
        List<Kept> waiting = collect();
        long round = waiting.stream().mapToLong(Kept::promisedUntil).max().orElse(Kept.NEVER);
        boolean hasGarbage = !waiting.stream().allMatch(collector::isForTrash);
        long missing = reservations.missing(bytes);
        if (!waiting.isEmpty() && (bytes == 0 || missing > 0) && (hasGarbage || !trash.canFree(Math.max(1, missing)))) {
            try {
                host.scheduler().await(host.endRound().apply(round), ROUND_TIMEOUT);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
            boolean hasEnded = host.round().getAsLong() > round;
            collector.collectNow();
            return hasEnded || !hasGarbage;
        }
        return !hasGarbage;
    }

    /**
     * Evicts files from the trash, and returns false if that cannot free enough. Evicts nothing if another thread has
     * done so since the eviction count was {@code before}.
     */
    private boolean evict(long bytes, long before) throws StorageException {
        evicting.lock();
        try {
            long missing = reservations.missing(bytes);
            if (evictions.get() != before || (missing <= 0 && bytes > 0)) {
                return true;
            }
            if (!collector.isAllowed() || !trash.canFree(Math.max(1, missing))) {
                return false;
            }
            var _ = missing > 0
                    ? trash.free(missing + trash.maxBytes() / EXTRA_EVICTION_DIVISOR, 0)
                    : trash.free(0, Math.max(MIN_INODES, trash.files() / EXTRA_EVICTION_DIVISOR));
            evictions.incrementAndGet();
            return true;
        } finally {
            evicting.unlock();
        }
    }
}
