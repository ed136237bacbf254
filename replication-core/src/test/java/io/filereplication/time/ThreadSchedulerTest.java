package io.filereplication.time;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(30)
class ThreadSchedulerTest {
    private final ThreadScheduler scheduler = new ThreadScheduler("test-scheduler", 2);

    @AfterEach
    void leavesNoThread() {
        scheduler.close();
        assertThat(Thread.getAllStackTraces().keySet())
                .filteredOn(thread -> thread.isAlive() && thread.getName().startsWith("test-scheduler"))
                .isEmpty();
    }

    @Test
    void runsAsManyTasksAtOnceAsItHasWorkers() throws InterruptedException {
        CountDownLatch bothRun = new CountDownLatch(2);
        CountDownLatch third = new CountDownLatch(1);
        for (int i = 0; i < 2; i++) {
            scheduler.execute(() -> {
                bothRun.countDown();
                awaitQuietly(bothRun);
            });
        }
        scheduler.execute(third::countDown);
        bothRun.await();
        third.await();
    }

    @Test
    void aWaitEndsWithEachOutcomeOfItsEventOrWithItsTimeout() throws InterruptedException {
        CompletableFuture<Void> event = new CompletableFuture<>();
        assertThat(scheduler.await(event, Duration.ofMillis(1))).isFalse();

        scheduler.execute(() -> event.cancel(false));

        assertThat(scheduler.await(event, Duration.ofSeconds(Long.MAX_VALUE))).isTrue();
        assertThat(scheduler.await(CompletableFuture.failedFuture(new IllegalStateException()), Duration.ZERO))
                .isTrue();
    }

    @Test
    void aFailingTaskStopsNeitherWorkersNorTimer() throws InterruptedException {
        CountDownLatch after = new CountDownLatch(2);
        for (int i = 0; i < 4; i++) {
            scheduler.execute(() -> {
                throw new IllegalStateException("expected by the test");
            });
        }
        scheduler.schedule(Duration.ZERO, () -> {
            throw new IllegalStateException("expected by the test");
        });
        scheduler.execute(after::countDown);
        scheduler.schedule(Duration.ofMillis(1), after::countDown);
        after.await();
    }

    @Test
    void runsTimersInTheOrderOfTheirTimes() throws InterruptedException {
        List<Integer> order = new ArrayList<>();
        CountDownLatch done = new CountDownLatch(1);
        CountDownLatch scheduled = new CountDownLatch(1);
        scheduler.schedule(Duration.ZERO, () -> awaitQuietly(scheduled));
        // The due times are in this order, even if this thread is delayed between two calls.
        scheduler.schedule(Duration.ofHours(1), () -> order.add(3));
        scheduler.schedule(Duration.ofMillis(1), () -> order.add(1));
        scheduler.schedule(Duration.ofMillis(2), () -> {
            order.add(2);
            done.countDown();
        });
        scheduled.countDown();
        done.await();
        assertThat(order).containsExactly(1, 2);
    }

    @Test
    void aCancelledTimerDoesNotRun() throws InterruptedException {
        AtomicInteger runs = new AtomicInteger();
        CountDownLatch done = new CountDownLatch(1);
        CountDownLatch cancelled = new CountDownLatch(1);
        scheduler.schedule(Duration.ZERO, () -> awaitQuietly(cancelled));
        Scheduler.Cancellable timer = scheduler.schedule(Duration.ZERO, runs::incrementAndGet);
        scheduler.schedule(Duration.ofMillis(1), done::countDown);
        timer.cancel();
        timer.cancel();
        cancelled.countDown();
        done.await();
        assertThat(runs).hasValue(0);
    }

    @Test
    void closeInterruptsRunningTasksAndDropsWaitingOnes() throws InterruptedException {
        CountDownLatch running = new CountDownLatch(2);
        AtomicInteger interrupted = new AtomicInteger();
        AtomicInteger late = new AtomicInteger();
        for (int i = 0; i < 2; i++) {
            scheduler.execute(() -> {
                running.countDown();
                try {
                    scheduler.sleep(Duration.ofHours(1));
                } catch (InterruptedException e) {
                    interrupted.incrementAndGet();
                }
            });
        }
        running.await();
        scheduler.execute(late::incrementAndGet);
        scheduler.schedule(Duration.ofHours(1), late::incrementAndGet);
        scheduler.close();
        scheduler.close();
        scheduler.execute(late::incrementAndGet);
        scheduler.schedule(Duration.ZERO, late::incrementAndGet).cancel();
        assertThat(interrupted).hasValue(2);
        assertThat(late).hasValue(0);
    }

