package io.filereplication.stream;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.fetch.FetchConfig;
import io.filereplication.time.ManualScheduler;
import io.filereplication.workaround.HostNames;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.conf.RaftProperties;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PortProbesTest {
    private final ManualScheduler time = new ManualScheduler();
    private final HostNames names = new HostNames("test", time, Runnable::run);
    private final PortProbes probes = new PortProbes(
            time, names, new DataConnections("test", new RaftProperties(), null, names, FetchConfig.defaults()));
    private final ServerSocket port = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());

    PortProbesTest() throws IOException {}

    @BeforeEach
    void probeOnThisThread() {
        time.executeWith(Runnable::run);
    }

    @AfterEach
    void close() throws IOException {
        port.close();
    }

    @Test
    void aPortThatClosesIsNoticedInTheNextCommonRound() throws IOException {
        assertThat(probeAfter(Duration.ZERO)).isCompleted();
        port.close();

        assertThat(probeAfter(Duration.ofSeconds(2))).isCompletedExceptionally();
    }

    @Test
    void aProbeBetweenTwoCommonRoundsDoesNotDelayTheNextOne() throws IOException {
        assertThat(probeAfter(Duration.ofMillis(1_900))).isCompleted();
        assertThat(probes.isCommonRound(2)).isFalse();
        port.close();

        assertThat(probeAfter(Duration.ofMillis(100))).isCompletedExceptionally();
        assertThat(probes.isCommonRound(2)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 10, 40})
    void anOpenPortGetsOneConnectionInTwoSecondsFromAnyNumberOfGroups(int groups) {
        assertThat(connectionsInTwentySeconds(groups)).isEqualTo(10);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 10, 40})
    void aClosedPortGetsOneAttemptPerSecondFromAnyNumberOfGroups(int groups) throws IOException {
        port.close();

        assertThat(connectionsInTwentySeconds(groups)).isEqualTo(20);
    }

    @Test
    void aProbeIsSharedUntilItEnds() {
        time.executeWith(never -> {});
        CompletableFuture<Void> first = probeAfter(Duration.ZERO);

        assertThat(probeAfter(Duration.ofSeconds(5))).isSameAs(first).isNotDone();
    }

    @Test
    void allGroupsShareOneConnectionInEachRound() {
        CompletableFuture<Void> first = probeAfter(Duration.ZERO);

        for (int group = 1; group < 40; group++) {
            assertThat(probeAfter(Duration.ofMillis(10))).isSameAs(first);
        }
    }

    @Test
    void aClosedPortIsProbedAgain() throws IOException {
        port.close();
        CompletableFuture<Void> first = probeAfter(Duration.ZERO);

        assertThat(first).isCompletedExceptionally();
        assertThat(probeAfter(Duration.ofSeconds(1))).isNotSameAs(first);
    }

    /** Each group probes once a second at a time of its own, as on a busy server that is starting. */
    private int connectionsInTwentySeconds(int groups) {
        Set<CompletableFuture<Void>> distinct = Collections.newSetFromMap(new IdentityHashMap<>());
        for (int call = 0; call < 20 * groups; call++) {
            distinct.add(probes.connect(address()));
            time.advance(Duration.ofSeconds(1).dividedBy(groups));
        }
        return distinct.size();
    }

    private CompletableFuture<Void> probeAfter(Duration pause) {
        time.advance(pause);
        return probes.connect(address());
    }

    private String address() {
        return port.getInetAddress().getHostAddress() + ":" + port.getLocalPort();
    }
}
