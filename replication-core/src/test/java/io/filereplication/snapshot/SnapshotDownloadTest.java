package io.filereplication.snapshot;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.SnapshotId;
import io.filereplication.log.NodeLog;
import io.filereplication.snapshot.SnapshotDownload.Progress;
import io.filereplication.snapshot.SnapshotStore.OwnFile;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** One member downloads snapshots of two others. Time passes only when the test says so. */
final class SnapshotDownloadTest {
    private static final NodeId A = NodeId.of("a");
    private static final NodeId B = NodeId.of("b");
    private static final int MIB = 1 << 20;
    /** Files that the tests write are old enough to be hashed at once. */
    private static final InstantSource CLOCK = () -> Instant.parse("2100-01-01T00:00:00Z");

    private final ManualScheduler scheduler = new ManualScheduler();
    private final NodeLog log =
            NodeLog.of(NodeId.of("self"), GroupId.of("11111111-2222-3333-4444-555555555555"), scheduler);
    private final FakePeers peers = new FakePeers();
    private SnapshotStore store;
    private SnapshotDownload download;

    @TempDir
    Path directory;

    @BeforeEach
    void start() throws Exception {
        for (NodeId member : List.of(A, B)) {
            peers.stores.put(member, SnapshotStore.open(directory.resolve(member.value()), scheduler, CLOCK, log));
        }
        begin();
    }

    private void begin() throws Exception {
        store = SnapshotStore.open(directory.resolve("self"), scheduler, CLOCK, log);
        download = new SnapshotDownload(
                new SnapshotDownload.Parts(
                        store,
                        peers,
                        peers,
                        (member, offers) -> OfferFilter.Result.accept(offers),
                        target(),
                        scheduler,
                        log),
                () -> List.copyOf(peers.stores.keySet()));
    }

    @AfterEach
    void close() {
        store.close();
        peers.stores.values().forEach(SnapshotStore::close);
    }

    private void restart() throws Exception {
        store.close();
        begin();
    }

    private Path target() {
        return directory.resolve("self").resolve("downloaded");
    }

    private static SnapshotId id(long index) {
        return new SnapshotId(1, index);
    }

    private static byte[] bytes(int size, int seed) {
        byte[] bytes = new byte[size];
        new Random(seed).nextBytes(bytes);
        return bytes;
    }

    /** Adds a snapshot to a member. */
    private void has(NodeId member, long index, Map<String, byte[]> files) throws Exception {
        Path made = directory.resolve(member.value()).resolve("sm" + index);
        List<OwnFile> own = new ArrayList<>();
        for (Map.Entry<String, byte[]> file : files.entrySet()) {
            Path path = made.resolve(file.getKey());
            Files.createDirectories(path.getParent());
            Files.write(path, file.getValue());
            own.add(new OwnFile(file.getKey(), path, null));
        }
        SnapshotStore source = member.value().equals("self") ? store : peers.stores.get(member);
        source.add(id(index), own);
    }

    private void assertDownloaded(long index, Map<String, byte[]> files) throws IOException {
        assertThat(download.ready()).isEqualTo(id(index));
        for (Map.Entry<String, byte[]> file : files.entrySet()) {
            assertThat(Files.readAllBytes(target().resolve(file.getKey()))).isEqualTo(file.getValue());
        }
    }

    private static final Map<String, byte[]> FILES =
            Map.of("db/1.sst", bytes(3 * MIB + 5, 1), "db/2.sst", bytes(2 * MIB, 2), "current", bytes(20, 3));

    @Test
    void theNewestSnapshotOfAnyMemberIsDownloaded() throws Exception {
        has(A, 10, Map.of("old", bytes(10, 9)));
        has(B, 20, FILES);

        download.need(5);
        scheduler.runAll();

        assertDownloaded(20, FILES);
        assertThat(peers.asked).containsOnly(B);
        Progress progress = download.progress();
        assertThat(progress.snapshot()).isEqualTo(id(20));
        assertThat(progress.receivedBytes()).isEqualTo(5 * MIB + 25);
        assertThat(progress.totalBytes()).isEqualTo(5 * MIB + 25);
        assertThat(progress.problem()).isNull();
    }

