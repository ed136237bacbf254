package io.filereplication.trash;

import java.time.Duration;
import java.util.OptionalLong;

/**
 * The limits of a node's trash. A time limit alone would fill small disks.
 *
 * @param time how long a file stays; zero turns the trash off
 * @param bytes the maximum size, or empty for a tenth of the disk
 */
public record TrashLimits(Duration time, OptionalLong bytes) {
    public static final TrashLimits DEFAULT = new TrashLimits(Duration.ofDays(1), OptionalLong.empty());

    /** Files count in blocks of this size, so that the limit in bytes also limits their number. */
    private static final int BLOCK_BYTES = 4 << 10;

    private static final int DISK_PART = 10;

    public TrashLimits {
        if (time.isNegative() || bytes.orElse(0) < 0) {
            throw new IllegalArgumentException("The limits of the trash are negative: " + time + ", " + bytes);
        }
    }

    /** The number of bytes with which a file of this size counts against the limit. */
    public static long countedBytes(long sizeBytes) {
        return Math.max(1, (sizeBytes + BLOCK_BYTES - 1) / BLOCK_BYTES) * BLOCK_BYTES;
    }

    /** The maximum size on a disk of this size; 0 if the trash is off. */
    long maxBytes(long diskBytes) {
        return time.isZero() ? 0 : bytes.orElse(diskBytes / DISK_PART);
    }
}
