package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.time.Ticker;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The route of a file along its {@link Chain}. Waits for a relay to begin, and lets the {@link Races} review it. */
final class Relaying implements Route.Relayed {
    private final Chain chain;
    private final Races races;
    private final Ticker ticker;
    private final FileEntry entry;
    private final List<NodeId> candidates;

    private List<NodeId> relays = List.of();
    private Set<NodeId> passedOver = Set.of();
    /**
     * The time at which a relay first reported the file as missing, or null. The wait for a relay counts from here,
     * because the other files of the same fetch may take long.
     */
    private @Nullable Long firstMissingNanos;

    private int legs;

    Relaying(Chain chain, Races races, Ticker ticker, RoutePlanner.Wanted file) {
        this.chain = chain;
        this.races = races;
        this.ticker = ticker;
        this.entry = file.entry();
        this.candidates = file.candidates();
    }

    @Override
    public List<NodeId> peers() {
        relays = chain.relays(entry).stream()
                .filter(relay -> !passedOver.contains(relay))
                .toList();
        return Stream.concat(relays.stream(), candidates.stream()).distinct().toList();
    }

    @Override
    public void passOver(Set<NodeId> behind) {
        passedOver = behind;
    }

    @Override
    public boolean feeds(NodeId peer) {
        return chain.feeds(peer, entry.originNodeId());
    }

    @Override
    public boolean isRelay(NodeId peer) {
        return relays.contains(peer);
    }

    @Override
    public boolean awaitsBegin(NodeId peer) {
        if (!isRelay(peer) || feeds(peer)) {
            return false;
        }
        if (firstMissingNanos == null) {
            firstMissingNanos = ticker.nanoTime();
        }
        if (ticker.nanoTime() - firstMissingNanos
                >= chain.grace(peer, firstMissingNanos).toNanos()) {
            if (peer.equals(relays.get(0))) {
                chain.didNotBegin(peer);
            }
            return false;
        }
        return true;
    }

    @Override
    public Watch watch(NodeId source, long position, FileEntry last, Workers workers) {
        return races.begin(entry, last, source, position, legs, workers);
    }

    @Override
    public void reroute() {
        legs++;
    }
}
