package io.filereplication.membership;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.Leadership.Hold;
import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.log.Reasons;
import io.filereplication.status.NodeStatus;
import io.filereplication.status.ReachReport;
import io.filereplication.status.Refusals;
import io.filereplication.time.Deadline;
import io.filereplication.time.Ticker;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/**
 * Makes this node the leader for a migration; see {@link io.filereplication.Leadership#take}. It sends Ratis's own
 * request, which a leader of every release understands.
 *
 * <p>The node's status shows the migration from before the transfer. Two nodes would otherwise take the leadership from
 * each other, and neither would finish. Thread-safe.
 */
public final class Takeover {
    /** For the leader's status, the log, the files, and another node's transfer, each. */
    private static final Duration STEP_TIMEOUT = Duration.ofSeconds(2);

    private static final long POLL_MILLIS = 20;
    /** Bounds of the backoff between two transfers, which is needed because each one blocks writes. */
    private static final long MIN_PAUSE_SECONDS = 4;

    private static final long MAX_PAUSE_SECONDS = 64;

    /** This node's Raft server. */
    public interface Raft {
        /** See {@link Succession.Raft#hasHighestPriority}. */
        boolean hasHighestPriority(NodeId voter);

        /** Completes when this node has applied everything that was committed before this call. */
        CompletableFuture<?> awaitCurrent();

        /** Requests that {@code leader} hands over to this node. Blocks for a few seconds at most. */
        void transferFrom(NodeId leader) throws IOException;
    }

    private record Pause(long seconds, Deadline end) {}

    private final GroupKind kind;
    private final Raft raft;
    private final Supplier<NodeStatus> status;
    private final Reachability reachability;
    private final Succession succession;
    private final Refusals refusals;
    private final Ticker clock;
    private volatile Pause pause;

    public Takeover(
            GroupKind kind,
            Raft raft,
            Supplier<NodeStatus> status,
            Reachability reachability,
            Succession succession,
            Refusals refusals,
            Ticker clock) {
        this.kind = kind;
        this.raft = raft;
        this.status = status;
        this.reachability = reachability;
        this.succession = succession;
        this.refusals = refusals;
        this.clock = clock;
        pause = pauseOf(0);
    }

    public Hold take() throws ChangeRefusedException, InterruptedException {
        Hold hold = succession.hold();
        try {
            NodeStatus own = status.get();
            if (own.role() != NodeStatus.Role.LEADER) {
                requireEligible(own);
                awaitFiles();
                transferFrom(idleLeader());
            } else if (!reachability.others().isEmpty()) {
                // A follower may just have found this leader idle. Its transfer would waste a migration that has begun.
                Thread.sleep(STEP_TIMEOUT);
            }
            return hold;
        } catch (Throwable e) {
            hold.close();
            throw e;
        }
    }

    private void requireEligible(NodeStatus own) throws ChangeRefusedException {
        NodeId self = own.id();
        if (!kind.isFileGroup()) {
            throw never("The application's own group chooses its leader, and " + self
                    + " does not lead: migrate on the leader, or keep the files in a file group");
        }
        if (own.role() == NodeStatus.Role.LISTENER) {
            throw never(self + " is a listener, which cannot lead: migrate on a voter first");
        }
        if (own.members().stream().noneMatch(member -> member.id().equals(self))) {
            throw notYet(self + " is not a member of the group yet");
        }
        if (!raft.hasHighestPriority(self)) {
            throw never(self + " has a lower priority than another voter, so it cannot lead:"
                    + " migrate on a voter with the highest priority first");
        }
        if (own.process().diskBytes() == 0) {
            throw notYet(self + " has not measured its disk yet");
        }
        var disks = new VoterDisks(Map.of(self, own));
        if (own.problemDetails().stream().anyMatch(problem -> problem.code() == Problem.Code.PULLING_PAUSED)) {
            throw notYet(self + " does not catch up, because its pulling is paused");
        }
        if (!disks.canStore(self, 1) || disks.lacksSpaceForMissingFile(self) || refusals.cannotStore()) {
            throw never("The disk of " + self + " is full or accepts no files, so this node cannot lead:"
                    + " free some space and check its status, or migrate on another voter first");
        }
        if (!reachability.quiet().refresh()) {
            throw notYet("The group was idle, so " + self + " first tests its connections");
        }
        ReachReport links = reachability.report();
        if (!own.fullyCaughtUp() || !links.mayLead()) {
            throw notYet(self + " has not caught up");
        }
        if (2 * (links.links() + 1) <= reachability.others().size() + 1) {
            throw notYet(self + " is not connected to a quorum on both ports");
        }
    }

    /** Writes stop from the transfer until this node has the last checkpoint, so little may be missing. */
    private void awaitFiles() throws ChangeRefusedException, InterruptedException {
        try {
            raft.awaitCurrent().get(STEP_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            throw notYet("This node cannot confirm that its log is current: " + Reasons.of(e));
        }
        NodeStatus current = status.get();
        var deadline = new Deadline(clock, STEP_TIMEOUT);
        while (!status.get().hasEveryFileUpTo(current.appliedIndex())) {
            if (deadline.isOver()) {
                throw notYet(current.id() + " has not caught up");
            }
            Thread.sleep(POLL_MILLIS);
        }
    }

    private NodeId idleLeader() throws ChangeRefusedException {
        NodeStatus leader = reachability.requestDisks(STEP_TIMEOUT).join().statuses().values().stream()
                .filter(voter -> voter.role() == NodeStatus.Role.LEADER)
                .findAny()
                .orElseThrow(() -> notYet("No leader has replied"));
        if (leader.statistics().containsKey(Succession.MIGRATING)) {
            throw notYet("The leader " + leader.id() + " is running a migration");
        }
        return leader.id();
    }

    private void transferFrom(NodeId leader) throws ChangeRefusedException {
        if (!pause.end().isOver()) {
            throw notYet("The last transfer of the leadership has failed or did not last");
        }
        try {
            raft.transferFrom(leader);
            pause = pauseOf(MIN_PAUSE_SECONDS);
        } catch (IOException e) {
            pause = pauseOf(Math.clamp(2 * pause.seconds(), MIN_PAUSE_SECONDS, MAX_PAUSE_SECONDS));
            throw notYet(leader + " has not transferred the leadership: " + Reasons.of(e));
        }
    }

    private Pause pauseOf(long seconds) {
        return new Pause(seconds, new Deadline(clock, Duration.ofSeconds(seconds)));
    }

    private static ChangeRefusedException never(String reason) {
        return new ChangeRefusedException(Reason.INVALID, reason, Map.of());
    }

    private static ChangeRefusedException notYet(String reason) {
        return new ChangeRefusedException(Reason.NOT_SENT, reason, Map.of());
    }
}
