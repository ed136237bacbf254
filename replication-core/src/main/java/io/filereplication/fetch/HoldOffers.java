package io.filereplication.fetch;

import io.filereplication.FileToHold;
import io.filereplication.NodeId;
import io.filereplication.PeerResolver;
import io.filereplication.time.Scheduler;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends the hold requests whose result nobody waits for. One worker sends all of them, so members that hang delay no
 * quorum. Thread-safe.
 */
final class HoldOffers {
    private static final Logger LOG = LoggerFactory.getLogger(HoldOffers.class);
    private static final int MAX_OFFERS = 1_024;

    private final NodeId self;
    private final WriteQuorum.Peers peers;
    private final PeerResolver order;
    private final PeerHealth health;
    private final Scheduler scheduler;
    /** The head is the offer that is being sent. */
    private final Deque<Offer> offers = new ArrayDeque<>();

    private record Offer(FileToHold file, BooleanSupplier isOver) {}

    HoldOffers(NodeId self, WriteQuorum.Peers peers, PeerResolver order, PeerHealth health, Scheduler scheduler) {
        this.self = self;
        this.peers = peers;
        this.order = order;
        this.health = health;
        this.scheduler = scheduler;
    }

    /** See {@link WriteQuorum#offer}. */
    synchronized void add(FileToHold file, BooleanSupplier isOver) {
        if (offers.size() < MAX_OFFERS) {
            offers.add(new Offer(file, isOver));
            if (offers.size() == 1) {
                scheduler.executeSoon(this::sendOffer);
            }
        }
    }

    private void sendOffer() {
        Offer offer;
        synchronized (this) {
            offer = offers.element();
        }
        try {
            for (NodeId member : order.candidates(self, offer.file().path())) {
                try {
                    if (!offer.isOver().getAsBoolean()
                            && health.condition(member) != PeerHealth.Condition.UNREACHABLE) {
                        var _ = peers.hold(member, List.of(offer.file()));
                    }
                } catch (FetchException e) {
                    LOG.debug(
                            "{} did not get the offer of {}",
                            member,
                            offer.file().path(),
                            e);
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            synchronized (this) {
                offers.remove();
                if (!offers.isEmpty()) {
                    scheduler.executeSoon(this::sendOffer);
                }
            }
        }
    }
}
