package io.filereplication.failover;

import io.filereplication.OutcomeUnknownException;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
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

    /** A command had no effect and never will have one, and it is not at fault, so its sender may repeat it. */
    static final class NotAppliedException extends IOException {
        private static final long serialVersionUID = 1L;

        NotAppliedException(String message) {
            super(message);
        }
    }

    private final CompletableFuture<@Nullable Void> outcome = new CompletableFuture<>();

    private volatile boolean hasGivenUp;

    /** Returns true if a commit whose outcome is unknown may have the effect of this call. */
    abstract boolean mayHaveChanged();

    /** Lets the caller take its result. Only a commit allows that. */
    void succeed() {
        outcome.complete(null);
    }

    void fail(IOException failure) {
        outcome.completeExceptionally(failure);
    }

    /** Like {@link #fail}, for a failure that this call has caused itself. */
    final void blame(IOException failure) {
        outcome.completeExceptionally(failure);
    }

    /** Returns true if the {@link Watchdog} lets this call run for any time. */
    boolean isUnlimited() {
        return this instanceof Callback<?, ?> callback && callback.sharing == Sharing.ALONE;
    }

    boolean hasEnded() {
        return outcome.isDone();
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
            hasGivenUp = true;
            throw e;
        }
    }

    void await(Duration timeout) throws IOException, InterruptedException, TimeoutException {
        try {
            outcome.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
        } catch (ExecutionException e) {
            throw Reasons.asIoException(e);
        } catch (InterruptedException | TimeoutException e) {
            hasGivenUp = true;
            throw e;
        }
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

        Command(OneWriter.Write<E, byte[]> write, int sizeBytes, Sharing sharing, long arrivalNanos) {
            super(write, sharing, arrivalNanos);
            this.sizeBytes = sizeBytes;
        }

        @Override
        void fail(IOException failure) {
            super.fail(
                    failure instanceof OutcomeUnknownException
                            ? failure
                            : new NotAppliedException(Reasons.of(failure)));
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
