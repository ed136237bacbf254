package io.filereplication.failover;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.CommandPort;
import io.filereplication.CommandPort.Attempt;
import io.filereplication.CommandPort.Outcome;
import io.filereplication.CommandPort.Reply;
import io.filereplication.FilePath;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.failover.OneWriter.UnchangedException;
import io.filereplication.failover.OneWriter.UnknownCommandException;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The instance "a" leads, and "b" submits. */
class SubmitTest extends WritersOnFake {
    private static final Duration SHORT = Duration.ofMillis(50);

    /** Each run of a handler, also of a discarded one. */
    private final List<String> runs = new CopyOnWriteArrayList<>();

    private volatile OneWriter.Handler<Journal> handler = Journal::handle;
    /** The next reading of the clock fails on this thread. */
    private volatile Thread lacksMemory;

    private OneWriter<Journal> a;
    private OneWriter<Journal> b;

    @BeforeEach
    void startWriters() throws StorageException {
        a = startWithHandler("a", engine);
        b = startWithHandler("b", new Journal.Engine());
    }

    private OneWriter<Journal> startWithHandler(String name, Journal.Engine itsEngine) throws StorageException {
        OneWriter.Handler<Journal> recording = (journal, command) -> {
            runs.add(new String(command, UTF_8));
            return handler.apply(journal, command);
        };
        started.add(OneWriter.start(files, "db/", TOKEN, null, home.resolve(name), itsEngine, recording, this::now));
        return started.getLast();
    }

    private long now() {
        if (Thread.currentThread().equals(lacksMemory)) {
            lacksMemory = null;
            throw new OutOfMemoryError("Planned");
        }
        return nanos.get();
    }

    private void setLeader(String name) {
        files.setLeader(home.resolve(name).toString());
    }

    static String submit(OneWriter<Journal> writer, String command) throws Exception {
        return new String(writer.submit(command.getBytes(UTF_8), TIMEOUT), UTF_8);
    }

    /** Returns when the call has ended or waits. */
    private static <T> Caller<T> begin(Callable<T> call) {
        var task = new FutureTask<>(call);
        Thread thread = Thread.ofPlatform().start(task);
        eventually(() -> task.isDone() || thread.getState() == Thread.State.TIMED_WAITING);
        return new Caller<>(thread, task);
    }

    private Caller<String> beginSubmit(String command) {
        return begin(() -> submit(b, command));
    }

    /** Sends one attempt, as another member does. */
    private Caller<Reply> beginAttempt(byte[] command, Attempt attempt) {
        return begin(
                () -> files.leadership().commands().send(new CommandPort.Command("db/", command, attempt, TIMEOUT)));
    }

    @Test
    void eachInstanceGetsItsResultAfterTheCommit() throws Throwable {
        assertThat(submit(a, "one")).isEqualTo("1");
        Gate gate = new Gate();
        engine.onCheckpoint = gate::pass;
        Caller<String> second = beginSubmit("two");
        gate.awaitArrival();
        assertThat(second.task()).isNotDone();

        gate.open();

        assertThat(second.get()).isEqualTo("2");
        assertThat(published(b)).containsExactly("one", "two");
        assertThat(b.address()).isEmpty();
    }

    @Test
    void aRefusalKeepsItsTypeAndItsMessageAndIsNotRepeated() throws Exception {
        assertThatThrownBy(() -> submit(b, "unknown"))
                .isInstanceOf(UnknownCommandException.class)
                .hasMessage("No such command");
        assertThatThrownBy(() -> submit(b, "refuse"))
                .isExactlyInstanceOf(UnchangedException.class)
                .hasMessage("The balance is too low");
        assertThat(engine.checkpoints).hasValue(0);
        assertRefused(Reason.INVALID, () -> submit(b, "throw")).withMessageContaining("The row is invalid");

        assertThat(runs).containsExactly("unknown", "refuse", "throw");
        assertThat(rows(a)).isEmpty();
    }

    @Test
    void aWriterWithoutAHandlerKnowsNoCommand() throws Exception {
        start("old");
        files.setLeader("old");

        assertThatThrownBy(() -> submit(b, "one"))
                .isInstanceOf(UnknownCommandException.class)
                .hasMessageContaining("no handler");
    }

    @Test
    void eachPrefixHasItsOwnHandler() throws Exception {
        for (String name : List.of("a", "b")) {
            started.add(OneWriter.start(
                    files,
                    "other/",
                    FilePath.of("other-writer"),
                    home.resolve(name).toString(),
                    home.resolve("other-" + name),
                    new Journal.Engine(),
                    (_, _) -> name.getBytes(UTF_8)));
        }

        assertThat(submit(started.getLast(), "one")).isEqualTo("a");
        assertThat(runs).isEmpty();
    }

