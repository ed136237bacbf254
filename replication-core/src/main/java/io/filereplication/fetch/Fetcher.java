package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.Internal;
import io.filereplication.NodeId;
import java.util.List;

/**
 * Fetches files from one peer. Thread-safe: several workers of the puller call it at once.
 *
 * <p>A program's fetcher opens a stream at {@link FetchItem#offset}, and passes it to {@link FetchItem#receive}. It
 * authenticates its peers itself. A call may block, but needs its own timeouts, and must end promptly after an
 * interrupt.
 */
@FunctionalInterface
public interface Fetcher extends AutoCloseable {
    /**
     * Fetches {@code items} from {@code peer}: one file of any size, or up to {@link #MAX_BATCH} small files in one
     * exchange.
     *
     * @return one outcome for each item, in order. Failures of the peer or the network are outcomes, not exceptions
     */
    List<FetchOutcome> fetch(NodeId peer, List<FetchItem> items) throws InterruptedException;

    /**
     * Tells {@code peer} that it sent bad bytes of this version, so that the peer verifies its copy at once. A failure
     * to tell the peer is ignored.
     */
    default void reportMismatch(NodeId peer, FileEntry entry) throws InterruptedException {}

    /**
     * Returns true if {@code peer} responds to a request for {@code entry} that transfers no bytes, even with a
     * rejection. Blocks for a few seconds at most.
     */
    @Internal
    default boolean responds(NodeId peer, FileEntry entry) throws InterruptedException {
        return false;
    }

    /** Aborts all running fetches and closes the connections. Idempotent. */
    @Override
    default void close() {}

    /** The maximum number of items in one exchange. */
    int MAX_BATCH = 256;
    /** The maximum size, in bytes, of a file that may be batched with others. */
    long SMALL_FILE_BYTES = 1 << 20;
}
