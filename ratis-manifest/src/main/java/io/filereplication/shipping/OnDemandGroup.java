package io.filereplication.shipping;

import io.filereplication.Checkpoints;
import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.disk.DurableFiles;
import io.filereplication.disk.Trees;
import io.filereplication.log.NodeLog;
import io.filereplication.snapshot.CheckpointSource;
import io.filereplication.snapshot.Histories;
import io.filereplication.snapshot.SnapshotDownload;
import io.filereplication.snapshot.SnapshotStore;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.NotificationProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.function.CheckedSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Ships the checkpoints of a state machine that is not wrapped. This class drives a {@link ShippedGroup}, which has the
 * download, the leases and the recovery. An installation has these steps:
 *
 * <ol>
 *   <li>The gate passes the leader's notification when the checkpoint is downloaded. From now on, Ratis rejects log
 *       entries.
 *   <li>The application installs the checkpoint, on a worker.
 *   <li>The leader's next notification collects the result. If none comes, this class sends one in the leader's name,
 *       because Ratis would wait for ever for a new leader that has a longer log.
 * </ol>
 *
 * <p>The leader learns nothing before the last step, so an installation that fails or is interrupted in the second step
 * is dropped.
 *
 * <p>Thread-safe.
 */
public final class OnDemandGroup {
    private static final Logger LOG = LoggerFactory.getLogger(OnDemandGroup.class);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(50);
    private static final Duration NOTIFICATION_TIMEOUT = Duration.ofSeconds(5);
    private static final Duration RETRY_PAUSE = Duration.ofSeconds(2);
    /** An installation waits this long for the state machine to become idle. */
    private static final Duration IDLE_TIMEOUT = Duration.ofMinutes(1);

    private final StateMachine own;
    private final Checkpoints checkpoints;
    private final RaftServer server;
    private final RaftGroupId group;
    private final RaftStorage storage;
    private final SnapshotDirectories home;
    private final SnapshotParts.Opener opener;
    private final Scheduler scheduler;
    private final NodeLog log;

    /**
     * An installation has the write lock. The application's snapshots and checkpoints have the read lock, and never
     * wait for it.
     */
    private final ReentrantReadWriteLock state = new ReentrantReadWriteLock();

    /** Replaced after a failed installation. */
    private volatile ShippedGroup shipped;

    private volatile @Nullable Parts parts;
    private volatile @Nullable NotificationProto collecting;
    /** True if the state is unknown after an installation. */
    private volatile boolean isStopped;

    private record Parts(CheckpointSource source, Path downloaded) {}

    /**
     * Creates a group that does nothing before {@link #open}.
     *
     * @param opener must get its source from {@link #newSource}
     * @param scheduler has one worker for installations. Closed with this group
     */
    public OnDemandGroup(
            StateMachine own,
            Checkpoints checkpoints,
            RaftServer server,
            RaftGroupId group,
            RaftStorage storage,
            SnapshotParts.Opener opener,
            Scheduler scheduler,
            NodeLog log) {
        this.own = own;
        this.checkpoints = checkpoints;
        this.server = server;
        this.group = group;
        this.storage = storage;
        this.home = SnapshotDirectories.ofCheckpoints(storage);
        this.opener = opener;
        this.scheduler = scheduler;
        this.log = log;
        this.shipped = newShipped();
    }

    private ShippedGroup newShipped() {
        long entriesPerSnapshot = RaftServerConfigKeys.Snapshot.autoTriggerThreshold(server.getProperties());
        return new ShippedGroup(own, new CheckpointAdapter(own, group, home), group, opener, entriesPerSnapshot);
    }

    public ShippedGroup shipped() {
        return shipped;
    }

    /** Opens the parts, and finishes or drops an interrupted installation. Call it before Ratis opens its log. */
    public void open() throws IOException {
        Files.createDirectories(home.work());
        DurableFiles.LOCAL.sync(home.work().resolve(".."));
        Installation last = Installation.open(storage, home, log);
        SnapshotId begun = last.begun();
        if (begun != null && Indexes.snapshot(own) < begun.index()) {
            log.info(LOG, "drops an interrupted installation of a snapshot, and keeps its old state");
            last.abort();
        }
        last.resume();
        var _ = shipped.open(server, storage, last, log);
        deleteRest();
    }

    /** Deletes the files of an installed checkpoint that the application has left. */
    private void deleteRest() {
        try {
            Trees.delete(home.files());
        } catch (IOException e) {
            log.failure(LOG, "cannot delete the rest of an installed checkpoint: {}", e.toString());
        }
    }

    // A checkpoint of this member.

