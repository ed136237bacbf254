package io.filereplication.status;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.log.NodeLog;
import java.util.List;
import org.junit.jupiter.api.Test;

final class LoggedProblemsTest {
    private static final List<Problem> BY_N1 = List.of(Code.REMOVED.problem("removed, as n1 confirms"));
    private static final List<Problem> BY_N2 = List.of(Code.REMOVED.problem("removed, as n2 confirms"));

    private long nanos;
    private final LoggedProblems logged = new LoggedProblems(() -> nanos);

    @Test
    void aProblemWhoseTextChangesIsLoggedOnceAMinute() {
        assertThat(logged.toWarnOf(BY_N1)).isEqualTo(BY_N1);
        assertThat(logged.toWarnOf(BY_N2)).isEmpty();

        nanos += NodeLog.SUMMARY_INTERVAL.toNanos();
        assertThat(logged.toWarnOf(BY_N2)).isEqualTo(BY_N2);

        nanos += NodeLog.SUMMARY_INTERVAL.toNanos();
        assertThat(logged.toWarnOf(BY_N2)).isEmpty();
    }

    @Test
    void aProblemThatReturnsIsLoggedAtOnce() {
        assertThat(logged.toWarnOf(BY_N1)).isEqualTo(BY_N1);
        assertThat(logged.toWarnOf(List.of())).isEmpty();

        assertThat(logged.toWarnOf(BY_N1)).isEqualTo(BY_N1);
    }
}
