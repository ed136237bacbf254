package io.filereplication.write;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.TooFewCopiesException;
import io.filereplication.client.OneNodesFiles;
import io.filereplication.wire.Protocol;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.channels.Channels;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Small changes share their steps, but neither their conditions nor their outcomes. No time passes unless a test says
 * so.
 */
final class CombinerTest {
    private static final NodeId OTHER = NodeId.of("n2");

    private OneNodesFiles node;

    @BeforeEach
    void open() throws Exception {
        node = new OneNodesFiles(1_000);
        node.startPulling();
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        holdsInThisRound();
        node.log.proposals.clear();
    }

    @AfterEach
    void close() {
        node.close();
    }

    private void holdsInThisRound() {
        node.others.put(OTHER, HoldAnswer.held(node.log.manifest.round(), 0));
    }

    private static FileChange add(FileChange change, String path, String text) {
        try {
            return change.put(
                    FilePath.of(path),
                    Channels.newChannel(new ByteArrayInputStream(text.getBytes(UTF_8))),
                    Attributes.NONE);
        } catch (IOException | StorageException e) {
            throw new AssertionError(e);
        }
    }

    private LocalFileChange change(String path) {
        return (LocalFileChange) add(node.files.change(), path, path);
    }

    private List<CompletableFuture<List<FileEntry>>> putAll(String prefix, int count) {
        return IntStream.range(0, count)
                .mapToObj(i -> change(prefix + i).commitAsync())
                .toList();
    }

    /** Runs {@code callers} while a batch of one put runs, so that their changes form the next batch. */
    private void together(Runnable callers) {
        node.whileHolding = callers;
        var _ = change("first").commitAsync();
        node.time.runReady();
    }

    private static void assertDone(List<? extends CompletableFuture<?>> calls) {
        assertThat(calls).isNotEmpty().allSatisfy(call -> assertThat(call).isCompleted());
    }

    private static void assertFails(CompletableFuture<?> call, Class<? extends Throwable> type) {
        assertThat(call).failsWithin(Duration.ZERO).withThrowableThat().withCauseInstanceOf(type);
    }

    private static void assertRejected(CompletableFuture<?> call, Reason reason) {
        assertThat(call)
                .failsWithin(Duration.ZERO)
                .withThrowableThat()
                .havingCause()
                .isInstanceOfSatisfying(
                        ChangeRefusedException.class,
                        e -> assertThat(e.reason()).isEqualTo(reason));
    }

    @Test
    void aPutIsDurableHereBeforeItEntersTheLog() {
        List<String> steps = new ArrayList<>();
        node.log.meanwhile = () -> steps.addAll(node.storage.steps());
        assertThat(commit(change("a"))).isCompleted();
        assertThat(steps).last().isEqualTo("sync .filereplication/kept");

        node.storage.failWhen(StorageException.Kind.FAILED, "sync .filereplication/kept"::equals);
        assertFails(commit(change("b")), StorageException.class);
        assertThat(node.log.proposals).hasSize(1);
    }

    @Test
    void aConditionIsCheckedOnceAlthoughTheRoundEnds() {
        node.barrier = () -> CompletableFuture.completedFuture(null);
        node.log.meanwhile = () -> {
            node.log.endRound(OTHER);
            holdsInThisRound();
        };
        AtomicInteger checks = new AtomicInteger();
        CompletableFuture<?> call = node.files.commitIf(change("a"), () -> checks.incrementAndGet() == 1);
        node.time.runReady();
        assertThat(node.requests).containsExactly(1, 1);
        assertThat(call).isCompleted();
    }

    @Test
    void waitingChangesShareTheirFsyncRequestAndLogEntry() {
        List<CompletableFuture<List<FileEntry>>> calls = new ArrayList<>();
        int before = node.storage.steps().size();
        together(() -> calls.addAll(putAll("a", 20)));

        assertDone(calls);
        assertThat(node.requests).containsExactly(1, 20);
        assertThat(node.log.proposals).hasSize(2);
        assertThat(node.storage.steps().stream().skip(before))
                .filteredOn("sync .filereplication/kept"::equals)
                .hasSizeLessThan(6);
    }