    /**
     * Creates and starts the source that serves this member's checkpoints from the store. {@code downloaded} is the
     * target of the download.
     */
    public CheckpointSource newSource(
            SnapshotStore store, Histories histories, SnapshotDownload download, Path downloaded, Scheduler workers)
            throws IOException {
        CheckpointSource.Database database = new CheckpointSource.Database() {
            @Override
            public long appliedIndex() {
                return isStopped || state.isWriteLocked() ? RaftLog.INVALID_LOG_INDEX : Indexes.applied(own);
            }

            @Override
            public String history() {
                return histories.own();
            }

            @Override
            public SnapshotId write(Path directory) throws IOException {
                if (!tryRead()) {
                    throw new IOException("This member is installing a snapshot itself");
                }
                try {
                    return checked(
                            Objects.requireNonNull(checkpoints.write(directory), "the result of Checkpoints.write"));
                } finally {
                    state.readLock().unlock();
                }
            }
        };
        CheckpointSource created = new CheckpointSource(
                store, database, download::isNeeded, home.work().resolve("written"), workers, log);
        created.start();
        parts = new Parts(created, downloaded);
        return created;
    }

    /** A receiver would wait for ever for an entry that does not exist, or could not continue the log after it. */
    private SnapshotId checked(SnapshotId written) throws IOException {
        RaftServer.Division division = server.getDivision(group);
        RaftLog entries = division.getRaftLog();
        TermIndex entry = entries.getTermIndex(written.index());
        long last = Math.max(Indexes.applied(own), entries.getLastCommittedIndex());
        if (written.index() > last
                || written.term() > division.getInfo().getCurrentTerm()
                || (entry != null && entry.getTerm() != written.term())) {
            throw new IOException(
                    "Checkpoints.write has returned " + written + ", but the log is committed up to " + last
                            + " and has " + (entry == null ? "no entry" : entry)
                            + " at that index: return the term and the index of the last entry that the files contain");
        }
        return written;
    }

    private boolean tryRead() {
        if (!state.readLock().tryLock()) {
            return false;
        }
        if (isStopped) {
            state.readLock().unlock();
            return false;
        }
        return true;
    }

    /** Runs the application's snapshot if one is due, and returns the index up to which Ratis may purge its log. */
    public long takeSnapshot(CheckedSupplier<Long, IOException> snapshot) throws IOException {
        if (!tryRead()) {
            return RaftLog.INVALID_LOG_INDEX;
        }
        try {
            return shipped.retention().takeSnapshotUnlessRepeated(snapshot);
        } finally {
            state.readLock().unlock();
        }
    }

    // A checkpoint of another member.

    /**
     * Sorts the members, so that all receivers order their checkpoint from the same one, and from the leader only if
     * they must.
     */
    public List<NodeId> leaderLast(List<NodeId> members) {
        String leader = leaderName();
        return members.stream()
                .sorted(Comparator.comparing((NodeId member) -> member.value().equals(leader))
                        .thenComparing(NodeId::value))
                .toList();
    }

    private String leaderName() {
        try {
            return Objects.toString(server.getDivision(group).getInfo().getLeaderId(), "");
        } catch (IOException e) {
            LOG.debug("Group {} was just removed", group, e);
            return "";
        }
    }

    /** Begins to install the downloaded checkpoint. Called under the group's lock. */
    public CompletableFuture<TermIndex> install(TermIndex first) {
        return shipped.beginInstallation(first).thenCompose(begun -> {
            CompletableFuture<TermIndex> result = new CompletableFuture<>();
            if (begun == null) {
                result.complete(begun);
            } else {
                scheduler.executeSoon(() -> install(begun, result));
            }
            return result;
        });
    }

    private void install(TermIndex snapshot, CompletableFuture<TermIndex> result) {
        boolean isLocked = false;
        try {
            RaftServer.Division division = server.getDivision(group);
            try {
                isLocked = state.writeLock().tryLock(IDLE_TIMEOUT.toNanos(), TimeUnit.NANOSECONDS);
                if (!isLocked) {
                    throw new IOException("the state machine is still writing a snapshot or a checkpoint");
                }
                awaitApplied(division.getRaftLog());
                checkpoints.install(
                        new SnapshotId(snapshot.getTerm(), snapshot.getIndex()),
                        Objects.requireNonNull(parts, "parts").downloaded());
            } catch (IOException e) {
                // Any other exception is a bug that may have left half of each state.
                if (Indexes.snapshot(own) >= snapshot.getIndex()
                        || Thread.currentThread().isInterrupted()) {
                    throw e;
                }
                // First, or a restart could take a snapshot that the log has led to for the installed one.
                Installation.open(storage, home, log).abort();
                log.failure(LOG, "cannot install snapshot {}, will try again: {}", snapshot, e.toString());
                result.completeExceptionally(e);
                reopenLater();
                return;
            }
            finish(snapshot, division, result);
        } catch (IOException | RuntimeException | Error e) {
            stop(snapshot, e);
        } catch (InterruptedException e) {
            isStopped = true;
            Thread.currentThread().interrupt();
        } finally {
            if (isLocked) {
                state.writeLock().unlock();
            }
        }
    }