    /** A database writes other files on each member. */
    @Test
    void anOlderSnapshotIsBetterIfMostOfItIsHere() throws Exception {
        has(NodeId.of("self"), 10, FILES);
        Map<String, byte[]> more = new TreeMap<>(FILES);
        more.put("db/3.sst", bytes(MIB, 4));
        has(A, 20, more);
        has(B, 21, Map.of("db/1.sst", bytes(5 * MIB, 7)));

        download.need(11);
        scheduler.runAll();

        assertDownloaded(20, more);
        assertThat(peers.sentBytes).isLessThan(2 * MIB);
    }

    @Test
    void onlyMissingFilesAreFetched() throws Exception {
        has(NodeId.of("self"), 10, Map.of("x", FILES.get("db/1.sst")));
        has(A, 20, FILES);

        download.need(11);
        scheduler.runAll();

        assertDownloaded(20, FILES);
        assertThat(peers.sentBytes).isLessThan(2 * MIB + 1_000);
    }

    @Test
    void aBrokenTransferContinuesAtTheLastWholeChunkFromAnotherMember() throws Exception {
        Map<String, byte[]> files = Map.of("large", bytes(8 * MIB, 1));
        has(A, 20, files);
        has(B, 20, files);
        peers.breaksAfter.put(A, 5 * MIB + 1_000);

        download.need(1);
        scheduler.runAll();

        assertDownloaded(20, files);
        assertThat(peers.asked).contains(A, B);
        assertThat(peers.sentBytes).isLessThan(8 * MIB + 1_000);
    }

    @Test
    void aDownloadContinuesAfterARestart() throws Exception {
        Map<String, byte[]> files = Map.of("large", bytes(8 * MIB, 1));
        has(A, 20, files);
        peers.breaksAfter.put(A, 5 * MIB);
        download.need(1);
        scheduler.runAll();
        assertThat(download.ready()).isNull();

        restart();
        has(A, 30, Map.of("newer", bytes(10, 2)));
        peers.breaksAfter.clear();
        download.need(1);
        scheduler.runAll();

        assertDownloaded(20, files);
        assertThat(peers.sentBytes).isLessThan(8 * MIB + 1_000);
    }

    /** Otherwise the snapshot that member A is hashing would be too old when A offers it. */
    @Test
    void theMembersKeepTheirLogWhileNobodyHasAUsefulSnapshot() throws Exception {
        has(A, 20, FILES);
        download.need(30);
        scheduler.advance(Duration.ofSeconds(20));
        assertThat(download.ready()).isNull();
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(30);

        has(A, 31, FILES);
        scheduler.advance(Duration.ofSeconds(20));
        assertDownloaded(31, FILES);
    }

    @Test
    void membersNeedNotKeepTheirLogsForeverForASnapshotThatNobodyHas() throws Exception {
        has(A, 20, FILES);
        download.need(30);
        scheduler.advance(Duration.ofMinutes(11));

        assertThat(download.isNeeded()).isFalse();
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(Long.MAX_VALUE);
    }

    /** Otherwise one broken disk fills those of all members with log entries. */
    @Test
    void membersNeedNotKeepTheirLogsForeverForAMemberThatCannotReceive() throws Exception {
        has(A, 20, FILES);
        peers.breaksAfter.put(A, 0);
        for (int minutes = 0; minutes < 65; minutes += 5) {
            download.need(1);
            assertThat(peers.stores.get(A).leastNeeded() == 20).isEqualTo(minutes > 0 && minutes <= 60);
            scheduler.advance(Duration.ofMinutes(5));
        }
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(Long.MAX_VALUE);

        peers.breaksAfter.clear();
        scheduler.advance(Duration.ofSeconds(20));
        assertDownloaded(20, FILES);
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(20);
    }

    @Test
    void theMembersKeepTheSnapshotUntilItIsForgotten() throws Exception {
        has(A, 20, FILES);
        download.need(1);
        scheduler.advance(Duration.ofSeconds(60));
        has(A, 30, FILES);
        has(A, 40, FILES);
        has(A, 50, FILES);
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(20);
        assertThat(peers.stores.get(B).leastNeeded()).isEqualTo(20);

        download.forget();
        download.leaseLog(id(33));
        scheduler.runAll();
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(33);
        scheduler.advance(Duration.ofSeconds(31));
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(Long.MAX_VALUE);
        assertThat(scheduler.timers()).isZero();
    }