    /** A thread that cannot be started must not stay in memory. */
    @Test
    void doesNotRetainAThreadThatWasNeverStarted() {
        WorkerPool pool = new WorkerPool("never-started");
        WeakReference<Thread> thread = new WeakReference<>(pool.own(new Thread(() -> {})));

        await().atMost(Duration.ofSeconds(20)).until(() -> {
            Garbage.collect();
            return thread.refersTo(null);
        });
        pool.releaseIdleWorkers(); // keeps the owner reachable
    }

    @Test
    void closeWaitsForATaskThatIsSlowToEnd() throws InterruptedException {
        Thread closer = Thread.currentThread();
        CountDownLatch running = new CountDownLatch(1);
        AtomicBoolean hasEnded = new AtomicBoolean();
        scheduler.execute(() -> {
            running.countDown();
            try {
                scheduler.sleep(Duration.ofHours(1));
            } catch (InterruptedException e) {
                await().atMost(Duration.ofSeconds(20)).until(() -> closer.getState() == Thread.State.TIMED_WAITING);
                hasEnded.set(true);
            }
        });
        running.await();

        scheduler.close();

        assertThat(hasEnded).isTrue();
    }

    @Test
    void aTaskMayCloseItsOwnScheduler() throws InterruptedException {
        AtomicReference<Thread> closer = new AtomicReference<>();
        CountDownLatch closed = new CountDownLatch(1);
        scheduler.execute(() -> {
            closer.set(Thread.currentThread());
            scheduler.close();
            closed.countDown();
        });
        closed.await();
        closer.get().join();
    }

    @Test
    void rejectsATaskBeyondTheLimit() throws InterruptedException {
        CountDownLatch bothRun = new CountDownLatch(2);
        for (int i = 0; i < 2; i++) {
            scheduler.execute(() -> {
                bothRun.countDown();
                awaitQuietly(new CountDownLatch(1)); // until the close
            });
        }
        bothRun.await();
        for (int i = 0; i < ThreadScheduler.MAX_WAITING_TASKS; i++) {
            scheduler.execute(() -> {});
        }

        assertThat(scheduler.tryExecute(() -> {})).isFalse();
    }

    @Test
    void periodicChecksMoveToTheNearestSecondOrMultipleOfTheirShorterInterval() {
        Duration second = Duration.ofSeconds(1);

        assertThat(PeriodicChecks.dueNanos(second, 490_000_000)).isEqualTo(1_000_000_000);
        assertThat(PeriodicChecks.dueNanos(second, 510_000_000)).isEqualTo(2_000_000_000);
        assertThat(PeriodicChecks.dueNanos(Duration.ofSeconds(5), -5_600_000_000L))
                .isEqualTo(-1_000_000_000);
        assertThat(PeriodicChecks.dueNanos(Duration.ofMillis(50), 10_000_000)).isEqualTo(50_000_000);
    }

    @Test
    void aPeriodicCheckThatBlocksDoesNotStopThoseOfOtherSchedulers() throws InterruptedException {
        SharedThreads threads = new SharedThreads("test-scheduler-groups");
        CountDownLatch bothRun = new CountDownLatch(2);
        Runnable check = () -> {
            bothRun.countDown();
            awaitQuietly(bothRun);
        };
        try (Scheduler first = threads.newScheduler("first", 1);
                Scheduler second = threads.newScheduler("second", 1)) {
            first.executeAgain(Duration.ofMillis(500), check);
            second.executeAgain(Duration.ofMillis(500), check);

            assertThat(bothRun.await(15, TimeUnit.SECONDS)).isTrue();
        }
    }

    @Test
    void requiresAtLeastOneWorker() {
        assertThatThrownBy(() -> new ThreadScheduler("none", 0)).hasMessageContaining("0");
    }

    private static void awaitQuietly(CountDownLatch latch) {
        try {
            assertThat(latch.await(20, TimeUnit.SECONDS)).isTrue();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
