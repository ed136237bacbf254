package io.filereplication.status;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Problem.Code;
import io.filereplication.pull.PullNumber;
import io.filereplication.pull.PullerStats;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** A member that is stuck says so within its bound, and one that is only slow or behind stays fit. */
final class NodeHealthTest {
    private static final Path ROOT = Path.of("files");
    private static final RaftHealth.Problem READ_ONLY = NodeHealth.diskFails("Read-only file system", false);

    private final Map<PullNumber, Long> pulls = new EnumMap<>(PullNumber.class);
    private long nanos;
    private boolean followsLog = true;
    private long flushed = 5;
    private List<Long> voters = List.of(-1L, -1L, -1L);
    private long committed = 5;
    private long applied = 5;
    private long caughtUp = 5;
    private long switching;
    private boolean isPutting;
    private Duration silence = Duration.ZERO;
    private final NodeHealth health = new NodeHealth(() -> followsLog, () -> Duration.ZERO, () -> nanos);

    private void pass(int seconds) {
        for (int i = 0; i < seconds; i++) {
            nanos += Duration.ofSeconds(1).toNanos();
            health.update(new NodeHealth.Sample(
                    flushed,
                    voters,
                    committed,
                    applied,
                    caughtUp,
                    new PullerStats(pulls, Map.of()),
                    switching,
                    isPutting,
                    silence));
        }
    }

    private long number(String name) {
        return health.statistics().get(name);
    }

    @Test
    void aNodeCannotStoreWhileAMissingFileHasFoundNoSpaceForFifteenSeconds() {
        pulls.put(PullNumber.WITHOUT_ROOM, 1L);
        pass(15);
        assertThat(health.refusals().cannotStore()).isFalse();
        pass(1);
        assertThat(health.refusals().cannotStore()).isTrue();

        pulls.clear();
        pass(1);

        assertThat(health.refusals().cannotStore()).isFalse();
    }

    @Test
    void aDiskThatHangsIsReportedWithin30SecondsAndUntilItRecovers() {
        health.probing(ROOT);
        pass(22);
        assertThat(health.isFit()).isTrue();

        pass(1);

        assertThat(health.isFit()).isFalse();
        assertThat(number("disk_failing")).isOne();
        assertThat(health.diskProblem().orElseThrow().details().code()).isEqualTo(Code.DISK_FAILS);
        assertThat(health.diskProblem().orElseThrow().sentence()).startsWith("The disk of files hangs");
        health.probed(null);
        assertThat(health.isFit()).isTrue();
    }

    @Test
    void aDiskThatNeeds19SecondsForEachWriteIsFit() {
        for (int probe = 0; probe < 5; probe++) {
            for (Path directory : List.of(ROOT, Path.of("raft"))) {
                health.probing(directory);
                pass(19);
                assertThat(health.isFit()).isTrue();
            }
            health.probed(null);
            pass(3);
        }
    }

    @Test
    void aPauseOfTheProcessBlamesNoDisk() {
        health.probing(ROOT);
        voters = List.of(-1L, 6L, 6L);
        pass(1);
        nanos += Duration.ofMinutes(10).toNanos();
        pass(1);

        assertThat(health.isFit()).isTrue();
    }

    @Test
    void aDiskThatFailsRepeatedlyShowsItsOwnErrorButOneFailureDoesNotCount() {
        for (int probe = 0; probe < 2; probe++) {
            health.probing(ROOT);
            health.probed(READ_ONLY);
            pass(3);
            assertThat(health.isFit()).isTrue();
        }
        health.probing(ROOT);
        health.probed(READ_ONLY);
        pass(60);

        assertThat(health.diskProblem()).contains(READ_ONLY);
        health.probed(null);
        assertThat(health.diskProblem()).isEmpty();
    }

    @Test
    void onlyWorkOrAFailureMakesTheProbeWrite() {
        pass(1);
        assertThat(health.takeWork()).isTrue();
        pass(100);
        assertThat(health.takeWork()).isFalse();

        flushed = committed = applied = caughtUp = 6;
        pass(1);
        assertThat(health.takeWork()).as("a delete").isTrue();
        committed = 7;
        pass(1);
        assertThat(health.takeWork()).as("an entry that is not written").isTrue();
        health.probed(READ_ONLY);
        assertThat(health.takeWork()).isTrue();
    }

    @Test
    void aPutThatHasNotReachedTheLogMakesTheProbeWrite() {
        pass(1);
        assertThat(health.takeWork()).isTrue();

        isPutting = true;
        pass(1);

        assertThat(health.takeWork()).isTrue();
    }

