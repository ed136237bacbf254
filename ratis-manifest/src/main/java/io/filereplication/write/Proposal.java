package io.filereplication.write;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.StorageException;
import io.filereplication.fetch.WriteQuorum.Need;
import io.filereplication.log.Reasons;
import io.filereplication.manifest.Change;
import io.filereplication.store.PendingFile;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * A change on its way into the log, in one round. It enters the log only if its files are durable here, its condition holds, and a quorum has
 * the bytes. The {@link Combiner} runs the steps, one at a time and in the order of this file. No step throws.
 */
final class Proposal {
    final Change change;
    final Need need;
    /** Gets the call of the log. Fails if the change has no effect; no step uses the files any more then. */
    final CompletableFuture<Writer.Pending> submitted = new CompletableFuture<>();

    private final LocalNode node;
    private final List<PendingFile> files;
    private final @Nullable BooleanSupplier condition;
    private final CompletableFuture<?> done;
    private final CompletableFuture<Void> kept = new CompletableFuture<>();
    private CompletableFuture<?> checked = CompletableFuture.completedFuture(null);

    /** {@code condition} is that of {@link io.filereplication.FileReplication#commitIf}. {@code done} completes if the caller gives up. */
    Proposal(
            LocalNode node,
            Change change,
            List<PendingFile> files,
            Need need,
            @Nullable BooleanSupplier condition,
            CompletableFuture<?> done) {
        this.node = node;
        this.change = change;
        this.files = files;
        this.need = need;
        this.condition = condition;
        this.done = done;
    }

    boolean hasCondition() {
        return condition != null;
    }

    /** Checks the condition after {@code poll}, and returns the end of the check. Never blocks, and may run beside {@link #syncBytes}. */
    CompletableFuture<?> check(CompletableFuture<Void> poll) {
        checked = poll.handle((current, failure) -> {
            if (failure == null && (condition == null || condition.getAsBoolean())) {
                return true;
            }
            String why = failure == null ? "is false" : "was not checked: " + Reasons.of(Reasons.unwrap(failure));
            throw new CompletionException(new ChangeRefusedException(
                    failure == null ? Reason.CONFLICT : Reason.NOT_SENT,
                    "The condition of the change " + why,
                    Map.of()));
        });
        return checked;
    }

    /** Syncs the bytes of the files in parallel, and closes their descriptors. Blocks. */
    void syncBytes() {
        try {
            node.scheduler().forEach(files, PendingFile::syncBytes);
        } catch (RuntimeException | Error e) {
            kept.completeExceptionally(e);
        }
    }

    /** Syncs the directory of the files, unless another proposal has just done so. Blocks. */
    void keep() {
        try {
            for (PendingFile file : kept.isDone() ? List.<PendingFile>of() : files) {
                file.sync();
            }
            kept.complete(null);
        } catch (StorageException e) {
            kept.completeExceptionally(node.health().diskFailed(e));
        } catch (RuntimeException | Error e) {
            kept.completeExceptionally(e);
        }
    }

    /**
     * Submits the change if it is ready. Otherwise the proposal fails, or continues alone. Blocks while the writer has no capacity.
     *
     * @param isDeferred true if the caller will {@linkplain Writer#flush flush} the writer
     * @return the response of the log, if the change was submitted now
     */
    Optional<CompletableFuture<?>> enterLog(boolean isDeferred) {
        CompletableFuture<Long> ready = kept.thenCompose(durable -> checked).thenCompose(allowed -> need.held());
        if (ready.isDone()) {
            return submit(ready, isDeferred);
        }
        var unused = ready.handleAsync((round, failure) -> submit(ready, false), node.scheduler()::executeSoon);
        return Optional.empty();
    }

    private Optional<CompletableFuture<?>> submit(CompletableFuture<Long> ready, boolean isDeferred) {
        try {
            if (done.isDone()) {
                throw new CancellationException("The caller has given up");
            }
            Writer.Pending pending = node.writer().submit(change.inRound(ready.join()), isDeferred);
            submitted.complete(pending);
            return Optional.of(pending.response());
        } catch (RuntimeException | Error e) {
            need.held().cancel(false);
            submitted.completeExceptionally(Reasons.unwrap(e));
            return Optional.empty();
        }
    }
}
