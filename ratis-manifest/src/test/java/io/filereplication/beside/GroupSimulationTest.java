package io.filereplication.beside;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.testing.Tier;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/** Runs seeds of {@link GroupSimulation}, and shows that they find the violation of each rule without its guard. */
class GroupSimulationTest {
    private static final int MAX_SEEDS_FOR_A_BUG = 10_000;
    /** Seeds at this distance have the same kind of program and of servers. */
    private static final int SEED_KINDS = 10;

    /** Each bug changes the facts that the rules see, or their result. */
    enum Bug {
        NO_RECALL(
                "Rule 2",
                23,
                facts -> NextStep.of(facts) instanceof Step.Wait wait
                        ? new Step.Wait(wait.pace(), wait.reason(), List.of(), wait.change())
                        : NextStep.of(facts)),
        NO_WAIT_AT_CLOSE("Rule 2", 108, NextStep::of),
        NO_RELEASE(
                "Rule 3",
                1,
                facts -> NextStep.of(facts) instanceof Step.Release
                        ? new Step.Wait(Step.Pace.SOON)
                        : NextStep.of(facts)),
        ANY_LOG_IS_OPENED(
                "Rule 4",
                2,
                facts -> facts.record().origin().mayBeOutdated()
                        ? new Step.Store(
                                facts.record().with(facts.record().origin().upToDate()))
                        : NextStep.of(facts)),
        SILENT_SERVERS_ARE_IGNORED("Rule 5", 135, facts -> NextStep.of(withForce(facts))),
        NO_PROOF_IS_STORED(
                "Rule 6",
                13,
                facts -> NextStep.of(facts) instanceof Step.Store store
                                && store.record().state() == GroupRecord.State.LEFT
                        ? new Step.Rest()
                        : NextStep.of(facts));

        private final String rule;
        /** The first seed that has found the bug. After a change, the search continues from there. */
        private final long seed;

        @SuppressWarnings("ImmutableEnumChecker") // The functions have no state.
        private final Function<Facts, Step> rules;

        Bug(String rule, long seed, Function<Facts, Step> rules) {
            this.rule = rule;
            this.seed = seed;
            this.rules = rules;
        }
    }

    @Test
    void theRulesHoldInTheSeedsOfEachBuild() {
        run(1, 10);
    }

    @Test
    @Tag("slow")
    void theRulesHoldInManySeeds() {
        run(Long.getLong("beside.first", 11), Integer.getInteger("beside.seeds", Tier.choose(100, 1_100)));
    }

    /** A member without a log returns first, while a former member still offers the history of an earlier group. */
    @Test
    void aFormerMemberDoesNotReplaceFilesThatAreReturning() {
        run(10_509, 1);
    }

    @ParameterizedTest(name = "{1}")
    @CsvSource({
        "1105251, an outvoted founder has a vote that the first election needs",
        "1403026, only a removal can restore the record of a former member",
        "1705024, a founder that the group has not reached has an earlier log",
        "1710416, the leader of an earlier group sends an invitation",
        "1821914, the group returns before it adds a founder that it has not reached"
    })
    void aGroupThatChangesBeforeItsFirstPutGetsItsOwnHistory(long seed, String situation) {
        assertThat(violationIn(seed, NextStep::of, true)).as(situation).isEmpty();
    }

    private static void run(long first, int count) {
        LongStream.range(first, first + count)
                .parallel()
                .forEach(seed -> assertThat(violationIn(seed, NextStep::of, true))
                        .as("the violation in seed %d", seed)
                        .isEmpty());
    }

    @ParameterizedTest
    @EnumSource(Bug.class)
    @Tag("slow")
    void theSearchFindsAPlantedBug(Bug bug) {
        assertThat(LongStream.iterate(bug.seed, seed -> seed + SEED_KINDS)
                        .limit(MAX_SEEDS_FOR_A_BUG)
                        .mapToObj(seed -> violationIn(seed, bug.rules, bug != Bug.NO_WAIT_AT_CLOSE))
                        .flatMap(Optional::stream)
                        .anyMatch(violation -> violation.startsWith(bug.rule)))
                .isTrue();
    }

    private static Optional<String> violationIn(long seed, Function<Facts, Step> rules, boolean waitsAtClose) {
        try {
            new GroupSimulation(seed, rules, waitsAtClose).run();
            return Optional.empty();
        } catch (GroupSimulation.Violation e) {
            return Optional.of(e.getMessage());
        }
    }

    private static Facts withForce(Facts facts) {
        Set<Facts.Request> requests = EnumSet.of(Facts.Request.FORCE);
        requests.addAll(facts.requests());
        return new Facts(
                facts.self(),
                facts.id(),
                facts.kind(),
                facts.followsMembers(),
                facts.local(),
                facts.record(),
                facts.survey(),
                facts.earlier(),
                facts.committedFiles(),
                requests);
    }
}
