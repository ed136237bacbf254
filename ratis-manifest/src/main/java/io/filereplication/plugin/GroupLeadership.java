package io.filereplication.plugin;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.ids.RaftIds;
import io.filereplication.manifest.Manifest;
import io.filereplication.membership.GroupKind;
import io.filereplication.membership.LogPace;
import io.filereplication.membership.Participation;
import io.filereplication.membership.RaftMembership;
import io.filereplication.membership.Reachability;
import io.filereplication.membership.Reachability.Backlog;
import io.filereplication.membership.Reachability.Heartbeat;
import io.filereplication.membership.Reachability.Sample;
import io.filereplication.membership.Succession;
import io.filereplication.membership.Succession.Reason;
import io.filereplication.membership.Takeover;
import io.filereplication.status.NodeHealth;
import io.filereplication.status.NodeStatus;
import io.filereplication.status.RaftHealth;
import io.filereplication.status.Writers;
import io.filereplication.stream.AddressBook;
import io.filereplication.stream.PortProbes;
import io.filereplication.time.Timeouts;
import io.filereplication.workaround.CommitNoticeFix;
import io.filereplication.workaround.StaleConnectionFix;
import io.filereplication.workaround.StalledAdditionFix;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.proto.RaftProtos.ServerRpcProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.DivisionProperties;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.util.JavaUtils;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Connects {@link Reachability}, {@link Succession} and {@link Takeover} to the server. If the application's own state
 * machine contains the manifest, the group belongs to the application: it gets no probes of its ports, and only a
 * leader whose manifest has stopped hands over.
 */
final class GroupLeadership implements Succession.Raft, Takeover.Raft {
    private static final Logger LOG = LoggerFactory.getLogger(GroupLeadership.class);
    /** Ratis rejects writes until a transfer ends. */
    private static final long MIN_TRANSFER_MILLIS = 1_500;

    private static final long MAX_TRANSFER_MILLIS = 5_000;
    /** The interval of {@link #poll}. */
    private static final long ROUND_MILLIS = 1_000;
    /** A longer time between two polls is a pause of this process. */
    private static final Duration MIN_PAUSE = Duration.ofSeconds(3);
    /** The position of a member that Ratis does not hear. Below each log index. */
    private static final long SILENT = -2;
    /** A member counts as heard for this long after its last message. */
    private static final Duration HEARD_FOR = Duration.ofSeconds(6);
    /** Listeners get no probes, but only a poll every 10 s. */
    private static final Duration LISTENER_HEARD_FOR = Duration.ofSeconds(15);

    final Reachability reachability;
    final StalledAdditionFix additions;
    final Writers writers;
    final Succession succession;
    private final GroupContext context;
    private final Manifest manifest;
    private final RaftMembership members;
    private final Participation participation;
    private final NodeHealth health;
    private final Parameters parameters;
    private final PortProbes portProbes;
    private final StaleConnectionFix staleConnections;
    private final LogPace pace = new LogPace();
    private final RaftHealth ratis;
    private final Supplier<CompletableFuture<?>> barrier;
    private final Supplier<Duration> writerWait;
    /** Closing the group does not wait for this thread. */
    private final Executor transfers;

    private volatile boolean isStopping;
    /** From the last {@link #poll}, because looking it up blocks while the server adds the group. */
    private volatile RaftServer.@Nullable Division polled;
    /** The leader at the last {@link #poll}, or null if there was none. */
    private @Nullable RaftPeerId lastLeader;

    private long probedNanos;

    GroupLeadership(GroupContext context, Manifest manifest, GroupRaft raft) {
        SharedParts node = context.node();
        this.context = context;
        this.manifest = manifest;
        this.members = raft.members;
        this.participation = raft.participation;
        this.health = raft.health;
        this.ratis = raft.ratis;
        this.barrier = raft.barrier::await;
        this.parameters = node.parameters;
        this.portProbes = node.portProbes;
        this.staleConnections = node.staleConnections;
        transfers = node.applicationThreads.newExecutor(context.name() + "-transfer", 1);
        reachability = new Reachability(
                context.self(),
                raft.client,
                // A closed group replies to nobody, so the reports of the others would look like a blocked port.
                () -> context.running() == null ? Set.of() : members.voters(),
                this::connect,
                () -> !isStopping && health.isFit() && raft.isVoting(),
                () -> !isStopping && isFitForElection() && raft.mayVote());
        additions = new StalledAdditionFix(context.kind().isFileGroup());
        writers = new Writers(context.self(), raft.client);
        probedNanos = context.scheduler().nanoTime();
        writerWait = raft.writer::stalledFor;
        succession = new Succession(context.self(), reachability, health.refusals(), this, context.newLog());
        if (!RaftServerConfigKeys.Log.logMetadataEnabled(node.properties)) {
            manifest.watchSessions(
                    new CommitNoticeFix(context::running, context.newScheduler("commits", 1))::onApplied);
        }
    }

