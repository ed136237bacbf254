package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.fetch.Chain;
import io.filereplication.fetch.Races;
import io.filereplication.fetch.Routes;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Tracks which relay an attempt fetches from. Carries out the decisions of {@link Chain} and {@link Races}: waits for a
 * relay to begin, and probes other members on a second worker while the attempt fetches. The attempts of a batch share
 * one {@link Review}.
 *
 * <p>Used by the thread of the attempt.
 */
final class Relaying {
    private final Routes routes;
    private final Scheduler scheduler;
    private final Owner owner;
    private final FileEntry entry;
    private final List<NodeId> candidates;

    private List<NodeId> relays = List.of();
    private Set<NodeId> passedOver = Set.of();
    /**
     * The time at which a relay first reported the file as missing, or null. The wait for a relay counts from here,
     * because the other files of the same fetch may take long.
     */
    private @Nullable Long firstMissingNanos;

    private Races.@Nullable Leg leg;
    private int legs;

    /** {@code candidates} are the peers to try after the relays. */
    Relaying(Routes routes, Scheduler scheduler, Owner owner, FileEntry entry, List<NodeId> candidates) {
        this.routes = routes;
        this.scheduler = scheduler;
        this.owner = owner;
        this.entry = entry;
        this.candidates = candidates;
    }

    /** The peers to try now, in order. */
    List<NodeId> peers() {
        relays = routes.chain().relays(entry).stream()
                .filter(relay -> !passedOver.contains(relay))
                .toList();
        return Stream.concat(relays.stream(), candidates.stream()).distinct().toList();
    }

    /** Leaves {@code behind} out of the chain of this attempt, and returns the new {@link #peers}. */
    List<NodeId> passOver(Set<NodeId> behind) {
        passedOver = behind;
        return peers();
    }

    /** Returns true if {@code peer} is one of the relays of the last {@link #peers}. */
    boolean isRelay(NodeId peer) {
        return relays.contains(peer);
    }

    /**
     * Called when {@code peer} lacks the file. Returns true if the peer is a relay whose time to start receiving the
     * file has not run out.
     */
    boolean awaitsBegin(NodeId peer) {
        if (!isRelay(peer) || routes.chain().feeds(peer, entry.originNodeId())) {
            return false;
        }
        if (firstMissingNanos == null) {
            firstMissingNanos = scheduler.nanoTime();
        }
        if (scheduler.nanoTime() - firstMissingNanos
                >= routes.chain().grace(peer, firstMissingNanos).toNanos()) {
            if (peer.equals(relays.get(0))) {
                routes.chain().didNotBegin(peer);
            }
            return false;
        }
        return true;
    }

    /**
     * Starts the periodic checks for a faster peer than {@code source}. {@code last} is the last file of the fetch.
     * Close the result when the fetch has ended.
     */
    Review review(NodeId source, long position, FileEntry last) {
        return new Review(routes.races().begin(entry, last, source, position, legs));
    }

    /**
     * Makes {@link #hasBetterSource} report the result of {@code review}, which all files of one fetch share. Returns
     * the object to which the caller reports the received bytes.
     */
    Races.Leg join(Review review) {
        leg = review.leg;
        return review.leg;
    }

    /** Returns true if a review has found a better source than that of the latest fetch. */
    boolean hasBetterSource() {
        return leg != null && leg.hasBetterSource();
    }

    /** Chooses the peers again, after a review has found a better source. */
    List<NodeId> reroute() {
        legs++;
        return peers();
    }

    /** Checks periodically during one fetch if another member would be a better source. */
    final class Review implements AutoCloseable {
        private final Races.Leg leg;
        private volatile Scheduler.Cancellable timer;

        private Review(Races.Leg leg) {
            this.leg = leg;
            this.timer = after(leg.untilFirstReview());
        }

        private Scheduler.Cancellable after(Duration delay) {
            return scheduler.executeAfter(delay, () -> owner.workHere(this::run));
        }

        private void run() throws InterruptedException {
            Races.Probe probe = leg.review();
            while (probe != null) {
                boolean wasSent = false;
                try {
                    wasSent = routes.probes()
                            .sends(probe.peer(), probe.entry(), probe.offset(), probe.length(), leg::isProbeDecided);
                } finally {
                    probe = leg.probed(probe, wasSent);
                }
            }
            if (!leg.isOver()) {
                timer = after(Races.REVIEW_INTERVAL);
            }
        }

        @Override
        public void close() {
            leg.end();
            timer.cancel();
        }
    }
}
