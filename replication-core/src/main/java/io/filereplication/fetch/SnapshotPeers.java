package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Asks members for the snapshots that they can send. */
@FunctionalInterface
public interface SnapshotPeers {
    /**
     * Returns the snapshots that {@code peer} offers, the newest first. Blocks until the peer has answered.
     *
     * @param needed the lease: this snapshot, and the log after it, stay on the peer for the next 30 seconds; null: nothing
     */
    List<SnapshotOffer> snapshots(NodeId peer, @Nullable SnapshotId needed) throws FetchException, InterruptedException;
}
