package io.filereplication.client;

import io.filereplication.NodeId;
import io.filereplication.status.TermReport;
import io.filereplication.status.TermReport.Lead;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/**
 * Decides the log index that a linearizable read must wait for, from reports that were all requested after the read
 * began.
 *
 * <p>The index is the commit index of a leader, once a quorum of <em>that leader's</em> configuration has reported no
 * higher term. A newer leader needs the vote of one of these members, so none was elected before the read began.
 * {@code docs/internals/flow.md} has the argument.
 *
 * <p>Not thread-safe. Uses no clock and does no I/O.
 */
final class ReadQuorum {
    private final UUID history;
    private final Map<NodeId, TermReport> reports = new HashMap<>();

    /** {@code history} is that of the reader's log. */
    ReadQuorum(UUID history) {
        this.history = history;
    }

    /**
     * Adds the reply of {@code member}. Ignores a report of another history, or of another node that has the member's
     * address.
     */
    void add(NodeId member, @Nullable TermReport report) {
        if (report != null && report.id().equals(member) && report.history().equals(history)) {
            reports.put(member, report);
        }
    }

    /** The members whose reports count. */
    Set<NodeId> reporters() {
        return Set.copyOf(reports.keySet());
    }

    /** Returns the index, or nothing if the reports do not prove one. */
    OptionalLong index() {
        for (TermReport report : reports.values()) {
            Lead lead = report.lead();
            if (lead != null
                    && hasMajority(lead.voters(), report.term())
                    && (lead.oldVoters().isEmpty() || hasMajority(lead.oldVoters(), report.term()))) {
                return OptionalLong.of(lead.commitIndex());
            }
        }
        return OptionalLong.empty();
    }

    private boolean hasMajority(Set<NodeId> voters, long term) {
        long confirming = reports.values().stream()
                .filter(report -> voters.contains(report.id()) && report.term() <= term)
                .count();
        return confirming > voters.size() / 2;
    }
}
