package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.fetch.Chain;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.ReachReport;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Finds out which voters can connect to each other. Raft needs only the leader's own connections, but a write needs
 * both directions and both ports. In each round, a voter requests the {@link ReachReport} of each other voter, which
 * also tests the Raft port, and connects to its data port.
 *
 * <p>Timeouts are counted in probe rounds instead of seconds, so a pause of this process does not make its peers look
 * unreachable. Thread-safe. Never blocks.
 */
public final class Reachability {
    /** A port counts as reached for this many rounds after its last response. */
    private static final int REACHED_ROUNDS = 2;
    /** A port counts as blocked after this many rounds without a response. */
    private static final int BLOCKED_ROUNDS = 4;
    /**
     * A blocked port is reported, or a better leader is chosen, only after the condition has lasted for this many
     * rounds, because members notice a restart or a repair at different times.
     */
    static final int STABLE_ROUNDS = 3;
    /**
     * The same for a report while files fill this node's link, on which TCP can starve a connection for many seconds.
     */
    private static final int STABLE_ROUNDS_OF_FULL_LINK = 60;

    private final NodeId self;
    private final MemberTransport voters;
    private final Function<NodeId, CompletableFuture<?>> dataPort;
    private final BooleanSupplier mayLead;
    private final BooleanSupplier isElectable;

    /** Guarded by this object, like the fields of its values. */
    private final Map<NodeId, Peer> peers = new TreeMap<>();

    private boolean hasSkippedRound;
    private boolean isLinkFull;
    private Set<NodeId> entriesBlocked = Set.of();
    private Map<String, String> sites = Map.of();

    private static final class Port {
        int silentRounds;
        boolean hasResponded;
        boolean isProbeInFlight;

        boolean isReached() {
            return hasResponded && silentRounds <= REACHED_ROUNDS;
        }

        boolean isBlocked() {
            return silentRounds >= BLOCKED_ROUNDS;
        }
    }

    private static final class Peer {
        final Port raft = new Port();
        final Port data = new Port();
        /** The peer's latest report. Null before its first reply, and if it runs an older build. */
        @Nullable
        ReachReport report;

        @Nullable
        Obstacle obstacle;

        int obstacleRounds;
        /** True if log entries do not pass in one of the two directions. */
        boolean dropsEntries;

        boolean isReached() {
            return raft.isReached() && data.isReached() && !dropsEntries;
        }

        /**
         * Returns true if both ports have responded in the last round, and the peer reports working connections to all
         * {@code links} other voters.
         */
        boolean isHealthy(int links) {
            return raft.silentRounds == 0
                    && data.silentRounds == 0
                    && obstacle == null
                    && (report == null || report.links() == links);
        }
    }

    /** A port that is blocked although its node runs. */
    private record Obstacle(boolean isInbound, boolean isDataPort, boolean isRaftPort) {
        String describe(String peer) {
            String ports = isDataPort && isRaftPort
                    ? "the Raft port and the data port"
                    : isDataPort ? "the data port" : "the Raft port";
            return isInbound
                    ? peer + " cannot connect to " + ports + " of this node"
                    : "this node cannot connect to " + ports + " of " + peer;
        }
    }

    /**
     * @param voters the other voters; none while this node does not participate in the group
     * @param dataPort connects to the data port of a voter. Must not block
     */
    public Reachability(
            NodeId self,
            MemberTransport voters,
            Function<NodeId, CompletableFuture<?>> dataPort,
            BooleanSupplier mayLead,
            BooleanSupplier isElectable) {
        this.self = self;
        this.voters = voters;
        this.dataPort = dataPort;
        this.mayLead = mayLead;
        this.isElectable = isElectable;
    }

