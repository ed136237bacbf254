package io.filereplication.disk;

import io.filereplication.StorageException;
import org.jspecify.annotations.Nullable;

/**
 * Reserves disk space before a file is written, so that a minimum of free space remains. Reserved bytes count as used. Thread-safe. The
 * free space is queried outside the lock.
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
    private long outstanding;
    /** Reserved bytes in the pool that no file uses yet. Part of {@link #outstanding}. */
    private long pooled;

    public SpaceReservations(Disk disk) {
        this.disk = disk;
    }

    /** Reserves {@code bytes}. Throws {@link StorageException.Kind#NO_ROOM} if too little space would stay free. */
    public Reservation reserve(long bytes) throws StorageException {
        Reservation reservation = new Reservation();
        reservation.grow(bytes);
        return reservation;
    }

    /** Number of bytes that must be freed before {@code bytes} can be reserved. */
    public long missing(long bytes) throws StorageException {
        Disk.Space space = disk.space();
        synchronized (this) {
            return bytes + outstanding - pooled + reserve(space) - space.freeBytes();
        }
    }

    private static long reserve(Disk.Space space) {
        return Math.min(RESERVE_BYTES, space.totalBytes() / RESERVE_PART);
    }

    private void take(long bytes) throws StorageException {
        if (bytes > SMALL_BYTES) {
            if (!tryReserve(bytes)) {
                drainPool();
                reserveOrThrow(bytes);
            }
        } else if (!takeFromPool(bytes)) {
            if (tryReserve(STEP_BYTES)) {
                pool(STEP_BYTES - bytes);
            } else {
                reserveOrThrow(bytes);
            }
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
        long reserve = reserve(space);
        synchronized (this) {
            if (space.freeBytes() - outstanding - reserve < bytes) {
                return "No room for " + bytes + " bytes: " + space.freeBytes() + " are free, " + outstanding
                        + " of them are reserved for files in progress, and " + reserve + " must stay free";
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
        private long left;

        private void grow(long bytes) throws StorageException {
            if (bytes > 0) {
                take(bytes);
                left += bytes;
            }
        }

        /** Call this before {@code bytes} are written. */
        public void use(long bytes) throws StorageException {
            if (bytes > left) {
                grow(Math.max(bytes - left, STEP_BYTES));
            }
            left -= bytes;
            give(bytes);
        }

        /** Grows the reservation until its unused space is at least {@code bytes}. */
        public void require(long bytes) throws StorageException {
            grow(bytes - left);
        }

        /** Moves up to {@code bytes} of the unused space to a new reservation. */
        public Reservation split(long bytes) {
            Reservation part = new Reservation();
            part.left = Math.min(left, bytes);
            left -= part.left;
            return part;
        }

        /** Releases the unused space. Idempotent. */
        @Override
        public void close() {
            give(left);
            left = 0;
        }
    }
}
