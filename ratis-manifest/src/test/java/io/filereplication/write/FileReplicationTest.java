package io.filereplication.write;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.DeletedFile;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileNotRegisteredException;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FileReplication.TreeResult;
import io.filereplication.FileReplication.View;
import io.filereplication.HoldAnswer;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.OpenFile;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.Problem.Code;
import io.filereplication.ReplicationFilter;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.client.OneNodesFiles;
import io.filereplication.disk.PartialFile;
import io.filereplication.manifest.Change;
import io.filereplication.pull.PullNumber;
import io.filereplication.store.StoreFixture;
import io.filereplication.time.ThreadScheduler;
import io.filereplication.view.PendingView;
import io.filereplication.write.FakeLog.Fate;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Puts, deletes, registrations in place and checks of files on one node, with every outcome of the log entry. */
final class FileReplicationTest {
    private static final FilePath A = FilePath.of("d/a");
    private static final byte[] BYTES = "put here".getBytes(StandardCharsets.UTF_8);
    /** Timeout of a call. */
    private static final Duration CALL = Duration.ofSeconds(30);

    @TempDir
    Path outside;

    private OneNodesFiles node;

    @BeforeEach
    void open() throws Exception {
        node = new OneNodesFiles();
    }

    @AfterEach
    void close() {
        node.close();
    }

    private CompletableFuture<FileEntry> put(FilePath path, byte[] bytes) throws IOException {
        Path source = Files.write(outside.resolve("source"), bytes);
        CompletableFuture<FileEntry> done = node.files.putAsync(path, source, Attributes.NONE);
        node.time.runReady();
        return done;
    }

    /** Registers {@code text} at {@code path}, from another node. */
    private void registerElsewhere(FilePath path, String text) {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        Change.Put put = new Change.Put(
                path, Sha256.of(Sha256.newDigest().digest(bytes)), bytes.length, Instant.EPOCH, Attributes.NONE, null);
        node.log.write(NodeId.of("n2"), new Change(node.log.leader.round(), List.of(), List.of(put), ByteString.EMPTY));
        node.time.runReady();
    }

    private CompletableFuture<Boolean> delete(FilePath path) throws InterruptedException {
        CompletableFuture<Boolean> done = node.files.deleteAsync(path);
        node.time.runReady();
        return done;
    }

    private static Throwable failure(CompletableFuture<?> future) {
        assertThat(future).isCompletedExceptionally();
        return catchThrowable(future::join).getCause();
    }

    private static void assertRejected(CompletableFuture<?> call, Reason reason, String message) {
        assertThat(failure(call))
                .hasMessageContaining(message)
                .isInstanceOfSatisfying(
                        ChangeRefusedException.class,
                        refused -> assertThat(refused.reason()).isEqualTo(reason));
    }

    @Test
    void awaitLocalWaitsUntilATouchedFileIsHashedAndCanBeOpened() throws Exception {
        node.startPulling();
        FileEntry entry = put(A, BYTES).join();
        assertThat(node.files.awaitLocal(A, Duration.ZERO)).isCompletedWithValue(entry);
        node.storage.touch(A, Instant.ofEpochSecond(12_345));

        CompletableFuture<FileEntry> local = node.files.awaitLocal(A, CALL);

        assertThat(local).isNotDone();
        node.time.runReady();
        assertThat(local).isCompletedWithValue(entry);
        node.files.open(A).close();
    }

    /** Digest files are not fsynced. */
    @Test
    void aFileOpensAfterAPowerLossHasDestroyedItsDigests() throws Exception {
        node.startPulling();
        FileEntry entry = put(A, new byte[(1 << 20) + 1]).join();
        node.close();
        node = new OneNodesFiles(node.storage.losePower(), node.log, ReplicationFilter.ALL);
        node.startPulling();
        assertThat(node.puller.fullyCaughtUp()).isTrue();

        assertThat(node.files.awaitLocal(A, CALL)).isCompletedWithValue(entry);
        node.files.open(A).close();
    }

    @Test
    void awaitLocalDoesNotCompleteForAFileThatAnotherProgramHasRemoved() throws Exception {
        node.startPulling();
        put(A, BYTES).join();
        node.collect(); // the second name would repair the file
        node.storage.remove(A);

        CompletableFuture<FileEntry> local = node.files.awaitLocal(A, CALL);
        node.time.runReady();

        assertThat(local).isNotDone();
        assertThat(node.puller.stats().get(PullNumber.MISSING)).isEqualTo(1);
    }

