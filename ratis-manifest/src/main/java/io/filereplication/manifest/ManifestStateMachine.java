package io.filereplication.manifest;

import io.filereplication.FileEntry;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.workaround.AppenderFactory;
import io.filereplication.workaround.LogSegments;
import io.filereplication.workaround.PurgeGapFix;
import io.filereplication.workaround.SnapshotChunkFix;
import io.filereplication.workaround.SnapshotReplyFix;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.SnapshotManagementRequest;
import org.apache.ratis.protocol.exceptions.GroupMismatchException;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys.Log;
import org.apache.ratis.server.RaftServerConfigKeys.Snapshot;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The Ratis state machine of one file group, which contains the group's {@link Manifest}. Applications do not create
 * it, but get it from {@link io.filereplication.plugin.FileReplicationPlugin#registry()}. A server creates a state
 * machine for each group, through its {@code StateMachine.Registry}. State machines share nothing.
 *
 * <p><b>Threads:</b> entries, snapshots and reloads come on the group's updater thread. Proposals, {@link #pause} and
 * configurations come on threads of the server, sometimes under its locks. Queries from members arrive on any thread.
 * Only {@link #initialize}, {@link #reinitialize} and {@link #pause} wait for a disk.
 *
 * <p><b>Errors:</b> apply never throws, because an exception would close the group on this server, and again after
 * every restart. A rejected change is an outcome in the manifest, and its reply succeeds. If this build does not
 * understand an entry, the manifest stops before it. That entry and all later ones fail for their proposers, and no
 * later snapshot is taken. The server keeps serving files until it is upgraded. The manifest also stops before an entry
 * of another state machine, and does not open that machine's directory.
 *
 * <p><b>This class relies on the behaviour of Ratis:</b>
 *
 * <ul>
 *   <li>Only {@code pause} and {@code reinitialize} announce an installed snapshot. The snapshot replaces the whole
 *       state machine directory, and this object stays in use.
 *   <li>{@code pause} must change the life cycle to PAUSED, and {@code reinitialize} back to RUNNING.
 *   <li>The base class's {@code queryStale} never completes for an index that is not applied yet.
 * </ul>
 */
public final class ManifestStateMachine extends BaseStateMachine {
    private static final Logger LOG = LoggerFactory.getLogger(ManifestStateMachine.class);

    /** While an operator's snapshot is written, committed entries wait at most this long to be applied. */
    private static final Duration BUSY_SNAPSHOT_TIMEOUT = Duration.ofMillis(50);

    /** An idle node waits at most this long for a snapshot that an operator requested. */
    private static final Duration IDLE_SNAPSHOT_TIMEOUT = Duration.ofSeconds(10);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(1);

    private static final String FOREIGN = " is from another state machine, which the other members run in this group. "
            + RaftDirectory.TWO_WAYS + ". Move the storage root of this member away first";
    private static final String ONLY_FILES =
            ". This group has only files, because the plugin was given its id. " + RaftDirectory.TWO_WAYS
                    + ". If you need none of this group's files, first move its Raft directory and its storage root away on every member";

    /** Only {@link #notifyGroupRemove} replaces the manifest and the observer. */
    private volatile Manifest manifest;

    private volatile StateMachineObserver observer;
    private final BackgroundSnapshot snapshots;
    private final SnapshotFiles files;
    /** The directories that have passed {@link #requireOwn}. */
    private final Set<Path> checked = ConcurrentHashMap.newKeySet();

    private final AtomicLong installedIndex = new AtomicLong(-1);
    /** Ratis calls {@link #takeSnapshot} when this many entries were applied since {@link #reportedIndex}. */
    private volatile long autoTriggerThreshold = Long.MAX_VALUE;
    /**
     * The last snapshot index reported to Ratis. It must never decrease, because Ratis then closes the group on this
     * server.
     */
    private volatile long reportedIndex = -1;
    /** See {@link #relyOnShippingIf}. */
    private volatile BooleanSupplier isShipped = () -> false;

    private volatile LongSupplier leastLeased = () -> Long.MAX_VALUE;
    /** False if the user has switched automatic snapshots off, or a member behind a purged log could not get one. */
    private volatile boolean limitsLog;
    /** False if the user has said whether a purge waits for members, or a member could not get a snapshot. */
    private volatile boolean ignoresSilentMembers;
    /** False if the user has set the number of entries that a purge preserves. */
    private volatile boolean keepsLogOfOlder;
    /**
     * A snapshot that the log has outgrown, until the purge up to it is requested; otherwise -1. Only the apply thread
     * uses this field.
     */
    private long outgrownIndex = -1;
    /** True while Ratis handles {@link #requestPurge}. */
    private volatile boolean isPurging;
    /** True after an entry of another state machine. */
    private volatile boolean isForeign;

    /** Null until {@link #initialize}. */
    private volatile @Nullable RaftStorage raftStorage;

    private volatile @Nullable Function<ByteString, Optional<ByteString>> memberHandler;

    /** Creates the state machine of {@code group}. {@code observer} gets the events that are not in the manifest. */
    public ManifestStateMachine(GroupId group, StateMachineObserver observer) {
        this(new Manifest(group), observer, SnapshotFiles.DiskSync.FSYNC);
    }

    ManifestStateMachine(Manifest manifest, StateMachineObserver observer, SnapshotFiles.DiskSync disk) {
        this.manifest = manifest;
        this.observer = observer;
        this.snapshots = new BackgroundSnapshot(
                "manifest-snapshot-" + manifest.group(),
                () -> this.manifest.log(),
                this::onSnapshotWritten,
                disk,
                System::nanoTime);
        this.files = snapshots.files();
        manifest.pause();
    }

    /**
     * The manifest. It is not settled until {@link #initialize} has loaded it, and empty after the group is removed.
     */
    public Manifest manifest() {
        return manifest;
    }

    /**
     * Sets the handler for requests from other members, which arrive as stale reads. The handler runs on Ratis's
     * threads, so it must not block. It returns empty for an invalid request.
     */
    public void answerMembers(Function<ByteString, Optional<ByteString>> handler) {
        memberHandler = handler;
    }

    /**
     * Lets the snapshot that is loaded at startup reuse the journal's objects for equal entries. Otherwise each entry
     * would be in the heap twice.
     */
    public void shareWith(Iterable<FileEntry> inOrderOfPaths) {
        manifest.shareWith(inOrderOfPaths);
    }

    /**
     * Says whether the plugin transfers the snapshots instead of Ratis. {@link #initialize} evaluates the condition.
     *
     * @param leastLeased returns the smallest log index that a member needs after the snapshot that it is fetching
     */
    public void relyOnShippingIf(BooleanSupplier condition, LongSupplier leastLeased) {
        isShipped = condition;
        this.leastLeased = leastLeased;
    }

    /** Index of the last snapshot that the leader installed since this process began, or -1. */
    public long installedSnapshotIndex() {
        return installedIndex.get();
    }

    /** Index of the newest snapshot on disk, or -1. */
    public long snapshotIndex() {
        return snapshots.newestIndex();
    }

    /** Number of snapshots that could not be written since this process began. */
    public long snapshotFailures() {
        return snapshots.failures();
    }

    /**
     * Checks that no other state machine has written this Raft directory of the group. The plugin calls it before it
     * opens anything.
     *
     * @throws IllegalArgumentException with the evidence and the ways out
     */
    public void requireOwn(Path directory, RaftProperties properties) throws IOException {
        Path absolute = directory.toFile().getCanonicalFile().toPath();
        if (!Files.isDirectory(absolute) || checked.contains(absolute)) {
            return;
        }
        Optional<String> obstacle = RaftDirectory.examine(absolute, properties).obstacle();
        if (obstacle.isPresent()) {
            throw new IllegalArgumentException(obstacle.get());
        }
        checked.add(absolute);
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId groupId, RaftStorage storage) throws IOException {
        // The server's storage directory may differ from the one in the plugin's properties.
        requireOwn(storage.getStorageDir().getRoot().toPath(), server.getProperties());
        super.initialize(server, groupId, storage);
        raftStorage = storage;
        manifest.belongsTo(RaftIds.nodeId(server.getId()));
        if (!groupId.getUuid().equals(manifest.group().value())) {
            throw new IOException("The manifest of group " + manifest.group() + " was given to group " + groupId);
        }
        RaftProperties properties = server.getProperties();
        if (Log.Appender.installSnapshotEnabled(properties)) {
            AppenderFactory.sendSnapshotsInPieces(
                    server, division -> division.getStateMachine() instanceof ManifestStateMachine);
        }
        if (Snapshot.autoTriggerEnabled(properties)) {
            autoTriggerThreshold = Snapshot.autoTriggerThreshold(properties);
        }
        // An application's properties stay as they are, so the defaults of this group apply where it has set nothing.
        boolean isTransferred = Log.Appender.installSnapshotEnabled(properties)
                ? SnapshotChunkFix.fits(properties)
                : isShipped.getAsBoolean();
        limitsLog = properties.getBoolean(Snapshot.AUTO_TRIGGER_ENABLED_KEY, isTransferred);
        ignoresSilentMembers = isTransferred && properties.get(Log.PURGE_UPTO_SNAPSHOT_INDEX_KEY) == null;
        keepsLogOfOlder = properties.get(Log.PURGE_PRESERVATION_LOG_NUM_KEY) == null;
        if (properties.get(Snapshot.RETENTION_FILE_NUM_KEY) == null) {
            files.retainTwo();
        }
        getLifeCycle()
                .startAndTransition(
                        () -> {
                            TornLogEntries.remove(server, storage);
                            files.init(storage);
                            LogSegments log = TornLogEntries.segments(server, storage);
                            TermIndex found = loadNewest(storage, log);
                            if (found != null) {
                                startAfter(found);
                                log.deleteCovered(found.getIndex());
                            }
                            TornLogEntries.requireNoSilentLoss(server, groupId, storage);
                            files.deleteInterruptedInstalls();
                            manifest.resume();
                        },
                        IOException.class);
        tell(o -> o.initialized(manifest.appliedIndex()));
    }

    private void startAfter(TermIndex snapshot) {
        setLastAppliedTermIndex(snapshot);
        snapshots.found(snapshot.getIndex());
        reportedIndex = snapshot.getIndex();
    }

    private @Nullable TermIndex loadNewest(RaftStorage storage, LogSegments log) throws IOException {
        try {
            return new SnapshotLoader(files, log).loadNewestIntact(manifest, storage);
        } catch (UnsupportedSnapshotException e) {
            SingleFileSnapshotInfo newer = files.newestFirst().get(0);
            manifest.stopBefore(new StoppedBefore(newer.getIndex(), e.neededFormat(), String.valueOf(e.getMessage())));
            return newer.getTermIndex();
        }
    }

    /**
     * Called under the server's lock, just before an installed snapshot replaces the state machine directory. Waits
     * until the received snapshot is durable, because Ratis deletes the log before the snapshot while
     * {@link #reinitialize} runs. If the disk fails, the installation fails and the leader begins another.
     */
    @Override
    public void pause() {
        try {
            files.syncReceived();
        } catch (IOException e) {
            throw new UncheckedIOException("The received snapshot cannot be made durable: " + e.getMessage(), e);
        }
        manifest.pause();
        snapshots.abandon();
        if (getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING)) {
            getLifeCycle().transition(LifeCycle.State.PAUSED);
        }
    }

    @Override
    public void reinitialize() throws IOException {
        files.refreshDurably();
        files.deleteAbandonedTransfers();
        SingleFileSnapshotInfo newest = files.getLatestSnapshot();
        boolean installed = newest != null && newest.getIndex() > manifest.appliedIndex();
        boolean understood = installed && load(newest);
        if (getLifeCycle().compareAndTransition(LifeCycle.State.PAUSED, LifeCycle.State.STARTING)) {
            getLifeCycle().transition(LifeCycle.State.RUNNING);
        }
        if (understood) {
            // Must come before resume(), so that nothing acts on the new manifest too early.
            manifest.announceReplaced();
        }
        manifest.resume();
        if (understood) {
            manifest.log().info(LOG, "the leader's snapshot at log index {} is in place", newest.getIndex());
        }
    }

    /**
     * Loads an installed snapshot. If a newer build wrote it, the manifest stops where it is. This node then keeps
     * serving files, and loads the snapshot after its upgrade. In both cases Ratis continues after the snapshot.
     */
    private boolean load(SingleFileSnapshotInfo snapshot) throws IOException {
        try {
            SnapshotLoader.load(manifest, snapshot);
        } catch (UnsupportedSnapshotException e) {
            startAfter(snapshot.getTermIndex());
            manifest.stopBefore(
                    new StoppedBefore(snapshot.getIndex(), e.neededFormat(), String.valueOf(e.getMessage())));
            return false;
        } catch (CorruptSnapshotException e) {
            if (RaftDirectory.Beginning.of(snapshot.getFile().getPath()) == RaftDirectory.Beginning.OTHER) {
                throw new IOException(
                        "The leader's snapshot " + snapshot.getFile().getPath() + FOREIGN, e);
            }
            throw new IOException(
                    "The installed snapshot " + snapshot.getFile().getPath() + " is damaged. Stop this node, remove "
                            + files.directory() + " and start it again: the leader sends another",
                    e);
        }
        startAfter(snapshot.getTermIndex());
        installedIndex.set(snapshot.getIndex());
        return true;
    }

    @Override
    public TransactionContext startTransaction(RaftClientRequest request) {
        ByteString proposal = request.getMessage().getContent();
        TransactionContext transaction = TransactionContext.newBuilder()
                .setStateMachine(this)
                .setClientRequest(request)
                .setLogData(manifest.admit(proposal))
                .build();
        StoppedBefore reason = manifest.stopped();
        String rejection = manifest.refusal(proposal);
        if (reason != null) {
            transaction.setException(stoppedException(reason));
        } else if (rejection != null) {
            transaction.setException(new InvalidProposalException(
                    "The proposal was refused: " + rejection + (LogEntries.isEntry(proposal) ? "" : ONLY_FILES)));
        }
        return transaction;
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        boolean wasStopped = manifest.stopped() != null;
        ByteString bytes = entry.getStateMachineLogEntry().getLogData();
        if (!wasStopped && !LogEntries.isEntry(bytes)) {
            isForeign = true;
            manifest.stopBefore(new StoppedBefore(entry.getIndex(), LogEntries.FORMAT + 1, "the entry" + FOREIGN));
        }
        return switch (manifest.apply(entry.getIndex(), bytes)) {
            case ApplyOutcome.Applied applied -> {
                applied(entry.getTerm(), entry.getIndex(), bytes.size());
                yield CompletableFuture.completedFuture(Message.valueOf(applied.reply()));
            }
            case ApplyOutcome.Stopped(StoppedBefore reason) -> CompletableFuture.failedFuture(stoppedException(reason));
        };
    }

    private ManifestStoppedException stoppedException(StoppedBefore reason) {
        return new ManifestStoppedException(
                "Node " + getId() + " stopped before log entry " + reason.index() + ": " + reason.sentence());
    }

    @Override
    public void notifyTermIndexUpdated(long term, long index) {
        if (manifest.stopped() == null) {
            manifest.advanceTo(index);
            applied(term, index, 0);
        }
    }

    /**
     * Begins a snapshot if the log has outgrown the newest one. Also writes twice as many snapshots as Ratis triggers,
     * so that there are always two when Ratis gets the index of the older one.
     */
    private void applied(long term, long index, int bytes) {
        updateLastAppliedTermIndex(term, index);
        boolean isOutgrown = snapshots.isOutgrownWith(bytes) && limitsLog;
        if (getLifeCycleState() != LifeCycle.State.RUNNING || !isOwnGroup() || !manifest.isSettled()) {
            return;
        }
        // Ratis ignores the request unless it has applied an entry after the newest snapshot, and it has not counted
        // this entry yet.
        if (outgrownIndex >= 0 && outgrownIndex <= snapshots.olderIndex() && index - 1 > snapshots.newestIndex()) {
            outgrownIndex = -1;
            snapshots.later(this::requestPurge);
        }
        if (isOutgrown && outgrownIndex < 0) {
            outgrownIndex = snapshots.newestIndex();
        }
        snapshots.beginIfDue(manifest, term, isOutgrown ? 1 : Math.max(1, autoTriggerThreshold / 2));
    }

    /** Runs on the writer's thread. The purge gap is meant for the application's log, so a large log ignores it. */
    private void onSnapshotWritten(long index) {
        try {
            RaftServer.Division division = getServer().join().getDivision(getGroupId());
            if (index - division.getRaftLog().getStartIndex() > BackgroundSnapshot.MIN_LOG_ENTRIES
                    || LogSegments.bytes(Objects.requireNonNull(raftStorage)) > BackgroundSnapshot.MIN_LOG_BYTES) {
                PurgeGapFix.allowNextPurge(division);
            }
        } catch (IOException e) {
            LOG.debug("Group {} was just removed", getGroupId(), e);
        }
    }

    /**
     * Makes Ratis call {@link #takeSnapshot} for this group. A purge belongs on the thread that applies the log, where
     * Ratis also checks the members and the server's settings. After a failure, the next snapshot purges more.
     */
    private void requestPurge() {
        isPurging = true;
        var request = SnapshotManagementRequest.newCreate(
                ClientId.randomId(), getId(), getGroupId(), 0, IDLE_SNAPSHOT_TIMEOUT.toMillis(), 1);
        var _ = getServer()
                .thenCompose(server -> server.snapshotManagementAsync(request))
                .whenComplete((reply, failure) -> isPurging = false);
    }

    /**
     * Returns false while the group may belong to another state machine, which would later load a snapshot in this
     * directory as its own.
     */
    private boolean isOwnGroup() {
        return !isForeign && manifest.history() != null;
    }

    /**
     * Returns the index up to which Ratis purges the log, or -1.
     *
     * <p>If the auto-trigger threshold or {@link #requestPurge} caused the call, this is the index of the older of the
     * two newest snapshots. If the newest one is damaged, the log still has all entries after the older one. Keeping a
     * fixed number of entries would not ensure that, because Ratis counts them from the end of the log. Ratis calls
     * again after the next entries until there is such an index.
     *
     * <p>If an operator requested the snapshot, or the server stops, this method writes a new one. Ratis does not call
     * again; see {@link #requested}.
     */
    @Override
    public long takeSnapshot() throws IOException {
        TermIndex applied = getLastAppliedTermIndex();
        boolean possible = getLifeCycleState() == LifeCycle.State.RUNNING
                && isOwnGroup()
                && manifest.isSettled()
                && manifest.appliedIndex() >= 0
                && applied.getIndex() == manifest.appliedIndex();
        if (!possible) {
            return RaftLog.INVALID_LOG_INDEX;
        }
        boolean isTriggered = applied.getIndex() - reportedIndex >= autoTriggerThreshold;
        long limit = purgeLimit(applied, isTriggered || isPurging);
        if (limit < reportedIndex || (limit == reportedIndex && isTriggered && !isPurging)) {
            return RaftLog.INVALID_LOG_INDEX;
        }
        reportedIndex = limit;
        if (ignoresSilentMembers) {
            purgePastSilentMembers(limit);
        }
        return limit;
    }

    private void purgePastSilentMembers(long limit) throws IOException {
        // The leased entry itself stays too, because the leader names it when it sends the next one.
        long end = Math.min(Math.min(limit, snapshots.olderIndex()), leastLeased.getAsLong() - 1);
        try {
            SilentMembers.purgePast(
                    getServer().join().getDivision(getGroupId()), end, observer::silence, manifest.log());
        } catch (GroupMismatchException e) {
            LOG.debug("Group {} was just removed", getGroupId(), e);
        }
    }

    /**
     * Replies with the newest snapshot, also in an automatic call, because Ratis merges an operator's request with that
     * call. After a request or a stop, a short log stays, so that a member that is down during two restarts needs no
     * snapshot.
     */
    private long purgeLimit(TermIndex applied, boolean isAutomatic) throws IOException {
        long newest = isAutomatic ? snapshots.newestIndex() : requested(applied);
        try {
            RaftServer.Division division = getServer().join().getDivision(getGroupId());
            boolean hasReplied = keepsLogOfOlder && SnapshotReplyFix.reply(division, newest);
            long older = snapshots.olderIndex();
            if (isAutomatic || !hasReplied) {
                return isAutomatic ? older : newest;
            }
            return older - division.getRaftLog().getStartIndex() >= Log.PURGE_GAP_DEFAULT
                    ? older
                    : RaftLog.INVALID_LOG_INDEX;
        } catch (GroupMismatchException removed) {
            return RaftLog.INVALID_LOG_INDEX;
        }
    }

    /**
     * Begins a snapshot and waits for it, at most {@link #IDLE_SNAPSHOT_TIMEOUT}. Once a client waits for a log entry,
     * waits at most {@link #BUSY_SNAPSHOT_TIMEOUT} longer. After a timeout, returns the index of the previous snapshot.
     * Throws if there is none, because Ratis would report -1 to the operator as a success.
     */
    private long requested(TermIndex applied) throws IOException {
        snapshots.begin(manifest, applied.getTerm());
        long end = System.nanoTime() + IDLE_SNAPSHOT_TIMEOUT.toNanos();
        boolean isBusy = false;
        try {
            while (!snapshots.awaitWritten(POLL_INTERVAL) && System.nanoTime() - end < 0) {
                if (!isBusy && hasWaitingEntry(applied.getIndex())) {
                    isBusy = true;
                    end = Math.min(end, System.nanoTime() + BUSY_SNAPSHOT_TIMEOUT.toNanos());
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("The server is closing");
        }
        long taken = snapshots.newestIndex();
        if (taken < 0 && !snapshots.hasEnded()) {
            snapshots.later(this::replyWithFirstSnapshot);
            throw new IOException(
                    "There is no snapshot yet: the first one is still being written, or it failed. Try again");
        }
        return taken;
    }

    /**
     * Runs after the first snapshot was written. Ratis only logs an exception of {@link #takeSnapshot}, so the request
     * and all its repetitions would otherwise wait for its timeout.
     */
    private void replyWithFirstSnapshot() {
        long index = snapshots.newestIndex();
        try {
            if (index >= 0) {
                var _ = SnapshotReplyFix.reply(getServer().join().getDivision(getGroupId()), index);
            }
        } catch (IOException e) {
            LOG.debug("Group {} was just removed", getGroupId(), e);
        }
    }

    /**
     * Returns true if a client waits for an entry after {@code applied}. Entries that Ratis itself commits after each
     * client entry do not count.
     */
    private boolean hasWaitingEntry(long applied) throws IOException {
        RaftLog log;
        try {
            log = getServer().join().getDivision(getGroupId()).getRaftLog();
        } catch (GroupMismatchException removed) {
            return false;
        }
        for (long index = applied + 1; index <= log.getLastCommittedIndex(); index++) {
            LogEntryProto entry = log.get(index);
            if (entry != null && entry.hasStateMachineLogEntry()) {
                return true;
            }
        }
        return false;
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return files;
    }

    /**
     * Always fails: read a node's own manifest instead. {@code FileReplication.awaitCurrent} makes such reads
     * linearizable.
     */
    @Override
    public CompletableFuture<Message> query(Message request) {
        return CompletableFuture.failedFuture(new StateMachineException(
                "A manifest does not answer linearizable queries: call awaitCurrent() on a node, then read its manifest"
                        + ONLY_FILES));
    }

    /** Handles a request from another member; see {@link #answerMembers}. */
    @Override
    public CompletableFuture<Message> queryStale(Message request, long minIndex) {
        Function<ByteString, Optional<ByteString>> handler = memberHandler;
        if (handler == null) {
            return CompletableFuture.failedFuture(new StateMachineException("This node does not answer queries yet"));
        }
        try {
            return handler.apply(request.getContent())
                    .map(response -> CompletableFuture.completedFuture(Message.valueOf(response)))
                    .orElseGet(() -> CompletableFuture.failedFuture(
                            new StateMachineException("A manifest answers only the questions of members")));
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(
                    new StateMachineException("The query was refused: " + e.getMessage()));
        }
    }

    @Override
    public void notifyConfigurationChanged(long term, long index, RaftConfigurationProto configuration) {
        Set<NodeId> members = new TreeSet<>();
        addMembers(configuration.getPeersList(), members);
        addMembers(configuration.getOldPeersList(), members);
        addMembers(configuration.getListenersList(), members);
        addMembers(configuration.getOldListenersList(), members);
        tell(o -> o.configurationChanged(index, Set.copyOf(members)));
    }

    private static void addMembers(Iterable<RaftPeerProto> peers, Set<NodeId> members) {
        for (RaftPeerProto peer : peers) {
            members.add(RaftIds.nodeId(peer.getId()));
        }
    }

    @Override
    public void notifyLogFailed(Throwable cause, @Nullable LogEntryProto failedEntry) {
        tell(o -> o.logFailed(cause));
    }

    /**
     * Ratis can keep a removed group in the heap, through streams that it has left open to a follower. So this object
     * drops the manifest and all other parts of the group.
     */
    @Override
    public void notifyGroupRemove() {
        observer.groupRemoved();
        Manifest empty = new Manifest(manifest.group());
        empty.pause();
        manifest = empty;
        observer = StateMachineObserver.NONE;
        memberHandler = null;
    }

    private void tell(Consumer<StateMachineObserver> event) {
        try {
            event.accept(observer);
        } catch (RuntimeException e) {
            manifest.log().error(LOG, "an observer threw an exception; the manifest continues", e);
        }
    }

    /** Waits for the current snapshot, with a timeout. Idempotent. */
    @Override
    public void close() {
        manifest.pause();
        getLifeCycle().checkStateAndClose(snapshots::close);
    }

    /** The reason why the manifest has stopped, or null. */
    public @Nullable StoppedBefore stopped() {
        return manifest.stopped();
    }
}
