package io.filereplication.write;

import io.filereplication.fetch.Chain;
import io.filereplication.fetch.Need;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.manifest.Change;
import io.filereplication.time.Scheduler;
import io.filereplication.time.Scheduler.Cancellable;
import io.filereplication.wire.Protocol;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Takes the small changes of this node through their steps together, in batches. A batch shares a hold request for each
 * voter, a poll, the fsync of a directory, a log entry and a switch, which cost more than its files.
 *
 * <p>The next batch begins when the log has decided this one and its callers have returned, or when it is full. If its
 * bytes are enough to occupy the link, it begins as soon as the members have fetched this one, so that the link is not
 * idle during the commit. Nobody waits after a batch of one caller. Changes that are not ready with their batch
 * continue alone, so a full disk or a filter delays nobody else. A silent voter that all changes of a batch need delays
 * the next batch up to its timeout.
 *
 * <p>This class decides only <em>when</em> a step runs. Each {@link LocalCommit} decides whether it may enter the log,
 * and has its own outcome. Thread-safe. The limit of puts and the capacity of the {@link Writer} bound the waiting
 * changes.
 */
final class Combiner {
    /**
     * A batch delays the next one at most this many times as long as the last one took, within the two limits. A member
     * or the log may hang, but a fixed time would split the batches of an overloaded node.
     */
    private static final int MAX_SLOWDOWN = 4;

    static final Duration MIN_TIMEOUT = Duration.ofMillis(100);
    static final Duration MAX_TIMEOUT = Duration.ofSeconds(2);

    private final WriteQuorum quorum;
    private final Writer writer;
    private final Supplier<CompletableFuture<Void>> barrier;
    private final Scheduler scheduler;

    // Guarded by this object.
    /** The batch that changes join. */
    private Batch next = new Batch(1);
    /** The outcomes of the changes that wait in the writer for the log entry of a batch. */
    private final List<CompletableFuture<?>> deferred = new ArrayList<>();

    /** The number of batches whose files the members are fetching. */
    private int fetching;

    private long timeoutNanos = MIN_TIMEOUT.toNanos();

    private static final class Batch {
        final List<LocalCommit> commits = new ArrayList<>();
        /** For each change, the end of {@link LocalCommit#syncBytes}. */
        final List<CompletableFuture<?>> synced = new ArrayList<>();

        int operations;
        long bytes;
        /** The batch begins when this many changes wait. The batch before lowers the number. */
        int awaited;

        Batch(int awaited) {
            this.awaited = awaited;
        }

        /** Returns true if another change of the average size would not fit. */
        boolean isFull() {
            return !commits.isEmpty() && bytes + bytes / commits.size() > Chain.COMBINED_BYTES;
        }

        boolean occupiesLink() {
            return Chain.occupiesLink(commits.stream()
                    .flatMap(commit -> commit.change().puts().stream())
                    .mapToLong(Change.Put::sizeBytes));
        }
    }

    /** {@code barrier} polls the voters. The workers of {@code scheduler} may block. */
    Combiner(WriteQuorum quorum, Writer writer, Supplier<CompletableFuture<Void>> barrier, Scheduler scheduler) {
        this.quorum = quorum;
        this.writer = writer;
        this.barrier = barrier;
        this.scheduler = scheduler;
    }

    /** Returns true if a member fetches this much within one request. More would gain nothing from waiting. */
    private static boolean fits(int operations, long bytes) {
        return operations <= Protocol.MAX_HELD_FILES && bytes <= Chain.COMBINED_BYTES;
    }

    /**
     * Commits a change. Blocks while its bytes are synced, and while the writer has no capacity for a change that needs
     * no other member.
     */
    void commit(LocalCommit commit) {
        Change change = commit.change();
        int operations = change.puts().size() + change.deletes().size();
        long bytes = change.puts().stream().mapToLong(Change.Put::sizeBytes).sum();
        boolean isSmall = fits(operations, bytes) && !commit.need().isBulk();
        if (isSmall && (commit.hasCondition() || quorum.needsOthers(commit.need()))) {
            CompletableFuture<Void> synced = new CompletableFuture<>();
            Run run = join(commit, synced, operations, bytes);
            try {
                if (run != null) {
                    hold(run); // on this thread, which spares a lone put a thread switch
                }
            } finally {
                commit.syncBytes();
                synced.complete(null);
            }
        } else {
            // A small change such as a delete takes its place in the log now, so that no later change overtakes it.
            var _ = holdAndPoll(List.of(commit));
            commit.syncBytes();
            commit.keep();
            CompletableFuture<?> outcome = commit.proposeWhenReady(isSmall, () -> {});
            if (outcome != null && isSmall) {
                defer(outcome);
            }
        }
    }

    /** Returns the batch if this change completes it. The caller must {@link #hold} it. */
    private synchronized @Nullable Run join(
            LocalCommit commit, CompletableFuture<?> synced, int operations, long bytes) {
        if (!fits(next.operations + operations, next.bytes + bytes)) {
            await(next, 1);
        }
        next.commits.add(commit);
        next.synced.add(synced);
        next.operations += operations;
        next.bytes += bytes;
        return beginIfDue();
    }

