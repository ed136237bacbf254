package io.filereplication.failover;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.failover.OneWriter.NotWriterException;
import io.filereplication.failover.OneWriter.UnchangedException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(120)
class OneWriterTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final FilePath TOKEN = FilePath.of("db-writer");

    /** Runs once, when the next change begins. */
    private final AtomicReference<Runnable> beforeChange = new AtomicReference<>(() -> {});

    private final InMemoryFileReplication files = new InMemoryFileReplication() {
        @Override
        public FileChange change() {
            beforeChange.getAndSet(() -> {}).run();
            return super.change();
        }
    };
    private final Journal.Engine engine = new Journal.Engine();
    private final List<OneWriter<Journal>> started = new ArrayList<>();
    private final AtomicLong nanos = new AtomicLong();

    @TempDir
    private Path home;

    @AfterEach
    void closeWriters() {
        started.forEach(OneWriter::close);
    }

    private OneWriter<Journal> start(String address, Journal.Engine itsEngine) throws StorageException {
        started.add(OneWriter.start(files, "db/", TOKEN, address, home.resolve(address), itsEngine));
        return started.getLast();
    }

    private OneWriter<Journal> start(String address) throws StorageException {
        return start(address, started.isEmpty() ? engine : new Journal.Engine());
    }

    private static int add(OneWriter<Journal> writer, String row) throws Exception {
        return writer.write(journal -> journal.add(row));
    }

    private static List<String> rows(OneWriter<Journal> writer) throws Exception {
        return writer.write(Journal::rows);
    }

    private static List<String> published(OneWriter<Journal> writer) throws Exception {
        try (FollowedViews.Lease lease = writer.views().acquireCurrent(TIMEOUT)) {
            return Journal.rows(lease.directory().resolve("db"));
        }
    }

    private List<String> paths() {
        return files.list("db/", null, 100).stream()
                .map(file -> file.path().value())
                .toList();
    }

    private void overwrite(String path, String text) throws Exception {
        files.put(FilePath.of(path), Files.writeString(home.resolve("source"), text), Attributes.NONE);
    }

    /** Stops the thread of the writer at one point. */
    private static final class Gate {
        private final CountDownLatch reached = new CountDownLatch(1);
        private final CountDownLatch opened = new CountDownLatch(1);

        void pass() {
            reached.countDown();
            awaitLatch(opened);
        }

        void awaitArrival() {
            awaitLatch(reached);
        }

        void open() {
            opened.countDown();
        }

        private static void awaitLatch(CountDownLatch latch) {
            try {
                assertThat(latch.await(TIMEOUT.toSeconds(), SECONDS)).isTrue();
            } catch (InterruptedException e) {
                throw new IllegalStateException(e);
            }
        }
    }

    /** A call on its own thread. */
    private record Caller<T>(Thread thread, FutureTask<T> task) {
        /** Returns when the call has ended, or waits for the writer. */
        static <T> Caller<T> of(Callable<T> call) {
            FutureTask<T> task = new FutureTask<>(call);
            Thread thread = Thread.ofPlatform().start(task);
            await().atMost(TIMEOUT)
                    .pollInterval(Duration.ofMillis(1))
                    .until(() -> task.isDone() || thread.getState() == Thread.State.WAITING);
            return new Caller<>(thread, task);
        }

        T get() throws Throwable {
            try {
                return task.get(TIMEOUT.toSeconds(), SECONDS);
            } catch (ExecutionException e) {
                throw e.getCause();
            }
        }
    }

    /** Adds the row "first", and holds its checkpoint, so that the next calls form one batch. */
    private Gate holdCheckpoint(OneWriter<Journal> writer) {
        Gate gate = new Gate();
        engine.onCheckpoint = gate::pass;
        Caller.of(() -> add(writer, "first"));
        gate.awaitArrival();
        engine.onCheckpoint = () -> {};
        return gate;
    }

    @Test
    void aSuccessorHasEveryAcknowledgedWriteAlsoInSubdirectories() throws Exception {
        OneWriter<Journal> a = start("a");
        OneWriter<Journal> b = start("b");
        add(a, "1");
        add(a, "shard/deep/2");
        assertThat(published(b)).containsExactly("1", "shard/deep/2");

        files.setLeader("b");

        assertThat(add(b, "3")).isEqualTo(3);
        assertThat(published(a)).containsExactly("1", "shard/deep/2", "3");
        await().atMost(TIMEOUT).until(() -> Files.notExists(home.resolve("a/writer-engine")));
        assertThat(engine.closes).hasValue(1);
    }

    @Test
    void aCallOnAnotherInstanceNamesTheWriter() throws Exception {
        OneWriter<Journal> a = start("a");
        OneWriter<Journal> b = start("b");
        add(a, "1");

        assertThat(b.address()).contains("a");
        assertThatExceptionOfType(NotWriterException.class)
                .isThrownBy(() -> add(b, "2"))
                .withMessage("This instance does not write db/: send the write to a")
                .satisfies(failure -> assertThat(failure.address()).contains("a"));
        files.setLeader(null);
        assertThatExceptionOfType(NotWriterException.class)
                .isThrownBy(() -> add(a, "2"))
                .satisfies(failure -> assertThat(failure.address()).isEmpty());
    }

    @Test
    void aCheckpointPutsOnlyNewAndMutableFilesAndDeletesTheOthers() throws Exception {
        OneWriter<Journal> a = start("a");
        add(a, "1");
        add(a, "2");
        FileEntry second = files.get(FilePath.of("db/2.sst"));

        a.write(journal -> {
            journal.remove("1");
            return journal.add("3");
        });

        assertThat(paths()).containsExactly("db/2.sst", "db/3.sst", "db/CURRENT");
        assertThat(files.get(FilePath.of("db/2.sst"))).isEqualTo(second);
    }

    @Test
    void aCheckpointRepairsWhatAnotherProgramHasDoneToItsFiles() throws Exception {
        OneWriter<Journal> a = start("a");
        add(a, "1");
        add(a, "2");
        files.delete(FilePath.of("db/1.sst"));
        overwrite("db/2.sst", "x");

        add(a, "3");

        assertThat(published(a)).containsExactly("1", "2", "3");
    }

    @Test
    void writesThatWaitShareTheNextCheckpoint() throws Throwable {
        OneWriter<Journal> a = start("a");
        Gate gate = holdCheckpoint(a);
        Caller<Integer> second = Caller.of(() -> add(a, "2"));
        Caller<Integer> third = Caller.of(() -> add(a, "3"));

        gate.open();

        assertThat(List.of(second.get(), third.get())).containsExactly(2, 3);
        assertThat(engine.checkpoints).hasValue(2);
    }

    /** Each checkpoint takes a minute on a clock that otherwise stands still. */
    private OneWriter<Journal> startWithSlowCheckpoints() throws StorageException {
        started.add(OneWriter.start(files, "db/", TOKEN, "a", home.resolve("a"), engine, nanos::get));
        engine.onCheckpoint = () -> nanos.addAndGet(Duration.ofMinutes(1).toNanos());
        return started.getLast();
    }

    /** Lets two callers share a checkpoint, and returns a third call that has arrived during it. */
    private Caller<Integer> callDuringASharedCheckpoint(OneWriter<Journal> writer) throws Throwable {
        Journal.Step slow = engine.onCheckpoint;
        Gate first = holdCheckpoint(writer);
        engine.onCheckpoint = slow;
        Gate shared = new Gate();
        Caller<Integer> second = Caller.of(() -> add(writer, "2"));
        Caller<Integer> third = Caller.of(() -> writer.write(journal -> {
            shared.pass();
            return journal.add("3");
        }));
        nanos.addAndGet(Duration.ofMinutes(1).toNanos()); // however slow, a batch of one caller delays nobody
        first.open();
        shared.awaitArrival();
        Caller<Integer> late = Caller.of(() -> add(writer, "4"));
        shared.open();
        assertThat(List.of(second.get(), third.get())).containsExactly(2, 3);
        return late;
    }

    @Test
    void theNextCheckpointWaitsForTheCallersOfASharedOne() throws Throwable {
        OneWriter<Journal> a = startWithSlowCheckpoints();
        Caller<Integer> late = callDuringASharedCheckpoint(a);

        Caller<Integer> returned = Caller.of(() -> add(a, "5"));
        int last = add(a, "6");

        assertThat(List.of(late.get(), returned.get(), last)).containsExactly(4, 5, 6);
        assertThat(engine.checkpoints).hasValue(3);
    }

    @Test
    void callersThatDoNotReturnDelayAWriteByAtMost50Milliseconds() throws Throwable {
        OneWriter<Journal> a = startWithSlowCheckpoints();
        Caller<Integer> late = callDuringASharedCheckpoint(a);

        nanos.addAndGet(Duration.ofMillis(50).toNanos());

        assertThat(late.get()).isEqualTo(4);
        assertThat(add(a, "5")).isEqualTo(5);
    }

    @Test
    void closeDoesNotWaitForCallersToReturn() throws Throwable {
        OneWriter<Journal> a = startWithSlowCheckpoints();
        Caller<Integer> late = callDuringASharedCheckpoint(a);

        a.close();

        assertThatExceptionOfType(ChangeRefusedException.class)
                .isThrownBy(late::get)
                .satisfies(failure -> assertThat(failure.reason()).isEqualTo(Reason.CLOSED));
    }

    @ParameterizedTest
    @ValueSource(strings = {"writes", "reads", "refuses"})
    void aFormerWriterReturnsNoResult(String kind) throws Exception {
        OneWriter<Journal> a = start("a");
        OneWriter<Journal> b = start("b");
        add(a, "1");
        Gate gate = new Gate();
        Caller<Object> late = Caller.of(() -> a.write(journal -> {
            gate.pass();
            return switch (kind) {
                case "writes" -> journal.add("late");
                case "reads" -> journal.rows();
                default -> throw new UnchangedException("There is no row 2");
            };
        }));
        gate.awaitArrival();
        files.setLeader("b");
        add(b, "2");

        gate.open();

        assertThatExceptionOfType(ChangeRefusedException.class)
                .isThrownBy(late::get)
                .satisfies(failure -> assertThat(failure.reason()).isEqualTo(Reason.CONFLICT));
        assertThat(published(a)).containsExactly("1", "2");
    }

    @Test
    void aFormerLeaderDoesNotReplaceTheTokenOfItsSuccessor() throws Exception {
        Gate gate = new Gate();
        beforeChange.set(gate::pass);
        OneWriter<Journal> a = start("a");
        gate.awaitArrival();
        OneWriter<Journal> b = start("b");
        files.setLeader("b");
        add(b, "1");

        gate.open();
        a.close();

        assertThat(b.address()).contains("b");
        assertThat(engine.opens).hasValue(0);
    }

    @Test
    void aCallbackThatThrowsDiscardsTheEngineWithItsUnpublishedWrites() throws Throwable {
        OneWriter<Journal> a = start("a");
        Gate gate = holdCheckpoint(a);
        // The exception of another change says nothing about this write.
        var cause = new OutcomeUnknownException("of another put", new CompletableFuture<>());
        Caller<Integer> before = Caller.of(() -> add(a, "before"));
        Caller<Integer> thrower = Caller.of(() -> a.write(journal -> {
            journal.add("half");
            throw cause;
        }));
        Caller<Integer> after = Caller.of(() -> add(a, "after"));

        gate.open();

        assertThatThrownBy(before::get)
                .isInstanceOf(ChangeRefusedException.class)
                .hasCause(cause);
        assertThatThrownBy(thrower::get)
                .isInstanceOf(ChangeRefusedException.class)
                .hasCause(cause);
        assertThat(after.get()).isEqualTo(2);
        assertThat(published(a)).containsExactly("first", "after");
        assertThat(engine.opens).hasValue(2);
    }

    @Test
    void aCallbackThatHasChangedNothingNeedsNoCheckpointAndKeepsTheEngine() throws Exception {
        OneWriter<Journal> a = start("a");
        var refusal = new UnchangedException(new IllegalArgumentException("syntax error"));

        for (int i = 0; i < 5; i++) {
            assertThatThrownBy(() -> a.write(_ -> {
                        throw refusal;
                    }))
                    .isSameAs(refusal)
                    .hasMessage("syntax error");
        }

        assertThat(engine.checkpoints).hasValue(0);
        assertThat(engine.opens).hasValue(1);
    }

    @Test
    void afterAFailedCommitTheEngineStartsAgainFromAView() throws Exception {
        OneWriter<Journal> a = start("a");
        add(a, "1");
        var full = new StorageException(StorageException.Kind.NO_ROOM, "The disk is full");
        files.failNextCommit(full);

        assertThatThrownBy(() -> add(a, "2"))
                .isInstanceOf(ChangeRefusedException.class)
                .hasMessage("The write was not applied: The disk is full")
                .hasCause(full);

        assertThat(rows(a)).containsExactly("1");
    }

    @Test
    void anUnknownOutcomeIsReportedAndFencedByANewToken() throws Throwable {
        OneWriter<Journal> a = start("a");
        Gate gate = holdCheckpoint(a);
        FileEntry token = files.get(TOKEN);
        var unknown = new OutcomeUnknownException("no leader", new CompletableFuture<>());
        Caller<Integer> changing = Caller.of(() -> add(a, "2"));
        Caller<Integer> refusing = Caller.of(() -> a.write(_ -> {
            files.failNextCommit(unknown);
            throw new UnchangedException("There is a row 2");
        }));

        gate.open();

        assertThatThrownBy(changing::get).isSameAs(unknown);
        assertThatThrownBy(refusing::get).isInstanceOf(ChangeRefusedException.class);
        assertThat(rows(a)).containsExactly("first");
        assertThat(files.get(TOKEN)).isNotEqualTo(token);
    }

    @Test
    void aWriteFailsWhileTheEngineCannotOpen() throws Exception {
        engine.onOpen = () -> {
            throw new IOException("The engine is damaged");
        };
        OneWriter<Journal> a = start("a");

        assertThatThrownBy(() -> add(a, "1"))
                .isInstanceOf(ChangeRefusedException.class)
                .hasMessageContaining("The engine is damaged");

        engine.onOpen = () -> {};
        assertThat(add(a, "1")).isEqualTo(1);
    }

    @Test
    void closeFinishesTheRunningWriteAndFailsTheOthers() throws Throwable {
        OneWriter<Journal> a = start("a");
        Gate gate = holdCheckpoint(a);
        Caller<Integer> waiting = Caller.of(() -> add(a, "2"));
        Caller<Object> closing = Caller.of(() -> {
            a.close();
            return engine.closes.get();
        });
        assertThat(engine.closes).hasValue(0);

        gate.open();

        assertThat(closing.get()).isEqualTo(1);
        assertThat(paths()).containsExactly("db/CURRENT", "db/first.sst");
        for (Caller<Integer> late : List.of(waiting, Caller.of(() -> add(a, "3")))) {
            assertThatExceptionOfType(ChangeRefusedException.class)
                    .isThrownBy(late::get)
                    .satisfies(failure -> assertThat(failure.reason()).isEqualTo(Reason.CLOSED));
        }
        assertThat(home.resolve("a").toFile().list()).containsExactly("writer-lock");
    }

    @Test
    void anInterruptWithdrawsAWriteThatHasNotBegun() throws Exception {
        OneWriter<Journal> a = start("a");
        Gate gate = holdCheckpoint(a);
        Caller<Integer> interrupted = Caller.of(() -> add(a, "2"));

        interrupted.thread().interrupt();

        assertThatThrownBy(interrupted::get).isInstanceOf(InterruptedException.class);
        gate.open();
        assertThat(rows(a)).containsExactly("first");
    }

    @Test
    void aCallbackThatLeavesTheInterruptFlagSetDoesNotFailItsCheckpoint() throws Exception {
        OneWriter<Journal> a = start("a");

        a.write(journal -> {
            journal.add("1");
            Thread.currentThread().interrupt();
            return null;
        });

        assertThat(published(a)).containsExactly("1");
    }

    @Test
    void aCallbackThatWritesFailsInsteadOfHanging() throws Exception {
        OneWriter<Journal> a = start("a");

        assertThatThrownBy(() -> a.write(_ -> add(a, "1"))).hasCauseInstanceOf(IllegalStateException.class);
    }

    @Test
    void aProgramRollsFromTheCopiedClassAndBack() throws Exception {
        OneWriter<Journal> a = start("a");
        add(a, "1");

        files.setLeader(null);
        Path work = Files.createDirectory(home.resolve("work"));
        CopiedWriter copied = new CopiedWriter(files, a.views(), "old", work);
        Journal journal = new Journal.Engine().open(work);
        journal.add("2");
        copied.publish(engine.checkpoint(journal, home.resolve("checkpoint")));
        assertThat(a.address()).contains("old");

        files.setLeader("a");
        assertThat(rows(a)).containsExactly("1", "2");
        assertThat(CopiedWriter.address(files)).contains("a");
        assertThat(copied.hasToken()).isFalse();
        assertThatThrownBy(() -> copied.publish(work)).isInstanceOf(ChangeRefusedException.class);
    }

    @Test
    void aPrefixWithoutItsSlashLeavesItsNeighboursAlone() throws Exception {
        overwrite("db-2/other", "other");
        started.add(OneWriter.start(files, "db", TOKEN, "a", home.resolve("a"), engine));

        add(started.getLast(), "1");

        assertThat(paths()).containsExactly("db/1.sst", "db/CURRENT");
        assertThat(files.get(FilePath.of("db-2/other"))).isNotNull();
    }

    @Test
    void startRejectsWhatWouldDeleteOtherFiles() throws Exception {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> OneWriter.start(files, "db/", FilePath.of("db/writer"), "a", home, engine))
                .withMessageContaining("such as db-writer");
        assertThatIllegalArgumentException().isThrownBy(() -> OneWriter.start(files, "", TOKEN, "a", home, engine));

        OneWriter<Journal> a = start("a");
        add(a, "1");
        assertThatThrownBy(() -> start("a")).hasMessageContaining("Another writer uses");
        assertThat(rows(a)).containsExactly("1");
    }
}
