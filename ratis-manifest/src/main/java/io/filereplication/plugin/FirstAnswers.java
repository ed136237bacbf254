package io.filereplication.plugin;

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

    /** The members without which there is no decision. */
    Set<NodeId> awaited() {
        return others.stream()
                .filter(member -> {
                    MemberLog said = answers.get(member);
                    return said == null || said.isBegun() || hasOtherList(said);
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
        Set<NodeId> awaited = awaited();
        if (awaited.isEmpty()) {
            return new Decision(Kind.TAKE_PART, "");
        }
        if (!joins && isLate && mayGoOnWithout(awaited)) {
            return new Decision(
                    Kind.TAKE_PART,
                    "no answer from " + Histories.names(awaited)
                            + ", or no leader there: the group goes on with the others");
        }
        return new Decision(Kind.WAIT, reasonToWait(awaited));
    }

    /**
     * The listed members can begin without silent ones, because a majority of them must vote. But if one of them has the group, and this
     * node has lost its log, then a silent member may have log entries that nobody else has.
     */
    private boolean mayGoOnWithout(Set<NodeId> awaited) {
        boolean isLost = find(said -> true) != null;
        boolean isSomebodySilent = !answers.keySet().containsAll(awaited);
        return !(isLost && isSomebodySilent) && answers.values().stream().noneMatch(this::hasOtherList);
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
        return said.hasAsker() || (said.history() == null ? joins : !said.hasLeader());
    }

    private boolean isIn(MemberLog said) {
        return said.members().contains(self);
    }

    /** Returns true if the member is about to begin a group without this node. A node that joins has no list. */
    private boolean hasOtherList(MemberLog said) {
        return !said.isBegun() && !said.members().isEmpty() && !isIn(said);
    }

    private String reasonToWait(Set<NodeId> awaited) {
        List<NodeId> silent =
                awaited.stream().filter(member -> !answers.containsKey(member)).toList();
        if (find(said -> true) != null) {
            return joins || silent.isEmpty()
                    ? "waits until the group has a leader, because the log of this node may be lost"
                    : "waits for " + Histories.names(silent)
                            + ". The log of this node may be lost, and nobody else may have the last"
                            + " entries. Take members that are lost for good off this node's list (node.peers)";
        }
        List<NodeId> different =
                awaited.stream().filter(member -> !silent.contains(member)).toList();
        return different.isEmpty()
                ? "waits for the answer of " + Histories.names(awaited)
                : "waits, because " + Histories.names(different) + (different.size() == 1 ? " lists" : " list")
                        + " other members (node.peers)";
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
