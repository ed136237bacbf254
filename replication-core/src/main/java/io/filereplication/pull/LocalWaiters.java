package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Futures that complete when a file arrives on this node. A cancelled future is removed. Thread-safe.
 *
 * <p>The number of waiters is unbounded, because puts wait here too, and a committed put must not fail because of other
 * waiters.
 */
final class LocalWaiters {
    /**
     * One waiting future. {@code put} is set if a put waits, which also stops waiting when its version is replaced or
     * deleted. It is null for a reader.
     */
    private record Waiter(Lsn atLeast, @Nullable FileEntry put, CompletableFuture<FileEntry> future) {}

    private final Executor executor;
    private final Predicate<FileEntry> mayBeUndone;
    private final Map<FilePath, Set<Waiter>> waiting = new LinkedHashMap<>();
    private boolean closed;

    /**
     * Futures complete on {@code executor}, so their callbacks do not run on the thread that reports the file. The
     * executor must accept every task. {@code mayBeUndone} is {@link PendingChanges#mayUndo}.
     */
    LocalWaiters(Executor executor, Predicate<FileEntry> mayBeUndone) {
        this.executor = executor;
        this.mayBeUndone = mayBeUndone;
    }

    /** Completes when {@code path} has a file of version {@code atLeast} or newer here. */
    CompletableFuture<FileEntry> await(FilePath path, Lsn atLeast) {
        return await(path, atLeast, null);
    }

    /**
     * Completes when the version of {@code put} or a newer one is here, or when {@link #endOutdated} finds that the
     * version will never arrive.
     */
    CompletableFuture<FileEntry> await(FileEntry put) {
        return await(put.path(), put.contentLsn(), put);
    }

    private CompletableFuture<FileEntry> await(FilePath path, Lsn atLeast, @Nullable FileEntry put) {
        CompletableFuture<FileEntry> future = new CompletableFuture<>();
        Waiter waiter = new Waiter(atLeast, put, future);
        synchronized (this) {
            if (closed) {
                return CompletableFuture.failedFuture(new CancellationException("The puller is closed"));
            }
            waiting.computeIfAbsent(path, p -> new LinkedHashSet<>()).add(waiter);
        }
        var _ = future.whenComplete((entry, error) -> forget(path, waiter));
        return future;
    }

    /**
     * Completes the waiters for the version of {@code entry} and for older versions, unless the path may still return
     * to an earlier state.
     */
    void arrived(FileEntry entry) {
        for (Waiter waiter : waitersOf(entry.path())) {
            if (!waiter.atLeast().isAfter(entry.contentLsn()) && !mayBeUndone.test(entry)) {
                complete(waiter, entry);
            }
        }
    }

    /**
     * Completes the waiting puts of this path whose version will never be published here, according to
     * {@code willCome}.
     */
    void endOutdated(FilePath path, Predicate<FileEntry> willCome) {
        for (Waiter waiter : waitersOf(path)) {
            if (waiter.put() != null && !willCome.test(waiter.put())) {
                complete(waiter, waiter.put());
            }
        }
    }

    private void complete(Waiter waiter, FileEntry entry) {
        if (forget(entry.path(), waiter)) {
            var _ = waiter.future().completeAsync(() -> entry, executor);
        }
    }

    synchronized List<FilePath> paths() {
        return List.copyOf(waiting.keySet());
    }

    private synchronized List<Waiter> waitersOf(FilePath path) {
        return List.copyOf(waiting.getOrDefault(path, Set.of()));
    }

    private synchronized boolean forget(FilePath path, Waiter waiter) {
        Set<Waiter> waiters = waiting.get(path);
        if (waiters == null || !waiters.remove(waiter)) {
            return false;
        }
        if (waiters.isEmpty()) {
            waiting.remove(path);
        }
        return true;
    }

    /** Cancels all waiting futures. */
    void close() {
        List<Waiter> rest = new ArrayList<>();
        synchronized (this) {
            closed = true;
            waiting.values().forEach(rest::addAll);
            waiting.clear();
        }
        rest.forEach(waiter -> waiter.future().cancel(false));
    }
}
