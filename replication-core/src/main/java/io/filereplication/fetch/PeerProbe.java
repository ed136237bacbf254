package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import java.util.function.BooleanSupplier;

/** Requests a range of a file only to learn if a peer has it, or how fast the peer sends it. Thread-safe. */
@FunctionalInterface
public interface PeerProbe {
    /**
     * Returns true if {@code peer} sent the range. The bytes count against the bandwidth limits, and are dropped.
     * Blocks like {@link Fetcher#fetch}.
     *
     * @param length 0 checks that the peer has the bytes before {@code offset}, and measures the round trip
     */
    boolean sends(NodeId peer, FileEntry entry, long offset, long length, BooleanSupplier cancelled)
            throws InterruptedException;
}
