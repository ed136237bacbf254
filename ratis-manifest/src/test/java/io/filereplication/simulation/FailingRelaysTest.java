package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Members behind links relay a large file. All times are virtual. docs/internals/campaigns.md has the command for more
 * seeds.
 */
@Tag("long")
final class FailingRelaysTest {
    @BeforeAll
    static void hearErrors() {
        Simulation.prepare();
    }

    static LongStream seeds() {
        return LongStream.range(0, FailingRelays.SEEDS_FOR_ALL_FAULTS);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void aFailingMemberDelaysTheOthersOnlyForSeconds(long seed) {
        Spread.Plan plan = FailingRelays.plan(seed);

        assertThat(FailingRelays.violations(run(plan))).as("%s", plan).isEmpty();
    }

    /** A relay that merely lacks the file is awaited for at least a second. */
    @Test
    void nobodyWaitsForARelayWithAReadOnlyDisk() {
        Spread.Failure failure = new Spread.Failure(RelayFault.READ_ONLY, Spread.Phase.PUT, 2, 0);

        Spread.Outcome outcome = run(new Spread.Plan(1, 3, 3, 1, 2_000_000, 50_000_000, true, failure));

        assertThat(outcome.violations()).isEmpty();
        assertThat(outcome.put()).isLessThan(1);
    }

    @Test
    void sevenMembersGetAFileMuchFasterThanItsOriginCouldSendSixCopies() {
        Spread.Plan plan = new Spread.Plan(1, 7, 7, 1, 40_000_000, 5_000_000, true, null);

        Spread.Outcome outcome = run(plan);

        assertThat(outcome.violations()).isEmpty();
        assertThat(outcome.originCopies()).isBetween(1.0, 1.5);
        assertThat(outcome.everywhere() / plan.limitSeconds()).isBetween(1.0, 2.2);
    }

    /** At 10 Mbit/s a chunk needs almost a second, and several responses take turns. */
    @Test
    void aTreeOfSmallFilesTakesTheChainBehindSlowLinks() {
        // Single seeds range from 1.45 to 1.8 copies. Without the chain, the origin sends four.
        List<Spread.Outcome> outcomes = LongStream.rangeClosed(1, 3)
                .mapToObj(seed -> run(new Spread.Plan(seed, 5, 5, 200, 12_000_000, 1_250_000, true, null)))
                .toList();

        assertThat(outcomes).flatMap(Spread.Outcome::violations).isEmpty();
        assertThat(outcomes.stream().mapToDouble(Spread.Outcome::originCopies).sum() / 3)
                .isBetween(1.0, 1.8);
    }

    /**
     * The members pull registered files, and a worker needs longer for its batch than any timer of a fast link waits.
     */
    @Test
    void aTreeWithOneCopyTakesTheChainBehindSlowLinks() {
        // Most seeds need 1.3 copies. In about one of eight, the members pass over their relay.
        Spread.Plan plan = new Spread.Plan(2, 4, 4, 100, 16_000_000, 1_250_000, false, null);

        Spread.Outcome outcome = run(plan);

        assertThat(outcome.violations()).isEmpty();
        assertThat(outcome.originCopies()).isBetween(1.0, 1.8);
        assertThat(outcome.everywhere() / plan.limitSeconds()).isLessThan(2);
    }

    @Test
    void newFilesBeyondTheSizeOfTheQueueTakeTheChain() {
        Spread.Plan plan = new Spread.Plan(1, 4, 4, 100, 16_000_000, 5_000_000, false, null);

        try (CarrierPool pool = new CarrierPool("relays")) {
            Spread.Outcome outcome = Spread.run(plan, settings -> settings.queueSize(4), pool, Trace.silent());

            assertThat(outcome.violations()).isEmpty();
            assertThat(outcome.originCopies()).isBetween(1.0, 1.5);
            assertThat(outcome.everywhere() / plan.limitSeconds()).isLessThan(2);
        }
    }

    @Test
    void aSlowLinkIsNoSilence() {
        Spread.Plan plan = new Spread.Plan(1, 3, 3, 1, 20_000_000, 750_000, true, null);

        Spread.Outcome outcome = run(plan);

        assertThat(outcome.violations()).isEmpty();
        assertThat(outcome.originCopies()).isBetween(1.0, 1.4);
    }

    @Test
    void twentyListenersDoNotSlowAPut() {
        Spread.Outcome alone = run(new Spread.Plan(1, 3, 3, 1, 5_000_000, 5_000_000, true, null));
        Spread.Outcome heard = run(new Spread.Plan(1, 23, 3, 1, 5_000_000, 5_000_000, true, null));

        assertThat(heard.violations()).isEmpty();
        assertThat(heard.put()).isLessThan(1.15 * alone.put());
    }

    private static Spread.Outcome run(Spread.Plan plan) {
        try (CarrierPool pool = new CarrierPool("relays")) {
            return Spread.run(plan, pool, Trace.silent());
        }
    }
}
