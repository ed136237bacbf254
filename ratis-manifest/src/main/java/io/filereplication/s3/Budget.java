package io.filereplication.s3;

import java.util.concurrent.atomic.AtomicLong;

/** A limit for the memory that all connections use together for one purpose. Thread-safe. */
final class Budget {
    private final long totalBytes;
    private final AtomicLong freeBytes;

    Budget(long bytes) {
        totalBytes = bytes;
        freeBytes = new AtomicLong(bytes);
    }

    /** Reserves {@code bytes} if they are free. */
    boolean tryReserve(long bytes) {
        return freeBytes.getAndUpdate(free -> free >= bytes ? free - bytes : free) >= bytes;
    }

    /** Counts bytes that are already in memory, even beyond the limit. */
    void reserve(long bytes) {
        freeBytes.addAndGet(-bytes);
    }

    void release(long bytes) {
        freeBytes.addAndGet(bytes);
    }

    boolean isHalfFree() {
        return 2 * freeBytes.get() >= totalBytes;
    }

    boolean isFree() {
        return freeBytes.get() == totalBytes;
    }

    boolean isExhausted() {
        return freeBytes.get() <= 0;
    }
}
