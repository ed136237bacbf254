package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.fetch.HoldRouter.Route;
import io.filereplication.time.ManualScheduler;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The router of the last member of the chain n1, n2, n3. */
final class HoldRouterTest {
    private static final NodeId ORIGIN = NodeId.of("n1");
    private static final NodeId RELAY = NodeId.of("n2");
    private static final NodeId SELF = NodeId.of("n3");
    private static final int KIB = 1 << 10;
    private static final int SIZE = 256 * KIB;

    private final ManualScheduler time = new ManualScheduler();
    private final PeerHealth health = new PeerHealth(time);
    private final Membership group = () -> Set.of(ORIGIN, RELAY, SELF);
    /** This node hashes 1 GB per second. */
    private final HoldRouter router = new HoldRouter(new Chain(SELF, group, health, time), group, time, () -> 1);

    @Test
    void holdsOfUpTo128KibAndHoldsOfTinyFilesAreNotRelayed() {
        assertThat(router.route(files(1, 128 * KIB))).isNull();
        assertThat(router.route(files(128, 4 * KIB))).isNull();
        assertThat(router.route(files(1, 128 * KIB + 1))).isNotNull();
        assertThat(router.route(files(3, 64 * KIB))).isNotNull();
    }

    @Test
    void almostAllFetchesUseAHealthyRelayAndAFewMeasureTheOrigin() {
        assertThat(countRelayed(1_000, 40, 45)).isBetween(990, 999);
    }

    @Test
    void aFastNetworkUsesNoRelayUntilItsLinksBecomeTheLimit() {
        assertThat(countRelayed(100, 1, 1)).isZero();

        assertThat(countRelayed(100, 5, 5)).isGreaterThan(80);
    }

    @Test
    void oneLateFetchDoesNotBypassTheRelay() {
        countRelayed(2, 40, 45);

        assertThat(countRelayed(1, 40, 150)).isOne();
        assertThat(countRelayed(4, 40, 45)).isEqualTo(4);
    }

    @Test
    void aSlowRelayIsRarelyUsedUntilItHasRecovered() {
        countRelayed(100, 40, 45);

        assertThat(countRelayed(20, 30, 120)).isLessThan(5);
        assertThat(countRelayed(1_000, 30, 120)).isLessThan(12);

        countRelayed(130, 40, 45);
        assertThat(countRelayed(100, 40, 45)).isGreaterThan(95);
    }

    @Test
    void aSlowRelayIsBypassedEvenIfTheFirstDirectFetchWasSlower() {
        countRelayed(1, 2_000, 0);

        assertThat(countRelayed(100, 30, 120)).isLessThan(20);
    }

    @Test
    void bytesArriveQuicklyOnlyIfAMeasuredFetchWouldBringThemWithinASecond() {
        assertThat(router.arrivesQuickly(ORIGIN, SIZE)).isFalse();

        countRelayed(1, 200, 0);
        assertThat(router.arrivesQuickly(ORIGIN, 4L * SIZE)).isTrue();
        assertThat(router.arrivesQuickly(ORIGIN, 6L * SIZE)).isFalse();
    }

    @Test
    void theRelayIsUsedAsSoonAsTheBurstOfABandwidthLimitEnds() {
        countRelayed(3, 1, 1);

        assertThat(countRelayed(10, 80, 80)).isEqualTo(9);
    }

    @Test
    void afterAnOverdueRelayAFetchOfUpToTwoSecondsCountsAsQuick() {
        countRelayed(1, 300, 0);
        nextRoute().onOverdue();

        assertThat(router.arrivesQuickly(ORIGIN, 6L * SIZE)).isTrue();
        assertThat(router.arrivesQuickly(ORIGIN, 7L * SIZE)).isFalse();
    }

    @ParameterizedTest
    @CsvSource({"2, 200", "100, 400", "500, 900", "2000, 1000"})
    void theTimeoutOfARelayDependsOnTheDurationOfADirectFetch(int directMillis, int timeoutMillis) {
        countRelayed(1, directMillis, 0);
        Route route = nextRoute();

        time.advance(Duration.ofMillis(timeoutMillis - 1));
        assertThat(route.isOverdue()).isFalse();
        time.advance(Duration.ofMillis(1));
        assertThat(route.isOverdue()).isTrue();
    }

    @Test
    void theFetchAfterAnOverdueOneBypassesTheRelay() {
        countRelayed(1, 40, 0);
        Route route = nextRoute();
        assertThat(route.peers()).containsExactly(RELAY, ORIGIN);

        route.onOverdue();

        assertThat(nextRoute().peers()).containsExactly(ORIGIN);
    }

    @Test
    void anUnreachableRelayIsNotTried() {
        countRelayed(1, 40, 0);
        health.failed(RELAY);

        assertThat(nextRoute().peers()).containsExactly(ORIGIN);
    }

    /** Performs fetches of the given durations, and returns how many of them have used the relay. */
    private int countRelayed(int fetches, int directMillis, int relayedMillis) {
        int relayed = 0;
        for (int i = 0; i < fetches; i++) {
            Route route = nextRoute();
            boolean isRelayed = route.isRelay(RELAY);
            time.advance(Duration.ofMillis(isRelayed ? relayedMillis : directMillis));
            route.onReceived(route.peers().get(0), SIZE);
            relayed += isRelayed ? 1 : 0;
        }
        return relayed;
    }

    private Route nextRoute() {
        return Objects.requireNonNull(router.route(files(1, SIZE)));
    }

    private static List<FileEntry> files(int count, long sizeBytes) {
        Lsn lsn = new Lsn(0, 0);
        return Collections.nCopies(
                count,
                new FileEntry(
                        FilePath.of("f"),
                        Sha256.OF_EMPTY,
                        sizeBytes,
                        ORIGIN,
                        Instant.EPOCH,
                        Attributes.NONE,
                        lsn,
                        lsn));
    }
}