    @Test
    void aFullBatchStartsWhileTheMembersStillFetchThePreviousOne() {
        List<Integer> requests = new ArrayList<>();
        together(() -> {
            var _ = commit(add(node.files.change(), "full", "x".repeat(600 << 10)));
            requests.addAll(node.requests);
        });

        assertThat(requests).containsExactly(1, 1);
    }

    @Test
    void onlyABatchThatFillsTheLinkStartsWhileThePreviousOneCommits() {
        List<Integer> requestCounts = new ArrayList<>();
        node.log.meanwhile = () -> {
            for (String path : List.of("a", "b")) {
                var _ = commit(add(node.files.change(), path, path.repeat(100 << 10)));
                requestCounts.add(node.requests.size());
            }
        };

        assertThat(commit(change("first"))).isCompleted();
        assertThat(requestCounts).containsExactly(1, 2);
    }

    @Test
    void aLoneCallerNeverWaits() {
        for (int i = 0; i < 3; i++) {
            node.whileHolding = () -> node.time.advance(Duration.ofMillis(20));
            assertThat(commit(change("a" + i))).isCompleted();
            assertThat(commit(node.files.change().delete(FilePath.of("a" + i)))).isCompleted();
        }
    }

    @Test
    void aBatchWaitsForReturningCallersAtMostThePreviousBatchsDuration() {
        Runnable slow = () -> node.time.advance(Duration.ofMillis(20));
        together(() -> {
            var _ = putAll("a", 3);
            node.whileHolding = slow;
        });
        List<CompletableFuture<List<FileEntry>>> calls = new ArrayList<>(putAll("b", 2));
        node.time.advance(Duration.ofMillis(19));
        assertThat(node.requests).containsExactly(1, 3);

        node.whileHolding = slow;
        calls.addAll(putAll("c", 1));
        node.time.runReady();
        assertDone(calls);

        calls.addAll(putAll("d", 2));
        node.time.advance(Duration.ofMillis(20));
        assertDone(calls);
        assertThat(node.requests).containsExactly(1, 3, 3, 2);
    }

    @Test
    void aBatchThatSharedOnlyItsLogEntryDoesNotDelayTheNextOne() {
        node.voters = Set.of(OneNodesFiles.SELF);
        node.log.meanwhile = () -> {
            var _ = putAll("a", 3);
            node.log.meanwhile = () -> node.time.advance(Duration.ofMillis(20));
        };
        assertThat(commit(change("first"))).isCompleted();
        assertThat(node.log.proposals).hasSize(2);

        assertThat(commit(change("last"))).isCompleted();
    }

    /** A fixed timeout would split the callers of an overloaded node, which needs the batches most. */
    @Test
    void batchesThatAreAllSlowStillRunOneAtATime() {
        for (int i = 0; i < 2; i++) {
            node.whileHolding = () -> node.time.advance(Duration.ofMillis(500));
            assertThat(commit(change("slow" + i))).isCompleted();
        }
        together(() -> {
            for (int i = 0; i < 5; i++) {
                var _ = change("a" + i).commitAsync();
                node.time.advance(Duration.ofMillis(100));
            }
        });
        assertThat(node.requests).containsExactly(1, 1, 1, 5);
    }

    @Test
    void deletesWaitForTheLogEntryOfTheBatch() {
        together(() -> {
            for (int i = 0; i < 5; i++) {
                var _ = commit(node.files.change().delete(FilePath.of("gone" + i)));
            }
        });
        assertThat(node.log.proposals).hasSize(1);
        assertThat(node.writer.pendingOperations()).isZero();
    }

    @Test
    void waitingPutsCountAgainstTheLimitOfPuts() {
        together(() -> {
            node.others.clear();
            var _ = putAll("a", 999);
            assertThatThrownBy(() -> change("more")).cause().hasMessageContaining("1000 puts are under way");
        });
    }

