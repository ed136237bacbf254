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
import io.filereplication.time.ManualScheduler;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.BooleanSupplier;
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
    private static final FileEntry FILE = files(1, SIZE).get(0);

    private final ManualScheduler time = new ManualScheduler();
    private final PeerHealth health = new PeerHealth(time);
    private final Membership group = () -> Set.of(ORIGIN, RELAY, SELF);
    /** This node hashes 1 GB per second. */
    private final HoldRouter router =
            new HoldRouter(new Chain(SELF, group, health, time), health, this::probe, time, () -> 1);

    private int roundTripMillis;
    private int probes;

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
        assertThat(router.arrivesQuickly(FILE, SIZE)).isFalse();

        countRelayed(1, 200, 0);
        assertThat(router.arrivesQuickly(FILE, 4L * SIZE)).isTrue();
        assertThat(router.arrivesQuickly(FILE, 6L * SIZE)).isFalse();
    }

    @Test
    void theRelayIsUsedAsSoonAsTheBurstOfABandwidthLimitEnds() {
        countRelayed(3, 1, 1);

        assertThat(countRelayed(10, 80, 80)).isEqualTo(9);
    }

    @Test
    void afterAnOverdueRelayAFetchOfUpToTwoSecondsCountsAsQuick() {
        countRelayed(1, 300, 0);
        nextRoute().reroute();

        assertThat(router.arrivesQuickly(FILE, 6L * SIZE)).isTrue();
        assertThat(router.arrivesQuickly(FILE, 7L * SIZE)).isFalse();
    }

    @ParameterizedTest
    @CsvSource({"3, 200", "100, 400", "500, 900", "2000, 1000"})
    void theTimeoutOfARelayDependsOnTheDurationOfADirectFetch(int directMillis, int timeoutMillis) {
        countRelayed(1, directMillis, 0);
        Route.Relayed route = nextRoute();

        time.advance(Duration.ofMillis(timeoutMillis - 1));
        assertThat(watch(route).hasBetterSource()).isFalse();
        time.advance(Duration.ofMillis(1));
        assertThat(watch(route).hasBetterSource()).isTrue();
    }

    @Test
    void theFetchAfterAnOverdueOneBypassesTheRelay() {
        countRelayed(1, 40, 0);
        Route.Relayed route = nextRoute();
        assertThat(route.peers()).containsExactly(RELAY, ORIGIN);

        route.reroute();

        assertThat(nextRoute().peers()).containsExactly(ORIGIN);
    }

    @Test
    void anUnreachableRelayIsNotTried() {
        countRelayed(1, 40, 0);
        health.failed(RELAY);

        assertThat(nextRoute().peers()).containsExactly(ORIGIN);
    }

    @Test
    void aDistantOriginWithAFastLinkNeedsNoRelay() {
        roundTripMillis = 100;
        health.of(ORIGIN).onRoundTrip(Duration.ofMillis(100).toNanos());

        assertThat(countRelayed(100, 101, 202)).isZero();
    }

    @Test
    void aDistantRelayIsNotLateWhileItsTcpWindowGrows() {
        roundTripMillis = 100;

        assertThat(countRelayed(100, 140, 700)).isGreaterThan(95);
        assertThat(countRelayed(100, 140, 1_500)).isLessThan(10);
    }

    @Test
    void aSlowHandshakeDoesNotExcuseASlowRelay() {
        roundTripMillis = 1;
        health.of(ORIGIN).onRoundTrip(Duration.ofMillis(300).toNanos());

        assertThat(countRelayed(100, 30, 120)).isLessThan(10);
        assertThat(probes).as("one probe per second").isEqualTo(4);
    }

    private boolean probe(NodeId peer, FileEntry entry, long offset, long length, BooleanSupplier cancelled) {
        probes++;
        health.of(peer).onRoundTrip(Duration.ofMillis(roundTripMillis).toNanos());
        return true;
    }

    private Route.Watch watch(Route.Relayed route) {
        return route.watch(route.peers().get(0), 0, FILE, (delay, task) -> {
            assertDoesNotThrow(task::run);
            return () -> {};
        });
    }

    /** Performs fetches of the given durations, and returns how many of them have used the relay. */
    private int countRelayed(int fetches, int directMillis, int relayedMillis) {
        int relayed = 0;
        for (int i = 0; i < fetches; i++) {
            Route.Relayed route = nextRoute();
            boolean isRelayed = route.isRelay(RELAY);
            time.advance(Duration.ofMillis(isRelayed ? relayedMillis : directMillis));
            try (Route.Watch watch = watch(route)) {
                watch.received(SIZE);
            }
            relayed += isRelayed ? 1 : 0;
        }
        return relayed;
    }

    private Route.Relayed nextRoute() {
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
