package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.PrefixDigests;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalDouble;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The policies that choose the members from which this node gets a file, so that the links of all members work.
 *
 * @param chain passes a new file from member to member
 * @param races finds the slow relays of the chain
 * @param leastBusy chooses where a worker catches up. A large file then comes from all members at once, in {@link Stripes}
 * @param probes performs the probes of the races
 */
public record Routes(Chain chain, Races races, LeastBusy leastBusy, PeerProbe probes) {
    /** Creates the routes of the node {@code self}. */
    public static Routes of(NodeId self, Membership membership, PeerHealth health, PeerProbe probes, Ticker ticker) {
        Chain chain = new Chain(self, membership, health, ticker);
        return new Routes(chain, new Races(chain, membership, ticker), new LeastBusy(membership, health), probes);
    }
}
