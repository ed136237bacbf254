package io.filereplication.shipping;

import io.filereplication.SnapshotId;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Closer;
import io.filereplication.log.NodeLog;
import io.filereplication.workaround.InstalledSnapshotFix;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.proto.RaftProtos.StateMachineLogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Wraps the application's state machine, and routes the calls of Ratis that concern snapshots to the classes of this package. The
 * application's state machine sees the same calls as when Ratis itself installs a snapshot.
 */
public final class ShippedStateMachine
        implements StateMachine, StateMachine.FollowerEventApi, InstalledSnapshotFix.Downloading {
    private static final Logger LOG = LoggerFactory.getLogger(ShippedStateMachine.class);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(1);

    private final StateMachine own;
    private final RaftGroupId group;
    private final SnapshotParts.Opener opener;
    private final long entriesPerSnapshot;
    private final Reload reload;

    /** Null until Ratis initializes the group. */
    private volatile @Nullable Opened opened;

    private record Opened(
            RaftServer server,
            SnapshotParts parts,
            NotificationHandler notifications,
            SnapshotInstaller installer,
            CatchUpLease lease,
            SnapshotPublisher publisher,
            LogRetention retention,
            ShippedEvents events) {}

    /** {@code entriesPerSnapshot}: the number of log entries after which Ratis requests a snapshot. */
    public ShippedStateMachine(
            StateMachine own, RaftGroupId group, SnapshotParts.Opener opener, long entriesPerSnapshot) {
        this.own = own;
        this.group = group;
        this.opener = opener;
        this.entriesPerSnapshot = entriesPerSnapshot;
        this.reload = new Reload(own, group);
    }

    /** The application's state machine. */
    public StateMachine own() {
        return own;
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
        if (!id.equals(group)) {
            throw new IOException("The state machine was wrapped for " + group + ", but the server uses it for " + id
                    + ": pass that id to wrap(), or use setStateMachineRegistry(plugin.registry(...))");
        }
        NodeLog log = NodeLog.of(RaftIds.nodeId(server.getId()), RaftIds.groupId(group), System::nanoTime);
        Installation before = Installation.open(storage, log);
        SnapshotId begun = before.begun();
        if (begun != null) {
            log.info(LOG, "goes on installing snapshot {}, which was interrupted", begun);
            before.exchange();
        }
        own.initialize(server, id, storage);
        boolean isOpen = false;
        Opened now;
        try {
            if (begun != null) {
                reload.loadUnlessLoaded(begun, before);
                before.loaded();
            } else {
                reload.onStarted(log);
            }
            long loaded = Indexes.snapshot(own);
            boolean wasInstalled = before.deleteOldLog(loaded);
            // Most state machines know their directories only now.
            Installation installation =
                    before.moveTo(SnapshotDirectories.of(storage, own.getStateMachineStorage(), group));
            installation.discardReplaced();
            now = wire(server, installation);
            now.retention().onLoaded();
            if (wasInstalled) {
                now.lease().begin(loaded);
            }
            opened = now;
            isOpen = true;
        } finally {
            if (!isOpen) {
                Closer.closeQuietly(own);
            }
        }
        now.parts().scheduler().executeSoon(now.installer()::deleteDiscarded);
        now.parts().scheduler().executeSoon(this::poll);
    }

    private Opened wire(RaftServer server, Installation installation) throws IOException {
        SnapshotDirectories directories = installation.directories();
        SnapshotParts parts = opener.open(server, directories.work(), directories.downloaded());
        CatchUpLease lease = new CatchUpLease(own, server.getId(), parts.download());
        SnapshotInstaller installer = new SnapshotInstaller(reload, installation, parts, lease);
        StoreHistory history = new StoreHistory(parts, installer);
        SnapshotPublisher publisher = new SnapshotPublisher(own, directories.files(), parts, installer, history);
        return new Opened(
                server,
                parts,
                new NotificationHandler(own, parts, installer, history),
                installer,
                lease,
                publisher,
                new LogRetention(own, publisher, parts.store()::leastNeeded, entriesPerSnapshot),
                new ShippedEvents(own, RaftGroupMemberId.valueOf(server.getId(), group), installation::onGroupRemoved));
    }

    /** Finds changes that nobody reports: the log continues without the download, this member has caught up, a snapshot was written in the background. */
    private void poll() {
        Opened now = opened();
        now.parts().scheduler().executeAfter(POLL_INTERVAL, this::poll);
        RaftServer.Division division = division(now.server());
        if (division != null) {
            now.notifications().dropObsoleteDownload(division.getRaftLog());
            now.lease().renew(division);
        }
        now.publisher().offerSoon();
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

    // A snapshot of another member.

    void onHeartbeat(AppendEntriesRequestProto heartbeat) {
        Opened now = opened;
        if (now != null) {
            now.parts().leader().onHeartbeat(heartbeat);
        }
    }

    /** Decides the reply to a leader's notification. Never blocks. */
    GateDecision decide(InstallSnapshotRequestProto request) {
        Opened now = opened;
        RaftServer.Division division = now == null ? null : division(now.server());
        return now == null || division == null
                ? new GateDecision.Wait(-1)
                : now.notifications().decide(request, division);
    }

    /** The number of snapshots of other members that this process has loaded. */
    public long installations() {
        Opened now = opened;
        return now == null ? 0 : now.installer().installations();
    }

    @Override
    public @Nullable TermIndex downloaded() {
        Opened now = opened;
        return now == null ? null : now.notifications().downloaded();
    }

    /** Called under the group's lock when the snapshot is downloaded. Ratis then calls {@link #pause} and {@link #reinitialize}. */
    @Override
    public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
        Opened now = opened();
        SnapshotId begun = first.getIndex() == 0
                ? null
                : now.installer().begin(now.notifications().configuration());
        return begun == null
                ? none()
                : CompletableFuture.completedFuture(TermIndex.valueOf(begun.term(), begun.index()));
    }

    @SuppressWarnings("NullAway") // Ratis uses null for "no snapshot".
    private static CompletableFuture<TermIndex> none() {
        return CompletableFuture.completedFuture(null);
    }

    @Override
    public void pause() {
        opened().installer().pause();
    }

    @Override
    public void reinitialize() throws IOException {
        Opened now = opened();
        if (now.installer().reinitialize()) {
            now.retention().onLoaded();
        }
    }

    /** The snapshot that Ratis must see: the new one as soon as its installation has begun. */
    @Override
    public @Nullable SnapshotInfo getLatestSnapshot() {
        Opened now = opened;
        SnapshotId snapshot = now == null ? null : now.installer().installing();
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
    public LifeCycle.State getLifeCycleState() {
        return reload.state();
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        CompletableFuture<Message> reply = own.applyTransaction(transaction);
        reload.track(reply);
        return reply;
    }

    @Override
    public EventApi event() {
        Opened now = opened;
        return now == null ? own.event() : now.events();
    }

    // A snapshot of this member.

    @Override
    public long takeSnapshot() throws IOException {
        return opened().retention().takeSnapshot();
    }

    @Override
    public TermIndex getLastAppliedTermIndex() {
        Opened now = opened;
        return now == null ? own.getLastAppliedTermIndex() : now.retention().lastApplied();
    }

    @Override
    public void close() throws IOException {
        Opened now = opened;
        if (now != null) {
            now.publisher().close();
        }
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
    public LeaderEventApi leaderEvent() {
        return own.leaderEvent();
    }

    @Override
    public FollowerEventApi followerEvent() {
        return this;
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
    public String toStateMachineLogEntryString(StateMachineLogEntryProto entry) {
        return own.toStateMachineLogEntryString(entry);
    }

    /** The name of the application's state machine, for Ratis's log lines. */
    @Override
    public String toString() {
        return own.toString();
    }
}
