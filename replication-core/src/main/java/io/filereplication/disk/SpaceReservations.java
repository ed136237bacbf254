package io.filereplication.disk;

import io.filereplication.StorageException;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Reserves disk space before a file is written, so that a minimum of free space remains. Reserved bytes count as used.
 * Thread-safe. The free space is queried outside the lock.
 */
public final class SpaceReservations {
    /** Upper bound of the space that must stay free, in bytes. */
    static final long RESERVE_BYTES = 1L << 30;
    /** Maximum fraction (1/20) of the disk that stays free. The smaller of the two limits applies. */
    public static final long RESERVE_PART = 20;
    /** Number of bytes that a put of unknown size reserves at a time. */
    public static final long STEP_BYTES = 16 << 20;
    /** Reservations up to this size come from a shared pool, so that small files do not each query the disk. */
    static final long SMALL_BYTES = 256 << 10;

    private final Disk disk;
    private final AtomicLong credits = new AtomicLong();
    private long outstanding;
    /** Reserved bytes in the pool that no file uses yet. Part of {@link #outstanding}. */
    private long pooled;

    public SpaceReservations(Disk disk) {
        this.disk = disk;
    }

    /** An operation that fails with {@link StorageException.Kind#NO_ROOM} if the disk lacks bytes or inodes. */
    @FunctionalInterface
    public interface Attempt<T> {
        T run() throws StorageException;
    }

    /** Deletes other files to make space. */
    public interface Reclaimer {
        /** Runs an attempt that needs {@code bytes}, and repeats it after freeing space. */
        <T> T withSpace(long bytes, Attempt<T> attempt) throws StorageException;
    }

    /** Reserves {@code bytes}. Throws {@link StorageException.Kind#NO_ROOM} if too little space would stay free. */
    public Reservation reserve(long bytes) throws StorageException {
        return reserve(bytes, null);
    }

    /** Like {@link #reserve(long)}. If the file grows beyond {@code bytes}, {@code reclaimer} makes space for it. */
    public Reservation reserve(long bytes, @Nullable Reclaimer reclaimer) throws StorageException {
        return new Reservation(reclaimer).grow(bytes);
    }

    /** Admits a file for which {@code reclaimer} will make space as its bytes arrive. */
    public Reservation onCredit(long bytes, Reclaimer reclaimer) {
        Reservation reservation = new Reservation(reclaimer);
        reservation.credit = bytes;
        credits.addAndGet(bytes);
        return reservation;
    }

    /** The bytes that were admitted {@link #onCredit} and have not arrived yet. */
    public long credits() {
        return credits.get();
    }

    /** Number of bytes that must be freed before {@code bytes} can be reserved. */
    public long missing(long bytes) throws StorageException {
        Disk.Space space = disk.space();
        synchronized (this) {
            return bytes + outstanding - pooled + minFreeBytes(space) - space.freeBytes();
        }
    }

    /** The number of bytes that must stay free on this disk. */
    public static long minFreeBytes(Disk.Space space) {
        return Math.min(RESERVE_BYTES, space.totalBytes() / RESERVE_PART);
    }

    private void take(long bytes) throws StorageException {
        if (bytes <= SMALL_BYTES && takeFromPool(bytes)) {
            return;
        }
        if (bytes <= SMALL_BYTES && tryReserve(STEP_BYTES)) {
            pool(STEP_BYTES - bytes);
        } else if (!tryReserve(bytes)) {
            drainPool();
            reserveOrThrow(bytes);
        }
    }

    private synchronized boolean takeFromPool(long bytes) {
        boolean enough = pooled >= bytes;
        if (enough) {
            pooled -= bytes;
        }
        return enough;
    }

    private synchronized void pool(long bytes) {
        pooled += bytes;
    }

    private synchronized void drainPool() {
        outstanding -= pooled;
        pooled = 0;
    }

    private boolean tryReserve(long bytes) throws StorageException {
        return shortage(bytes) == null;
    }

    private void reserveOrThrow(long bytes) throws StorageException {
        String shortage = shortage(bytes);
        if (shortage != null) {
            throw new StorageException(StorageException.Kind.NO_ROOM, shortage);
        }
    }

    /** Reserves {@code bytes} and returns null, or returns an error message if there is too little free space. */
    private @Nullable String shortage(long bytes) throws StorageException {
        Disk.Space space = disk.space();
        long reserve = minFreeBytes(space);
        synchronized (this) {
            if (space.freeBytes() - outstanding - reserve < bytes) {
                return "No room for " + bytes + " bytes: " + space.freeBytes() + " are free, " + outstanding
                        + " of them are reserved for files in progress, and " + reserve
                        + " must stay free. Deleted files keep their space while they are open or mapped, or in a view";
            }
            outstanding += bytes;
            return null;
        }
    }

    private synchronized void give(long bytes) {
        outstanding -= bytes;
    }

    /** Reserved space for one file. Used by one thread. */
    public final class Reservation implements AutoCloseable {
        private final @Nullable Reclaimer reclaimer;
        private long left;
        private long credit;

        private Reservation(@Nullable Reclaimer reclaimer) {
            this.reclaimer = reclaimer;
        }

        private Reservation grow(long bytes) throws StorageException {
            if (bytes > 0) {
                take(bytes);
                left += bytes;
            }
            return this;
        }

        /**
         * Creates the file, which takes an inode. Java cannot count the free inodes, so only a failure shows that none
         * is left.
         */
        public Disk.Writer create(Attempt<Disk.Writer> creation) throws StorageException {
            return reclaimer == null ? creation.run() : reclaimer.withSpace(0, creation);
        }

        /** Call this before {@code bytes} are written. */
        public void use(long bytes) throws StorageException {
            long needed = bytes - left;
            if (needed > 0 && reclaimer == null) {
                grow(Math.max(needed, STEP_BYTES));
            } else if (needed > 0 && credit == 0 && needed <= STEP_BYTES && tryReserve(STEP_BYTES)) {
                left += STEP_BYTES;
            } else if (needed > 0 && reclaimer != null) {
                reclaimer.withSpace(needed, () -> grow(needed));
                repay(Math.min(credit, needed));
            }
            left -= bytes;
            give(bytes);
        }

        private void repay(long bytes) {
            credit -= bytes;
            credits.addAndGet(-bytes);
        }

        /** Grows the reservation until its unused space is at least {@code bytes}. */
        public void require(long bytes) throws StorageException {
            grow(bytes - left);
        }

        /** Moves up to {@code bytes} of the unused space to a new reservation. */
        public Reservation split(long bytes) {
            Reservation part = new Reservation(reclaimer);
            part.left = Math.min(left, bytes);
            left -= part.left;
            return part;
        }

        /** Releases the unused space. Idempotent. */
        @Override
        public void close() {
            repay(credit);
            give(left);
            left = 0;
        }
    }
}