    /** A voter that only lacks a leader is fit. Otherwise a leader that has stepped down would soon stand again. */
    private boolean isFitForElection() {
        return ratis.problem().stream().allMatch(problem -> problem.details().code() == Problem.Code.NO_LEADER)
                && manifest.stopped() == null
                && health.diskProblem().isEmpty();
    }

    private CompletableFuture<?> connect(NodeId voter) {
        RaftPeer peer = members.peer(voter);
        if (peer == null) {
            return CompletableFuture.completedFuture(null);
        }
        AddressBook addresses = AddressBook.in(parameters);
        // A missing address has an error of its own.
        return addresses
                .resolve(peer)
                .exceptionally(unknown -> "")
                .thenCompose(address ->
                        address.isEmpty() ? CompletableFuture.<Void>completedFuture(null) : portProbes.connect(address))
                .whenComplete((connected, failure) -> {
                    if (failure != null) {
                        addresses.forget(peer);
                    }
                });
    }

    private record Follower(long written, Heartbeat heartbeat) {}

    /** Returns the last index that each follower has written, or {@link #SILENT}. Empty unless this node leads. */
    static Map<NodeId, Long> followers(RaftServer.Division division) {
        Map<NodeId, Long> written = new HashMap<>();
        readFollowers(division).forEach((id, follower) -> written.put(id, follower.written()));
        return written;
    }

    private static Map<NodeId, Follower> readFollowers(RaftServer.Division division) {
        long[] written = division.getInfo().getFollowerMatchIndices();
        // Ratis uses the same order in both.
        List<ServerRpcProto> all =
                division.getInfo().getRoleInfoProto().getLeaderInfo().getFollowerInfoList();
        Map<NodeId, Follower> followers = new HashMap<>();
        for (int i = 0; written != null && written.length == all.size() && i < written.length; i++) {
            Heartbeat heartbeat = heartbeat(all.get(i).getLastRpcElapsedTimeMs(), division.properties());
            followers.put(
                    RaftIds.nodeId(all.get(i).getId().getId()),
                    new Follower(heartbeat == Heartbeat.NONE ? SILENT : written[i], heartbeat));
        }
        return followers;
    }

    private static Heartbeat heartbeat(long silenceMillis, DivisionProperties timeouts) {
        if (silenceMillis > timeouts.maxRpcTimeoutMs()) {
            return Heartbeat.NONE;
        }
        if (silenceMillis > timeouts.minRpcTimeoutMs()) {
            return Heartbeat.LATE;
        }
        return silenceMillis > ROUND_MILLIS ? Heartbeat.TIMELY : Heartbeat.FRESH;
    }

    /** Samples what this node sends: entries to its followers, or proposals to its leader. */
    private void watchConnections(RaftServer.Division division) {
        Map<NodeId, Sample> samples = new HashMap<>();
        RaftPeerId leader = division.getInfo().getLeaderId();
        if (leader != null && !division.getInfo().isLeader() && writerWait.get().toSeconds() > 0) {
            samples.put(RaftIds.nodeId(leader), Sample.of(Backlog.PROPOSALS));
        }
        readFollowers(division).forEach((id, follower) -> samples.put(id, sample(division.getRaftLog(), id, follower)));
        reachability.observe(samples, leader != null, context.node().startPeriod.isActive());
        reachability.forStalledConnections(
                (id, isStalled) -> staleConnections.test(division, RaftIds.peerId(id), isStalled));
    }

