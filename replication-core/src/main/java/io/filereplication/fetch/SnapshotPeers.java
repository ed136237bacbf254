package io.filereplication.fetch;

import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** Lists the snapshots that other members can send. */
@FunctionalInterface
public interface SnapshotPeers {
    /**
     * Returns the snapshots that {@code peer} offers, newest first. Blocks until the peer has responded.
     *
     * @param lease the peer retains this snapshot, and the log after it, for the next 30 seconds; null takes no lease
     */
    List<SnapshotOffer> snapshots(NodeId peer, @Nullable SnapshotId lease) throws FetchException, InterruptedException;
}
