package io.filereplication.status;

import io.filereplication.Problem;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Ticker;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Selects the problems that get a line in the log. A problem is logged once while it lasts. Its text may change at each
 * poll, for example because another member has confirmed it, so a code that lasts is logged at most once per
 * {@link NodeLog#SUMMARY_INTERVAL}. Not thread-safe.
 */
public final class LoggedProblems {
    private final Ticker time;
    private final Set<Problem> logged = new HashSet<>();
    private final Map<Problem.Code, Long> loggedNanos = new EnumMap<>(Problem.Code.class);

    public LoggedProblems(Ticker time) {
        this.time = time;
    }

    /** Returns those of the {@code present} problems that the caller must log now. */
    public List<Problem> toWarnOf(List<Problem> present) {
        long now = time.nanoTime();
        logged.retainAll(present);
        loggedNanos.keySet().retainAll(present.stream().map(Problem::code).toList());
        loggedNanos.values().removeIf(at -> now - at >= NodeLog.SUMMARY_INTERVAL.toNanos());
        List<Problem> due = present.stream()
                .filter(problem -> !logged.contains(problem) && !loggedNanos.containsKey(problem.code()))
                .toList();
        logged.addAll(due);
        due.forEach(problem -> loggedNanos.put(problem.code(), now));
        return due;
    }
}
