package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.log.Reasons;
import io.filereplication.membership.Reachability.Backlog;
import io.filereplication.membership.Reachability.Heartbeat;
import io.filereplication.membership.Reachability.Sample;
import io.filereplication.status.ReachReport;
import java.net.ConnectException;
import java.net.UnknownHostException;
import java.util.EnumSet;
import java.util.Set;
import org.apache.ratis.protocol.exceptions.RaftException;
import org.jspecify.annotations.Nullable;

/**
 * The facts about this node's link to one member, and the {@link #assessment} that follows from them.
 *
 * <p>A wrong MTU drops log entries, but Raft does not notice that, because heartbeats pass. The entries are blocked if
 * they have waited for ten rounds without any of these signs, and then until a large probe passes:
 *
 * <ul>
 *   <li>The member confirms an entry.
 *   <li>It reports that bytes of an entry arrive, so the link is only slow.
 *   <li>It replies to a large probe, so the entries wait for something else, such as its disk.
 *   <li>It refuses the connection of that probe, so it has just gone down.
 * </ul>
 *
 * <p>That assessment needs evidence, because Ratis counts a paused member as heard for an election timeout. A round
 * counts only shortly after a reply, and a reply must have arrived while a large probe was pending.
 *
 * <p>Time is counted in rounds of about a second, so a pause of this process does not make its peers look unreachable.
 * Thread-safe. Does no I/O.
 */
final class Link {
    /** A port is open for this many rounds after its last response. */
    private static final int OPEN_PORT_ROUNDS = 2;
    /** A port is blocked after this many rounds without a response. */
    private static final int BLOCKED_PORT_ROUNDS = 4;
    /**
     * A blocked port is reported, or a better leader is chosen, only after the condition has lasted for this many
     * rounds, because members notice a restart or a repair at different times.
     */
    static final int STABLE_ROUNDS = 3;
    /** The same for a report while files fill this node's link, on which TCP can starve a connection for long. */
    private static final int STABLE_ROUNDS_OF_FULL_LINK = 60;
    /** After a start, an outage or a pause of this process, a member gets this many further rounds to connect. */
    private static final int RECONNECT_ROUNDS = 12;

    private static final int DOUBTFUL_ENTRIES_ROUNDS = 3;
    private static final int BLOCKED_ENTRIES_ROUNDS = 10;
    private static final int BLOCKED_ENTRIES_ROUNDS_OF_FULL_LINK = 30;
    /** Limits the share of the large probes on a slow link, for example while the member fetches a snapshot. */
    private static final int PAUSE_ROUNDS = 10;
    /** A round of waiting entries counts only if the last reply is no older than this. */
    private static final int RECENT_REPLY_ROUNDS = 3;
    /** A member that sends nothing for longer is down or cut off, which the status reports separately. */
    private static final int MAX_SILENT_ROUNDS = 20;

    private static final long NO_INDEX = Long.MIN_VALUE;

    enum Probe {
        RAFT_PORT,
        DATA_PORT,
        ARRIVALS,
        LARGE
    }

    enum State {
        OPEN,
        DOUBTFUL,
        BLOCKED
    }

    /**
     * @param entries the state of this node's entries to the member. They need a large probe unless they are open
     * @param obstacle null unless a port has been blocked for long enough to report it
     * @param report null before the member's first reply
     * @param dropsEntries true if log entries are blocked in either direction
     * @param needsConnectionTest true if Ratis's own connection should be tested in this round
     */
    record Assessment(
            NodeId member,
            State raft,
            State data,
            State entries,
            @Nullable Obstacle obstacle,
            @Nullable ReachReport report,
            boolean dropsEntries,
            boolean needsConnectionTest) {
        boolean isReached() {
            return raft == State.OPEN && data == State.OPEN && !dropsEntries;
        }

        boolean isBlocked() {
            return raft == State.BLOCKED || data == State.BLOCKED || dropsEntries;
        }
    }

    /**
     * A port that is blocked although its node runs.
     *
     * @param failedLookup says why this node knows no address of that port, if that is the cause
     * @param dialled the addresses at which this node's last probe of that port has failed
     */
    record Obstacle(
            boolean isInbound,
            boolean isDataPort,
            boolean isRaftPort,
            @Nullable String failedLookup,
            @Nullable String dialled) {
        String describe(String peer) {
            String ports = isDataPort && isRaftPort
                    ? "the Raft port and the data port"
                    : isDataPort ? "the data port" : "the Raft port";
            return isInbound
                    ? peer + " cannot connect to " + ports + " of this node"
                    : "this node cannot connect to " + ports + " of " + peer
                            + (dialled == null ? "" : " at " + dialled)
                            + (failedLookup == null ? "" : ", because " + failedLookup);
        }
    }

    private record Port(boolean hasResponded, int silentRounds) {
        Port later() {
            return new Port(hasResponded, Math.min(BLOCKED_PORT_ROUNDS, silentRounds + 1));
        }

