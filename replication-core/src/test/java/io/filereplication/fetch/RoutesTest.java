package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.fetch.Races.Leg;
import io.filereplication.fetch.RoutePlanner.Purpose;
import io.filereplication.fetch.RoutePlanner.Wanted;
import io.filereplication.time.ManualScheduler;
import io.filereplication.time.Scheduler;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The voters are n1 to n5, and the listeners are a1 and z1. */
final class RoutesTest {
    private static final long MIB = 1 << 20;
    private static final Membership GROUP = new Membership() {
        @Override
        public Set<NodeId> members() {
            return Set.copyOf(ids("a1 n1 n2 n3 n4 n5 z1"));
        }

        @Override
        public Set<NodeId> voters() {
            return Set.copyOf(ids("n1 n2 n3 n4 n5"));
        }
    };

    private final ManualScheduler time = new ManualScheduler();
    private final PeerHealth health = new PeerHealth(time);
    private final Routes routes = routesOf("n5");
    private final Races races = new Races(routes.chain(), health, this::probe, time);
    private final FileEntry file = putBy("n1");
    private final List<Probe> probes = new ArrayList<>();
    private Predicate<Probe> isSent = probe -> true;
    private Duration untilReview = Duration.ZERO;

    private record Probe(NodeId peer, FileEntry entry, long offset, long length) {}

    @Test
    void theChainBeginsAtTheOriginAndEndsWithTheListeners() {
        assertThat(routesOf("n4").chain().relays(putBy("n3"))).isEmpty();
        assertThat(routesOf("n2").chain().relays(putBy("n3"))).isEqualTo(ids("n1 n5 n4"));
        assertThat(routesOf("a1").chain().relays(putBy("n3"))).isEqualTo(ids("z1 n2 n1 n5 n4"));
        assertThat(routesOf("a1").chain().relays(putBy("z1"))).isEqualTo(ids("n5 n4 n3 n2 n1"));
    }

    @Test
    void aMemberRelaysOnlyToTheMembersAfterItInTheChain() {
        for (NodeId origin : GROUP.members()) {
            for (NodeId one : GROUP.members()) {
                List<NodeId> relays = routesOf(one.value()).chain().relays(putBy(origin.value()));
                for (NodeId other : GROUP.members()) {
                    boolean isBefore = relays.contains(other) || (other.equals(origin) && !one.equals(origin));
                    assertThat(routesOf(other.value()).chain().feeds(one, origin))
                            .isEqualTo(isBefore);
                    assertThat(isBefore && routesOf(one.value()).chain().feeds(other, origin))
                            .isFalse();
                }
            }
        }
    }

    @Test
    void unreachableAndCorruptRelaysAreLeftOutOfTheChain() {
        health.failed(id("n4"));
        health.sentBadBytes(id("n2"), file.path());

        assertThat(routes.chain().relays(file)).isEqualTo(ids("n3"));
    }

    @Test
    void theTimeoutForARelayIsTemporarilyShortenedAfterItFailedToStartAFile() {
        Duration usual = routes.chain().grace(id("n4"), time.nanoTime());
        routes.chain().didNotBegin(id("n4"));
        assertThat(routes.chain().grace(id("n4"), time.nanoTime())).isLessThan(usual.dividedBy(10));

        time.advance(Duration.ofMinutes(2));
        assertThat(routes.chain().grace(id("n4"), time.nanoTime())).isEqualTo(usual);
    }

    @Test
    void theTimeoutForARelayGrowsUpToALimitWhileItSendsOtherFiles() {
        long startNanos = time.nanoTime();
        Leg other = begin(file, id("n4"), 0, 0);
        for (int chunk = 0; chunk < 30; chunk++) {
            time.advance(Duration.ofMillis(100));
            other.received(MIB);
        }
        assertThat(routes.chain().grace(id("n4"), startNanos)).hasSeconds(4);

        time.advance(Duration.ofSeconds(30));
        other.received(MIB);
        assertThat(routes.chain().grace(id("n4"), startNanos)).hasSeconds(10);
    }

