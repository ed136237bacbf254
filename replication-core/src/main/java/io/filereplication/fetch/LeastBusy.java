package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Spreads the workers of a member that catches up over the other members. Such a member needs no {@link Chain}, because
 * the others have its files.
 *
 * <p>Thread-safe. Has no I/O and no threads.
 */
public final class LeastBusy {
    private final PeerHealth health;
    private final PerMember<Link> links;
    private long choices;

    LeastBusy(Membership membership, PeerHealth health) {
        this.links = new PerMember<>(membership, Link::new);
        this.health = health;
    }

    private static final class Link {
        /** The number of workers that catch up from the peer. */
        int workers;
        /**
         * The sequence number of the last time that a worker chose this peer. Ties go to the least recently chosen
         * peer.
         */
        long lastChoice;
    }

    /** The candidates that have neither failed nor lacked a file recently, in their order. */
    public List<NodeId> well(List<NodeId> candidates, FileEntry entry) {
        return candidates.stream()
                .filter(peer -> health.isWellFor(peer, entry.path()) && !health.lacksFiles(peer))
                .toList();
    }

    /**
     * Chooses the candidate from which the fewest workers catch up, or null if none is healthy. A slow peer keeps its
     * worker longer, so faster peers send more files. Call {@link #giveBack} afterwards.
     */
    public synchronized @Nullable NodeId borrow(List<NodeId> candidates, FileEntry entry) {
        NodeId best = well(candidates, entry).stream()
                .min(Comparator.comparingInt((NodeId peer) -> links.of(peer).workers)
                        .thenComparingLong(peer -> links.of(peer).lastChoice))
                .orElse(null);
        if (best != null) {
            links.of(best).workers++;
            links.of(best).lastChoice = ++choices;
        }
        return best;
    }

    public synchronized void giveBack(NodeId peer) {
        links.of(peer).workers = Math.max(0, links.of(peer).workers - 1);
    }
}
