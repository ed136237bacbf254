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

/** Asks the members which snapshots they have, and remembers the last answer of each. Thread-safe. */
final class Questions {
    /** Number of members that are asked at a time. */
    static final int AT_ONCE = 8;

    private static final Logger LOG = LoggerFactory.getLogger(Questions.class);

    private final SnapshotPeers peers;
    private final OfferFilter filter;
    private final Supplier<List<NodeId>> members;
    private final Scheduler scheduler;
    private final NodeLog log;
    private final Runnable onAnswer;

    // Everything below is guarded by this.

    private @Nullable SnapshotId needed;
    /** Members that wait for their question. */
    private final Deque<NodeId> waiting = new ArrayDeque<>();
    /** Members that have not answered yet, with those that wait. */
    private final Set<NodeId> asked = new HashSet<>();

    private final Map<NodeId, List<SnapshotOffer>> offers = new TreeMap<>();
    private final Map<NodeId, String> answers = new TreeMap<>();
    private int workers;

    /** {@code onAnswer} runs after each answer or failure, on a worker. */
    Questions(
            SnapshotPeers peers,
            OfferFilter filter,
            Supplier<List<NodeId>> members,
            Scheduler scheduler,
            NodeLog log,
            Runnable onAnswer) {
        this.peers = peers;
        this.filter = filter;
        this.members = members;
        this.scheduler = scheduler;
        this.log = log;
        this.onAnswer = onAnswer;
    }

    /**
     * Asks all members, except those that have not answered the last question yet. Never blocks.
     *
     * @param lease this snapshot, and the log after it, stay on the members for 30 s; null: nothing
     */
    void ask(@Nullable SnapshotId lease) {
        List<NodeId> all = members.get();
        int more;
        synchronized (this) {
            needed = lease;
            all.stream().filter(asked::add).forEach(waiting::add);
            more = Math.min(waiting.size(), AT_ONCE - workers);
            workers += more;
        }
        for (int i = 0; i < more; i++) {
            scheduler.executeSoon(this::work);
        }
    }

    private void work() {
        for (NodeId member = next(); member != null; member = next()) {
            ask(member);
            onAnswer.run();
        }
    }

    private synchronized @Nullable NodeId next() {
        NodeId member = waiting.poll();
        workers -= member == null ? 1 : 0;
        return member;
    }

    private void ask(NodeId member) {
        SnapshotId lease;
        synchronized (this) {
            lease = needed;
        }
        List<SnapshotOffer> offered = List.of();
        String answer = "an unexpected failure";
        try {
            List<SnapshotOffer> all = peers.snapshots(member, lease);
            if (all.isEmpty()) {
                answer = "has no snapshot";
            } else {
                OfferFilter.Result selected = filter.select(member, all);
                offered = selected.accepted();
                answer = Objects.requireNonNullElse(
                        selected.rejection(), "has " + all.get(0).id());
            }
        } catch (FetchException e) {
            answer = e.kind().documentedName().replace('_', ' ');
            LOG.debug("{} did not say which snapshots it has", member, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            answer = "this node is closing";
        } catch (RuntimeException e) {
            log.error(LOG, "a question to {} for snapshots failed unexpectedly", member, e);
        } finally {
            synchronized (this) {
                asked.remove(member);
                offers.put(member, offered);
                answers.put(member, answer);
            }
        }
    }

    /** Forgets all answers. */
    synchronized void clear() {
        offers.clear();
        answers.clear();
    }

    /** Returns true if no member must answer any more. */
    synchronized boolean areAnswered() {
        return asked.isEmpty();
    }

    /** The offers of each member that has answered or failed. */
    synchronized Map<NodeId, List<SnapshotOffer>> offers() {
        return new TreeMap<>(offers);
    }

    /** The answers, for people. */
    @Override
    public synchronized String toString() {
        return answers.isEmpty() ? "there is no other member" : answers.toString();
    }
}
