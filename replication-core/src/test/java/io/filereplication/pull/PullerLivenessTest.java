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
import io.filereplication.NodeId;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.fetch.FetchException;
import io.filereplication.time.Backoff;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests that the puller keeps making progress after failures, restarts and full queues. */
class PullerLivenessTest {
    private static final byte[] CONTENT = content("some content");
    private static final int SMALL_DISK = 8 << 20;
    private static final ScriptedFetcher.Reply UNREACHABLE =
            ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "reset"));

    private OneNode node = new OneNode();

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    /** Guards against: a corrupt or stale origin is always asked first and blocks healthy peers. */
    @Test
    void anOriginThatSentCorruptBytesIsTriedLastInLaterAttempts() {
        node.fetcher.always(A, ScriptedFetcher.sendsWrongBytes());
        node.started();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofSeconds(1));
        assertThat(node.fetcher.askedPeers()).startsWith(A, B);
        node.fetcher.has(B, CONTENT);
        node.advance(Duration.ofMinutes(1));
        node.assertHere(entry);
    }

    /** Guards against: a file is deleted during catch-up, and the node stays not ready until a restart. */
    @Test
    void aNodeBecomesReadyWhenItsOnlyMissingFileIsDeletedDuringCatchUp() {
        node.manifest.register(PATH, CONTENT, A);
        node.started();
        node.advance(Duration.ofSeconds(20));
        assertThat(node.count("file_not_on_peer")).isPositive();
        assertThat(node.puller.fullyCaughtUp()).isFalse();
        node.manifest.delete(PATH);
        node.run();
        assertThat(node.puller.fullyCaughtUp()).isTrue();
        assertThat(node.count("missing")).isZero();
    }

    /** The next attempt resumes the fetch, also from another peer. */
    @Test
    void everyAttemptContinuesWhereTheLastOneStopped() {
        byte[] big = new byte[(5 << 20) + 1];
        Arrays.fill(big, (byte) 9);
        node.fetcher.has(A, big);
        node.fetcher.has(B, big);
        for (int i = 0; i < 2; i++) {
            node.fetcher.once(
                    A,
                    node.fetcher.breaksAfter(
                            A, 1 << 20, () -> new FetchException(FetchException.Kind.UNREACHABLE, "reset")));
            node.fetcher.once(
                    B,
                    node.fetcher.breaksAfter(
                            B, 1 << 20, () -> new FetchException(FetchException.Kind.UNREACHABLE, "reset")));
        }
        node.started();
        FileEntry entry = node.manifest.register(PATH, big, A);
        node.advance(Duration.ofSeconds(5));
        node.assertHere(entry);
        assertThat(node.fetcher.asked.stream().map(ScriptedFetcher.Asked::offset))
                .containsExactly(0L, 1L << 20, 2L << 20, 3L << 20, 4L << 20);
        assertThat(node.count("pulled_bytes")).isEqualTo(big.length);
    }

    /** After a restart, the fetch resumes at the last whole chunk. */
    @Test
    void afterARestartAFetchResumesAtTheLastCompleteChunk() {
        byte[] big = new byte[3 << 20];
        Arrays.fill(big, (byte) 9);
        FileEntry entry = FakeManifest.entry(PATH, big, A, new Lsn(0, 0));
        node.files.received(entry, Arrays.copyOf(big, (2 << 20) + 77));
        node.manifest.install(0, List.of(entry));
        node = node.restarted(settings -> settings);
        node.fetcher.has(A, big);
        node.started();
        node.assertHere(entry);
        assertThat(node.fetcher.asked).containsExactly(new ScriptedFetcher.Asked(A, entry, 2 << 20));
        assertThat(node.count("resumed")).isEqualTo(1);
    }

    /** A completely received file needs no peer. */
    @Test
    void aFullyReceivedPartialFileIsPublishedWithoutAFetch() {
        FileEntry entry = FakeManifest.entry(PATH, CONTENT, A, new Lsn(0, 0));
        node.files.received(entry, CONTENT);
        node.candidates.clear();
        node.manifest.install(0, List.of(entry));
        node.started();
        node.assertHere(entry);
        assertThat(node.fetcher.asked).isEmpty();
    }

    /** Guards against: an entry that a full queue dropped waits for a restart. */
    @Test
    void filesThatOverflowTheQueueArePulledByAScanWithoutARestart() {
        OneNode small = new OneNode(settings -> settings.queueSize(2).workers(1));
        try {
            small.started();
            small.fetcher.has(A, CONTENT);
            small.puller.pause();
            List<FileEntry> entries = new ArrayList<>();
            for (int i = 0; i < 20; i++) {
                entries.add(small.manifest.register(FilePath.of("f" + i), CONTENT, A));
            }
            assertThat(small.count("deferred")).isEqualTo(18);
            assertThat(small.puller.caughtUpIndex()).isLessThan(1);
            small.puller.resume();
            small.advance(Duration.ofSeconds(5));
            entries.forEach(small::assertHere);
            assertThat(small.puller.caughtUpIndex()).isEqualTo(small.manifest.appliedIndex());
        } finally {
            small.close();
        }
    }

    /** The file is deleted while its pull waits for the next attempt. Its partial bytes are deleted, too. */
    @Test
    void theNextScanRemovesThePartialFileOfADeletedFile() {
        byte[] big = new byte[(2 << 20) + 1];
        node.started();
        node.fetcher.has(A, big);
        node.fetcher.once(
                A,
                node.fetcher.breaksAfter(
                        A, 1 << 20, () -> new FetchException(FetchException.Kind.UNREACHABLE, "reset")));
        for (NodeId peer : List.of(A, B)) {
            node.fetcher.always(
                    peer, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "down")));
        }
        node.manifest.register(PATH, big, A);
        node.run();
        assertThat(node.files.partial()).hasSize(1);
        node.manifest.delete(PATH);
        node.advance(Duration.ofMinutes(11));
        assertThat(node.files.partial()).isEmpty();
    }

    /** The last process did not finish its deletes. */
    @Test
    void theFirstScanAfterARestartRemovesDeletedFilesAndAbandonedPartialFiles() {
        FileEntry deleted = FakeManifest.entry(PATH, CONTENT, A, new Lsn(2, 0));
        byte[] big = new byte[2 << 20];
        node.files.has(deleted, CONTENT);
        node.files.received(FakeManifest.entry(FilePath.of("x"), big, A, new Lsn(3, 0)), big);
        node = node.beforeReplay(settings -> settings);
        node.manifest.install(9, List.of());
        assertThat(node.files.partial()).hasSize(1);
        node.assertStillThere(PATH);
        node.started();
        assertThat(node.files.partial()).isEmpty();
        node.assertNotHere(PATH);
        assertThat(node.events).contains("removed " + deleted.version());
    }

    /** Guards against: empty files are refused as a bad offset. */
    @Test
    void emptyFilesReplicate() {
        node.candidates.clear();
        node.started();
        FileEntry entry = node.manifest.register(PATH, new byte[0], A);
        node.run();
        node.assertHere(entry);
    }

    /** Guards against: retries sleep inside workers, without jitter: four bad files stall the pool. */
    @Test
    void failedPullsDoNotOccupyWorkersWhileTheyWaitForTheirRetry() {
        node.fetcher.always(
                A, ScriptedFetcher.fails(() -> new FetchException(FetchException.Kind.UNREACHABLE, "down")));
        node.fetcher.has(B, CONTENT);
        node.started();
        for (int i = 0; i < 8; i++) {
            node.manifest.register(FilePath.of("bad" + i), content("nobody has " + i), A);
        }
        node.run();
        FileEntry good = node.manifest.register(PATH, CONTENT, A);
        node.run();
        node.assertHere(good);
        assertThat(node.count("in_flight")).isZero();
        assertThat(node.count("missing")).isEqualTo(8);
    }

    /** The pauses are random. */
    @Test
    void retryDelaysDoubleUpToTheMaximumAndHaveJitter() {
        Jitter jitter = new Jitter(new java.util.Random(1));
        Duration initial = Duration.ofMillis(500);
        Duration ceiling = Duration.ofSeconds(30);
        List<Duration> seen = new ArrayList<>();
        for (int step = 0; step < 200; step++) {
            long full = Math.min(500L << Math.min(step, 20), 30_000);
            Duration pause = jitter.apply(new Backoff(initial, ceiling).pause(step));
            assertThat(pause).isBetween(Duration.ofMillis(full / 2), Duration.ofMillis(full));
            seen.add(pause);
        }
        assertThat(seen).doesNotHaveDuplicates();
    }

    /** The registration publishes the bytes of a local put without a fetch. */
    @Test
    void aPutIsPublishedFromItsOwnBytesWhenItsRegistrationIsApplied() {
        node.candidates.clear();
        node.started();
        node.files.put(PATH, CONTENT);
        node.assertNotHere(PATH);
        FileEntry entry = node.manifest.register(PATH, CONTENT, SELF);
        node.run();
        node.assertHere(entry);
        assertThat(node.events).contains("published " + entry.version());
        assertThat(node.count("pulled_bytes")).isZero();
    }

    /** During replay, a file that was registered and later deleted is never fetched. */
    @Test
    void aFileThatIsRegisteredAndDeletedDuringLogReplayIsNeverFetched() {
        node.puller.start();
        node.run();
        node.fetcher.has(A, CONTENT);
        node.manifest.register(PATH, CONTENT, A);
        node.manifest.delete(PATH);
        FileEntry kept = node.manifest.register(FilePath.of("kept"), CONTENT, A);
        node.run();
        assertThat(node.fetcher.asked).isEmpty();
        node.openSession();
        node.assertHere(kept);
        assertThat(node.fetcher.asked).hasSize(1);
    }

    /** A scan that waits for space must not delay the scan that finds deleted files. */
    @Test
    void aNodeThatStartsWithAFullDiskRemovesDeletedFilesToMakeSpaceForNewOnes() {
        byte[] large = new byte[4 << 20];
        byte[] half = new byte[2 << 20];
        node.close();
        node = new OneNode(settings -> settings, new MemoryDisk(SMALL_DISK));
        node.files.has(FakeManifest.entry(PATH, large, A, new Lsn(0, 0)), large);
        List<FileEntry> registered = new ArrayList<>();
        for (int i = 1; i < 4; i++) {
            registered.add(FakeManifest.entry(FilePath.of("new" + i), half, A, new Lsn(i, 0)));
        }
        node = node.beforeReplay(settings -> settings.queueSize(2));
        node.fetcher.has(A, half);
        node.manifest.install(9, registered);
        node.puller.start();
        node.advance(Duration.ofSeconds(30));
        node.openSession();
        node.advance(Duration.ofMinutes(1));
        node.assertNotHere(PATH);
        registered.forEach(node::assertHere);
        assertThat(node.files.kept())
                .as("kept files were deleted to free space")
                .isEmpty();
    }

    /** Only a scan finds expired kept files and unwanted partial files, so scans continue while the disk is full. */
    @Test
    void scansStillCollectGarbageWhileTheDiskIsFull() {
        try (OneNode small = new OneNode(settings -> settings.queueSize(2), new MemoryDisk(SMALL_DISK))) {
            List<String> calls = new ArrayList<>();
            small.files.hook = calls::add;
            small.files.fill();
            for (int i = 0; i < 6; i++) {
                small.manifest.register(FilePath.of("new" + i), CONTENT, A);
            }
            small.started();
            calls.clear();
            small.advance(Duration.ofMinutes(11));
            assertThat(calls).contains("collect");
            assertThat(small.count("without_room")).isPositive();
        }
    }

    /** A joining node knows no members at first, and may get no event when it learns of them. */
    @Test
    void newMembersAreTriedSoonEvenWithoutATopologyEvent() {
        node.members.clear();
        node.candidates.clear();
        node.fetcher.has(A, CONTENT);
        node.started();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofMinutes(5));
        node.members.addAll(List.of(SELF, A));
        node.candidates.add(A);
        node.advance(Duration.ofMillis(501));
        node.assertHere(entry);
    }

    /**
     * The members change during the first attempt, and the attempts overlap. If each of them made all pulls retry at
     * once, the retries would never end.
     */
    @Test
    void concurrentAttemptsThatFindNoPeerDoNotRetryInABusyLoop() {
        int[] attempts = {0};
        node.started();
        node.resolver = path -> {
            if (++attempts[0] == 1) {
                node.puller.topologyChanged();
            }
            assertThat(attempts[0]).isLessThan(500);
            node.run();
            return List.of();
        };
        for (int i = 0; i < 8; i++) {
            node.manifest.register(FilePath.of("f" + i), new byte[(1 << 20) + 1], A);
        }
        node.run();

        assertThat(attempts[0]).isBetween(8, 16);
    }

    /** After a long time without peers, the pauses are long. A change of members ends them at once. */
    @Test
    void aMembershipChangeRetriesWaitingPullsAtOnce() {
        node.candidates.clear();
        node.fetcher.has(A, CONTENT);
        node.started();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofMinutes(5));
        node.candidates.add(A);
        node.puller.topologyChanged();
        node.run();
        node.assertHere(entry);
    }

    /** The members change after the search for peers and before the pause begins. */
    @Test
    void aChangeOfTheMembersDuringAnAttemptIsNotMissed() {
        node.candidates.clear();
        node.fetcher.has(A, CONTENT);
        node.started();
        node.files.hook = call -> {
            if (call.equals("lookUp") && node.candidates.isEmpty()) {
                node.candidates.add(A);
                node.puller.topologyChanged();
                node.run();
            }
        };
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();
        node.assertHere(entry);
    }

    @Test
    void anAttemptThatFailsAfterAChangeOfTheMembersIsRepeatedAtOnce() {
        node.fetcher.has(B, CONTENT);
        node.candidates.remove(B);
        node.started();
        node.fetcher.hook = () -> {
            if (!node.candidates.contains(B)) {
                node.candidates.add(B);
                node.puller.topologyChanged();
                node.run();
            }
        };
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();
        node.assertHere(entry);
    }

    @Test
    void anAttemptThatFailsAfterARequestToCatchUpIsRepeatedAtOnce() {
        node.fetcher.has(A, CONTENT);
        node.fetcher.once(A, item -> {
            node.puller.runCatchUp();
            node.run();
            return UNREACHABLE.to(item);
        });
        node.started();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();
        node.assertHere(entry);
    }

    /** The second outage begins during the retry that the end of the first one has caused. */
    @Test
    void aWaitingPullIsRetriedAsSoonAsItsPeerRespondsAgain() {
        node.fetcher.has(A, CONTENT);
        node.fetcher.down.add(A);
        node.started();
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofMinutes(5));

        node.fetcher.down.remove(A);
        node.fetcher.hook = () -> node.fetcher.down.add(A);
        node.advance(Duration.ofSeconds(5));
        assertThat(node.fetcher.down).containsExactly(A);
        node.assertNotHere(PATH);

        node.fetcher.hook = () -> {};
        node.fetcher.down.remove(A);
        node.advance(Duration.ofSeconds(1));
        node.assertHere(entry);
    }

    @Test
    void aPeerThatRespondsToProbesButFailsEachFetchEndsOnlyOnePause() {
        node.fetcher.always(A, UNREACHABLE);
        node.started();
        node.manifest.register(PATH, CONTENT, A);

        node.advance(Duration.ofMinutes(10));

        assertThat(node.fetcher.askedPeers()).filteredOn(A::equals).hasSizeBetween(4, 10);
    }

    @Test
    void aPeerIsProbedOnceASecondForAllPullsAndOnlyWhileOneWaitsForIt() {
        node.fetcher.down.add(A);
        node.started();
        node.manifest.register(PATH, CONTENT, A);
        node.manifest.register(FilePath.of("other"), content("other"), A);
        node.advance(Duration.ofMinutes(1));
        assertThat(node.fetcher.probed).containsOnly(A).hasSizeBetween(55, 60);

        node.fetcher.down.remove(A);
        node.advance(Duration.ofSeconds(1));
        node.fetcher.probed.clear();
        node.advance(Duration.ofMinutes(1));

        assertThat(node.count("unavailable")).isEqualTo(2);
        assertThat(node.fetcher.probed).isEmpty();
    }

    @Test
    void pollingForMembersStopsWhenNoPullIsWaiting() {
        node.members.clear();
        node.candidates.clear();
        node.started();
        int timers = node.scheduler.timers();
        node.manifest.register(PATH, CONTENT, A);
        node.advance(Duration.ofSeconds(30));
        node.manifest.delete(PATH);
        node.advance(Duration.ofSeconds(10));
        assertThat(node.scheduler.timers()).isEqualTo(timers);
    }

    @Test
    void aPullIsRetriedAfterTheMembershipLookupThrows() {
        node.started();
        node.membersFailure = new IllegalStateException("expected by the test");
        FileEntry entry = node.manifest.register(PATH, CONTENT, A);
        node.run();
        assertThat(node.count("in_flight")).isZero();
        node.fetcher.has(A, CONTENT);
        node.advance(Duration.ofSeconds(1));
        node.assertHere(entry);
    }

    @Test
    void anExceptionWhileDiscardingOnePartialFileDoesNotLoseOtherPulls() {
        node.fetcher.has(A, CONTENT);
        node.started();
        node.manifest.register(PATH, CONTENT, A);
        FileEntry other = node.manifest.register(FilePath.of("other"), CONTENT, A);
        node.fetcher.hook = () -> {
            if (node.fetcher.asked.size() == 2) {
                node.manifest.delete(PATH);
            }
        };
        node.files.disk.failWhen(StorageException.Kind.FAILED, step -> {
            if (step.startsWith("delete ") && step.contains("/partial/")) {
                throw new IllegalStateException("expected by the test");
            }
            return false;
        });

        node.advance(Duration.ofSeconds(1));

        node.assertHere(other);
    }

    @Test
    void aSuspectFileIsVerifiedLaterIfTheQueueIsFull() throws StorageException {
        try (OneNode small = new OneNode(settings -> settings.queueSize(1))) {
            FileEntry doubted = small.manifest.register(PATH, CONTENT, A);
            small.files.has(doubted, CONTENT);
            small.started();
            small.puller.pause();
            small.fetcher.has(A, content("other"));
            small.manifest.register(FilePath.of("fills the queue"), content("other"), A);
            small.files.files().doubt(PATH, doubted.sha256());
            small.puller.verifySoon(doubted);
            small.advance(Duration.ofSeconds(10));
            assertThat(small.files.verified).isEmpty();
            assertThat(small.count("deferred")).isEqualTo(1);
            small.puller.resume();
            small.advance(Duration.ofSeconds(31));
            assertThat(small.files.verified).containsExactly(doubted.version());
            small.assertHere(doubted);
        }
    }

    @Test
    void aScanBlockedByAFullQueueContinuesWhenAQueuedFileTurnsOutToBeLocal() {
        try (OneNode small = new OneNode(settings -> settings.queueSize(1))) {
            small.puller.pause();
            FileEntry first = small.manifest.register(FilePath.of("1"), CONTENT, A);
            small.manifest.register(FilePath.of("2"), CONTENT, A);
            small.started();
            assertThat(small.count("catch_up_entries_scanned")).isEqualTo(1);
            small.files.has(first, CONTENT);
            small.puller.enqueue(first);
            small.run();
            assertThat(small.count("catch_up_entries_scanned")).isEqualTo(2);
        }
    }

    /** A file that does not fit waits for space. Other files are pulled meanwhile. */
    @Test
    void aFileThatDoesNotFitOnTheDiskDoesNotBlockOtherFiles() {
        try (OneNode one = new OneNode(settings -> settings.workers(1), new MemoryDisk(SMALL_DISK))) {
            byte[] large = new byte[SMALL_DISK];
            one.started();
            one.fetcher.has(A, CONTENT);
            one.fetcher.has(A, large);
            one.manifest.register(FilePath.of("large"), large, A);
            FileEntry small = one.manifest.register(PATH, CONTENT, A);
            one.run();
            one.assertHere(small);
            assertThat(one.count("without_room")).isEqualTo(1);
            assertThat(one.count("missing")).isEqualTo(1);
            assertThat(one.count("failed")).isZero();
            assertThat(one.fetcher.asked).hasSize(1);
        }
    }
}
