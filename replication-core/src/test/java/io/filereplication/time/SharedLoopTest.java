package io.filereplication.time;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class SharedLoopTest {
    private static final Duration SLOW = Duration.ofNanos(SharedLoop.SLOW_NANOS);

    private final ManualScheduler scheduler = new ManualScheduler();
    private final List<Integer> done = new ArrayList<>();

    @Test
    void requestsNoWorkerWhileStepsAreFast() {
        SharedLoop.run(List.of(1, 2, 3), scheduler, Scheduler.LOOP_THREADS, done::add);
        assertThat(done).containsExactly(1, 2, 3);
        assertThat(scheduler.pending()).isZero();
    }

    @Test
    void requestsOtherWorkersBeforeTheFirstLongStep() {
        List<Integer> requested = new ArrayList<>();
        SharedLoop.runLong(List.of(1, 2, 3, 4, 5), scheduler, 4, item -> requested.add(scheduler.pending()));
        assertThat(requested).containsExactly(3, 3, 3, 3, 3);
    }

    @Test
    void requestsAWorkerAfterThreeSlowStepsButNotAfterOne() {
        List<Integer> asked = new ArrayList<>();
        SharedLoop.run(List.of(0, 0, 0, 1, 0, 1, 1, 1, 0), scheduler, Scheduler.LOOP_THREADS, slow -> {
            asked.add(scheduler.pending());
            if (slow == 1) {
                scheduler.advance(SLOW);
            }
        });

        assertThat(asked).containsExactly(0, 0, 0, 0, 0, 0, 0, 0, 1);
    }

    @Test
    void theCallerRunsAllStepsIfNoWorkerIsIdle() {
        SlowTicker busy = new SlowTicker();
        SharedLoop.run(List.of(1, 2, 3), busy, Scheduler.LOOP_THREADS, done::add);
        assertThat(done).containsExactly(1, 2, 3);
        assertThat(busy.pending()).isEqualTo(2);

        busy.advance(Duration.ZERO);
        assertThat(done).as("late workers find no steps").containsExactly(1, 2, 3);
    }

    /** Every step is slow, and the tasks of the scheduler run inside the first step. */
    @Test
    void eachStepRunsExactlyOnce() {
        SharedLoop.run(List.of(1, 2, 3, 4, 5), scheduler, Scheduler.LOOP_THREADS, item -> {
            scheduler.advance(SLOW);
            done.add(item);
        });
        assertThat(done).containsExactlyInAnyOrder(1, 2, 3, 4, 5);
        assertThat(scheduler.pending()).isZero();
    }

    @Test
    void startsNoStepAfterOneHasFailed() {
        SlowTicker busy = new SlowTicker();
        assertThatThrownBy(() -> SharedLoop.run(List.of(1, 2, 3, 4), busy, Scheduler.LOOP_THREADS, item -> {
                    if (item == 2) {
                        throw new IllegalStateException("two");
                    }
                    done.add(item);
                }))
                .isInstanceOf(IllegalStateException.class)
                .hasMessage("two");
        busy.advance(Duration.ZERO);
        assertThat(done).containsExactly(1);
    }

    @Test
    void twoThreadsRunStepsConcurrently() {
        CountDownLatch both = new CountDownLatch(2);
        AtomicInteger together = new AtomicInteger();
        try (ThreadScheduler threads = new ThreadScheduler("shared-loop", 2)) {
            SharedLoop.run(List.of(0, 1, 2), threads, Scheduler.LOOP_THREADS, item -> {
                long begun = System.nanoTime();
                while (item == 0 && System.nanoTime() - begun < SharedLoop.SLOW_NANOS) {
                    Thread.onSpinWait();
                }
                if (item > 0) {
                    both.countDown();
                    together.addAndGet(arrives(both) ? 1 : 0);
                }
            });
        }
        assertThat(together).hasValue(2);
    }

    private static boolean arrives(CountDownLatch latch) {
        try {
            return latch.await(30, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    /** A clock on which every step is slow. All workers are busy. */
    private static final class SlowTicker extends ManualScheduler {
        @Override
        public synchronized long nanoTime() {
            skip(SLOW);
            return super.nanoTime();
        }
    }
}
