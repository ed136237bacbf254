package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The simulation still finds each {@link KnownFault}, so the list cannot hide a fault that comes back after its fix. */
@Tag("slow")
final class KnownFaultsTest {
    private static final int SEEDS = 400;

    @BeforeAll
    static void hearErrors() {
        LoggedErrors.listen();
    }

    @ParameterizedTest
    @EnumSource
    void findsTheFault(KnownFault fault) {
        SeedRange.Result found = new SeedRange(fault.seed, SEEDS, () -> Variant.CALLERS).runUntil(fault.complaint(), 1);

        assertThat(found.reports())
                .as("If %s is fixed, remove it here and in docs/internals/failures.md", fault)
                .isNotEmpty();
        if (found.seeds() > 1) {
            System.out.println("Update the seed of " + fault + " to " + (fault.seed + found.seeds() - 1));
        }
    }
}
