package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.ids.MemberName;
import io.filereplication.ids.RaftIds;
import java.nio.file.Path;
import java.util.List;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;

/**
 * The settings with which a {@code FileReplicationNode} bootstraps or joins its group. An application that runs its own
 * Ratis server manages the members itself, and has no enrollment.
 *
 * @param name the name from which this node's id may have been generated, or else the id
 * @param group the group with its initial members; without members if the group exists already
 * @param joins true if the node may request to be added
 * @param mayChangeId true if the node may take a new id after it has lost its log
 * @param joinMarker the file that exists while the node waits to be added
 */
public record Enrollment(
        RaftPeer self, MemberName name, RaftGroup group, boolean joins, boolean mayChangeId, Path joinMarker) {
    /**
     * Returns true if a node with this standing can still get into its group, with another Ratis server that starts
     * without members. A node that has lost its log needs a new id for that.
     */
    public boolean restartsToJoin(Standing standing) {
        return joins && standing.isRejected() && (mayChangeId || standing.is(Standing.Kind.ABSENT));
    }

    /** Returns the enrollment of that server. */
    public Enrollment joiningAs(RaftPeer peer) {
        return new Enrollment(peer, name, RaftGroup.valueOf(group.getGroupId()), joins, mayChangeId, joinMarker);
    }

    /** Returns true if this node still has its name as its id, and {@code member} could have been generated from it. */
    boolean isLaterIdOfThisNode(NodeId member) {
        RaftPeer generated = RaftPeer.newBuilder().setId(member.value()).build();
        return mayChangeId
                && name.equals(MemberName.of(self))
                && !name.among(List.of(generated), group.getPeers()).isEmpty();
    }

    /** The initial members. */
    List<NodeId> listed() {
        return group.getPeers().stream().map(RaftIds::nodeId).toList();
    }

    /**
     * Returns true if the settings make this node a listener. Once the node is a member, its role comes from the Raft
     * configuration instead, so that a copied settings file cannot change the quorum.
     */
    public boolean isListener() {
        return RaftIds.isListener(self) || isListedAsListener();
    }

    /** This node, with the role that it requests. */
    public RaftPeer requester() {
        return isListener()
                ? RaftPeer.newBuilder(self)
                        .setStartupRole(RaftPeerRole.LISTENER)
                        .build()
                : self;
    }

    /**
     * The group with which the server starts. Ratis takes its role from this group, so a listener that waits to be
     * added lists itself.
     */
    public RaftGroup groupOfServer() {
        return group.getPeers().isEmpty() && isListener() ? RaftGroup.valueOf(group.getGroupId(), self) : group;
    }

    /**
     * Returns true if a program has listed this node as a listener among the initial members. Such a node needs no
     * {@link Bootstrap}.
     */
    public boolean isListedAsListener() {
        RaftPeer listed = group.getPeer(self.getId());
        return listed != null && RaftIds.isListener(listed);
    }
}
