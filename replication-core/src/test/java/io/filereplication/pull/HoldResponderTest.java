package io.filereplication.pull;

import static io.filereplication.pull.OneNode.A;
import static io.filereplication.pull.OneNode.PATH;
import static io.filereplication.pull.OneNode.content;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.HoldAnswer.State;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.WriteQuorum;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** A node fetches a file before its registration and keeps the file until its promise ends. */
class HoldResponderTest {
    private static final byte[] SMALL = content("rows");
    private static final byte[] LARGE = new byte[3 << 20];

    private static final Instant PUT_AT = Instant.ofEpochSecond(1);

    private final OneNode node = new OneNode().started();

    @AfterEach
    void leavesNothingOpen() {
        node.close();
    }

    private static FileToHold file(byte[] content) {
        return new FileToHold(PATH, FakeManifest.digest(content), content.length, Attributes.NONE);
    }

    private HoldAnswer hold(byte[] content) {
        return node.puller.hold(A, List.of(file(content))).get(0);
    }

    @Test
    void aHeldFileIsPublishedOnRegistrationWithoutASecondFetch() {
        node.fetcher.has(A, SMALL);
        node.manifest.round(7);
        assertThat(hold(SMALL)).isEqualTo(HoldAnswer.held(7, SMALL.length));
        node.assertNotHere(PATH);

        node.fetcher.lose(A, SMALL);
        FileEntry entry = node.manifest.register(PATH, SMALL, A);
        node.run();
        node.assertHere(entry);
        assertThat(node.fetcher.asked).hasSize(1);
    }

    @Test
    void aHoldRequestForAnAlreadyPublishedFileSucceedsWithoutAFetch() {
        node.fetcher.has(A, SMALL);
        node.manifest.register(PATH, SMALL, A);
        node.run();

        assertThat(hold(SMALL).state()).isEqualTo(State.HELD);
        assertThat(node.fetcher.asked).hasSize(1);
    }

    @Test
    void aHeldFileIsNotGarbageCollectedUntilItsRoundEnds() throws Exception {
        node.fetcher.has(A, SMALL);
        node.manifest.round(7);
        hold(SMALL);
        node.files.files().collect();
        assertThat(hold(SMALL).state()).isEqualTo(State.HELD);

        node.manifest.round(8);
        node.files.files().collect();
        node.fetcher.lose(A, SMALL);
        assertThat(hold(SMALL).state()).isEqualTo(State.BUSY);
    }

    private void scanAndEndRounds() {
        node.puller.runCatchUp();
        node.advance(WriteQuorum.REMINDER_INTERVAL);
    }

    @Test
    void aScanSparesAHeldFileForAsLongAsItsPutRepeatsTheRequest() {
        FileToHold put =
                new FileToHold(PATH, FakeManifest.digest(SMALL), SMALL.length, Attributes.NONE, false, false, PUT_AT);
        node.fetcher.has(A, SMALL);
        node.puller.hold(A, List.of(put));
        node.files.hook = method -> assertThat(method).isNotEqualTo("hashAndPromise");

        for (int i = 0; i < 10; i++) {
            node.manifest.round(node.manifest.round() + 1);
            scanAndEndRounds();
            assertThat(node.files.disk.ownNames("kept")).hasSize(1);
            assertThat(node.puller.hold(A, List.of(put.withTrust(true))))
                    .containsExactly(HoldAnswer.held(node.manifest.round(), SMALL.length));
        }
        assertThat(node.fetcher.asked).hasSize(1);

        node.advance(Duration.ofMinutes(1));
        scanAndEndRounds();
        assertThat(node.files.disk.ownNames("kept")).isEmpty();
    }

    @Test
    void aScanSparesThePartialFileOfAPutBetweenTwoAttempts() {
        node.fetcher.has(A, LARGE);
        node.fetcher.once(
                A,
                node.fetcher.breaksAfter(
                        A, 2 << 20, () -> new FetchException(FetchException.Kind.UNREACHABLE, "reset")));
        hold(LARGE);
        node.run();

        scanAndEndRounds();
        hold(LARGE);
        node.run();

        assertThat(node.fetcher.asked).extracting(ScriptedFetcher.Asked::offset).containsExactly(0L, 2L << 20);
    }

    @Test
    void aLargeFileIsFetchedInTheBackground() {
        node.fetcher.has(A, LARGE);
        assertThat(hold(LARGE)).isEqualTo(HoldAnswer.fetching(0));
        node.run();
        assertThat(hold(LARGE).state()).isEqualTo(State.HELD);
    }

    /** The writer gives up a voter whose count does not grow, and hashing a very large partial file takes minutes. */
    @Test
    void hashingThePartialFileOfAnEarlierPutCountsAsProgress() {
        node.fetcher.has(A, LARGE);
        node.fetcher.once(
                A,
                node.fetcher.breaksAfter(
                        A, 2 << 20, () -> new FetchException(FetchException.Kind.UNREACHABLE, "restarted")));
        hold(LARGE);
        node.run();

        List<Long> counts = new ArrayList<>();
        counts.add(hold(LARGE).receivedBytes());
        node.fetcher.hook = () -> counts.add(hold(LARGE).receivedBytes());
        node.run();

        assertThat(counts).as("before and after the hash").containsExactly(2L << 20, (2L << 20) + 8);
        assertThat(node.fetcher.asked).extracting(ScriptedFetcher.Asked::offset).containsExactly(0L, 2L << 20);
    }

