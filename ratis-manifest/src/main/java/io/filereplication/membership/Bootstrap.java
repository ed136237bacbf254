package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Hints;
import io.filereplication.membership.Standing.Kind;
import io.filereplication.status.MemberLog;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Decides the {@link Standing} of a node whose log is empty. Such a node is new, or it has lost its log, and only the
 * other members and its {@link LogWitness} can tell which. The node votes if the responses show that it is new: either
 * a member with a leader has never seen it write, or no listed member has a history.
 *
 * <p>The decision is a function of the latest responses, and changes with them until the log has its first entry. Not
 * thread-safe.
 *
 * <p>The list in the settings alone is not trusted, because a stale list would cause a split brain. The wait for a
 * silent member has no timeout, because that member may be the only one that still has the group.
 */
final class Bootstrap {
    /** The standing of a listener until it has caught up for the first time. */
    static final Standing NEW_LISTENER = new Standing(Kind.RECOVERING, null);

    private final Enrollment settings;
    private final NodeId self;
    private final Set<NodeId> others;
    private final boolean isListed;
    private final boolean joins;
    private final boolean isListener;
    private final @Nullable String formerHistory;
    private final Map<NodeId, MemberLog> responses = new TreeMap<>();

    /**
     * A listener keeps its id after the loss of its log, unless the group has it as a voter.
     *
     * @param formerHistory the history of the log that this node had according to its {@link LogWitness}, or null
     */
    Bootstrap(Enrollment settings, @Nullable UUID formerHistory) {
        this.settings = settings;
        this.self = RaftIds.nodeId(settings.self());
        this.isListener = settings.isListener();
        this.others = settings.listed().stream().filter(id -> !id.equals(self)).collect(Collectors.toSet());
        this.isListed = !settings.listed().isEmpty();
        this.joins = settings.joins() && !others.isEmpty();
        this.formerHistory = formerHistory == null ? null : formerHistory.toString();
    }

    /**
     * Stores the response of {@code member}. A response without a history never replaces one with a history, because a
     * member that has lost its log does not prove that the group is gone.
     */
    void add(NodeId member, MemberLog reply) {
        MemberLog before = responses.get(member);
        boolean isUninformative = !reply.hasEntries()
                && reply.history() == null
                && reply.members().isEmpty();
        if (!isUninformative && (before == null || hasHistory(reply) || !hasHistory(before))) {
            responses.put(member, reply);
        }
    }

    /** Derives the standing from the responses so far. */
    Standing decide() {
        Optional<MemberLog> witness = find(reply -> reply.hasLeader() && wasMember(reply));
        if (witness.isPresent() && isListener && !witness.get().hasRequester()) {
            return Standing.lost(
                    Code.ROLE_DIFFERS,
                    self,
                    "This node is configured as a listener, but the group began with " + self + " as a voter, as "
                            + witness.get().id() + " confirms. Remove " + self
                            + " from the group " + Hints.REMOVE_MEMBER + ", and start this node again");
        }
        if (witness.isPresent()) {
            return Standing.lost(
                    Code.LOG_LOST,
                    self,
                    "The Raft directory is empty, but " + self + " has been a member of this group before, as "
                            + witness.get().id() + " confirms. A node that lost its log must not vote again: "
                            + Standing.newId(self));
        }
        if (find(reply -> listsThisNode(reply) && reply.hasLeader() && reply.history() != null)
                .isPresent()) {
            return Standing.VOTING;
        }
        // A node that joined under its former id now could not be reached, because the members keep that id's address.
        Optional<MemberLog> leaderless = find(reply -> !listsThisNode(reply) && wasMember(reply));
        if (leaderless.isPresent()) {
            return awaitLeader(leaderless.get());
        }
        Optional<MemberLog> replyWithoutSelf = find(reply -> !listsThisNode(reply));
        if (replyWithoutSelf.isPresent()) {
            return new Standing(Kind.ABSENT, isListed ? notAMember(replyWithoutSelf.get()) : null);
        }
        // If a member has a history, wait for its leader. Ratis ignores the vote of a node with an
        // empty log for a candidate with committed entries, so voting now could only elect another empty node.
        return find(reply -> true).map(this::awaitLeader).orElseGet(this::decideForNewGroup);
    }

    /**
     * Returns the standing once the log has its first entry. A listener may have been a voter, with a log that is lost.
     * While it replays the configurations of that time, Ratis makes it a follower again, so it must abstain until it
     * has caught up.
     */
    Standing afterFirstEntry() {
        return isListener ? NEW_LISTENER : Standing.VOTING;
    }

