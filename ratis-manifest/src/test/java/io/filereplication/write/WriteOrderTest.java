package io.filereplication.write;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.TooFewCopiesException;
import io.filereplication.client.OneNodesFiles;
import io.filereplication.write.FakeLog.Fate;
import java.io.ByteArrayInputStream;
import java.nio.channels.Channels;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The writes of a path take effect in the order of their calls. A change with the path {@link #SLOW} is held up. */
final class WriteOrderTest {
    private static final NodeId OTHER = NodeId.of("n2");
    private static final FilePath A = FilePath.of("a");
    private static final FilePath B = FilePath.of("b");
    private static final FilePath SLOW = FilePath.of("slow");

    /** The writes of {@link #A} in the log: the name of each put, or "deleted". */
    private final List<String> history = new ArrayList<>();

    @TempDir
    Path outside;

    private OneNodesFiles node;

    @BeforeEach
    void open() throws Exception {
        node = new OneNodesFiles();
        node.startPulling();
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        node.others.put(OTHER, HoldAnswer.held(1, 1));
        node.exceptions.put(SLOW, HoldAnswer.BUSY);
        // Like a poll of the voters, this does not wait for the writer.
        node.barrier = () -> CompletableFuture.completedFuture(null);
        node.log.leader.addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                deletes.stream().filter(entry -> entry.path().equals(A)).forEach(entry -> history.add("deleted"));
                puts.stream().filter(entry -> entry.path().equals(A)).forEach(this::attributesChanged);
            }

            @Override
            public void attributesChanged(FileEntry entry) {
                history.add(entry.attributes().asMap().get("name"));
            }

            @Override
            public void replaced() {}
        });
    }

    @AfterEach
    void close() {
        node.close();
    }

    private static Attributes named(String name) {
        return Attributes.of(Map.of("name", name));
    }

    private static ReadableByteChannel bytes(String text) {
        return Channels.newChannel(new ByteArrayInputStream(text.getBytes(UTF_8)));
    }

    private FileChange change(String name, FilePath... paths) throws Exception {
        FileChange change = node.files.change();
        for (FilePath path : paths) {
            change.put(path, bytes(name), named(name));
        }
        return change;
    }

    private CompletableFuture<FileEntry> putAsync(String name) throws Exception {
        return node.files.putAsync(A, Files.writeString(outside.resolve(name), name), named(name));
    }

    private void pass(int seconds) {
        node.time.advance(Duration.ofSeconds(seconds));
    }

    private void releaseSlow() {
        node.exceptions.clear();
        pass(5);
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
    void eachKindOfWriteWaitsForTheEarlierOnesWhileItsBytesTravel() throws Exception {
        node.storage.place(A, "placed".getBytes(UTF_8));
        List<CompletableFuture<?>> calls = List.of(
                change("first", SLOW, A).commitAsync(),
                node.files.registerAsync(A, named("placed")),
                node.files.deleteAsync(A),
                putAsync("put"),
                change("last", A).commitAsync());
        pass(5);
        assertThat(history).isEmpty();
        assertThat(node.toHold).extracting(FileToHold::attributes).contains(named("put"), named("last"));

        releaseSlow();

        assertThat(history).containsExactly("first", "placed", "deleted", "put", "last");
        assertThat(calls).allSatisfy(call -> assertThat(call).isCompleted());
    }

    @Test
    void aDeleteRemovesTheFileOfAnEarlierPutThatHasNotBegun() throws Exception {
        var _ = putAsync("put");
        CompletableFuture<Boolean> deleted = node.files.deleteAsync(A);
        pass(1);

        assertThat(deleted).isCompletedWithValue(true);
        assertThat(history).containsExactly("put", "deleted");
    }

    @Test
    void aChangeOrdersAllItsPathsAndDelaysNoOther() throws Exception {
        var _ = change("first", SLOW, B).commitAsync();
        var unusedToo = change("second", A).delete(B).commitAsync();
        CompletableFuture<?> third = putAsync("third");
        CompletableFuture<?> other = change("other", FilePath.of("c")).commitAsync();
        pass(5);
        assertThat(other).isCompleted();
        assertThat(third).isNotDone();

        releaseSlow();

        assertThat(history).containsExactly("second", "third");
        assertThat(node.files.get(B)).isNull();
    }

    @Test
    void anOpenChangeAndAChangeWhoseCallerWaitsDelayNobody() throws Exception {
        try (FileChange open = change("open", A)) {
            var _ = WriteOrder.asBlocking(change("blocking", SLOW, A)).commitAsync();
            var unusedToo = node.files.commitIf(change("conditional", SLOW, A), () -> true);

            CompletableFuture<?> later = putAsync("later");
            pass(5);

            assertThat(later).isCompleted();
            assertThat(history).containsExactly("later");
        }
    }

    @Test
    void aChangeWhoseCallerWaitsFollowsAnAsynchronousOne() throws Exception {
        var _ = change("first", SLOW, A).commitAsync();
        var unusedToo = WriteOrder.asBlocking(change("second", A)).commitAsync();
        pass(5);

        releaseSlow();

        assertThat(history).containsExactly("first", "second");
    }

    @Test
    void aWriteWaitsForTheRepetitionOfAnExpiredOne() throws Exception {
        node.log.meanwhile = () -> {
            node.log.endRound(OTHER);
            node.others.put(OTHER, HoldAnswer.held(node.log.leader.round(), 1));
        };

        var _ = change("put", A).commitAsync();
        var unusedToo = node.files.change().delete(A).commitAsync();
        pass(5);

        assertThat(history).containsExactly("put", "deleted");
    }

    @Test
    void aWriteDoesNotWaitUntilTheEarlierOneIsPublished() throws Exception {
        node.publishesNothing(true);

        var _ = putAsync("first");
        var unusedToo = putAsync("second");
        pass(1);

        assertThat(history).containsExactly("first", "second");
        node.publishesNothing(false);
    }

    @Test
    void aWriteProceedsWhenTheEarlierOneHasFailed() throws Exception {
        CompletableFuture<?> first = change("first", SLOW, A).commitAsync();
        CompletableFuture<?> missing = node.files.putAsync(A, outside.resolve("missing"), Attributes.NONE);
        var _ = putAsync("last");
        pass(5);

        node.exceptions.put(SLOW, HoldAnswer.NOT_WANTED);
        pass(5);

        assertThat(first)
                .failsWithin(Duration.ZERO)
                .withThrowableThat()
                .withCauseInstanceOf(TooFewCopiesException.class);
        assertThat(missing).isCompletedExceptionally();
        assertThat(history).containsExactly("last");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aChangeIsCancelledBeforeItsCallbackWritesOneOfItsPaths(boolean isTimeout) throws Exception {
        CompletableFuture<?> slow = change("given up", SLOW, A).commitAsync();
        FileChange note = change("note", A);
        CompletableFuture<?> noted = slow.handle((_, _) -> {
            CompletableFuture<?> written = note.commitAsync();
            releaseSlow(); // the time in which a blocking write would wait
            return written.isDone();
        });
        pass(1);

        var _ = isTimeout ? slow.completeExceptionally(new TimeoutException()) : slow.cancel(false);

        assertThat(noted.getNow(null)).isEqualTo(true);
        assertThat(history).containsExactly("note");
        assertThat(slow.isCancelled()).isEqualTo(!isTimeout);
    }

    @Test
    void aCancelledWriteFreesItsBytesAtOnceAndLetsNobodyPassTheOneBefore() throws Exception {
        var _ = change("first", SLOW, A).commitAsync();
        pass(1);
        List<String> kept = node.kept();
        List<CompletableFuture<?>> cancelled = List.of(putAsync("cancelled"), node.files.deleteAsync(A));
        var unusedToo = node.files.change().delete(A).commitAsync();
        pass(5);

        cancelled.forEach(call -> call.cancel(false));
        pass(1);
        assertThat(node.kept()).containsExactlyInAnyOrderElementsOf(kept);
        releaseSlow();

        assertThat(history).containsExactly("first", "deleted");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aDeleteFollowsACancelledOrUnknownPutIntoTheLog(boolean isCancelled) throws Exception {
        node.log.otherwise = Fate.LOST;
        CompletableFuture<?> put = putAsync("put");
        pass(1);
        if (isCancelled) {
            put.cancel(false);
        } else {
            pass(30);
            assertThat(put)
                    .failsWithin(Duration.ZERO)
                    .withThrowableThat()
                    .withCauseInstanceOf(OutcomeUnknownException.class);
        }

        CompletableFuture<Boolean> deleted = node.files.deleteAsync(A);
        pass(1);
        node.log.otherwise = Fate.ANSWERED;
        pass(10);

        assertThat(history).containsExactly("put", "deleted");
        assertThat(deleted).isCompletedWithValue(true);
    }

    @Test
    void aDeleteReturnsFalseIfTheCancelledPutHasHadNoEffect() throws Exception {
        node.log.otherwise = Fate.LOST;
        CompletableFuture<?> put = putAsync("put");
        pass(1);
        put.cancel(false);
        node.log.endRound(OTHER);

        CompletableFuture<Boolean> deleted = node.files.deleteAsync(A);
        pass(1);
        node.log.otherwise = Fate.ANSWERED;
        pass(10);

        assertThat(history).isEmpty();
        assertThat(deleted).isCompletedWithValue(false);
    }

    @Test
    void withoutAQuorumTheTimeoutsOfTheWaitingWritesDoNotAddUp() throws Exception {
        var _ = putAsync("put");
        pass(1);
        node.barrier = node.writer::awaitCurrent;
        node.log.hasLeader = false;

        List<CompletableFuture<Boolean>> calls =
                Stream.generate(() -> node.files.deleteAsync(A)).limit(20).toList();
        pass(61);

        calls.forEach(call -> assertRejected(call, Reason.NOT_SENT));
    }

    @Test
    void withAQuorumAWriteWaitsAsLongAsTheEarlierOneTakes() throws Exception {
        CompletableFuture<?> first = change("first", SLOW, A).commitAsync();
        CompletableFuture<?> second = putAsync("second");
        for (int step = 1; step <= 10; step++) {
            node.exceptions.put(SLOW, HoldAnswer.fetching(step));
            pass(20);
        }
        assertThat(List.of(first, second)).noneMatch(CompletableFuture::isDone);

        releaseSlow();

        assertThat(history).containsExactly("first", "second");
    }

    /** The chain is too long for the stack. */
    @Test
    void aCloseFailsEachWaitingWrite() throws Exception {
        List<CompletableFuture<?>> calls = new ArrayList<>();
        calls.add(change("first", SLOW, A).commitAsync());
        calls.add(putAsync("second"));
        Stream.generate(() -> node.files.deleteAsync(A)).limit(10_000).forEach(calls::add);
        pass(1);

        node.files.close();

        calls.forEach(call -> assertRejected(call, Reason.CLOSED));
        assertThat(node.files.underWay()).isZero();
        pass(1);
    }
}