    private static List<FileToHold> batch(OneNode node, int count) {
        List<FileToHold> batch = new ArrayList<>();
        for (int i = 0; i < count; i++) {
            byte[] content = new byte[(1 << 20) - i];
            node.fetcher.has(A, content);
            batch.add(file(content));
        }
        return batch;
    }

    @Test
    void oneHoldRequestIsEnoughForABatchThatArrivesQuickly() {
        assertThat(node.puller.hold(A, batch(node, 5)))
                .extracting(HoldAnswer::state)
                .containsOnly(State.HELD);
    }

    /**
     * The response must not wait for the whole batch, because the transport times out after a few seconds of silence.
     */
    @Test
    void theFetchOfABatchBlocksNeitherPollsNorASinglePut() {
        List<FileToHold> batch = batch(node, 5);
        node.fetcher.has(A, SMALL);
        List<HoldAnswer> meanwhile = new ArrayList<>();
        int[] fetches = {0};
        node.fetcher.hook = () -> {
            if (++fetches[0] == 1) {
                node.fetcher.hook = () -> {};
                meanwhile.add(hold(SMALL));
                meanwhile.add(node.puller.hold(A, batch).get(0));
            }
        };

        node.puller.hold(A, batch);

        assertThat(meanwhile).extracting(HoldAnswer::state).containsExactly(State.HELD, State.FETCHING);
        assertThat(node.puller.hold(A, batch)).extracting(HoldAnswer::state).containsOnly(State.HELD);
    }

    @Test
    void aBlockingHoldRequestForALargeFileAnswersFetchingIfTheFetchFailsAndHeldIfItSucceeds() {
        List<FileToHold> large = List.of(file(LARGE));
        assertThat(node.puller.hold(A, large, true)).containsExactly(HoldAnswer.fetching(0));

        node.fetcher.has(A, LARGE);
        assertThat(node.puller.hold(A, large, true))
                .extracting(HoldAnswer::state)
                .containsExactly(State.HELD);
    }

    @Test
    void aHoldRequestForABatchReportsAFullDisk() {
        try (OneNode full = new OneNode(settings -> settings, new MemoryDisk(8 << 20)).started()) {
            full.files.fill();
            assertThat(full.puller.hold(A, batch(full, 3))).containsOnly(HoldAnswer.NO_ROOM);
        }
    }

    /**
     * A slow voter has a backlog of files whose puts reached their quorum without it. Then another voter fails, and a
     * new put depends on the slow voter.
     */
    @Test
    void aFileThatAPutStillWaitsForIsFetchedBeforeOlderQueuedFiles() {
        try (OneNode slow = new OneNode(settings -> settings.workers(1)).started()) {
            List<FileToHold> large = new ArrayList<>();
            for (int i = 0; i < 4; i++) {
                byte[] content = new byte[(1 << 20) + 1 + i];
                slow.fetcher.has(A, content);
                large.add(file(content));
            }
            List<FileToHold> needed = new ArrayList<>(large.subList(2, 4));
            List<List<State>> duringFetches = new ArrayList<>();
            slow.fetcher.hook = () -> {
                if (duringFetches.isEmpty()) {
                    slow.advance(Duration.ofSeconds(30));
                }
                duringFetches.add(slow.puller.hold(A, needed).stream()
                        .map(HoldAnswer::state)
                        .toList());
                if (duringFetches.get(duringFetches.size() - 1).get(0) == State.HELD) {
                    needed.remove(0);
                }
            };
            slow.puller.hold(A, large);
            slow.run();

            assertThat(duringFetches)
                    .containsExactly(
                            List.of(State.BUSY, State.BUSY),
                            List.of(State.FETCHING, State.BUSY),
                            List.of(State.HELD, State.FETCHING),
                            List.of(State.HELD));
        }
    }

    /**
     * If the failure were not reported, the put would count the bytes of other files as progress, and wait for as long
     * as the voter is busy.
     */
    @Test
    void aFetchThatFailedBetweenTwoPollsIsReportedAsStartedWithoutProgress() {
        try (OneNode busy = new OneNode(settings -> settings.workers(1)).started()) {
            List<FileToHold> failing = List.of(file(new byte[2 << 20]));
            busy.puller.hold(A, failing);
            busy.run();
            busy.fetcher.has(A, LARGE);
            busy.puller.hold(A, List.of(file(LARGE)));

            assertThat(busy.puller.hold(A, failing)).containsExactly(HoldAnswer.fetching(0));
            assertThat(busy.puller.hold(A, failing).get(0).state()).isEqualTo(State.BUSY);
        }
    }