    /**
     * Starts the next round of probes. Call this once a second. While all links work, every other round is skipped,
     * because probes are half of the work of an idle node.
     *
     * @param isCommonRound true in every other round, at the same time for all groups, so that they share their probes
     */
    public void probe(boolean isCommonRound) {
        Set<NodeId> others = voters.others();
        Map<NodeId, Peer> all;
        synchronized (this) {
            hasSkippedRound = !hasSkippedRound
                    && !isCommonRound
                    && peers.keySet().equals(others)
                    && peers.values().stream().allMatch(peer -> peer.isHealthy(others.size()));
            if (hasSkippedRound) {
                return;
            }
            peers.keySet().retainAll(others);
            for (NodeId id : others) {
                Peer peer = peers.computeIfAbsent(id, unknown -> new Peer());
                peer.raft.silentRounds = Math.min(BLOCKED_ROUNDS, peer.raft.silentRounds + 1);
                peer.data.silentRounds = Math.min(BLOCKED_ROUNDS, peer.data.silentRounds + 1);
                Obstacle obstacle = obstacle(peer);
                peer.obstacleRounds =
                        obstacle == null ? 0 : Math.min(STABLE_ROUNDS_OF_FULL_LINK, peer.obstacleRounds + 1);
                peer.obstacle = obstacle;
            }
            all = new HashMap<>(peers);
        }
        all.forEach((id, peer) -> {
            if (beginProbe(peer.raft)) {
                var unused = report(id, voters.poll(id, ReachReport.REQUEST)).whenComplete((report, failure) -> {
                    synchronized (this) {
                        endProbe(peer.raft, failure);
                        peer.report = failure == null ? report : peer.report;
                    }
                });
            }
            if (beginProbe(peer.data)) {
                var unused = dataPort.apply(id).whenComplete((connected, failure) -> endProbe(peer.data, failure));
            }
        });
    }

    /**
     * Requests the report of {@code voter}. Completes with null for an older build, and fails if another node has the
     * voter's address.
     */
    CompletableFuture<@Nullable ReachReport> request(NodeId voter) {
        return report(voter, voters.send(voter, ReachReport.REQUEST));
    }

    private static CompletableFuture<@Nullable ReachReport> report(NodeId voter, CompletableFuture<ByteString> sent) {
        return sent.<@Nullable ReachReport>thenApply(reply -> {
            ReachReport report = ReachReport.decode(reply);
            if (report != null && !report.id().equals(voter)) {
                throw new IllegalStateException(report.id() + " has the address of " + voter);
            }
            return report;
        });
    }

    private synchronized boolean beginProbe(Port port) {
        boolean wasIdle = !port.isProbeInFlight;
        port.isProbeInFlight = true;
        return wasIdle;
    }

    private synchronized void endProbe(Port port, @Nullable Throwable failure) {
        port.isProbeInFlight = false;
        if (failure == null) {
            port.hasResponded = true;
            port.silentRounds = 0;
        }
    }

    /**
     * Returns the blocked ports between this node and the peer, or null. Also returns null if the peer's Raft port is
     * silent, because the peer may simply be down, which the status reports separately.
     */
    private @Nullable Obstacle obstacle(Peer peer) {
        ReachReport report = peer.report;
        if (!peer.raft.isReached()) {
            return null;
        }
        if (report != null && report.isBlocked(self)) {
            return new Obstacle(
                    true,
                    report.dataBlocked().contains(self),
                    report.raftBlocked().contains(self));
        }
        return peer.data.isBlocked() ? new Obstacle(false, true, false) : null;
    }

    /** Returns this node's report of which voters it can reach. */
    public ReachReport report() {
        boolean isFit = mayLead.getAsBoolean();
        boolean mayWin = isElectable.getAsBoolean();
        synchronized (this) {
            return new ReachReport(
                    self,
                    isFit,
                    mayWin,
                    select(peer -> peer.isReached()
                                    && reachesThis(
                                            peer, report -> report.reached().contains(self)))
                            .size(),
                    select(Peer::isReached),
                    select(peer -> peer.raft.isBlocked()),
                    select(peer -> peer.data.isBlocked()),
                    entriesBlocked,
                    sites);
        }
    }

