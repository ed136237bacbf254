package io.filereplication.stream;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.fetch.FetchConfig;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.conf.RaftProperties;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class PortProbesTest {
    private final ManualScheduler time = new ManualScheduler();
    private final PortProbes probes =
            new PortProbes(time, new DataConnections("test", new RaftProperties(), null, FetchConfig.defaults()));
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
    void aPortThatClosesIsNoticedInTheNextRound() throws IOException {
        assertThat(probeAfter(Duration.ZERO)).isCompleted();
        port.close();

        assertThat(probeAfter(Duration.ofSeconds(1))).isCompletedExceptionally();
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

    private CompletableFuture<Void> probeAfter(Duration pause) {
        time.advance(pause);
        return probes.connect(address());
    }

    private String address() {
        return port.getInetAddress().getHostAddress() + ":" + port.getLocalPort();
    }
}
