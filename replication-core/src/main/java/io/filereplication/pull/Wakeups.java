package io.filereplication.pull;

/**
 * Requests work from a part that is created later, so that the parts depend on each other in one direction.
 *
 * <p>No method blocks or does I/O. {@link #scanSoon} and {@link #scanLater} may be called under the lock of the queue.
 */
interface Wakeups {
    /** There may be a file to fetch. */
    void wakeWorkers();

    /** There may be a file or a change to publish. */
    void wakePublisher();

    /** The queue may have room for a scan that waits. */
    void resumeScan();

    /** A missing file did not fit into the queue. */
    void scanSoon();

    /** A failed pull or removal was dropped from memory. */
    void scanLater();
}