    /** Takes the end of the log from the followers' positions, because the log has a lock that a disk can hold. */
    private void watchPace(RaftServer.Division division) {
        long[] next = division.getInfo().getFollowerNextIndices();
        Map<NodeId, Long> followers = followers(division);
        pace.update(
                next == null ? -1 : Arrays.stream(next).max().orElse(0) - 1,
                division.getRaftLog().getFlushIndex(),
                members.voters().stream()
                        .collect(Collectors.toMap(voter -> voter, voter -> followers.getOrDefault(voter, SILENT))));
    }

    /**
     * Keeps the addresses of all members at hand, because the name server may be down when they are needed. This node
     * counts too, because it may have got the former address of another member, and have connected to itself.
     */
    private void watchNames(RaftServer.Division division) {
        List<RaftPeer> all = members.all();
        if (all.size() < 2) {
            return;
        }
        AddressBook addresses = AddressBook.in(parameters);
        for (RaftPeer member : all) {
            staleConnections.watch(division, member);
            Optional.ofNullable(addresses.addressOf(member)).ifPresent(context.node().hostNames::watch);
        }
    }

    private Sample sample(RaftLog log, NodeId id, Follower follower) {
        // A missing commit shows a dead connection before the silence does. The test of a connection takes an election
        // timeout of its own, so it starts as soon as the follower may miss its leader.
        boolean isLate = follower.heartbeat() == Heartbeat.LATE || commitIndex(id) < log.getLastCommittedIndex();
        Backlog backlog =
                follower.written() < log.getFlushIndex() ? Backlog.ENTRIES : isLate ? Backlog.HEARTBEAT : Backlog.NONE;
        return new Sample(backlog, follower.heartbeat(), follower.written(), isRunningListener(id));
    }

    private boolean isRunningListener(NodeId member) {
        return !members.voters().contains(member)
                && context.node().memberConnections.hasReceivedFrom(RaftIds.peerId(member), LISTENER_HEARD_FOR);
    }

    /** Polls, because the events of Ratis reach only the application if its state machine contains the manifest. */
    private void logNewLeader(RaftServer.Division division) {
        RaftPeerId leader = division.getInfo().getLeaderId();
        if (leader != null && !leader.equals(lastLeader)) {
            context.log()
                    .info(
                            LOG,
                            "the leader is {} in term {}",
                            leader,
                            division.getInfo().getCurrentTerm());
        }
        lastLeader = leader;
    }

    /** Call this once a second. Never blocks. */
    void poll() {
        RaftServer.Division division = context.running();
        polled = division;
        if (division != null) {
            logNewLeader(division);
            watchNames(division);
            watchConnections(division);
            additions.apply(division, context.scheduler()::executeSoon);
            if (context.kind().isFileGroup()) {
                reachability.probeEntries();
                watchPace(division);
            }
        }
        participation.abstainFromVotes(isLogStuck() || isTermUnstored() || reachability.isUnableToReplicate());
        if (!isStopping) {
            if (context.kind().isFileGroup()) {
                long now = context.scheduler().nanoTime();
                reachability.probe(portProbes::isCommonRound, now - probedNanos >= MIN_PAUSE.toNanos());
                probedNanos = now;
            }
            succession.check();
            boolean isVoter = division != null && members.voters().contains(context.self());
            writers.watch(isVoter && lastLeader != null ? RaftIds.nodeId(lastLeader) : null);
        }
    }

    /** Returns true if the group runs here, and has this member. Never blocks. */
    boolean isServing(NodeId member) {
        RaftServer.Division division = polled;
        return division != null
                && division.getInfo().getLifeCycleState() == LifeCycle.State.RUNNING
                && members.members().contains(member);
    }

    /** Returns true if bytes from {@code member} have recently arrived, on either port. Never blocks. */
    boolean isHeard(NodeId member) {
        RaftServer.Division division = polled;
        RaftPeerId id = RaftIds.peerId(member);
        boolean sendsHeartbeats = division != null
                && (id.equals(division.getInfo().getLeaderId())
                        ? ratis.silence().compareTo(HEARD_FOR) < 0
                        : followers(division).getOrDefault(member, SILENT) != SILENT);
        return sendsHeartbeats
                || context.node().memberConnections.hasReceivedFrom(id, HEARD_FOR)
                || context.node().dataConnections.hasReceivedFrom(id, HEARD_FOR);
    }

    /** Hands over if this node leads. Completes within a few seconds, and never exceptionally. */
    CompletableFuture<?> resign() {
        isStopping = true;
        return succession.resign();
    }