    @Test
    void aCommandAndItsResultHaveALimit() throws Exception {
        handler = (journal, command) -> {
            journal.add("row" + command[0]);
            return new byte[OneWriter.MAX_RESULT_BYTES + command[0]];
        };

        assertThat(b.submit(new byte[OneWriter.MAX_COMMAND_BYTES])).hasSize(OneWriter.MAX_RESULT_BYTES);
        assertRefused(Reason.INVALID, () -> b.submit(new byte[OneWriter.MAX_COMMAND_BYTES + 1]))
                .withMessageContaining("command has 1000001 bytes");
        assertRefused(Reason.INVALID, () -> b.submit(new byte[] {1})).withMessageContaining("result has 1000001 bytes");
        assertThatIllegalArgumentException().isThrownBy(() -> b.submit(new byte[0], Duration.ZERO));
        assertThat(rows(a)).containsExactly("row0");
    }

    @Test
    void waitingCommandsShareACheckpoint() throws Throwable {
        Gate gate = holdCheckpoint(a);
        List<Caller<String>> callers =
                IntStream.range(0, 20).mapToObj(i -> beginSubmit("row" + i)).toList();

        gate.open();

        for (Caller<String> caller : callers) {
            caller.get();
        }
        assertThat(engine.checkpoints).hasValue(2);
    }

    @Test
    void repeatedCommandsShareNoCheckpointWithNewOnes() throws Throwable {
        Gate gate = holdCheckpoint(a);
        List<Caller<Reply>> callers = new ArrayList<>();
        for (String row : List.of("repeated1", "new1", "repeated2", "new2")) {
            callers.add(
                    beginAttempt(row.getBytes(UTF_8), row.startsWith("repeated") ? Attempt.REPEATED : Attempt.FIRST));
        }
        engine.onCheckpoint = () -> runs.add("checkpoint");

        gate.open();

        for (Caller<Reply> caller : callers) {
            assertThat(caller.get().outcome()).isEqualTo(Outcome.APPLIED);
        }
        assertThat(runs).containsExactly("repeated1", "repeated2", "checkpoint", "new1", "new2", "checkpoint");
    }

    @Test
    void aProbeRunsNoHandlerAndFailsWhileTheWriterCloses() throws Throwable {
        assertThat(beginAttempt(new byte[0], Attempt.PROBE).get().outcome()).isEqualTo(Outcome.APPLIED);
        Gate gate = holdCheckpoint(a);
        Caller.of(Executors.callable(a::close));

        Reply reply = beginAttempt(new byte[0], Attempt.PROBE).get();

        gate.open();
        assertThat(reply.outcome()).isEqualTo(Outcome.NOT_APPLIED);
        assertThat(runs).isEmpty();
    }

    @Test
    void aCommandIsRepeatedAfterItsNeighbourHasThrown() throws Throwable {
        Gate gate = holdCheckpoint(a);
        Caller<String> valid = beginSubmit("valid");
        Caller<String> bad = beginSubmit("throw");

        gate.open();

        assertRefused(Reason.INVALID, bad::get);
        assertThat(valid.get()).isEqualTo("2");
        assertThat(runs).containsExactly("valid", "throw", "valid");
        assertThat(published(b)).containsExactly("first", "valid");
    }

    @Test
    void onlyTheCommandThatBreaksTheCheckpointFails() throws Throwable {
        Gate gate = holdCheckpoint(a);
        Caller<String> bad = beginSubmit("poison");
        Caller<String> valid = beginSubmit("valid");
        engine.onScratch = scratch -> {
            if (Files.exists(scratch.resolve("poison.sst"))) {
                throw new IOException("The log is empty");
            }
        };

        gate.open();

        eventually(() -> {
            advance(Duration.ofMillis(1)); // for the pause after the second failure
            return valid.task().isDone() && bad.task().isDone();
        });
        assertRefused(Reason.NOT_SENT, bad::get).withMessageContaining("The log is empty");
        assertThat(valid.get()).isEqualTo("2");
        assertThat(runs).containsExactlyInAnyOrder("poison", "valid", "poison", "valid");
    }

    @Test
    void aCallWaitsThroughAFailOver() throws Throwable {
        Gate gate = new Gate();
        engine.onCheckpoint = gate::pass;
        Caller<String> begun = beginSubmit("begun");
        gate.awaitArrival();
        files.setLeader(null);
        Caller<String> later = beginSubmit("later");

        setLeader("b");
        assertThat(later.get()).isEqualTo("1");
        gate.open();

        assertThat(begun.get()).isEqualTo("2");
        assertThat(published(b)).containsExactly("later", "begun");
    }

    @Test
    void aQueuedCommandLeavesAFormerLeaderWhoseWriterIsBusy() throws Throwable {
        Gate gate = holdCheckpoint(a);
        Caller<String> queued =
                begin(() -> new String(b.submit("queued".getBytes(UTF_8), TIMEOUT.dividedBy(2)), UTF_8));

        setLeader("b");

        try {
            assertThat(queued.get()).isEqualTo("1");
        } finally {
            gate.open();
        }
    }

    @Test
    void aCommitWithAnUnknownOutcomeIsNotRepeated() throws Exception {
        add(a, "first");
        files.afterCommit.set(() -> {
            throw new IllegalStateException("The reply is lost");
        });

        assertThatThrownBy(() -> submit(b, "once")).isInstanceOf(OutcomeUnknownException.class);

        assertThat(rows(a)).containsExactly("first", "once");
    }