    @Test
    void aHoldRequestForALargeFileReportsAFullDiskUntilSpaceIsFreed() {
        try (OneNode full = new OneNode(settings -> settings, new MemoryDisk(8 << 20)).started()) {
            List<FileToHold> large = List.of(file(LARGE));
            full.fetcher.has(A, LARGE);
            full.files.fill();
            full.puller.hold(A, large);
            full.run();
            assertThat(full.puller.hold(A, large)).containsExactly(HoldAnswer.NO_ROOM);
            full.run();
            assertThat(full.puller.hold(A, large)).containsExactly(HoldAnswer.NO_ROOM);

            full.files.makeRoom();
            full.run();
            assertThat(full.puller.hold(A, large).get(0).state()).isEqualTo(State.HELD);
        }
    }

    /** The put does not wait for this node, so the file is registered during the fetch. */
    @Test
    void aFileThatIsRegisteredDuringItsFetchIsPublishedWhenTheFetchEnds() {
        node.fetcher.has(A, LARGE);
        FileEntry[] entry = new FileEntry[1];
        node.fetcher.hook = () -> {
            if (entry[0] == null) {
                entry[0] = node.manifest.register(PATH, LARGE, A);
                node.run();
                node.assertNotHere(PATH);
            }
        };
        hold(LARGE);
        node.run();
        node.assertHere(entry[0]);
        assertThat(node.fetcher.asked).hasSize(1);
    }

    @Test
    void aRegistrationReusesTheRunningFetchOfAHoldRequestInsteadOfStartingAnother() {
        node.fetcher.has(A, LARGE);
        node.fetcher.hook = () -> {
            node.fetcher.hook = () -> {};
            node.manifest.register(PATH, LARGE, A);
            node.run();
            assertThat(node.count("in_flight")).isOne();
            assertThat(node.puller.failures(1)).isEmpty();
        };
        hold(LARGE);
        node.run();

        assertThat(node.count("pulled")).isOne();
    }

    @Test
    void aMissingFileIsPublishedWithoutWaitingForItsRetryWhenAPutSuppliesIt() {
        node.candidates.remove(A);
        FileEntry entry = node.manifest.register(PATH, SMALL, A);
        node.advance(Duration.ofHours(1));
        node.fetcher.has(A, SMALL);

        assertThat(hold(SMALL).state()).isEqualTo(State.HELD);
        node.run();
        node.assertHere(entry);
    }

    @Test
    void aPutThatTheFilterExcludesIsDeclinedEvenWhileTheSameContentIsBeingFetched() {
        try (OneNode picky = new OneNode(settings -> settings.filter((path, other) -> other.equals(Attributes.NONE)))) {
            picky.started().fetcher.has(A, LARGE);
            picky.puller.hold(A, List.of(file(LARGE)));
            Attributes cold = Attributes.of(Map.of("tier", "cold"));

            assertThat(picky.puller.hold(
                            A, List.of(new FileToHold(PATH, file(LARGE).sha256(), LARGE.length, cold))))
                    .containsExactly(HoldAnswer.NOT_WANTED);
        }
    }

    @Test
    void aFileFetchedForAHoldRequestDoesNotCountAsMissing() {
        node.fetcher.has(A, LARGE);
        hold(LARGE);

        assertThat(node.count("missing") + node.count("in_flight")).isZero();
        assertThat(node.puller.caughtUpIndex()).isEqualTo(node.manifest.appliedIndex());
    }

    @Test
    void aHoldRequestIsDeclinedIfTheFilterExcludesTheFile() {
        try (OneNode picky = new OneNode(settings -> settings.filter((path, attributes) -> false)).started()) {
            assertThat(picky.puller.hold(A, List.of(file(SMALL)))).containsExactly(HoldAnswer.NOT_WANTED);
        }
    }

    @Test
    void aMemberWhoseFilterExcludesASmallPutDoesNotLetTheNextMemberWaitForIt() {
        try (OneNode picky = new OneNode(settings -> settings.filter((path, attributes) -> false)).started()) {
            FileToHold excluded = file(new byte[256 << 10]);

            assertThat(picky.puller.hold(A, List.of(excluded))).containsExactly(HoldAnswer.NOT_WANTED);
            assertThat(picky.files.files().cannotRelay(PATH, excluded.sha256())).isTrue();
        }
    }

    @Test
    void theOriginOfAFileAcceptsAHoldRequestForItDespiteItsFilter() {
        try (OneNode picky = new OneNode(settings -> settings.filter((path, attributes) -> false)).started()) {
            picky.files.put(PATH, SMALL);
            picky.manifest.register(PATH, SMALL, OneNode.SELF);
            picky.run();

            assertThat(picky.puller.hold(A, List.of(file(SMALL), file(LARGE))))
                    .extracting(HoldAnswer::state)
                    .containsExactly(State.HELD, State.NOT_WANTED);
        }
    }

    @Test
    void holdRequestsGetABusyReplyUntilTheWriterSessionIsOpen() {
        try (OneNode starting = new OneNode()) {
            starting.fetcher.has(A, SMALL);
            starting.puller.start();
            starting.advance(Duration.ofSeconds(1));
            assertThat(starting.puller.hold(A, List.of(file(SMALL)))).containsExactly(HoldAnswer.BUSY);
        }
    }
}
