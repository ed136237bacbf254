package io.filereplication.plugin;

import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.GroupId;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.ReplicationFilter;
import io.filereplication.StorageException;
import io.filereplication.client.GroupClient;
import io.filereplication.client.LocalFileReplication;
import io.filereplication.client.LocalNode;
import io.filereplication.client.Writer;
import io.filereplication.disk.LocalDisk;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.OriginFirstResolver;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Closer;
import io.filereplication.log.NodeLog;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.ManifestStateMachine;
import io.filereplication.manifest.StateMachineObserver;
import io.filereplication.membership.Enrollment;
import io.filereplication.membership.JoinHandler;
import io.filereplication.membership.Joining;
import io.filereplication.membership.LogIdentity;
import io.filereplication.membership.LogWitness;
import io.filereplication.membership.MembershipReport;
import io.filereplication.membership.Participation;
import io.filereplication.membership.RaftMembership;
import io.filereplication.membership.Standing;
import io.filereplication.metrics.GroupMetrics;
import io.filereplication.metrics.PullLatencies;
import io.filereplication.metrics.Reading;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerConfig;
import io.filereplication.pull.PullerHost;
import io.filereplication.pull.PullerPeers;
import io.filereplication.serve.FileServer;
import io.filereplication.status.JoinReply;
import io.filereplication.status.LocalStatus;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.Members;
import io.filereplication.status.RaftHealth;
import io.filereplication.status.StatusMessages;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PublishedFile;
import io.filereplication.store.Store;
import io.filereplication.store.StoreHost;
import io.filereplication.store.StoreHost.Wanted;
import io.filereplication.stream.DataStreamServing;
import io.filereplication.stream.DataStreamTransport;
import io.filereplication.time.ThreadScheduler;
import io.filereplication.upgrade.FormatUpgrade;
import io.filereplication.upgrade.LeaderDuties;
import io.filereplication.wire.Credentials;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * All parts of one group on one node. They are created in the order of their dependencies and closed in reverse.
 *
 * <p>This object exists before its server: the server asks for the state machine while it is built, and applies log entries while
 * it starts. The parts that need the server begin later, see {@link #serverStarted}.
 */
final class GroupParts implements AutoCloseable {
    /** One worker sends log entries. The others complete the writer's futures and close clients. None of them waits for room in the queue. */
    private static final int WRITER_WORKERS = 3;

    /** Workers that ask members to hold files. Up to three workers wait for the same member. */
    private static final int HOLD_WORKERS = 24;

    private final SharedParts node;
    private final GroupSettings settings;
    private final AtomicReference<@Nullable RaftServer> server = new AtomicReference<>();
    private final Closer closer;
    private final ThreadScheduler pullScheduler;
    private final ThreadScheduler clientScheduler;
    private final RaftHealth raft;
    private final Manifest manifest;
    /** Null if the application's own state machine contains the manifest. */
    private final @Nullable ManifestStateMachine stateMachine;

    private final RaftMembership members;
    private final Participation participation;
    private final LogIdentity histories;
    /** Null in an application's own server, like {@link #joinHandler}. */
    private final @Nullable Enrollment enrollment;

    private final @Nullable JoinHandler joinHandler;
    /** Null unless this node may request to be added. */
    private final @Nullable Joining joining;

    private final MembershipReport report;
    private final GroupMonitor monitor;
    private final NodeLog log;
    private final AuthenticatedFetcher fetcher;
    private final Puller puller;
    private final FileServer fileServer;
    private final LocalFileReplication files;
    private final PullLatencies latencies = new PullLatencies();
    private final Members statuses;
    private final LocalStatus status;
    private final Writer writer;
    private final FormatUpgrade upgrade;
    private final LeaderDuties duties;
    private final GroupMetrics metrics;
    private final DataStreamServing serving;
    private final Runnable onRemoved;
    private final Supplier<@Nullable RaftServer> initializing;
    private final AtomicBoolean begun = new AtomicBoolean();
    private volatile Supplier<Optional<String>> snapshotProblem = Optional::empty;
    private volatile SnapshotShipping.State shipping = SnapshotShipping.State.NOT_SHIPPED;
    private final ReplicatedGroup handle;
    private final AtomicBoolean monitors = new AtomicBoolean();
    private final AtomicBoolean writes = new AtomicBoolean();

    private volatile boolean networkUnprotected;
    private volatile boolean closed;

    /**
     * Opens the group's storage and creates its parts. Starts nothing. On failure nothing stays open.
     *
     * @param initializing returns the server as soon as it has initialized a state machine, and null before
     * @param onRemoved called on a thread of Ratis when the server has removed the group
     */
    static GroupParts open(
            SharedParts node,
            GroupSettings settings,
            @Nullable Enrollment enrollment,
            DataStreamServing serving,
            Supplier<@Nullable RaftServer> initializing,
            Runnable onRemoved)
            throws StorageException {
        Closer closer = new Closer(node.self() + "@" + settings.group());
        GroupParts opened = null;
        try {
            opened = new GroupParts(closer, node, settings, enrollment, serving, initializing, onRemoved);
            return opened;
        } finally {
            if (opened == null) {
                closer.close();
            }
        }
    }

    private GroupParts(
            Closer closer,
            SharedParts node,
            GroupSettings settings,
            @Nullable Enrollment enrollment,
            DataStreamServing serving,
            Supplier<@Nullable RaftServer> initializing,
            Runnable onRemoved)
            throws StorageException {
        this.closer = closer;
        this.node = node;
        this.settings = settings;
        this.enrollment = enrollment;
        this.serving = serving;
        this.onRemoved = onRemoved;
        this.initializing = initializing;
        GroupId group = RaftIds.groupId(settings.group());
        NodeId self = node.self();
        String name = self + "-" + settings.group();
        PullerConfig pull = node.settings().pull(group, settings.filter(), latencies);
        SecureRandom random = new SecureRandom();
        members = new RaftMembership(this::server, settings.group(), settings.addresses());
        Credentials credentials = new Credentials(node.secrets(), node.clusterName(), group, self);

        ApplicationThreads application = closer.add(new ApplicationThreads(name));
        pullScheduler = closer.add(new ThreadScheduler(name + "-pull", pull.threads()));
        raft = new RaftHealth(settings.group(), server::get, this::exclusion, pullScheduler);
        Manifest own = settings.manifest();
        stateMachine = own == null ? new ManifestStateMachine(group, new Observer()) : null;
        manifest = stateMachine == null ? Objects.requireNonNull(own) : stateMachine.manifest();
        LocalFiles local = closer.add(openFiles(node));
        if (stateMachine != null) {
            stateMachine.shareWith(() -> Stream.iterate(
                            local.page(null, 1_000),
                            page -> !page.isEmpty(),
                            page -> local.page(page.get(page.size() - 1).path(), 1_000))
                    .flatMap(List::stream)
                    .map(PublishedFile::entry)
                    .iterator());
        }

        PeerHealth health = new PeerHealth(pullScheduler);
        FetchConfig fetching = FetchConfig.defaults().withProgressTimeout(pull.progressTimeout());
        fetcher = closer.add(new AuthenticatedFetcher(
                credentials,
                new DataStreamTransport(name, settings.group(), members, node.properties(), node.parameters()),
                fetching,
                node.incoming(),
                health,
                pullScheduler,
                random));
        ThreadScheduler writerScheduler = closer.add(new ThreadScheduler(name + "-writer", WRITER_WORKERS));
        Function<Supplier<Collection<RaftPeer>>, GroupClient> clients = peers -> closer.add(new GroupClient(
                self, settings.group(), peers, node.properties(), node.parameters(), writerScheduler::executeSoon));
        log = NodeLog.of(self, group, writerScheduler);
        LogWitness witness = closer.add(openWitness(local));
        participation = closer.add(new Participation(
                self,
                new Participation.Host(
                        this::division, manifest, this::isCurrent, this::standingChecked, pullScheduler, log),
                enrollment,
                witness,
                members::allAndListed,
                clients::apply,
                stateMachine == null));
        histories = participation.peers();
        GroupClient client = clients.apply(this::ofThisHistory);
        UUID process = new UUID(random.nextLong(), random.nextLong());
        writer = new Writer(
                self,
                process,
                manifest,
                client,
                writerScheduler,
                node.settings().writer());
        puller = closer.add(new Puller(
                pull,
                manifest,
                local,
                new PullerPeers(
                        fetcher, settings.resolver().apply(new OriginFirstResolver(self, members, health)), members),
                new PullerHost(
                        writer.opened(),
                        settings.events(),
                        application.events(),
                        pullScheduler,
                        InstantSource.system(),
                        random)));
        manifest.addListener(puller);
        // A leader confirms its entries to nobody, so only applying them reports their arrival.
        manifest.addListener(participation);
        handle = new ReplicatedGroup(settings.group(), this, pullScheduler);

        fileServer = closer.add(new FileServer(
                credentials, manifest, local, members, puller::verifySoon, puller::hold, node.capacity(), random));

        ThreadScheduler holdScheduler = closer.add(new ThreadScheduler(name + "-hold", HOLD_WORKERS));
        WriteQuorum holders = new WriteQuorum(
                self,
                members,
                manifest,
                this::hold,
                health,
                holdScheduler,
                fetching.progressTimeout(),
                NodeLog.of(self, group, holdScheduler));
        clientScheduler = closer.add(new ThreadScheduler(name + "-client", LocalNode.WORKERS));
        files = closer.add(new LocalFileReplication(new LocalNode(
                self,
                manifest,
                local,
                puller,
                writer,
                holders,
                settings.copies(),
                clientScheduler,
                application.continuations(),
                InstantSource.system())));
        metrics = closer.add(new GroupMetrics(
                RaftGroupMemberId.valueOf(RaftIds.peerId(self), settings.group()), this::reading, pullScheduler));
        status = new LocalStatus(
                self,
                settings.group(),
                this::server,
                raft,
                manifest,
                puller,
                !settings.filter().equals(ReplicationFilter.ALL),
                local,
                pullScheduler);
        if (stateMachine != null) {
            stateMachine.answerMembers(this::answer);
        }
        joining = enrollment == null || !enrollment.joins() ? null : joining(enrollment);
        joinHandler = enrollment == null ? null : joinHandler(closer.add(new ThreadScheduler(name + "-members", 1)));
        report = new MembershipReport(participation, joining, members, manifest);
        monitor = new GroupMonitor(
                () -> raft.problem().isEmpty() && manifest.stopped() == null,
                puller,
                report,
                status,
                settings.storageRoot(),
                pullScheduler,
                log);
        // The download writes its own lines to the log.
        status.alsoReport(() -> Stream.concat(
                        Stream.concat(
                                shipping.download().map(download -> "This node " + download).stream(),
                                snapshotProblem.get().stream()),
                        report.problems().stream())
                .toList());
        statuses = new Members(
                self, status::node, status::file, histories.transport(members::all), application.continuations());
        NodeLog dutiesLog = NodeLog.of(self, group, clientScheduler);
        upgrade = new FormatUpgrade(
                manifest,
                LogEntries.FORMAT,
                members::members,
                writer,
                settings.storageRoot().resolve(FilePath.RESERVED_SEGMENT).resolve("upgrade"),
                InstantSource.system(),
                dutiesLog);
        duties = new LeaderDuties(
                manifest, this::isLeader, members::members, upgrade, client::handOver, clientScheduler, dutiesLog);
        var unused = writer.replaced().thenRun(this::replaced);
        // An entry in the session tells the other members that this log has reached the session's start.
        unused = writer.opened().thenComposeAsync(opened -> writer.awaitCurrent(), clientScheduler::executeSoon);
    }

    private LogWitness openWitness(LocalFiles local) throws StorageException {
        LogWitness witness = new LogWitness(node.self(), settings.storageRoot(), local.journaled(), log);
        for (Path raftDirectory : NodeChecks.raftDirectories(node.properties())) {
            Path current =
                    raftDirectory.resolve(settings.group().getUuid().toString()).resolve("current");
            try {
                witness.restoreTerm(current);
            } catch (IOException e) {
                throw new StorageException(
                        StorageException.Kind.FAILED,
                        "The Raft directory " + current + " cannot be used: " + Reasons.of(e),
                        e);
            }
        }
        return witness;
    }

    private Joining joining(Enrollment own) {
        ByteString request = StatusMessages.requestToJoin(own.self());
        MemberTransport known = histories.transport(members::allAndListed);
        return new Joining(
                own.joinMarker(),
                () -> List.copyOf(known.others()),
                member -> known.send(member, request).thenApply(StatusMessages::decodeJoin),
                // The configuration of a removed node may still contain it.
                () -> isCurrent() && members.isCommittedMember(own.self().getId()),
                pullScheduler,
                log);
    }

    private JoinHandler joinHandler(ThreadScheduler worker) {
        return new JoinHandler(new JoinedGroup(), worker, NodeLog.of(node.self(), group(), worker));
    }

    private boolean isCurrent() {
        return writer.opened().isDone() && !writer.opened().isCompletedExceptionally();
    }

    private Optional<String> exclusion() {
        return report.exclusion();
    }

    private boolean isLeader() {
        RaftServer.Division here = division();
        return here != null && here.getInfo().isLeader();
    }

    /** This server's part of the group, or null. */
    RaftServer.@Nullable Division division() {
        RaftServer running = server();
        try {
            return running == null ? null : running.getDivision(settings.group());
        } catch (IOException e) {
            // This server does not serve the group.
            return null;
        }
    }

    /** The server, also before {@link #serverStarted}, because it can get messages and questions of members before. */
    private @Nullable RaftServer server() {
        RaftServer running = server.get();
        return running != null ? running : initializing.get();
    }

    /** The members without those that have another history. Their leader would write this node's entries into the wrong log. */
    private List<RaftPeer> ofThisHistory() {
        return members.all().stream()
                .filter(peer -> !histories.isOther(RaftIds.nodeId(peer)))
                .toList();
    }

    /** Asks a member to hold files. A member with another history keeps them for another round, so its promise is worth nothing. */
    private List<HoldAnswer> hold(NodeId member, List<FileToHold> files) throws FetchException, InterruptedException {
        if (histories.isOther(member)) {
            throw new FetchException(FetchException.Kind.UNREACHABLE, member + " belongs to another history");
        }
        return fetcher.hold(member, files);
    }

    Participation participation() {
        return participation;
    }

    LogIdentity histories() {
        return histories;
    }

    /** Called when a newer process of this node writes into the log, on another disk or after a restart. This process must not touch any file from now on. */
    private void replaced() {
        status.replaced();
        stopServing();
        puller.close();
    }

    private LocalFiles openFiles(SharedParts node) throws StorageException {
        LocalDisk disk = LocalDisk.open(settings.storageRoot());
        LocalFiles opened = null;
        try {
            StoreHost host = new StoreHost(
                    group(),
                    node.self(),
                    manifest,
                    Wanted.by(() -> puller),
                    this::endRound,
                    pullScheduler,
                    InstantSource.system());
            opened = Store.open(disk, host, node.settings().maxPuts());
            return opened;
        } finally {
            if (opened == null) {
                disk.close();
            }
        }
    }

    /** Ends {@code round} on a worker, because the writer's queue may be full. The future always completes, even if the log accepts nothing. */
    private CompletableFuture<?> endRound(long round) {
        return CompletableFuture.completedFuture(round)
                .thenComposeAsync(ended -> writer.endRound(ended).response(), clientScheduler::executeSoon);
    }

    Manifest manifest() {
        return manifest;
    }

    boolean hasStateMachine() {
        return stateMachine != null;
    }

    /** Throws {@link IllegalStateException} if the application's own state machine contains the manifest. */
    ManifestStateMachine stateMachine() {
        if (stateMachine == null) {
            throw new IllegalStateException("The manifest of group " + settings.group()
                    + " is inside the application's own state machine: use that state machine");
        }
        return stateMachine;
    }

    /** Answers a member's question; see {@link ReplicatedGroup#answer}. */
    Optional<ByteString> answer(ByteString question) {
        return status.handle(
                question,
                participation::describe,
                peer -> joinHandler == null ? JoinReply.NONE : joinHandler.ask(peer));
    }

    RaftHealth raft() {
        return raft;
    }

    NodeLog log() {
        return log;
    }

    ReplicatedGroup handle() {
        return handle;
    }

    FileServer fileServer() {
        return fileServer;
    }

    Puller puller() {
        return puller;
    }

    LocalFileReplication files() {
        return files;
    }

    List<RaftPeer> peers(RaftPeerRole role) {
        return members.peers(role);
    }

    /** See {@link GroupSettings#withAddresses}. */
    List<RaftPeer> addresses() {
        return List.copyOf(settings.addresses());
    }

    Members members() {
        return statuses;
    }

    RatisGroup raftGroup() {
        return new RatisGroup(settings.group(), this, node.properties(), node.parameters());
    }

    /** See {@link ReplicatedGroup#enableNewestFormat}. */
    int enableNewestFormat() throws IOException, InterruptedException {
        return upgrade.enableNow();
    }

    GroupMetrics metrics() {
        return metrics;
    }

    /** Reads the current numbers of all parts. */
    private Reading reading() {
        return new Reading(
                puller.stats(),
                latencies.counts(),
                fetcher.rejections(),
                new Reading.Readiness(
                        puller.fullyCaughtUp(),
                        puller.catchUpCompleted(),
                        puller.caughtUpIndex(),
                        puller.problem().isPresent()),
                manifest.statistics(),
                stateMachine == null
                        ? new Reading.Snapshots(-1, -1, 0)
                        : new Reading.Snapshots(
                                stateMachine.snapshotIndex(),
                                stateMachine.installedSnapshotIndex(),
                                stateMachine.snapshotFailures()),
                shipping.numbers(),
                fileServer.stats(),
                writer.numbers(),
                networkUnprotected);
    }

    /** Also reports the problem of the snapshots' transfer that {@code problem} returns. It must not block. */
    void alsoReport(Supplier<Optional<String>> problem) {
        snapshotProblem = problem;
    }

    /** Also reports how the snapshots of this group travel. */
    void shipsSnapshots(SnapshotShipping.State state) {
        shipping = state;
    }

    GroupId group() {
        return RaftIds.groupId(settings.group());
    }

    /**
     * Tells the parts about the server. {@code running} serves the group, or will do so.
     *
     * @param isExposed true if the server listens beyond loopback without mutual TLS
     */
    void serverStarted(RaftServer running, boolean isExposed) {
        networkUnprotected = isExposed;
        if (server.getAndSet(running) == null) {
            participation.start();
        }
    }

    /** Requests to be added if this node is new and has no initial members, or has not finished that before. Call this after the server's start. */
    void beginJoining() throws IOException {
        if (joining != null && enrollment != null) {
            boolean isNew = participation.isBootstrapping();
            // A listed node with an empty log first finds out if the group exists. After a restart, a joining node may
            // have a list again.
            if (enrollment.group().getPeers().isEmpty() || !isNew) {
                joining.begin(isNew);
            }
        }
    }

    /** Starts or stops the parts that depend on this node's standing. Never blocks. */
    private void standingChecked() {
        if (server.get() == null || closed) {
            return;
        }
        if (monitors.compareAndSet(false, true)) {
            monitor.start();
        }
        if (participation.mayServe() && begun.compareAndSet(false, true)) {
            metrics.register();
            startPuller();
            duties.begin();
            serving.add(group(), fileServer);
            if (closed) {
                serving.remove(group());
            }
        }
        if (participation.mayWrite() && writes.compareAndSet(false, true)) {
            writer.start();
        }
        if (participation.standing().is(Standing.Kind.LOST)) {
            serving.remove(group());
            if (joining != null) {
                joining.stop();
            }
        } else if (joining != null && participation.removedBy().isPresent() && !isCurrent()) {
            joining.rejoin();
        }
    }

    private void startPuller() {
        try {
            puller.start();
        } catch (IllegalStateException e) {
            if (!closed) { // otherwise another thread has closed the group, which is fine
                throw e;
            }
        }
    }

    /** Stops serving. Peers then get the same answer as from a server without this group. Never blocks. */
    void stopServing() {
        closed = true;
        serving.remove(group());
    }

    /** Closes all parts. The server may still apply entries to the manifest. Called once. */
    @Override
    public void close() {
        stopServing();
        closer.close();
    }

    @Override
    public String toString() {
        return metrics.member().toString();
    }

    /** This group, for nodes that request to be added. */
    private final class JoinedGroup implements JoinHandler.Group {
        @Override
        public List<RaftPeer> voters() {
            return peers(RaftPeerRole.FOLLOWER);
        }

        @Override
        public void prove(RaftPeer outsider) throws IOException, InterruptedException {
            try {
                if (histories.isOther(RaftIds.nodeId(outsider))) {
                    throw new IOException(outsider.getId()
                            + " has the log of another history: move its Raft directory away, and start it again");
                }
                members.expect(outsider);
                fetcher.prove(RaftIds.nodeId(outsider));
            } catch (FetchException e) {
                throw new IOException(
                        e.kind() == FetchException.Kind.AUTHENTICATION
                                ? outsider.getId() + " has another secret (node.secrets), node.cluster or node.group: "
                                        + e.getMessage()
                                : e.getMessage(),
                        e);
            }
        }

        @Override
        public List<RaftPeer> addInPlace(RaftPeer outsider, Duration timeout, Consumer<String> waiting)
                throws IOException, InterruptedException {
            return handle.changeMembers().whileWaiting(waiting).addInPlace(outsider, timeout);
        }
    }

    /** Passes events of the state machine to the parts. Called under Ratis's locks, so it must not block. */
    private final class Observer implements StateMachineObserver {
        @Override
        public void logFailed(Throwable cause) {
            raft.logFailed(cause);
        }

        @Override
        public void groupRemoved() {
            onRemoved.run();
        }

        @Override
        public void configurationChanged(long index, Set<NodeId> members) {
            puller.topologyChanged();
        }
    }
}
