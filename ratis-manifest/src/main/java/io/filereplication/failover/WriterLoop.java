package io.filereplication.failover;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FollowedViews;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.failover.Call.Sharing;
import io.filereplication.log.Reasons;
import io.filereplication.time.Deadline;
import io.filereplication.time.Ticker;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The writer's thread: follows the leadership, and turns the waiting calls into commits. */
final class WriterLoop<E> {
    static final long POLL_MILLIS = 100;

    /** Users configure their logging with the public name. */
    private static final Logger LOG = LoggerFactory.getLogger(OneWriter.class);
    /** The callers of a slow checkpoint need no more time to return than those of a fast one. */
    private static final Duration MAX_GATHERING = Duration.ofMillis(50);
    /** A caller whose callback has thrown tends to repeat it, so no callbacks share a checkpoint for this time. */
    private static final Duration SEPARATION = Duration.ofSeconds(10);

    /** A batch begins when this many calls wait, or at the deadline. */
    private record Gathering(int calls, Deadline deadline) {}

    private final Instance instance;
    private final CallQueue<E> calls;
    private final WatchedEngine<E> engine;
    private final FollowedViews views;
    private final FailureStreak streak;
    private final DamageCheck damage;
    private final Ticker clock;

    private @Nullable Tenure<E> tenure;
    private Gathering next;
    /** A callback that arrives before this time gets its own checkpoint, however long it has to wait for it. */
    private long separateUntilNanos;

    WriterLoop(
            Instance instance,
            CallQueue<E> calls,
            WatchedEngine<E> engine,
            FollowedViews views,
            FailureStreak streak,
            Ticker clock) {
        this.instance = instance;
        this.calls = calls;
        this.engine = engine;
        this.views = views;
        this.streak = streak;
        this.clock = clock;
        damage = new DamageCheck(instance, clock);
        separateUntilNanos = clock.nanoTime();
        next = new Gathering(0, new Deadline(clock, Duration.ZERO));
    }

    /** Returns when the queue and the engine are closed. */
    void run() {
        try (damage) {
            while (awaitWork()) {
                step();
                calls.endBatch();
            }
            endTenure();
        }
    }

    private boolean awaitWork() {
        try {
            calls.poll(tenure != null || streak.mayOpen(), POLL_MILLIS);
            calls.gather(next.calls(), next.deadline());
        } catch (InterruptedException _) {
            // Only close ends this thread.
        }
        return !calls.isClosed();
    }

    /** Decides only about the calls that wait at its start, so that later ones neither delay it nor share its fate. */
    private void step() {
        List<Call<E>> waiting = calls.waiting();
        // Read before the role, so that a former leader cannot replace the token of its successor.
        FileEntry token = instance.currentToken();
        if (!instance.isLeader()) {
            calls.fail(waiting, instance::notWriter);
            endTenure();
            streak.leadershipEnded();
        } else if (!waiting.isEmpty() && waiting.getFirst() instanceof Call.Restore<E> restore) {
            restore(restore, token);
        } else {
            write(callbacksBeforeRestore(waiting), token);
        }
    }

    private List<Call.Callback<E, ?>> callbacksBeforeRestore(List<Call<E>> waiting) {
        List<Call.Callback<E, ?>> callbacks = new ArrayList<>();
        for (Call<E> call : waiting) {
            if (!(call instanceof Call.Callback<E, ?> callback)) {
                break;
            }
            callbacks.add(callback);
        }
        return callbacks;
    }