    @Test
    void theTimeoutForARelayGrowsIfItsChunksArriveSlowly() {
        Leg other = begin(file, id("n4"), 0, 0);
        time.advance(Duration.ofSeconds(2));
        other.received(MIB);

        assertThat(routes.chain().grace(id("n4"), time.nanoTime())).hasSeconds(6);
    }

    @Test
    void aSmallFileQueuedBeforeABatchEndsIsRelayedHoweverLateItIsPulled() {
        FileEntry small = putBy("n1", 10);
        long queued = time.nanoTime();
        time.advance(Duration.ofSeconds(5));
        assertThat(routes.chain().isRelayed(small, queued)).isFalse();

        routes.chain().relaysBatch(id("n1"));
        time.advance(Duration.ofSeconds(5));
        assertThat(routes.chain().isRelayed(small, queued)).isTrue();
    }

    @Test
    void anAlternativeSourceIsProbedForTheLastFileOfABatchBeforeItsSpeedIsTested() {
        FileEntry largest = putBy("n1", MIB);
        FileEntry last = putBy("n1", 100);
        Leg leg = races.begin(largest, last, id("n4"), 0, 0, this::schedule);
        leg.received(100);

        assertThat(review(leg, 2 * MIB))
                .containsExactly(new Probe(id("n3"), last, 100, 0), new Probe(id("n3"), largest, 0, MIB));
    }

    @Test
    void aDelayedThroughputCheckDoesNotCauseAFalseSlowdownAtTheNextCheck() {
        Leg leg = begin(file, id("n4"), 0, 0);
        leg.received(MIB);
        assertThat(review(leg, 2 * MIB)).isNotEmpty();
        time.advance(Duration.ofSeconds(1));
        leg.received(2 * MIB);
        assertThat(review(leg, 0)).isEmpty();

        assertThat(review(leg, 0)).isEmpty();
    }

    @Test
    void aSmallFileIsRelayedOnlyDuringOrShortlyAfterABatchFromTheSameOrigin() {
        assertThat(isRelayed(putBy("n1", MIB + 1))).isTrue();
        assertThat(isRelayed(putBy("n1", MIB))).isFalse();

        assertThat(isRelayed(putBy("n1", MIB))).isTrue();
        assertThat(isRelayed(putBy("n1", 10))).isTrue();
        assertThat(isRelayed(putBy("n2", 10))).isFalse();
        time.advance(Duration.ofSeconds(2));
        assertThat(isRelayed(putBy("n1", 10))).isFalse();

        routes.chain().relaysBatch(id("n1"));
        assertThat(isRelayed(putBy("n1", 10))).isTrue();
    }

    @Test
    void allTransfersSkipARelayThatIsSlowerThanAnAlternativeSource() {
        Leg leg = withoutFirstChunk("n4");
        Leg other = begin(file, id("n4"), 0, 0);

        assertThat(review(leg, 0))
                .containsExactly(
                        new Probe(id("n3"), file, 4 * MIB, 0),
                        new Probe(id("n3"), file, 2 * MIB, 2 * MIB),
                        new Probe(id("n3"), file, 2 * MIB, 2 * MIB));
        assertThat(List.of(leg, other)).allMatch(Leg::hasBetterSource);
        assertThat(routes.chain().relays(file)).isEqualTo(ids("n3 n2"));
    }

    @Test
    void aSpeedTestRequestsAnEarlierLargerFileIfTheCurrentFileIsTooSmallToMeasure() {
        FileEntry tiny = putBy("n1", 100);
        assertThat(review(begin(tiny, id("n4"), 0, 0), 0)).isEmpty();
        FileEntry larger = putBy("n1", MIB);
        Leg earlier = begin(larger, id("n4"), 0, 0);
        earlier.received(MIB);
        earlier.close();

        Leg leg = begin(tiny, id("n4"), 0, 0);
        assertThat(review(leg, 0)).hasSize(5).endsWith(new Probe(id("n3"), larger, 0, MIB));
        assertThat(leg.hasBetterSource()).isTrue();
    }

