package io.filereplication.membership;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.testing.Tier;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Simulates the disks of a group in steps of 10 ms. The leader is n0, and each writer waits for its last commit. */
final class LogPaceTest {
    private static final int FAST = 10;
    private static final int SLOW = 1_500;

    private final LogPace pace = new LogPace();
    private final Random random = new Random(1);
    private final Disk[] disks =
            IntStream.range(0, 5).mapToObj(any -> new Disk()).toArray(Disk[]::new);
    private long appended;

    /** Writes all entries that wait with one fsync, whose time varies by a fifth. */
    private final class Disk {
        long flushed;
        long flushing;
        int remainingMillis;

        void step(int fsyncMillis) {
            remainingMillis -= 10;
            if (remainingMillis <= 0) {
                flushed = flushing;
                flushing = appended;
                remainingMillis = flushing > flushed ? (int) (fsyncMillis * (0.9 + 0.2 * random.nextDouble())) : 0;
            }
        }
    }

    /** Returns the first verdict against the leader, or none. */
    private Set<NodeId> run(int seconds, int writers, int... fsyncMillis) {
        List<Disk> group = List.of(disks).subList(0, fsyncMillis.length);
        for (int second = 0; second < seconds && pace.fasterVoters().isEmpty(); second++) {
            for (int step = 0; step < 100; step++) {
                long ofQuorum =
                        group.stream().mapToLong(disk -> disk.flushed).sorted().toArray()[(group.size() - 1) / 2];
                if (appended - Math.min(ofQuorum, disks[0].flushed) < writers && random.nextInt(5) == 0) {
                    appended++;
                }
                IntStream.range(0, group.size()).forEach(i -> disks[i].step(fsyncMillis[i]));
            }
            Map<NodeId, Long> written = new HashMap<>();
            IntStream.range(0, group.size()).forEach(i -> written.put(id(i), i == 0 ? -1 : disks[i].flushed));
            pace.update(appended, disks[0].flushed, written);
        }
        return pace.fasterVoters();
    }

    private static NodeId id(int number) {
        return NodeId.of("n" + number);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3, 50})
    void aSlowLeaderIsFoundWithinThirteenSecondsAndForgivenAfterARepair(int writers) {
        assertThat(run(60, writers, FAST, FAST, FAST)).isEmpty();

        assertThat(run(13, writers, SLOW, FAST, FAST)).containsExactlyInAnyOrder(id(1), id(2));

        for (int second = 0; second < 6; second++) {
            pace.update(appended, appended, Map.of(id(0), -1L, id(1), appended, id(2), appended));
        }
        assertThat(pace.fasterVoters()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3, 50})
    @Tag("slow")
    void equallySlowDisksAreNoReasonToHandOver(int writers) {
        for (int millis : List.of(300, 700, 1_000, SLOW, 4_000)) {
            assertThat(run(Tier.choose(600, 3_600), writers, millis, millis, millis))
                    .as("%d ms", millis)
                    .isEmpty();
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3, 50})
    void theFasterVotersMustBeAQuorumWithoutTheLeader(int writers) {
        assertThat(run(600, writers, SLOW, SLOW, FAST)).isEmpty();
        assertThat(run(600, writers, SLOW, FAST)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {3, 50})
    void aSlowFollowerIsNoSuccessor(int writers) {
        assertThat(run(13, writers, SLOW, FAST, 2 * SLOW, FAST, FAST)).containsExactlyInAnyOrder(id(1), id(3), id(4));
    }

    @Test
    void aLogThatHangsIsNotSlow() {
        assertThat(run(60, 3, 100_000, FAST, FAST)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3, 50})
    void singleStallsOfFiveSecondsAreTolerated(int writers) {
        for (int stall = 0; stall < 20; stall++) {
            run(1, writers, 5_000, FAST, FAST);
            assertThat(run(20, writers, FAST, FAST, FAST)).isEmpty();
        }
    }
}
