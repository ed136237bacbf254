package io.filereplication.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.failover.OneWriter.NotWriterException;
import io.filereplication.failover.OneWriter.UnchangedException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class OneWriterTest extends WritersOnFake {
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
    void aSuccessorWhoseViewLagsWaitsForTheLastCheckpoint() throws Exception {
        OneWriter<Journal> a = start("a");
        OneWriter<Journal> b = start("b");
        add(a, "1");
        files.laggingLease = b.views().acquireCurrent(TIMEOUT);
        add(a, "2");

        files.setLeader("b");
        add(b, "3");

        assertThat(published(a)).containsExactly("1", "2", "3");
    }

    @Test
    void aNodeWhoseFilterExcludesFilesDoesNotOpenTheEngine() throws Exception {
        files.excluded = 1;

        assertRefused(Reason.NOT_SENT, () -> add(start("a"), "1")).withMessageContaining("filter excludes 1 of");

        assertThat(engine.opens).hasValue(0);
    }

    @Test
    void theEngineGetsItsOwnCopyOfAMutableFileAndALinkOfAnImmutableOne() throws Exception {
        overwrite("db/CURRENT", "1");
        overwrite("db/1.sst", "1");
        OneWriter<Journal> a = start("a");

        Path work = a.write(journal -> journal.directory);

        assertThat(Files.getPosixFilePermissions(work.resolve("CURRENT"))).contains(PosixFilePermission.OWNER_WRITE);
        assertThat(Files.getPosixFilePermissions(work.resolve("1.sst")))
                .doesNotContain(PosixFilePermission.OWNER_WRITE);
    }

    @Test
    void aCommitThatEndsWithAnUncheckedExceptionHasAnUnknownOutcome() throws Exception {
        OneWriter<Journal> a = start("a");
        add(a, "1");
        files.afterCommit.set(() -> {
            throw new IllegalStateException("The node has failed");
        });

        assertThatThrownBy(() -> add(a, "2")).isInstanceOf(OutcomeUnknownException.class);

        assertThat(rows(a)).containsExactly("1", "2");
    }

    @Test
    void aWriterThatLeadsAgainHasTheWritesOfTheOtherOneEvenIfItHasNotNoticedTheChange() throws Exception {
        OneWriter<Journal> a = start("a");
        add(a, "1");
        overwrite("db/2.sst", "2");
        overwrite("db/CURRENT", "1\n2");
        overwrite(TOKEN.value(), "the token of another writer");

        assertThat(rows(a)).containsExactly("1", "2");
    }

    @Test
    void aWriterThatKeepsFailingReportsThatAndHandsOver() throws Exception {
        // This clock also runs by itself, because the pause after a failure begins when its caller has returned.
        started.add(OneWriter.start(
                files,
                "db/",
                TOKEN,
                "a",
                home.resolve("a"),
                engine,
                Journal::handle,
                () -> System.nanoTime() + nanos.get()));
        OneWriter<Journal> a = started.getLast();

        for (int i = 0; i < 4; i++) {
            fail(a);
            advance(Duration.ofSeconds(15));
        }

        eventually(() -> files.handOvers.get() > 0 && files.problem() != null);
        assertThat(files.problem().sentence()).contains("keeps failing", "The row is invalid");
        add(a, "1");
        eventually(() -> files.problem() == null);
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

    /** Each checkpoint takes ten seconds on a clock that otherwise stands still. */
    private OneWriter<Journal> startWithSlowCheckpoints() throws StorageException {
        engine.onCheckpoint = () -> advance(Duration.ofSeconds(10));
        return startWithManualClock();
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
        advance(Duration.ofSeconds(10)); // however slow, a batch of one caller delays nobody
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

        advance(Duration.ofMillis(50));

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
        files.beforeChange.set(gate::pass);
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

        assertRefused(Reason.DISCARDED, before::get)
                .withNoCause()
                .withMessageEndingWith("repeat it")
                .withMessageNotContaining("another put");
        assertThatThrownBy(thrower::get)
                .isInstanceOf(ChangeRefusedException.class)
                .hasCause(cause);
        assertThat(after.get()).isEqualTo(2);
        assertThat(published(a)).containsExactly("first", "after");
        assertThat(engine.opens).hasValue(2);
    }

    @Test
    void forTenSecondsAfterACallbackHasThrownEachOneGetsItsOwnCheckpoint() throws Throwable {
        OneWriter<Journal> a = startWithManualClock();
        fail(a);
        advance(Duration.ofMillis(9_999));
        Gate gate = holdCheckpoint(a);
        Caller<Integer> before = Caller.of(() -> add(a, "before"));
        Caller<Integer> thrower = Caller.of(() -> a.write(_ -> Integer.parseInt("private")));
        Caller<Integer> after = Caller.of(() -> add(a, "after"));

        advance(Duration.ofSeconds(30)); // a slow checkpoint does not bring these calls together again
        gate.open();

        assertThat(List.of(before.get(), after.get())).containsExactly(2, 3);
        assertThatThrownBy(thrower::get).hasCauseInstanceOf(NumberFormatException.class);
        assertThat(files.handOvers).hasValue(0);
    }

    @Test
    void tenSecondsAfterACallbackHasThrownWritesShareACheckpointAgain() throws Throwable {
        OneWriter<Journal> a = startWithManualClock();
        fail(a);
        advance(Duration.ofSeconds(10));
        Gate gate = holdCheckpoint(a);
        Caller<Integer> second = Caller.of(() -> add(a, "2"));
        Caller<Integer> third = Caller.of(() -> add(a, "3"));

        gate.open();

        assertThat(List.of(second.get(), third.get())).containsExactly(2, 3);
        assertThat(engine.checkpoints).hasValue(2);
    }

    @Test
    void aRefusalBesideAWriteDoesNotKeepThatWriteFromItsCheckpoint() throws Throwable {
        OneWriter<Journal> a = start("a");
        Gate gate = holdCheckpoint(a);
        Caller<Integer> changing = Caller.of(() -> add(a, "2"));
        Caller<Integer> refusing = Caller.of(() -> a.write(_ -> {
            throw new UnchangedException("There is a row 2");
        }));

        gate.open();

        assertThat(changing.get()).isEqualTo(2);
        assertThatThrownBy(refusing::get).isInstanceOf(UnchangedException.class);
        assertThat(published(a)).containsExactly("first", "2");
    }

    @Test
    void onlyTheCallbackItselfGetsNoLeaseOfItsWritersViews() throws Throwable {
        OneWriter<Journal> a = start("a");
        engine.onCheckpoint = () -> a.views().acquireCurrent(TIMEOUT).close();

        Caller<List<String>> reader = a.write(_ -> {
            assertThatIllegalStateException()
                    .isThrownBy(() -> a.views().acquire(TIMEOUT))
                    .withMessageContaining("read from the engine");
            assertThatIllegalStateException().isThrownBy(() -> a.views().acquireCurrent(TIMEOUT));
            Caller<List<String>> other = Caller.of(() -> published(a));
            other.thread().join(TIMEOUT);
            return other;
        });

        assertThat(reader.get()).isEmpty();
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
        assertThat(files.get(TOKEN).sha256()).isNotEqualTo(token.sha256());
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
