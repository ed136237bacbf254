package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.manifest.Manifest;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Describes the problems of this node's membership for an operator, one sentence each. Thread-safe. Reads only memory. */
public final class MembershipReport {
    private final Participation participation;
    private final @Nullable Joining joining;
    private final RaftMembership members;
    private final Manifest manifest;

    /** {@code joining} is null unless the node may request to be added. */
    public MembershipReport(
            Participation participation, @Nullable Joining joining, RaftMembership members, Manifest manifest) {
        this.participation = participation;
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
}