    @Test
    void aFastEnoughRelayIsKeptAndItsSpeedIsTestedLessAndLessOften() {
        Leg leg = begin(file, id("n4"), 0, 0);
        List<Integer> races = new ArrayList<>();
        for (int second = 1; second <= 50; second++) {
            leg.received(10 * MIB);
            if (!review(leg, 2 * MIB).isEmpty()) {
                races.add(second);
            }
        }

        assertThat(races).containsExactly(1, 5, 13, 29, 45);
        assertThat(leg.hasBetterSource()).isFalse();
    }

    @Test
    void anAlternativeSourceAtAnotherSiteIsRarelySpeedTestedUnlessTheCurrentSourceSlowsDown() {
        routes.chain().arrange(Map.of("n1", "a", "n2", "a", "n3", "a", "n4", "b", "n5", "b"), any -> true);
        Leg leg = begin(file, id("n4"), 0, 0);
        List<Integer> races = new ArrayList<>();
        for (int second = 1; second <= 50; second++) {
            leg.received(10 * MIB);
            if (!review(leg, 2 * MIB).isEmpty()) {
                races.add(second);
            }
        }
        assertThat(races).containsExactly(8, 19, 34);

        review(leg, 0);
        assertThat(leg.hasBetterSource()).isTrue();
    }

    @Test
    void aStalledRelayIsReplacedAtTheNextThroughputCheck() {
        Leg leg = begin(file, id("n4"), 0, 0);
        leg.received(10 * MIB);
        review(leg, 2 * MIB);

        review(leg, 0);
        assertThat(leg.hasBetterSource()).isTrue();
    }

    @Test
    void aRelayThatSlowsDownBetweenTwoFilesIsReplacedAtTheNextThroughputCheck() {
        Leg earlier = begin(file, id("n4"), 0, 0);
        earlier.received(10 * MIB);
        review(earlier, 2 * MIB);
        earlier.close();
        time.advance(Duration.ofSeconds(1));

        Leg leg = begin(file, id("n4"), 0, 0);
        leg.received(MIB);
        review(leg, 0);
        assertThat(leg.hasBetterSource()).isTrue();
    }

    @Test
    void theRelayOfANearlyCompleteFileIsReplacedOnlyIfItStalls() {
        Leg leg = begin(putBy("n1", 11 * MIB), id("n4"), 0, 0);
        leg.received(10 * MIB);
        assertThat(review(leg, 0)).isEmpty();

        review(leg, 0);
        assertThat(leg.hasBetterSource()).isTrue();
    }

    @Test
    void aRelayThatSlowsDownLateInABatchIsReplaced() {
        Leg leg = begin(putBy("n1", MIB), id("n4"), 0, 0);
        leg.received(5 * MIB);

        review(leg, 0);
        assertThat(leg.hasBetterSource()).isTrue();
    }

    @Test
    void consecutiveShortFetchesDoNotResetTheTimerOfTheThroughputCheck() {
        assertThat(List.of(shortLeg(MIB), shortLeg(MIB), shortLeg(MIB), shortLeg(MIB)))
                .containsExactly(1_000L, 600L, 200L, 0L);

        time.advance(Duration.ofMillis(250));
        assertThat(shortLeg(MIB)).isEqualTo(1_000);
    }

    @Test
    void aRelayIsNotSpeedTestedIfEarlierShortFetchesShowVeryHighThroughput() {
        assertThat(List.of(shortLeg(150 * MIB), shortLeg(150 * MIB))).containsExactly(1_000L, 600L);

        assertThat(reviewNow(begin(file, id("n4"), 0, 0), probe -> true)).isEmpty();
    }

