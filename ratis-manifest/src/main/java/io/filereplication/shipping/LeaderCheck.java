package io.filereplication.shipping;

import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.ids.RaftIds;
import io.filereplication.snapshot.Histories;
import io.filereplication.snapshot.OfferFilter;
import io.filereplication.time.Deadline;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Accepts only snapshots that can be a prefix of the leader's log: they belong to the leader's history, and end at or
 * before the leader's term and commit index. The leader counts an installed snapshot as a copy of its own entries, and
 * cannot check it.
 *
 * <p>An offer has the history of the member that makes it, because a member offers only snapshots of its own history. A
 * follower with a history has the leader's, because it rejects all other leaders. A follower without one requests the
 * history from each new leader. The offer has no field for the history, because older builds could neither read nor
 * send one.
 *
 * <p>Thread-safe.
 */
public final class LeaderCheck implements OfferFilter {
    /**
     * A snapshot may be newer than the last heartbeat. The leader sends several heartbeats in this time to a follower
     * that waits.
     */
    private static final Duration HEARTBEAT_TIMEOUT = Duration.ofSeconds(2);

    private final Histories histories;
    private final Scheduler scheduler;

    /** The sender of the heartbeats with the highest term. Guarded by this, like the next field. */
    private @Nullable Leader leader;
    /** The last request for the history of {@link #leader}. */
    private @Nullable CompletableFuture<Optional<String>> leaderHistory;

    private volatile boolean isLeaderSilent;
    private volatile CompletableFuture<Void> nextHeartbeat = new CompletableFuture<>();

    private record Leader(NodeId id, long term, long commitIndex) {
        boolean is(NodeId other, long otherTerm) {
            return term == otherTerm && id.equals(other);
        }

        boolean covers(SnapshotId snapshot) {
            return snapshot.term() <= term && snapshot.index() <= commitIndex;
        }
    }

    public LeaderCheck(Histories histories, Scheduler scheduler) {
        this.histories = histories;
        this.scheduler = scheduler;
    }

    /** Records the leader's commit index. Ratis ignores it in the heartbeats to a follower that needs a snapshot. */
    synchronized void onHeartbeat(AppendEntriesRequestProto heartbeat) {
        long term = heartbeat.getLeaderTerm();
        if (leader != null && term < leader.term()) {
            return;
        }
        ByteString sender = heartbeat.getServerRequest().getRequestorId();
        NodeId id = RaftIds.nodeId(sender);
        long commitIndex = -1;
        if (leader != null && leader.is(id, term)) {
            commitIndex = leader.commitIndex();
        } else {
            leaderHistory = null;
        }
        // The field leaderCommit is limited to the entries that the follower has.
        for (CommitInfoProto info : heartbeat.getCommitInfosList()) {
            if (info.getServer().getId().equals(sender)) {
                commitIndex = Math.max(commitIndex, info.getCommitIndex());
            }
        }
        leader = new Leader(id, term, commitIndex);
        CompletableFuture<Void> awaited = nextHeartbeat;
        nextHeartbeat = new CompletableFuture<>();
        awaited.complete(null);
    }

    private synchronized @Nullable Leader leader() {
        return leader;
    }

    /** Returns true if the last heartbeats came from this leader. */
    boolean knows(NodeId id, long term) {
        Leader current = leader();
        return current != null && current.is(id, term);
    }

    /** Returns true if the snapshot ends at or before the leader's term and commit index. */
    boolean covers(SnapshotId snapshot) {
        Leader current = leader();
        return current != null && current.covers(snapshot);
    }

    /** The history of this member's state machine. */
    String ownHistory() {
        return histories.own();
    }

    /**
     * The history that a snapshot must have; null until the leader has named it. Repeats a failed request. Never
     * blocks.
     */
    @Nullable
    String requiredHistory() {
        String own = histories.own();
        if (!own.isEmpty()) {
            return own;
        }
        Leader current;
        CompletableFuture<Optional<String>> response;
        synchronized (this) {
            current = leader;
            response = leaderHistory;
        }
        if (current == null) {
            return null;
        }
        if (response == null || response.isCompletedExceptionally()) {
            isLeaderSilent = response != null;
            response = histories.of(current.id());
            synchronized (this) {
                if (!knows(current.id(), current.term())) {
                    return null;
                }
                leaderHistory = response;
            }
        }
        return response.isDone() && !response.isCompletedExceptionally()
                ? response.join().orElse("")
                : null;
    }

    /** Returns true if a request for the leader's history had to be repeated. */
    boolean isLeaderSilent() {
        return isLeaderSilent;
    }

    @Override
    public Result select(NodeId member, List<SnapshotOffer> offers) throws InterruptedException {
        Leader current = leader();
        String required = requiredHistory();
        if (current == null || required == null) {
            return Result.reject("has a snapshot, but the leader has not named its history");
        }
        if (!member.equals(current.id())) {
            try {
                if (!histories.of(member).get().orElse(required).equals(required)) {
                    return Result.reject("belongs to another history");
                }
            } catch (ExecutionException e) {
                return Result.reject("does not name its history");
            }
        }
        SnapshotId newest = offers.get(0).id();
        Deadline deadline = new Deadline(scheduler, HEARTBEAT_TIMEOUT);
        for (var heartbeat = nextHeartbeat; !covers(newest) && !deadline.isOver(); heartbeat = nextHeartbeat) {
            scheduler.await(heartbeat, deadline.left());
        }
        if (!required.equals(requiredHistory())) {
            return Result.reject("has a snapshot, but the leader has changed");
        }
        List<SnapshotOffer> covered =
                offers.stream().filter(offer -> covers(offer.id())).toList();
        return covered.size() == offers.size()
                ? Result.accept(offers)
                : new Result(covered, "has " + newest + ", which is beyond the leader's term or commit index");
    }
}
