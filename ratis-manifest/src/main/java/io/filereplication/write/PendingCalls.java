package io.filereplication.write;

import io.filereplication.ChangeRefusedException;
import io.filereplication.StorageException;
import io.filereplication.log.Reasons;
import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;

/** Unfinished calls of the application. They fail when the node rejects calls, so nobody waits in vain. Thread-safe. */
@SuppressWarnings({"UndefinedEquals", "CollectionUndefinedEquality"}) // Calls are compared by identity.
final class PendingCalls {
    private final Writer writer;
    /** In the order of the calls, so that a simulation can repeat a close. */
    private final Map<CompletableFuture<?>, Consumer<ChangeRefusedException>> aborts =
            Collections.synchronizedMap(new LinkedHashMap<>());

    PendingCalls(Writer writer) {
        this.writer = writer;
    }

    /** Passes the {@link Writer#refusal} to {@code abort}, at least once, if there is one before {@code call} ends. */
    void track(CompletableFuture<?> call, Consumer<ChangeRefusedException> abort) {
        aborts.put(call, abort);
        var _ = call.whenComplete((result, failure) -> aborts.remove(call));
        writer.refusal().ifPresent(abort);
    }

    int size() {
        return aborts.size();
    }

    void abort(ChangeRefusedException why) {
        List<Consumer<ChangeRefusedException>> all = new ArrayList<>(aborts.values());
        all.forEach(abort -> abort.accept(why));
    }

    /**
     * Waits for a call, and throws its failure as the blocking form of the call does. An interrupt cancels the call.
     */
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
