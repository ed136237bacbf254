package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.B;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.SELF;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.StorageException;
import io.filereplication.StorageException.Kind;
import io.filereplication.fetch.FetchException;
import io.filereplication.store.PendingFile;
import io.filereplication.store.PromiseResult.Promised;
import io.filereplication.store.PullStore.Evidence;
import io.filereplication.store.StoreFixture;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests that the puller loses no data, publishes no wrong data, and does not report readiness too early. */
class PullerLossTest {
    private static final byte[] OLD = content("the old content");
    private static final byte[] NEW = content("the new content");

    private OneNode node = new OneNode();

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    /** Guards against: bytes that failed verification stay in the partial file, and the next attempt publishes them. */
    @Test
    void bytesThatFailedVerificationAreNeverTakenForTheFinishedFile() {
        node.fetcher.has(B, NEW);
        node.fetcher.once(A, ScriptedFetcher.sendsWrongBytes());
        node.started();
        FileEntry entry = node.manifest.register(PATH, NEW, A);
        node.run();
        node.assertNotHere(PATH);
        assertThat(node.files.partial()).isEmpty();
        node.advance(Duration.ofSeconds(1));
        node.assertHere(entry);
        assertThat(node.count("checksum_mismatch")).isEqualTo(1);
        assertThat(node.fetcher.reported).containsExactly(A);
    }

    @Test
    void anUnpublishedFileThatASnapshotDeletesIsInTheTrashAfterARestart() throws Exception {
        node.started();
        FileEntry held = FakeManifest.entry(PATH, OLD, A, new Lsn(1, 0));
        node.files.files().keep(List.of(StoreFixture.receive(node.files.files(), held, OLD)));
        assertThat(node.files.files().promise(List.of(held), Evidence.VERIFIED_FOR_PUT))
                .containsExactly(new Promised(node.manifest.round()));
        node.manifest.change(List.of(PATH.value(), "never-arrives"), OLD, A, List.of());
        node.run();
        node.assertNotHere(PATH);

        node.manifest.install(node.manifest.appliedIndex() + 10, List.of());
        node.run();
        node = node.restarted(settings -> settings).started();

        assertThat(node.files.files().deleted(""))
                .extracting(file -> file.entry().path())
                .containsExactly(PATH);
    }

    /** Partial bytes of the last process have the right length and the wrong content. */
    @Test
    void aPartialFileOfTheRightSizeAndWrongContentIsFetchedFromZero() {
        FileEntry entry = FakeManifest.entry(PATH, NEW, A, new Lsn(0, 0));
        node.files.received(entry, new byte[NEW.length]);
        node.fetcher.has(A, NEW);
        node.manifest.install(0, List.of(entry));
        node.started();
        node.assertHere(entry);
        assertThat(node.fetcher.asked).containsExactly(new ScriptedFetcher.Asked(A, entry, 0));
        assertThat(node.count("checksum_mismatch")).isZero();
    }

