package io.filereplication.fetch;

import io.filereplication.FilePath;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.PeerResolver;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Orders the peers for a fetch: the origin first, then the other members in an order that differs by path and node, so
 * that the load spreads over them. Peers that are busy, unreachable or have a bad copy come last, even the origin.
 * Omits this node, non-members, and peers that recently failed authentication.
 */
public final class OriginFirstResolver implements PeerResolver {
    private static final Comparator<Candidate> BEST_FIRST = Comparator.comparing(Candidate::badCopy)
            .thenComparing(Candidate::condition)
            .thenComparing(candidate -> !candidate.isOrigin())
            .thenComparingInt(Candidate::spread)
            .thenComparing(Candidate::peer);

    private final NodeId self;
    private final Membership membership;
    private final PeerHealth health;

    /** Creates the resolver of the node {@code self}. */
    public OriginFirstResolver(NodeId self, Membership membership, PeerHealth health) {
        this.self = self;
        this.membership = membership;
        this.health = health;
    }

    @Override
    public List<NodeId> candidates(NodeId origin, FilePath path) {
        return membership.members().stream()
                .filter(peer -> !peer.equals(self))
                .map(peer -> rank(peer, origin, path))
                .filter(candidate -> candidate.condition() != PeerHealth.Condition.RESTING)
                .sorted(BEST_FIRST)
                .map(Candidate::peer)
                .collect(Collectors.toCollection(ArrayList::new));
    }

    private Candidate rank(NodeId peer, NodeId origin, FilePath path) {
        return new Candidate(
                peer, peer.equals(origin), health.hasBadCopy(peer, path), health.condition(peer), spread(peer, path));
    }

    /**
     * A pseudo-random rank (rendezvous hashing). The lowest rank is tried first. The bits are mixed so that similar
     * names get different ranks.
     */
    private int spread(NodeId peer, FilePath path) {
        int mixed = (path.hashCode() * 31 + self.hashCode()) * 31 + peer.hashCode();
        mixed = (mixed ^ (mixed >>> 16)) * 0x85ebca6b;
        mixed = (mixed ^ (mixed >>> 13)) * 0xc2b2ae35;
        return mixed ^ (mixed >>> 16);
    }

    private record Candidate(
            NodeId peer, boolean isOrigin, boolean badCopy, PeerHealth.Condition condition, int spread) {}
}