    private synchronized void defer(CompletableFuture<?> outcome) {
        deferred.add(outcome);
        beginOnWorkerIfDue();
    }

    /** Lets {@code batch} begin as soon as this many changes wait. Does nothing if it has begun. */
    private synchronized void await(Batch batch, int changes) {
        batch.awaited = Math.min(batch.awaited, changes);
        beginOnWorkerIfDue();
    }

    private void beginOnWorkerIfDue() {
        Run run = beginIfDue();
        if (run != null) {
            scheduler.executeSoon(() -> hold(run));
        }
    }

    private int waiting() {
        return next.commits.size() + deferred.size();
    }

    /** A batch that has begun. {@code late} completes after its timeout. */
    private record Run(
            Batch batch, Batch following, long begunNanos, CompletableFuture<Void> late, Cancellable timer) {}

    private @Nullable Run beginIfDue() {
        boolean fillsIdleLink = fetching == 0 && next.occupiesLink();
        if (waiting() < next.awaited && !next.isFull() && !fillsIdleLink) {
            return null;
        }
        if (next.commits.isEmpty()) {
            // These changes share only their log entry, and the writer does that without a wait.
            deferred.clear();
            writer.flush();
            return null;
        }
        // A full batch does not wait for this one.
        Batch following = new Batch(Protocol.MAX_HELD_FILES);
        CompletableFuture<Void> late = new CompletableFuture<>();
        Cancellable timer = scheduler.schedule(Duration.ofNanos(timeoutNanos), () -> {
            late.complete(null);
            await(following, 1);
        });
        Run run = new Run(next, following, scheduler.nanoTime(), late, timer);
        next = following;
        fetching++;
        return run;
    }

    private void hold(Run run) {
        List<LocalCommit> commits = run.batch().commits;
        CompletableFuture<?> answered = holdAndPoll(commits);
        // One fsync of the directory serves all. On a caller's thread, an interrupt would fail the others.
        CompletableFuture<?> kept =
                all(run.batch().synced).thenRunAsync(() -> commits.forEach(LocalCommit::keep), scheduler::executeSoon);
        var _ = CompletableFuture.allOf(kept, CompletableFuture.anyOf(answered, run.late()))
                .whenCompleteAsync((all, failure) -> log(run), scheduler::executeSoon);
    }

    /**
     * Sends the hold requests, and one poll for all conditions. Completes when waiting for more responses would delay
     * the others.
     */
    private CompletableFuture<?> holdAndPoll(List<LocalCommit> commits) {
        List<CompletableFuture<?>> steps = new ArrayList<>();
        List<Need> needs = commits.stream()
                .map(LocalCommit::need)
                .filter(need -> !need.held().isDone())
                .toList();
        if (!needs.isEmpty()) {
            steps.add(quorum.hold(needs));
        }
        List<LocalCommit> unchecked =
                commits.stream().filter(LocalCommit::hasCondition).toList();
        if (!unchecked.isEmpty()) {
            CompletableFuture<Void> poll = barrier.get();
            unchecked.forEach(commit -> steps.add(commit.check(poll)));
        }
        return all(steps);
    }

    private void log(Run run) {
        List<CompletableFuture<?>> outcomes = new ArrayList<>();
        for (LocalCommit commit : run.batch().commits) {
            // A change that never gets its quorum says nothing about the speed of this node.
            CompletableFuture<?> outcome = commit.proposeWhenReady(true, () -> adaptTimeout(run));
            if (outcome != null) {
                outcomes.add(outcome);
            }
        }
        int callers;
        synchronized (this) {
            outcomes.addAll(deferred);
            deferred.clear();
            // Counted now, because a caller can return before the end of its batch.
            callers = outcomes.size() > 1 ? waiting() + outcomes.size() : 1;
            fetching--;
            beginOnWorkerIfDue();
        }
        writer.flush();
        var _ = all(outcomes).whenComplete((all, failure) -> end(run, callers));
    }

    /**
     * Lets the next batch wait for the callers of this one, which would otherwise split into groups that alternate.
     * They get as long as this batch took up to its log entry, which includes the time for their switch.
     */
    private synchronized void end(Run run, int callers) {
        long tookNanos = scheduler.nanoTime() - run.begunNanos();
        if (callers > 1) {
            scheduler.schedule(Duration.ofNanos(tookNanos), () -> await(run.following(), 1));
        } else {
            run.timer().cancel();
        }
        await(run.following(), callers);
    }

    private synchronized void adaptTimeout(Run run) {
        long slowNanos = MAX_SLOWDOWN * (scheduler.nanoTime() - run.begunNanos());
        timeoutNanos = Math.max(MIN_TIMEOUT.toNanos(), Math.min(MAX_TIMEOUT.toNanos(), slowNanos));
    }

    private static CompletableFuture<Void> all(List<CompletableFuture<?>> futures) {
        return CompletableFuture.allOf(futures.toArray(CompletableFuture[]::new));
    }
}