    /** Guards against: no peer is known, and the node reports ready although it has pulled nothing. */
    @Test
    void aNodeWithAMissingFileIsNotReadyUntilAPeerBecomesKnown() {
        FileEntry entry = node.manifest.register(PATH, NEW, A);
        node.fetcher.has(A, NEW);
        node.candidates.clear();
        node.started();
        node.advance(Duration.ofHours(2));
        assertThat(node.puller.catchUpCompleted()).isTrue();
        assertThat(node.puller.fullyCaughtUp()).isFalse();
        assertThat(node.count("missing")).isEqualTo(1);
        assertThat(node.count("peer_lookup_failure")).isGreaterThan(2);
        assertThat(node.count("failed")).isZero();
        node.candidates.add(A);
        node.puller.topologyChanged();
        node.run();
        node.assertHere(entry);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    /** Guards against: a resumed fetch mixes the contents of two files. */
    @Test
    void aResumedFetchContinuesThePartialFileAndNotThePublishedOlderVersion() {
        byte[] before = new byte[3 << 20];
        Arrays.fill(before, (byte) 1);
        byte[] after = before.clone();
        Arrays.fill(after, 0, 100, (byte) 2);
        FileEntry old = node.manifest.register(PATH, before, A);
        node.files.has(old, before);
        node.started();
        node.fetcher.has(A, after);
        node.fetcher.once(
                A,
                node.fetcher.breaksAfter(
                        A, 1 << 20, () -> new FetchException(FetchException.Kind.UNREACHABLE, "gone")));
        node.fetcher.always(
                B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "gone")));
        FileEntry updated = node.manifest.register(PATH, after, A);
        node.advance(Duration.ofSeconds(1));
        node.assertHere(updated);
        assertThat(node.fetcher.asked).last().isEqualTo(new ScriptedFetcher.Asked(A, updated, 1 << 20));
        assertThat(node.count("resumed_bytes")).isEqualTo(1 << 20);
    }

    /** Guards against: a file of the right size is trusted without hashing. */
    @Test
    void aLocalFileOfTheRightSizeIsHashedBeforeItCountsAsPresent() {
        FileEntry entry = node.manifest.register(PATH, NEW, A);
        node.files.write(PATH, new byte[NEW.length]);
        node.fetcher.has(A, NEW);
        node.started();
        assertThat(node.files.verified).contains(entry.version());
        node.assertHere(entry);
    }

    /** The new version has the same size. */
    @Test
    void anUpdateOfEqualSizeIsPulled() {
        FileEntry old = node.manifest.register(PATH, OLD, A);
        node.files.has(old, OLD);
        node.started();
        assertThat(OLD).hasSameSizeAs(NEW);
        node.fetcher.has(A, NEW);
        FileEntry updated = node.manifest.register(PATH, NEW, A);
        node.run();
        node.assertHere(updated);
        assertThat(node.events).contains("replaced " + old.version() + " by " + updated.version());
    }

    /** Guards against: an update during a pull is dropped as a duplicate. */
    @Test
    void anUpdateWhileTheSamePathIsInFlightSupersedesTheOldContent() {
        node.started();
        node.fetcher.has(A, OLD);
        node.fetcher.has(A, NEW);
        FileEntry[] updated = new FileEntry[1];
        node.fetcher.hook = () -> {
            node.fetcher.hook = () -> {};
            updated[0] = node.manifest.register(PATH, NEW, A);
        };
        node.manifest.register(PATH, OLD, A);
        node.run();
        node.assertHere(updated[0]);
        assertThat(node.events).containsExactly("ready true", "published " + updated[0].version());
        assertThat(node.count("superseded")).isEqualTo(1);
        assertThat(node.count("pulled_bytes")).as("the old fetch was finished").isEqualTo(OLD.length + NEW.length);
    }

    /** The bytes are kept like those of every deleted file, and then a scan deletes them. */
    @Test
    void aDeleteStopsARunningPullBeforeItIsPublished() {
        node.started();
        node.fetcher.has(A, NEW);
        node.files.hook = call -> {
            if (call.equals("publish")) {
                node.manifest.delete(PATH);
            }
        };
        node.manifest.register(PATH, NEW, A);
        node.run();
        node.assertNotHere(PATH);
        assertThat(node.count("missing")).isZero();
        node.advance(Duration.ofDays(2));
        node.assertNotHere(PATH);
        assertThat(node.files.partial()).isEmpty();
        assertThat(node.files.kept()).isEmpty();
    }

    /** The pull is still queued. */
    @Test
    void aDeleteRemovesAQueuedPull() {
        node.started();
        node.manifest.register(PATH, NEW, A);
        assertThat(node.count("missing")).isOne();
        node.manifest.delete(PATH);
        assertThat(node.count("missing")).isZero();
        node.advance(Duration.ofMinutes(1));
        assertThat(node.fetcher.asked).isEmpty();
    }

    /** A file is removed only if the manifest has no entry for its path at this moment. */
    @Test
    void aDeleteDoesNotRemoveAFileThatWasRegisteredAgainMeanwhile() {
        FileEntry old = node.manifest.register(PATH, OLD, A);
        node.files.has(old, OLD);
        node.started();
        node.manifest.delete(PATH);
        node.fetcher.has(A, NEW);
        FileEntry again = node.manifest.register(PATH, NEW, A);
        node.advance(Duration.ofMinutes(1));
        node.assertHere(again);
        assertThat(node.removed).isEmpty();
    }

    /** The same content is registered again, and no peer can send it. */
    @Test
    void aDeleteDoesNotRemoveTheOnlyCopyOfContentThatIsRegisteredAgain() {
        FileEntry old = node.manifest.register(PATH, OLD, A);
        node.files.has(old, OLD);
        node.started();
        node.manifest.delete(PATH);
        FileEntry again = node.manifest.register(PATH, OLD, A);
        node.advance(Duration.ofMinutes(1));
        node.assertHere(again);
        assertThat(node.removed).isEmpty();
        assertThat(node.fetcher.asked).isEmpty();
    }

    /**
     * The file is registered again while the removal changes names on the disk. The kept copy is published without a
     * fetch.
     */
    @Test
    void aFileThatIsRegisteredAgainDuringItsRemovalIsPublishedWithoutAFetch() {
        FileEntry old = node.manifest.register(PATH, OLD, A);
        node.files.has(old, OLD);
        node.started();
        List<FileEntry> again = new ArrayList<>();
        node.files.disk.failWhen(Kind.FAILED, step -> {
            if (again.isEmpty() && step.equals("delete " + PATH)) {
                again.add(node.manifest.register(PATH, OLD, A));
            }
            return false;
        });
        node.manifest.delete(PATH);
        node.run();
        assertThat(node.removed).containsExactly(PATH);
        node.assertHere(again.get(0));
        assertThat(node.fetcher.asked).isEmpty();
        assertThat(node.events)
                .endsWith(
                        "removed " + old.version(), "published " + again.get(0).version());
    }

    /** Guards against: after an installed snapshot, new files are not pulled, and deleted files stay. */
    @Test
    void afterASnapshotNewFilesArePulledAndFilesAbsentFromItAreRemoved() {
        FilePath gone = FilePath.of("db/t/gone");
        FileEntry kept = node.manifest.register(PATH, OLD, A);
        FileEntry removed = node.manifest.register(gone, OLD, A);
        node.files.has(kept, OLD);
        node.files.has(removed, OLD);
        node.started();
        assertThat(node.puller.fullyCaughtUp()).isTrue();
        FileEntry brought = FakeManifest.entry(FilePath.of("db/t/brought"), NEW, A, new Lsn(40, 0));
        node.fetcher.has(A, NEW);
        node.manifest.install(50, List.of(kept, brought));
        assertThat(node.puller.fullyCaughtUp()).isFalse();
        node.run();
        node.assertHere(brought);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
        node.assertNotHere(gone);
        node.assertHere(kept);
        assertThat(node.events).containsSubsequence("ready true", "ready false", "ready true");
    }

    /** A scan is requested before the new manifest is ready. Removals must not wait for the next periodic scan. */
    @Test
    void aFileAbsentFromASnapshotIsRemovedOnceTheSnapshotHasFinishedLoading() {
        FilePath gone = FilePath.of("db/t/gone");
        FileEntry removed = node.manifest.register(gone, OLD, A);
        node.files.has(removed, OLD);
        node.started();
        node.manifest.install(50, List.of());
        node.manifest.unsettle();
        node.run();
        node.assertHere(removed);

        node.manifest.settle(true);
        node.advance(Duration.ofSeconds(8));
        node.assertNotHere(gone);
    }

    /** A missing file is not in the snapshot, so readiness no longer needs the file. */
    @Test
    void aNodeBecomesReadyWhenASnapshotNoLongerListsItsMissingFile() {
        node.manifest.register(PATH, OLD, A);
        node.started();
        node.advance(Duration.ofHours(1));
        assertThat(node.count("catch_up_failed")).isEqualTo(1);
        node.manifest.install(50, List.of());
        node.run();
        assertThat(node.puller.fullyCaughtUp()).isTrue();
        assertThat(node.count("missing")).isZero();
    }

    /** Guards against: the origin loses its copy and never repairs it, or all replicas delete theirs. */
    @Test
    void anOriginThatLostItsCopyPullsItFromAPeer() {
        FileEntry entry = node.manifest.register(PATH, NEW, SELF);
        node.fetcher.has(B, NEW);
        node.started();
        node.assertHere(entry);
    }

    /** An entry counts as queued only if the queue has accepted the entry. */
    @Test
    void aFileThatOverflowsTheQueueIsCountedAsDeferredAndNotAsEnqueued() {
        OneNode small = new OneNode(settings -> settings.queueSize(1).workers(1));
        try {
            small.started();
            small.puller.pause();
            small.manifest.register(FilePath.of("x"), OLD, A);
            small.manifest.register(FilePath.of("y"), NEW, A);
            assertThat(small.count("enqueued")).isEqualTo(1);
            assertThat(small.count("deferred")).isEqualTo(1);
        } finally {
            small.close();
        }
    }

    /** Guards against: an error in a scan, or a file that no peer can send, keeps the node from ever becoming ready. */
    @Test
    void aScanThatThrowsIsRepeated() {
        FileEntry entry = node.manifest.register(PATH, NEW, A);
        node.fetcher.has(A, NEW);
        node.files.hook = call -> {
            if (call.equals("collect")) {
                node.files.hook = other -> {};
                throw new IllegalStateException("expected by the test");
            }
        };
        node.started();
        assertThat(node.puller.catchUpCompleted()).isFalse();
        node.advance(Duration.ofSeconds(2));
        node.assertHere(entry);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    /**
     * A file that no peer can send is reported as unavailable. A setting decides if such a file keeps the node from
     * becoming ready.
     */
    @Test
    void anUnavailableFileBlocksReadinessOnlyIfSoConfigured() {
        for (boolean blocks : new boolean[] {true, false}) {
            OneNode one = new OneNode(settings -> settings.unavailableBlocksReadiness(blocks));
            try {
                FileEntry entry = one.manifest.register(PATH, NEW, A);
                one.started();
                one.advance(Duration.ofMinutes(2));
                assertThat(one.puller.unavailable(10)).containsExactly(entry.version());
                assertThat(one.count("unavailable")).isEqualTo(1);
                assertThat(one.puller.fullyCaughtUp()).isEqualTo(!blocks);
                one.fetcher.has(B, NEW);
                one.advance(Duration.ofMinutes(15));
                one.assertHere(entry);
                assertThat(one.puller.unavailable(10)).isEmpty();
                assertThat(one.puller.fullyCaughtUp()).isTrue();
            } finally {
                one.close();
            }
        }
    }

    /**
     * Replay announces an old delete before the newer registration. Until the writer session is open, the puller
     * removes no file and drops no bytes. The bytes can belong to a put of the last process whose registration is not
     * applied yet.
     */
    @Test
    void nothingIsRemovedBeforeTheWriterSessionIsOpen() {
        FileEntry newest = FakeManifest.entry(PATH, NEW, SELF, new Lsn(9, 0));
        node.files.has(newest, NEW);
        node = node.beforeReplay(settings -> settings);
        List<String> calls = new ArrayList<>();
        node.files.hook = calls::add;
        node.manifest.register(PATH, OLD, SELF);
        node.puller.start();
        node.run();
        node.manifest.deleteAt(1, PATH);
        node.puller.runCatchUp();
        node.advance(Duration.ofHours(1));
        assertThat(calls).doesNotContain("opened", "remove", "collect", "receive", "publish");
        node.manifest.registerAt(9, PATH, NEW, SELF);
        node.openSession();
        node.advance(Duration.ofHours(1));
        node.assertHere(newest);
        assertThat(node.removed).isEmpty();
        assertThat(node.puller.problem()).isEmpty();
    }

    /**
     * The manifest still has an older version, which a peer could send. A verification must not replace the newer file.
     */
    @Test
    void aStaleManifestDoesNotReplaceANewerFile() {
        FileEntry newer = FakeManifest.entry(PATH, NEW, A, new Lsn(5, 0));
        node.files.has(newer, NEW);
        node = node.beforeReplay(settings -> settings);
        node.manifest.register(PATH, OLD, A);
        node.fetcher.has(A, OLD);
        node.puller.start();
        node.puller.runCatchUp();
        node.puller.verifySoon(node.manifest.get(PATH));
        node.advance(Duration.ofHours(1));
        assertThat(node.files.verified).isNotEmpty();
        assertThat(node.files.read(PATH)).isEqualTo(NEW);
        assertThat(node.fetcher.asked).isEmpty();
        node.manifest.registerAt(5, PATH, NEW, A);
        node.openSession();
        node.advance(Duration.ofMinutes(1));
        node.assertHere(newer);
        assertThat(node.fetcher.asked).isEmpty();
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    @Test
    void aPutDuringTheReplayDoesNotPublishAnOutdatedEntry() throws StorageException {
        node.files.has(FakeManifest.entry(PATH, NEW, A, new Lsn(5, 0)), NEW);
        node = node.beforeReplay(settings -> settings);
        node.manifest.register(PATH, OLD, A);
        node.puller.start();
        node.puller.verifySoon(node.manifest.get(PATH));
        node.advance(Duration.ofSeconds(1));

        try (PendingFile put = StoreFixture.put(node.files.files(), PATH.value(), OLD)) {
            put.sync();
            node.advance(Duration.ofSeconds(1));
        }

        assertThat(node.files.read(PATH)).isEqualTo(NEW);
    }

    /** The Raft directory was restored from a backup that is older than the files. */
    @Test
    void filesNewerThanTheManifestBlockAllRemovalsUntilAnOperatorAcceptsTheManifest() throws StorageException {
        FilePath other = FilePath.of("other");
        FilePath older = FilePath.of("a/older");
        node.files.has(FakeManifest.entry(older, NEW, A, new Lsn(1, 0)), NEW);
        node.files.has(FakeManifest.entry(PATH, NEW, A, new Lsn(5_000, 0)), NEW);
        node.fetcher.has(A, OLD);
        node.manifest.install(3, List.of());
        node.started();
        node.advance(Duration.ofHours(1));
        node.manifest.register(other, OLD, A);
        node.run();
        node.manifest.delete(other);
        node.advance(Duration.ofHours(1));
        assertThat(node.removed).isEmpty();
        assertThat(node.puller.problem())
                .hasValueSatisfying(text -> assertThat(text).contains("up to log entry 5000", "ends at 3"));

        node.files.files().trust();
        node.puller.runCatchUp();
        node.run();
        assertThat(node.puller.problem()).isEmpty();
        assertThat(node.removed).containsExactlyInAnyOrder(PATH, older, other);
    }

    /**
     * Once the log has grown beyond the log indexes of the files, the mismatch can no longer be detected. So the
     * protection of the files must survive a restart.
     */
    @Test
    void filesNewerThanTheManifestStayProtectedAfterARestart() {
        node.files.has(FakeManifest.entry(PATH, NEW, A, new Lsn(5_000, 0)), NEW);
        node.manifest.install(3, List.of());
        node.files.failures.put("opened", new StorageException("expected by the test"));
        node.started();
        node.advance(Duration.ofMinutes(1));
        assertThat(node.puller.problem()).isPresent();
        node.manifest.registerAt(6_000, FilePath.of("other"), OLD, A);
        Optional<String> problem = node.puller.problem();

        node = node.restarted(settings -> settings);
        node.started();
        node.advance(Duration.ofHours(1));
        assertThat(node.removed).isEmpty();
        node.assertStillThere(PATH);
        assertThat(node.puller.problem()).isEqualTo(problem);
    }

    /**
     * The new log uses the version of an old file for another content. Another old file has a version beyond the end of
     * the new log. Both files are replaced and kept.
     */
    @Test
    void filesRegisteredInARecreatedLogReplaceLocalFilesAndMoveThemToTheTrash() {
        FilePath late = FilePath.of("late");
        node.files.has(FakeManifest.entry(PATH, OLD, A, new Lsn(3, 0)), OLD);
        node.files.has(FakeManifest.entry(late, OLD, A, new Lsn(5_000, 0)), OLD);
        FileEntry same = FakeManifest.entry(PATH, NEW, A, new Lsn(3, 0));
        node.fetcher.has(A, NEW);
        node.manifest.install(3, List.of(same));
        node.started();
        FileEntry later = node.manifest.register(late, NEW, A);
        node.advance(Duration.ofDays(2));

        node.assertHere(same);
        node.assertHere(later);
        assertThat(node.puller.problem()).isPresent();
        assertThat(node.files.files().deleted(""))
                .extracting(file -> file.entry().path())
                .containsExactly(PATH, late);
    }

    /**
     * The Raft directory was deleted, and the new log has grown beyond the log indexes of the files, so the indexes
     * reveal no mismatch. Nothing is removed, also after restarts, until an operator accepts the new log.
     */
    @Test
    void noFileIsRemovedAfterTheRaftLogIsRecreatedUntilAnOperatorAcceptsIt() throws StorageException {
        node.started();
        node.fetcher.has(A, NEW);
        FileEntry old = node.manifest.register(PATH, NEW, A);
        node.run();
        node.manifest.history(new UUID(0, 2));
        node.manifest.install(1_000, List.of());
        node.manifest.register(FilePath.of("other"), NEW, A);
        for (int process = 0; process < 2; process++) {
            node = node.restarted(settings -> settings);
            node.fetcher.has(A, NEW);
            node.started();
            FileEntry young = node.manifest.register(FilePath.of("young" + process), NEW, A);
            node.advance(Duration.ofHours(1));
            node.assertHere(young);
            assertThat(node.removed).isEmpty();
            assertThat(node.puller.problem())
                    .hasValueSatisfying(text -> assertThat(text)
                            .contains(new UUID(0, 1) + ",", new UUID(0, 2) + ":", "acceptManifestAsync"));
        }

        node.files.files().trust();
        node = node.restarted(settings -> settings);
        node.started();
        node.manifest.delete(FilePath.of("young1"));
        node.run();
        assertThat(node.puller.problem()).isEmpty();
        assertThat(node.removed).containsExactly(old.path(), FilePath.of("young1"));
    }

    /** A running node joins a cluster that has another log. */
    @Test
    void aSnapshotFromAnUnrelatedRaftLogRemovesNoFile() {
        node.started();
        node.fetcher.has(A, NEW);
        node.manifest.register(PATH, NEW, A);
        node.manifest.register(FilePath.of("pending"), NEW, A);
        node.run();
        node.manifest.delete(FilePath.of("pending"));
        node.manifest.history(new UUID(0, 2));
        node.manifest.install(1_000, List.of());
        node.advance(Duration.ofHours(1));
        assertThat(node.removed).isEmpty();
        assertThat(node.puller.problem()).isPresent();
    }

    /**
     * The store records the id of the Raft log before it receives the first file, so a crash never leaves files that
     * belong to an unknown log.
     */
    @Test
    void noFileIsReceivedBeforeTheIdOfTheRaftLogIsRecorded() {
        List<String> calls = new ArrayList<>();
        node.files.hook = calls::add;
        node.files.failures.put("opened", new StorageException("expected by the test"));
        node.fetcher.has(A, NEW);
        FileEntry entry = node.manifest.register(PATH, NEW, A);
        node.started();
        node.manifest.register(FilePath.of("other"), NEW, A);
        node.run();
        assertThat(calls).contains("opened").doesNotContain("receive", "publish");
        node.advance(Duration.ofMinutes(1));
        node.assertHere(entry);
    }

    /** Guards against: a partitioned node with an old manifest says that it is ready. */
    @Test
    void aNodeIsNotReadyUntilItsWriterSessionIsOpen() {
        node.puller.start();
        node.puller.runCatchUp();
        node.advance(Duration.ofHours(1));
        assertThat(node.puller.catchUpCompleted()).isFalse();
        assertThat(node.puller.fullyCaughtUp()).isFalse();
        assertThat(node.puller.caughtUpIndex()).isEqualTo(-1);
        node.openSession();
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    /** The peer answers that the partial bytes are wrong. No peer is reported as corrupt. */
    @Test
    void aCorruptPartialFileDoesNotCountAgainstThePeer() {
        byte[] big = new byte[(2 << 20) + 5];
        Arrays.fill(big, (byte) 3);
        FileEntry entry = FakeManifest.entry(PATH, big, A, new Lsn(0, 0));
        byte[] zeros = new byte[1 << 20];
        node.files.received(entry, zeros);
        node.fetcher.has(A, big);
        node.fetcher.once(
                A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.BAD_OFFSET, "another prefix")));
        node.manifest.install(0, List.of(entry));
        node.started();
        node.assertHere(entry);
        assertThat(node.fetcher.asked)
                .containsExactly(new ScriptedFetcher.Asked(A, entry, 1 << 20), new ScriptedFetcher.Asked(A, entry, 0));
        assertThat(node.count("checksum_mismatch")).isZero();
        assertThat(node.count("bad_offset_server")).isEqualTo(1);
        assertThat(node.fetcher.reported).isEmpty();
    }

    /** A file whose pull has failed still counts as missing, and the node is not ready until the file arrives. */
    @Test
    void aFailedPullBlocksReadinessAndIsRetriedAutomatically() {
        FileEntry entry = node.manifest.register(PATH, NEW, A);
        node.fetcher.always(
                A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "down")));
        node.fetcher.always(
                B, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.FILE_NOT_ON_PEER, "not here")));
        node.started();
        node.advance(Duration.ofSeconds(10));
        assertThat(node.count("failed")).isEqualTo(1);
        assertThat(node.count("catch_up_failed")).isEqualTo(1);
        assertThat(node.puller.fullyCaughtUp()).isFalse();
        assertThat(node.count("unavailable")).isZero();
        node.fetcher.has(A, NEW);
        node.fetcher.heal(A);
        node.advance(Duration.ofMinutes(2));
        node.assertHere(entry);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    /**
     * No member has the file, and an operator puts it again. The log has nothing new, so the put itself tells the
     * puller.
     */
    @Test
    void anUnavailableFileThatIsPutAgainIsPublishedAtOnce() {
        FileEntry entry = node.manifest.register(PATH, NEW, A);
        node.started();
        node.advance(Duration.ofHours(1));
        assertThat(node.count("unavailable")).isEqualTo(1);

        node.files.put(PATH, NEW);
        node.puller.enqueue(entry);
        node.run();

        node.assertHere(entry);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    /** The only copy is damaged, and an operator copies the file from a backup to its path. */
    @Test
    void theNextAttemptAcceptsAnIntactFileThatWasCopiedOverTheDamagedOne() {
        FileEntry entry = node.manifest.register(PATH, NEW, A);
        node.files.write(PATH, new byte[NEW.length]);
        node.started();
        node.advance(Duration.ofHours(1));
        assertThat(node.count("unavailable")).isEqualTo(1);
        assertThat(node.files.verified).containsExactly(entry.version());

        node.files.write(PATH, NEW);
        node.puller.runCatchUp();
        node.run();

        node.assertHere(entry);
        assertThat(node.puller.fullyCaughtUp()).isTrue();
    }

    /** The delete is applied between the last check of the manifest and the rename. */
    @Test
    void aFileThatIsDeletedWhileItIsBeingPublishedIsRemoved() {
        node.fetcher.has(A, NEW);
        node.started();
        List<String> renames = new ArrayList<>();
        node.files.disk.failWhen(Kind.FAILED, step -> {
            if (step.startsWith("rename") && step.endsWith(" " + PATH)) {
                renames.add(step);
                node.manifest.delete(PATH);
            }
            return false;
        });
        node.manifest.register(PATH, NEW, A);
        node.run();
        assertThat(renames).hasSize(1);
        node.assertNotHere(PATH);
        assertThat(node.events).hasSize(3).last().asString().startsWith("removed");
    }

    /** A put can hold the only copy of a file, so its node publishes the file even if the filter excludes the path. */
    @Test
    void theOriginPublishesItsOwnPutEvenIfItsFilterExcludesThePath() {
        node.close();
        node = new OneNode(settings -> settings.filter((path, attributes) -> false));
        node.started();
        node.files.put(PATH, NEW);
        FileEntry own = node.manifest.register(PATH, NEW, SELF);
        node.run();
        node.assertHere(own);
    }

    /** An unreadable file counts as corrupt. */
    @Test
    void aFileThatCannotBeReadAnyMoreIsPulledFromAPeer() {
        node.fetcher.has(A, NEW);
        FileEntry entry = FakeManifest.entry(PATH, NEW, SELF, new Lsn(0, 0));
        node.files.has(entry, NEW);
        node.manifest.install(0, List.of(entry));
        node.started();
        node.files.disk.failReads(PATH.value()::equals);
        node.advance(Duration.ofDays(2));
        assertThat(node.fetcher.asked).isNotEmpty();
        assertThat(node.events).contains("replaced " + entry.version() + " by " + entry.version());
        node.assertHere(entry);
    }
}
