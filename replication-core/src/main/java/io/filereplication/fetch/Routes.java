package io.filereplication.fetch;

import io.filereplication.FileEntry;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.time.Ticker;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The {@link RoutePlanner} with all strategies. */
public final class Routes implements RoutePlanner {
    private final PeerHealth health;
    private final Ticker ticker;
    private final Chain chain;
    private final Races races;
    private final HoldRouter holds;
    private long choices;

    /** Creates the planner of the node {@code self}. */
    public Routes(NodeId self, Membership membership, PeerHealth health, PeerProbe probes, Ticker ticker) {
        this.health = health;
        this.ticker = ticker;
        this.chain = new Chain(self, membership, health, ticker);
        this.races = new Races(chain, health, probes, ticker);
        this.holds = new HoldRouter(chain, health, probes, ticker, () -> HoldRouter.timeHash(ticker));
    }

    public Chain chain() {
        return chain;
    }

    @Override
    public List<Route> plan(List<Wanted> files) {
        if (files.stream().allMatch(file -> file.purpose() == Purpose.HOLD_AT_ONCE)) {
            Route shared = holds.route(files.stream().map(Wanted::entry).toList());
            return shared == null ? RESOLVER_ONLY.plan(files) : Collections.nCopies(files.size(), shared);
        }
        files.forEach(chain::countTowardsBatch);
        NodeId leastBusy = files.get(0).purpose() == Purpose.CATCH_UP ? borrowLeastBusy(files.get(0)) : null;
        List<Route> routes = new ArrayList<>();
        for (Wanted file : files) {
            if (file.purpose() == Purpose.CATCH_UP) {
                routes.add(catchUp(file, leastBusy, routes.isEmpty()));
            } else if (chain.isRelayed(file.entry(), file.queuedNanos())) {
                routes.add(new Relaying(chain, races, ticker, file));
            } else {
                routes.add(file::candidates);
            }
        }
        return routes;
    }

    @Override
    public boolean arrivesQuickly(FileEntry first, long bytes) {
        return holds.arrivesQuickly(first, bytes);
    }

    private Route catchUp(Wanted file, @Nullable NodeId leastBusy, boolean isFirstOfJob) {
        return new Route() {
            @Override
            public List<NodeId> peers() {
                return file.candidates().stream()
                        .sorted(Comparator.comparing(peer -> !peer.equals(leastBusy)))
                        .toList();
            }

            @Override
            public List<NodeId> stripePeers() {
                return likelyHolders(file);
            }

            @Override
            public void release() {
                if (isFirstOfJob && leastBusy != null) {
                    giveBack(leastBusy);
                }
            }
        };
    }

    private List<NodeId> likelyHolders(Wanted file) {
        return file.candidates().stream()
                .filter(peer -> health.isWellFor(peer, file.entry().path()) && !health.lacksFiles(peer))
                .toList();
    }

    /** Returns null if no peer is healthy. A slow peer keeps its worker longer, so faster peers send more files. */
    private synchronized @Nullable NodeId borrowLeastBusy(Wanted file) {
        NodeId best = likelyHolders(file).stream()
                .min(Comparator.comparingInt((NodeId peer) -> health.of(peer).workers)
                        .thenComparingLong(peer -> health.of(peer).lastChoice))
                .orElse(null);
        if (best != null) {
            health.of(best).workers++;
            health.of(best).lastChoice = ++choices;
        }
        return best;
    }

    private synchronized void giveBack(NodeId peer) {
        health.of(peer).workers = Math.max(0, health.of(peer).workers - 1);
    }
}
