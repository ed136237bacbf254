package io.filereplication.snapshot;

import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.SnapshotPeers;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Scheduler;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Requests the offers of all members, and remembers the last response of each. Thread-safe. */
final class OfferRequests {
    /** Maximum number of parallel requests. */
    static final int MAX_PARALLEL = 8;

    private static final Logger LOG = LoggerFactory.getLogger(OfferRequests.class);

    private final SnapshotPeers peers;
    private final OfferFilter filter;
    private final Supplier<List<NodeId>> members;
    private final Scheduler scheduler;
    private final NodeLog log;
    private final Runnable onResponse;

    // Everything below is guarded by this.

    private @Nullable SnapshotId needed;
    /** Members whose request has not been sent yet. */
    private final Deque<NodeId> waiting = new ArrayDeque<>();
    /** Members that have not responded yet, including the waiting ones. */
    private final Set<NodeId> pending = new HashSet<>();

    private final Map<NodeId, List<SnapshotOffer>> offers = new TreeMap<>();
    private final Map<NodeId, String> responses = new TreeMap<>();
    /** Members that have responded, and of which no offer was rejected. */
    private final Set<NodeId> usable = new HashSet<>();

    private int workers;

    /** {@code onResponse} runs after each response or failure, on a worker. */
    OfferRequests(
            SnapshotPeers peers,
            OfferFilter filter,
            Supplier<List<NodeId>> members,
            Scheduler scheduler,
            NodeLog log,
            Runnable onResponse) {
        this.peers = peers;
        this.filter = filter;
        this.members = members;
        this.scheduler = scheduler;
        this.log = log;
        this.onResponse = onResponse;
    }

    /**
     * Sends a request to all members, except those that have not responded to the last one. Never blocks.
     *
     * @param lease this snapshot, and the log after it, stay on the members for 30 s; null: nothing
     */
    void send(@Nullable SnapshotId lease) {
        List<NodeId> all = members.get();
        int more;
        synchronized (this) {
            needed = lease;
            all.stream().filter(pending::add).forEach(waiting::add);
            more = Math.min(waiting.size(), MAX_PARALLEL - workers);
            workers += more;
        }
        for (int i = 0; i < more; i++) {
            scheduler.executeSoon(this::work);
        }
    }

    private void work() {
        for (NodeId member = next(); member != null; member = next()) {
            send(member);
            onResponse.run();
        }
    }

    private synchronized @Nullable NodeId next() {
        NodeId member = waiting.poll();
        workers -= member == null ? 1 : 0;
        return member;
    }

    private void send(NodeId member) {
        SnapshotId lease;
        synchronized (this) {
            lease = needed;
        }
        List<SnapshotOffer> offered = List.of();
        boolean isUsable = false;
        String response = "an unexpected failure";
        try {
            List<SnapshotOffer> all = peers.snapshots(member, lease);
            if (all.isEmpty()) {
                response = "has no snapshot";
                isUsable = true;
            } else {
                OfferFilter.Result selected = filter.select(member, all);
                offered = selected.accepted();
                isUsable = selected.rejection() == null;
                response = Objects.requireNonNullElse(
                        selected.rejection(), "has " + all.get(0).id());
            }
        } catch (FetchException e) {
            response = PeerFailure.describe(e);
            LOG.debug("{} did not say which snapshots it has", member, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            response = "this node is closing";
        } catch (RuntimeException e) {
            log.error(LOG, "a question to {} for snapshots failed unexpectedly", member, e);
        } finally {
            synchronized (this) {
                pending.remove(member);
                offers.put(member, offered);
                responses.put(member, response);
                if (isUsable) {
                    usable.add(member);
                } else {
                    usable.remove(member);
                }
            }
        }
    }

    /** Forgets all responses. */
    synchronized void clear() {
        offers.clear();
        responses.clear();
        usable.clear();
    }

    /** Returns true if no response is pending. */
    synchronized boolean areComplete() {
        return pending.isEmpty();
    }

    /** The offers of each member that has responded or failed. */
    synchronized Map<NodeId, List<SnapshotOffer>> offers() {
        return new TreeMap<>(offers);
    }

    /** The members whose checkpoint would probably be accepted, in the order of all members. */
    List<NodeId> usableMembers() {
        List<NodeId> all = members.get();
        synchronized (this) {
            return all.stream().filter(usable::contains).toList();
        }
    }

    /** The responses, for the log and the status. */
    @Override
    public synchronized String toString() {
        return responses.isEmpty() ? "there is no other member" : responses.toString();
    }
}