    /**
     * Simulates a fetch of 400 ms. Returns the milliseconds from its start until its first check for a better source
     * was due.
     */
    private long shortLeg(long bytes) {
        Leg leg = begin(file, id("n4"), 0, 0);
        long dueMillis = untilReview.toMillis();
        time.advance(Duration.ofMillis(400));
        leg.received(bytes);
        leg.close();
        return dueMillis;
    }

    @Test
    void aRelayWithVeryHighThroughputIsNotSpeedTested() {
        Leg leg = begin(file, id("n4"), 0, 0);
        leg.received(500 * MIB);

        assertThat(review(leg, 0)).isEmpty();
    }

    @Test
    void probesGoMostlyToTheNearestAlternativeSourceAndOccasionallyToFartherOnes() {
        Leg leg = withoutFirstChunk("n4");
        List<NodeId> rivals = new ArrayList<>();
        for (int i = 0; i < 13; i++) {
            reviewNow(leg, probe -> false).forEach(probe -> rivals.add(probe.peer()));
        }
        assertThat(rivals).isEqualTo(ids("n3 n3 n3 n3 n3 n2 n3 n3 n3 n3 n3 n3 n3"));

        assertThat(review(leg, 0)).allMatch(probe -> probe.peer().equals(id("n1")));
        assertThat(routes.chain().relays(file)).isEmpty();
    }

    @Test
    void aTransferReturnsToANearerRelayThatHasCaughtUp() {
        review(withoutFirstChunk("n4"), 0);
        Leg leg = begin(file, id("n3"), 19 * MIB, 1);
        leg.received(MIB);
        assertThat(review(leg, 2 * MIB)).noneMatch(probe -> probe.peer().equals(id("n4")));

        time.advance(Duration.ofSeconds(4));
        assertThat(review(leg, 0)).containsExactly(new Probe(id("n4"), file, 18 * MIB, 0));
        assertThat(leg.hasBetterSource()).isTrue();
    }

    @Test
    void aNodeStopsWaitingForARelayThatIsMovedBehindItInTheChain() {
        Route.Relayed route = (Route.Relayed) plan(file, Purpose.NEW_ENTRY, ids("n1"));
        assertThat(route.peers()).isEqualTo(ids("n4 n3 n2 n1"));
        assertThat(route.awaitsBegin(id("n4"))).isTrue();

        routes.chain().arrange(Map.of("n1", "a", "n2", "a", "n3", "a", "n4", "b", "n5", "a"), any -> true);

        assertThat(route.awaitsBegin(id("n4"))).isFalse();
    }

    @Test
    void aPeerThatTimesOutInSeveralStripedFetchesLeavesTheChainForOnePause() {
        for (int fetch = 0; fetch < 3; fetch++) {
            Stripes stripes = Objects.requireNonNull(Stripes.of(id("n1"), ids("n4"), 100 * MIB));
            stripes.retryAfterPause(id("n4"), health.of(id("n4")), PeerRecord.SLOW);
        }
        assertThat(routes.chain().relays(file)).isEqualTo(ids("n3 n2"));

        time.advance(Duration.ofSeconds(4));
        assertThat(routes.chain().relays(file)).isEqualTo(ids("n4 n3 n2"));
    }

    @Test
    void workersThatCatchUpAvoidBusyAndFailedPeers() {
        List<NodeId> candidates = ids("n1 n2 n3 n4");
        health.failed(id("n4"));
        assertThat(plan(file, Purpose.CATCH_UP, candidates).peers()).startsWith(id("n1"));

        for (NodeId next : ids("n2 n3 n2 n3")) {
            Route route = plan(file, Purpose.CATCH_UP, candidates);
            assertThat(route.peers()).startsWith(next);
            route.release();
        }
    }

