package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.fetch.Chain;
import io.filereplication.simulation.SteadyWriting.Failure;
import io.filereplication.simulation.SteadyWriting.Load;
import io.filereplication.simulation.SteadyWriting.Outcome;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Puts of up to 1 MiB behind links. All times are virtual. docs/internals/campaigns.md has the command for more seeds.
 */
@Tag("long")
final class SteadyWritingTest {
    private static final List<RelayFault> FAULTS = List.of(
            RelayFault.SLOW,
            RelayFault.FROZEN,
            RelayFault.DEAD,
            RelayFault.CUT_OFF,
            RelayFault.PAUSED,
            RelayFault.FULL,
            RelayFault.READ_ONLY);

    /** A member tries a failed relay this often before it avoids the relay for more fetches than a run has. */
    private static final int LATE_FETCHES = 3;
    /** A fetch waits at most this long for its relay. */
    private static final double RELAY_SECONDS = 1;
    /** The fetch then starts again at the origin, whose link it shares with the writers' other files. */
    private static final double REFETCH_SECONDS = 2.0 * Chain.BATCH_BYTES / SteadyWriting.BYTES_PER_SECOND;

    @BeforeAll
    static void hearErrors() {
        Simulation.prepare();
    }

    @ParameterizedTest
    @CsvSource({"3, 256, 1", "3, 256, 8", "3, 1024, 1", "3, 1024, 4", "5, 256, 1", "5, 256, 8", "5, 1024, 4"})
    void aWriterAmongHealthyMembersSendsLittleMoreThanOneCopy(int voters, int kib, int writers) {
        Load load = new Load(voters, kib, writers);

        // With five voters and several writers, single seeds differ by a tenth of a copy or more.
        double[] copies = LongStream.rangeClosed(1, 5)
                .mapToDouble(seed -> SteadyWriting.run(seed, load, 60 + 10 * writers, true, null)
                        .copies())
                .sorted()
                .toArray();

        assertThat(copies[copies.length / 2]).as("the median").isBetween(1.0, 1.2);
    }

    @Test
    void eightWritersFillMostOfADistantLink() {
        Outcome outcome = SteadyWriting.run(1, new Load(3, 1024, 8, Duration.ofMillis(100)), 80, true, null);

        assertThat(outcome.copies()).isBetween(1.0, 1.15);
        assertThat(outcome.linkShare()).isGreaterThan(0.75);
    }

    @ParameterizedTest
    @CsvSource({"0, 0.9", "200, 0.66"})
    void theRequestsForALargeFileKeepTheLinkBusyAtAnyDistance(int roundTripMillis, double minShare) {
        Load load = new Load(3, 32 << 10, 1, Duration.ofMillis(roundTripMillis));

        assertThat(SteadyWriting.run(1, load, 1, true, null).linkShare()).isGreaterThan(minShare);
    }

    static LongStream seeds() {
        long first = Long.getLong("steady.first", 0);
        return LongStream.range(first, first + Long.getLong("steady.seeds", 2L * FAULTS.size()));
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void aFailingMemberDelaysPutsLittleMoreThanInAGroupWithoutRelays(long seed) {
        SplittableRandom random = new SplittableRandom(seed);
        Load load = new Load(random.nextBoolean() ? 3 : 5, 256 << random.nextInt(3), random.nextBoolean() ? 1 : 4);
        int member = random.nextBoolean() ? 2 : random.nextInt(3, load.voters() + 1);
        Failure failure = new Failure(FAULTS.get(Math.floorMod(seed, FAULTS.size())), member, random.nextInt(3) * 6);
        // The delay of the simulated log varies widely, so the mean of short puts needs more samples.
        int puts = 20 * 1024 / load.kib() + 6 * load.writers();

        Outcome direct = SteadyWriting.run(seed, load, puts, false, failure);
        Outcome relayed = SteadyWriting.run(seed, load, puts, true, failure);

        // Each late fetch can delay one put of each writer. A median would jump, because the latencies of several
        // writers form two clusters.
        assertThat(relayed.meanSeconds(LATE_FETCHES * load.writers()))
                .as("mean of %s with %s", load, failure)
                .isLessThan(1.1 * direct.meanSeconds(0));
        // A queued put waits for the fetch before it, and then for its own.
        double maxDelay = load.writers() == 1 ? RELAY_SECONDS : 2 * (RELAY_SECONDS + REFETCH_SECONDS);
        assertThat(relayed.maxSeconds())
                .as("maximum of %s with %s", load, failure)
                .isLessThan(direct.maxSeconds() + maxDelay);
    }
}