    @Test
    void theMembersKeepNoLogForAMemberThatAppliesNothingForAnHour() throws Exception {
        has(A, 20, FILES);
        for (int minute = 0; minute < 59; minute++) {
            download.leaseLog(id(33));
            scheduler.advance(Duration.ofMinutes(1));
        }
        download.leaseLog(id(33));
        scheduler.runAll();
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(33);

        scheduler.advance(Duration.ofMinutes(1));
        download.leaseLog(id(33));
        scheduler.runAll();
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(Long.MAX_VALUE);

        download.leaseLog(id(34));
        scheduler.runAll();
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(34);
    }

    @Test
    void aForgottenSnapshotLeavesNoDirectoryAndTheNextOneReusesItsFiles() throws Exception {
        has(A, 20, FILES);
        download.need(1);
        scheduler.runAll();
        download.forget();
        scheduler.runAll();
        assertThat(download.ready()).isNull();
        assertThat(target()).doesNotExist();

        long sent = peers.sentBytes;
        has(A, 30, FILES);
        download.need(25);
        scheduler.runAll();
        assertDownloaded(30, FILES);
        assertThat(peers.sentBytes - sent).isLessThan(1_000);
    }

    /** The caller would install a directory that is about to be deleted. */
    @Test
    void aForgottenSnapshotIsNeverReadyWhateverTheDownloadWasDoing() throws Exception {
        has(A, 20, Map.of("small", bytes(10, 1)));
        boolean wasReady = false;
        for (int tasks = 0; !wasReady; tasks++) {
            download.need(1);
            for (int i = 0; i < tasks; i++) {
                assertThat(scheduler.runOne()).isTrue();
            }
            wasReady = download.ready() != null;

            download.forget();
            do {
                assertThat(download.ready()).as("after %d tasks", tasks).isNull();
            } while (scheduler.runOne());

            assertThat(download.isNeeded()).isFalse();
            assertThat(target()).doesNotExist();
        }
    }

    /** The store may get another history right after the call. */
    @Test
    void aRunningAttemptAddsNoSnapshotAfterItWasForgotten() throws Exception {
        has(A, 20, Map.of("small", bytes(10, 1)));
        peers.hook = () -> peers.onChunk = peers.asked.size() == 2 ? download::forget : () -> {};
        download.need(1);
        scheduler.runAll();

        assertThat(peers.asked).hasSize(2); // the list, and the file
        assertThat(store.offered(A, null)).isEmpty();
    }

    @Test
    void theNextAttemptWaitsUntilTheCancelledOneHasStopped() throws Exception {
        has(A, 20, FILES);
        List<Integer> exchangesMeanwhile = new ArrayList<>();
        peers.hook = () -> {
            peers.hook = () -> {};
            download.forget();
            download.need(1);
            scheduler.advance(Duration.ofSeconds(20));
            exchangesMeanwhile.add(peers.asked.size());
            assertThat(download.progress().problem()).isNull();
        };
        download.need(1);
        scheduler.runAll();

        assertThat(exchangesMeanwhile).containsExactly(1);
        assertDownloaded(20, FILES);
    }

    @Test
    void theFirstForgetDeletesWhatAnEarlierProcessLeft() throws Exception {
        has(A, 20, FILES);
        download.need(1);
        scheduler.runAll();
        restart();
        download.forget();
        scheduler.runAll();
        assertThat(target()).doesNotExist();
    }

    @Test
    void aHigherIndexEndsTheRunningDownload() throws Exception {
        has(A, 20, FILES);
        peers.hook = () -> {
            peers.hook = () -> {};
            download.need(25);
        };
        download.need(1);
        scheduler.runAll();
        assertThat(download.ready()).isNull();
        assertThat(download.progress().problem())
                .contains("ends at log entry 25 or later")
                .contains("a=has 1_20");

        has(B, 30, FILES);
        scheduler.advance(Duration.ofSeconds(10));
        assertDownloaded(30, FILES);
    }

    /** The group may need this member for its majority, and then writes no newer snapshot. */
    @Test
    void anOlderSnapshotIsEnoughForANewLeaderWithALongerLog() throws Exception {
        has(A, 120, Map.of("newer", bytes(10, 7)));
        has(B, 60, FILES);
        peers.down.add(A);
        download.need(99);
        scheduler.runAll();

        download.need(49);
        scheduler.advance(Duration.ofSeconds(20));

        assertDownloaded(60, FILES);
    }

