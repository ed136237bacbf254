package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.log.Hints;
import io.filereplication.pull.PullNumber;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.NodeHealth;
import io.filereplication.status.NodeStatus;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Decides from the voters' statuses which of them count as a copy of the files up to a log index.
 *
 * <p>Two independent guards protect a file that a voter lacks. The voter must report that no member has the file. And
 * no voter without a filter, not even a leaving one, may report that it has every file, which would refute the first
 * report.
 */
public final class VoterReports {
    private final Map<NodeId, MemberAnswer<NodeStatus>> replies;
    private final long index;
    private final boolean givesUpDisk;
    /** A voter that has every file; null if there is none. */
    private final @Nullable NodeId complete;

    private VoterReports(
            Map<NodeId, MemberAnswer<NodeStatus>> replies, long index, boolean givesUpDisk, @Nullable NodeId complete) {
        this.replies = replies;
        this.index = index;
        this.givesUpDisk = givesUpDisk;
        this.complete = complete;
    }

    /**
     * Evaluates the replies of all voters. Blocks while it requests their filters.
     *
     * @param givesUpDisk true if the change removes a voter that may still have its disk
     */
    public static VoterReports of(
            Map<NodeId, MemberAnswer<NodeStatus>> replies,
            long index,
            boolean givesUpDisk,
            FilteredCopies.Source filters)
            throws InterruptedException {
        for (MemberAnswer<NodeStatus> reply : replies.values()) {
            if (reply instanceof MemberAnswer.Answered<NodeStatus> answered
                    && answered.said().caughtUpIndex() >= index
                    && mayWantAll(answered.said().id(), filters)) {
                return new VoterReports(
                        replies, index, givesUpDisk, answered.said().id());
            }
        }
        return new VoterReports(replies, index, givesUpDisk, null);
    }

    private static boolean mayWantAll(NodeId voter, FilteredCopies.Source filters) throws InterruptedException {
        try {
            return filters.wantsAll(voter);
        } catch (IOException e) {
            return true;
        }
    }

    /** Returns the members that are silent, or have a status to which {@code check} objects, with the reasons. */
    public static Map<NodeId, String> objections(
            Map<NodeId, MemberAnswer<NodeStatus>> replies, Function<NodeStatus, Optional<String>> check) {
        Map<NodeId, String> objections = new TreeMap<>();
        replies.forEach((member, reply) -> {
            if (reply instanceof MemberAnswer.Silent<NodeStatus> silent) {
                objections.put(member, "it does not answer (" + silent.reason() + ")");
            } else if (reply instanceof MemberAnswer.Answered<NodeStatus> answered) {
                check.apply(answered.said()).ifPresent(reason -> objections.put(member, reason));
            }
        });
        return objections;
    }

    /** Returns false if a voter has every file, so that none is lost. */
    boolean excusesLost() {
        return complete == null;
    }

    /** Returns the voters that do not count as a copy of the files that they want, with the reasons. */
    public Map<NodeId, String> lacking() {
        return objections(replies, this::whyLacking);
    }

    private Optional<String> whyLacking(NodeStatus voter) {
        String missing = voter.statistic(PullNumber.MISSING.documentedName()) + " files are missing there";
        if (!voter.hasEveryFileUpTo(index)) {
            return Optional.of(missing + ", or it is behind");
        }
        if (complete != null && voter.caughtUpIndex() < index) {
            return Optional.of(missing + ", and " + complete
                    + " reports that it has them. If it does not, start a scan there " + Hints.CATCH_UP);
        }
        return givesUpDisk && voter.statistic(NodeHealth.DISK_FAILING) > 0
                ? Optional.of("its disk fails")
                : Optional.empty();
    }

    /** Describes a file that keeps one of these voters from counting, and the members' replies to its last request. */
    public Optional<String> failedFile(List<NodeId> voters) {
        for (NodeId voter : voters) {
            if (replies.get(voter) instanceof MemberAnswer.Answered<NodeStatus> answered) {
                for (NodeStatus.Failure failure : answered.said().failures()) {
                    long registered = failure.version().contentLsn().index();
                    boolean isExcused = excusesLost() && answered.said().hasEveryFileUpTo(registered);
                    if (registered <= index && !isExcused) {
                        return Optional.of("No member has sent "
                                + failure.version().path() + " to " + voter + ": " + failure.reason());
                    }
                }
            }
        }
        return Optional.empty();
    }
}
