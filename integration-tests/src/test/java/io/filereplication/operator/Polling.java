package io.filereplication.operator;

import io.filereplication.time.Deadline;
import java.time.Duration;
import java.util.Optional;
import java.util.function.BooleanSupplier;

/** A wait that may end without its condition, as most waits do while faults last. */
final class Polling {
    private static final long INTERVAL_MILLIS = 25;

    private Polling() {}

    static Deadline deadline(Duration timeout) {
        return new Deadline(System::nanoTime, timeout);
    }

    /** Returns false after {@code timeout}. */
    static boolean until(Duration timeout, BooleanSupplier condition) throws InterruptedException {
        Deadline deadline = deadline(timeout);
        while (!condition.getAsBoolean()) {
            if (deadline.isOver()) {
                return false;
            }
            Thread.sleep(INTERVAL_MILLIS);
        }
        return true;
    }

    interface Probe<T> {
        Optional<T> find() throws InterruptedException;
    }

    /**
     * Returns the first result, or throws a {@link Violation} after {@code timeout}. Polls slowly, because the probe
     * calls other processes.
     */
    static <T> T await(Duration timeout, String subject, Probe<T> probe) throws InterruptedException {
        Deadline deadline = deadline(timeout);
        Optional<T> found = probe.find();
        for (; found.isEmpty() && !deadline.isOver(); found = probe.find()) {
            Thread.sleep(10 * INTERVAL_MILLIS);
        }
        return found.orElseThrow(() -> new Violation("Waited " + timeout.toSeconds() + " s in vain for " + subject));
    }

    static void pause(Duration time) throws InterruptedException {
        Thread.sleep(time.toMillis());
    }
}
