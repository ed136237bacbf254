package io.filereplication.pull;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/**
 * Futures that complete when a file arrives on this node. A cancelled future is removed. Thread-safe.
 *
 * <p>The number of waiters is unbounded, because puts wait here too, and a committed put must not fail because of other waiters.
 */
final class LocalWaiters {
    private record Waiter(Lsn atLeast, CompletableFuture<FileEntry> future) {}

    private final Executor executor;
    private final Map<FilePath, List<Waiter>> waiting = new LinkedHashMap<>();
    private boolean closed;

    /** Futures complete on {@code executor}, so their callbacks do not run on the thread that reports the file. The executor must accept every task. */
    LocalWaiters(Executor executor) {
        this.executor = executor;
    }

    /** Completes when {@code path} has a file of version {@code atLeast} or newer here. */
    CompletableFuture<FileEntry> await(FilePath path, Lsn atLeast) {
        CompletableFuture<FileEntry> future = new CompletableFuture<>();
        synchronized (this) {
            if (closed) {
                return CompletableFuture.failedFuture(new CancellationException("The puller is closed"));
            }
            waiting.computeIfAbsent(path, p -> new ArrayList<>(1)).add(new Waiter(atLeast, future));
        }
        CompletableFuture<FileEntry> unused = future.whenComplete((entry, error) -> forget(path, future));
        return future;
    }

    /** Completes the waiters for the version of {@code entry} and for older versions. */
    void arrived(FileEntry entry) {
        List<Waiter> served = new ArrayList<>();
        synchronized (this) {
            List<Waiter> waiters = waiting.get(entry.path());
            if (waiters == null) {
                return;
            }
            for (Iterator<Waiter> each = waiters.iterator(); each.hasNext(); ) {
                Waiter waiter = each.next();
                if (!waiter.atLeast().isAfter(entry.contentLsn())) {
                    each.remove();
                    served.add(waiter);
                }
            }
            if (waiters.isEmpty()) {
                waiting.remove(entry.path());
            }
        }
        served.forEach(waiter -> waiter.future().completeAsync(() -> entry, executor));
    }

    private synchronized void forget(FilePath path, CompletableFuture<FileEntry> future) {
        List<Waiter> waiters = waiting.get(path);
        if (waiters != null && waiters.removeIf(waiter -> waiter.future() == future) && waiters.isEmpty()) {
            waiting.remove(path);
        }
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
