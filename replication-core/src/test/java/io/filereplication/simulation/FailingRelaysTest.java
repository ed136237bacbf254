package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Members behind links relay a large file. All times are virtual. CONTRIBUTING.md has the command for more seeds. */
final class FailingRelaysTest {
    @BeforeAll
    static void hearErrors() {
        LoggedErrors.listen();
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

    @Test
    void sevenMembersGetAFileMuchFasterThanItsOriginCouldSendSixCopies() {
        Spread.Plan plan = new Spread.Plan(1, 7, 40_000_000, 5_000_000, true, null);

        Spread.Outcome outcome = run(plan);

        assertThat(outcome.violations()).isEmpty();
        assertThat(outcome.originCopies()).isBetween(1.0, 1.5);
        assertThat(outcome.everywhere() / plan.limitSeconds()).isBetween(1.0, 2.2);
    }

    private static Spread.Outcome run(Spread.Plan plan) {
        try (CarrierPool pool = new CarrierPool("relays")) {
            return Spread.run(plan, pool, Trace.silent());
        }
    }
}