    /** See {@link Succession#stepAside}. Never blocks, and any thread may call it. */
    void stepAside() {
        succession.stepAside();
    }

    Takeover newTakeover(Supplier<NodeStatus> status) {
        return new Takeover(
                context.kind(), this, status, reachability, succession, health.refusals(), context.scheduler());
    }

    @Override
    public CompletableFuture<?> awaitCurrent() {
        return barrier.get();
    }

    @Override
    public void transferFrom(NodeId leader) throws IOException {
        RaftPeer peer = members.peer(leader);
        if (peer == null) {
            throw new IOException(leader + " is no longer a member");
        }
        context.log().info(LOG, "takes the leadership from {}, to run a migration", leader);
        Duration timeout = Duration.ofMillis(transferTimeoutMillis());
        context.node()
                .admin
                .transferLeadership(context.settings().group(), peer, RaftIds.peerId(context.self()), timeout);
    }

    /** In an application's own group, returns false unless the manifest has stopped. */
    @Override
    public boolean isLeader() {
        RaftServer.Division division =
                context.kind() == GroupKind.INSIDE && manifest.stopped() == null ? null : context.running();
        return division != null && division.getInfo().isLeader();
    }

    private boolean isLogStuck() {
        return context.kind().isFileGroup() && health.isLogStuck();
    }

    private boolean isTermUnstored() {
        return context.kind().isFileGroup()
                && context.node().metadata.problem(context.settings().group()).isPresent();
    }

    @Override
    public Optional<Reason> handicap() {
        if (manifest.stopped() != null) {
            return Optional.of(Reason.UNKNOWN_ENTRY);
        }
        if (reachability.isUnableToReplicate()) {
            return Optional.of(Reason.ENTRIES_BLOCKED);
        }
        return isLogStuck() ? Optional.of(Reason.LOG_HANGS) : Optional.empty();
    }

    @Override
    public Set<NodeId> fasterVoters() {
        return pace.fasterVoters();
    }

    @Override
    public boolean hasHighestPriority(NodeId voter) {
        RaftPeer peer = members.peer(voter);
        return peer != null
                && members.peers(RaftPeerRole.FOLLOWER).stream()
                        .allMatch(other -> other.getPriority() <= peer.getPriority());
    }

    @Override
    public long commitIndex(NodeId voter) {
        return context.commitIndexes().getOrDefault(voter, -1L);
    }

    /** Uses a worker, because the call needs the server's lock, which a disk that hangs can hold for ever. */
    @Override
    public CompletableFuture<?> transferTo(@Nullable NodeId successor, Reason reason) {
        reason.log(context.log(), successor);
        long timeoutMillis = transferTimeoutMillis();
        CompletableFuture<?> transfer = CompletableFuture.completedFuture(null)
                .thenComposeAsync(now -> requestTransfer(successor, timeoutMillis), transfers);
        return Timeouts.failAfter(Duration.ofMillis(2 * timeoutMillis), transfer);
    }

    /**
     * A leader that can go on waits for the successor's election, which takes long on a distant network. If it resumed
     * its writes earlier, the successor would lose for its shorter log, and the group would have no leader.
     */
    private long transferTimeoutMillis() {
        RaftServer.Division division = polled;
        if (division == null || isStopping || handicap().isPresent()) {
            return MIN_TRANSFER_MILLIS;
        }
        return Math.max(
                MIN_TRANSFER_MILLIS,
                Math.min(MAX_TRANSFER_MILLIS, division.properties().minRpcTimeoutMs()));
    }

    /** Calls the server directly, because a firewall may also block this node's connections to itself. */
    private CompletableFuture<Void> requestTransfer(@Nullable NodeId successor, long timeoutMillis) {
        RaftServer server = Objects.requireNonNull(context.server().get(), "The server has not started");
        RaftPeerId to = successor == null ? null : RaftIds.peerId(successor);
        RaftGroupId group = context.settings().group();
        var request = new TransferLeadershipRequest(
                ClientId.randomId(), server.getId(), group, CallId.getAndIncrement(), to, timeoutMillis);
        return JavaUtils.callAsUnchecked(() -> server.transferLeadershipAsync(request), CompletionException::new)
                .thenAccept(reply -> {
                    if (!reply.isSuccess()) {
                        throw new CompletionException(reply.getException());
                    }
                });
    }
}