    /** Decides if this node may bootstrap a new group. Called when no response reports an existing history. */
    private Standing decideForNewGroup() {
        if (!isListed) {
            return new Standing(Kind.ABSENT, null);
        }
        for (NodeId listed : settings.listed()) {
            // YAML appends an item that is indented too far to the previous one. An existing group keeps such an id.
            if (listed.value().startsWith("- ")) {
                return waiting(
                        Code.AWAITING_GROUP,
                        List.of(listed),
                        "rejects the id '" + listed + "' for a new group, because it begins with the dash of a YAML"
                                + " item: indent all members equally (node.peers), and restart this node");
            }
        }
        List<NodeId> different = others.stream()
                .filter(member -> responses.containsKey(member) && listsOnlyOtherNodes(responses.get(member)))
                .sorted()
                .toList();
        if (!different.isEmpty()) {
            return waiting(
                    Code.AWAITING_GROUP,
                    different,
                    "waits, because " + LogIdentity.names(different) + (different.size() == 1 ? " lists" : " list")
                            + " other members (node.peers). This also happens if a listed node is a listener (node.role): the initial list must name only voters");
        }
        Set<NodeId> silent = new TreeSet<>(others);
        silent.removeAll(responses.keySet());
        if (silent.isEmpty()) {
            return Standing.VOTING;
        }
        String reason = formerHistory == null
                ? ", because a new group needs each listed member once"
                : ", where the group may still exist";
        return waiting(
                Code.AWAITING_GROUP,
                silent,
                "waits for the answer of " + LogIdentity.names(silent) + reason
                        + ": start the members that are down, or remove those that are permanently lost from the list (node.peers)");
    }

    /** Returns the first matching response of a member that has a history. */
    private Optional<MemberLog> find(Predicate<MemberLog> wanted) {
        return responses.values().stream()
                .filter(reply -> hasHistory(reply) && wanted.test(reply))
                .findFirst();
    }

    /** A log without any writer session contains no change, so a new group may overwrite it. */
    private static boolean hasHistory(MemberLog reply) {
        return reply.hasEntries()
                && !("".equals(reply.history()) && reply.nextHistory().isEmpty());
    }

    /**
     * Returns true if the reply proves that this node had a log before. A writer session is proof, because a node opens
     * one only after its first log entry. For a node that is not an initial member, membership is proof too, because
     * Ratis adds a node only after it has received the log. A recovery ends the sessions, but a member with a later id
     * of this node's name remains as proof.
     */
    private boolean wasMember(MemberLog reply) {
        if (isListener && !reply.hasVoter(self)) {
            return false;
        }
        if (!listsThisNode(reply)) {
            return joins && (reply.hasRequester() || reply.members().stream().anyMatch(settings::isLaterIdOfThisNode));
        }
        return reply.hasRequester()
                || others.isEmpty()
                || (formerHistory != null && formerHistory.equals(reply.history()));
    }

    private boolean listsThisNode(MemberLog reply) {
        return reply.members().contains(self);
    }

    /**
     * Returns true if the member is about to bootstrap a group without this node. An empty member list does not count,
     * because it comes from a node that waits to join.
     */
    private boolean listsOnlyOtherNodes(@Nullable MemberLog reply) {
        return reply != null && !reply.members().isEmpty() && !listsThisNode(reply);
    }

    private Standing waiting(Code code, Collection<NodeId> awaited, String reason) {
        String subject = formerHistory == null
                ? "This node starts for the first time, and "
                : "The Raft directory is empty, but this node had a log. It ";
        return new Standing(Kind.WAITING, code.problem(subject + reason).with("members", awaited));
    }

    private Standing awaitLeader(MemberLog reply) {
        return waiting(
                Code.AWAITING_LEADER,
                List.of(reply.id()),
                "waits until the group of " + reply.id()
                        + " has a leader, because the log of this node may be lost. Start the"
                        + " members that are down. If the quorum is permanently lost, " + Hints.RECOVER_MEMBER);
    }

    private Problem notAMember(MemberLog reply) {
        return Code.NOT_A_MEMBER
                .problem(reply.id() + " has this group already, and " + self + " is not one of its members ("
                        + reply.members().stream().map(NodeId::value).sorted().collect(Collectors.joining(", "))
                        + "): let this node join " + Hints.JOIN
                        + ". To add it manually instead, let it also list only itself, and add it on "
                        + reply.id() + " " + Hints.ADD_MEMBER)
                .with("node", self);
    }
}
