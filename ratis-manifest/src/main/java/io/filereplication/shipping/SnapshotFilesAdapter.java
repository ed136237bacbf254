package io.filereplication.shipping;

import io.filereplication.SnapshotId;
import io.filereplication.log.NodeLog;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The state of an application whose snapshots are files. Makes its state machine load an installed snapshot, and checks
 * that it has. Supplies two steps that Ratis demands and its own examples lack: the state {@code PAUSED}, and a new
 * search for the snapshot that {@link SimpleStateMachineStorage} caches.
 *
 * <p>Thread-safe.
 */
final class SnapshotFilesAdapter implements ApplicationState {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotFilesAdapter.class);

    /** Maximum wait for the transactions that a state machine without {@code pause()} still applies. */
    private static final Duration APPLY_TIMEOUT = Duration.ofMinutes(5);

    private static final String SET_INDEX = "setLastAppliedTermIndex(snapshot.getTermIndex())";

    private final StateMachine own;
    private final RaftGroupId group;
    private final Set<CompletableFuture<?>> applying = ConcurrentHashMap.newKeySet();
    private volatile boolean isPaused;
    /** False if the state machine has shown that its applied index says nothing about a loaded snapshot. */
    private volatile boolean setsAppliedIndex = true;

    SnapshotFilesAdapter(StateMachine own, RaftGroupId group) {
        this.own = own;
        this.group = group;
    }

    @Override
    public void onStarted(@Nullable SnapshotId interrupted, Installation installation, NodeLog log) throws IOException {
        if (interrupted != null) {
            // Most state machines have loaded their newest snapshot at the start.
            if (problem(interrupted) != null) {
                pause();
                reload(interrupted, installation);
            }
        } else if (Indexes.snapshot(own) > 0 && Indexes.applied(own) <= 0) {
            // Ratis applies only the entries after the newest snapshot, so the state machine has loaded that snapshot.
            setsAppliedIndex = false;
            log.warn(
                    LOG,
                    "the state machine has loaded a snapshot, but getLastAppliedTermIndex() returns {}, so a new member would stop:"
                            + " call {} in initialize() and in reinitialize()",
                    own.getLastAppliedTermIndex(),
                    SET_INDEX);
        }
    }

    @Override
    public SnapshotDirectories directories(RaftStorage storage) throws IOException {
        return SnapshotDirectories.of(storage, own.getStateMachineStorage(), group);
    }

    @Override
    public long durableIndex(RaftLog log) {
        return Math.max(Indexes.snapshot(own), Indexes.durable(log));
    }

    @Override
    public @Nullable SnapshotInfo snapshotToOffer() {
        return own.getLatestSnapshot();
    }

    @Override
    public void load(SnapshotId snapshot, Installation installation) throws IOException {
        awaitTransactions();
        installation.exchange();
        reload(snapshot, installation);
    }

    /** Remembers a transaction until it is applied. */
    @SuppressWarnings("CollectionUndefinedEquality") // Futures are compared by identity.
    void track(@Nullable CompletableFuture<?> transaction) {
        if (transaction != null && !transaction.isDone()) {
            applying.add(transaction);
            var _ = transaction.whenComplete((reply, failure) -> applying.remove(transaction));
        }
    }

    void pause() {
        own.pause();
        isPaused = true;
    }

    /** The state as Ratis must see it: Ratis closes the group unless it finds {@code PAUSED} before a reload. */
    LifeCycle.State state() {
        return ignoresPause() ? LifeCycle.State.PAUSED : own.getLifeCycleState();
    }

    private boolean ignoresPause() {
        if (!isPaused) {
            return false;
        }
        LifeCycle.State state = own.getLifeCycleState();
        return state == LifeCycle.State.NEW || state == LifeCycle.State.STARTING || state == LifeCycle.State.RUNNING;
    }

    /**
     * Waits for the transactions of a state machine that has not paused. They would change the state after the snapshot
     * is loaded.
     */
    private void awaitTransactions() throws IOException {
        if (!ignoresPause()) {
            return;
        }
        try {
            CompletableFuture.allOf(applying.toArray(CompletableFuture<?>[]::new))
                    .handle((all, failure) -> true)
                    .get(APPLY_TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("The wait for the transactions of " + group + " was interrupted");
        } catch (ExecutionException | TimeoutException e) {
            throw new IOException(
                    "The state machine of " + group + " still applies " + applying.size() + " transactions after "
                            + APPLY_TIMEOUT.toMinutes() + " minutes: end them in pause(), and go to PAUSED",
                    e);
        }
    }

    /** Reloads the state machine without a new snapshot. */
    void resume() throws IOException {
        own.reinitialize();
        isPaused = false;
    }

    /** Loads the snapshot that the installation has just given to the paused state machine. */
    private void reload(SnapshotId snapshot, Installation installation) throws IOException {
        // Without a file of its kind, loadLatestSnapshot() throws a NullPointerException.
        if (own.getStateMachineStorage() instanceof SimpleStateMachineStorage cache
                && hasSingleFileSnapshot(installation.directories.files())) {
            var _ = cache.loadLatestSnapshot();
            resumeOrRepeat();
        } else {
            resume();
        }
        String problem = problem(snapshot);
        if (problem != null) {
            throw installation.notLoaded(group, snapshot, problem);
        }
    }

    /**
     * Repeats the reload of a state machine that replays its snapshot from the first entry, like the one in Ratis's
     * tests. {@code BaseStateMachine} throws when the applied index decreases, but stores it, so the second reload
     * begins like a start.
     */
    private void resumeOrRepeat() throws IOException {
        long before = Indexes.applied(own);
        try {
            resume();
        } catch (IllegalStateException e) {
            long after = Indexes.applied(own);
            if (after < 0 || after >= before) {
                throw e;
            }
            LOG.debug("The state machine of {} went back to entry {}, and is reloaded again", group, after, e);
            resume();
        }
    }

    private static boolean hasSingleFileSnapshot(Path directory) throws IOException {
        return Installation.names(directory).stream()
                .anyMatch(SimpleStateMachineStorage.SNAPSHOT_REGEX.asMatchPredicate());
    }

    /** Returns null if the state machine has loaded this snapshot. */
    private @Nullable String problem(SnapshotId snapshot) {
        String missing = Indexes.snapshotProblem(own, snapshot);
        if (missing != null) {
            return missing;
        }
        return !setsAppliedIndex || Indexes.applied(own) >= snapshot.index()
                ? null
                : "getLastAppliedTermIndex() returns " + own.getLastAppliedTermIndex()
                        + ", but reinitialize() must load the files and call " + SET_INDEX;
    }
}
