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
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.Lsn;
import io.filereplication.ManifestListener;
import io.filereplication.NodeId;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.TooFewCopiesException;
import io.filereplication.client.OneNodesFiles;
import io.filereplication.manifest.Change;
import io.filereplication.write.FakeLog.Fate;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** A change of several files takes effect as a whole or not at all, and leaves no unused bytes. */
final class FileChangeTest {
    private static final NodeId OTHER = NodeId.of("n2");
    private static final FilePath A = FilePath.of("d/a");
    private static final FilePath B = FilePath.of("d/b");
    private static final FilePath C = FilePath.of("d/c");
    private static final Duration CALL = Duration.ofSeconds(30);
    /** More than a put copies at a time. */
    private static final int SOURCE_BYTES = 3 << 20;

    private static final FileTime LONG_AGO = FileTime.fromMillis(0);

    private OneNodesFiles node;

    @BeforeEach
    void open() throws Exception {
        node = new OneNodesFiles();
        node.startPulling();
    }

    @AfterEach
    void close() {
        node.close();
    }

    private static FileChange put(FileChange change, FilePath path, String text) throws Exception {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        return change.put(path, Channels.newChannel(new ByteArrayInputStream(bytes)), Attributes.NONE);
    }

    private CompletableFuture<List<FileEntry>> commit(FileChange change) throws Exception {
        CompletableFuture<List<FileEntry>> done = change.commitAsync();
        node.time.runReady();
        return done;
    }

    private FileEntry put(FilePath path, String text) throws Exception {
        return commit(put(node.files.change(), path, text)).join().get(0);
    }

    private void assertPublished(Map<FilePath, String> expected) {
        Map<FilePath, String> published = new java.util.TreeMap<>();
        node.storage
                .published()
                .forEach((path, bytes) -> published.put(path, new String(bytes, StandardCharsets.UTF_8)));
        assertThat(published).containsExactlyInAnyOrderEntriesOf(expected);
    }

    private static ChangeRefusedException rejection(CompletableFuture<?> call) {
        assertThat(call).isCompletedExceptionally();
        Throwable failure = catchThrowable(call::join).getCause();
        assertThat(failure).isInstanceOf(ChangeRefusedException.class);
        return (ChangeRefusedException) failure;
    }

