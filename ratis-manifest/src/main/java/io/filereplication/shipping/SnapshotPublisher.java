package io.filereplication.shipping;

import io.filereplication.SnapshotId;
import io.filereplication.StorageException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.function.CheckedSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Adds each complete snapshot of the application's state machine to the store, which offers it to the other members.
 * Thread-safe.
 */
final class SnapshotPublisher {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotPublisher.class);

    /** Pause after a failed attempt to offer a snapshot. */
    private static final Duration RETRY_PAUSE = Duration.ofMinutes(1);

    private final StateMachine own;
    private final ApplicationState application;
    private final Path directory;
    private final SnapshotParts parts;
    private final SnapshotInstaller installer;
    private final StoreHistory storeHistory;
    private final AtomicBoolean isOffering = new AtomicBoolean();

    /**
     * Snapshots from this index on are being written, or have failed. They are not offered, although the state machine
     * may name them: {@code SimpleStateMachineStorage} names any file that it finds, until it knows a snapshot.
     */
    private volatile long unfinished = Long.MAX_VALUE;

    private volatile @Nullable Offered offered;
    /** The last snapshot that could not be offered. Each attempt hashes its files. */
    private volatile @Nullable SnapshotId failed;

    private volatile long retryAtNanos;
    private volatile boolean isClosed;

    /** A snapshot stays in the store until the next change of the store's history. */
    private record Offered(SnapshotId id, long historyChanges) {}

    /** {@code directory} contains the state machine's snapshots. */
    SnapshotPublisher(
            StateMachine own,
            ApplicationState application,
            Path directory,
            SnapshotParts parts,
            SnapshotInstaller installer,
            StoreHistory storeHistory) {
        this.own = own;
        this.application = application;
        this.directory = directory;
        this.parts = parts;
        this.installer = installer;
        this.storeHistory = storeHistory;
    }

    /** Lets the state machine write a snapshot, which is not offered meanwhile. Returns its index. */
    long takeSnapshot(CheckedSupplier<Long, IOException> snapshot) throws IOException {
        unfinished = Math.min(unfinished, Indexes.applied(own));
        long index = snapshot.get();
        unfinished = Long.MAX_VALUE;
        return index;
    }

    /** Offers the state machine's newest snapshot in the background, unless it is offered already. */
    void offerSoon() {
        String history = parts.leader().ownHistory();
        // Without a history of its own, the store may hold a download of the leader's history.
        if (history.isEmpty() ? !parts.store().history().isEmpty() : !storeHistory.use(history)) {
            return;
        }
        SnapshotInfo info = installer.installing() == null ? application.snapshotToOffer() : null;
        if (info == null || info.getIndex() < 0 || info.getIndex() >= unfinished) {
            return;
        }
        Offered next = new Offered(new SnapshotId(info.getTerm(), info.getIndex()), storeHistory.changes());
        boolean isDue = !next.id().equals(failed) || System.nanoTime() - retryAtNanos >= 0;
        // A state machine may write into the files that it was given, and leave copies as its snapshot.
        boolean isMissing = !next.equals(offered) || parts.store().isDamaged(next.id());
        if (isMissing && isDue && isOffering.compareAndSet(false, true)) {
            if (!parts.scheduler().tryExecute(() -> offer(next, info))) {
                isOffering.set(false);
            }
        }
    }

    /** Stops reporting failures, because a state machine that closes may delete its files. */
    void close() {
        isClosed = true;
    }

    private void offer(Offered next, SnapshotInfo info) {
        SnapshotId id = next.id();
        try {
            parts.store().add(id, NamedFiles.of(info, directory));
            offered = next;
        } catch (StorageException e) {
            failed = id;
            retryAtNanos = System.nanoTime() + RETRY_PAUSE.toNanos();
            // The state machine may delete an old snapshot at any time. The newer one is offered soon.
            if (Indexes.snapshot(own) == id.index() && !isClosed) {
                parts.log().failure(LOG, "cannot offer snapshot {} to other members: {}", id, e.getMessage());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            isOffering.set(false);
        }
    }
}
