package io.filereplication.time;

import io.filereplication.time.WorkerPool.TaskQueue;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * Runs the periodic checks of all groups at the same moments, one after another on one worker. Waking a thread costs
 * more than most checks, and checks that run together can share their requests to other servers.
 *
 * <p>If a check blocks, those behind it get workers of their own after {@link #MAX_DELAY}. Thread-safe.
 */
final class PeriodicChecks {
    static final Duration MAX_DELAY = Duration.ofMillis(200);
    private static final long SECOND_NANOS = 1_000_000_000;

    private final ScheduledExecutorService timer;
    private final Executor workers;
    /** By the time at which they are due. Guarded by this. */
    private final Map<Long, Queue<Check>> rounds = new HashMap<>();

    private record Check(TaskQueue queue, Runnable task) {}

    PeriodicChecks(ScheduledExecutorService timer, Executor workers) {
        this.timer = timer;
        this.workers = workers;
    }

    /** Returns the multiple of a second, or of a shorter interval, that is nearest to the end of the interval. */
    static long dueNanos(Duration interval, long nowNanos) {
        long tick = Math.max(1, Math.min(SECOND_NANOS, interval.toNanos()));
        return Math.floorDiv(nowNanos + interval.toNanos() + tick / 2, tick) * tick;
    }

    /** Runs {@code task} as a task of {@code queue}. */
    synchronized void add(Duration interval, TaskQueue queue, Runnable task) {
        long now = System.nanoTime();
        rounds.computeIfAbsent(dueNanos(interval, now), due -> {
                    var _ = timer.schedule(() -> start(due), due - now, TimeUnit.NANOSECONDS);
                    return new ConcurrentLinkedQueue<>();
                })
                .add(new Check(queue, task));
    }

    /** Drops the checks of a closed queue, which would retain their owner. */
    synchronized void forget(TaskQueue queue) {
        rounds.values().forEach(round -> round.removeIf(check -> check.queue().equals(queue)));
    }

    private void start(long due) {
        Queue<Check> round;
        synchronized (this) {
            round = rounds.remove(due);
        }
        if (round == null) {
            return;
        }
        Future<?> late = timer.schedule(() -> spread(round), MAX_DELAY.toNanos(), TimeUnit.NANOSECONDS);
        workers.execute(() -> {
            for (Check check = round.poll(); check != null; check = round.poll()) {
                check.queue().executeOnCaller(check.task());
            }
            late.cancel(false);
        });
    }

    private static void spread(Queue<Check> round) {
        for (Check check = round.poll(); check != null; check = round.poll()) {
            check.queue().execute(check.task());
        }
    }
}
