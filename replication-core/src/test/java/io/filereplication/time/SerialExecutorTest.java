package io.filereplication.time;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class SerialExecutorTest {
    private final ManualScheduler scheduler = new ManualScheduler();
    private final SerialExecutor executor = new SerialExecutor(scheduler);
    private final List<String> done = new ArrayList<>();

    @Test
    void tasksRunInOrderWhicheverWorkerIsFirst() {
        scheduler.chooseWith(waiting -> waiting - 1);
        executor.executeAfter(Duration.ofSeconds(1), () -> done.add("late"));
        executor.execute(() -> done.add("first"));
        executor.execute(() -> done.add("second"));
        assertThat(done).isEmpty();

        scheduler.advance(Duration.ofSeconds(1));

        assertThat(done).containsExactly("first", "second", "late");
    }

    @Test
    void noTaskStartsWhileAnotherOneBlocks() {
        executor.execute(() -> {
            executor.execute(() -> done.add("second"));
            scheduler.advance(Duration.ofSeconds(1));
            done.add("first");
        });
        scheduler.runAll();

        assertThat(done).containsExactly("first", "second");
    }

    @Test
    void neitherAFailureNorAFullSchedulerLosesATask() {
        scheduler.refuseAfter(1);
        executor.execute(() -> {
            throw new IllegalStateException("expected by the test");
        });
        executor.execute(() -> done.add("second"));

        assertThatIllegalStateException().isThrownBy(scheduler::runAll);
        scheduler.advance(Scheduler.WHEN_FULL);

        assertThat(done).containsExactly("second");
    }

    @Test
    void noWorkerStartsAfterTheSchedulerIsClosed() {
        executor.execute(() -> {
            scheduler.close();
            executor.execute(() -> done.add("second"));
        });
        scheduler.runAll();

        assertThat(done).isEmpty();
    }

    @Test
    void anIdleExecutorRunsATaskOnItsCallerButNeverAheadOfAnother() {
        executor.executeHereIfIdle(() -> {
            executor.executeHereIfIdle(() -> done.add("second"));
            done.add("first");
        });
        executor.executeHereIfIdle(() -> done.add("third"));
        assertThat(done).containsExactly("first");

        scheduler.runAll();

        assertThat(done).containsExactly("first", "second", "third");
    }

    @Test
    void aCallComesAfterTheWaitingTasksAndAReadBeforeThem() {
        executor.execute(() -> done.add("waiting"));

        assertThat(executor.read(done::size)).isZero();
        assertThat(executor.call(done::size)).isOne();
    }

    @Test
    void aCallerThatOutrunsTheWorkerRunsTheOldestTask() {
        executor.execute(() -> done.add("oldest"));
        for (int i = 0; i < SerialExecutor.MAX_WAITING; i++) {
            assertThat(done).isEmpty();
            executor.executeHereIfIdle(() -> done.add("later"));
        }

        assertThat(done).containsExactly("oldest");
    }
}
