package io.filereplication.snapshot;

import io.filereplication.NodeId;
import io.filereplication.SnapshotOffer;
import io.filereplication.fetch.FetchException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Requests the offers of all members, on workers, and collects the responses. Only the download's owner calls it,
 * except {@link #offers}.
 */
final class OfferRequests {
    /** Maximum number of parallel requests. */
    static final int MAX_PARALLEL = 8;

    private static final Logger LOG = LoggerFactory.getLogger(OfferRequests.class);

    private final SnapshotDownload.Parts parts;
    private final OfferFilter filter;
    private final Supplier<List<NodeId>> members;
    private final Executor owner;
    private final Runnable onResponse;

    /** Members that have not responded yet, including the unsent ones. */
    private final Set<NodeId> pending = new HashSet<>();

    private final Deque<NodeId> unsent = new ArrayDeque<>();
    private @Nullable Lease lease;
    private volatile Offers offers = Offers.NONE;

    /** {@code onResponse} runs on the owner after each response or failure. */
    OfferRequests(
            SnapshotDownload.Parts parts,
            OfferFilter filter,
            Supplier<List<NodeId>> members,
            Executor owner,
            Runnable onResponse) {
        this.parts = parts;
        this.filter = filter;
        this.members = members;
        this.owner = owner;
        this.onResponse = onResponse;
    }

    /**
     * Sends a request with this lease, or with none, to all members except those that have not responded to the last
     * one.
     */
    void send(@Nullable Lease next) {
        lease = next;
        members.get().stream().filter(pending::add).forEach(unsent::add);
        sendMore();
    }

    private void sendMore() {
        while (!unsent.isEmpty() && pending.size() - unsent.size() < MAX_PARALLEL) {
            NodeId member = unsent.remove();
            Lease sent = lease;
            parts.scheduler().executeSoon(() -> {
                Offers.Response response = request(member, sent);
                owner.execute(() -> responded(member, response));
            });
        }
    }

    private void responded(NodeId member, Offers.Response response) {
        pending.remove(member);
        offers = offers.with(member, response);
        sendMore();
        onResponse.run();
    }

    /** Forgets all responses. */
    void clear() {
        offers = Offers.NONE;
    }

    /** Returns true if no response is pending. */
    boolean areComplete() {
        return pending.isEmpty();
    }

    /** The last response of each member. Any thread may call this. */
    Offers offers() {
        return offers;
    }

    /** The members whose checkpoint would probably be accepted, in the order of all members. */
    List<NodeId> usableMembers() {
        return members.get().stream().filter(offers::isUsable).toList();
    }

    /** Runs on a worker. */
    private Offers.Response request(NodeId member, @Nullable Lease sent) {
        try {
            List<SnapshotOffer> all = parts.peers().snapshots(member, sent == null ? null : sent.id());
            if (all.isEmpty()) {
                return new Offers.Response(all, true, "has no snapshot");
            }
            OfferFilter.Result selected = filter.select(member, all);
            return new Offers.Response(
                    selected.accepted(),
                    selected.rejection() == null,
                    Objects.requireNonNullElse(
                            selected.rejection(), "has " + all.get(0).id()));
        } catch (FetchException e) {
            LOG.debug("{} did not say which snapshots it has", member, e);
            return Offers.Response.failed(Offers.describe(e));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Offers.Response.failed("this node is closing");
        } catch (RuntimeException | Error e) {
            parts.log().error(LOG, "a request to {} for snapshots failed unexpectedly", member, e);
            return Offers.Response.failed("an unexpected failure");
        }
    }
}
