package io.filereplication.snapshot;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.StorageException;
import io.filereplication.disk.Trees;
import io.filereplication.log.NodeLog;
import io.filereplication.snapshot.SnapshotStore.OwnFile;
import io.filereplication.store.FileSource;
import io.filereplication.store.SnapshotSource;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves snapshots that exist only on demand. When a member orders one (see {@link CheckpointOrders}), the database
 * writes a <i>checkpoint</i>, and the store offers it to all members. The store is emptied when no member needs a
 * snapshot any more.
 *
 * <p>Thread-safe. Uses one worker of its scheduler at a time.
 */
public final class CheckpointSource implements SnapshotSource {
    private static final Logger LOG = LoggerFactory.getLogger(CheckpointSource.class);

    /** A member that does not repeat its request for this long no longer needs a snapshot. */
    static final Duration INTEREST_TIMEOUT = Duration.ofSeconds(30);
    /** The files of an earlier process stay this long, so that an interrupted download can continue. */
    static final Duration RESTART_TIMEOUT = Duration.ofMinutes(5);
    /** Orders are declined for this long after a failure, so that another member gets them. */
    static final Duration FAILURE_PAUSE = Duration.ofSeconds(10);
    /** Orders are declined while a checkpoint takes longer than this. */
    static final Duration WRITE_TIMEOUT = Duration.ofHours(1);

    private static final Duration SWEEP_INTERVAL = Duration.ofSeconds(1);

    /** The state that checkpoints are made of. */
    public interface Database {
        /** The index of the last applied log entry, or -1 if no checkpoint is possible now. Never blocks. */
        long appliedIndex();

        /** The history of the state; empty if it has none. Never blocks. */
        String history();

        /** Writes the state into an empty directory, and returns its last log entry. Blocks. */
        SnapshotId write(Path directory) throws IOException;
    }

    private final SnapshotStore store;
    private final SnapshotSource stored;
    private final Database database;
    private final BooleanSupplier isReceiving;
    private final Path directory;
    private final Scheduler scheduler;
    private final NodeLog log;

    // Everything below is guarded by this.

    /** The members that need a snapshot, each with the end of its interest. */
    private final Map<NodeId, Long> receivers = new HashMap<>();
    /** True while a checkpoint is written or the store is emptied. */
    private boolean isBusy;

    private long busySinceNanos;
    private long declineUntilNanos;
    private long keepUntilNanos;

    /**
     * Creates a source that deletes nothing before {@link #start}.
     *
     * @param isReceiving returns true while this node needs the store for a download of its own. Must not block
     * @param directory for the checkpoint that is being written, on the file system of the store. Its content is
     *     deleted
     */
    public CheckpointSource(
            SnapshotStore store,
            Database database,
            BooleanSupplier isReceiving,
            Path directory,
            Scheduler scheduler,
            NodeLog log) {
        this.store = store;
        this.stored = store.ofHistory(database::history);
        this.database = database;
        this.isReceiving = isReceiving;
        this.directory = directory;
        this.scheduler = scheduler;
        this.log = log;
        this.declineUntilNanos = scheduler.nanoTime();
        this.keepUntilNanos = declineUntilNanos + (store.hasSnapshots() ? RESTART_TIMEOUT.toNanos() : 0);
    }

    /**
     * Deletes an incomplete checkpoint of an earlier process, and from now on the snapshots that nobody needs. Call it
     * before serving.
     */
    public void start() throws IOException {
        Trees.delete(directory);
        scheduler.executeAfter(SWEEP_INTERVAL, this::sweep);
    }

    @Override
    public List<SnapshotOffer> offered(NodeId member, @Nullable SnapshotId lease) {
        if (lease == null || !new Lease(lease).isOrder()) {
            List<SnapshotOffer> offers = stored.offered(member, lease);
            recordInterest(member, lease == null || isDownload(new Lease(lease), offers));
            return offers;
        }
        long least = lease.index();
        recordInterest(member, true);
        List<SnapshotOffer> offers = stored.offered(member, Lease.onLog(least).id());
        boolean isAccepted = offers.stream().anyMatch(offer -> offer.id().index() >= least)
                || (database.appliedIndex() >= least && beginWriting(member, least));
        return isAccepted ? CheckpointOrders.acceptance(lease) : List.of();
    }