    @Test
    void aFullBatchDoesNotWait() {
        together(() -> {
            var _ = putAll("a", 200);
            node.time.runReady();
            assertThat(node.requests).containsExactly(1, 128);
            assertThat(commit(add(node.files.change(), "large", "x".repeat(2 << 20))))
                    .isCompleted();
        });
        node.time.advance(Duration.ofSeconds(1));
        assertThat(node.files.list("a", null, 1_000)).hasSize(200);
    }

    @Test
    void aChangeThatFailsOrLacksItsQuorumDoesNotDelayOthers() {
        node.exceptions.put(FilePath.of("full"), HoldAnswer.NO_ROOM);
        node.exceptions.put(FilePath.of("alone"), HoldAnswer.NO_ROOM);
        node.exceptions.put(FilePath.of("unwanted"), HoldAnswer.NOT_WANTED);
        List<CompletableFuture<List<FileEntry>>> calls = new ArrayList<>();
        together(() -> {
            calls.add(change("full").commitAsync());
            calls.add(change("unwanted").commitAsync());
            calls.add(change("first").expect(FilePath.of("first"), null).commitAsync());
            node.storage.failWhen(StorageException.Kind.FAILED, step -> step.startsWith("sync .filereplication/part"));
            calls.add(change("lost").commitAsync());
            node.storage.failWhen(StorageException.Kind.FAILED, step -> false);
            calls.addAll(putAll("a", 2));
        });
        var _ = change("alone").commitAsync();
        node.time.advance(Duration.ZERO);
        calls.addAll(putAll("b", 1));
        node.time.runReady();

        assertFails(calls.get(1), TooFewCopiesException.class);
        assertFails(calls.get(2), ChangeRefusedException.class);
        assertFails(calls.get(3), StorageException.class);
        assertDone(calls.subList(4, 7));
        assertThat(node.files.list("", null, 10))
                .extracting(entry -> entry.path().value())
                .containsExactly("a0", "a1", "b0", "first");
        node.exceptions.clear();
        node.time.advance(Duration.ofSeconds(1));
        assertThat(calls.get(0)).isCompleted();
    }

    @Test
    void aMemberThatHangsDelaysOtherChangesOnlyBriefly() {
        assertAHangingMemberDelaysBriefly();
    }

    private void assertAHangingMemberDelaysBriefly() {
        List<Boolean> seen = new ArrayList<>();
        together(() -> {
            CompletableFuture<?> next = change("next").commitAsync();
            node.time.advance(Combiner.MIN_TIMEOUT);
            seen.addAll(List.of(next.isDone(), node.files.get(FilePath.of("first")) != null));
        });
        assertThat(seen).containsExactly(true, false);
        assertThat(node.files.get(FilePath.of("first"))).isNotNull();
    }

    @Test
    void changesWithoutAQuorumDoNotLengthenTheBatchTimeout() {
        for (int i = 0; i < 3; i++) {
            node.exceptions.put(FilePath.of("stuck" + i), HoldAnswer.NOT_WANTED);
            node.whileHolding = () -> node.time.advance(Combiner.MAX_TIMEOUT);
            assertFails(commit(change("stuck" + i)), TooFewCopiesException.class);
        }

        assertAHangingMemberDelaysBriefly();
    }

    @Test
    void aSwitchThatHangsDoesNotDelayRegistrations() {
        node.publishesNothing(true);
        var _ = putAll("a", 2);
        node.time.runReady();
        assertThat(node.files.list("a", null, 10)).hasSize(2);
        node.publishesNothing(false);
    }

