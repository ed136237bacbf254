package io.filereplication.time;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * The first {@link Error} that has hit a worker or a timer of a node. Most loops schedule their next step themselves,
 * and an error can strike between any two instructions, so nobody knows which work has stopped. Only a restart is safe.
 *
 * <p>Thread-safe. Recording needs no heap, because the heap may be full.
 */
public final class WorkerFailure {
    private volatile @Nullable Error first;

    /** Records {@code error}, unless it only means that no thread could start. */
    public void record(Error error) {
        boolean passes = false;
        try {
            passes = isLackOfThreads(error);
        } finally {
            if (!passes && first == null) {
                first = error;
            }
        }
    }

    /** Like {@link #record}, for workers that call the application's state machine, whose other errors are its own. */
    public void recordIfOutOfMemory(Error error) {
        if (error instanceof OutOfMemoryError) {
            record(error);
        }
    }

    /** The recorded error. */
    public Optional<Error> get() {
        return Optional.ofNullable(first);
    }

    /** Java has no type for this failure. */
    static boolean isLackOfThreads(Error error) {
        return error instanceof OutOfMemoryError
                && String.valueOf(error.getMessage()).contains("native thread");
    }
}
