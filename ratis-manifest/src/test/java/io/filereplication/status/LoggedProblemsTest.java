package io.filereplication.status;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.log.NodeLog;
import io.filereplication.testing.CapturedLog;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

final class LoggedProblemsTest {
    private static final Problem BY_N1 = Code.SPLIT_BRAIN.problem("n1 has another history");
    private static final Problem BY_N2 = Code.SPLIT_BRAIN.problem("n2 has another history");
    private static final Problem NO_LEADER = Code.NO_LEADER.problem("No leader");

    private final Set<Problem> loggedElsewhere = new HashSet<>();
    private long nanos;
    private boolean isStarting;
    private final LoggedProblems logged = new LoggedProblems(
            NodeLog.of(NodeId.of("self"), null, () -> nanos),
            () -> nanos,
            problem -> !loggedElsewhere.contains(problem));

    @ParameterizedTest
    @EnumSource
    void eachCodeHasOneLineWhenItBeginsAndOneWhenItEnds(Code code) {
        boolean isHarmless =
                Set.of(Code.CATCHING_UP, Code.JOINING, Code.PULLING_PAUSED).contains(code);

        assertThat(linesDuring(300, code.problem("It is so")))
                .containsExactly((isHarmless ? "INFO" : "WARN") + " It is so [" + code.id() + "]");
        assertThat(linesDuring(300)).containsExactly("INFO no longer has the problem [" + code.id() + "]");
    }

    @Test
    void anElectionIsLoggedOnlyIfItLastsForTenSeconds() {
        assertThat(linesDuring(10, NO_LEADER)).isEmpty();
        assertThat(linesDuring(1)).isEmpty();
        assertThat(linesDuring(10, NO_LEADER)).isEmpty();

        assertThat(linesDuring(1, NO_LEADER)).containsExactly("WARN No leader [no_leader]");
    }

    @Test
    void aLongStartDelaysOnlyTheCodesThatAreNormalInAStart() {
        isStarting = true;
        assertThat(linesDuring(100, NO_LEADER, BY_N1)).containsExactly("WARN " + BY_N1);

        isStarting = false;
        assertThat(linesDuring(9, NO_LEADER, BY_N1)).isEmpty();
        assertThat(linesDuring(1, NO_LEADER, BY_N1)).containsExactly("WARN " + NO_LEADER);
    }

    @Test
    void aProblemWhoseTextChangesIsLoggedOnceAMinute() {
        assertThat(linesDuring(1, BY_N1)).containsExactly("WARN " + BY_N1);
        assertThat(linesDuring(59, BY_N2)).isEmpty();

        assertThat(linesDuring(1, BY_N2)).containsExactly("WARN " + BY_N2);
        assertThat(linesDuring(300, BY_N2)).isEmpty();
    }

    @Test
    void aCodeEndsWithItsLastProblem() {
        assertThat(linesDuring(1, BY_N1, BY_N2)).containsExactly("WARN " + BY_N1, "WARN " + BY_N2);

        assertThat(linesDuring(300, BY_N2)).isEmpty();
        assertThat(linesDuring(1)).hasSize(1);
    }

    @Test
    void aProblemThatReturnsIsLoggedAtOnce() {
        linesDuring(1, BY_N1);
        linesDuring(1);

        assertThat(linesDuring(1, BY_N1)).containsExactly("WARN " + BY_N1);
    }

    @Test
    void aProblemThatAnotherGroupHasLoggedGetsNeitherLine() {
        loggedElsewhere.add(BY_N1);

        assertThat(linesDuring(300, BY_N1)).isEmpty();
        assertThat(linesDuring(1)).isEmpty();
    }

    /** Polls once a second, and returns the level and the message of each line. */
    private List<String> linesDuring(int seconds, Problem... present) {
        try (CapturedLog log = new CapturedLog()) {
            for (int i = 0; i < seconds; i++) {
                logged.update(List.of(present), isStarting);
                nanos += Duration.ofSeconds(1).toNanos();
            }
            return log.lines().stream()
                    .filter(line -> line.contains(" - self: "))
                    .map(line -> line.replaceFirst(".* (\\w+) LoggedProblems - self:", "$1"))
                    .toList();
        }
    }
}
