package io.filereplication.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.Problem;
import io.filereplication.StorageException;
import io.filereplication.failover.OneWriter.NotWriterException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HangingWriterTest extends WritersOnFake {
    private static final Duration MINUTE = Duration.ofMinutes(1);

    private final Gate hang = new Gate();

    @AfterEach
    void endTheHang() {
        hang.open();
    }

    /** Adds a row, and then hangs. */
    private Caller<Integer> hangingCall(OneWriter<Journal> writer) {
        return Caller.of(() -> writer.write(journal -> {
            int rows = journal.add("late");
            hang.pass(); // fails if it is interrupted
            return rows;
        }));
    }

    private static void giveUp(Caller<?> caller) {
        caller.thread().interrupt();
        assertThatThrownBy(caller::get).isInstanceOf(InterruptedException.class);
    }

    /** Returns when a check that has begun after this call has ended. */
    private void awaitWatchdog() {
        int reports = files.reports.get();
        eventually(() -> files.reports.get() >= reports + 3);
    }

    @Test
    void aSlowCallbackIsAProblemAfterAMinuteButSucceedsIfItsCallerWaits() throws Throwable {
        OneWriter<Journal> a = startWithManualClock();
        Caller<Integer> slow = hangingCall(a);
        hang.awaitArrival();
        Caller<Integer> waiting = Caller.of(() -> add(a, "2"));
        advance(MINUTE.minusMillis(1));
        awaitWatchdog();
        assertThat(files.problem()).isNull();

        advance(Duration.ofMillis(1));
        awaitWatchdog();

        assertThat(files.problem().code()).isEqualTo(Problem.Code.WRITER_FAILS);
        assertThat(files.problem().facts()).containsEntry("prefix", "db/");
        assertThat(files.problem().sentence()).contains("A callback has run", "Gate.pass", "hangingCall");
        hang.open();
        assertThat(List.of(slow.get(), waiting.get())).containsExactly(1, 2);
        eventually(() -> files.problem() == null);
        assertThat(files.handOvers).hasValue(0);
    }

    @Test
    void ifItsCallerHasGivenUpTheOtherCallsFailAndNeverTakeEffect() throws Throwable {
        OneWriter<Journal> a = startWithManualClock();
        Gate gate = holdCheckpoint(a);
        Caller<Integer> before = Caller.of(() -> add(a, "before"));
        Caller<Integer> hanging = hangingCall(a);
        Caller<Integer> after = Caller.of(() -> add(a, "after"));
        gate.open();
        hang.awaitArrival();
        giveUp(hanging);

        advance(MINUTE);

        for (Caller<Integer> other : List.of(before, after, Caller.of(() -> add(a, "new")))) {
            assertThatThrownBy(other::get).isInstanceOf(NotWriterException.class);
        }
        hang.open();
        eventually(() -> engine.opens.get() == 2);
        assertThat(rows(a)).containsExactly("first");
    }

    @Test
    void theNodeHandsOverWheneverItLeadsWithAGrowingPause() throws Throwable {
        OneWriter<Journal> a = startWithManualClock();
        Caller<Integer> hanging = hangingCall(a);
        hang.awaitArrival();
        giveUp(hanging);

        assertThat(handOversAfter(MINUTE)).isEqualTo(1);
        assertThat(handOversAfter(Duration.ofSeconds(29))).isEqualTo(1);
        assertThat(handOversAfter(Duration.ofSeconds(1))).isEqualTo(2);
        files.setLeader("b");
        awaitWatchdog();
        assertThat(handOversAfter(Duration.ofHours(1))).isEqualTo(2);
        assertThat(files.problem()).isNotNull();
        files.setLeader("a");
        assertThat(handOversAfter(Duration.ZERO)).isEqualTo(3);
    }

    @Test
    void aRunningCallbackKeepsTheGroupAwakeButAnIdleWriterDoesNot() throws Throwable {
        OneWriter<Journal> a = startWithManualClock();
        add(a, "1");
        awaitWatchdog();
        files.workNotes.set(0);
        awaitWatchdog();
        assertThat(files.workNotes).hasValue(0);

        var _ = hangingCall(a);
        hang.awaitArrival();
        awaitWatchdog();

        assertThat(files.workNotes).hasValueGreaterThan(1);
    }

    private int handOversAfter(Duration time) {
        advance(time);
        awaitWatchdog();
        return files.handOvers.get();
    }

    @Test
    void aCheckpointThatReturnsAfterItWasGivenUpIsNotCommitted() throws Throwable {
        OneWriter<Journal> a = startWithManualClock();
        engine.onCheckpoint = hang::pass;
        Caller<Integer> caller = Caller.of(() -> add(a, "1"));
        hang.awaitArrival();
        assertThat(handOversAfter(MINUTE)).isZero();
        assertThat(files.problem().sentence()).contains("Engine.checkpoint has run");

        files.setLeader("b");
        assertThatThrownBy(caller::get).isInstanceOf(NotWriterException.class);
        hang.open();

        eventually(() -> engine.closes.get() == 1);
        assertThat(paths()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"open", "close"})
    void anEngineGetsTenMinutesToOpenOrCloseButIsAProblemAfterOne(String method) throws Throwable {
        OneWriter<Journal> a = startWithManualClock();
        add(a, "1");
        if (method.equals("open")) {
            engine.onOpen = hang::pass;
        } else {
            engine.onClose = hang::pass;
        }
        fail(a);
        hang.awaitArrival();
        Caller<Integer> waiting = Caller.of(() -> add(a, "2"));

        assertThat(handOversAfter(MINUTE)).isZero();
        assertThat(files.problem().sentence()).contains("Engine." + method + " has run");
        assertThat(handOversAfter(MINUTE.multipliedBy(9).minusMillis(1))).isZero();
        assertThat(waiting.task()).isNotDone();

        assertThat(handOversAfter(Duration.ofMillis(1))).isEqualTo(1);
        assertThatThrownBy(waiting::get).isInstanceOf(NotWriterException.class);
    }

    @Test
    void closeStopsWaitingAndLeavesTheEngineAndItsDirectoryToTheThread() throws Throwable {
        OneWriter<Journal> a = startWithManualClock();
        Caller<Integer> hanging = hangingCall(a);
        hang.awaitArrival();
        Caller<Integer> waiting = Caller.of(() -> add(a, "2"));
        Caller<Integer> closing = Caller.of(() -> {
            a.close();
            return engine.closes.get();
        });

        advance(MINUTE);

        assertThat(closing.get()).isZero();
        assertRefused(Reason.CLOSED, hanging::get);
        assertRefused(Reason.CLOSED, waiting::get);
        assertThat(files.problem()).isNull();
        assertThatThrownBy(() -> published(a)).isInstanceOf(IllegalStateException.class);
        assertThat(home.resolve("a/writer-engine/late.sst")).exists();
        assertThatThrownBy(() -> start("a")).hasMessageContaining("Another writer uses");

        hang.open();
        await().atMost(TIMEOUT)
                .ignoreExceptionsInstanceOf(StorageException.class)
                .until(() -> start("a") != null);
        assertThat(engine.closes).hasValue(1);
        assertThat(rows(started.getLast())).isEmpty();
    }
}
