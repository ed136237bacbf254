package io.filereplication.fetch;

import io.filereplication.wire.Protocol;

/**
 * The bounds that keep a node's transfers within Java's limit of direct memory. Smaller bounds only slow a node down.
 *
 * @param workers the default number of pull workers. With only one, a huge put would delay every other large put
 * @param transfers the default number of responses that are sent at once
 * @param uploads the number of uploads that are forwarded at a time. A node prefetches twice as many
 * @param requestBytes the file bytes of one request, at most half of the server's limit. Unread bytes stay in network
 *     buffers, which may be twice as large as their content
 * @param hasDirectIo false if received files always go through the page cache, which needs no buffers
 */
public record BufferLimits(int workers, int transfers, int uploads, int requestBytes, boolean hasDirectIo) {
    /** Below this limit, even the smallest bounds may not fit. */
    public static final long MIN_MEMORY_BYTES = 64L << 20;

    /** Up to this limit, a node has the smallest bounds. */
    private static final long SMALL_MEMORY_BYTES = 128L << 20;
    /** The total of the manual's sizing table. */
    private static final long FULL_MEMORY_BYTES = 274L << 20;

    /** The bounds of a node that has enough memory. */
    public static final BufferLimits FULL = fitting(FULL_MEMORY_BYTES);

    /** Returns the bounds for a process that may use {@code memoryBytes} of direct memory. */
    public static BufferLimits fitting(long memoryBytes) {
        return new BufferLimits(
                scale(2, 4, memoryBytes),
                scale(8, 24, memoryBytes),
                scale(2, 8, memoryBytes),
                scale(2, 4, memoryBytes) * Protocol.CHUNK_BYTES,
                memoryBytes >= FULL_MEMORY_BYTES);
    }

    private static int scale(int least, int full, long memoryBytes) {
        long spare = Math.max(0, Math.min(memoryBytes, FULL_MEMORY_BYTES) - SMALL_MEMORY_BYTES);
        return least + (int) ((full - least) * spare / (FULL_MEMORY_BYTES - SMALL_MEMORY_BYTES));
    }
}