    @Test
    void aPeerThatLackedAFileIsLeftOutForASecond() {
        List<NodeId> candidates = ids("n1 n2");
        health.lackedFile(id("n1"));
        health.responded(id("n1"));
        assertThat(plan(file, Purpose.CATCH_UP, candidates).stripePeers()).containsExactly(id("n2"));

        time.advance(Duration.ofSeconds(1));
        assertThat(plan(file, Purpose.CATCH_UP, candidates).stripePeers()).isEqualTo(candidates);
    }

    @Test
    void theEnlargedRequestWindowGrowsByOneChunkPerPeerUpToALimit() {
        Map.of(3, 12, 20, 28, 200, 72).forEach((peers, mib) -> {
            List<NodeId> all =
                    IntStream.range(0, peers).mapToObj(n -> id("n" + n)).toList();

            Stripes stripes = Stripes.of(all.get(0), all, 1_000 * MIB);
            stripes.setWindow(true, BufferLimits.FULL.requestBytes());

            assertThat(stripes.windowBytes()).isEqualTo(mib * MIB);
        });
    }

    /**
     * Starts a fetch whose relay sends nothing during the first two reviews, so that the next review may start a race.
     */
    private Leg withoutFirstChunk(String relay) {
        Leg leg = begin(file, id(relay), 0, 0);
        Probe withoutRace = new Probe(id("n3"), file, 4 * MIB, 0);
        assertThat(review(leg, 0)).containsExactly(withoutRace);
        assertThat(review(leg, 0)).containsExactly(withoutRace);
        assertThat(leg.hasBetterSource()).isFalse();
        return leg;
    }

    /**
     * Runs the next review, in which each probe is answered. The source sends {@code bytes} during each probe that has
     * data.
     */
    private List<Probe> review(Leg leg, long bytes) {
        time.advance(Races.REVIEW_INTERVAL);
        return reviewNow(leg, probe -> {
            leg.received(probe.length() == 0 ? 0 : bytes);
            return true;
        });
    }

    private List<Probe> reviewNow(Leg leg, Predicate<Probe> responses) {
        isSent = responses;
        probes.clear();
        assertDoesNotThrow(leg::review);
        return List.copyOf(probes);
    }

    private boolean probe(NodeId peer, FileEntry entry, long offset, long length, BooleanSupplier cancelled) {
        Probe probe = new Probe(peer, entry, offset, length);
        probes.add(probe);
        return isSent.test(probe);
    }

    private Scheduler.Cancellable schedule(Duration delay, Route.Task review) {
        untilReview = delay;
        return () -> {};
    }

    private Leg begin(FileEntry entry, NodeId source, long position, int earlierLegs) {
        return races.begin(entry, entry, source, position, earlierLegs, this::schedule);
    }

    /** Reports a pull of {@code entry} to the chain, and returns true if the file is relayed. */
    private boolean isRelayed(FileEntry entry) {
        return plan(entry, Purpose.NEW_ENTRY, ids("n1")) instanceof Route.Relayed;
    }

    private Route plan(FileEntry entry, Purpose purpose, List<NodeId> candidates) {
        return routes.plan(List.of(new Wanted(entry, purpose, time.nanoTime(), candidates)))
                .get(0);
    }

    private Routes routesOf(String self) {
        return new Routes(id(self), GROUP, health, (peer, entry, offset, length, isDecided) -> false, time);
    }

    private static FileEntry putBy(String origin) {
        return putBy(origin, 1_000 * MIB);
    }

    private static FileEntry putBy(String origin, long sizeBytes) {
        Lsn lsn = new Lsn(1, 0);
        return new FileEntry(
                FilePath.of("large"), Sha256.OF_EMPTY, sizeBytes, id(origin), Instant.EPOCH, Attributes.NONE, lsn, lsn);
    }

    private static NodeId id(String name) {
        return NodeId.of(name);
    }

    private static List<NodeId> ids(String names) {
        return Stream.of(names.split(" ")).map(NodeId::of).collect(Collectors.toList());
    }
}
