package io.filereplication.pull;

import io.filereplication.FileEvents;
import io.filereplication.Internal;
import io.filereplication.time.Scheduler;
import java.time.InstantSource;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.random.RandomGenerator;

/**
 * The services that the surrounding process provides to a puller.
 *
 * @param opened completes when this node has applied the log entry that opens this process's writer session. Then the
 *     manifest shows everything that was committed before this process started, and proposals of earlier processes of
 *     this node can no longer take effect. Until then the puller publishes and removes nothing. May complete on the
 *     apply thread. Never fails; if the node closes first, it never completes
 * @param isRestart true if an earlier process has used the files or the log, and may have dropped events. Called after
 *     {@code opened}
 * @param events the application's event listener
 * @param eventThread runs the calls of {@code events}, which may block forever, so it must not use the scheduler's
 *     threads. Accepts every task until the puller is closed
 * @param scheduler runs all work of the puller. It needs {@link PullerConfig#threads()} workers. The puller does not
 *     close it
 * @param wallClock used only for times in the statistics, and to decide when a scrub is due after a restart
 * @param random for jitter. Need not be thread-safe if it has no other user
 */
@Internal
public record PullerHost(
        CompletableFuture<Void> opened,
        BooleanSupplier isRestart,
        FileEvents events,
        Executor eventThread,
        Scheduler scheduler,
        InstantSource wallClock,
        RandomGenerator random) {
    public PullerHost {
        Objects.requireNonNull(opened, "opened");
        Objects.requireNonNull(isRestart, "isRestart");
        Objects.requireNonNull(events, "events");
        Objects.requireNonNull(eventThread, "eventThread");
        Objects.requireNonNull(scheduler, "scheduler");
        Objects.requireNonNull(wallClock, "wallClock");
        Objects.requireNonNull(random, "random");
    }
}
