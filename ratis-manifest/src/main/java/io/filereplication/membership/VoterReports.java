package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.log.Hints;
import io.filereplication.pull.PullNumber;
import io.filereplication.status.DiskProbe;
import io.filereplication.status.MemberAnswer;
import io.filereplication.status.NodeHealth;
import io.filereplication.status.NodeStatus;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Decides from the voters' statuses which of them count as a copy of the files up to a log index.
 *
 * <p>Two independent guards protect a file that a voter lacks. The voter must report that no member has the file. And
 * no voter without a filter, not even a leaving one, may report that it has every file, which would refute the first
 * report.
 *
 * <p>A node whose storage root is not confirmed may run below the mount point of its volume. If the change gives up its
 * disk, it may have files that it has denied. If it stays, the operator may delete its copies.
 */
public final class VoterReports {
    /** The problems with which a voter itself explains why it lacks files. */
    private static final Set<Code> OWN_CAUSES =
            Set.of(Code.DISK_FULL, Code.DISK_FAILS, Code.PATH_BLOCKED, Code.PULLING_PAUSED);

    private final Map<NodeId, MemberAnswer<NodeStatus>> replies;
    private final long index;
    private final Change change;
    /** A voter that has every file; null if there is none. */
    private final @Nullable NodeId complete;

    /**
     * The change for which the copies are counted.
     *
     * @param givenUp the leaving voters that may still have their disks
     * @param isAutomatic true if a joining node has requested the change, so that no operator can force it
     */
    public record Change(List<NodeId> givenUp, boolean isAutomatic) {}

    private VoterReports(
            Map<NodeId, MemberAnswer<NodeStatus>> replies, long index, Change change, @Nullable NodeId complete) {
        this.replies = replies;
        this.index = index;
        this.change = change;
        this.complete = complete;
    }

    /** Evaluates the replies of all voters. Blocks while it requests their filters. */
    public static VoterReports of(
            Map<NodeId, MemberAnswer<NodeStatus>> replies, long index, Change change, FilteredCopies.Source filters)
            throws InterruptedException {
        for (NodeStatus voter : statuses(replies, replies.keySet()).toList()) {
            if (voter.caughtUpIndex() >= index && mayWantAll(voter.id(), filters)) {
                return new VoterReports(replies, index, change, voter.id());
            }
        }
        return new VoterReports(replies, index, change, null);
    }

    /** The statuses of those of the {@code voters} that have replied. */
    private static Stream<NodeStatus> statuses(
            Map<NodeId, MemberAnswer<NodeStatus>> replies, Collection<NodeId> voters) {
        return voters.stream()
                .flatMap(voter -> replies.get(voter) instanceof MemberAnswer.Answered<NodeStatus> answered
                        ? Stream.of(answered.said())
                        : Stream.empty());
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
            switch (reply) {
                case MemberAnswer.Silent(String reason) ->
                    objections.put(member, "it does not answer (" + reason + ")");
                case MemberAnswer.Answered(NodeStatus status) ->
                    check.apply(status).ifPresent(reason -> objections.put(member, reason));
            }
        });
        return objections;
    }

    /** Returns the voters that have sent no status of their own, with the reasons. */
    Map<NodeId, String> silent() {
        return objections(replies, voter -> Optional.empty());
    }

    /** Returns false if a voter has every file, so that none is lost, or if a leaving voter's denials are in doubt. */
    boolean excusesLost() {
        return complete == null && unconfirmedLeaving().isEmpty();
    }

    /** The voters whose disks are given up, and whose roots are in doubt now, or were at a denial. */
    public List<NodeId> unconfirmedLeaving() {
        return change.givenUp().stream()
                .filter(leaving -> statuses(replies, replies.keySet()).anyMatch(voter -> doubtsRoot(voter, leaving)))
                .toList();
    }

    /** A status reads its statistics and its problems at different moments, so either one suffices. */
    private static boolean doubtsRoot(NodeStatus reporter, NodeId owner) {
        return reporter.statistics().containsKey(DiskProbe.unconfirmedRootOf(owner))
                || (reporter.id().equals(owner) && replacedRoot(reporter).isPresent());
    }

    private static Optional<String> replacedRoot(NodeStatus voter) {
        return problem(voter, Set.of(Code.ROOT_REPLACED));
    }

    private static Optional<String> problem(NodeStatus voter, Set<Code> codes) {
        return voter.problemDetails().stream()
                .filter(problem -> codes.contains(problem.code()))
                .map(Problem::sentence)
                .findFirst();
    }

    /** Returns the voters that do not count as a copy of the files that they want, with the reasons. */
    public Map<NodeId, String> lacking() {
        return objections(replies, this::whyLacking);
    }

    private Optional<String> whyLacking(NodeStatus voter) {
        if (isOnUnconfirmedRoot(voter) && replacedRoot(voter).isPresent()) {
            return replacedRoot(voter);
        }
        String missing = voter.statistic(PullNumber.MISSING.documentedName()) + " files are missing there";
        if (!voter.hasEveryFileUpTo(index)) {
            return Optional.of(missing
                    + problem(voter, OWN_CAUSES).map(why -> " (" + why + ")").orElse(", or it is behind"));
        }
        if (complete != null && voter.caughtUpIndex() < index) {
            return Optional.of(missing + ", and " + complete
                    + " reports that it has them. If it does not, start a scan there " + Hints.CATCH_UP);
        }
        if (!excusesLost() && voter.caughtUpIndex() < index) {
            return Optional.of(missing);
        }
        if (!change.givenUp().isEmpty() && voter.statistic(NodeHealth.DISK_FAILING) > 0) {
            return Optional.of("its disk fails");
        }
        return isOnUnconfirmedRoot(voter) ? Optional.of("its storage root is not confirmed yet") : Optional.empty();
    }

    /**
     * A pod that has lost only its files stays unconfirmed until somebody accepts it, and must not stop replacements.
     */
    private boolean isOnUnconfirmedRoot(NodeStatus voter) {
        return !change.isAutomatic() && !change.givenUp().isEmpty() && doubtsRoot(voter, voter.id());
    }

    /**
     * Returns true if one of these voters does not count because of a problem of its own, which waiting will not end.
     */
    public boolean needsRepair(List<NodeId> voters) {
        return statuses(replies, voters)
                .anyMatch(voter -> problem(voter, OWN_CAUSES).isPresent()
                        || (isOnUnconfirmedRoot(voter) && replacedRoot(voter).isPresent()));
    }

    /** Describes a file that keeps one of these voters from counting, and the members' replies to its last request. */
    public Optional<String> failedFile(List<NodeId> voters) {
        for (NodeStatus voter : statuses(replies, voters).toList()) {
            if (needsRepair(List.of(voter.id()))) {
                continue; // the senders are not to blame
            }
            for (NodeStatus.Failure failure : voter.failures()) {
                long registered = failure.version().contentLsn().index();
                boolean isExcused = excusesLost() && voter.hasEveryFileUpTo(registered);
                if (registered <= index && !isExcused) {
                    return Optional.of("No member has sent " + failure.version().path() + " to " + voter.id() + ": "
                            + failure.reason());
                }
            }
        }
        return Optional.empty();
    }
}
