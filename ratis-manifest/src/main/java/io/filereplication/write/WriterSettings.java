package io.filereplication.write;

import java.time.Duration;

/**
 * The limits of a {@link Writer}.
 *
 * @param maxPendingOperations maximum number of puts and deletes that are queued or in flight
 * @param maxPendingBytes maximum number of bytes that are queued or in flight
 * @param maxEntryBytes maximum number of bytes in one log entry; Ratis accepts 4 MB
 * @param timeout a call fails if it has no result after this time
 */
public record WriterSettings(int maxPendingOperations, long maxPendingBytes, int maxEntryBytes, Duration timeout) {
    /** Ratis's limit for one log entry, less the bytes that Ratis adds. */
    public static final int MAX_ENTRY_BYTES = 4_000_000;

    /** Tests replace the timeout with a {@link Duration} under this key in the server's {@code Parameters}. */
    public static final String TIMEOUT_PARAMETER = WriterSettings.class.getName() + ".timeout";

    public WriterSettings {
        range("maxPendingOperations", maxPendingOperations, 1, Integer.MAX_VALUE);
        range("maxEntryBytes", maxEntryBytes, 16 * 1024, MAX_ENTRY_BYTES);
        range("maxPendingBytes", maxPendingBytes, maxEntryBytes, Long.MAX_VALUE);
        range("timeout in ms", timeout.toMillis(), 1, Integer.MAX_VALUE);
    }

    private static void range(String name, long value, long min, long max) {
        if (value < min || value > max) {
            throw new IllegalArgumentException(name + " is " + value + ", but must be between " + min + " and " + max);
        }
    }

    /** At most 100,000 operations and 64 MiB pending, log entries of up to 4 MB, and a timeout of 30 s. */
    public static WriterSettings defaults() {
        return new WriterSettings(100_000, 64L << 20, MAX_ENTRY_BYTES, Duration.ofSeconds(30));
    }

    public WriterSettings withTimeout(Duration other) {
        return new WriterSettings(maxPendingOperations, maxPendingBytes, maxEntryBytes, other);
    }

    /** Returns a copy with log entries of at most {@code bytes}. */
    public WriterSettings withEntryBytes(int bytes) {
        return new WriterSettings(maxPendingOperations, maxPendingBytes, bytes, timeout);
    }
}
