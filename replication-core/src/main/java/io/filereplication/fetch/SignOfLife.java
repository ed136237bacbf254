package io.filereplication.fetch;

/** Shows that a fetch is alive while it waits for a chunk, which takes half a minute on a link of 256 kbit/s. */
public enum SignOfLife {
    /** Bytes arrive on the fetch's connection. They are not authenticated yet; {@link Inflow} has their limits. */
    BYTES,
    /** The peer has nothing to send yet, and has sent an authentic {@code wait}. */
    KEEP_ALIVE
}