        State state() {
            if (silentRounds >= BLOCKED_PORT_ROUNDS) {
                return State.BLOCKED;
            }
            return hasResponded && silentRounds <= OPEN_PORT_ROUNDS ? State.OPEN : State.DOUBTFUL;
        }
    }

    private final NodeId self;
    private final NodeId member;
    private final Set<Probe> pending = EnumSet.noneOf(Probe.class);
    private Sample sample = Sample.of(Backlog.NONE);

    private Port raft = new Port(false, 0);
    private Port data = new Port(false, 0);
    private @Nullable String failedLookup;
    private @Nullable String dialled;
    private @Nullable ReachReport report;
    private int obstacleRounds;
    /** True from the member's first reply after a start or an outage, until it reports that it reaches this node. */
    private boolean isConnecting;

    private boolean entriesWait;
    private long confirmed = NO_INDEX;
    /** The member's latest count of arrived bytes. It falls when the member restarts or a stream ends. */
    private long arrivedBytes;
    /** Rounds since the entries last showed a sign of progress. Negative during the pause after a probe. */
    private int stalledRounds;

    /**
     * Rounds since the last reply to a small request or a heartbeat. A reply sets it to -1 until the round is counted.
     */
    private int silentRounds;
    /** True if such a reply has arrived during this stall, while a large probe was pending. */
    private boolean isProbeOvertaken;

    private boolean wasBlocked;

    /** The index that the member has confirmed on Ratis's connection, unless its heartbeats are late. */
    private long position = NO_INDEX;
    /** Rounds in which that connection has had work without advancing, or -1. */
    private int connectionRounds = -1;

    private long connectionProgress;

    Link(NodeId self, NodeId member) {
        this.self = self;
        this.member = member;
    }

    /** A pure function of the facts. {@code isLinkFull} is true while files fill this node's link. */
    synchronized Assessment assessment(boolean isLinkFull) {
        // A Raft port that replies to heartbeats is not blocked, even if the probes time out.
        boolean isOnlyHeard = raft.state() == State.BLOCKED && sample.heartbeat() != Heartbeat.NONE;
        int limit = isLinkFull ? BLOCKED_ENTRIES_ROUNDS_OF_FULL_LINK : BLOCKED_ENTRIES_ROUNDS;
        boolean isBlocked = wasBlocked || (isProbeOvertaken && stalledRounds >= limit);
        return new Assessment(
                member,
                isOnlyHeard ? State.DOUBTFUL : raft.state(),
                data.state(),
                isBlocked ? State.BLOCKED : stalledRounds >= DOUBTFUL_ENTRIES_ROUNDS ? State.DOUBTFUL : State.OPEN,
                stableObstacle(isLinkFull),
                report,
                isBlocked || (report != null && report.entriesBlocked().contains(self)),
                // The pauses double, so that a handshake or a snapshot on a slow link gets its time.
                connectionRounds == 1 || (connectionRounds >= 8 && Integer.bitCount(connectionRounds) == 1));
    }

    private @Nullable Obstacle stableObstacle(boolean isLinkFull) {
        Obstacle obstacle = obstacle();
        // A busy processor delays the first handshake on the Raft port. The data port's probe needs only the kernel.
        int grace = isConnecting && obstacle != null && !obstacle.isDataPort() ? RECONNECT_ROUNDS : 0;
        return obstacleRounds >= (isLinkFull ? STABLE_ROUNDS_OF_FULL_LINK : STABLE_ROUNDS + grace) ? obstacle : null;
    }

    /** Returns null if the Raft port is silent, because the member may simply be down. */
    private @Nullable Obstacle obstacle() {
        if (raft.state() != State.OPEN) {
            return null;
        }
        if (report != null && report.isBlocked(self)) {
            return new Obstacle(
                    true,
                    report.dataBlocked().contains(self),
                    report.raftBlocked().contains(self),
                    null,
                    null);
        }
        return data.state() == State.BLOCKED ? new Obstacle(false, true, false, failedLookup, dialled) : null;
    }

    /** Returns true if both ports have responded in the last round, and the member reports so many working links. */
    synchronized boolean isHealthy(int links) {
        return raft.silentRounds() == 0
                && data.silentRounds() == 0
                && obstacleRounds == 0
                && (report == null || report.links() == links);
    }

    /** Returns true if nothing waits for the member, and its report has nothing that is about to change. */
    synchronized boolean isIdle() {
        return sample.backlog() == Backlog.NONE
                && (report == null || (report.mayLead() && report.slowLogPauseSeconds() == 0));
    }

    synchronized void countPortRound(boolean wasPaused) {
        raft = raft.later();
        data = data.later();
        int limit = obstacle() == null ? 0 : STABLE_ROUNDS_OF_FULL_LINK;
        obstacleRounds =
                wasPaused && obstacleRounds < STABLE_ROUNDS ? -RECONNECT_ROUNDS : Math.min(limit, obstacleRounds + 1);
    }