    @Test
    void largeStreamsAreOfferedToTheVotersUntilTheirChangeEndsAndFilesAreNot(@TempDir Path directory) throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        node.others.put(OTHER, HoldAnswer.fetching(0));
        byte[] bytes = new byte[SOURCE_BYTES];
        // A stream that ends at once is not offered.
        ByteArrayInputStream slow = new ByteArrayInputStream(bytes) {
            @Override
            public synchronized int read(byte[] target, int offset, int length) {
                if (pos == 0) {
                    node.time.advance(Duration.ofSeconds(1));
                }
                return super.read(target, offset, length);
            }
        };
        try (FileChange change = node.files.change();
                FileChange.NewFile growing = change.create(B, bytes.length)) {
            change.put(A, Channels.newChannel(slow), Attributes.NONE);
            growing.write(ByteBuffer.wrap(bytes, 0, bytes.length - 1));
            change.put(C, Files.write(directory.resolve("source"), bytes), Attributes.NONE);
            node.time.runReady();

            assertThat(node.toHold).allMatch(FileToHold::isUpload);
            assertThat(node.toHold).extracting(FileToHold::path).containsExactly(A, B);
            assertThat(node.toHold).extracting(FileToHold::sizeBytes).containsExactly(0L, 2L << 20);
        }
        node.toHold.clear();
        node.time.advance(CALL);
        assertThat(node.toHold).isEmpty();
    }

    @Test
    void aVoterThatRejectsAnOfferGetsNoFurtherOne() throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        try (FileChange change = node.files.change();
                FileChange.NewFile growing = change.create(A, 0)) {
            for (int chunk = 0; chunk < 3; chunk++) {
                growing.write(ByteBuffer.allocate(1 << 20));
                node.time.advance(CALL);
            }
        }
        assertThat(node.toHold).hasSize(1);
    }

    private void failWrites(boolean fail) {
        node.storage.failWhen(
                StorageException.Kind.NO_ROOM, step -> fail && step.startsWith("write .filereplication/partial"));
    }

    @Test
    void aFileWhoseWriteHasFailedIsAbandoned() throws Exception {
        FileChange change = put(node.files.change(), A, "1");
        FileChange.NewFile file = change.create(B, 0);
        failWrites(true);
        assertThatThrownBy(() -> file.write(ByteBuffer.allocate(3))).isInstanceOf(StorageException.class);
        failWrites(false);

        assertThatThrownBy(() -> file.finish(Attributes.NONE)).isInstanceOf(IllegalStateException.class);
        assertThat(commit(change)).isCompleted();
        assertPublished(Map.of(A, "1"));
    }

    @Test
    void aFullDiskIsReportedEvenIfTheWriterIgnoresIt() throws Exception {
        FileChange.StreamWriter reporting = out -> out.write(new byte[SOURCE_BYTES]);
        FileChange.StreamWriter ignoring = out -> {
            new PrintStream(out, false, StandardCharsets.UTF_8).writeBytes(new byte[SOURCE_BYTES]);
            failWrites(false);
        };
        FileChange change = node.files.change();
        failWrites(true);
        for (FileChange.StreamWriter writer : List.of(reporting, ignoring)) {
            assertThatThrownBy(() -> change.write(A, Attributes.NONE, writer))
                    .isInstanceOfSatisfying(
                            StorageException.class, e -> assertThat(e.kind()).isEqualTo(StorageException.Kind.NO_ROOM));
        }
        assertThat(commit(change)).isCompletedWithValue(List.of());
    }

    @Test
    void closingAChangeDeletesItsUnfinishedFiles() throws Exception {
        try (FileChange change = node.files.change()) {
            change.create(A, 0).write(ByteBuffer.allocate(3));
            change.create(B, 3);
        }

        assertThat(node.storage.list(".filereplication/partial")).isEmpty();
        assertThat(node.local.isPutting()).isFalse();
    }

    @Test
    void putsAndDeletesTakeEffectInOneStep() throws Exception {
        FileEntry one = put(A, "1");
        FileEntry two = put(B, "2");
        List<String> heard = new ArrayList<>();
        node.log.manifest.addListener(new ManifestListener() {
            @Override
            public void changed(Lsn at, List<FileEntry> puts, List<FileEntry> deletes) {
                heard.add(puts + " instead of " + deletes);
            }

            @Override
            public void replaced() {
                heard.add("replaced");
            }
        });

        FileChange change = put(put(node.files.change(), FilePath.of("d/z"), "3"), C, "1+2");
        List<FileEntry> entries = commit(change.delete(A).delete(B)).join();
        node.time.advance(Duration.ofMinutes(1));

        assertThat(entries).extracting(FileEntry::path).containsExactly(FilePath.of("d/z"), C);
        assertThat(heard).containsExactly(entries + " instead of " + List.of(one, two));
        assertThat(node.files.list("", null, 10)).containsExactly(entries.get(1), entries.get(0));
        assertPublished(Map.of(FilePath.of("d/z"), "3", C, "1+2"));
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void nothingIsRegisteredOrPublishedBeforeTheCommit() throws Exception {
        try (FileChange change = node.files.change()) {
            put(put(change, A, "1"), B, "2");
            node.time.advance(Duration.ofMinutes(1));
            assertThat(node.kept()).hasSize(2);
            assertPublished(Map.of());
            assertThat(node.log.manifest.count()).isZero();
        }
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aChangeSucceedsIfAllExpectationsHold() throws Exception {
        FileEntry one = put(A, "1");

        FileChange change = put(put(node.files.change(), A, "2"), B, "b");
        List<FileEntry> entries = commit(change.expect(A, one).expect(B, null)).join();

        assertThat(entries).hasSize(2);
        assertPublished(Map.of(A, "2", B, "b"));
    }

    @Test
    void aConflictReportsTheCurrentEntriesAndLeavesNoBytes() throws Exception {
        FileEntry old = put(A, "1");
        FileEntry present = put(A, "2");
        FileEntry unexpected = put(B, "b");

        FileChange change = put(put(node.files.change(), B, "new"), C, "c");
        ChangeRefusedException refused =
                rejection(commit(change.delete(A).expect(A, old).expect(B, null)));

        assertThat(refused.reason()).isEqualTo(Reason.CONFLICT);
        assertThat(refused.present()).isEqualTo(Map.of(A, present, B, unexpected));
        assertThat(refused)
                .hasMessageContaining("d/a is registered as " + present)
                .hasMessageContaining("d/b is registered as " + unexpected);
        assertPublished(Map.of(A, "2", B, "b"));
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aChangeThatExpectsAnEarlierVersionIsRefusedWithoutAHoldRequest() throws Exception {
        FileEntry stale = put(A, "1");
        FileEntry token = put(A, "2");
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        long index = node.log.manifest.appliedIndex();

        ChangeRefusedException refused =
                rejection(commit(put(node.files.change(), B, "b").expect(A, stale)));

        assertThat(refused.present()).isEqualTo(Map.of(A, token));
        assertThat(node.toHold).isEmpty();
        assertThat(node.log.manifest.appliedIndex()).isEqualTo(index);
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void theLogDecidesEachMismatchThatALaggingNodeCouldShow() throws Exception {
        FileEntry token = put(A, "1");
        Lsn later = new Lsn(token.lsn().index() + 100, 0);
        FileEntry unseen =
                new FileEntry(A, Sha256.OF_EMPTY, 0, OTHER, token.createdAt(), Attributes.NONE, later, later);
        long index = node.log.manifest.appliedIndex();

        for (FileChange change : List.of(
                node.files.change().expect(A, unseen),
                node.files.change().expect(A, null),
                node.files.change().expect(B, unseen))) {
            assertThat(rejection(commit(change)).reason()).isEqualTo(Reason.CONFLICT);
            assertThat(node.log.manifest.appliedIndex()).isEqualTo(++index);
        }
        assertThat(node.log.manifest.list("", "", "", 10)).containsExactly(token);
    }

    @Test
    void aFenceNeedsNoHolder() throws Exception {
        FileEntry token = put(A, "token");
        put(B, "b");
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);

        assertThat(commit(node.files.change().delete(B).expect(A, token))).isCompletedWithValue(List.of());

        assertThat(node.toHold).isEmpty();
        assertThat(node.log.manifest.list("", "", "", 10)).containsExactly(token);
        node.time.advance(CALL); // the puller removes a file only after a pause
        assertPublished(Map.of(A, "token"));
    }

    @Test
    void expectingADeletedFileConflicts() throws Exception {
        FileEntry old = put(A, "1");
        assertThat(commit(node.files.change().delete(A))).isCompleted();

        ChangeRefusedException refused =
                rejection(commit(put(node.files.change(), A, "2").expect(A, old)));

        assertThat(refused).hasMessageContaining("d/a is not registered any more");
        assertThat(refused.present()).isEmpty();
    }

    @Test
    void aConflictMessageListsAtMostTenFiles() throws Exception {
        FileChange change = node.files.change();
        for (int i = 0; i < 100; i++) {
            FilePath path = FilePath.of("many/" + i);
            put(path, "old");
            change.delete(path).expect(path, null);
        }

        ChangeRefusedException refused = rejection(commit(change));

        assertThat(refused).hasMessageContaining("and 90 others");
        assertThat(refused.present()).hasSize(100);
    }

    @Test
    void aConflictBetweenAFileAndADirectoryNamesBothPaths() throws Exception {
        put(A, "1");
        put(FilePath.of("x/y/z"), "1");

        ChangeRefusedException refused =
                rejection(commit(put(put(node.files.change(), FilePath.of("d/a/b"), "2"), FilePath.of("x/y"), "2")));

        assertThat(refused)
                .hasMessageContaining("d/a is a file, so d/a/b cannot be below it")
                .hasMessageContaining("x/y is a directory that contains x/y/z");
    }

    /** The old file {@code d/a} must not block the directory {@code d/a}. */
    @Test
    void oneChangeCanReplaceAFileWithADirectory() throws Exception {
        put(A, "1");
        FilePath below = FilePath.of("d/a/b");

        CompletableFuture<List<FileEntry>> done =
                commit(put(node.files.change(), below, "2").delete(A));
        node.time.advance(Duration.ofMinutes(1));

        assertThat(done.join()).extracting(FileEntry::path).containsExactly(below);
        assertPublished(Map.of(below, "2"));
    }

    @Test
    void nothingIsRegisteredBeforeAMajorityHoldsTheBytes() throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER, NodeId.of("n3"));
        CompletableFuture<List<FileEntry>> done = commit(put(node.files.change(), A, "rows"));
        node.time.advance(Duration.ofSeconds(3));
        assertThat(done).isNotDone();
        assertThat(node.log.leader.get(A)).isNull();

        node.others.put(OTHER, HoldAnswer.held(node.log.manifest.round(), 4));
        node.time.advance(Duration.ofSeconds(3));
        assertThat(done).isCompleted();
    }

    @Test
    void aChangeWithTooFewCopiesIsRejectedAndLeavesNothing() throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);
        node.others.put(OTHER, HoldAnswer.NOT_WANTED);
        CompletableFuture<List<FileEntry>> done = commit(put(node.files.change(), A, "rows"));

        assertThat(catchThrowable(done::join))
                .hasCauseInstanceOf(TooFewCopiesException.class)
                .hasMessageContaining("its filter excludes the file");
        assertThat(node.log.leader.get(A)).isNull();
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aChangeThatRequestsOneCopyNeedsNoOtherHolder() throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER, NodeId.of("n3"));
        assertThat(commit(put(node.files.change(), A, "rows").copies(1))).isCompleted();
    }

    /** A registered file may have had one copy from the start, or may be put again because its copies were lost. */
    @Test
    void aPutOfUnchangedContentStillWaitsForAQuorum() throws Exception {
        node.voters = Set.of(OneNodesFiles.SELF, OTHER, NodeId.of("n3"));
        FileEntry first =
                commit(put(node.files.change(), A, "rows").copies(1)).join().get(0);

        CompletableFuture<List<FileEntry>> done = commit(put(node.files.change(), A, "rows"));
        node.time.advance(Duration.ofSeconds(3));
        assertThat(done).isNotDone();

        node.others.put(OTHER, HoldAnswer.held(node.log.manifest.round(), 4));
        node.time.advance(Duration.ofSeconds(3));
        assertThat(done).isCompletedWithValue(List.of(first));
    }

    /** Another node deletes the file before the log entry is applied, so the content is new after all. */
    @Test
    void theSameContentNeedsHoldersIfItWasReplacedMeanwhile() throws Exception {
        put(A, "rows");
        node.voters = Set.of(OneNodesFiles.SELF, OTHER, NodeId.of("n3"));
        CompletableFuture<List<FileEntry>> done = commit(put(node.files.change(), A, "rows"));
        node.log.write(OTHER, new Change(1, List.of(new Change.Delete(A, null)), List.of(), ByteString.EMPTY));
        node.time.advance(Duration.ofSeconds(3));
        assertThat(done).isNotDone();
        assertThat(node.log.leader.get(A)).isNull();

        node.others.put(OTHER, HoldAnswer.held(node.log.manifest.round(), 4));
        node.time.advance(Duration.ofSeconds(3));
        assertThat(done).isCompleted();
    }

    /** The round ends before the change is applied. */
    @Test
    void anExpiredChangeIsRetriedInTheCurrentRound() throws Exception {
        FileChange change = put(put(node.files.change(), A, "1"), B, "2");
        node.log.meanwhile = () -> {
            node.log.endRound(OTHER);
            node.log.meanwhile = () -> node.log.endRound(OTHER);
        };

        List<FileEntry> entries = commit(change).join();

        assertThat(entries).hasSize(2);
        assertThat(node.log.manifest.round()).isEqualTo(3);
        assertThat(node.log.manifest.statistics().changesExpired()).isEqualTo(2);
        assertPublished(Map.of(A, "1", B, "2"));
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aTimedOutChangeIsPublishedCompletelyIfItCommitsLater() throws Exception {
        node.log.otherwise = Fate.LOST;
        CompletableFuture<List<FileEntry>> done = commit(put(put(node.files.change(), A, "1"), B, "2"));
        node.time.advance(CALL);
        assertThat(catchThrowable(done::join)).hasCauseInstanceOf(OutcomeUnknownException.class);
        assertThat(node.kept()).hasSize(2);

        node.log.otherwise = Fate.ANSWERED;
        node.time.advance(Duration.ofSeconds(5));

        assertPublished(Map.of(A, "1", B, "2"));
        assertThat(node.kept()).isEmpty();
    }

    /**
     * This node installs a snapshot that contains its change, but another node has already deleted one of the files.
     */
    @Test
    void aChangeThatIsSupersededWithinAnInstalledSnapshotHasAnUnknownOutcome() throws Exception {
        node.log.isBehind = true;
        CompletableFuture<List<FileEntry>> done = commit(put(put(node.files.change(), A, "1"), B, "2"));
        Change.Delete delete = new Change.Delete(A, null);
        node.log.write(OTHER, new Change(1, List.of(delete), List.of(), ByteString.EMPTY));

        node.log.installSnapshot();
        node.time.advance(Duration.ofMinutes(1));

        assertThat(catchThrowable(done::join))
                .hasCauseInstanceOf(OutcomeUnknownException.class)
                .hasMessageContainingAll("it is in the log", A.value());
        assertPublished(Map.of(B, "2"));
        node.collect();
        assertThat(node.kept()).isEmpty();
        node.log.isBehind = false;
    }

    @Test
    void aFileInPlaceAndACopiedOneAreRegisteredTogether() throws Exception {
        node.storage.place(A, "here".getBytes(StandardCharsets.UTF_8));

        List<FileEntry> entries = commit(put(node.files.change().register(A, Attributes.NONE), B, "copied"))
                .join();

        assertThat(entries).extracting(FileEntry::path).containsExactly(A, B);
        assertPublished(Map.of(A, "here", B, "copied"));
    }

    @Test
    void theApplicationGetsItsBytesIfAndOnlyIfTheChangeTakesEffect() throws Exception {
        assertThat(commit(node.files.change().delete(A).attach("done".getBytes(StandardCharsets.UTF_8))))
                .isCompleted();
        FileEntry present = put(A, "1");
        FileChange conflict = node.files.change().delete(A).attach("conflict".getBytes(StandardCharsets.UTF_8));

        rejection(commit(conflict.expect(A, null)));

        assertThat(node.files.get(A)).isEqualTo(present);
        assertThat(node.log.application).containsExactly("done");
    }

    @Test
    void aDeletedFileIsRestoredAsItWas() throws Exception {
        byte[] bytes = "1".getBytes(StandardCharsets.UTF_8);
        Attributes attributes = Attributes.of(Map.of("tier", "hot"));
        FileEntry old = commit(
                        node.files.change().put(A, Channels.newChannel(new ByteArrayInputStream(bytes)), attributes))
                .join()
                .get(0);
        put(B, "2");
        assertThat(commit(node.files.change().delete(A).delete(B))).isCompleted();
        assertPublished(Map.of());
        assertThat(node.files.deleted("d/"))
                .extracting(file -> file.entry().path())
                .containsExactly(A, B);

        DeletedFile deleted = node.files.deleted("d/a").get(0);
        FileEntry restored = commit(node.files.change().restore(deleted)).join().get(0);

        assertThat(deleted.entry()).isEqualTo(old);
        assertThat(restored)
                .returns(old.sha256(), FileEntry::sha256)
                .returns(old.createdAt(), FileEntry::createdAt)
                .returns(attributes, FileEntry::attributes);
        assertPublished(Map.of(A, "1"));
        assertThat(node.files.deleted(""))
                .extracting(file -> file.entry().path())
                .containsExactly(B);
    }

    @Test
    void restoringAPathThatIsRegisteredAgainConflicts() throws Exception {
        put(A, "1");
        assertThat(commit(node.files.change().delete(A))).isCompleted();
        DeletedFile deleted = node.files.deleted("").get(0);
        FileEntry present = put(A, "2");

        ChangeRefusedException refused = rejection(commit(node.files.change().restore(deleted)));

        assertThat(refused.present()).isEqualTo(Map.of(A, present));
        assertThat(node.files.deleted("")).isEmpty();
        assertPublished(Map.of(A, "2"));
    }

    @Test
    void twoRestoresOfAFileFromTheFutureAreTwoPutsForTheHolders() throws Exception {
        FileEntry old = put(A, "1");
        FileEntry backedUp = new FileEntry(
                B,
                old.sha256(),
                old.sizeBytes(),
                OTHER,
                old.createdAt().plusSeconds(1_000_000),
                Attributes.NONE,
                old.contentLsn(),
                old.lsn());
        node.voters = Set.of(OneNodesFiles.SELF, OTHER);

        for (int i = 0; i < 2; i++) {
            var bytes = Channels.newChannel(new ByteArrayInputStream(new byte[] {'1'}));
            var restored = commit(node.files.change().restore(backedUp, bytes));
            node.time.advance(CALL.multipliedBy(2));
            assertThat(restored).isCompletedExceptionally();
        }

        assertThat(node.toHold.stream().map(FileToHold::putAt).distinct())
                .hasSize(2)
                .doesNotContain(backedUp.createdAt());
    }

    /** An operator deleted the kept bytes. */
    @Test
    void aFileWhoseBytesAreGoneIsNotRestored() throws Exception {
        put(A, "1");
        assertThat(commit(node.files.change().delete(A))).isCompleted();
        DeletedFile deleted = node.files.deleted("").get(0);
        node.storage.delete(".filereplication/kept/"
                + node.storage.list(".filereplication/kept").get(0));

        try (FileChange change = node.files.change()) {
            assertThatThrownBy(() -> change.restore(deleted))
                    .isInstanceOf(StorageException.class)
                    .hasMessageContaining("d/a");
        }
        assertThat(node.files.get(A)).isNull();
    }

    // Errors of the caller.

    private FileChange putMany(int files) throws Exception {
        FileChange change = node.files.change();
        for (int i = 0; i < files; i++) {
            put(change, FilePath.of("many/" + i), "content " + i);
        }
        return change;
    }

    @Test
    void theFilesOfAChangeShareOneFsyncOfTheirDirectoryAndAreDurableBeforeTheirRegistration() throws Exception {
        int before = node.storage.steps().size();
        CompletableFuture<List<FileEntry>> done = putMany(40).commitAsync();
        assertThat(node.storage.steps().stream().skip(before)).containsOnlyOnce("sync .filereplication/kept");
        assertThat(node.storage.steps().stream().skip(before))
                .filteredOn(step -> step.startsWith("sync .filereplication/partial/put-"))
                .hasSize(40);
        assertThat(node.storage.steps()).last().isEqualTo("sync .filereplication/kept");
        assertThat(node.files.list("many/", null, 100)).isEmpty();
        node.time.runReady();
        assertThat(done.join()).hasSize(40);
    }

    @Test
    void aFailedFsyncOfAnEarlierFileFailsTheWholeChange() throws Exception {
        try (FileChange change = putMany(32)) {
            node.storage.failWhen(StorageException.Kind.FAILED, "sync .filereplication/partial/put-7"::equals);
            assertThatThrownBy(() -> put(change, A, "1")).isInstanceOf(StorageException.class);
            node.storage.failWhen(StorageException.Kind.FAILED, step -> false);
            assertThat(commit(change)).isCompletedExceptionally();
        }
        assertThat(node.files.list("", null, 100)).isEmpty();
        assertThat(node.kept()).isEmpty();
    }

    /** Puts a large file at {@link #A}, and then a small one at {@link #B}. */
    private FileChange putLargeAndSmall() throws Exception {
        InputStream large = new ByteArrayInputStream(new byte[SOURCE_BYTES]);
        return put(node.files.change().put(A, Channels.newChannel(large), Attributes.NONE), B, "1");
    }

    @Test
    void aLargeFileIsSyncedWhileTheNextOnesAreCopied() throws Exception {
        try (FileChange change = putLargeAndSmall()) {
            assertThat(node.storage.ownNames("kept")).isEmpty();
            node.time.runReady();

            assertThat(node.storage.ownNames("kept")).hasSize(1);
            assertThat(commit(change).join()).hasSize(2);
        }
    }

    @Test
    void aFailedEarlyFsyncFailsTheWholeChange() throws Exception {
        try (FileChange change = putLargeAndSmall()) {
            node.storage.failWhen(StorageException.Kind.FAILED, "sync .filereplication/partial/put-1"::equals);
            node.time.runReady();
            node.storage.failWhen(StorageException.Kind.FAILED, step -> false);

            assertThat(commit(change)).isCompletedExceptionally();
        }
        assertThat(node.files.list("", null, 100)).isEmpty();
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void anEarlyFsyncKeepsNothingOfAClosedChange() throws Exception {
        putLargeAndSmall().close();
        node.time.runReady();

        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aChangeRejectsDuplicatePathsAndUseAfterItsCommit() throws Exception {
        try (FileChange change = put(node.files.change(), A, "1")) {
            assertThatThrownBy(() -> put(change, A, "2"))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("d/a");
            assertThatThrownBy(() -> change.delete(A)).isInstanceOf(IllegalArgumentException.class);
            assertThat(node.kept()).hasSize(1);
            assertThat(commit(change)).isCompleted();
            assertThatThrownBy(change::commitAsync).isInstanceOf(IllegalStateException.class);
            assertThatThrownBy(() -> put(change, B, "2")).isInstanceOf(IllegalStateException.class);
        }
        assertPublished(Map.of(A, "1"));
    }

    @Test
    void aContentThatIsInSeveralDirectoriesOfTheTrashIsListedOnceWithItsLastTime() throws Exception {
        List<FileEntry> entries = new ArrayList<>();
        for (String text : List.of("one", "two", "one", "three")) {
            node.time.advance(Duration.ofSeconds(1));
            entries.add(put(A, text));
            node.collect();
        }

        assertThat(node.files.streamVersions("")).hasSize(3);
        assertThat(node.files.versions("")).extracting(DeletedFile::entry).isEqualTo(entries.subList(1, 3));
    }

    @Test
    void aChangeOfTooManyOperationsIsRejectedAndLeavesNoBytes() throws Exception {
        try (FileChange change = put(node.files.change(), A, "1")) {
            for (int i = 1; i < Change.MAX_OPERATIONS; i++) {
                change.delete(FilePath.of("x/" + i));
            }
            assertThatThrownBy(() -> put(change, B, "2"))
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("10001")
                    .hasMessageContaining("at most 10000");
        }
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aFailedSourceIsDiscardedWithoutAffectingTheOtherFiles() throws Exception {
        InputStream broken = new InputStream() {
            @Override
            public int read() throws IOException {
                throw new IOException("broken on purpose");
            }

            @Override
            public int read(byte[] bytes, int from, int length) throws IOException {
                return read();
            }
        };
        try (FileChange change = put(node.files.change(), A, "1")) {
            assertThatThrownBy(() -> change.put(B, Channels.newChannel(broken), Attributes.NONE))
                    .hasMessage("broken on purpose");
            assertThat(node.kept()).hasSize(1);
            assertThat(commit(change).join()).hasSize(1);
        }
        assertPublished(Map.of(A, "1"));
    }

    // Closing.

    @Test
    void aCommitAfterTheNodeWasClosedIsRejectedAndLeavesNoBytes() throws Exception {
        FileChange change = put(node.files.change(), A, "1");
        node.files.close();

        assertThat(rejection(commit(change)).reason()).isEqualTo(Reason.CLOSED);
        assertThat(node.kept()).isEmpty();
    }

    /** The node closes after the change is registered and before its files are published. */
    @Test
    void closingFailsAnUnpublishedCommitAndKeepsItsFiles() throws Exception {
        node.publishesNothing(true);
        CompletableFuture<List<FileEntry>> done = commit(put(node.files.change(), A, "1"));
        assertThat(done).isNotDone();

        node.files.close();

        assertThat(done).isCompletedExceptionally();
        assertThat(catchThrowable(done::join)).hasMessageContaining("d/a");
        assertThat(node.kept()).hasSize(1);
    }

    /** Another program's change of a source. */
    @FunctionalInterface
    interface Meddling {
        void meddle(Path source) throws IOException;
    }

    private static Stream<Arguments> changesOfSources() {
        return Stream.of(
                Arguments.of("cut", (Meddling) source -> Files.write(source, new byte[10])),
                Arguments.of(
                        "extended", (Meddling) source -> Files.writeString(source, "more", StandardOpenOption.APPEND)),
                Arguments.of("overwritten", (Meddling) source -> Files.write(source, new byte[SOURCE_BYTES])),
                Arguments.of("replaced", (Meddling) source -> {
                    Path other = Files.write(source.resolveSibling("other"), new byte[SOURCE_BYTES]);
                    Files.setLastModifiedTime(other, LONG_AGO);
                    Files.move(other, source, StandardCopyOption.REPLACE_EXISTING);
                }));
    }

    /** Runs {@code meddling} when the first bytes of a put of {@code source} are written. */
    private Path meddledSource(Path directory, Meddling meddling) throws IOException {
        Path source = Files.write(directory.resolve("source"), new byte[SOURCE_BYTES]);
        Files.setLastModifiedTime(source, LONG_AGO);
        AtomicBoolean isDone = new AtomicBoolean();
        node.storage.failWhen(StorageException.Kind.FAILED, step -> {
            if (step.startsWith("write .filereplication/partial/put-") && isDone.compareAndSet(false, true)) {
                try {
                    meddling.meddle(source);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            }
            return false;
        });
        return source;
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("changesOfSources")
    void aSourceThatChangesWhileItIsReadIsNotRegistered(String how, Meddling meddling, @TempDir Path directory)
            throws Exception {
        Path source = meddledSource(directory, meddling);

        try (FileChange change = node.files.change()) {
            assertThatThrownBy(() -> change.put(A, source, Attributes.NONE))
                    .isInstanceOfSatisfying(
                            StorageException.class,
                            failure -> assertThat(failure.kind()).isEqualTo(StorageException.Kind.CHANGED))
                    .hasMessageContaining(source + " changed while it was read");
            assertThat(node.kept()).isEmpty();

            change.put(A, source, Attributes.NONE);
            assertThat(commit(change).join().get(0).sizeBytes()).isEqualTo(Files.size(source));
        }
    }

    @Test
    void aChannelWhoseLengthChangesWhileItIsReadIsNotRegistered(@TempDir Path directory) throws Exception {
        Path source = meddledSource(directory, file -> Files.write(file, new byte[10]));

        try (FileChange change = node.files.change();
                FileChannel channel = FileChannel.open(source)) {
            assertThatThrownBy(() -> change.put(A, channel, Attributes.NONE))
                    .hasMessageContaining("The source of d/a changed while it was read (it had " + SOURCE_BYTES);
        }
        assertThat(node.kept()).isEmpty();
    }

    @Test
    void aChannelIsReadFromItsPositionToItsEnd(@TempDir Path directory) throws Exception {
        Path source = Files.writeString(directory.resolve("source"), "header,rows");
        try (FileChannel channel = FileChannel.open(source).position(7)) {
            commit(node.files.change().put(A, channel, Attributes.NONE)).join();
        }
        assertPublished(Map.of(A, "rows"));
    }

    /** The program that made the source may clean up early. The open file still has all bytes. */
    @Test
    void aSourceThatIsDeletedWhileItIsReadIsRegisteredCompletely(@TempDir Path directory) throws Exception {
        Path source = meddledSource(directory, Files::delete);

        FileEntry entry = commit(node.files.change().put(A, source, Attributes.NONE))
                .join()
                .get(0);

        assertThat(entry.sizeBytes()).isEqualTo(SOURCE_BYTES);
    }

    /** The kernel makes the content when it is read, and reports no size. */
    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "needs /proc")
    void aSourceWithoutASizeIsRegistered() throws Exception {
        Path source = Path.of("/proc/self/cmdline");

        assertThat(commit(node.files.change().put(A, source, Attributes.NONE))).isCompleted();
        assertThat(node.published(A)).isEqualTo(Files.readAllBytes(source));
    }
}
