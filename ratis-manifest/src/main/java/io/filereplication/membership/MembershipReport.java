package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.Problem;
import io.filereplication.Problem.Code;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.Hints;
import io.filereplication.manifest.Manifest;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.jspecify.annotations.Nullable;

/**
 * Describes the problems of this node's membership for an operator. Thread-safe. Reads only memory.
 *
 * @param enrollment null in an application's own server
 * @param joining null unless the node may request to be added
 */
public record MembershipReport(
        Participation participation,
        @Nullable Enrollment enrollment,
        @Nullable Joining joining,
        RaftMembership members,
        Manifest manifest) {
    /** The reason why this node gets no log entries, whether or not the group has a leader. */
    public Optional<Problem> exclusion() {
        Standing standing = participation.standing();
        if (enrollment != null && enrollment.restartsToJoin(standing)) {
            return Optional.of(restarting(standing));
        }
        if (standing.isRejected()) {
            return Optional.ofNullable(standing.problem());
        }
        if (joining != null && enrollment != null && !enrollment.isListener() && waitsToBeAdded(enrollment)) {
            return Optional.of(
                    Code.JOINING.problem(
                            "This node is not in a group yet. It waits until a member adds it " + Hints.ADD_MEMBER + ","
                                    + " because it may join (node.join) and"
                                    + " lists only itself (node.peers). To start a new group of one instead, remove node.join"));
        }
        return participation.removedBy().map(member -> {
            String removed =
                    "This node is not a member any more: it was removed from the group, as " + member + " confirms. ";
            return joining != null
                            && (participation.mayRejoin() || joining.problem().isPresent())
                    ? Code.JOINING.problem(removed + "It joins again").with("members", member)
                    : Code.REMOVED.problem(removed + "Stop it, or let it join again " + Hints.JOIN);
        });
    }

    private boolean waitsToBeAdded(Enrollment settings) {
        return settings.group().getPeers().isEmpty()
                && participation.wasOpened()
                && participation.hasEmptyLog()
                && members.allAndListed().size() <= 1;
    }

    /** The problem of a node that {@linkplain Enrollment#restartsToJoin restarts its server}. */
    public static Problem restarting(Standing standing) {
        return Code.JOINING.problem(
                standing.is(Standing.Kind.ABSENT)
                        ? "The group exists without this node, which now joins it"
                        : "This node has lost its log, and now joins the group under a new id");
    }

    /** The reason why this node does not vote yet. */
    public Optional<Problem> abstention() {
        Standing standing = participation.standing();
        return standing.isRejected() || standing.is(Standing.Kind.VOTING)
                ? Optional.empty()
                : Optional.ofNullable(standing.problem());
    }

    /** An obstacle to an election that this node has recorded. */
    public Optional<String> electionObstacle() {
        if (abstention().isPresent()) {
            return Optional.of("this node does not vote yet");
        }
        LogIdentity peers = participation.peers();
        List<NodeId> abstaining =
                members.voters().stream().filter(peers::abstains).sorted().toList();
        if (abstaining.isEmpty()) {
            return peers.mismatch();
        }
        return Optional.of(LogIdentity.names(abstaining) + (abstaining.size() == 1 ? " does" : " do")
                + " not vote, for example after the loss of a disk");
    }

    /** Returns the membership problems other than {@link #exclusion}. */
    public List<Problem> problems() {
        LogIdentity peers = participation.peers();
        List<Problem> problems = new ArrayList<>(peers.problems());
        abstention().ifPresent(problems::add);
        if (joining != null) {
            joining.problem().ifPresent(problems::add);
        }
        if (enrollment != null) {
            roleProblem(enrollment).ifPresent(problems::add);
        }
        List<NodeId> waitedFor = participation.withoutManifest();
        if (!waitedFor.isEmpty()) {
            problems.add(Code.AWAITING_GROUP
                    .problem(
                            "The files wait until every member has a manifest, because their first log entry would stop the others. "
                                    + LogIdentity.names(waitedFor)
                                    + " did not confirm one: start each with the manifest in its"
                                    + " state machine. If none will ever run without it again, call forceFirstEntry()")
                    .with("members", waitedFor));
        }
        // Report nodes that the settings list but the group never added, because files then have fewer copies than the
        // operator expects.
        Set<NodeId> absent = members.listedButNeverMembers(
                peers.self, id -> manifest.session(id) != null || peers.isOther(id) || manifest.history() == null);
        if (!absent.isEmpty()) {
            int voters = members.voters().size();
            problems.add(Code.NEVER_ADDED
                    .problem("The settings list " + LogIdentity.names(absent) + ", but this group of " + voters
                            + (voters == 1 ? " voter" : " voters")
                            + " has no such member, and keeps no files there. Let each listed node join " + Hints.JOIN
                            + " with an empty Raft directory, or remove it from the list (node.peers)")
                    .with("members", absent));
        }
        return problems;
    }

    /**
     * Reports a listener that has no group, or a role in the settings that differs from the role in the Raft
     * configuration. Changing the setting alone does not change the role.
     */
    private Optional<Problem> roleProblem(Enrollment settings) {
        NodeId self = RaftIds.nodeId(settings.self());
        if (members.members().isEmpty()) {
            boolean waits = settings.isListener()
                    && (joining == null || members.allAndListed().size() <= 1);
            return waits
                    ? Optional.of(Code.LISTENER_ALONE.problem(
                            "This listener is in no group, and cannot bootstrap one. Add it as a listener on a member "
                                    + Hints.ADD_MEMBER + ", or let it join " + Hints.JOIN
                                    + " with the voters in its list (node.peers)"))
                    : Optional.empty();
        }
        boolean isListener = members.peers(RaftPeerRole.LISTENER).contains(settings.self());
        boolean roleDiffers = settings.isListener() ? members.voters().contains(self) : isListener;
        // Report nothing while this node catches up or after its removal, because its configuration may be outdated.
        if (!roleDiffers || !participation.isFollowing()) {
            return Optional.empty();
        }
        String role = isListener ? "listener" : "voter";
        return Optional.of(Code.ROLE_DIFFERS
                .problem("This node stays a " + role + ", although its settings have another role. Start it as a "
                        + role + ". To change the role instead, remove " + self
                        + " from the group " + Hints.REMOVE_MEMBER + ", and let this node join " + Hints.JOIN)
                .with("node", self));
    }
}
