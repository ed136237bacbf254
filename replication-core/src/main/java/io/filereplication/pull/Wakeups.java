package io.filereplication.pull;

/**
 * Callbacks into the parts of the puller that are constructed later, so that the parts have no dependency cycle.
 *
 * <p>No method blocks or does I/O. {@link #scanSoon} and {@link #scanLater} may be called under the lock of the queue.
 */
interface Wakeups {
    /** There may be a file to fetch. */
    void wakeWorkers();

    /** There may be a file or a change to publish. */
    void wakePublisher();

    /** The queue may have capacity for a waiting scan. */
    void resumeScan();

    /** A missing file did not fit into the queue. */
    void scanSoon();

    /** A failed pull or removal was dropped from memory. */
    void scanLater();
}
