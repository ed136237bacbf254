package io.filereplication.failover;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.CommandPort.Outcome;
import io.filereplication.CommandPort.Reply;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** One call of {@link OneWriter}. It ends once, so a failure after the first has no effect. Thread-safe. */
abstract sealed class Call<E> {
    /** A batch has only callbacks of one kind. */
    enum Sharing {
        NEW,
        /** New callbacks that keep failing would otherwise discard a command again and again. */
        REPEATED,
        /** Gets a checkpoint of its own, and may run for any time. */
        ALONE
    }

    private final CompletableFuture<@Nullable Void> outcome = new CompletableFuture<>();

    private volatile boolean hasGivenUp;
    private volatile boolean isCommitted;

    /** Returns true if a commit whose outcome is unknown may have the effect of this call. */
    abstract boolean mayHaveChanged();

    /** The log has the effect of this call, so no later failure may say that it had none. */
    void markCommitted() {
        isCommitted = true;
    }

    boolean isCommitted() {
        return isCommitted;
    }

    /** Lets the caller take its result. Only a commit allows that. */
    void succeed() {
        outcome.complete(null);
    }

    void fail(IOException failure) {
        outcome.completeExceptionally(failure);
    }

    /** Like {@link #fail}, for a failure that this call has caused itself. */
    void blame(IOException failure) {
        fail(failure);
    }

    /** Returns true if the {@link Watchdog} lets this call run for any time. */
    boolean isUnlimited() {
        return this instanceof Callback<?, ?> callback && callback.sharing == Sharing.ALONE;
    }

    boolean hasEnded() {
        return outcome.isDone();
    }

    boolean hasSucceeded() {
        return outcome.state() == Future.State.SUCCESS;
    }

    boolean isAwaited() {
        return !hasGivenUp && !hasEnded();
    }

    void await() throws IOException, InterruptedException {
        try {
            outcome.get();
        } catch (ExecutionException e) {
            throw Reasons.asIoException(e);
        } catch (InterruptedException e) {
            giveUp();
            throw e;
        }
    }

    /** Returns false if the call has not ended within {@code timeout}. */
    boolean awaitEnd(Duration timeout) throws InterruptedException {
        try {
            outcome.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
            return true;
        } catch (ExecutionException | TimeoutException _) {
            return hasEnded();
        }
    }

    void giveUp() {
        hasGivenUp = true;
    }

    static OutcomeUnknownException unknown(String why) {
        var lost = new IOException("Read the data to find out whether the write has taken effect");
        return new OutcomeUnknownException(why, CompletableFuture.failedFuture(lost));
    }

    static sealed class Callback<E, R extends @Nullable Object> extends Call<E> {
        final Sharing sharing;
        final long arrivalNanos;

        private final OneWriter.Write<E, R> write;
        private final CompletableFuture<R> applied = new CompletableFuture<>();

        Callback(OneWriter.Write<E, R> write, Sharing sharing, long arrivalNanos) {
            this.write = write;
            this.sharing = sharing;
            this.arrivalNanos = arrivalNanos;
        }

        void apply(E engine) throws Exception {
            try {
                applied.complete(write.apply(engine));
            } catch (OneWriter.UnchangedException e) {
                applied.completeExceptionally(e);
            }
        }

        @Override
        boolean mayHaveChanged() {
            return !applied.isCompletedExceptionally();
        }

        /** Call this only after {@link #await}. */
        R result() throws IOException {
            if (applied.isCompletedExceptionally()) {
                throw Reasons.asIoException(applied.exceptionNow());
            }
            return applied.resultNow();
        }
    }

    static final class Command<E> extends Callback<E, byte[]> {
        final int sizeBytes;

        private final AtomicReference<@Nullable Reply> failed = new AtomicReference<>();

        Command(OneWriter.Write<E, byte[]> write, int sizeBytes, Sharing sharing, long arrivalNanos) {
            super(write, sharing, arrivalNanos);
            this.sizeBytes = sizeBytes;
        }

        @Override
        void blame(IOException failure) {
            boolean isInvalid = failure instanceof ChangeRefusedException refused && refused.reason() == Reason.INVALID;
            end(isInvalid ? Outcome.INVALID : Outcome.FAILED, failure);
        }

        @Override
        void fail(IOException failure) {
            if (failure instanceof OutcomeUnknownException) {
                end(Outcome.UNKNOWN, new IOException("The writer has not learned the outcome of its commit"));
            } else {
                end(Outcome.NOT_APPLIED, failure);
            }
        }

        private void end(Outcome outcome, IOException failure) {
            failed.compareAndSet(null, Reply.of(outcome, Reasons.of(failure)));
            super.fail(failure);
        }

        /** The outcome so far. Never blocks. */
        Reply reply() {
            if (!hasEnded()) {
                return Reply.of(Outcome.UNKNOWN, "The writer has not committed the command in time");
            }
            if (!hasSucceeded()) {
                return Objects.requireNonNull(failed.get());
            }
            try {
                return new Reply(Outcome.APPLIED, result());
            } catch (IOException e) {
                boolean isUnknown = e instanceof OneWriter.UnknownCommandException;
                return Reply.of(
                        isUnknown ? Outcome.UNKNOWN_COMMAND : Outcome.UNCHANGED, String.valueOf(e.getMessage()));
            }
        }
    }

    static final class Restore<E> extends Call<E> {
        final List<CheckpointFile> backup;

        Restore(List<CheckpointFile> backup) {
            this.backup = backup;
        }

        @Override
        boolean mayHaveChanged() {
            return true;
        }
    }
}