    @Test
    void anErrorAfterTheCommitIsNoReasonToRepeat() throws Exception {
        add(a, "first");
        files.afterCommit.set(() -> lacksMemory = Thread.currentThread());

        assertThatThrownBy(() -> submit(b, "once")).isInstanceOf(OutcomeUnknownException.class);

        assertThat(rows(a)).containsExactly("first", "once");
    }

    @Test
    void aCommandThatTimesOutBeforeItBeginsNeverRuns() throws Exception {
        Gate gate = holdCheckpoint(a);
        assertRefused(Reason.NOT_SENT, () -> b.submit(new byte[1], SHORT)).withMessageContaining("busy");
        gate.open();
        assertThat(rows(a)).containsExactly("first");

        setLeader("nobody");
        assertRefused(Reason.NOT_SENT, () -> b.submit(new byte[1], SHORT)).withMessageContaining("no writer for db/");
        assertThat(runs).isEmpty();
    }

    @Test
    void aCommandThatTimesOutAfterItHasBegunHasAnUnknownOutcome() throws Exception {
        add(a, "first");
        Gate gate = new Gate();
        engine.onCheckpoint = gate::pass;

        // On a busy machine, the first attempts time out before they begin.
        eventually(() ->
                catchThrowable(() -> b.submit("late".getBytes(UTF_8), SHORT)) instanceof OutcomeUnknownException);

        gate.open();
        assertThat(rows(a)).containsExactly("first", "late");
    }

    @Test
    void theQueueIsBoundedInBytes() throws Throwable {
        handler = (_, _) -> new byte[0];
        Gate gate = holdCheckpoint(a);
        List<Caller<Reply>> callers = IntStream.range(0, 32)
                .mapToObj(_ -> beginAttempt(new byte[OneWriter.MAX_COMMAND_BYTES], Attempt.FIRST))
                .toList();

        assertThat(beginAttempt(new byte[1], Attempt.FIRST).get().reason()).contains("queue is full");

        gate.open();
        for (Caller<Reply> caller : callers) {
            assertThat(caller.get().outcome()).isEqualTo(Outcome.APPLIED);
        }
    }

    @Test
    void theQueueIsBoundedInNumberButStillTakesCallbacks() {
        var queue = new CallQueue<Journal>();
        long added = IntStream.range(0, 2_000)
                .filter(_ -> queue.add(new Call.Command<>(_ -> new byte[0], 0, Call.Sharing.NEW, 0)))
                .count();

        assertThat(added).isEqualTo(1_024);
        assertThat(queue.add(new Call.Callback<>(Journal::rows, Call.Sharing.NEW, 0)))
                .isTrue();
    }

    @Test
    void aCallbackCannotSubmit() throws Exception {
        a.write(_ -> assertThatThrownBy(() -> submit(a, "inner")).isInstanceOf(IllegalStateException.class));
    }

    @Test
    void aClosedWriterEndsTheWaitOfItsCallers() {
        files.setLeader(null);
        Caller<String> waiting = beginSubmit("one");

        b.close();

        assertRefused(Reason.CLOSED, waiting::get);
    }

    /** The program closes its node next, which would lose the reply. */
    @Test
    void closingAFollowerWaitsForTheRepliesToItsCommands() throws Throwable {
        Gate gate = new Gate();
        engine.onCheckpoint = gate::pass;
        Caller<String> begun = beginSubmit("begun");
        gate.awaitArrival();

        Caller<Object> closing = begin(Executors.callable(b::close));

        try {
            assertThat(closing.task()).isNotDone();
        } finally {
            gate.open();
        }
        closing.get();
        assertThat(begun.get()).isEqualTo("1");
    }

    @Test
    void aCallbackThatRunsAloneHasItsOwnCheckpointAndNoTimeLimit() throws Throwable {
        Gate first = holdCheckpoint(a);
        Gate migration = new Gate();
        Caller<Integer> before = Caller.of(() -> add(a, "before"));
        Caller<Integer> alone = Caller.of(() -> a.writeAlone(journal -> {
            migration.pass();
            return journal.add("alone");
        }));
        first.open();
        migration.awaitArrival();
        Caller<Integer> after = Caller.of(() -> add(a, "after"));

        b.close(); // its reports would hide those of the leader
        advance(Duration.ofHours(1));
        int reports = files.reports.get();
        eventually(() -> files.reports.get() > reports + 2);

        assertThat(files.problem()).isNull();
        assertThat(files.handOvers).hasValue(0);
        migration.open();
        assertThat(List.of(before.get(), alone.get(), after.get())).containsExactly(2, 3, 4);
        assertThat(engine.checkpoints).hasValue(4);
    }

    @Test
    void failuresOfACallbackThatRunsAloneDoNotDelayTheEngine() throws Exception {
        for (int i = 0; i < 5; i++) {
            assertRefused(Reason.NOT_SENT, () -> a.writeAlone(journal -> journal.handle("throw".getBytes(UTF_8))));
        }

        assertThat(rows(a)).isEmpty();
    }
}
