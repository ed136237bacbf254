package io.filereplication.beside;

import io.filereplication.time.FakeScheduler;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.SplittableRandom;
import java.util.function.BooleanSupplier;

/** The clock and the event queue of one simulation. All tasks run on the caller's thread, after random delays. */
final class VirtualTime {
    private final SplittableRandom random;
    private final PriorityQueue<Event> events =
            new PriorityQueue<>(Comparator.comparingLong(Event::nanos).thenComparingLong(Event::number));
    private long nanos;
    private long numbers;

    private record Event(long nanos, long number, Runnable task) {}

    /** Ends the task of a process that is killed. */
    static final class Killed extends Error {
        private static final long serialVersionUID = 1;

        Killed() {
            super(null, null, false, false);
        }
    }

    VirtualTime(SplittableRandom random) {
        this.random = random;
    }

    long millis() {
        return nanos / 1_000_000;
    }

    void after(Duration delay, Runnable task) {
        events.add(new Event(nanos + delay.toNanos(), numbers++, task));
    }

    /** Runs events until the condition holds. Returns false after the timeout. */
    boolean runUntil(BooleanSupplier condition, Duration timeout) {
        long end = nanos + timeout.toNanos();
        while (!condition.getAsBoolean()) {
            if (events.isEmpty() || events.element().nanos() > end) {
                nanos = end;
                return false;
            }
            Event next = events.remove();
            nanos = next.nanos();
            try {
                next.task().run();
            } catch (Killed e) {
                // The scheduler of that process is closed, and drops its other tasks.
            }
        }
        return true;
    }

    void pass(Duration time) {
        var _ = runUntil(() -> false, time);
    }

    /** The scheduler of one process. Most of its tasks start within milliseconds, and a few after up to a second. */
    Scheduler newScheduler() {
        return new FakeScheduler() {
            private boolean isClosed;

            @Override
            public void execute(Runnable task) {
                int maxMicros = random.nextInt(100) == 0 ? 1_000_000 : 5_000;
                var _ = schedule(Duration.ofNanos(1_000L * random.nextInt(maxMicros)), task);
            }

            @Override
            public Cancellable schedule(Duration delay, Runnable task) {
                after(delay, () -> {
                    if (!isClosed) {
                        task.run();
                    }
                });
                return () -> {
                    throw new UnsupportedOperationException("The owner cancels no timer");
                };
            }

            @Override
            public void sleep(Duration duration) {
                throw new UnsupportedOperationException("The owner never sleeps");
            }

            @Override
            public long nanoTime() {
                return nanos;
            }

            @Override
            public void close() {
                isClosed = true;
            }
        };
    }
}