    private void write(List<Call.Callback<E, ?>> callbacks, @Nullable FileEntry token) {
        try {
            openIfDue(token);
            if (tenure != null) {
                var _ = tenure.repair(); // at once, because a failed callback or a fail-over would leave only the files
            }
        } catch (Throwable e) {
            calls.fail(callbacks, () -> notApplied(e));
            recover(e);
            return;
        }
        if (tenure == null || callbacks.isEmpty()) {
            return;
        }
        try {
            writeBatch(tenure, firstBatch(callbacks));
        } catch (Throwable e) {
            // The calls that have not begun can wait for the next engine.
            calls.fail(calls.begun(), () -> notApplied(e));
            if (callbacks.getFirst().isUnlimited()) {
                endTenure(); // a failed migration would fail on the next leader too
            } else {
                recover(e);
            }
        }
    }

    private List<Call.Callback<E, ?>> firstBatch(List<Call.Callback<E, ?>> callbacks) {
        Call.Callback<E, ?> first = callbacks.getFirst();
        if (first.sharing == Sharing.ALONE || first.arrivalNanos - separateUntilNanos < 0) {
            return List.of(first);
        }
        return callbacks.stream()
                .filter(other -> other.sharing == first.sharing)
                .toList();
    }

    private void openIfDue(@Nullable FileEntry present) throws Exception {
        boolean hasStaleLinks = damage.takeRepair();
        if (tenure != null && (hasStaleLinks || !tenure.token().equals(present))) {
            endTenure();
        }
        if (tenure == null && streak.mayOpen()) {
            tenure = newTenure(present);
            if (tenure != null) {
                tenure.open(views);
                LOG.info("{} has become the writer of {}", instance.name(), instance.prefix());
            }
        }
    }

    /** Returns null if another writer has replaced the token first. */
    private @Nullable Tenure<E> newTenure(@Nullable FileEntry present) throws Exception {
        FileEntry token = instance.replaceToken(present);
        return token == null ? null : new Tenure<>(instance, engine, token);
    }

    private void writeBatch(Tenure<E> open, List<Call.Callback<E, ?>> batch) throws Exception {
        long beginNanos = clock.nanoTime();
        for (Call.Callback<E, ?> callback : batch) {
            if (calls.begin(callback)) {
                apply(callback, open);
            }
        }
        List<Call<E>> begun = calls.begun();
        if (begun.isEmpty()) {
            return;
        }
        try (FileChange change = instance.files().change()) {
            if (begun.stream().anyMatch(Call::mayHaveChanged)) {
                addCheckpoint(open, change, begun);
            }
            commit(open, change, beginNanos);
        }
    }

    /** A command may have left the engine unable to make a checkpoint. Only a batch of its own can show that. */
    private void addCheckpoint(Tenure<E> open, FileChange change, List<Call<E>> begun) throws Exception {
        try {
            open.addWrites(change);
        } catch (StorageException | ChangeRefusedException e) {
            throw e; // a failure of the node
        } catch (Throwable e) {
            if (begun.size() == 1) {
                begun.getFirst().blame(notApplied(e));
            } else if (begun.stream().anyMatch(Call.Command.class::isInstance)) {
                separate();
            }
            throw e;
        }
    }

    private void separate() {
        separateUntilNanos = clock.nanoTime() + SEPARATION.toNanos();
    }

    private void apply(Call.Callback<E, ?> callback, Tenure<E> open) throws Exception {
        try {
            engine.apply(callback, open.engine());
        } catch (Throwable e) {
            separate();
            callback.blame(
                    callback instanceof Call.Command
                            ? refused(Reason.INVALID, "The command was not applied: ", e)
                            : notApplied(e));
            calls.fail(calls.begun(), WriterLoop::discarded);
            throw e;
        }
        requireNotAbandoned(callback);
    }

    /** A failed restore is the fault of its files, so it is no reason to report a problem or to hand over. */
    private void restore(Call.Restore<E> restore, @Nullable FileEntry present) {
        endTenure();
        try (FileChange change = instance.files().change()) {
            tenure = newTenure(present);
            if (tenure == null || !calls.begin(restore)) {
                endTenure();
                return;
            }
            openBackup(tenure, restore, change);
            commit(tenure, change, clock.nanoTime());
            LOG.info("{} has restored {} files below {}", instance.name(), restore.backup.size(), instance.prefix());
        } catch (Throwable e) {
            calls.fail(List.of(restore), () -> notApplied(e));
            endTenure();
        }
    }

