package io.filereplication.time;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class SharedThreadsTest {
    private final String name = UUID.randomUUID().toString();
    private final SharedThreads shared = new SharedThreads(name);

    private List<Thread> threads() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().startsWith(name))
                .toList();
    }

    @Test
    void schedulersThatPollInTurnNeedOneWorkerAndOneTimer() throws Exception {
        List<Scheduler> groups = new ArrayList<>();
        for (int i = 0; i < 50; i++) {
            Scheduler group = shared.newScheduler("group " + i, 14);
            groups.add(group);
            CompletableFuture<Thread> worker = new CompletableFuture<>();
            group.schedule(Duration.ZERO, () -> worker.complete(Thread.currentThread()));
            // Only a worker that is back in the pool waits with a timeout.
            while (worker.get().isAlive() && worker.get().getState() != Thread.State.TIMED_WAITING) {
                Thread.onSpinWait();
            }
        }
        assertThat(threads()).hasSize(2);

        groups.forEach(Scheduler::close);

        assertThat(threads()).isEmpty();
    }

    @Test
    void aBlockedSchedulerKeepsItsLimitAndNeitherItsTasksNorItsEndAffectAnother() throws Exception {
        try (Scheduler other = shared.newScheduler("other", 1)) {
            Scheduler blocked = shared.newScheduler("blocked", 2);
            CountDownLatch started = new CountDownLatch(2);
            AtomicInteger ended = new AtomicInteger();
            for (int i = 0; i < 5; i++) {
                blocked.execute(() -> {
                    started.countDown();
                    try {
                        new CountDownLatch(1).await();
                    } catch (InterruptedException e) {
                        ended.incrementAndGet();
                    }
                });
            }
            started.await();
            assertRuns(other);

            blocked.close();

            assertThat(ended)
                    .as("running tasks are interrupted and awaited, waiting ones dropped")
                    .hasValue(2);
            AtomicInteger late = new AtomicInteger();
            blocked.schedule(Duration.ZERO, late::incrementAndGet);
            assertRuns(other);
            assertThat(late).hasValue(0);
        }
        try (Scheduler later = shared.newScheduler("later", 1)) {
            assertRuns(later);
        }
    }

    @Test
    void aScheduledTaskThatBlocksDelaysOnlyTheScheduledTasksOfItsScheduler() throws Exception {
        try (Scheduler other = shared.newScheduler("other", 1);
                Scheduler blocked = shared.newScheduler("blocked", 1)) {
            CompletableFuture<String> started = new CompletableFuture<>();
            CompletableFuture<Void> gate = new CompletableFuture<>();
            AtomicInteger cancelled = new AtomicInteger();
            try {
                blocked.schedule(Duration.ZERO, () -> {
                    started.complete(Thread.currentThread().getName());
                    gate.join();
                });
                assertThat(started.get()).isEqualTo("blocked-due");
                Scheduler.Cancellable due = blocked.schedule(Duration.ZERO, cancelled::incrementAndGet);
                assertRuns(other);
                due.cancel();
            } finally {
                gate.complete(null);
            }
            assertRuns(blocked);
            assertThat(cancelled).hasValue(0);
        }
    }

    @Test
    void allSchedulersReachTheirLimitsAtOnce() throws Exception {
        List<Scheduler> groups = new ArrayList<>();
        CountDownLatch running = new CountDownLatch(10 * 4);
        for (int i = 0; i < 10; i++) {
            Scheduler group = shared.newScheduler("group " + i, 4);
            groups.add(group);
            for (int task = 0; task < 4; task++) {
                group.execute(() -> {
                    running.countDown();
                    try {
                        new CountDownLatch(1).await();
                    } catch (InterruptedException e) {
                        Thread.currentThread().interrupt();
                    }
                });
            }
        }
        running.await();
        groups.forEach(Scheduler::close);
    }

    @Test
    void theTimerDoesNotRetainTheTasksOfAClosedScheduler() throws Exception {
        try (Scheduler other = shared.newScheduler("other", 1)) {
            WeakReference<?> owner = scheduleAndClose();
            while (owner.get() != null) {
                Garbage.collect();
                assertRuns(other);
            }
        }
    }

    private WeakReference<?> scheduleAndClose() {
        AtomicInteger owner = new AtomicInteger();
        try (Scheduler closed = shared.newScheduler("closed", 1)) {
            closed.schedule(Duration.ofDays(1), owner::incrementAndGet);
        }
        return new WeakReference<>(owner);
    }

    private static void assertRuns(Scheduler scheduler) throws Exception {
        CompletableFuture<Boolean> isInterrupted = new CompletableFuture<>();
        scheduler.schedule(Duration.ZERO, () -> scheduler.execute(() -> isInterrupted.complete(Thread.interrupted())));
        assertThat(isInterrupted.get()).isFalse();
    }
}
