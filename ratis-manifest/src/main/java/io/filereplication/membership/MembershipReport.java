package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.manifest.Manifest;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.jspecify.annotations.Nullable;

/** Describes the problems of this node's membership for an operator, one sentence each. Thread-safe. Reads only memory. */
public final class MembershipReport {
    private final Participation participation;
    private final @Nullable Enrollment enrollment;
    private final @Nullable Joining joining;
    private final RaftMembership members;
    private final Manifest manifest;

    /** {@code enrollment} is null in an application's own server. {@code joining} is null unless the node may request to be added. */
    public MembershipReport(
            Participation participation,
            @Nullable Enrollment enrollment,
            @Nullable Joining joining,
            RaftMembership members,
            Manifest manifest) {
        this.participation = participation;
        this.enrollment = enrollment;
        this.joining = joining;
        this.members = members;
        this.manifest = manifest;
    }

    /** The reason why this node gets no log entries, whether or not the group has a leader. */
    public Optional<String> exclusion() {
        Standing standing = participation.standing();
        if (standing.isRejected()) {
            return Optional.of(standing.reason());
        }
        return participation
                .removedBy()
                .map(member -> "This node is not a member any more: it was removed from the group, as " + member
                        + " confirms. "
                        + (joining != null && joining.problem().isPresent()
                                ? "It joins again"
                                : "Stop it, or start it with --join, and it joins again"));
    }

    /** All other problems. */
    public List<String> problems() {
        LogIdentity peers = participation.peers();
        List<String> problems = new ArrayList<>(peers.problems());
        Standing standing = participation.standing();
        if (!standing.isRejected()
                && !standing.is(Standing.Kind.VOTING)
                && !standing.reason().isEmpty()) {
            problems.add(standing.reason());
        }
        if (joining != null) {
            joining.problem().ifPresent(problems::add);
        }
        if (enrollment != null) {
            roleProblem(enrollment).ifPresent(problems::add);
        }
        // Without these nodes, files have fewer copies than the list promises.
        Set<NodeId> absent = members.listedButNeverMembers(
                id -> manifest.session(id) != null || peers.isOther(id) || manifest.history() == null);
        if (!absent.isEmpty()) {
            int voters = members.voters().size();
            problems.add("The settings list " + LogIdentity.names(absent) + ", but this group of " + voters
                    + (voters == 1 ? " voter" : " voters")
                    + " has no such member, and keeps no files there. Start each with --join and an empty Raft directory,"
                    + " then run 'member add', or take it off the list (node.peers)");
        }
        return problems;
    }

    /** The group's configuration decides on the role, so a changed setting alone has no effect. */
    private Optional<String> roleProblem(Enrollment own) {
        NodeId self = RaftIds.nodeId(own.self());
        if (members.members().isEmpty()) {
            boolean waits = own.isListener()
                    && (joining == null || members.allAndListed().size() <= 1);
            return waits
                    ? Optional.of(
                            "This listener is in no group, and cannot begin one. Run 'member add --listener' on a member, or"
                                    + " start this node with --join and the voters in its list (node.peers)")
                    : Optional.empty();
        }
        boolean isListener = members.peers(RaftPeerRole.LISTENER).contains(own.self());
        boolean isOther = own.isListener() ? members.voters().contains(self) : isListener;
        // A node that catches up, or that was removed, has a configuration of the past.
        if (!isOther || !participation.isFollowing()) {
            return Optional.empty();
        }
        String role = isListener ? "listener" : "voter";
        return Optional.of("This node stays a " + role + ", although its settings have another role. Set node.role = "
                + role + ". To change the role instead, run 'member remove " + self
                + "' on a member, and start this node with --join");
    }
}