    private void openBackup(Tenure<E> empty, Call.Restore<E> restore, FileChange change) throws Exception {
        try {
            empty.restore(restore.backup, change);
        } catch (StorageException e) {
            throw e;
        } catch (Exception e) {
            restore.fail(refused(Reason.INVALID, "The checkpoint was not restored: ", e));
            throw e;
        }
    }

    /** Only a failure in or after the commit can leave the outcome open, whatever a callback has thrown. */
    private void commit(Tenure<E> open, FileChange change, long beginNanos) throws Exception {
        List<Call<E>> begun = calls.begun();
        for (Call<E> call : begun) {
            requireNotAbandoned(call);
        }
        List<Call<E>> changing = begun.stream().filter(Call::mayHaveChanged).toList();
        try {
            open.commit(change);
            if (!changing.isEmpty()) {
                changing.forEach(Call::markCommitted);
                streak.published();
                if (!open.repair()) {
                    calls.fail(changing, this::disturbed);
                }
            }
            // Counted before the results, because a caller that has returned would count twice.
            next = gatheringAfter(begun.size(), Duration.ofNanos(clock.nanoTime() - beginNanos));
            begun.forEach(Call::succeed);
        } catch (OutcomeUnknownException e) {
            calls.fail(changing, () -> e);
            throw e;
        } catch (InterruptedException | RuntimeException | Error e) {
            calls.fail(changing, () -> Call.unknown(Reasons.of(e)));
            throw e;
        }
    }

    private IOException disturbed() {
        return new IOException("Another program keeps changing the files below " + instance.prefix() + ": stop it");
    }

    /** The {@link Watchdog} may have told the caller that its call had no effect. */
    private static void requireNotAbandoned(Call<?> call) throws IOException {
        if (call.hasEnded()) {
            throw new IOException("A callback or a call of the engine has returned after the writer gave it up");
        }
    }

    /**
     * Lets the next batch wait for the callers of this one. They would otherwise split into groups that alternate, and
     * a checkpoint costs far more than a write. Nobody waits after a batch of one caller.
     */
    private Gathering gatheringAfter(int callers, Duration took) {
        Duration timeout = Collections.min(List.of(took.dividedBy(2), MAX_GATHERING));
        return new Gathering(callers > 1 ? callers + calls.waiting().size() : 0, new Deadline(clock, timeout));
    }

    private void recover(Throwable failure) {
        if (!streak.keepsFailing()) {
            LOG.warn(
                    "The writer of {} has failed, and starts again from the last checkpoint",
                    instance.prefix(),
                    failure);
        }
        endTenure();
        damage.startIfDue();
        if (streak.failed(Reasons.of(failure))) {
            instance.files().leadership().stepAside();
        }
    }

    private void endTenure() {
        var _ = Thread.interrupted(); // the flag would keep the engine from closing
        if (tenure != null) {
            tenure.close();
            tenure = null;
        }
    }

    private static ChangeRefusedException notApplied(Throwable cause) {
        Reason reason = cause instanceof ChangeRefusedException refused ? refused.reason() : Reason.NOT_SENT;
        return refused(reason, "The write was not applied: ", cause);
    }

    private static ChangeRefusedException refused(Reason reason, String heading, Throwable cause) {
        var failure = new ChangeRefusedException(reason, heading + Reasons.of(cause), Map.of());
        failure.initCause(cause);
        return failure;
    }

    /** Has neither the other caller's exception nor its text, which may be private. */
    private static ChangeRefusedException discarded() {
        return new ChangeRefusedException(
                Reason.DISCARDED,
                "The write was not applied, because another write of the same checkpoint has failed: repeat it",
                Map.of());
    }
}