    /**
     * Ratis would apply the rest of the old log to the new state. An append that is being flushed may still raise the
     * commit index.
     */
    private void awaitApplied(RaftLog entries) throws IOException, InterruptedException {
        long deadline = scheduler.nanoTime() + IDLE_TIMEOUT.toNanos();
        while (entries.getFlushIndex() < entries.getNextIndex() - 1
                || Indexes.applied(own) < entries.getLastCommittedIndex()) {
            if (scheduler.nanoTime() - deadline >= 0) {
                throw new IOException("getLastAppliedTermIndex() is " + own.getLastAppliedTermIndex()
                        + ", but the log is committed up to " + entries.getLastCommittedIndex());
            }
            scheduler.sleep(POLL_INTERVAL);
        }
    }

    private void finish(TermIndex snapshot, RaftServer.Division division, CompletableFuture<TermIndex> result)
            throws IOException, InterruptedException {
        SnapshotInfo latest = own.getLatestSnapshot();
        if (latest == null || !snapshot.equals(latest.getTermIndex())) {
            throw new IOException("Checkpoints.install has returned, but getLatestSnapshot() is "
                    + (latest == null ? null : latest.getTermIndex()));
        }
        Objects.requireNonNull(parts, "parts").source().clear();
        result.complete(snapshot);
        awaitCollected(snapshot, division);
        shipped.finishInstallation(new SnapshotId(snapshot.getTerm(), snapshot.getIndex()));
        deleteRest();
    }

    /**
     * The leader's own notification is better, because only the reply to it sets the leader's match index in an idle
     * group.
     */
    private void awaitCollected(TermIndex snapshot, RaftServer.Division division)
            throws IOException, InterruptedException {
        TermIndex first = TermIndex.valueOf(snapshot.getTerm(), snapshot.getIndex() + 1);
        NotificationProto notification = NotificationProto.newBuilder()
                .setFirstAvailableTermIndex(first.toProto())
                .build();
        long deadline = scheduler.nanoTime() + NOTIFICATION_TIMEOUT.toNanos();
        collecting = notification;
        try {
            while (division.getRaftLog().getSnapshotIndex() < snapshot.getIndex()) {
                if (scheduler.nanoTime() - deadline >= 0) {
                    notifyAsLeader(notification, division);
                }
                scheduler.sleep(POLL_INTERVAL);
            }
        } finally {
            collecting = null;
        }
    }

    /** The notification with which Ratis takes an installed checkpoint; null unless one waits for that. */
    public @Nullable NotificationProto collectingNotification() {
        return collecting;
    }

    /**
     * Does nothing while this member knows no leader. The request bypasses all interceptors. That is safe for the
     * queued tasks of the log only because {@code LogQueue.keepTasks} of the leader's earlier notification lasts.
     */
    private void notifyAsLeader(NotificationProto notification, RaftServer.Division division) throws IOException {
        RaftPeerId leader;
        long term;
        // Ratis changes both under this lock.
        synchronized (division) {
            leader = division.getInfo().getLeaderId();
            term = division.getInfo().getCurrentTerm();
        }
        if (leader == null) {
            return;
        }
        server.installSnapshot(InstallSnapshotRequestProto.newBuilder()
                .setServerRequest(RaftRpcRequestProto.newBuilder()
                        .setRequestorId(leader.toByteString())
                        .setReplyId(server.getId().toByteString())
                        .setRaftGroupId(RaftGroupIdProto.newBuilder().setId(group.toByteString())))
                .setLeaderTerm(term)
                .setNotification(notification)
                .build());
    }

    /** The state may be the old or the new one, so no log entry must be applied to it. */
    private void stop(TermIndex snapshot, Throwable cause) {
        isStopped = true;
        if (Thread.currentThread().isInterrupted()) {
            return; // The group is being closed.
        }
        log.error(
                LOG,
                "cannot finish the installation of snapshot {}, and stops this group: {}. If getLatestSnapshot() matches the"
                        + " state after a restart, start the server again; otherwise delete this member's state first",
                snapshot,
                cause.toString(),
                cause);
        // On another thread, because the group waits for this one while it closes.
        Runnable close = () -> {
            try {
                server.getDivision(group).close();
            } catch (IOException e) {
                LOG.debug("Group {} was just removed", group, e);
            }
        };
        Thread.ofPlatform()
                .daemon()
                .name(server.getId() + "-" + group + "-stop")
                .start(close);
    }

    /** Begins again as after a restart. The store keeps the files, and the gate lets the leader wait meanwhile. */
    private void reopenLater() {
        scheduler.executeAfter(RETRY_PAUSE, this::reopen);
    }

    private void reopen() {
        state.writeLock().lock();
        try {
            shipped.close();
            shipped = newShipped();
            open();
        } catch (IOException e) {
            log.failure(LOG, "cannot open its checkpoints again: {}", e.toString());
            reopenLater();
        } finally {
            state.writeLock().unlock();
        }
    }

    /** Interrupts the application's checkpoint or installation, and closes all parts. */
    public void close() {
        scheduler.close();
        shipped.close();
    }
}
