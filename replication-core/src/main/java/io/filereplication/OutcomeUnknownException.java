package io.filereplication;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * The outcome of the change is not known yet. The change may have taken effect, or may still do so, but at most once.
 */
public final class OutcomeUnknownException extends IOException {
    private static final long serialVersionUID = 1L;

    private final transient CompletableFuture<Boolean> outcome;
    private final transient UnaryOperator<CompletableFuture<Boolean>> handOver;
    private transient @Nullable CompletableFuture<Boolean> later;

    public OutcomeUnknownException(String why, CompletableFuture<Boolean> later) {
        this(why, later, UnaryOperator.identity());
    }

    /** The first call of {@link #later} runs {@code handOver}, because the threads of a future depend on its caller. */
    @Internal
    public OutcomeUnknownException(
            String why, CompletableFuture<Boolean> outcome, UnaryOperator<CompletableFuture<Boolean>> handOver) {
        super("It is not known yet whether the change was made: " + why);
        this.outcome = outcome;
        this.handOver = handOver;
    }

    /**
     * Completes as soon as the outcome is known: true if the change took effect, false if it had no effect and never
     * will have one. Fails with an {@link IOException} if this node cannot find out, for example because it closes
     * first. Its message says how you can.
     */
    public synchronized CompletableFuture<Boolean> later() {
        if (later == null) {
            later = outcome.isDone() ? outcome : handOver.apply(outcome);
        }
        return later;
    }
}
