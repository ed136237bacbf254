package io.filereplication.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.log.NodeLog;
import io.filereplication.time.ManualScheduler;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The failure of a peer and its recovery are each logged once. The simple logger writes to {@link System#err}. */
class PeerFailureLogTest {
    private static final NodeId PEER = NodeId.of("n2");

    private final ManualScheduler time = new ManualScheduler();
    private final PeerFailureLog failureLog =
            new PeerFailureLog(NodeLog.of(GroupId.of("00000000-0000-0000-0000-00000000a1b2"), time), time);
    private final ByteArrayOutputStream written = new ByteArrayOutputStream();
    private final PrintStream before = System.err;

    @BeforeEach
    void listen() {
        System.setErr(new PrintStream(written, true, StandardCharsets.UTF_8));
    }

    @AfterEach
    void stop() {
        System.setErr(before);
    }

    @Test
    void anOutageLogsOneLineAtItsStartAndOneAtItsEnd() {
        for (int i = 0; i < 100; i++) {
            failureLog.unreachable(PEER, "No way");
            time.advance(NodeLog.SUMMARY_INTERVAL.dividedBy(2));
        }
        failureLog.responded(PEER);
        failureLog.responded(PEER);

        assertThat(lines()).hasSize(2);
        assertThat(lines().get(0)).contains("INFO").contains("cannot reach n2").contains("No way");
        assertThat(lines().get(1)).contains("INFO").contains("n2 answers again");
    }

    @Test
    void nothingIsLoggedForAHealthyPeer() {
        failureLog.responded(PEER);

        assertThat(lines()).isEmpty();
    }

    @Test
    void aFlappingPeerIsLoggedOnceAMinute() {
        for (int i = 0; i < 600; i++) {
            failureLog.unreachable(PEER, "No way");
            failureLog.responded(PEER);
            time.advance(NodeLog.SUMMARY_INTERVAL.dividedBy(60));
        }

        assertThat(lines()).hasSize(20);
    }

    @Test
    void anAuthenticationFailureLogsAWarningEvenIfThePeerWasUnreachableBefore() {
        failureLog.unreachable(PEER, "No way");
        for (int i = 0; i < 100; i++) {
            failureLog.proofFailed(PEER, "another secret");
            failureLog.unreachable(PEER, "No way");
        }

        assertThat(lines()).hasSize(2);
        assertThat(lines().get(1)).contains("WARN").contains("authentication with n2 failed");
    }

    private List<String> lines() {
        return written.toString(StandardCharsets.UTF_8).lines().toList();
    }
}
