package io.filereplication.status;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** The status replies of all members, compared with each other. Immutable. */
public final class GroupOverview {
    private final Map<NodeId, NodeStatus> nodes = new LinkedHashMap<>();
    private final Map<NodeId, String> silent = new LinkedHashMap<>();
    private final Set<NodeId> strangers;
    private final Set<NodeId> slow;
    private final long due;
    private final long committed;

    /**
     * Compares the members' replies.
     *
     * @param strangers members whose logs have another history, so that their log indexes mean nothing here
     * @param slow the result of {@link Members#slow}
     * @param due a log index that every member should have applied by now, or -1
     */
    public GroupOverview(
            Map<NodeId, MemberAnswer<NodeStatus>> replies, Set<NodeId> strangers, Set<NodeId> slow, long due) {
        this.slow = Set.copyOf(slow);
        replies.forEach((id, reply) -> {
            switch (reply) {
                case MemberAnswer.Answered(NodeStatus status) -> nodes.put(id, status);
                case MemberAnswer.Silent(String reason) -> silent.put(id, reason);
            }
        });
        this.strangers = Set.copyOf(strangers);
        this.due = due;
        this.committed = nodes.values().stream()
                .filter(node -> !strangers.contains(node.id()))
                .mapToLong(NodeStatus::committedIndex)
                .max()
                .orElse(-1);
    }

    /** The members that replied, in the order of the map given to the constructor. */
    public Map<NodeId, NodeStatus> nodes() {
        return Collections.unmodifiableMap(nodes);
    }

    /** The members that did not reply, with the reasons. */
    public Map<NodeId, String> silent() {
        return Collections.unmodifiableMap(silent);
    }

    /** Returns true if the member did not reply in time, although its bytes arrive. */
    public boolean isSlow(NodeId member) {
        return slow.contains(member) && silent.containsKey(member);
    }

    /** Returns true if the member's log has another history. */
    public boolean isStranger(NodeId member) {
        return strangers.contains(member);
    }

    /**
     * Returns true if the node has no leader, and a member that has one does not list the node. The node was removed,
     * or is still joining.
     */
    public boolean isExcluded(NodeStatus node) {
        return node.leader() == null
                && nodes.values().stream()
                        .anyMatch(other -> !isStranger(other.id())
                                && other.leader() != null
                                && !other.members().isEmpty()
                                && other.members().stream()
                                        .noneMatch(member -> member.id().equals(node.id())));
    }

    /** The Raft address of {@code member}, preferably in the words of the leader; empty if no reply names it. */
    public Optional<String> address(NodeId member) {
        return nodes.values().stream()
                .sorted(Comparator.comparing(node -> node.role() != NodeStatus.Role.LEADER))
                .flatMap(node -> node.members().stream())
                .filter(each -> each.id().equals(member) && !each.address().isEmpty())
                .map(NodeStatus.Member::address)
                .findFirst();
    }

    /** The highest log index that any member knows to be committed, or -1. */
    public long committedIndex() {
        return committed;
    }

    /** Returns true if every member that replied has applied the log up to {@code index}. */
    public boolean hasApplied(long index) {
        return nodes.values().stream().allMatch(node -> isStranger(node.id()) || node.appliedIndex() >= index);
    }

    /** The number of committed log entries that the node has not applied. */
    public long lag(NodeStatus node) {
        return isStranger(node.id()) ? 0 : Math.max(0, committed - node.appliedIndex());
    }

    /** The problem of a member that did not reply. */
    public Problem silence(NodeId member) {
        if (isSlow(member)) {
            return Code.MEMBER_SILENT
                    .problem(
                            member
                                    + " does not answer in time, although other messages from it arrive: it may be busy, or the link may be slow or drop packets")
                    .with("heard", true);
        }
        return Code.MEMBER_SILENT.problem(member + " does not answer: " + silent.get(member));
    }

    /** The problem of a node that has not applied the due index, unless the node is known to get no log entries. */
    public Optional<Problem> late(NodeStatus node) {
        long lag = lag(node);
        boolean getsNoEntries = isExcluded(node) || reports(node, Code.REMOVED) || reports(node, Code.AWAITING_LEADER);
        return isStranger(node.id()) || node.appliedIndex() >= due || getsNoEntries
                ? Optional.empty()
                : Optional.of(Code.MEMBER_BEHIND
                        .problem(node.id() + " is " + lag + (lag == 1 ? " log entry" : " log entries")
                                + " behind and does not catch up: look at its log and its disks")
                        .with("entries", lag));
    }

    static boolean reports(NodeStatus node, Code code) {
        return node.problemDetails().stream().anyMatch(problem -> problem.code() == code);
    }

    /** Returns true if nothing needs attention. */
    public boolean isHealthy() {
        return silent.isEmpty()
                && strangers.isEmpty()
                && hasApplied(due)
                && nodes.values().stream()
                        .allMatch(node -> node.fullyCaughtUp()
                                && node.problems().isEmpty()
                                && node.failures().isEmpty());
    }
}