    @Test
    void changesThatNeedNoOtherMemberKeepTheirOrderInEverySchedule() {
        node.voters = Set.of(OneNodesFiles.SELF);
        Random random = new Random(1);
        node.time.chooseWith(random::nextInt);
        for (int i = 0; i < 100; i++) {
            String path = "order/" + i;
            List<CompletableFuture<List<FileEntry>>> calls = new ArrayList<>();
            boolean endsWithPut = false;
            for (int step = 0; step < 4; step++) {
                FileChange change = node.files.change();
                endsWithPut = random.nextBoolean();
                var _ = endsWithPut ? add(change, path, "x".repeat(step)) : change.delete(FilePath.of(path));
                for (int more = random.nextInt(4) == 0 ? 130 : 0; more > 0; more--) {
                    change.delete(FilePath.of("large/" + more));
                }
                calls.add(change.commitAsync());
                for (int tasks = random.nextInt(6); tasks > 0; tasks--) {
                    node.time.runOne();
                }
            }
            node.time.advance(Duration.ofSeconds(1));
            assertDone(calls);
            FileEntry entry = node.files.get(FilePath.of(path));
            assertThat(entry == null ? -1 : entry.sizeBytes()).as(path).isEqualTo(endsWithPut ? 3 : -1);
        }
    }

    @Test
    void theChecksOfABatchShareOnePollAndEachDecidesItsOwnChange() throws Exception {
        List<CompletableFuture<Void>> polls = new ArrayList<>();
        node.barrier = () -> {
            polls.add(new CompletableFuture<>());
            return polls.get(polls.size() - 1);
        };
        List<CompletableFuture<List<FileEntry>>> calls = new ArrayList<>();
        together(() -> {
            calls.add(node.files.commitIf(change("good"), () -> true));
            calls.add(node.files.commitIf(change("bad"), () -> false));
        });
        assertThat(node.requests).as("beside the poll").containsExactly(1, 2);
        node.time.advance(Duration.ofSeconds(1));
        assertThat(node.log.proposals).hasSize(1);

        assertThat(polls).hasSize(1);
        polls.get(0).complete(null);
        node.time.runReady();

        assertThat(calls.get(0)).isCompleted();
        assertRejected(calls.get(1), Reason.CONFLICT);
        assertThat(node.files.get(FilePath.of("bad"))).isNull();
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aFailedCheckEndsAChangeThatStillWaitsForItsQuorum() throws Exception {
        node.others.clear();
        node.barrier = () -> CompletableFuture.failedFuture(new IllegalStateException("cut off"));
        CompletableFuture<?> call = node.files.commitIf(change("a"), () -> true);
        node.time.runReady();

        assertRejected(call, Reason.NOT_SENT);
        holdsInThisRound();
        node.time.advance(Duration.ofSeconds(5));
        assertThat(node.requests).hasSize(1);
        assertThat(node.kept()).isEmpty();
    }

    // Large changes.

    private FileChange largeChange() {
        FileChange change = node.files.change();
        for (int i = 0; i < 300; i++) {
            add(change, "many/" + i, "");
            node.time.runReady();
        }
        return change;
    }

    private CompletableFuture<?> commit(FileChange change) {
        CompletableFuture<?> call = change.commitAsync();
        node.time.runReady();
        return call;
    }

    @Test
    void aChangeOfTwoLargeFilesDoesNotWaitBehindATree() {
        List<Boolean> seen = new ArrayList<>();
        node.whileHolding = () -> {
            FileChange change = add(node.files.change(), "large", "x".repeat(Protocol.MAX_RESPONSE_BYTES));
            seen.add(commit(add(change, "second", "x")).isDone());
        };
        assertThat(commit(largeChange())).isCompleted();
        assertThat(seen).containsExactly(true);
    }

    @Test
    void aLargeChangeWaitsForTheQuorumOfEachFile() {
        node.exceptions.put(FilePath.of("many/7"), HoldAnswer.BUSY);
        CompletableFuture<?> call = commit(largeChange());
        assertThat(node.log.proposals).isEmpty();

        node.exceptions.put(FilePath.of("many/7"), HoldAnswer.NOT_WANTED);
        node.time.advance(Duration.ofSeconds(1));
        assertFails(call, TooFewCopiesException.class);
    }
}
