package io.filereplication.fetch;

import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.time.Ticker;

/**
 * The policies that choose the members from which this node gets a file, so that the load is spread over the network
 * links of all members.
 *
 * @param chain passes a new file from member to member
 * @param races finds the slow relays of the chain
 * @param holds decides whether the small files of a put use the chain
 * @param leastBusy chooses where a worker catches up. A large file then comes from all members at once, in
 *     {@link Stripes}
 * @param probes performs the probes of the races
 */
public record Routes(Chain chain, Races races, HoldRouter holds, LeastBusy leastBusy, PeerProbe probes) {
    /** Creates the routes of the node {@code self}. */
    public static Routes of(NodeId self, Membership membership, PeerHealth health, PeerProbe probes, Ticker ticker) {
        Chain chain = new Chain(self, membership, health, ticker);
        return new Routes(
                chain,
                new Races(chain, membership, ticker),
                new HoldRouter(chain, membership, ticker),
                new LeastBusy(membership, health),
                probes);
    }
}
