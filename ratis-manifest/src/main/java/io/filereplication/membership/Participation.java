package io.filereplication.membership;

import io.filereplication.FileEntry;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.Manifest;
import io.filereplication.membership.Standing.Kind;
import io.filereplication.status.MemberLog;
import io.filereplication.status.MemberLog.Commit;
import io.filereplication.status.MemberTransport;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the {@link Standing} of this node, and decides which Raft RPCs pass. There is one rule: <b>a vote counts only between two nodes whose logs
 * are as long as they ever were.</b> A node has two witnesses for that: its {@link LogWitness}, and the other members, who know its last writer
 * session. {@link Bootstrap} weighs them for an empty log.
 *
 * <p>Ratis cannot keep a node from campaigning. So the voter enforces the rule for both sides: it requests the candidate's standing before it
 * passes a vote request to Ratis.
 *
 * <p>Thread-safe. Never waits for a disk or a peer.
 */
public final class Participation implements ManifestListener, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Participation.class);
    /** Interval of the checks until the node may write. */
    private static final Duration START_INTERVAL = Duration.ofMillis(50);

    private static final Duration INTERVAL = Duration.ofSeconds(1);
    /** Interval of the requests to all members during a bootstrap, until its timeout. */
    private static final Duration BOOTSTRAP_POLL = Duration.ofMillis(200);
    /** The same while there is a leader. Without one it is {@link #INTERVAL}. */
    private static final Duration IDLE_POLL = Duration.ofSeconds(10);

    private final NodeId self;
    private final Host host;
    private final @Nullable Enrollment enrollment;
    private final LogWitness witness;
    private final boolean isOfApplication;
    private final LogIdentity peers;
    private final AtomicBoolean isRecordQueued = new AtomicBoolean();

    // Written under the lock of this object.
    /** Null until Ratis has opened the log. */
    private volatile @Nullable LocalLog local;
    /** Null unless the log is empty and {@link #enrollment} lets this class decide about the first entry. */
    private volatile @Nullable Bootstrap bootstrap;

    private volatile Standing standing;
    /** A member whose group does not contain this node any more, or null. */
    private volatile @Nullable NodeId removedBy;

    private volatile long startNanos;
    private long startIndex;
    /** True if the application has started this node with an empty log, or has listed it as a listener. Such a node keeps its id. */
    private boolean isReadmitted;
    /** An index that a member has proven lost, or -1. */
    private volatile long lostIndex = -1;
    /** Only {@link #check} uses this field. */
    private volatile long nextPollNanos;
    /** Only {@link #check} uses this field. */
    private volatile boolean hasCheckedConfiguration;

    /**
     * The parts of the group that this class uses.
     *
     * @param division returns null until the server serves the group
     * @param isCurrent true once this process has applied everything that was committed before it started
     * @param isEstablished true if an application's own server knows that another member has the group's log
     * @param onChange called after each check, without a lock. Must not block
     * @param time its workers may wait for a disk
     */
    public record Host(
            Supplier<RaftServer.@Nullable Division> division,
            Manifest manifest,
            BooleanSupplier isCurrent,
            BooleanSupplier isEstablished,
            Runnable onChange,
            Scheduler time,
            NodeLog log) {}

    /** A Raft RPC, as far as it matters here. {@code address} is the sender's, if the RPC contains it. */
    record Rpc(Type type, NodeId from, @Nullable RaftPeer address) {
        enum Type {
            VOTE,
            /** A vote request of a candidate without log entries. */
            EMPTY_VOTE,
            /** The leader tells this node to campaign. */
            START_ELECTION,
            /** Entries, snapshots, and read indexes. */
            REPLICATION
        }
    }

    /**
     * @param enrollment null in an application's own server, which decides itself if a node with an empty log takes part
     * @param known returns the members and the nodes that the settings list
     * @param clients makes a client for the given peers
     * @param isOfApplication see {@link LogIdentity}
     */
    public Participation(
            NodeId self,
            Host host,
            @Nullable Enrollment enrollment,
            LogWitness witness,
            Supplier<Collection<RaftPeer>> known,
            Function<Supplier<Collection<RaftPeer>>, MemberTransport> clients,
            boolean isOfApplication) {
        this.self = self;
        this.host = host;
        this.enrollment = enrollment;
        this.witness = witness;
        this.isOfApplication = isOfApplication;
        this.standing = enrollment == null ? Standing.VOTING : new Standing(Kind.WAITING, "");
        this.peers = new LogIdentity(self, new OwnLog(), known, clients, host.time(), isOfApplication);
    }

    /** The logs of the other members. */
    public LogIdentity peers() {
        return peers;
    }

    public Standing standing() {
        return standing;
    }

    /** Returns true if this node may serve files and promise to hold them. */
    public boolean mayServe() {
        return local != null && !standing.is(Kind.WAITING) && !standing.is(Kind.LOST);
    }

    /** Returns true if this node may open its writer session. Not before its first entry, because the session tells others that it had a log. */
    public boolean mayWrite() {
        return mayServe() && bootstrap == null && isLogOfManifest();
    }

    /**
     * Returns false while the leader may run another state machine, which would take this node's entries for its own. An application may
     * have given the plugin the id of its own group, on a new member. The leader of a file group opens the first session.
     */
    private boolean isLogOfManifest() {
        LocalLog log = local;
        if (enrollment != null || isOfApplication || host.manifest().history() != null) {
            return true;
        }
        return log != null
                && host.manifest().stopped() == null
                && (log.isLeaderReady() || log.expectedHistory() != null);
    }

    /** Returns true while this node waits for its first log entry. */
    public boolean isBootstrapping() {
        update();
        return bootstrap != null;
    }

    /** Returns true while neither a log entry nor a snapshot is on the disk. */
    public boolean hasEmptyLog() {
        LocalLog log = local;
        return log == null || log.isEmpty();
    }

    /** Returns true if this node has a leader, and has caught up with the log since its start. */
    boolean isFollowing() {
        LocalLog log = local;
        return log != null && log.hasLeader() && host.isCurrent().getAsBoolean();
    }

    /** A member that reports that the group has removed this node. */
    public Optional<NodeId> removedBy() {
        return Optional.ofNullable(removedBy);
    }

    /** Starts the periodic checks. Call this once. */
    public void start() {
        nextPollNanos = host.time().nanoTime();
        host.time().executeSoon(this::check);
    }

    private void check() {
        Scheduler time = host.time();
        try {
            update();
            LocalLog log = local;
            long now = time.nanoTime();
            boolean isUrgent = log != null && !log.hasLeader() && nextPollNanos - now > INTERVAL.toNanos();
            if (log != null && (now - nextPollNanos >= 0 || isUrgent)) {
                nextPollNanos = now + pollInterval(log).toNanos();
                peers.pollAll();
            }
            if (log != null && !hasCheckedConfiguration && !standing.is(Kind.LOST)) {
                hasCheckedConfiguration = true;
                restoreConfiguration(log);
            }
            logChanged();
            if (mayWrite()) {
                time.executeSoon(witness::sync);
            }
        } finally {
            boolean isStarting = !mayWrite() && !standing.is(Kind.LOST) && (local == null || !isTimedOut());
            time.executeAfter(isStarting ? START_INTERVAL : INTERVAL, this::check);
        }
    }

    private void restoreConfiguration(LocalLog log) {
        try {
            if (log.restoreConfiguration()) {
                host.log().warn(LOG, "raft-meta.conf was missing or older than it was: restored it from the log");
            }
        } catch (IOException e) {
            host.log().failure(LOG, "cannot check raft-meta.conf: {}", Reasons.of(e));
        }
    }

    private Duration pollInterval(LocalLog log) {
        if (bootstrap != null && standing.is(Kind.WAITING) && !isTimedOut()) {
            return BOOTSTRAP_POLL;
        }
        return log.hasLeader() ? IDLE_POLL : INTERVAL;
    }

    private boolean isTimedOut() {
        return enrollment != null
                && host.time().nanoTime() - startNanos >= enrollment.timeout().toNanos();
    }

    /** Records the log's position soon. Does no I/O, so the apply thread may call this. */
    void logChanged() {
        if (isRecordQueued.compareAndSet(false, true)) {
            host.time().executeSoon(() -> {
                isRecordQueued.set(false);
                record();
            });
        }
    }

    @Override
    public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
        logChanged();
    }

    @Override
    public void replaced() {
        logChanged();
    }

    /** A damaged directory does not replace the record, so a restart finds the damage again. */
    private void record() {
        LocalLog log = local;
        if (log != null && standing.is(Kind.VOTING) && bootstrap == null) {
            witness.record(log);
        } else if (log != null && lostIndex >= 0) {
            witness.recordLoss(log, lostIndex);
        }
    }

    private void update() {
        update(null, null);
    }

    /** Brings the standing up to date, with the response of {@code member} if there is one. */
    private void update(@Nullable NodeId member, @Nullable MemberLog reply) {
        LocalLog known = local;
        LocalLog log = known != null ? known : LocalLog.of(self, host.division().get(), host.manifest());
        if (log == null) {
            return;
        }
        Standing before;
        Standing after;
        synchronized (this) {
            before = standing;
            if (local == null) {
                begin(log);
            }
            after = standing.is(Kind.LOST) ? standing : next(log, member, reply);
            standing = after;
        }
        if (after.is(Kind.VOTING) && !after.equals(before) && !before.reason().isEmpty()) {
            host.log().info(LOG, "takes part in the group{}", after.reason().isEmpty() ? "" : "; " + after.reason());
        }
        host.onChange().run();
    }

    private void begin(LocalLog log) {
        startNanos = host.time().nanoTime();
        startIndex = Math.max(log.lastEntry().getIndex(), witness.formerIndex());
        isReadmitted = enrollment == null ? log.isEmpty() : enrollment.isListedAsListener();
        Standing found = witness.examine(log);
        if (enrollment != null && !enrollment.isListedAsListener() && log.isEmpty() && !found.is(Kind.LOST)) {
            bootstrap = new Bootstrap(
                    self, enrollment.listed(), enrollment.joins(), enrollment.isListener(), witness.formerHistory());
        } else if (enrollment != null
                && enrollment.isListener()
                && found.is(Kind.VOTING)
                && witness.formerIndex() < 0) {
            // The record begins when the listener has caught up, so a restart during its first replay keeps it from
            // voting.
            standing = Bootstrap.NEW_LISTENER;
        } else {
            standing = found;
        }
        local = log;
    }

    private Standing next(LocalLog log, @Nullable NodeId member, @Nullable MemberLog reply) {
        Bootstrap deciding = bootstrap;
        if (deciding != null) {
            // A sole voter writes its first entry without an RPC, also while it must wait.
            if (log.isEmpty() || standing.is(Kind.WAITING)) {
                if (member != null && reply != null) {
                    deciding.add(member, reply);
                }
                Standing decided = deciding.decide(isTimedOut());
                return peers.mismatch()
                        .filter(unused -> decided.is(Kind.WAITING))
                        .map(mismatch -> new Standing(Kind.WAITING, decided.reason() + ". " + mismatch))
                        .orElse(decided);
            }
            bootstrap = null;
            return deciding.afterFirstEntry();
        }
        boolean isCurrent = host.isCurrent().getAsBoolean();
        UUID history = log.history();
        if (log.hasLeader()) {
            removedBy = null;
        }
        if (reply != null && !log.isEmpty() && (history == null || reply.fits(history.toString()))) {
            if (!isCurrent && reply.requesterIndex() > Math.max(startIndex, log.commitIndex())) {
                return rolledBack(reply);
            }
            if (enrollment != null && history != null && reply.hasLeader() && !log.hasLeader()) {
                removedBy = reply.members().contains(self) ? null : reply.id();
            }
        }
        // An open session proves that a leader, which the others have elected, has sent all its entries.
        boolean isOtherLog =
                history != null && witness.formerHistory() != null && !history.equals(witness.formerHistory());
        return standing.is(Kind.RECOVERING) && (isCurrent || isOtherLog) ? Standing.VOTING : standing;
    }

    private Standing rolledBack(MemberLog reply) {
        // A listener has promised nothing, so it keeps its id.
        if (isReadmitted || (enrollment != null && enrollment.isListener() && !reply.hasVoter(self))) {
            return new Standing(
                    Kind.RECOVERING,
                    "The Raft directory is older than it was: " + self + " had entry " + reply.requesterIndex()
                            + ". This node does not vote until a leader has brought it up to date");
        }
        lostIndex = reply.requesterIndex();
        return new Standing(
                Kind.LOST,
                "The Raft directory is older than it was: its log ends at entry " + startIndex + ", but " + self
                        + " had entry "
                        + reply.requesterIndex() + ", as " + reply.id()
                        + " confirms. A node that lost a part of its log must not vote again: "
                        + Standing.newId(self));
    }

    /** Returns true if this node must neither grant nor get votes. */
    private boolean abstains() {
        if (host.isEstablished().getAsBoolean() && hasEmptyLog()) {
            return true;
        }
        LocalLog log = local;
        // The votes of a log without a history elect only the first leader of a new group, which must stay possible.
        boolean isNew = enrollment == null && log != null && standing.is(Kind.RECOVERING) && log.isEmpty();
        return !standing.is(Kind.VOTING) && !isNew;
    }

    /** Returns the response to {@code requester}'s request about this node's log. */
    public MemberLog describe(NodeId requester) {
        updateIfStarting();
        LocalLog log = local;
        return log == null
                ? MemberLog.unknown(self)
                : log.describe(requester, host.isCurrent().getAsBoolean(), abstains(), witness.commits(log.history()));
    }

    private void updateIfStarting() {
        if (local == null || bootstrap != null || standing.is(Kind.RECOVERING)) {
            update();
        }
    }

    /** Completes with the reason to reject {@code rpc}, or with nothing. */
    CompletableFuture<Optional<String>> rejection(LogIdentity.Sender sender, Rpc rpc) {
        updateIfStarting();
        if (standing.is(Kind.LOST)) {
            return CompletableFuture.completedFuture(rejection(rpc, MemberLog.unknown(rpc.from())));
        }
        return peers.identify(sender, rpc.from(), rpc.address())
                .thenApply(identity -> identity.rejection().or(() -> rejection(rpc, identity.log())));
    }

    private Optional<String> rejection(Rpc rpc, MemberLog sender) {
        Standing now = standing;
        if (now.is(Kind.LOST)) {
            return Optional.of(self + " has lost its log, and must not vote again");
        }
        if (rpc.type() == Rpc.Type.REPLICATION) {
            boolean isAdding = now.is(Kind.ABSENT) && !sender.members().contains(self);
            return now.is(Kind.WAITING) || (now.is(Kind.ABSENT) && !isAdding)
                    ? Optional.of(self + " has an empty log, and does not know yet if it has lost one")
                    : Optional.empty();
        }
        if (abstains()) {
            return Optional.of(self + " does not vote, because it may have lost log entries");
        }
        if (rpc.type() == Rpc.Type.START_ELECTION) {
            return Optional.empty();
        }
        // Ratis would tell such a candidate to shut down, although it may be waiting to be added.
        LocalLog log = local;
        if ((enrollment != null || rpc.type() == Rpc.Type.EMPTY_VOTE)
                && log != null
                && !log.members().contains(rpc.from())) {
            return Optional.of(rpc.from() + " is not a member");
        }
        return sender.abstains()
                ? Optional.of(rpc.from() + " must not lead, because it may have lost log entries")
                : Optional.empty();
    }

    /** Call this before the clients close. The server outlives this object, and goes on rejecting the RPCs that were rejected before. */
    public void stopPolling() {
        peers.stopPolling();
    }

    /** Records the last position. */
    @Override
    public void close() {
        record();
    }

    private final class OwnLog implements LogIdentity.OwnLog {
        @Override
        public @Nullable UUID history() {
            LocalLog log = local;
            return log == null ? host.manifest().history() : log.history();
        }

        @Override
        public List<Commit> commits() {
            return witness.commits(history());
        }

        @Override
        public void onReply(NodeId member, MemberLog reply) {
            update(member, reply);
        }
    }
}
