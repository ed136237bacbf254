package io.filereplication.write;

import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.time.Scheduler;
import io.filereplication.time.Scheduler.Cancellable;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Keeps the writes of each path in the order of their calls. Thread-safe.
 *
 * <p>An asynchronous write takes a place for all its paths at once, so the waits have no cycle. A later write of one of
 * these paths gets its <em>turn</em> to enter the log when the earlier one is <em>settled</em>: the log has decided it,
 * or its call has failed. A failed call may still be in flight, but it is never repeated, and the {@link Writer} sends
 * one entry at a time. A blocking write takes no place, because its caller cannot begin a later one.
 *
 * <p>No worker waits for a turn, so a waiting write cannot take the thread that an earlier one needs.
 */
public final class WriteOrder {
    /** The earlier writes of a change that waits for none. */
    static final CompletableFuture<Void> NONE = CompletableFuture.completedFuture(null);

    /** A write that waits for its turn checks this often that the group has a quorum. */
    private static final Duration QUORUM_CHECK = Duration.ofSeconds(30);

    private final Scheduler scheduler;
    private final Supplier<CompletableFuture<Void>> barrier;
    private final PendingCalls waits;
    /** For each path, completes when its asynchronous writes so far are settled. Guarded by this object. */
    private final Map<FilePath, CompletableFuture<Void>> last = new HashMap<>();

    /** {@code barrier} fails without a quorum, and never blocks. */
    WriteOrder(Scheduler scheduler, Supplier<CompletableFuture<Void>> barrier, PendingCalls waits) {
        this.scheduler = scheduler;
        this.barrier = barrier;
        this.waits = waits;
    }

    /**
     * Returns {@code change}, whose asynchronous commit will take no place. For a request whose client waits for the
     * reply, so that a slow request does not delay those of other clients.
     */
    public static FileChange asBlocking(FileChange change) {
        if (change instanceof LocalFileChange local) {
            local.isAwaited = true;
        }
        return change;
    }

    /** Completes when the asynchronous writes that these paths have now are settled. Never fails. */
    synchronized CompletableFuture<Void> earlier(List<FilePath> paths) {
        return CompletableFuture.allOf(paths.stream()
                .map(last::get)
                .filter(Objects::nonNull)
                .distinct()
                .toArray(CompletableFuture[]::new));
    }

    /** Like {@link #earlier}, and lets the later writes of these paths wait until {@code settled} ends in any way. */
    synchronized CompletableFuture<Void> takePlace(List<FilePath> paths, CompletableFuture<?> settled) {
        CompletableFuture<Void> earlier = earlier(paths);
        // A write can fail before its turn, and the next one must still wait for the earlier ones.
        CompletableFuture<Void> all = CompletableFuture.allOf(earlier, settled.handle((result, failure) -> true));
        paths.forEach(path -> last.put(path, all));
        var _ = all.thenRun(() -> forget(paths, all));
        return earlier;
    }

    private synchronized void forget(List<FilePath> paths, CompletableFuture<Void> settled) {
        paths.forEach(path -> last.remove(path, settled));
    }

    /**
     * Completes after {@code earlier}. Fails if {@code call} ends first, if the node rejects calls, or if the group has
     * no quorum.
     */
    CompletableFuture<Void> awaitTurn(CompletableFuture<Void> earlier, CompletableFuture<?> call) {
        if (earlier.isDone()) {
            return earlier;
        }
        CompletableFuture<Void> turn = new CompletableFuture<>();
        // On a worker, because a long chain of writes that fail at once would overflow the stack.
        var _ = earlier.thenRunAsync(() -> turn.complete(null), scheduler::executeSoon);
        var unusedToo = call.whenComplete((result, failure) -> turn.cancel(false));
        waits.track(turn, turn::completeExceptionally);
        failWithoutQuorum(turn);
        return turn;
    }

    /** Otherwise the writes of a path would wait for the log one after another, and their timeouts would add up. */
    private void failWithoutQuorum(CompletableFuture<Void> turn) {
        Cancellable check = scheduler.schedule(QUORUM_CHECK, () -> {
            var _ = barrier.get().whenComplete((current, failure) -> {
                if (failure == null) {
                    failWithoutQuorum(turn);
                } else {
                    turn.completeExceptionally(failure);
                }
            });
        });
        var _ = turn.whenComplete((begun, failure) -> check.cancel());
    }
}
