package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.B;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.SELF;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.fetch.FetchException;
import io.filereplication.store.PendingFile;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests how the puller handles each outcome of a fetch, and how it removes files, verifies them and closes. */
class PullerOutcomesTest {
    private static final byte[] CONTENT = content("some content");
    private static final int SMALL_DISK = 8 << 20;

    private OneNode node = new OneNode();

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    @Test
    void anAttemptContinuesWithTheNextPeerIfAPeerCannotServeTheFile() {
        List<ScriptedFetcher.Reply> replies = List.of(
                ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "x")),
                ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.AUTHENTICATION, "x")),
                ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNSUPPORTED_VERSION, "x")),
                ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.BUSY, "x")));
        node.fetcher.has(B, CONTENT);
        node.started();
        for (int i = 0; i < replies.size(); i++) {
            node.fetcher.once(A, replies.get(i));
            FileEntry entry = node.manifest.register(FilePath.of("f" + i), CONTENT, A);
            node.run();
            node.assertHere(entry);
        }
        assertThat(node.fetcher.askedPeers()).hasSize(2 * replies.size());
        assertThat(node.count("auth_failure")).isEqualTo(1);
    }

    @Test
    void aFileThatIsAlreadyAtItsPathCausesExactlyOnePublishedEvent() {
        node.started().files.disk.place(PATH, CONTENT);
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();
        node.files.disk.moveToAnotherDisk();
        node.puller.runCatchUp();
        node.run();

        node.assertHere(entry);
        assertThat(node.events)
                .containsOnlyOnce("published " + entry.version())
                .noneMatch(event -> event.startsWith("replaced"));
    }

    @Test
    void contentThatIsDeletedAndRegisteredAgainDuringItsPublicationEndsUpPublished() {
        byte[] other = content("other");
        node.fetcher.has(A, CONTENT);
        node.fetcher.has(A, other);
        List<FileEntry> later = new ArrayList<>();
        node.started().before("write .filereplication/journal", () -> {
            node.manifest.change(List.of("other"), other, A, List.of(PATH));
            later.add(node.manifest
                    .change(List.of(PATH.value(), "last"), CONTENT, A, List.of())
                    .get(0));
        });
        node.manifest.register(PATH, CONTENT, A);
        node.run();

        node.assertHere(later.get(0));
    }

    /**
     * Replaces the node by one whose filter excludes all files, and registers a file of its own at
     * {@link OneNode#PATH}.
     */
    private FileEntry putOnFilteredNode() {
        node.close();
        node = new OneNode(settings -> settings.filter((path, attributes) -> false));
        node.started().files.disk.place(PATH, CONTENT);
        FileEntry own = node.manifest.register(PATH, CONTENT, SELF);
        node.run();
        node.assertHere(own);
        return own;
    }

    @Test
    void aScanRemovesADamagedFileThatTheFilterExcludes() throws Exception {
        putOnFilteredNode();
        FileEntry excluded = node.manifest.register(PATH, CONTENT, A);
        node.run();
        node.files.disk.rot(PATH.value(), 0);
        node.files.files().verify(excluded, 0);
        node.puller.runCatchUp();
        node.run();

        node.assertNotHere(PATH);
    }

    @Test
    void anExcludedFileThatCannotBeRemovedIsReported() {
        putOnFilteredNode();
        node.files.disk.block(PATH.value()::equals);
        node.manifest.register(PATH, content("newer"), A);
        node.run();

        assertThat(node.puller.undeleted()).get().asString().contains(PATH.value());
    }

    @Test
    void aChecksumMismatchEndsTheAttemptWithoutTryingAnotherPeer() {
        node.fetcher.once(
                A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.CHECKSUM_MISMATCH, "x")));
        node.fetcher.has(B, CONTENT);
        node.started();
        node.manifest.register(PATH, CONTENT, A);
        node.run();
        assertThat(node.fetcher.askedPeers()).containsExactly(A);
        assertThat(node.fetcher.reported).containsExactly(A);
    }

    @Test
    void aBusyReplyDoesNotCountAsAFailedAttempt() {
        node.fetcher.always(A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.BUSY, "x")));
        node.fetcher.always(B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.BUSY, "x")));
        node.started();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofMinutes(10));
        assertThat(node.count("failed")).isZero();
        node.fetcher.has(B, CONTENT);
        node.fetcher.heal(B);
        node.advance(Duration.ofSeconds(31));
        node.assertHere(entry);
    }

    @Test
    void theNextPeerIsTriedIfAPeerRejectsEvenOffsetZero() {
        node.fetcher.always(A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.BAD_OFFSET, "x")));
        node.fetcher.has(B, CONTENT);
        node.started();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();
        node.assertHere(entry);
        assertThat(node.fetcher.askedPeers()).containsExactly(A, A, B);
    }

    @Test
    void aDeleteSucceedsOnACompletelyFullDisk() {
        node.close();
        node = new OneNode(settings -> settings, new MemoryDisk(SMALL_DISK));
        FileEntry old = node.manifest.register(PATH, CONTENT, A);
        node.files.has(old, CONTENT);
        node.started();
        node.files.fill();
        node.manifest.delete(PATH);
        node.run();
        node.assertNotHere(PATH);
        assertThat(node.removed).containsExactly(PATH);
    }

    @Test
    void aPullThatLacksDiskSpaceIsRetriedAutomatically() {
        node.close();
        node = new OneNode(settings -> settings, new MemoryDisk(SMALL_DISK));
        node.started();
        node.fetcher.has(A, CONTENT);
        node.files.fill();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofHours(1));
        assertThat(node.count("without_room")).isEqualTo(1);
        assertThat(node.count("failed")).isZero();
        assertThat(node.fetcher.asked).isEmpty();
        node.files.makeRoom();
        node.advance(Duration.ofSeconds(31));
        node.assertHere(entry);
        assertThat(node.count("without_room")).isZero();
    }

    /** An operator who has freed space need not wait for the end of a long pause. */
    @Test
    void aRequestedCatchUpImmediatelyRetriesAPullThatLackedDiskSpace() {
        node.close();
        node = new OneNode(settings -> settings, new MemoryDisk(SMALL_DISK));
        node.started();
        node.fetcher.has(A, CONTENT);
        node.files.fill();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofHours(1));
        node.files.makeRoom();
        node.run();
        node.assertNotHere(PATH);
        node.puller.runCatchUp();
        node.run();
        node.assertHere(entry);
    }

    @Test
    void aStorageErrorIsCountedAndThePullIsRetried() {
        for (String step :
                List.of("lookUp", "receive", "write .filereplication/partial", "write .filereplication/journal")) {
            try (OneNode one = new OneNode()) {
                one.started();
                one.fetcher.has(A, CONTENT);
                if (step.contains(" ")) {
                    boolean[] failed = {false};
                    one.files.disk.failWhen(StorageException.Kind.FAILED, seen -> {
                        boolean fails = !failed[0] && seen.startsWith(step);
                        failed[0] |= fails;
                        return fails;
                    });
                } else {
                    one.files.failures.put(step, new StorageException("expected by the test"));
                }
                FileEntry entry = one.manifest.register(PATH, CONTENT, A);
                one.run();
                one.assertNotHere(PATH);
                one.advance(Duration.ofSeconds(1));
                one.assertHere(entry);
                assertThat(one.count("storage_failure")).as(step).isEqualTo(1);
            }
        }
    }

    @Test
    void aPullIsRetriedAfterAnUnexpectedException() {
        for (String step : List.of("lookUp", "receive", "publish")) {
            OneNode one = new OneNode();
            try {
                one.started();
                one.fetcher.has(A, CONTENT);
                one.files.hook = seen -> {
                    if (seen.equals(step)) {
                        one.files.hook = other -> {};
                        throw new IllegalStateException("expected by the test");
                    }
                };
                FileEntry entry = one.manifest.register(PATH, CONTENT, A);
                one.advance(Duration.ofSeconds(1));
                one.assertHere(entry);
            } finally {
                one.close();
            }
        }
    }

    @Test
    void smallFilesFromTheSamePeerAreFetchedInBatches() {
        node.started();
        node.puller.pause();
        List<FileEntry> entries = new ArrayList<>();
        for (int i = 0; i < 800; i++) {
            byte[] content = content("content " + i);
            node.fetcher.has(i % 3 == 0 ? B : A, content);
            entries.add(node.manifest.register(FilePath.of("f" + i), content, A));
        }
        node.puller.resume();
        node.run();
        entries.forEach(node::assertHere);
        assertThat(node.fetcher.batchSizes.get(0)).isEqualTo(200);
        assertThat(node.fetcher.batchSizes).hasSizeLessThan(40).allMatch(size -> size <= 256);
    }

    @Test
    void aLargeFileIsFetchedAlone() {
        node.started();
        node.puller.pause();
        byte[] big = new byte[(1 << 20) + 1];
        node.fetcher.has(A, big);
        node.fetcher.has(A, CONTENT);
        node.manifest.register(FilePath.of("small1"), CONTENT, A);
        node.manifest.register(FilePath.of("big"), big, A);
        node.manifest.register(FilePath.of("small2"), CONTENT, A);
        node.puller.resume();
        node.run();
        assertThat(node.count("pulled")).isEqualTo(3);
        assertThat(node.fetcher.batchSizes).containsExactly(2, 1);
    }

    @Test
    void duplicateExcludedAndAlreadyLocalFilesAreSkipped() {
        OneNode filteredNode = new OneNode(
                settings -> settings.filter((path, attributes) -> !path.value().startsWith("tmp/")));
        try {
            filteredNode.started();
            filteredNode.puller.pause();
            FileEntry entry = filteredNode.manifest.register(PATH, CONTENT, A);
            filteredNode.puller.enqueue(entry);
            filteredNode.manifest.register(FilePath.of("tmp/x"), CONTENT, A);
            assertThat(filteredNode.count("skipped_duplicate")).isEqualTo(1);
            assertThat(filteredNode.count("skipped_unwanted")).isEqualTo(1);
            filteredNode.fetcher.has(A, CONTENT);
            filteredNode.puller.resume();
            filteredNode.run();
            filteredNode.assertHere(entry);
            filteredNode.assertNotHere(FilePath.of("tmp/x"));
            filteredNode.puller.enqueue(entry);
            assertThat(filteredNode.count("skipped_local")).isEqualTo(1);
        } finally {
            filteredNode.close();
        }
    }

    /** An operator has a day to undo a mistaken delete. */
    @Test
    @Tag("slow")
    void manyFilesAreRemovedWithOneJournalWriteAndEachCanBeRestored() throws Exception {
        List<FilePath> paths = new ArrayList<>();
        for (int i = 0; i < 300; i++) {
            byte[] content = content("content " + i);
            FileEntry entry = node.manifest.register(FilePath.of("f" + i), content, A);
            node.files.has(entry, content);
            paths.add(entry.path());
        }
        node.started();
        int before = node.files.disk.steps().size();
        node.manifest.change(List.of(), CONTENT, A, paths);
        node.run();
        assertThat(node.removed).containsExactlyInAnyOrderElementsOf(paths);
        assertThat(node.files.disk.steps().stream().skip(before))
                .filteredOn(step -> step.startsWith("write .filereplication/journal"))
                .hasSize(1);

        node.advance(Duration.ofHours(23));
        List<DeletedFile> deleted = node.files.files().deleted("f").toList();
        assertThat(deleted).hasSize(300);
        for (DeletedFile file : deleted) {
            FilePath path = file.entry().path();
            try (PendingFile kept = node.files.files().keepDeleted(file)) {
                assertThat(kept.sha256()).isEqualTo(file.entry().sha256());
                FileEntry again = node.manifest.register(
                        path, content("content " + path.value().substring(1)), SELF);
                node.run();
                node.assertHere(again);
            }
        }
    }

    @Test
    void theApplicationIsNotifiedOfReplacedAndRemovedFiles() {
        FilePath below = FilePath.of("a/b");
        node.started();
        node.fetcher.has(A, CONTENT);
        node.fetcher.has(A, content("other"));
        FileEntry first = node.manifest.register(FilePath.of("a"), CONTENT, A);
        node.run();
        FileEntry second = node.manifest.register(FilePath.of("a"), content("other"), A);
        node.run();
        FileEntry third = node.manifest
                .change(List.of(below.value()), CONTENT, A, List.of(first.path()))
                .get(0);
        node.run();
        node.manifest.delete(below);
        node.run();
        assertThat(node.events)
                .containsExactly(
                        "ready true",
                        "published " + first.version(),
                        "replaced " + first.version() + " by " + second.version(),
                        "removed " + second.version(),
                        "published " + third.version(),
                        "removed " + third.version());
    }

    @Test
    void noFileIsRemovedWhileTheManifestIsLoadingASnapshot() {
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.files.has(entry, CONTENT);
        node.started();
        node.manifest.delete(PATH);
        node.manifest.unsettle();
        node.advance(Duration.ofMinutes(30));
        node.assertStillThere(PATH);
        node.manifest.install(100, List.of());
        node.advance(Duration.ofSeconds(10));
        node.assertNotHere(PATH);
    }

    @Test
    void aRemovalThatFailedIsTriedAgainSoon() {
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.files.has(entry, CONTENT);
        node.started();
        node.files.failures.put("remove", new StorageException("expected by the test"));
        node.manifest.delete(PATH);
        node.advance(Duration.ofSeconds(12));
        node.assertNotHere(PATH);
    }

    @Test
    void intactFilesThatAreMissingFromTheJournalAreHashedInsteadOfFetched() {
        List<FileEntry> entries = new ArrayList<>();
        for (int i = 0; i < 50; i++) {
            entries.add(node.manifest.register(FilePath.of("f" + i), content("c" + i), SELF));
            node.files.write(FilePath.of("f" + i), content("c" + i));
        }
        node.started();
        entries.forEach(node::assertHere);
        assertThat(node.fetcher.asked).isEmpty();
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    @Test
    void aFileThatIsDeletedWhileItIsHashedIsNotPublished() {
        node.started();
        node.advance(Duration.ofSeconds(5));
        node.files.write(PATH, CONTENT);
        node.files.hook = method -> {
            if (method.equals("verify")) {
                node.manifest.delete(PATH);
                node.run();
            }
        };
        node.manifest.register(PATH, CONTENT, A);
        node.run();

        assertThat(node.files.verified).hasSize(1);
        assertThat(node.files.files().published(PATH)).isNull();
    }

    @Test
    void aReaderOfAReplacedVersionGetsTheNewerOne() {
        node.started();
        node.fetcher.has(A, CONTENT);
        FileEntry old = node.manifest.register(PATH, content("old"), A);
        FileEntry newer = node.manifest.register(PATH, CONTENT, A);
        node.run();

        var verified = node.puller.awaitVerified(old);
        node.run();

        assertThat(verified).isCompletedWithValue(newer);
    }

    @Test
    void theMostRecentlyRequestedVerificationRunsFirst() {
        List<FileEntry> entries = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            node.files.write(FilePath.of("f" + i), CONTENT);
            entries.add(node.manifest.register(FilePath.of("f" + i), CONTENT, A));
        }
        node.puller.verifySoon(entries.get(0));
        node.puller.verifySoon(entries.get(1));
        node.puller.verifySoon(entries.get(2));
        node.puller.verifySoon(entries.get(0));
        node.run();
        assertThat(node.files.verified)
                .containsExactly(
                        entries.get(0).version(),
                        entries.get(2).version(),
                        entries.get(1).version());
    }

    @Test
    void aSuspectFileCountsAsMissingOnlyAfterItsVerificationFails() {
        FileEntry entry = node.manifest.register(PATH, CONTENT, SELF);
        node.files.has(entry, CONTENT);
        node.started();
        node.puller.verifySoon(entry);
        assertThat(node.count("missing")).isZero();
        assertThat(node.puller.caughtUpIndex()).isZero();
        node.run();
        assertThat(node.files.verified).containsExactly(entry.version());
        node.files.rot(PATH);
        node.puller.verifySoon(entry);
        node.run();
        assertThat(node.count("missing")).isEqualTo(1);
        node.fetcher.has(B, CONTENT);
        node.advance(Duration.ofSeconds(2));
        node.assertHere(entry);
    }

    @Test
    void theScrubRepairsACorruptFileFromAPeerEvenOnItsOrigin() {
        FileEntry entry = node.manifest.register(PATH, CONTENT, SELF);
        node.files.has(entry, CONTENT);
        node.started();
        node.files.rot(PATH);
        node.fetcher.has(B, CONTENT);
        node.advance(Duration.ofDays(8));
        node.assertHere(entry);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    @Test
    void aPausedPullerPullsNothingButStillRemovesDeletedFiles() {
        FileEntry old = node.manifest.register(PATH, CONTENT, A);
        node.files.has(old, CONTENT);
        node.started();
        node.puller.pause();
        node.fetcher.has(A, CONTENT);
        FileEntry other = node.manifest.register(FilePath.of("other"), CONTENT, A);
        node.manifest.delete(PATH);
        node.advance(Duration.ofMinutes(1));
        node.assertNotHere(PATH);
        node.assertNotHere(other.path());
        node.puller.resume();
        node.run();
        node.assertHere(other);
    }

    @Test
    void awaitLocalCompletesWhenTheRequestedVersionIsPublished() {
        node.started();
        CompletableFuture<FileEntry> early = node.puller.awaitLocal(PATH, new Lsn(0, 0));
        CompletableFuture<FileEntry> later = node.puller.awaitLocal(PATH, new Lsn(1, 0));
        node.fetcher.has(A, CONTENT);
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        assertThat(early).isNotDone();
        node.run();
        assertThat(early).isCompletedWithValue(entry);
        assertThat(later).isNotDone();
        CompletableFuture<FileEntry> late = node.puller.awaitLocal(PATH, new Lsn(0, 0));
        node.run();
        assertThat(late).isCompletedWithValue(entry);
        node.puller.close();
        assertThat(later).isCancelled();
    }

    @Test
    void aClosedPullerKeepsItsPartialFilesAndStartsNoFetch() {
        byte[] big = new byte[(2 << 20) + 1];
        node.started();
        node.fetcher.has(A, big);
        node.fetcher.once(
                A,
                node.fetcher.breaksAfter(
                        A, 1 << 20, () -> new FetchException(FetchException.Kind.UNREACHABLE, "reset")));
        node.fetcher.always(
                B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "down")));
        node.manifest.register(PATH, big, A);
        node.run();
        node.puller.close();
        int asked = node.fetcher.asked.size();
        node.manifest.register(FilePath.of("late"), CONTENT, A);
        node.manifest.delete(FilePath.of("late"));
        node.puller.runCatchUp();
        node.puller.topologyChanged();
        node.advance(Duration.ofDays(1));
        assertThat(node.fetcher.asked).hasSize(asked);
        assertThat(node.files.partial()).hasSize(1);
    }

    @Test
    void closingInsideAFetchEndsItAndKeepsItsBytes() {
        byte[] big = new byte[(2 << 20) + 1];
        node.started();
        node.fetcher.has(A, big);
        node.fetcher.once(
                A,
                node.fetcher.breaksAfter(
                        A, 1 << 20, () -> new FetchException(FetchException.Kind.UNREACHABLE, "reset")));
        node.fetcher.hook = () -> {
            if (node.fetcher.asked.size() == 2) {
                node.puller.close();
            }
        };
        node.manifest.register(PATH, big, A);
        node.run();
        node.assertNotHere(PATH);
        assertThat(node.files.partial()).hasSize(1);
    }

    @Test
    void aPullerThatWasClosedBeforeItsStartStaysClosed() {
        node.puller.close();
        assertThatThrownBy(() -> node.puller.start()).isInstanceOf(IllegalStateException.class);
        node.openSession();
        node.advance(Duration.ofHours(1));
        assertThat(node.puller.catchUpCompleted()).isFalse();
    }

    /** The node is closed before it knows a leader, and its session is opened during the close. */
    @Test
    void noScanRunsIfTheWriterSessionOpensAfterThePullerIsClosed() {
        node.puller.start();
        node.puller.close();
        node.openSession();
        node.advance(Duration.ofHours(1));
        assertThat(node.puller.catchUpCompleted()).isFalse();
    }

    @Test
    void aChangePublishesItsNewFilesAndRemovesItsDeletedFiles() {
        node.started();
        node.fetcher.has(A, CONTENT);
        FileEntry old = node.manifest.register(FilePath.of("old"), CONTENT, A);
        node.run();
        node.assertHere(old);
        List<FileEntry> merged = node.manifest.change(List.of("one", "two"), CONTENT, A, List.of(old.path()));
        node.run();
        merged.forEach(node::assertHere);
        node.assertNotHere(old.path());
    }

    @Test
    void scansAreRepeatedAtIntervalsAndRequestsCoalesce() {
        node.started();
        assertThat(node.count("catch_up_scans")).isEqualTo(1);
        for (int i = 0; i < 5; i++) {
            node.puller.runCatchUp();
        }
        node.run();
        assertThat(node.count("catch_up_scans")).isEqualTo(2);
        node.advance(Duration.ofMinutes(60));
        assertThat(node.count("catch_up_scans")).isBetween(8L, 14L);
    }

    @Test
    void theCaughtUpIndexStopsBeforeTheFirstMissingFile() {
        node.fetcher.has(A, CONTENT);
        FileEntry here = node.manifest.register(PATH, CONTENT, A);
        node.started();
        node.assertHere(here);
        assertThat(node.puller.caughtUpIndex()).isZero();
        FileEntry missing = node.manifest.registerAt(7, FilePath.of("missing"), content("nobody has it"), A);
        node.manifest.registerAt(9, FilePath.of("after"), CONTENT, A);
        node.run();
        assertThat(node.puller.caughtUpIndex()).isEqualTo(6);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
        node.manifest.deleteAt(12, missing.path());
        assertThat(node.puller.caughtUpIndex()).isEqualTo(12);
    }

    @Test
    void failedPullsThatOverflowTheRetryListAreRecoveredByAScan() {
        OneNode small = new OneNode(settings -> settings.waitingSize(2));
        try {
            List<FileEntry> entries = new ArrayList<>();
            for (int i = 0; i < 6; i++) {
                entries.add(small.manifest.register(FilePath.of("f" + i), content("c" + i), A));
            }
            small.started();
            small.advance(Duration.ofMinutes(5));
            assertThat(small.count("missing")).isLessThanOrEqualTo(6);
            assertThat(small.count("deferred")).isPositive();
            assertThat(small.puller.fullyCaughtUp()).isFalse();
            for (int i = 0; i < 6; i++) {
                small.fetcher.has(A, content("c" + i));
            }
            small.advance(Duration.ofMinutes(15));
            entries.forEach(small::assertHere);
            assertThat(small.puller.fullyCaughtUp()).isTrue();
        } finally {
            small.close();
        }
    }
}
