package io.filereplication.beside;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Problem;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import io.filereplication.status.LoggedProblems;
import io.filereplication.testing.CapturedLog;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The status and the log of the servers while the files follow a change of members. */
class MoveStatusTest extends ScriptedCluster {
    private static final String DIFFERENT = "have different members";

    @Test
    void aHealthyMoveShowsInTheStatusButLogsNoWarning() {
        try (CapturedLog log = new CapturedLog()) {
            moveToStalledServer();
            cluster.time.pass(Duration.ofSeconds(2));
            assertThat(statusOf(n1)).contains(DIFFERENT, "Do not switch off n1").doesNotContain("No leader");

            cluster.time.pass(Duration.ofSeconds(20));
            remove(n1);
            cluster.time.pass(Duration.ofSeconds(20));
            assertThat(statusOf(n1)).contains("has left this server");
            resume();
            assertServesGroup(n2);
            cluster.time.pass(Duration.ofMinutes(2));

            assertThat(log.warnings()).isEmpty();
        }
    }

    @Test
    void aMoveThatIsStuckForAMinuteLogsAWarning() {
        try (CapturedLog log = new CapturedLog()) {
            moveToStalledServer();

            cluster.time.pass(Duration.ofSeconds(65));

            assertThat(log.warnings()).singleElement().asString().contains(DIFFERENT, "Do not switch off n1");
        }
    }

    @Test
    void aStuckMoveAlsoLogsAWarningAfterTheGroupHasLeft() {
        try (CapturedLog log = new CapturedLog()) {
            moveToStalledServer();
            remove(n1);

            cluster.time.pass(Duration.ofSeconds(65));

            assertThat(log.warnings()).singleElement().asString().contains("has left this server");
        }
    }

    @Test
    void stoppingTheOldServerTooEarlyReportsThatTheFilesLackALeader() {
        create(n1, n2);
        assertServesGroup(n1);
        Stream.of(n1, n2).forEach(server -> stalled.add(server.peer.getId()));
        configure(n2);
        n1.stop();
        resume();

        cluster.time.pass(Duration.ofSeconds(10));

        assertThat(statusOf(n2))
                .contains("No leader of the file group", "start n1")
                .doesNotContain(Following.CHANGING);
    }

    @Test
    void anElectionOfTheApplicationAsksToStartOnlyAServerThatIsDown() {
        create(n1);
        assertServesGroup(n1);
        stalled.add(n2.peer.getId());
        add(n2, voters());
        configure(n1, n2);
        for (FakeServer server : List.of(n1, n2)) {
            server.application().isPaused = true;
            server.application().handOver();
        }

        cluster.time.pass(Duration.ofSeconds(10));
        assertThat(statusOf(n1)).contains("normal during an election").doesNotContain("start");

        n2.stop();
        cluster.time.pass(Duration.ofSeconds(10));
        assertThat(statusOf(n1)).contains("If this lasts, start n2");
    }

    @Test
    void aServerThatJoinsThroughASnapshotSaysThatAllowBootstrapAbandonsFiles() {
        OutageScript script = new OutageScript();

        script.run("create1 put cut stall2 join2 leave1 snapshot join3 leave2 stop12 heal");

        assertThat(script.reasonToWait(script.n3))
                .contains("allowBootstrap()", "abandons any files on a former member")
                .doesNotContain("never were files");
    }

    private void moveToStalledServer() {
        create(n1);
        assertServesGroup(n1);
        stalled.add(n2.peer.getId());
        add(n2, voters());
        configure(n2);
        Ticker time = () -> Duration.ofMillis(cluster.time.millis()).toNanos();
        logEachSecond(n1, new LoggedProblems(NodeLog.of(RaftIds.nodeId(n1.peer), null, time), time, problem -> true));
    }

    /** A fake server has no {@code GroupStatus}, which does this in a real one. */
    private void logEachSecond(FakeServer server, LoggedProblems logged) {
        logged.update(
                server.owner.summary(FakeCluster.ID).membersProblem(null).stream()
                        .toList(),
                false);
        cluster.time.after(Duration.ofSeconds(1), () -> logEachSecond(server, logged));
    }

    private static String statusOf(FakeServer server) {
        return server.owner
                .summary(FakeCluster.ID)
                .membersProblem(null)
                .map(Problem::sentence)
                .orElse("");
    }
}