    /**
     * Orders the relay chain by site if every voter has reported a site. To avoid circular waits while the voters
     * disagree on the order, this node then uses only relays in its own {@code site}, whose relative order is always
     * the same. A silent voter is not used as a relay, because its order is unknown.
     */
    public synchronized void arrange(Chain chain, String site) {
        Map<String, String> known = new HashMap<>(Map.of(self.value(), site));
        peers.forEach((id, peer) -> known.put(
                id.value(), peer.report == null ? "" : peer.report.sites().getOrDefault(id.value(), "")));
        sites = site.isEmpty() || peers.isEmpty() ? Map.of() : known;
        boolean isAgreed =
                reports().stream().allMatch(other -> order(other.sites()).equals(order(sites)));
        Set<NodeId> replying = replying();
        Predicate<NodeId> mayRelay = id -> replying.contains(id) && (isAgreed || site.equals(known.get(id.value())));
        chain.arrange(order(sites), sites.isEmpty() ? any -> true : mayRelay);
    }

    private static Map<String, String> order(Map<String, String> sites) {
        return sites.containsValue("") ? Map.of() : sites;
    }

    /**
     * Counts the voters whose connections with this node are not known to be blocked. In contrast,
     * {@link ReachReport#links} counts only connections that are known to work. The two agree once the network is
     * stable.
     */
    synchronized int possibleLinks() {
        return select(peer -> !peer.raft.isBlocked()
                        && !peer.data.isBlocked()
                        && !peer.dropsEntries
                        && reachesThis(peer, report -> !report.isBlocked(self)))
                .size();
    }

    /**
     * Returns true if the peer can connect to this node. A peer of an older build sends no report, and is assumed to
     * connect unless another voter reports this node as blocked.
     */
    private boolean reachesThis(Peer peer, Predicate<ReachReport> confirms) {
        ReachReport report = peer.report;
        return report != null ? confirms.test(report) : reports().stream().noneMatch(other -> other.isBlocked(self));
    }

    private synchronized Set<NodeId> select(Predicate<Peer> filter) {
        return peers.entrySet().stream()
                .filter(peer -> filter.test(peer.getValue()))
                .map(Map.Entry::getKey)
                .collect(Collectors.toSet());
    }

    /** The other voters. */
    Set<NodeId> others() {
        return voters.others();
    }

    /** The recent reports of the other voters. */
    synchronized Collection<ReachReport> reports() {
        return peers.values().stream()
                .filter(peer -> peer.raft.isReached())
                .map(peer -> peer.report)
                .filter(Objects::nonNull)
                .toList();
    }

    /** The voters whose Raft port has just responded. */
    public Set<NodeId> replying() {
        return select(peer -> peer.raft.isReached());
    }

    /** The voters whose Raft port has responded to earlier probes, but not to the latest ones. */
    public Set<NodeId> noLongerReplying() {
        return select(peer -> peer.raft.hasResponded && !peer.raft.isReached());
    }

    /** The voters that have sent no report: those of an older build, and those that have never replied. */
    public Set<NodeId> withoutReport() {
        return select(peer -> peer.report == null);
    }

    /** The running voters with which this node cannot exchange files, each with the reason. */
    public Map<NodeId, String> withoutFiles() {
        Map<NodeId, String> reasons = new TreeMap<>();
        obstacles().forEach((id, obstacle) -> {
            if (obstacle.isDataPort()) {
                reasons.put(id, obstacle.describe("it"));
            }
        });
        return reasons;
    }

    /** Notes that {@code voter} replies to heartbeats, so its Raft port is not blocked even if the probes time out. */
    public synchronized void onHeartbeat(NodeId voter) {
        Peer peer = peers.get(voter);
        if (peer != null) {
            peer.raft.silentRounds = Math.min(peer.raft.silentRounds, REACHED_ROUNDS);
        }
    }

