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
 * Makes space for new files, in bytes and in inodes. Only the {@link Collector} also deletes files early, if not even a list of the trash fits.
 *
 * <ol>
 *   <li>Garbage goes first. If it was promised, this class ends the round and waits for that.
 *   <li>The trash goes last, the oldest file first, and only if no garbage is left.
 * </ol>
 *
 * <p>A file is admitted if there is enough to delete, but files are deleted only when its bytes arrive. So a client that announces a large file
 * and sends nothing destroys nothing. A file that has another name, for example in a view, stays because deleting it frees nothing.
 *
 * <p>Thread-safe. The callers must not hold the lock of the switch. No lock is held while a caller waits for a round, and ending a round needs no
 * thread that writes files.
 */
final class FreeSpace implements SpaceReservations.Reclaimer {
    /** After a failure to free enough, requests for as many bytes or more are rejected at once for this long. */
    private static final Duration EXHAUSTED = Duration.ofSeconds(1);

    private static final Duration ROUND_TIMEOUT = Duration.ofSeconds(2);
    /** This part (1/100) of the trash is freed in addition, so that not every small file starts a collection. */
    private static final int SPARE_PART = 100;

    private static final int MIN_INODES = 16;
    /** Other threads may take the freed space first. */
    private static final int MAX_TURNS = 5;

    private final Disk disk;
    private final SpaceReservations reservations;
    private final PartialNames partials;
    private final Collector collector;
    private final Trash trash;
    private final StoreHost host;
    private final Lock evicting;
    private final AtomicLong evictions = new AtomicLong();
    /** In nanoseconds. */
    private volatile long exhaustedUntil;

    private volatile long exhaustedBytes;

    FreeSpace(Disk disk, PartialNames partials, Collector collector, Trash trash, StoreHost host) {
        this.disk = disk;
        this.reservations = new SpaceReservations(disk);
        this.partials = partials;
        this.collector = collector;
        this.trash = trash;
        this.host = host;
        this.evicting = host.scheduler().newLock();
        this.exhaustedUntil = host.scheduler().nanoTime();
    }

    /** Returns true if this many bytes can be written without deleting anything. */
    boolean has(long bytes) throws StorageException {
        return reservations.missing(bytes) <= 0;
    }

    /** Ends {@link #EXHAUSTED} early. */
    void forgetShortage() {
        exhaustedUntil = host.scheduler().nanoTime();
    }

    /** See {@link LocalFiles#reclaimable}. */
    LocalFiles.Reclaimable reclaimable() throws StorageException {
        List<Kept> waiting = collector.collectNow();
        // In this order, a file that moves to the trash or is deleted meanwhile is not counted twice.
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
        return new LocalFiles.Reclaimable(bytes.get(), links);
    }

    /** Returns a reservation that grows with its file, and for which nothing is deleted. */
    Reservation reserveFree() throws StorageException {
        return reservations.reserve(0);
    }

    /** Admits a file of this size, or throws {@link StorageException.Kind#NO_ROOM}. */
    Reservation reserve(long bytes) throws StorageException {
        try {
            return reservations.reserve(bytes, this);
        } catch (StorageException e) {
            requireShortage(e, bytes);
            long waiting = collect().stream()
                    .mapToLong(file -> TrashLimits.countedBytes(file.sizeBytes()))
                    .sum();
            // A file that does not fit in any case must not empty the trash.
            if (!trash.canFree(reservations.missing(bytes) + reservations.credits() - waiting)) {
                throw giveUp(e, bytes, waiting > 0);
            }
            return reservations.onCredit(bytes, this);
        }
    }

    @Override
    public <T> T withSpace(long bytes, Attempt<T> attempt) throws StorageException {
        boolean isGarbageGone = false;
        for (int turn = 0; ; turn++) {
            long evicted = evictions.get();
            try {
                return attempt.run();
            } catch (StorageException e) {
                requireShortage(e, bytes);
                if (turn == 0) {
                    isGarbageGone = deleteGarbage(bytes);
                } else if (turn == MAX_TURNS || !isGarbageGone || !evict(bytes, evicted)) {
                    throw giveUp(e, bytes, !isGarbageGone);
                }
            }
        }
    }

    /** Frees inodes if none is left, because a switch could not create a directory. */
    void afterFailedSwitch() throws StorageException {
        String probe = partials.beginCopy();
        try {
            withSpace(0, () -> disk.write(Names.inPartial(probe))).close();
        } finally {
            partials.end(probe);
            disk.delete(Names.inPartial(probe));
        }
    }

    private void requireShortage(StorageException failure, long bytes) throws StorageException {
        if (failure.kind() != StorageException.Kind.NO_ROOM
                || !collector.isAllowed()
                || (bytes >= exhaustedBytes && host.scheduler().nanoTime() - exhaustedUntil < 0)) {
            throw failure;
        }
    }

    private StorageException giveUp(StorageException failure, long bytes, boolean areFilesWaiting) {
        exhaustedBytes = bytes;
        exhaustedUntil = host.scheduler().nanoTime() + EXHAUSTED.toNanos();
        if (areFilesWaiting) {
            collector.hurry();
        }
        return failure;
    }

    /** Deletes the garbage that may go now. Returns the files that wait for the end of their round, and whose deletion frees space. */
    private List<Kept> collect() throws StorageException {
        return collector.collectForSpace().stream()
                .filter(file -> disk.isLastName(file.place()))
                .toList();
    }

    /** Returns false if garbage stays, because its round has not ended. */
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

    /** Returns false if the trash cannot help. {@code before} is the number of evictions before the failed attempt. */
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
            var unused = missing > 0
                    ? trash.free(missing + trash.maxBytes() / SPARE_PART, 0)
                    : trash.free(0, Math.max(MIN_INODES, trash.files() / SPARE_PART));
            evictions.incrementAndGet();
            return true;
        } finally {
            evicting.unlock();
        }
    }
}
