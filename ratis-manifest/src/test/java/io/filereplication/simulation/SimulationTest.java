package io.filereplication.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.testing.Tier;
import java.util.stream.LongStream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Several nodes under every fault that we know of, from one seed each; what must be true is asked at every step. */
final class SimulationTest {
    /** Only the nightly run sets other seeds. docs/internals/campaigns.md has the command for many more. */
    private static final long FIRST = Long.getLong("simulation.first", 1);

    private static final long SEEDS = Tier.choose(20, 60);
    private static final long SEEDS_WITH_CALLERS = Tier.choose(8, 25);
    private static final long SEEDS_WITH_STALLS = 6;
    private static final long SEEDS_WITH_PLACEMENTS = 10;
    private static final long SEEDS_WITH_REMOVALS = 6;
    private static final long SEEDS_WITH_MEMBER_CHANGES = 8;
    private static final long SEEDS_WITH_DENIALS = 4;
    /** Few, because large files are slow to simulate. */
    private static final long SEEDS_WITH_MOVES = 6;

    private static final long SEEDS_WITH_UPLOADS = 6;
    private static final long SEEDS_WITH_COMPACTIONS = 20;

    private static final long FIRST_WITH_MOVES = Long.getLong("simulation.first", 50);
    private static final long LEAST_FAULTS = 100 * SEEDS;
    private static final int KERNELS = 2;

    @BeforeAll
    static void hearErrors() {
        Simulation.prepare();
    }

    @Test
    @Tag("slow")
    void everyClusterComesToRestWithExactlyTheRegisteredFiles() {
        SeedRange.Result result = new SeedRange(FIRST, SEEDS, () -> Variant.NONE).run(KERNELS);
        System.out.println(result.table());
        System.out.println(result.summary());

        assertThat(result.reports()).as(result.summary()).isEmpty();
        assertThat(result.table().total()).isGreaterThanOrEqualTo(LEAST_FAULTS);
    }

    @Test
    @Tag("long")
    void movesAndCopiesLoseNoFileAndShareNoInode() {
        SeedRange.Result result = new SeedRange(FIRST_WITH_MOVES, SEEDS_WITH_MOVES, () -> Variant.MOVES).run(KERNELS);

        assertThat(result.reports()).as(result.summary()).isEmpty();
    }

    @Test
    @Tag("long")
    void uploadsInPartsLoseNoFileAndLeaveNoConcatenation() {
        SeedRange.Result result = new SeedRange(FIRST, SEEDS_WITH_UPLOADS, () -> Variant.UPLOADS).run(KERNELS);

        assertThat(result.reports()).as(result.summary()).isEmpty();
    }

    @Test
    @Tag("long")
    void compactionsOfTheJournalBringNoDeletedFileBack() {
        SeedRange.Result result = new SeedRange(FIRST, SEEDS_WITH_COMPACTIONS, () -> Compactions.VARIANT).run(KERNELS);

        assertThat(result.reports()).as(result.summary()).isEmpty();
    }

    @Test
    @Tag("slow")
    void concurrentCallersGetWhatTheApiPromises() {
        SeedRange.Result result = new SeedRange(FIRST, SEEDS_WITH_CALLERS, () -> Variant.CALLERS).run(KERNELS);
        System.out.println(result.summary());

        assertThat(result.reports()).as(result.summary()).isEmpty();
    }

    @Test
    @Tag("long")
    void aStuckMemberSaysSoAndTheOthersMakeProgress() {
        SeedRange.Result result = new SeedRange(FIRST, SEEDS_WITH_STALLS, () -> Variant.STALLS).run(KERNELS);

        assertThat(result.reports()).as(result.summary()).isEmpty();
    }

    @Test
    @Tag("long")
    void viewsShowOnlyWholeChangesWhileFilesAreRegisteredInPlace() {
        SeedRange.Result result = new SeedRange(FIRST, SEEDS_WITH_PLACEMENTS, () -> Placements.VARIANT).run(KERNELS);

        assertThat(result.reports()).as(result.summary()).isEmpty();
    }

    @Test
    @Tag("slow")
    void aRemovedVoterTakesNoOnlyCopyWithIt() {
        SeedRange.Result result = new SeedRange(FIRST, SEEDS_WITH_REMOVALS, () -> VoterRemovals.VARIANT).run(KERNELS);

        assertThat(result.reports()).as(result.summary()).isEmpty();
    }

    @Test
    @Tag("long")
    void sequencesOfMemberChangesLoseNoFile() {
        SeedRange.Result result =
                new SeedRange(FIRST, SEEDS_WITH_MEMBER_CHANGES, () -> MemberChanges.VARIANT).run(KERNELS);

        assertThat(result.reports()).as(result.summary()).isEmpty();
    }

    @Test
    @Tag("long")
    void aVoterThatOnceDeniedAFileDoesNotLeaveWithItsOnlyCopy() {
        SeedRange.Result result =
                new SeedRange(FIRST, SEEDS_WITH_DENIALS, () -> MemberChanges.DENIER_LEAVES).run(KERNELS);

        assertThat(result.reports()).as(result.summary()).isEmpty();
    }

    @Test
    @Tag("long")
    void theSameSeedGivesTheSameTrace() {
        runTwice(1, Placements.VARIANT);
        runTwice(1, VoterRemovals.VARIANT);
        runTwice(1, MemberChanges.VARIANT);
        LongStream.rangeClosed(1, 4).forEach(seed -> runTwice(seed, Variant.NONE));
        LongStream.rangeClosed(1, 4).forEach(seed -> runTwice(seed, Variant.CALLERS));
    }

    @Test
    void aSeedOfEachKindPassesAndRepeats() {
        runTwice(1, Variant.NONE);
        runTwice(4, Variant.CALLERS);
    }

    private static void runTwice(long seed, Variant variant) {
        try (CarrierPool pool = new CarrierPool("again")) {
            Simulation.Outcome once = Simulation.run(seed, variant, pool, Trace.silent());
            Simulation.Outcome again = Simulation.run(seed, variant, pool, Trace.silent());

            assertThat(once.violations()).as("seed %d", seed).isEmpty();
            assertThat(again.trace()).as("seed %d", seed).isEqualTo(once.trace());
            assertThat(again.steps()).as("seed %d", seed).isEqualTo(once.steps());
        }
    }
}