    /** Sets the members that get no log entries from this node; see {@link Deliveries}. Call this in each round. */
    public synchronized void setEntriesBlocked(Set<NodeId> members) {
        entriesBlocked = Set.copyOf(members);
        peers.forEach((id, peer) -> peer.dropsEntries = members.contains(id)
                || (peer.report != null && peer.report.entriesBlocked().contains(self)));
    }

    /**
     * Returns true if this node must leave the leadership to others, because its log entries reach no quorum. Returns
     * false if too few others could do better, because a group without a leader would also lose its readiness.
     */
    public boolean isUnableToReplicate() {
        if (select(peer -> peer.dropsEntries).isEmpty()) {
            return false;
        }
        Set<NodeId> all = new HashSet<>(others());
        all.add(self);
        Collection<ReachReport> reports = reports();
        ReachReport own = report();
        Set<NodeId> able = new HashSet<>(all);
        able.removeIf(voter -> voter.equals(self) || isDown(voter, own, reports));
        reports.stream()
                .filter(report -> !report.isElectable() || !deliversToQuorum(report, all))
                .forEach(report -> able.remove(report.id()));
        return 2 * able.size() > all.size() && !deliversToQuorum(own, all);
    }

    /** Another voter must confirm the silence, because the fault may be in this node's own link. */
    private static boolean isDown(NodeId voter, ReachReport own, Collection<ReachReport> others) {
        return own.raftBlocked().contains(voter)
                && !others.isEmpty()
                && others.stream().allMatch(report -> report.raftBlocked().contains(voter));
    }

    /** Raft itself handles a lost quorum if only ports are blocked. */
    private static boolean deliversToQuorum(ReachReport report, Set<NodeId> voters) {
        long reached = voters.stream()
                .filter(voter -> !report.entriesBlocked().contains(voter)
                        && !report.raftBlocked().contains(voter))
                .count();
        return 2 * reached > voters.size() || Collections.disjoint(report.entriesBlocked(), voters);
    }

    /** One problem for each running member to which, or from which, a port or the log entries are blocked. */
    public synchronized List<Problem> problems() {
        List<Problem> all = new ArrayList<>(blockedPorts());
        entriesBlocked.stream().sorted().forEach(member -> all.add(noEntries(self, member)));
        // The sender's own status may be too large to arrive.
        reports().stream()
                .filter(report -> report.entriesBlocked().contains(self))
                .forEach(report -> all.add(noEntries(report.id(), self)));
        return all;
    }

    private static Problem noEntries(NodeId from, NodeId to) {
        return Code.ENTRIES_BLOCKED
                .problem(to + " gets no log entries from " + from
                        + ", although small messages arrive: check the MTU of the network between them")
                .with("from", from)
                .with("to", to);
    }

    private List<Problem> blockedPorts() {
        return obstacles().entrySet().stream()
                .map(each -> Code.PORT_BLOCKED
                        .problem("A port is blocked: "
                                + each.getValue().describe(each.getKey().value()) + ". Check firewalls and addresses")
                        .with("members", each.getKey()))
                .toList();
    }

    /** Sets whether this node has recently sent or received a chunk that took seconds. */
    public synchronized void setLinkFull(boolean isFull) {
        isLinkFull = isFull;
    }

    public synchronized boolean isLinkFull() {
        return isLinkFull;
    }

    private synchronized Map<NodeId, Obstacle> obstacles() {
        Map<NodeId, Obstacle> stable = new TreeMap<>();
        peers.forEach((id, peer) -> {
            if (peer.obstacle != null
                    && peer.obstacleRounds >= (isLinkFull ? STABLE_ROUNDS_OF_FULL_LINK : STABLE_ROUNDS)) {
                stable.put(id, peer.obstacle);
            }
        });
        return stable;
    }
}
