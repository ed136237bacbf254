package io.filereplication.store;

import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.snapshot.SnapshotStore;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Snapshots that this node can send to peers. {@link SnapshotStore} is the implementation.
 *
 * <p>The files of all snapshots are found by digest and size alone. Their paths are only labels for the log. The source
 * itself hashes a file that is {@link FileSource.Opening.NotReady}, because peers request such a file repeatedly until
 * it is ready or gone.
 */
public interface SnapshotSource extends FileSource {
    /**
     * Returns the snapshots to offer in response to a member's request, the newest first. Does no I/O.
     *
     * @param needed the snapshot that the member is fetching, or the last entry that it has applied since; null if the
     *     member needs neither
     */
    List<SnapshotOffer> offered(NodeId member, @Nullable SnapshotId needed);
}
