package io.filereplication.write;

import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.log.Reasons;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/** The unfinished asynchronous calls of the application. They fail when the node is closed, so nobody waits for ever. Thread-safe. */
final class PendingCalls {
    /** In the order of the calls, so that a simulation can repeat a close. */
    private final Set<Runnable> aborts = Collections.synchronizedSet(new LinkedHashSet<>());

    private volatile boolean closed;

    /** Registers {@code future}, so that it fails if this node is closed before it completes. */
    void track(Object what, CompletableFuture<?> future) {
        Runnable abort = () -> future.completeExceptionally(
                new OutcomeUnknownException("this node was closed: " + what, new CompletableFuture<>()));
        aborts.add(abort);
        var unused = future.whenComplete((result, failure) -> aborts.remove(abort));
        if (closed) {
            // close() may have run before the action was added.
            abort.run();
        }
    }

    int size() {
        return aborts.size();
    }

    /** Fails all unfinished calls, and each later one. */
    void close() {
        closed = true;
        List.copyOf(aborts).forEach(Runnable::run);
    }

    /** Waits for a call, and throws its failure as the blocking form of the call does. An interrupt cancels the call. */
    static <T> T await(Scheduler scheduler, CompletableFuture<T> future)
            throws IOException, StorageException, InterruptedException {
        try {
            return scheduler.get(future);
        } catch (InterruptedException e) {
            future.cancel(false);
            throw e;
        } catch (ExecutionException e) {
            Throwable cause = Reasons.unwrap(e);
            if (cause instanceof IOException failure) {
                throw failure;
            }
            if (cause instanceof StorageException failure) {
                throw failure;
            }
            if (cause instanceof InterruptedException failure) {
                throw failure;
            }
            throw new IOException("The change failed", cause);
        }
    }
}
