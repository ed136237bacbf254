package io.filereplication.snapshot;

import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.SnapshotPeers;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Orders a checkpoint from one member, because a checkpoint is expensive. An <i>order</i> is a request for offers with
 * the lease {@link Lease#withOrder}. A member accepts it by repeating the lease as its only offer.
 *
 * <p>Used by one thread at a time. {@link CheckpointSource} is the other end.
 */
final class CheckpointOrders {
    private static final Logger LOG = LoggerFactory.getLogger(CheckpointOrders.class);

    private final SnapshotPeers peers;

    /** The member that has accepted the last order. */
    private @Nullable NodeId writer;

    CheckpointOrders(SnapshotPeers peers) {
        this.peers = peers;
    }

    /** The response of a member that accepts this order. */
    static List<SnapshotOffer> acceptance(SnapshotId order) {
        return List.of(new SnapshotOffer(order, Sha256.OF_EMPTY, 0, 0));
    }

    /**
     * Sends the order to one member after another, beginning with the one that has accepted the last order. Blocks.
     *
     * @return the member that writes a checkpoint with at least this index, or nothing if all have declined
     */
    Optional<NodeId> send(long leastIndex, List<NodeId> members) {
        SnapshotId order = Lease.withOrder(leastIndex).id();
        List<NodeId> candidates = new ArrayList<>(members);
        NodeId last = writer;
        if (last != null && candidates.remove(last)) {
            candidates.add(0, last);
        }
        for (NodeId member : candidates) {
            try {
                if (peers.snapshots(member, order).equals(acceptance(order))) {
                    writer = member;
                    return Optional.of(member);
                }
            } catch (FetchException e) {
                LOG.debug("{} did not respond to the order of a checkpoint", member, e);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                break;
            }
        }
        return Optional.empty();
    }
}