    /** Counts a round of Ratis's connection. Its work counts only if the member replies on this or another one. */
    synchronized void observe(Sample next, boolean isStarting) {
        sample = next;
        Backlog backlog = next.backlog();
        if (backlog != Backlog.VOTES) { // so that elections do not hide a stall
            entriesWait = backlog == Backlog.ENTRIES || backlog == Backlog.PROPOSALS;
        }
        boolean isTimely = next.heartbeat() == Heartbeat.FRESH || next.heartbeat() == Heartbeat.TIMELY;
        boolean hasWork = !isStarting
                && backlog != Backlog.NONE
                && backlog != Backlog.PROPOSALS
                && (isTimely || raft.state() == State.OPEN || next.isRunningListener());
        long before = position;
        position = isTimely ? next.confirmed() : NO_INDEX;
        connectionRounds = !hasWork ? -1 : position == before ? connectionRounds + 1 : 0;
        // A follower that falls silent has not advanced.
        if (!hasWork || (isTimely && position != before)) {
            connectionProgress++;
        }
    }

    /** Returns a number that grows whenever Ratis's connection advances or has no work. */
    synchronized long connectionProgress() {
        return connectionProgress;
    }

    /**
     * Counts a round of the entries, and returns the probes that it calls for.
     *
     * @param isSuspect true if the entries to some member are blocked. The fault may be in this node's own link,
     *     although this member has had only small entries so far
     */
    synchronized Set<Probe> countEntriesRound(boolean isMember, boolean isSuspect, boolean isLinkFull) {
        boolean isHeard = raft.state() == State.OPEN || sample.heartbeat() != Heartbeat.NONE;
        // The member replies only on Raft's open connections. TLS handshakes may be too large for its link, so that it
        // can neither propose entries nor report that. Its confirmations prove nothing.
        boolean isUnconnected = isHeard && raft.hasResponded() && raft.state() != State.OPEN;
        silentRounds = sample.heartbeat() == Heartbeat.FRESH ? 0 : silentRounds + 1;
        boolean isWatched = wasBlocked || entriesWait || isUnconnected || (isSuspect && isHeard);
        Set<Probe> due = EnumSet.noneOf(Probe.class);
        if (!isMember || !isWatched || silentRounds > MAX_SILENT_ROUNDS) {
            confirmed = NO_INDEX;
            stalledRounds = 0;
            wasBlocked = false;
        } else if (isHeard) {
            boolean hasAdvanced = entriesWait && !isUnconnected && sample.confirmed() > confirmed;
            confirmed = hasAdvanced ? sample.confirmed() : confirmed;
            stalledRounds = hasAdvanced ? 0 : stalledRounds + (silentRounds <= RECENT_REPLY_ROUNDS ? 1 : 0);
            isProbeOvertaken = stalledRounds > DOUBTFUL_ENTRIES_ROUNDS
                    && (isProbeOvertaken || (silentRounds == 0 && pending.contains(Probe.LARGE)));
            State entries = assessment(isLinkFull).entries();
            wasBlocked = entries == State.BLOCKED;
            if (entriesWait && !hasAdvanced) {
                due.add(Probe.ARRIVALS);
            }
            if (entries != State.OPEN) {
                due.add(Probe.LARGE);
            }
        }
        return due;
    }

    /** Returns false if the last probe of this kind is still pending. */
    synchronized boolean begin(Probe probe) {
        return pending.add(probe);
    }

    synchronized void end(Probe probe) {
        pending.remove(probe);
    }

    synchronized void onReport(@Nullable ReachReport latest) {
        boolean isFirst = !raft.hasResponded() || raft.state() == State.BLOCKED;
        isConnecting =
                (isFirst || isConnecting) && latest != null && !latest.reached().contains(self);
        raft = new Port(true, 0);
        report = latest;
        silentRounds = -1;
    }

    synchronized void onDataPortProbeEnd(@Nullable Throwable failure) {
        if (failure == null) {
            data = new Port(true, 0);
        }
        failedLookup = failure != null && Reasons.root(failure) instanceof UnknownHostException unknown
                ? Reasons.of(unknown)
                : null;
        dialled = failure != null && Reasons.unwrap(failure) instanceof ConnectException all ? Reasons.of(all) : null;
    }

    synchronized void onArrivals(long bytes) {
        if (bytes > arrivedBytes) {
            stalledRounds = Math.min(0, stalledRounds);
            connectionRounds = -1;
            connectionProgress++;
        }
        arrivedBytes = bytes;
        silentRounds = -1;
    }

    synchronized void onLargeProbeEnd(@Nullable Throwable failure) {
        // An error from the member's Ratis also shows that the probe has arrived.
        if (failure == null || Reasons.unwrap(failure) instanceof RaftException) {
            stalledRounds = -PAUSE_ROUNDS;
            wasBlocked = false;
        } else if (Reasons.root(failure) instanceof ConnectException) {
            // A member that is down still counts as heard for an election timeout.
            stalledRounds = 0;
        }
    }
}