    @Test
    void aReadySnapshotThatIsTooOldIsReplaced() throws Exception {
        has(A, 20, FILES);
        download.need(1);
        scheduler.runAll();
        download.need(20);
        assertThat(download.ready()).isEqualTo(id(20));

        has(A, 30, Map.of("new", bytes(10, 7)));
        download.need(21);
        assertThat(download.ready()).isNull();
        scheduler.runAll();
        assertDownloaded(30, Map.of("new", bytes(10, 7)));
        assertThat(target().resolve("current")).doesNotExist();
    }

    @Test
    void filesComeFromOtherMembersWhenTheSourceIsGone() throws Exception {
        has(A, 20, FILES);
        has(B, 10, FILES); // an older snapshot with the same files
        peers.hook = () -> {
            if (peers.asked.size() > 1) {
                peers.down.add(A);
            }
        };
        download.need(15);
        scheduler.runAll();
        assertDownloaded(20, FILES);
        assertThat(peers.asked).contains(B);
    }

    @Test
    void anotherSnapshotIsChosenWhenNobodyHasTheFirstOneAnyMore() throws Exception {
        Map<String, byte[]> changed = Map.of("db/1.sst", FILES.get("db/1.sst"), "db/3.sst", bytes(MIB, 8));
        has(A, 20, FILES);
        has(B, 15, changed);
        peers.breaksAfter.put(A, 4 * MIB);
        peers.hook = () -> {
            if (peers.asked.size() > 3) {
                peers.down.add(A);
            }
        };
        download.need(12);
        scheduler.advance(Duration.ofSeconds(60));
        assertDownloaded(15, changed);
    }

    @Test
    void aMemberThatDoesNotAnswerDelaysTheChoiceByOneSecond() throws Exception {
        has(A, 20, FILES);
        peers.silent.put(B, () -> {
            scheduler.advance(Duration.ofSeconds(1));
            assertThat(download.ready()).isEqualTo(id(20));
        });
        download.need(1);
        scheduler.runAll();
        assertThat(peers.silent).isEmpty();
        assertDownloaded(20, FILES);
    }

    @Test
    void badBytesAreReportedAndFetchedFromSomebodyElse() throws Exception {
        has(A, 20, FILES);
        has(B, 20, FILES);
        peers.liar = A;
        download.need(1);
        scheduler.runAll();
        assertDownloaded(20, FILES);
        assertThat(peers.reported).containsExactly(A);
    }

    @Test
    void saysWhyTheFilesOfAnOfferedSnapshotDoNotArrive() throws Exception {
        has(A, 20, FILES);
        peers.hook = () -> peers.down.add(A);
        download.need(1);
        scheduler.runAll();

        assertThat(download.progress().problem()).contains("were not sent", "a=unreachable (expected by the test)");
    }

    @Test
    void pausesGrowToTenSecondsWhileNobodyAnswers() throws Exception {
        peers.down.addAll(List.of(A, B));
        has(A, 20, FILES);
        download.need(1);
        List<Long> questions = new ArrayList<>();
        for (int i = 0; i < 8; i++) {
            scheduler.runAll();
            questions.add(Duration.ofNanos(scheduler.nanoTime()).toMillis());
            scheduler.advanceToNextTimer();
        }
        assertThat(questions).containsExactly(0L, 500L, 1_500L, 3_500L, 7_500L, 15_500L, 25_500L, 35_500L);
        assertThat(download.progress().problem()).contains("a=unreachable (a is down)");

        peers.down.clear();
        scheduler.advance(Duration.ofSeconds(10));
        assertDownloaded(20, FILES);
    }

    @Test
    void manySmallFilesShareExchanges() throws Exception {
        Map<String, byte[]> files = new TreeMap<>();
        for (int i = 0; i < 600; i++) {
            files.put("f" + i, bytes(100, i));
        }
        has(A, 20, files);
        download.need(1);
        scheduler.runAll();
        assertDownloaded(20, files);
        assertThat(peers.asked).hasSize(1 + 3); // the list, and 256, 256 and 88 files
    }

