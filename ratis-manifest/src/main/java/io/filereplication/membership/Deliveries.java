package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.log.Reasons;
import io.filereplication.status.DeliveryProbe;
import java.net.ConnectException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiFunction;
import java.util.stream.Collectors;
import org.apache.ratis.protocol.exceptions.RaftException;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * Finds the members that get this node's small messages but not its log entries, as after a wrong MTU. Raft does not
 * notice that, because heartbeats pass.
 *
 * <p>A member is blocked if entries have waited for it for ten seconds without any of these signs:
 *
 * <ul>
 *   <li>It confirms an entry.
 *   <li>It reports that bytes of an entry arrive, so the link is only slow.
 *   <li>It replies to a large probe, so the entries wait for something else, such as its disk.
 *   <li>It refuses the connection of that probe, so it has just gone down.
 * </ul>
 *
 * <p>The member stays blocked until a large probe passes, even if this node no longer leads. Time is counted in rounds,
 * like in {@link Reachability}. Thread-safe. Never blocks.
 */
public final class Deliveries {
    private static final int PROBE_ROUNDS = 3;
    private static final int BLOCKED_ROUNDS = 10;
    /** While files fill this node's link, TCP can starve a connection for many seconds. */
    private static final int BLOCKED_ROUNDS_OF_FULL_LINK = 30;
    /** Limits the share of the probes on a slow link, for example while the member fetches a snapshot. */
    private static final int PAUSE_ROUNDS = 10;
    /** A member that sends nothing for this long is down or cut off, which the status reports separately. */
    private static final int MAX_SILENT_ROUNDS = 20;

    private final ByteString arrivalsRequest;
    private final BiFunction<NodeId, ByteString, CompletableFuture<ByteString>> sender;
    /** Guarded by this object, like the fields of its values. */
    private final Map<NodeId, Delivery> deliveries = new HashMap<>();

    private static final class Delivery {
        final Set<ByteString> requestsInFlight = new HashSet<>();
        long confirmed = Long.MIN_VALUE;
        /** The member's latest count of arrived bytes. It falls when the member restarts or a stream ends. */
        long reportedBytes;
        /** The number of times that this count has grown. */
        long arrivals;
        /** Rounds since the last confirmation. */
        int waitingRounds;
        /** Rounds since the last sign of any kind. Negative during the pause after a probe. */
        int stalledRounds;

        int silentRounds;
        boolean isBlocked;
    }

    /** {@code sender} must not block, and its futures must complete. */
    public Deliveries(NodeId self, BiFunction<NodeId, ByteString, CompletableFuture<ByteString>> sender) {
        this.arrivalsRequest = DeliveryProbe.requestArrivals(self);
        this.sender = sender;
    }

    /**
     * Call this once a second.
     *
     * @param waiting the members for which entries wait, each with the last index that it has confirmed
     * @param heard the members that have just replied to a small message
     * @param unconnected the followers that reply only on Raft's open connections. TLS handshakes may be too large for
     *     their link, so that they can neither propose entries nor report that. Their confirmations prove nothing
     */
    public void update(Map<NodeId, Long> waiting, Set<NodeId> heard, Set<NodeId> unconnected, boolean isLinkFull) {
        List<Runnable> requests = new ArrayList<>();
        synchronized (this) {
            deliveries.values().removeIf(delivery -> delivery.silentRounds >= MAX_SILENT_ROUNDS);
            Set<NodeId> watched = new HashSet<>(blocked());
            if (!watched.isEmpty()) {
                // The fault may be in this node's own link, although the others have had only small entries so far.
                watched.addAll(heard);
            }
            watched.addAll(waiting.keySet());
            watched.addAll(unconnected);
            deliveries.keySet().retainAll(watched);
            watched.forEach(member -> deliveries.computeIfAbsent(member, first -> new Delivery()));
            deliveries.forEach((member, delivery) -> {
                if (!heard.contains(member)) {
                    delivery.silentRounds++;
                    return;
                }
                long confirmed = unconnected.contains(member)
                        ? delivery.confirmed
                        : waiting.getOrDefault(member, delivery.confirmed);
                countRound(delivery, confirmed, isLinkFull);
                if (delivery.waitingRounds > 0
                        && waiting.containsKey(member)
                        && delivery.requestsInFlight.add(arrivalsRequest)) {
                    requests.add(() -> requestArrivals(member, delivery));
                }
                if ((delivery.isBlocked || delivery.stalledRounds >= PROBE_ROUNDS)
                        && delivery.requestsInFlight.add(DeliveryProbe.LARGE)) {
                    requests.add(() -> probe(member, delivery));
                }
            });
        }
        requests.forEach(Runnable::run);
    }

    private static void countRound(Delivery delivery, long confirmed, boolean isLinkFull) {
        boolean hasAdvanced = confirmed > delivery.confirmed;
        delivery.confirmed = Math.max(confirmed, delivery.confirmed);
        delivery.silentRounds = 0;
        delivery.waitingRounds = hasAdvanced ? 0 : delivery.waitingRounds + 1;
        delivery.stalledRounds = hasAdvanced ? 0 : delivery.stalledRounds + 1;
        delivery.isBlocked |= delivery.stalledRounds >= (isLinkFull ? BLOCKED_ROUNDS_OF_FULL_LINK : BLOCKED_ROUNDS);
    }

    private void requestArrivals(NodeId member, Delivery delivery) {
        var unused = sender.apply(member, arrivalsRequest).whenComplete((reply, failure) -> {
            synchronized (this) {
                delivery.requestsInFlight.remove(arrivalsRequest);
                long bytes = failure == null ? DeliveryProbe.decodeArrivals(reply) : delivery.reportedBytes;
                if (bytes > delivery.reportedBytes) {
                    delivery.arrivals++;
                    delivery.stalledRounds = Math.min(0, delivery.stalledRounds);
                }
                delivery.reportedBytes = bytes;
            }
        });
    }

    private void probe(NodeId member, Delivery delivery) {
        var unused = sender.apply(member, DeliveryProbe.LARGE).whenComplete((reply, failure) -> {
            synchronized (this) {
                delivery.requestsInFlight.remove(DeliveryProbe.LARGE);
                // An error from the member's Ratis also shows that the probe has arrived.
                if (failure == null || Reasons.unwrap(failure) instanceof RaftException) {
                    delivery.stalledRounds = -PAUSE_ROUNDS;
                    delivery.isBlocked = false;
                } else if (Reasons.root(failure) instanceof ConnectException) {
                    // A member that is down still counts as heard for an election timeout.
                    delivery.stalledRounds = 0;
                }
            }
        });
    }

    /** Returns a number that grows while {@code member} receives the bytes of entries that it has not confirmed. */
    public synchronized long arrivals(NodeId member) {
        Delivery delivery = deliveries.get(member);
        return delivery == null ? 0 : delivery.arrivals;
    }

    /** The members that get no entries from this node. */
    public synchronized Set<NodeId> blocked() {
        return deliveries.entrySet().stream()
                .filter(each -> each.getValue().isBlocked)
                .map(Map.Entry::getKey)
                .collect(Collectors.toSet());
    }
}