    @Test
    void aLeaderThatAQuorumHasOutrunIsStuckUntilItsLogAdvances() {
        voters = List.of(-1L, 6L, 7L);
        pass(8);
        assertThat(health.isLogStuck()).isFalse();
        pass(1);
        assertThat(health.isLogStuck()).isTrue();

        voters = List.of(-1L, -1L, -1L);
        pass(5);
        assertThat(health.isFit()).isFalse();

        flushed++;
        pass(1);
        assertThat(health.isLogStuck()).isFalse();
        assertThat(health.isFit()).isTrue();
    }

    @Test
    void aLeaderIsNotStuckUnlessTheOthersAreAQuorumWithoutIt() {
        for (List<Long> others : List.of(List.of(-1L, 6L), List.of(-1L, 6L, 5L), List.of(-1L, 6L, 6L, -2L))) {
            voters = others;
            pass(60);
            assertThat(health.isLogStuck()).as("%s", others).isFalse();
        }
    }

    @Test
    void aLeaderStaysIfAllDisksAreSlow() {
        for (int entry = 0; entry < 10; entry++) {
            pass(12);
            voters = List.of(-1L, flushed + 1, flushed + 1);
            pass(7);
            assertThat(health.isFit()).isTrue();
            flushed++;
        }
    }

    @Test
    void aLeaderThatAdvancesStaysAlthoughItIsAlwaysTheLast() {
        voters = List.of(-1L, 1_000L, 1_000L);
        for (int entry = 0; entry < 10; entry++) {
            pass(7);
            assertThat(health.isFit()).isTrue();
            flushed++;
        }
    }

    @Test
    void eachStageReportsItsOwnStall() {
        committed = 7;
        pass(11);
        assertThat(health.statistics())
                .containsEntry("log_stalled_seconds", 10L)
                .containsEntry("apply_stalled_seconds", 0L);

        flushed = 7;
        pass(11);
        assertThat(health.statistics())
                .containsEntry("log_stalled_seconds", 0L)
                .containsEntry("apply_stalled_seconds", 10L);

        applied = 7;
        pulls.put(PullNumber.MISSING, 1L);
        pass(11);
        assertThat(health.statistics())
                .containsEntry("apply_stalled_seconds", 0L)
                .containsEntry("fetch_stalled_seconds", 10L);
        pulls.put(PullNumber.PULLED_BYTES, 1L);
        pass(1);
        assertThat(number("fetch_stalled_seconds")).isZero();

        pulls.put(PullNumber.PUBLISHING, 1L);
        pass(11);
        assertThat(health.statistics())
                .containsEntry("fetch_stalled_seconds", 0L)
                .containsEntry("publish_stalled_seconds", 10L);
        assertThat(number("stale_seconds")).isEqualTo(44);
        assertThat(health.isFit()).as("stalls can hit all members at once").isTrue();
    }

    @Test
    void aDeleteThatHangsStallsPublishingAndMakesTheFilesStale() {
        switching = 1;
        pass(11);
        assertThat(health.statistics())
                .containsEntry("publish_stalled_seconds", 10L)
                .containsEntry("stale_seconds", 10L);

        switching = 2;
        pass(1);
        assertThat(health.statistics())
                .containsEntry("publish_stalled_seconds", 0L)
                .containsEntry("stale_seconds", 0L);
    }

    @Test
    void stalenessIsTheAgeOfTheOldestChangeThatIsNotHere() {
        for (int second = 0; second < 100; second++) {
            committed++;
            pass(1);
        }
        assertThat(number("stale_seconds")).isEqualTo(99);

        caughtUp = committed - 10;
        pass(1);
        assertThat(number("stale_seconds")).isEqualTo(10);

        caughtUp = committed;
        pass(1);
        assertThat(number("stale_seconds")).isZero();
    }

    @Test
    void aNodeThatWasBehindForHoursDoesNotUnderstateItsStaleness() {
        for (int second = 0; second < 10_000; second++) {
            committed++;
            pass(1);
        }
        caughtUp = committed - 100;
        pass(1);

        assertThat(number("stale_seconds")).isGreaterThanOrEqualTo(100);
    }

    @Test
    void aMissingPathAndAMissingLeaderAreStaleToo() {
        pulls.put(PullNumber.OLDEST_MISSING_AGE_MS, 30_000L);
        silence = Duration.ofSeconds(40);
        pass(1);
        assertThat(number("stale_seconds")).isEqualTo(30);

        followsLog = false;
        pass(1);
        assertThat(number("stale_seconds")).isEqualTo(40);
    }
}
