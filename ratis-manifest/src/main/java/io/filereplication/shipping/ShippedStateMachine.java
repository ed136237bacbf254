package io.filereplication.shipping;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.StorageException;
import io.filereplication.shipping.GateDecision.Situation;
import io.filereplication.snapshot.SnapshotDownload;
import io.filereplication.snapshot.SnapshotStore.OwnFile;
import io.filereplication.workaround.InstalledSnapshotFix;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.LongAdder;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.proto.RaftProtos.StateMachineLogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.MD5FileUtil;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stands between Ratis and the application's state machine, and exchanges its files when the leader's log does not reach back far
 * enough. The application's state machine sees the same calls as when Ratis itself has installed a snapshot.
 *
 * <p>It also offers each new snapshot to the other members, and tells Ratis of an older one while a member still needs the log. So
 * that member finds the entries that follow its snapshot.
 */
public final class ShippedStateMachine
        implements StateMachine, StateMachine.FollowerEventApi, InstalledSnapshotFix.Downloading {
    private static final Logger LOG = LoggerFactory.getLogger(ShippedStateMachine.class);

    /** Time between two calls of {@link #look}. */
    private static final Duration LOOK = Duration.ofSeconds(1);

    /** Pause after a failed attempt to offer a snapshot. */
    private static final Duration OFFER_AGAIN = Duration.ofMinutes(1);

    private final StateMachine own;
    private final RaftGroupId group;
    private final SnapshotParts.Opener opener;
    private final long entriesPerSnapshot;
    private final AtomicBoolean isOffering = new AtomicBoolean();
    private final AtomicBoolean isChangingHistory = new AtomicBoolean();

    private final LongAdder installations = new LongAdder();

    private volatile @Nullable Opened opened;
    /** The snapshot that Ratis was told to install, until the state machine has loaded it. Written under the lock of this object. */
    private volatile @Nullable SnapshotId installing;

    /**
     * Snapshots from this index on are being written, or have failed. They are not offered, although the state machine may name them:
     * {@code SimpleStateMachineStorage} names any file that it finds, until it knows a snapshot.
     */
    private volatile long unfinished = Long.MAX_VALUE;

    private volatile @Nullable SnapshotId offered;
    /** The last snapshot that could not be offered. Each attempt hashes its files. */
    private volatile @Nullable SnapshotId failed;

    private volatile long offerAgainNanos;
    private volatile boolean isClosed;
    /** The question of the leader that was answered last. */
    private volatile @Nullable Asked asked;
    /** The leader's members, from its last question. Ratis does not pass them to {@link #notifyInstallSnapshotFromLeader}. */
    private volatile LogEntryProto configuration = LogEntryProto.getDefaultInstance();

    /** The last snapshot of {@link #own}. Only the updater thread uses this field and the next two, except before it starts. */
    private long taken = RaftLog.INVALID_LOG_INDEX;
    /** The snapshot that Ratis knows of. It must never go back. */
    private long told = RaftLog.INVALID_LOG_INDEX;
    /** True if Ratis's next call of {@link #takeSnapshot} comes only because Ratis has not heard of the last snapshot. */
    private boolean isAskedAgain;

    /** Set from an installation until this member has caught up with the log. Written under the lock of this object. */
    private volatile @Nullable CatchUp catchUp;

    /** The thread that applies the log; null before the first snapshot. */
    private volatile @Nullable Thread updater;

    private record Opened(RaftServer server, Path files, Installation installation, SnapshotParts parts) {}

    private record Asked(long first, long durable) {}

    /** The index of the installed snapshot, and the group's last committed entry at the last look, or {@link Long#MAX_VALUE}. */
    private record CatchUp(long installed, long committed) {}

    /** {@code entriesPerSnapshot}: the number of log entries after which Ratis asks for a snapshot. */
    public ShippedStateMachine(
            StateMachine own, RaftGroupId group, SnapshotParts.Opener opener, long entriesPerSnapshot) {
        this.own = own;
        this.group = group;
        this.opener = opener;
        this.entriesPerSnapshot = entriesPerSnapshot;
    }

    private Opened opened() {
        Opened now = opened;
        if (now == null) {
            throw new IllegalStateException("Ratis has not initialized group " + group);
        }
        return now;
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId id, RaftStorage storage) throws IOException {
        Path root = storage.getStorageDir().getRoot().toPath();
        Path directory = root.resolve(FilePath.RESERVED_SEGMENT);
        if (storage.getMetadataFile().getMetadata().getTerm() == 0) {
            // Ratis has just formatted the group. What an earlier group with this id has left must not come back.
            Installation.deleteAll(directory);
        }
        Files.createDirectories(directory);
        SnapshotParts parts = opener.open(server, root, Installation.downloadedIn(directory));
        boolean whole = false;
        try {
            Installation installation = new Installation(storage, directory, parts.log());
            Path files = storage.getStorageDir().getStateMachineDir().toPath();
            opened = new Opened(server, files, installation, parts);
            SnapshotId begun = installation.begun();
            if (begun != null) {
                parts.log().info(LOG, "goes on installing snapshot {}, which was interrupted", begun);
                installation.exchange();
            }
            own.initialize(server, id, storage);
            if (begun != null) {
                requireLoaded(begun);
                installation.loaded();
            }
            refuseOtherDirectory(files);
            taken = latest();
            told = taken;
            if (installation.deleteOldLog(taken)) {
                catchUp = new CatchUp(taken, Long.MAX_VALUE);
            }
            installation.discardReplaced();
            whole = true;
        } finally {
            if (!whole) {
                parts.close().run();
            }
        }
        parts.scheduler().executeSoon(this::deleteDiscarded);
        parts.scheduler().executeSoon(this::look);
    }

    private void refuseOtherDirectory(Path files) throws IOException {
        StateMachineStorage storage = own.getStateMachineStorage();
        if (storage != null
                && storage.getSnapshotDir() != null
                && !storage.getSnapshotDir().toPath().toAbsolutePath().equals(files.toAbsolutePath())) {
            throw new IOException("The state machine of group " + group + " has its snapshots in "
                    + storage.getSnapshotDir() + ", but shipSnapshots() needs them below " + files);
        }
    }

    /** The index of the state machine's newest snapshot, or -1. */
    private long latest() {
        SnapshotInfo info = own.getLatestSnapshot();
        return info == null ? RaftLog.INVALID_LOG_INDEX : info.getIndex();
    }

    /** Throws if the state machine has not loaded this snapshot. The leader counts it as installed here, so an older state must not go on. */
    private void requireLoaded(SnapshotId snapshot) throws IOException {
        SnapshotInfo info = own.getLatestSnapshot();
        TermIndex loaded = info == null ? null : info.getTermIndex();
        // A state machine may write a newer snapshot while it loads this one.
        if (loaded == null
                || loaded.getIndex() < snapshot.index()
                || (loaded.getIndex() == snapshot.index() && loaded.getTerm() != snapshot.term())) {
            throw new IOException(
                    "The state machine of group " + group + " did not load snapshot " + snapshot + " from "
                            + opened().files() + ", its newest one is " + loaded
                            + ". The node stops, because the group counts on this snapshot."
                            + " The old files are in " + opened().installation().replaced());
        }
    }

    private void deleteDiscarded() {
        Opened now = opened();
        try {
            now.installation().deleteDiscarded();
        } catch (IOException | UncheckedIOException e) {
            now.parts().log().failure(LOG, "cannot delete the files that a snapshot has replaced: {}", e.toString());
        }
    }

    // The leader asks to install a snapshot.

    void onHeartbeat(AppendEntriesRequestProto heartbeat) {
        Opened now = opened;
        if (now != null) {
            now.parts().leader().onHeartbeat(heartbeat);
        }
    }

    /** Decides what to reply to the leader, and begins a download if one is needed. Never blocks. */
    GateDecision answer(InstallSnapshotRequestProto request) {
        Opened now = opened;
        RaftServer.Division division = now == null ? null : division(now.server());
        if (now == null || division == null) {
            return new GateDecision.Wait(-1);
        }
        SnapshotDownload download = now.parts().download();
        long first = request.getNotification().getFirstAvailableTermIndex().getIndex();
        boolean isVerified =
                durable(division.getRaftLog()) < first && first > 0 && verifyDownload(now.parts(), request);
        GateDecision decision = GateDecision.of(situation(first, division.getRaftLog(), download, isVerified));
        // A former leader would take an index in the reply as a confirmation of its own entries, and commit them.
        // The term is read after the log. Ratis tells that leader the new term with the next heartbeat.
        if (request.getLeaderTerm() < division.getInfo().getCurrentTerm()) {
            return new GateDecision.Wait(-1);
        }
        configuration = request.getLastRaftConfigurationLogEntryProto();
        // If the leader does not name its history, the download accepts no offer, and reports why.
        boolean mayDownload = isVerified || now.parts().leader().isLeaderSilent();
        if (mayDownload && decision instanceof GateDecision.Wait wait && wait.least() >= 0) {
            ifNotInstalling(() -> download.need(wait.least()));
        }
        return decision;
    }

    /**
     * Returns true if the download and its snapshot fit the sender of this notification. They may be left from another leader, and are
     * dropped if they do not fit. Returns false until the leader's commit index and history are known.
     */
    private boolean verifyDownload(SnapshotParts parts, InstallSnapshotRequestProto request) {
        LeaderCheck leader = parts.leader();
        NodeId sender = NodeId.of(request.getServerRequest().getRequestorId().toStringUtf8());
        if (!leader.knows(sender, request.getLeaderTerm())) {
            return false;
        }
        parts.members().accept(members(request.getLastRaftConfigurationLogEntryProto()));
        String history = leader.requiredHistory();
        if (history == null || !useHistory(parts, history)) {
            return false;
        }
        SnapshotId ready = parts.download().ready();
        if (ready != null && !leader.covers(ready)) {
            // Its files stay in the store, so nothing is fetched again if a new leader's commit index was only behind.
            ifNotInstalling(parts.download()::forget);
        }
        return true;
    }

    /** Returns true if the store has this history. Otherwise changes it in the background. */
    private boolean useHistory(SnapshotParts parts, String history) {
        if (history.equals(parts.store().history())) {
            return !isChangingHistory.get();
        }
        if (!isChangingHistory.compareAndSet(false, true)) {
            return false;
        }
        parts.scheduler().executeSoon(() -> {
            try {
                ifNotInstalling(parts.download()::forget);
                parts.store().changeHistory(history);
                offered = null;
            } catch (StorageException e) {
                parts.log().failure(LOG, "cannot delete the snapshots of another history: {}", e.getMessage());
            } finally {
                isChangingHistory.set(false);
            }
        });
        return false;
    }

    private Situation situation(long first, RaftLog log, SnapshotDownload download, boolean isVerified) {
        TermIndex ready = isVerified ? downloaded() : null;
        if (ready != null && ready.equals(log.getTermIndex(ready.getIndex()))) {
            // The log has all entries of the snapshot, which proves that they are committed. An installation would
            // close the group.
            log.updateCommitIndex(ready.getIndex(), ready.getTerm(), false);
            ready = null;
        }
        long durable = durable(log);
        Asked before = asked;
        Asked present = new Asked(first, durable);
        // The next question after a repeated one counts as the first again. If only a reply was lost, the log goes on
        // right here, and an idle group never has a newer snapshot.
        asked = present.equals(before) ? null : present;
        ifNotInstalling(() -> download.forgetUpTo(durable));
        return new Situation(
                first,
                durable,
                ready == null ? RaftLog.INVALID_LOG_INDEX : ready.getIndex(),
                installing != null,
                present.equals(before));
    }

    /** The last committed entry that is on this disk, in the log or in a snapshot, or -1. */
    private long durable(RaftLog log) {
        return Math.max(latest(), Math.min(log.getLastCommittedIndex(), log.getFlushIndex()));
    }

    /** Changes the download, but never while its files are being installed. Another leader may ask meanwhile, on another thread. */
    private synchronized void ifNotInstalling(Runnable change) {
        if (installing == null) {
            change.run();
        }
    }

    /** Returns null unless the group's log is open. */
    private RaftServer.@Nullable Division division(RaftServer server) {
        try {
            RaftServer.Division division = server.getDivision(group);
            return division.getRaftLog().isOpened() ? division : null;
        } catch (IOException | IllegalStateException e) {
            LOG.debug("Ratis is just opening or removing group {}", group, e);
            return null;
        }
    }

    private static List<RaftPeer> members(LogEntryProto configuration) {
        RaftConfigurationProto named = configuration.getConfigurationEntry();
        return Stream.of(
                        named.getPeersList(),
                        named.getListenersList(),
                        named.getOldPeersList(),
                        named.getOldListenersList())
                .flatMap(List::stream)
                .map(ProtoUtils::toRaftPeer)
                .toList();
    }

    /** The number of snapshots of other members that this process has loaded. */
    public long installations() {
        return installations.sum();
    }

    /** The downloaded snapshot that waits for its installation, or null. */
    @Override
    public @Nullable TermIndex downloaded() {
        Opened now = opened;
        SnapshotId ready = now == null ? null : now.parts().download().ready();
        return ready == null ? null : TermIndex.valueOf(ready.term(), ready.index());
    }

    /** Called under the group's lock when the snapshot is here. Ratis then calls {@link #pause} and {@link #reinitialize}. */
    @Override
    public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
        Opened now = opened();
        SnapshotId ready;
        synchronized (this) {
            ready = now.parts().download().ready();
            if (ready == null || first.getIndex() == 0) {
                return none();
            }
            installing = ready;
        }
        try {
            now.installation().begin(ready, configuration);
        } catch (IOException e) {
            now.parts().log().failure(LOG, "cannot begin to install snapshot {}: {}", ready, e.toString());
            installing = null;
            return none();
        }
        return CompletableFuture.completedFuture(TermIndex.valueOf(ready.term(), ready.index()));
    }

    @SuppressWarnings("NullAway") // Ratis uses null for "no snapshot".
    private static CompletableFuture<TermIndex> none() {
        return CompletableFuture.completedFuture(null);
    }

    @Override
    public void pause() {
        try {
            own.pause();
        } catch (RuntimeException e) {
            // Ratis 3.3.0 now waits until the next start.
            opened().parts()
                    .log()
                    .error(
                            LOG,
                            "the state machine could not pause, so snapshot {} is installed when this node is started again",
                            installing,
                            e);
            throw e;
        }
    }

    @Override
    public void reinitialize() throws IOException {
        SnapshotId snapshot = installing;
        if (snapshot == null) {
            own.reinitialize();
            return;
        }
        Opened now = opened();
        try {
            now.installation().exchange();
            own.reinitialize();
            requireLoaded(snapshot);
            now.installation().loaded();
        } catch (IOException | RuntimeException e) {
            now.parts()
                    .log()
                    .error(
                            LOG,
                            "cannot install snapshot {}, and stops this group: {}. The old files stay in {}, and the next start tries the new ones again",
                            snapshot,
                            e.toString(),
                            now.installation().replaced(),
                            e);
            throw e;
        }
        taken = latest();
        told = taken;
        installations.increment();
        now.parts().log().info(LOG, "has installed snapshot {}", snapshot);
        now.parts().members().accept(List.of());
        synchronized (this) {
            now.parts().download().forget();
            catchUp = new CatchUp(snapshot.index(), Long.MAX_VALUE);
            installing = null;
        }
        now.parts().scheduler().executeSoon(this::deleteDiscarded);
    }

    /** After an installation, renews the lease on the members' logs until this member is at most one {@link #LOOK} behind. */
    private void renewLease(Opened now) {
        CatchUp before = catchUp;
        RaftServer.Division division = before == null ? null : division(now.server());
        if (before == null || division == null) {
            return;
        }
        long heard = division.getCommitInfos().stream()
                .filter(info ->
                        !info.getServer().getId().equals(now.server().getId().toByteString()))
                .mapToLong(CommitInfoProto::getCommitIndex)
                .max()
                .orElse(RaftLog.INVALID_LOG_INDEX);
        // Ratis ignores the commit indexes in heartbeats while this member needs a snapshot.
        long committed = heard < before.installed() ? Long.MAX_VALUE : heard;
        TermIndex applied = own.getLastAppliedTermIndex();
        if (applied == null) {
            return;
        }
        boolean isBehind = applied.getIndex() < Math.min(before.committed(), committed);
        synchronized (this) {
            if (!before.equals(catchUp)) {
                return;
            }
            catchUp = isBehind ? new CatchUp(before.installed(), committed) : null;
        }
        if (isBehind) {
            now.parts().download().leaseLog(new SnapshotId(applied.getTerm(), applied.getIndex()));
        } else {
            now.parts().download().endLease();
        }
    }

    // The state machine writes a snapshot.

    @Override
    public long takeSnapshot() throws IOException {
        updater = Thread.currentThread();
        long index = isAskedAgain ? taken : takeOwnSnapshot();
        isAskedAgain = false;
        offerSoon();
        if (index < 0) {
            return index;
        }
        taken = Math.max(taken, index);
        // The entry itself stays too, because the leader names it when it sends the next one.
        told = Math.max(told, Math.min(taken, leastNeeded() - 1));
        return told;
    }

    private long takeOwnSnapshot() throws IOException {
        unfinished = Math.min(unfinished, applied());
        long index = own.takeSnapshot();
        unfinished = Long.MAX_VALUE;
        return index;
    }

    private long leastNeeded() {
        return opened().parts().store().leastNeeded();
    }

    /**
     * While a member needs the log, Ratis knows only an older snapshot, and would ask for the next one after each entry: it would wait for the
     * entry, list the snapshots, and write a line to its log. It decides that on the thread that applies the log, and calls this method there
     * for nothing else. So that thread hears of no new entries until a snapshot is due or the lease has ended.
     */
    @Override
    public TermIndex getLastAppliedTermIndex() {
        TermIndex last = own.getLastAppliedTermIndex();
        if (last == null || Thread.currentThread() != updater) {
            return last;
        }
        boolean isEarly = last.getIndex() - told >= entriesPerSnapshot && last.getIndex() - taken < entriesPerSnapshot;
        boolean isQuiet = isEarly && leastNeeded() <= taken;
        isAskedAgain = isEarly && !isQuiet;
        return isQuiet ? TermIndex.valueOf(last.getTerm(), told) : last;
    }

    private long applied() {
        TermIndex last = own.getLastAppliedTermIndex(); // Ratis allows null
        return last == null ? RaftLog.INVALID_LOG_INDEX : last.getIndex();
    }

    /** Finds changes that nobody reports: the log goes on without the download, this member has caught up, a snapshot was written in the background. */
    private void look() {
        Opened now = opened();
        now.parts().scheduler().schedule(LOOK, () -> now.parts().scheduler().executeSoon(this::look));
        RaftServer.Division division = installing == null ? division(now.server()) : null;
        if (division != null) {
            long durable = durable(division.getRaftLog());
            ifNotInstalling(() -> now.parts().download().forgetUpTo(durable));
        }
        renewLease(now);
        offerSoon();
    }

    private void offerSoon() {
        SnapshotParts parts = opened().parts();
        String history = parts.leader().ownHistory();
        // Without a history of its own, the store may hold a download of the leader's history.
        if (history.isEmpty() ? !parts.store().history().isEmpty() : !useHistory(parts, history)) {
            return;
        }
        SnapshotInfo info = installing == null ? own.getLatestSnapshot() : null;
        if (info == null || info.getIndex() < 0 || info.getIndex() >= unfinished) {
            return;
        }
        SnapshotId id = new SnapshotId(info.getTerm(), info.getIndex());
        boolean isDue = !id.equals(failed) || System.nanoTime() - offerAgainNanos >= 0;
        if (!id.equals(offered) && isDue && isOffering.compareAndSet(false, true)) {
            if (!opened().parts().scheduler().tryExecute(() -> offer(id, info))) {
                isOffering.set(false);
            }
        }
    }

    private void offer(SnapshotId id, SnapshotInfo info) {
        Opened now = opened();
        try {
            now.parts().store().add(id, ownFiles(info, now.files()));
            offered = id;
        } catch (StorageException e) {
            failed = id;
            offerAgainNanos = System.nanoTime() + OFFER_AGAIN.toNanos();
            // The state machine may delete an old snapshot at any time. The newer one is offered soon.
            if (latest() == id.index() && !isClosed) {
                now.parts().log().failure(LOG, "cannot offer snapshot {} to other members: {}", id, e.getMessage());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            isOffering.set(false);
        }
    }

    /** Ratis leaves a {@code .md5} file beside each installed file. So a state machine may need one that it writes, but does not name. */
    private static List<OwnFile> ownFiles(SnapshotInfo info, Path directory) throws StorageException {
        Map<String, OwnFile> files = new LinkedHashMap<>();
        for (FileInfo file : info.getFiles()) {
            OwnFile named = ownFile(file, directory);
            files.put(named.name(), named);
            Path md5 = Path.of(named.path() + MD5FileUtil.MD5_SUFFIX);
            if (named.md5() == null && Files.isRegularFile(md5)) {
                String name = named.name() + MD5FileUtil.MD5_SUFFIX;
                files.putIfAbsent(name, new OwnFile(name, md5, null));
            }
        }
        return List.copyOf(files.values());
    }

    private static OwnFile ownFile(FileInfo file, Path directory) throws StorageException {
        Path path = file.getPath().toAbsolutePath().normalize();
        Path root = directory.toAbsolutePath().normalize();
        if (!path.startsWith(root)) {
            throw new StorageException(path + " is not below " + root);
        }
        return new OwnFile(
                root.relativize(path).toString(),
                path,
                file.getFileDigest() == null ? null : file.getFileDigest().toString());
    }

    /** The snapshot that Ratis must believe in: the new one as soon as its installation has begun. */
    @Override
    public @Nullable SnapshotInfo getLatestSnapshot() {
        SnapshotId snapshot = installing;
        if (snapshot == null) {
            return own.getLatestSnapshot();
        }
        return new SnapshotInfo() {
            @Override
            public TermIndex getTermIndex() {
                return TermIndex.valueOf(snapshot.term(), snapshot.index());
            }

            @Override
            public List<FileInfo> getFiles() {
                return List.of();
            }
        };
    }

    @Override
    public void close() throws IOException {
        isClosed = true;
        Opened now = opened;
        try {
            own.close();
        } finally {
            if (now != null) {
                now.parts().close().run();
            }
        }
    }

    // Everything else is the application's.

    @Override
    public void notifyExtendedNoLeader(RoleInfoProto role) {
        own.followerEvent().notifyExtendedNoLeader(role);
    }

    @Override
    public DataApi data() {
        return own.data();
    }

    @Override
    public EventApi event() {
        return own.event();
    }

    @Override
    public LeaderEventApi leaderEvent() {
        return own.leaderEvent();
    }

    @Override
    public FollowerEventApi followerEvent() {
        return this;
    }

    @Override
    public LifeCycle.State getLifeCycleState() {
        return own.getLifeCycleState();
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return own.getStateMachineStorage();
    }

    @Override
    public CompletableFuture<Message> query(Message request) {
        return own.query(request);
    }

    @Override
    public CompletableFuture<Message> queryStale(Message request, long minIndex) {
        return own.queryStale(request, minIndex);
    }

    @Override
    public TransactionContext startTransaction(RaftClientRequest request) throws IOException {
        return own.startTransaction(request);
    }

    @Override
    public TransactionContext startTransaction(LogEntryProto entry, RaftPeerRole role) {
        return own.startTransaction(entry, role);
    }

    @Override
    public TransactionContext preAppendTransaction(TransactionContext transaction) throws IOException {
        return own.preAppendTransaction(transaction);
    }

    @Override
    public TransactionContext cancelTransaction(TransactionContext transaction) throws IOException {
        return own.cancelTransaction(transaction);
    }

    @Override
    public TransactionContext applyTransactionSerial(TransactionContext transaction)
            throws InvalidProtocolBufferException {
        return own.applyTransactionSerial(transaction);
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        return own.applyTransaction(transaction);
    }

    @Override
    public String toStateMachineLogEntryString(StateMachineLogEntryProto entry) {
        return own.toStateMachineLogEntryString(entry);
    }

    /** The name of the application's state machine, for Ratis's log lines. */
    @Override
    public String toString() {
        return own.toString();
    }
}