    @Test
    void aStalledReadBarrierIsReportedUntilTheLogRecovers() {
        node.log.otherwise = Fate.LOST;
        var _ = node.files.awaitCurrent();
        node.time.advance(Duration.ofSeconds(9));
        assertThat(node.health.writeProblem()).isEmpty();

        node.time.advance(Duration.ofSeconds(51));
        assertThat(node.health.writeProblem().orElseThrow().sentence())
                .startsWith("Writes fail: the log has accepted no entry from this node for 60 s");

        node.log.otherwise = Fate.ANSWERED;
        node.time.advance(Duration.ofSeconds(5));
        assertThat(node.health.writeProblem()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aFullDiskIsReportedUntilAPutSucceedsOrPutsStop(boolean succeeds) throws Exception {
        node.startPulling();
        node.storage.failWhen(StorageException.Kind.NO_ROOM, step -> step.startsWith("write .filereplication/partial"));
        assertThat(put(A, BYTES)).isCompletedExceptionally();
        node.time.advance(Duration.ofSeconds(10));
        assertThat(node.health.writeProblem()).as("after one failure").isEmpty();
        assertThat(put(A, BYTES)).isCompletedExceptionally();
        node.storage.failWhen(StorageException.Kind.NO_ROOM, step -> false);
        assertThat(node.health.writeProblem().orElseThrow().code()).isEqualTo(Code.DISK_FULL);

        if (succeeds) {
            put(A, BYTES).join();
        } else {
            node.time.advance(Duration.ofSeconds(30));
        }

        assertThat(node.health.writeProblem()).isEmpty();
    }

    @Test
    void aPutCompletesWhenItIsRegisteredAndPublishedLocally() throws Exception {
        node.startPulling();

        FileEntry entry = put(A, BYTES).join();

        assertThat(entry.path()).isEqualTo(A);
        assertThat(entry.originNodeId()).isEqualTo(OneNodesFiles.SELF);
        assertThat(node.files.get(A)).isEqualTo(entry);
        assertThat(node.published(A)).isEqualTo(BYTES);
        assertThat(node.kept()).isEmpty();
        try (OpenFile open = node.files.open(A)) {
            ByteBuffer read = ByteBuffer.allocate(BYTES.length);
            assertThat(open.read(read, 0)).isEqualTo(BYTES.length);
            assertThat(read.array()).isEqualTo(BYTES);
        }
        assertThat(node.files.list("d/", null, 10)).containsExactly(entry);
        CompletableFuture<FileEntry> here = node.files.awaitLocal(A, Duration.ofDays(1));
        node.time.runReady();
        assertThat(here).isCompletedWithValue(entry);
    }

    /** Another voter holds the file already, so a majority seems to have it. */
    @Test
    void aPutWhoseFsyncFailsWhileOthersFetchItIsNotRegistered() throws Exception {
        NodeId other = NodeId.of("n2");
        node.voters = Set.of(OneNodesFiles.SELF, other);
        node.others.put(other, HoldAnswer.held(node.log.manifest.round(), BYTES.length));
        node.storage.failWhen(StorageException.Kind.FAILED, step -> step.startsWith("sync .filereplication/partial"));

        assertThat(failure(put(A, BYTES))).isInstanceOf(StorageException.class);

        node.storage.failWhen(StorageException.Kind.FAILED, step -> false);
        assertThat(node.files.get(A)).isNull();
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aPutsOwnBytesArePublishedNotACopyOfThem() throws Exception {
        var _ = put(A, BYTES);
        FileEntry registered = node.files.get(A);

        try (PartialFile file = node.local.receive(registered)) {
            assertThat(file.digests()).isNotNull();
            assertThat(node.storage.list(".filereplication/partial")).isEmpty();
        }
    }

    @Test
    @Tag("slow")
    void aPutCompletesHoweverManyCallersWaitForOtherFiles() throws Exception {
        for (int i = 0; i < 20_000; i++) {
            var _ = node.files.awaitLocal(FilePath.of("waited/for-" + i), Duration.ofDays(1));
        }
        node.startPulling();

        assertThat(put(A, BYTES)).isCompleted();

        assertThat(node.published(A)).isEqualTo(BYTES);
        assertThat(node.kept()).isEmpty();
    }

    /** The same content causes no new event, but the put must still complete. */
    @Test
    void aPutOfUnchangedContentKeepsTheVersion() throws Exception {
        node.startPulling();
        FileEntry first = put(A, BYTES).join();

        FileEntry again = put(A, BYTES).join();

        assertThat(again.version()).isEqualTo(first.version());
        assertThat(node.kept()).isEmpty();
    }

    /** The source may grow after its size was read. */
    @Test
    void theCopyBufferHasAMinimumAndAMaximumSize() {
        assertThat(List.of(0L, 1L, 10_000L, 1L << 40).stream().map(LocalFileChange::copyBytes))
                .containsExactly(256 << 10, 8 << 10, 10_000, 256 << 10);
    }

    @Test
    void aPutWithoutASourceFails() throws Exception {
        CompletableFuture<FileEntry> done = node.files.putAsync(A, outside.resolve("nothing"), Attributes.NONE);
        node.time.runReady();

        assertThat(failure(done)).isInstanceOf(NoSuchFileException.class);
        assertThat(node.kept()).isEmpty();
    }

    /** A refused put leaves no bytes, and the registered file stays. */
    @Test
    void aRejectedPutDropsItsBytes() throws Exception {
        node.startPulling();
        put(A, BYTES).join();

        CompletableFuture<FileEntry> below = put(FilePath.of("d/a/b"), new byte[3]);

        assertRejected(below, Reason.CONFLICT, "d/a is a file, so d/a/b cannot be below it");
        node.log.fates.add(Fate.REFUSED);
        assertRejected(put(A, new byte[3]), Reason.INVALID, "refuses");
        assertThat(node.kept()).isEmpty();
        assertThat(node.published(A)).isEqualTo(BYTES);
    }

    /** The put times out but is committed later. Until then, this node has the only copy. */
    @Test
    void aTimedOutPutKeepsItsBytesAndIsPublishedIfItCommitsLater() throws Exception {
        node.startPulling();
        node.log.otherwise = Fate.LOST;
        CompletableFuture<FileEntry> done = put(A, BYTES);
        node.time.advance(CALL);
        CompletableFuture<Boolean> later = ((OutcomeUnknownException) failure(done)).later();
        node.time.advance(Duration.ofHours(2));
        assertThat(later).isNotDone();
        assertThat(node.kept()).hasSize(1);

        node.log.otherwise = Fate.ANSWERED;
        node.time.advance(Duration.ofSeconds(5));

        assertThat(later.join()).isTrue();
        assertThat(node.published(A)).isEqualTo(BYTES);
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aTimedOutPutDropsItsBytesIfTheLogRejectsItLater() throws Exception {
        node.startPulling();
        node.log.otherwise = Fate.LOST;
        CompletableFuture<FileEntry> done = put(A, BYTES);
        node.time.advance(CALL);
        CompletableFuture<Boolean> later = ((OutcomeUnknownException) failure(done)).later();

        node.log.fates.add(Fate.REFUSED);
        node.log.otherwise = Fate.ANSWERED;
        node.time.advance(Duration.ofSeconds(5));

        assertThat(later.join()).isFalse();
        assertThat(node.files.get(A)).isNull();
        assertThat(node.kept()).isEmpty();
    }

    /** The put expires after its caller has timed out. It must not be tried again. */
    @Test
    void aTimedOutPutIsNotRetriedInTheNextRound() throws Exception {
        node.startPulling();
        node.log.otherwise = Fate.LOST;
        CompletableFuture<FileEntry> done = put(A, BYTES);
        node.time.advance(CALL);
        CompletableFuture<Boolean> later = ((OutcomeUnknownException) failure(done)).later();
        node.log.endRound(NodeId.of("n2"));

        node.log.otherwise = Fate.ANSWERED;
        node.time.advance(Duration.ofSeconds(10));

        assertThat(later.join()).isFalse();
        assertThat(node.files.get(A)).isNull();
        assertThat(node.kept()).isEmpty();
    }

    /** The process ends after the registration and before it publishes the file. */
    @Test
    void aRegisteredPutIsPublishedAfterARestart() throws Exception {
        assertThat(put(A, BYTES)).isNotDone();
        assertThat(node.log.manifest.get(A)).isNotNull();
        assertThat(node.published(A)).isNull();
        startAgain();

        node.startPulling();

        assertThat(node.published(A)).isEqualTo(BYTES);
        assertThat(node.kept()).isEmpty();
    }

    /**
     * The process is killed after it sent the entry. The entry is committed before the next process opens its session.
     */
    @Test
    void aPutThatCommittedLateIsPublishedAfterARestart() throws Exception {
        node.log.fates.add(Fate.DELAYED);
        assertThat(put(A, BYTES)).isNotDone();
        node.log.deliver();
        startAgain();

        node.startPulling();

        assertThat(node.published(A)).isEqualTo(BYTES);
    }

    @Test
    void anUncommittedPutIsDroppedAfterARestart() throws Exception {
        node.log.otherwise = Fate.LOST;
        assertThat(put(A, BYTES)).isNotDone();
        startAgain();
        assertThat(node.kept()).hasSize(1);

        node.startPulling();
        node.time.advance(Duration.ofMinutes(1));

        assertThat(node.kept()).isEmpty();
    }

    /** Kills the process and starts the next one with the same disk and log. */
    private void startAgain() throws StorageException {
        OneNodesFiles before = node;
        before.puller.close();
        node = new OneNodesFiles(before.storage.kill(), before.log.afterRestart(), ReplicationFilter.ALL);
    }

    @Test
    void aPutThatIsReplacedBeforeItIsPublishedCompletesAndDropsItsBytes() throws Exception {
        node.startPulling();
        node.puller.pause(); // no peer has the newer file
        node.publishesNothing(true);
        CompletableFuture<FileEntry> done = put(A, BYTES);
        assertThat(done).isNotDone();
        assertThat(node.kept()).hasSize(1);

        registerElsewhere(A, "newer");
        node.publishesNothing(false);
        node.time.advance(Duration.ofSeconds(1));

        assertThat(done.join().sizeBytes()).isEqualTo(BYTES.length);
        node.collect();
        assertThat(node.kept()).isEmpty();
    }

    /** One log entry contains both the put and the delete. */
    @Test
    void aPutThatIsDeletedInTheSameBatchCompletesAndDropsItsBytes() throws Exception {
        node.startPulling();
        CompletableFuture<FileEntry> other = put(FilePath.of("b"), BYTES);
        List<CompletableFuture<?>> calls = new ArrayList<>();
        node.log.meanwhile = () -> {
            try {
                calls.add(node.files
                        .change()
                        .register(FilePath.of("b"), Attributes.NONE)
                        .commitAsync());
                Path source = Files.write(outside.resolve("source"), BYTES);
                calls.add(node.files.change().put(A, source, Attributes.NONE).commitAsync());
                calls.add(node.files.change().delete(A).commitAsync());
            } catch (IOException | StorageException | InterruptedException e) {
                throw new AssertionError(e);
            }
        };
        CompletableFuture<FileEntry> blocker = put(FilePath.of("c"), BYTES);
        node.time.advance(Duration.ofMinutes(1));

        assertThat(calls)
                .hasSize(3)
                .allMatch(CompletableFuture::isDone)
                .noneMatch(CompletableFuture::isCompletedExceptionally);
        assertThat(List.of(other, blocker)).allMatch(CompletableFuture::isDone);
        assertThat(node.files.get(A)).isNull();
        assertThat(node.published(A)).isNull();
        node.collect();
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aPutThatIsReplacedBeforeItIsPublishedCompletesImmediately() throws Exception {
        CompletableFuture<FileEntry> done = put(A, BYTES);
        assertThat(done).isNotDone();

        registerElsewhere(A, "newer");

        assertThat(done).isCompletedWithValueMatching(entry -> entry.sizeBytes() == BYTES.length);
    }

    @Test
    void aPutCompletesAfterTheSchedulerWasFull() throws Exception {
        CompletableFuture<FileEntry> done = put(A, BYTES);
        node.time.setFull(true);
        registerElsewhere(A, "newer");
        node.time.advance(Duration.ofSeconds(1));
        assertThat(done).isNotDone();

        node.time.setFull(false);
        node.time.advance(Duration.ofSeconds(1));

        assertThat(done).isCompleted();
    }

    @Test
    void rejectsAPutAboveTheLimitOfPendingPuts() throws Exception {
        node.log.otherwise = Fate.LOST;
        List<CompletableFuture<FileEntry>> waiting = new ArrayList<>();
        for (int i = 0; i < OneNodesFiles.MAX_PUTS; i++) {
            waiting.add(put(FilePath.of("p" + i), BYTES));
        }

        assertThat(failure(put(A, BYTES)))
                .isInstanceOfSatisfying(
                        StorageException.class,
                        refused -> assertThat(refused.kind()).isEqualTo(StorageException.Kind.BUSY));
        assertThat(waiting).noneMatch(CompletableFuture::isDone);
    }

    @Test
    void aFileInPlaceIsRegisteredWithoutBeingCopied() throws Exception {
        node.startPulling();
        node.storage.place(A, BYTES);

        CompletableFuture<FileEntry> done = node.files.registerAsync(A, Attributes.NONE);
        node.time.runReady();

        assertThat(done.join().sha256()).isEqualTo(Sha256.of(Sha256.newDigest().digest(BYTES)));
        assertThat(node.local.isPublished(done.join())).isTrue();
        assertThat(node.puller.stats().get(PullNumber.PUBLISHED_LOCAL))
                .as("published without another hash")
                .isEqualTo(1);
        assertThat(node.kept()).isEmpty();
    }

    /**
     * The file is registered again and deleted at the same time. Until the outcome is known, these bytes may be the
     * only copy.
     */
    @Test
    void aFileWithAnUnknownOutcomeIsKeptEvenIfItsPathIsDeleted() throws Exception {
        node.startPulling();
        put(A, BYTES).join();
        List<CompletableFuture<List<FileEntry>>> registered = new ArrayList<>();
        node.log.fates.add(Fate.ANSWERED);
        node.log.otherwise = Fate.LOST;
        node.log.meanwhile = () -> {
            try {
                registered.add(node.files.change().register(A, Attributes.NONE).commitAsync());
            } catch (StorageException | InterruptedException e) {
                throw new AssertionError(e);
            }
        };
        assertThat(delete(A).join()).isTrue();
        assertThat(node.published(A)).isNull();
        node.time.advance(Duration.ofDays(3));
        OutcomeUnknownException unknown = (OutcomeUnknownException) failure(registered.get(0));
        assertThat(node.storage.list(".filereplication/kept")).hasSize(1);

        node.log.otherwise = Fate.ANSWERED;
        node.time.advance(Duration.ofMinutes(1));

        assertThat(unknown.later().join()).isTrue();
        assertThat(node.published(A)).isEqualTo(BYTES);
    }

    /** This node never publishes a file that its filter excludes, so the call must not wait for the publication. */
    @Test
    void registeringAnExcludedFileThatIsAlreadyRegisteredReturnsItsEntry() throws Exception {
        close();
        node = new OneNodesFiles((path, attributes) -> false);
        node.startPulling();
        registerElsewhere(A, "put here");
        node.storage.place(A, BYTES);
        node.voters = Set.of(NodeId.of("n2"));
        node.others.put(NodeId.of("n2"), HoldAnswer.held(Long.MAX_VALUE, BYTES.length));

        CompletableFuture<FileEntry> done = node.files.registerAsync(A, Attributes.NONE);
        node.time.advance(Duration.ofSeconds(2));

        assertThat(done.join().originNodeId()).isEqualTo(NodeId.of("n2"));
    }

    @Test
    void verifyReportsAnExcludedFileAsUnwanted() throws Exception {
        close();
        node = new OneNodesFiles((path, attributes) -> false);
        registerElsewhere(A, "elsewhere");

        assertThat(node.files.verify(node.log.manifest.get(A), 0)).isEqualTo(FileReplication.Verified.UNWANTED);
    }

    /** This node does not repair an unwanted copy, so {@code verify --wait} must not wait for a repair. */
    @Test
    void verifyReportsADamagedCopyOfAnExcludedFileAsUnwanted() throws Exception {
        close();
        AtomicBoolean wanted = new AtomicBoolean(true);
        node = new OneNodesFiles((path, attributes) -> wanted.get());
        node.storage.place(A, BYTES);
        registerElsewhere(A, new String(BYTES, StandardCharsets.UTF_8));
        FileEntry entry = node.log.manifest.get(A);
        assertThat(node.files.verify(entry, 0)).isEqualTo(FileReplication.Verified.WHOLE);

        wanted.set(false);
        assertThat(node.files.verify(entry, 0)).isEqualTo(FileReplication.Verified.WHOLE);
        node.storage.rot(A.value(), 0);

        assertThat(node.files.verify(entry, 0)).isEqualTo(FileReplication.Verified.UNWANTED);
        assertThat(node.local.isPublished(entry)).isFalse();
    }

    @Test
    void aCopyOfADamagedFileFailsBecauseTheBytesAreNotHere() throws Exception {
        node.startPulling();
        FileEntry entry = put(A, BYTES).join();
        node.storage.rot(A.value(), 0);

        try (FileChange change = node.files.change()) {
            assertThatThrownBy(() -> change.copy(entry, FilePath.of("copy"), Attributes.NONE))
                    .isInstanceOf(StorageException.class)
                    .hasCauseInstanceOf(FileNotLocalException.class);
        }
    }

    /** A second check must report the same, although the journal no longer lists the file as published. */
    @ParameterizedTest
    @ValueSource(strings = {"other it", "put", "put here and more", ""})
    void verifyReportsAModifiedCopyOfAnyLengthAsDamaged(String content) throws Exception {
        node.startPulling();
        FileEntry entry = put(A, BYTES).join();
        node.collect(); // the second name would repair the file
        node.storage.place(A, content.getBytes(StandardCharsets.UTF_8));

        assertThat(node.files.verify(entry, 0)).isEqualTo(FileReplication.Verified.DAMAGED);
        node.time.runReady();
        assertThat(node.files.verify(entry, 0)).isEqualTo(FileReplication.Verified.DAMAGED);
    }

    @Test
    void verifyReportsADeletedOrOutdatedCopyAsMissing() throws Exception {
        node.startPulling();
        FileEntry entry = put(A, BYTES).join();
        registerElsewhere(A, "newer");
        assertThat(node.files.verify(node.files.get(A), 0)).isEqualTo(FileReplication.Verified.MISSING);
        assertThat(node.files.verify(entry, 0)).isEqualTo(FileReplication.Verified.REPLACED);

        node.storage.remove(A);
        assertThat(node.files.verify(node.files.get(A), 0)).isEqualTo(FileReplication.Verified.MISSING);
    }

    @Test
    void verifyNeverReportsAFileAsDamagedThatIsPublishedDuringTheCall() throws Exception {
        boolean wasPublished = true;
        for (int look = 1; wasPublished; look++) {
            FilePath path = FilePath.of("file" + look);
            registerElsewhere(path, "intact");
            FileEntry entry = node.files.get(path);
            node.local.keep(List.of(StoreFixture.receive(node.local, entry, StoreFixture.bytes("intact"))));
            int[] left = {look};
            node.storage.failWhen(StorageException.Kind.FAILED, step -> {
                if (step.endsWith(" " + path) && --left[0] == 0) {
                    node.local.publish(List.of(entry));
                }
                return false;
            });

            assertThat(node.files.verify(entry, 0))
                    .as("before look %d", look)
                    .isIn(FileReplication.Verified.WHOLE, FileReplication.Verified.MISSING);
            wasPublished = node.local.isPublished(entry);
            assertThat(wasPublished).isEqualTo(left[0] <= 0);
        }
    }

    @Test
    void registeringATreeSkipsRegisteredPaths() throws Exception {
        node.startPulling();
        put(A, BYTES).join();
        for (int i = 0; i < 30; i++) {
            node.storage.place(FilePath.of("tree/" + i), BYTES);
        }
        registerElsewhere(FilePath.of("tree/7"), "of another node");
        // Another node registers this file first.
        node.log.meanwhile = () -> registerElsewhere(FilePath.of("tree/8"), "of another node");

        CompletableFuture<TreeResult> done = node.files.registerTreeAsync("tree/", Attributes.NONE);
        node.time.advance(Duration.ofSeconds(5));

        assertThat(done.join()).isEqualTo(new TreeResult(28, 2, 0, Map.of()));
        assertThat(node.files.list("tree/", null, 100)).hasSize(30);
        assertThat(node.files.get(FilePath.of("tree/8")).originNodeId()).isEqualTo(NodeId.of("n2"));
    }

    @Test
    void aTreeSkipsAFileThatAnotherNodesFileHasReplacedBeforeItsHash() {
        TreeRegistration tree = new TreeRegistration(node.time, node.log.manifest, name -> true, (self, paths) -> {
            registerElsewhere(A, "of another node");
            StorageException replaced = new StorageException(StorageException.Kind.CHANGED, "expected by the test");
            return List.of(CompletableFuture.failedFuture(replaced));
        });
        tree.file(A, 1);
        tree.begin();
        node.time.runReady();

        assertThat(tree.done()).isCompletedWithValue(new TreeResult(0, 1, 0, Map.of()));
    }

    /** Programs that hear of each file must not notice that the files share a log entry. */
    @Test
    void theFilesOfATreeShareLogEntriesAndFsyncsButChangeOneByOne() throws Exception {
        node.startPulling();
        List<Integer> heard = new ArrayList<>();
        node.log.manifest.addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                heard.add(puts.size());
            }

            @Override
            public void replaced() {}
        });
        placeTree(20);
        int proposals = node.log.proposals.size();
        int steps = node.storage.steps().size();

        CompletableFuture<TreeResult> done = node.files.registerTreeAsync("tree/", Attributes.NONE);
        node.time.advance(Duration.ofSeconds(1));

        assertThat(done.join()).isEqualTo(new TreeResult(20, 0, 0, Map.of()));
        assertThat(heard).hasSize(20).containsOnly(1);
        assertThat(node.log.proposals.size() - proposals).isLessThan(3);
        List<String> after =
                node.storage.steps().subList(steps, node.storage.steps().size());
        assertThat(after).containsOnlyOnce("sync tree", "sync .filereplication/kept");
        assertThat(after)
                .filteredOn(step -> step.startsWith("write .filereplication/journal"))
                .hasSizeLessThan(3);
    }

    @Test
    void aBadFileOfATreeFailsAlone() throws Exception {
        node.startPulling();
        placeTree(20);
        node.storage.failReads(step -> step.contains("tree/3"));

        CompletableFuture<TreeResult> done = node.files.registerTreeAsync("tree/", Attributes.NONE);
        node.time.advance(Duration.ofSeconds(1));

        assertThat(done.join().registered()).isEqualTo(19);
        assertThat(done.join().failures()).containsOnlyKeys(FilePath.of("tree/3"));
        assertThat(done.join().failures().values()).hasOnlyElementsOfType(StorageException.class);
        assertThat(node.files.get(FilePath.of("tree/3"))).isNull();
    }

    @Test
    void aTreeMayHaveMoreFilesThanTheNodeAllowsPuts() throws Exception {
        node.startPulling();
        placeTree(5 * OneNodesFiles.MAX_PUTS);

        CompletableFuture<TreeResult> done = node.files.registerTreeAsync("tree/", Attributes.NONE);
        node.time.advance(Duration.ofSeconds(5));

        assertThat(done.join()).isEqualTo(new TreeResult(5 * OneNodesFiles.MAX_PUTS, 0, 0, Map.of()));
    }

    private void placeTree(int files) {
        for (int i = 0; i < files; i++) {
            node.storage.place(FilePath.of("tree/" + i), BYTES);
        }
    }

    @Test
    void registeringATreeFailsWhenTheNodeIsClosed() throws Exception {
        node.storage.place(A, BYTES);
        CompletableFuture<TreeResult> done = node.files.registerTreeAsync("", Attributes.NONE);

        node.files.close();

        assertThat(failure(done)).hasMessageContaining("closed");
    }

    @Test
    void aTreeThatWasNeverSentSaysSoEvenIfItHearsOfTheCloseBeforeItsFiles() {
        CompletableFuture<TreeResult> done = queueTreeThatHearsOfTheCloseFirst();

        node.files.close();

        assertRejected(done, Reason.CLOSED, "closed");
    }

    @Test
    void aTreeThatWasSentHasAnUnknownOutcomeEvenIfItHearsOfTheCloseBeforeItsFiles() {
        CompletableFuture<TreeResult> done = queueTreeThatHearsOfTheCloseFirst();
        node.log.hasLeader = true;
        node.log.otherwise = Fate.DELAYED;
        node.time.advance(Duration.ofSeconds(1));

        node.files.close();

        assertThat(failure(done))
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageContaining("a part of the tree may be registered");
        node.log.deliver();
        assertThat(node.log.leader.get(FilePath.of("tree/0"))).isNotNull();
    }

    /** The callback stands for a thread that aborts the calls while another still delivers the writer's results. */
    private CompletableFuture<TreeResult> queueTreeThatHearsOfTheCloseFirst() {
        placeTree(3);
        node.log.hasLeader = false;
        var _ = node.writer.awaitCurrent().whenComplete((current, failure) -> node.files.abortCalls());
        CompletableFuture<TreeResult> done = node.files.registerTreeAsync("tree/", Attributes.NONE);
        node.time.advance(Duration.ofSeconds(1));
        assertThat(node.writer.pendingOperations()).isEqualTo(4);
        return done;
    }

    @Test
    void aTreeThatHasRegisteredAFileNeverSaysThatItHadNoEffect() {
        node.startPulling();
        placeTree(2 * OneNodesFiles.MAX_PUTS);
        node.log.meanwhile = () -> node.log.hasLeader = false;
        CompletableFuture<TreeResult> done = node.files.registerTreeAsync("tree/", Attributes.NONE);
        node.time.advance(Duration.ofSeconds(1));
        assertThat(node.files.list("tree/", null, 1)).isNotEmpty();

        node.files.close();

        assertThat(failure(done)).isInstanceOf(OutcomeUnknownException.class);
    }

    @Test
    void registeringATreeContinuesAfterTheSchedulerWasFull() {
        List<CompletableFuture<FileEntry>> asked = new ArrayList<>();
        TreeRegistration tree = new TreeRegistration(node.time, node.log.manifest, name -> true, (self, paths) -> {
            List<CompletableFuture<FileEntry>> answers = paths.stream()
                    .map(path -> new CompletableFuture<FileEntry>())
                    .toList();
            asked.addAll(answers);
            return answers;
        });
        for (int i = 0; i < 20; i++) {
            tree.file(FilePath.of("f" + i), TreeRegistration.BATCH_BYTES / 2);
        }
        node.time.setFull(true);
        tree.begin();
        node.time.setFull(false);
        node.time.advance(Duration.ofSeconds(1));
        while (!asked.isEmpty()) {
            node.time.setFull(true);
            List<CompletableFuture<FileEntry>> now = List.copyOf(asked);
            asked.clear();
            now.forEach(answer -> answer.completeExceptionally(new StorageException("expected by the test")));
            node.time.setFull(false);
            node.time.advance(Duration.ofSeconds(1));
        }

        assertThat(tree.done().join().failed()).isEqualTo(20);
    }

    /**
     * The hash of a large file takes minutes. Other puts need a worker between the answers of the holders and the log.
     */
    @Test
    void aTreeOfLargeFilesDoesNotOccupyAllWorkers() {
        CompletableFuture<FileEntry> hashed = new CompletableFuture<>();
        try (ThreadScheduler workers = new ThreadScheduler("client", LocalNode.WORKERS)) {
            TreeRegistration tree = new TreeRegistration(workers, node.log.manifest, name -> true, (self, paths) -> {
                var _ = hashed.join();
                return List.of(hashed);
            });
            for (int i = 0; i < 2 * LocalNode.WORKERS; i++) {
                tree.file(FilePath.of("f" + i), TreeRegistration.BATCH_BYTES);
            }
            tree.begin();
            CompletableFuture<Boolean> other = new CompletableFuture<>();
            workers.execute(() -> other.complete(true));
            boolean isDone = other.completeOnTimeout(false, CALL.toSeconds(), TimeUnit.SECONDS)
                    .join();
            hashed.complete(null);
            assertThat(isDone).isTrue();
        }
    }

    /** A deleted version is never published, so the call must not wait for its publication. */
    @Test
    void aRegistrationCompletesIfItsFileIsDeletedConcurrently() throws Exception {
        node.storage.place(A, BYTES);
        CompletableFuture<FileEntry> done = node.files.registerAsync(A, Attributes.NONE);
        node.time.advance(Duration.ofSeconds(2));
        assertThat(done).as("nothing is published before the puller starts").isNotDone();

        CompletableFuture<Boolean> deleted = node.files.deleteAsync(A);
        node.time.advance(Duration.ofSeconds(1));

        assertThat(deleted.join()).isTrue();
        assertThat(done.join().path()).isEqualTo(A);
        assertThat(node.files.get(A)).isNull();
    }

    @Test
    void aRegistrationCompletesIfItsFileIsReplacedConcurrently() throws Exception {
        node.storage.place(A, BYTES);
        CompletableFuture<FileEntry> done = node.files.registerAsync(A, Attributes.NONE);
        node.time.runReady();

        registerElsewhere(A, "newer");
        node.time.advance(Duration.ofSeconds(1));

        assertThat(done.join().sizeBytes()).isEqualTo(BYTES.length);
    }

    /** The Raft directory was lost, so the log has started again. */
    @Test
    void filesOfAnotherHistoryStayUntilTheManifestIsAccepted() throws Exception {
        node.startPulling();
        put(A, BYTES).join();
        OneNodesFiles before = node;
        before.puller.close();
        node = new OneNodesFiles(before.storage.kill(), new FakeLog(), ReplicationFilter.ALL);
        node.startPulling();
        node.collect();
        assertThat(node.published(A)).isEqualTo(BYTES);
        assertThat(node.puller.problem())
                .hasValueSatisfying(why -> assertThat(why).contains("acceptManifestAsync"));

        CompletableFuture<Void> accepted = node.files.acceptManifestAsync();
        node.collect();

        assertThat(accepted).isCompleted();
        assertThat(node.puller.problem()).isEmpty();
        assertThat(node.published(A)).isNull();
        assertThat(node.files.deleted(""))
                .extracting(file -> file.entry().path())
                .containsExactly(A);
    }

    @Test
    void aFileOfAFormerHistoryThatTheManifestReplacesCanBeRestored() throws Exception {
        node.startPulling();
        put(A, "replaced in the former history".getBytes(StandardCharsets.UTF_8))
                .join();
        FileEntry former = put(A, BYTES).join();
        node.puller.close();
        node = new OneNodesFiles(node.storage.kill(), new FakeLog(), ReplicationFilter.ALL);
        node.startPulling();
        FileEntry older = put(A, "older".getBytes(StandardCharsets.UTF_8)).join();
        node.collect();

        assertThat(node.files.deleted("")).extracting(DeletedFile::entry).containsExactly(former);
        try (FileChange change = node.files.change()) {
            CompletableFuture<?> restored = change.restore(
                            node.files.deleted("").get(0))
                    .expect(A, older)
                    .commitAsync();
            node.time.runReady();
            assertThat(restored).isCompleted();
        }
        assertThat(node.published(A)).isEqualTo(BYTES);
        assertThat(node.files.deleted(""))
                .as("the older file is of the new history")
                .isEmpty();
    }

    @Test
    void aReplacedFileOfAFormerHistoryCanBeRestoredAfterARestart() throws Exception {
        node.startPulling();
        FileEntry former = put(A, BYTES).join();
        node.puller.close();
        node = new OneNodesFiles(node.storage.kill(), new FakeLog(), ReplicationFilter.ALL);
        node.startPulling();
        put(A, "older".getBytes(StandardCharsets.UTF_8)).join();
        node.puller.close();
        node = new OneNodesFiles(node.storage.kill(), node.log, ReplicationFilter.ALL);
        node.startPulling();
        node.collect();

        assertThat(node.files.deleted("")).extracting(DeletedFile::entry).containsExactly(former);
    }

    @Test
    void aViewWaitsForItsIndexAndOmitsExcludedFiles() throws Exception {
        node.close();
        node = new OneNodesFiles((path, attributes) -> !path.startsWith("cold/"));
        try (PendingView view = node.files.beginView("")) {
            assertThat(view.poll(null)).isNull();
            assertThat(view.obstacle()).contains("has not reached a leader");
            node.startPulling();
            FileEntry own = put(A, BYTES).join();
            registerElsewhere(FilePath.of("cold/b"), "excluded");

            assertThat(view.poll(null)).isEqualTo(new View(node.log.manifest.appliedIndex(), List.of(own), 1));
        }
    }

    /** The first file is missing here when the second is deleted, so the published files have neither. */
    @Test
    void aViewNeverShowsADeleteWithoutTheEarlierPut() throws Exception {
        node.startPulling();
        FileEntry old = put(A, BYTES).join();
        try (PendingView before = node.files.beginView("");
                PendingView after = node.files.beginView("")) {
            assertThat(before.poll(null)).isNotNull();
            long lastSwitch = node.files.lastSwitch();
            registerElsewhere(FilePath.of("new"), "not here yet");
            assertThat(node.files.lastSwitch()).isNotEqualTo(lastSwitch);
            delete(A).join();

            assertThat(node.published(A)).isNull();
            assertThat(before.poll(null).files()).containsExactly(old);
            assertThat(after.poll(null)).isNull();
            assertThat(after.obstacle()).contains("does not have new");
        }
    }

    @Test
    void withoutALeaderThePublishedFilesHaveAnIndexOnlyIfTheyEqualTheManifest() throws Exception {
        node.startPulling();
        FileEntry entry = put(A, BYTES).join();
        try (PendingView view = node.files.beginView("")) {
            view.choosePublished();
            assertThat(view.poll(null)).isEqualTo(new View(node.log.manifest.appliedIndex(), List.of(entry), 0));
        }
        node.puller.close();
        node = new OneNodesFiles(node.storage.kill(), new FakeLog(), ReplicationFilter.ALL);

        try (PendingView view = node.files.beginView("")) {
            assertThat(view.canProceed()).isFalse();
            view.choosePublished();
            assertThat(view.poll(null)).isEqualTo(new View(PendingView.NO_INDEX, List.of(entry), 0));
        }
    }

    @Test
    void aFileThatIsDeletedBeforeThisNodeHasPublishedItCanBeRestored() throws Exception {
        node.startPulling();
        node.publishesNothing(true);
        CompletableFuture<FileEntry> put = put(A, BYTES);
        CompletableFuture<Boolean> deleted = node.files.deleteAsync(A);
        node.time.advance(Duration.ofSeconds(1));
        node.publishesNothing(false);
        node.collect();

        assertThat(put).isCompleted();
        assertThat(deleted.join()).isTrue();
        assertThat(node.files.deleted(""))
                .extracting(file -> file.entry().path())
                .containsExactly(A);
    }

    /** A restored copy of the Raft directory does not know the last files. They are registered again without a copy. */
    @Test
    void filesOfAnotherHistoryCanBeRegisteredWhereTheyAre() throws Exception {
        node.startPulling();
        put(A, BYTES).join();
        node.puller.close();
        node = new OneNodesFiles(node.storage.kill(), new FakeLog(), ReplicationFilter.ALL);
        node.startPulling();
        node.collect();
        List<FilePath> unregistered = new ArrayList<>();
        node.files.unregistered("", unregistered::add);
        assertThat(unregistered).containsExactly(A);
        assertThat(node.files.surplus().first()).containsExactly(A);

        CompletableFuture<TreeResult> registered = node.files.registerTreeAsync("", Attributes.NONE);
        node.time.runReady();
        assertThat(registered.join().registered()).isEqualTo(1);
        assertThat(node.files.surplus().files()).isZero();
        CompletableFuture<Void> accepted = node.files.acceptManifestAsync();
        node.collect();

        assertThat(accepted).isCompleted();
        assertThat(node.published(A)).isEqualTo(BYTES);
        assertThat(node.files.get(A)).isNotNull();
    }

    @Test
    void aDeleteReturnsTrueOnlyIfTheFileExisted() throws Exception {
        node.startPulling();
        put(A, BYTES).join();

        CompletableFuture<Boolean> first = node.files.deleteAsync(A);
        CompletableFuture<Boolean> second = node.files.deleteAsync(A);
        node.time.runReady();

        assertThat(first.join()).isTrue();
        assertThat(second.join()).isFalse();
    }

    @Test
    void openFailsUnlessTheFileIsRegisteredAndLocal() {
        assertThatThrownBy(() -> node.files.open(A)).isInstanceOf(FileNotRegisteredException.class);
        registerElsewhere(A, "there");
        assertThatThrownBy(() -> node.files.open(A)).isInstanceOf(FileNotLocalException.class);
    }

    /** This node's manifest still has the older version when the delete is sent. */
    @Test
    void aDeleteRemovesAVersionThatThisNodeHadNotSeen() throws Exception {
        registerElsewhere(A, "old");
        CompletableFuture<Boolean> deleted = node.files.deleteAsync(A);
        node.log.meanwhile = () -> registerElsewhere(A, "new");
        node.time.runReady();

        assertThat(deleted.join()).isTrue();
        assertThat(node.files.get(A)).isNull();
    }

    @Test
    void closingFailsPendingCallsAndKeepsTheirBytesForTheNextStart() throws Exception {
        CompletableFuture<FileEntry> accepted = put(A, BYTES);
        node.log.otherwise = Fate.LOST;
        CompletableFuture<FileEntry> asked = put(FilePath.of("b"), BYTES);
        CompletableFuture<Void> current = node.files.awaitCurrent();
        CompletableFuture<Boolean> deleted = node.files.deleteAsync(A);

        node.files.close();
        node.files.close();

        assertThat(failure(accepted)).hasMessageContaining("closed");
        assertThat(List.of(asked, current, deleted)).allMatch(CompletableFuture::isCompletedExceptionally);
        assertThat(node.kept()).hasSize(2);
        CompletableFuture<FileEntry> late = node.files.putAsync(A, outside.resolve("source"), Attributes.NONE);
        assertThat(failure(late)).hasMessageContaining("closed");
    }
}
