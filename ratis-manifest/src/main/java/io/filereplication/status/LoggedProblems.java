package io.filereplication.status;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.log.NodeLog;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs when a problem of a group's status begins, and when its code has left the status. A text may change at each
 * poll, for example because another member has confirmed it, so a code that lasts is logged at most once per
 * {@link NodeLog#SUMMARY_INTERVAL}. Not thread-safe.
 */
public final class LoggedProblems {
    private static final Logger LOG = LoggerFactory.getLogger(LoggedProblems.class);
    /** These codes need no action, so they are logged at INFO. */
    private static final Set<Code> HARMLESS = Set.of(Code.CATCHING_UP, Code.JOINING, Code.PULLING_PAUSED);

    private final NodeLog log;
    private final Ticker time;
    private final Predicate<Problem> claim;
    private final Map<Code, Episode> episodes = new EnumMap<>(Code.class);

    /** {@code claim} is called just before a problem is logged, and returns false if the log has the line already. */
    public LoggedProblems(NodeLog log, Ticker time, Predicate<Problem> claim) {
        this.log = log;
        this.time = time;
        this.claim = claim;
    }

    /** How long a code can last in a healthy start, election, stop or change of members. */
    private static Duration usualDuration(Code code) {
        return switch (code) {
            case NO_LEADER, CATCHING_UP, AWAITING_GROUP, AWAITING_LEADER, RAFT_STOPPED, REMOVED, FILE_GROUP_REMOVED ->
                Duration.ofSeconds(10);
            case MEMBERS_DIFFER -> Duration.ofMinutes(1);
            default -> Duration.ZERO;
        };
    }

    /** Call this once a second. While {@code isStarting} is true, the usual duration of a code does not run. */
    public void update(List<Problem> present, boolean isStarting) {
        Map<Code, List<Problem>> byCode = present.stream().collect(Collectors.groupingBy(Problem::code));
        episodes.forEach((code, episode) -> {
            if (!byCode.containsKey(code) && !episode.logged.isEmpty()) {
                log.info(LOG, "no longer has the problem [{}]", code.id());
            }
        });
        episodes.keySet().retainAll(byCode.keySet());
        byCode.forEach((code, problems) -> {
            Episode episode = episodes.get(code);
            if (episode == null || (isStarting && episode.logged.isEmpty())) {
                episode = new Episode(usualDuration(code));
                episodes.put(code, episode);
            }
            episode.update(problems);
        });
    }

    private void write(Problem problem) {
        if (HARMLESS.contains(problem.code())) {
            log.info(LOG, "{} [{}]", problem.sentence(), problem.code().id());
        } else {
            log.warn(LOG, "{} [{}]", problem.sentence(), problem.code().id());
        }
    }

    /** The time for which one code stays in the status. */
    private final class Episode {
        private long dueNanos;
        /** The problems at the time of the last line; empty before the first one. */
        private List<Problem> logged = List.of();

        Episode(Duration delay) {
            dueNanos = time.nanoTime() + delay.toNanos();
        }

        void update(List<Problem> present) {
            if (time.nanoTime() - dueNanos < 0) {
                return;
            }
            List<Problem> due = present.stream()
                    .filter(problem -> !logged.contains(problem) && claim.test(problem))
                    .toList();
            if (!due.isEmpty()) {
                due.forEach(LoggedProblems.this::write);
                logged = present;
                dueNanos = time.nanoTime() + NodeLog.SUMMARY_INTERVAL.toNanos();
            }
        }
    }
}