    /** Returns false for the lease of a member that has its snapshot, and needs only the log. */
    private static boolean isDownload(Lease lease, List<SnapshotOffer> offers) {
        return lease.isBeforeChoice()
                || offers.stream().anyMatch(offer -> offer.id().equals(lease.id()));
    }

    private synchronized void recordInterest(NodeId member, boolean needsSnapshot) {
        if (needsSnapshot) {
            receivers.put(member, scheduler.nanoTime() + INTEREST_TIMEOUT.toNanos());
        } else {
            receivers.remove(member);
        }
    }

    /**
     * Returns false to decline. The member repeats its order until a useful checkpoint is offered, so a busy source can
     * accept it.
     */
    private boolean beginWriting(NodeId member, long least) {
        synchronized (this) {
            long now = scheduler.nanoTime();
            if (isBusy) {
                return now - busySinceNanos < WRITE_TIMEOUT.toNanos();
            }
            if (now - declineUntilNanos < 0) {
                return false;
            }
            isBusy = true;
            busySinceNanos = now;
        }
        scheduler.executeSoon(() -> write(member, least));
        return true;
    }

    private void write(NodeId member, long least) {
        boolean isOffered = false;
        try {
            log.info(LOG, "writes a checkpoint, because {} needs a snapshot", member);
            try {
                addCheckpoint(least);
                isOffered = true;
            } finally {
                Trees.delete(directory); // The store has its own links.
            }
        } catch (IOException | StorageException | RuntimeException e) {
            if (!Thread.currentThread().isInterrupted()) {
                log.failure(LOG, "cannot write a checkpoint for other members: {}", e.toString());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            synchronized (this) {
                isBusy = false;
                declineUntilNanos = scheduler.nanoTime() + (isOffered ? 0 : FAILURE_PAUSE.toNanos());
            }
        }
    }

    private void addCheckpoint(long least) throws IOException, StorageException, InterruptedException {
        String history = database.history();
        Trees.delete(directory);
        Files.createDirectories(directory);
        SnapshotId id = database.write(directory);
        if (id.index() < least) {
            throw new IOException("checkpoint " + id + " ends before log entry " + least
                    + ", which the state machine had applied before: a checkpoint must contain all applied entries");
        }
        if (!history.equals(database.history()) || !history.equals(store.history())) {
            throw new IOException("the history has changed while checkpoint " + id + " was written");
        }
        store.add(id, files());
    }

    private List<OwnFile> files() throws IOException {
        List<OwnFile> files = new ArrayList<>();
        Trees.Visitor add = path -> {
            if (!Files.isRegularFile(path, LinkOption.NOFOLLOW_LINKS)) {
                throw new IOException(path + " is not a regular file: copy it, or use a hard link");
            }
            files.add(new OwnFile(directory.relativize(path).toString(), path, null));
        };
        Trees.walk(directory, add, below -> {});
        return files;
    }

    private void sweep() {
        scheduler.executeAfter(SWEEP_INTERVAL, this::sweep);
        boolean isInUse = isReceiving.getAsBoolean();
        boolean hasSnapshots = store.hasSnapshots();
        synchronized (this) {
            long now = scheduler.nanoTime();
            receivers.values().removeIf(until -> now - until >= 0);
            keepUntilNanos = isInUse ? now : keepUntilNanos;
            if (isInUse || !hasSnapshots || isBusy || !receivers.isEmpty() || now - keepUntilNanos < 0) {
                return;
            }
            isBusy = true;
            busySinceNanos = now;
        }
        try {
            clear();
        } finally {
            synchronized (this) {
                isBusy = false;
            }
        }
    }

    /**
     * Deletes all snapshots of the store, for example because the database has taken their files and will change them.
     * Blocks.
     */
    public void clear() {
        try {
            store.changeHistory(store.history());
        } catch (StorageException e) {
            log.failure(LOG, "cannot delete a checkpoint that no member needs: {}", e.getMessage());
        }
    }

    @Override
    public FileSource.Opening open(FilePath path, Sha256 sha256, long sizeBytes) throws StorageException {
        return stored.open(path, sha256, sizeBytes);
    }

    @Override
    public void doubt(FilePath path, Sha256 sha256) throws StorageException {
        stored.doubt(path, sha256);
    }
}
