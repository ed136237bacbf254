package io.filereplication.node.http;

import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.pull.PullNumber;
import io.filereplication.pull.PullerStats;
import io.filereplication.status.RaftHealth;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Computes the health and the readiness of a node, as lists of problems. */
record NodeProbe(ReplicatedGroup group) {
    /** The problems of the status that explain missing files. */
    private static final Set<Code> OF_PULLS =
            Set.of(Code.PULLING_PAUSED, Code.DISK_FULL, Code.DISK_FAILS, Code.PATH_BLOCKED);

    /** The problems that only a restart of the node can fix. */
    List<Problem> needsRestart() {
        return group.raftProblem().filter(RaftHealth.Problem::needsRestart).map(RaftHealth.Problem::details).stream()
                .toList();
    }

    /** The reasons why files may be missing on this node. */
    List<Problem> notReady() {
        List<Problem> reasons = new ArrayList<>();
        group.raftProblem().map(RaftHealth.Problem::details).ifPresent(reasons::add);
        boolean isCaughtUp = group.fullyCaughtUp();
        if (isCaughtUp && group.manifest().stopped() == null) {
            return reasons; // a ready node builds no status
        }
        group.members().here().problemDetails().stream()
                .filter(problem ->
                        problem.code() == Code.BUILD_TOO_OLD || (!isCaughtUp && OF_PULLS.contains(problem.code())))
                .filter(problem -> !reasons.contains(problem))
                .forEach(reasons::add);
        if (isCaughtUp) {
            return reasons;
        }
        Consumer<String> catchingUp = sentence -> reasons.add(Code.CATCHING_UP.problem(sentence));
        PullerStats stats = group.pullStats();
        if (stats.get(PullNumber.MISSING) > 0) {
            catchingUp.accept(stats.get(PullNumber.MISSING) + " files of " + stats.get(PullNumber.MISSING_BYTES)
                    + " bytes are missing, the oldest for "
                    + TimeUnit.MILLISECONDS.toSeconds(stats.get(PullNumber.OLDEST_MISSING_AGE_MS)) + " s; "
                    + stats.get(PullNumber.IN_FLIGHT) + " are being pulled, " + stats.get(PullNumber.UNAVAILABLE)
                    + " are on no member");
        }
        if (stats.get(PullNumber.CATCH_UP_DEFERRED) > 0) {
            catchingUp.accept(stats.get(PullNumber.CATCH_UP_DEFERRED) + " files wait for the next scan");
        }
        if (!group.catchUpCompleted()) {
            catchingUp.accept("the first scan has not finished, "
                    + stats.get(PullNumber.CATCH_UP_ENTRIES_SCANNED) + " of "
                    + group.manifest().statistics().count() + " entries so far");
        } else if (reasons.isEmpty()) {
            catchingUp.accept("the manifest may be out of date: no leader is known, or the next scan has not finished");
        }
        return reasons;
    }
}
