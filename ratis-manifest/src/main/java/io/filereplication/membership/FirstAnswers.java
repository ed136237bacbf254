package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.status.MemberLog;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * The answers that a node gets at its first start, and the decision that follows from them. Two rules keep files safe:
 *
 * <ul>
 *   <li>The listed members begin a group only if none of them has it already. Otherwise there would be two groups.
 *   <li>A node that has written to the group before, and has an empty log now, does not vote again. The log entries that it has
 *       confirmed may be on one other disk only.
 * </ul>
 *
 * <p>Depends on the answers alone. Not thread-safe.
 */
final class FirstAnswers {
    private final NodeId self;
    private final Set<NodeId> others;
    private final boolean mayBeLost;
    private final boolean joins;
    private final Map<NodeId, MemberLog> answers = new TreeMap<>();

    /** The node does one of these. */
    enum Kind {
        /** Asks again. */
        WAIT,
        /** Votes, and takes entries. */
        TAKE_PART,
        /** The group exists without this node. Takes part in nothing until the group adds it. */
        ABSENT,
        /** The node has lost its log. Takes part in nothing. */
        LOST
    }

    /** The sentence is for an operator, without a full stop. Empty if there is nothing to say. */
    record Decision(Kind kind, String sentence) {}

    /**
     * @param others the other listed members
     * @param mayBeLost false if this node's disk shows that the node has taken part, but never got a log entry
     * @param joins true if the group may exist without this node. Then only answers count, and no silence
     */
    FirstAnswers(NodeId self, Collection<NodeId> others, boolean mayBeLost, boolean joins) {
        this.self = self;
        this.others = Set.copyOf(others);
        this.mayBeLost = mayBeLost;
        this.joins = joins;
    }

    /**
     * Notes the answer of {@code member}. A member of an older build that is just starting does not know yet that it has the group. So
     * such an answer replaces no better one. A member that cannot tell anything about its log has not answered.
     */
    void add(NodeId member, MemberLog said) {
        MemberLog before = answers.get(member);
        boolean cannotTell =
                !said.isBegun() && said.history() == null && said.members().isEmpty();
        if (!cannotTell && (before == null || said.isBegun() || !before.isBegun())) {
            answers.put(member, said);
        }
    }

    /** The members that are silent, or have another list. */
    private Set<NodeId> awaited() {
        return others.stream()
                .filter(member -> {
                    MemberLog said = answers.get(member);
                    return said == null || hasOtherList(said);
                })
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /** {@code isLate} is true if members had enough time to answer. */
    Decision decide(boolean isLate) {
        MemberLog witness = find(said -> said.hasLeader() && said.hasAsker() && (joins || isIn(said)));
        if (mayBeLost && witness != null) {
            return new Decision(Kind.LOST, lostItsLog(witness.id()));
        }
        if (find(said -> isIn(said) && !(mayBeLost && mayHaveWritten(said))) != null) {
            // The others have begun the group with this node on their lists.
            return new Decision(Kind.TAKE_PART, "");
        }
        MemberLog without = find(said -> !isIn(said));
        if (without != null) {
            return new Decision(Kind.ABSENT, notAMember(without));
        }
        MemberLog begun = find(said -> true);
        if (begun != null) {
            // Waits without a limit. Ratis 3.3.0 counts no vote of an empty log for a candidate with committed entries.
            // So this node cannot help that member to lead. With other empty nodes, it would begin a second history.
            return new Decision(Kind.WAIT, mayHaveLostItsLog(begun));
        }
        Set<NodeId> awaited = awaited();
        if (awaited.isEmpty()) {
            return new Decision(Kind.TAKE_PART, "");
        }
        List<NodeId> different = awaited.stream().filter(answers::containsKey).toList();
        if (!different.isEmpty()) {
            return new Decision(
                    Kind.WAIT,
                    "waits, because " + LogIdentity.names(different) + (different.size() == 1 ? " lists" : " list")
                            + " other members (node.peers)");
        }
        // The listed members can begin without silent ones, because a majority of them must vote.
        return !joins && isLate
                ? new Decision(
                        Kind.TAKE_PART,
                        "no answer from " + LogIdentity.names(awaited) + ": the group goes on with the others")
                : new Decision(Kind.WAIT, "waits for the answer of " + LogIdentity.names(awaited));
    }

    /** Returns the answer of a member that has the group, or null. */
    private @Nullable MemberLog find(Predicate<MemberLog> wanted) {
        return answers.values().stream()
                .filter(said -> said.isBegun() && wanted.test(said))
                .findFirst()
                .orElse(null);
    }

    /**
     * A member without a leader may have been cut off while this node wrote. Older builds cannot tell, and name no history. They are trusted
     * only by a node that has no other way into the group.
     */
    private boolean mayHaveWritten(MemberLog said) {
        return said.hasAsker() || !said.hasLeader() || (joins && said.history() == null);
    }

    private boolean isIn(MemberLog said) {
        return said.members().contains(self);
    }

    /** Returns true if the member is about to begin a group without this node. A node that joins has no list. */
    private boolean hasOtherList(MemberLog said) {
        return !said.members().isEmpty() && !isIn(said);
    }

    private String mayHaveLostItsLog(MemberLog said) {
        return said.hasLeader()
                ? "waits, because " + said.id()
                        + " has an older build, and cannot tell if this node has lost its log. Upgrade " + said.id()
                        + ", or start this node without --join if it is new"
                : "waits until the group of " + said.id()
                        + " has a leader, because the log of this node may be lost. Start the"
                        + " members that are down";
    }

    private String notAMember(MemberLog said) {
        return said.id() + " has this group already, and " + self + " is not one of its members ("
                + said.members().stream().map(NodeId::value).sorted().collect(Collectors.joining(", "))
                + "): start this node with --join, and they add it. To decide yourself, let it list only itself, and run 'member add' on "
                + said.id();
    }

    private String lostItsLog(NodeId witness) {
        return "The Raft directory is empty, but " + self + " has written to this group before, as " + witness
                + " says. A node that lost its log must not vote again: start this node with --join and without an id, and it takes its"
                + " place under a new one. To decide yourself, run 'member remove " + self + "' on " + witness
                + ", and add a node with another id";
    }
}
