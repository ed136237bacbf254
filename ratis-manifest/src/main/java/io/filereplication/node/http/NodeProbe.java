package io.filereplication.node.http;

import io.filereplication.manifest.StoppedBefore;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.pull.PullNumber;
import io.filereplication.pull.PullerStats;
import io.filereplication.status.RaftHealth;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Computes the health and readiness of a node, as lists of reasons without a full stop. An empty list means no problem.
 */
final class NodeProbe {
    private final FileReplicationNode node;

    NodeProbe(FileReplicationNode node) {
        this.node = node;
    }

    /** The reasons that only a restart of the node can fix. */
    List<String> needsRestart() {
        return node.group().raftProblem().filter(RaftHealth.Problem::needsRestart).stream()
                .map(RaftHealth.Problem::sentence)
                .toList();
    }

    /** The reasons why files may be missing on this node. */
    List<String> notReady() {
        List<String> reasons = new ArrayList<>();
        node.group().raftProblem().map(RaftHealth.Problem::sentence).ifPresent(reasons::add);
        StoppedBefore stopped = node.group().manifest().stopped();
        if (stopped != null) {
            reasons.add("the log is applied only up to entry " + (stopped.index() - 1) + ": " + stopped.sentence());
        }
        if (node.group().fullyCaughtUp()) {
            return reasons;
        }
        PullerStats stats = node.group().pullStats();
        if (stats.get(PullNumber.MISSING) > 0) {
            reasons.add(stats.get(PullNumber.MISSING) + " files of " + stats.get(PullNumber.MISSING_BYTES)
                    + " bytes are missing, the oldest for "
                    + TimeUnit.MILLISECONDS.toSeconds(stats.get(PullNumber.OLDEST_MISSING_AGE_MS)) + " s; "
                    + stats.get(PullNumber.IN_FLIGHT) + " are being pulled, " + stats.get(PullNumber.UNAVAILABLE)
                    + " are on no member");
        }
        if (stats.get(PullNumber.PAUSED) > 0) {
            reasons.add("pulling is paused");
        }
        if (stats.get(PullNumber.WITHOUT_ROOM) > 0) {
            reasons.add(stats.get(PullNumber.WITHOUT_ROOM) + " missing files do not fit on the disk");
        }
        if (stats.get(PullNumber.BLOCKED) > 0) {
            reasons.add("paths that are blocked on the disk: " + stats.get(PullNumber.BLOCKED));
        }
        if (stats.get(PullNumber.CATCH_UP_DEFERRED) > 0) {
            reasons.add(stats.get(PullNumber.CATCH_UP_DEFERRED) + " files wait for the next scan");
        }
        if (!node.group().catchUpCompleted()) {
            reasons.add("the first scan has not finished, "
                    + stats.get(PullNumber.CATCH_UP_ENTRIES_SCANNED) + " of "
                    + node.group().manifest().statistics().count() + " entries so far");
        } else if (reasons.isEmpty()) {
            reasons.add("the manifest may be out of date: no leader is known, or the next scan has not finished");
        }
        return reasons;
    }
}