    @Test
    void anEmptySnapshotIsComplete() throws Exception {
        has(A, 20, Map.of());
        download.need(1);
        scheduler.runAll();
        assertThat(download.ready()).isEqualTo(id(20));
        assertThat(target()).isEmptyDirectory();
    }

    /** The leader's log suffices again, or there is another leader. Nobody calls forget() then. */
    @Test
    void membersNeedNotKeepTheirLogsForASnapshotThatNobodyWants() throws Exception {
        has(A, 20, FILES);
        download.need(1);
        scheduler.advance(Duration.ofMinutes(11));
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(Long.MAX_VALUE);
        assertThat(scheduler.timers()).isZero();
        assertThat(target()).as("its installation may have begun").isNotEmptyDirectory();
    }

    @Test
    void anUnfinishedSnapshotThatNobodyWantsIsDeleted() throws Exception {
        has(A, 20, Map.of("large", bytes(8 * MIB, 1)));
        breakAfter(2 * MIB);
        download.need(1);
        scheduler.advance(Duration.ofMinutes(9));
        assertThat(download.progress().receivedBytes()).isEqualTo(2L * MIB);

        scheduler.advance(Duration.ofMinutes(2));
        assertThat(download.progress().snapshot()).isNull();
        assertThat(scheduler.timers()).isZero();
        try (Stream<Path> partial = Files.list(directory.resolve("self/.filereplication/partial"))) {
            assertThat(partial).isEmpty();
        }
    }

    /** Member A sends this number of bytes, and nothing more. */
    private void breakAfter(int bytes) {
        peers.breaksAfter.put(A, bytes);
        peers.hook = () -> {
            if (peers.asked.size() > 2) { // the list, and the first exchange
                peers.breaksAfter.put(A, 0);
            }
        };
    }

    @Test
    void theProgressTellsHowLongItTakes() throws Exception {
        has(A, 20, Map.of("large", bytes(8 * MIB, 1)));
        List<Progress> seen = new ArrayList<>();
        peers.onChunk = () -> {
            if (peers.sentBytes > 2 * MIB && seen.isEmpty()) {
                scheduler.advance(Duration.ofSeconds(5));
                seen.add(download.progress());
            }
        };
        download.need(1);
        scheduler.runAll();
        assertThat(seen).hasSize(1);
        assertThat(seen.get(0).source()).isEqualTo(A);
        assertThat(seen.get(0).receivedBytes()).isEqualTo(2L * MIB);
        assertThat(seen.get(0).remaining()).isEqualTo(Duration.ofSeconds(15));
    }

    @Test
    void theLeaseOfADownloadIsNotReplacedByThatOfTheLastInstallation() throws Exception {
        has(A, 20, FILES);
        download.need(15);
        scheduler.runAll();

        download.leaseLog(id(7));
        scheduler.runAll();
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(20);
        download.endLease();
        scheduler.runAll();
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(20);

        download.forgetUpTo(20);
        scheduler.runAll();
        assertThat(peers.stores.get(A).leastNeeded())
                .as("the member may still be behind")
                .isEqualTo(20);
        download.endLease();
        scheduler.runAll();
        assertThat(peers.stores.get(A).leastNeeded()).isEqualTo(Long.MAX_VALUE);
    }

    @Test
    void anInterruptedDownloadCountsWhenItsSnapshotIsGone() throws Exception {
        has(A, 20, FILES);
        peers.hook = () -> {
            if (peers.asked.size() > 2) { // the list, and the largest file
                peers.down.add(A);
            }
        };
        download.need(1);
        scheduler.runAll();
        peers.hook = () -> {};
        scheduler.advance(Duration.ofMinutes(1));
        has(A, 30, FILES);
        has(A, 40, FILES);
        has(B, 41, Map.of("other", bytes(5 * MIB, 7)));

        peers.down.clear();
        scheduler.advance(Duration.ofSeconds(20));

        assertDownloaded(40, FILES);
        assertThat(peers.sentBytes).isLessThan(5 * MIB + 2_000);
    }

    @Test
    void anUnexpectedFailureDoesNotEndTheDownload() throws Exception {
        has(A, 20, FILES);
        peers.hook = () -> {
            peers.hook = () -> {};
            throw new IllegalStateException("expected by the test");
        };

        download.need(1);
        scheduler.advance(Duration.ofSeconds(1));

        assertDownloaded(20, FILES);
    }
}
