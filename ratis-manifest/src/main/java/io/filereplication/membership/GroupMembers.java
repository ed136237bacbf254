package io.filereplication.membership;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.RaftConfigurationProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.GroupInfoReply;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;

/** Voters and listeners of a group. */
public record GroupMembers(List<RaftPeer> voters, List<RaftPeer> listeners) {
    /**
     * Returns the members of a configuration, or its new members during a membership change. Returns no members for
     * null.
     */
    public static GroupMembers of(@Nullable RaftConfiguration configuration) {
        return configuration == null
                ? new GroupMembers(List.of(), List.of())
                : of(configuration.getCurrentPeers(), configuration.getCurrentPeers(RaftPeerRole.LISTENER));
    }

    public static GroupMembers of(GroupInfoReply info) {
        RaftConfigurationProto configuration = info.getConf().orElseGet(RaftConfigurationProto::getDefaultInstance);
        return of(
                ProtoUtils.toRaftPeers(configuration.getPeersList()),
                ProtoUtils.toRaftPeers(configuration.getListenersList()));
    }

    /**
     * Sets each peer's startup role to match its list. A Raft configuration has one list per role, but the rest of the
     * code reads the startup role.
     */
    private static GroupMembers of(Collection<RaftPeer> voters, Collection<RaftPeer> listeners) {
        return new GroupMembers(withRole(voters, RaftPeerRole.FOLLOWER), withRole(listeners, RaftPeerRole.LISTENER));
    }

    private static List<RaftPeer> withRole(Collection<RaftPeer> peers, RaftPeerRole role) {
        return peers.stream()
                .map(peer -> RaftPeer.newBuilder(peer).setStartupRole(role).build())
                .toList();
    }

    public @Nullable RaftPeer find(RaftPeerId id) {
        return all().stream().filter(peer -> peer.getId().equals(id)).findAny().orElse(null);
    }

    public List<RaftPeer> all() {
        return Stream.concat(voters.stream(), listeners.stream()).toList();
    }

    /** The members that {@code other} does not have in any role. */
    public List<RaftPeer> notIn(GroupMembers other) {
        return except(all(), other.all()).toList();
    }

    /** The members that {@code other} does not have in the same role, voters first. */
    public List<RaftPeer> lackingIn(GroupMembers other) {
        return Stream.concat(except(voters, other.voters), except(listeners, other.listeners))
                .toList();
    }

    public boolean isSame(GroupMembers other) {
        return lackingIn(other).isEmpty() && other.lackingIn(this).isEmpty();
    }

    /** Returns the voters that are not voters in {@code other}. */
    public List<RaftPeer> votersNotIn(GroupMembers other) {
        return except(voters, other.voters).toList();
    }

    /** The voters that are voters of {@code other} too. */
    public List<NodeId> votersAlsoIn(GroupMembers other) {
        return voters.stream()
                .filter(other.voters::contains)
                .map(RaftIds::nodeId)
                .toList();
    }

    /** Returns the peers whose ids are not in {@code others}; {@code RaftPeer.equals} compares only the id. */
    private static Stream<RaftPeer> except(List<RaftPeer> peers, List<RaftPeer> others) {
        return peers.stream().filter(peer -> !others.contains(peer));
    }

    /** The number of copies with which a file survives the loss of any minority of the voters. */
    public int neededCopies() {
        return (voters.size() + 1) / 2;
    }

    public GroupMembers with(RaftPeer joining) {
        if (find(joining.getId()) != null) {
            return this;
        }
        return RaftIds.isListener(joining)
                ? new GroupMembers(voters, with(joining, listeners))
                : new GroupMembers(with(joining, voters), listeners);
    }

    private static List<RaftPeer> with(RaftPeer joining, List<RaftPeer> peers) {
        return Stream.concat(peers.stream(), Stream.of(joining)).toList();
    }

    public GroupMembers without(RaftPeerId id) {
        return new GroupMembers(without(id, voters), without(id, listeners));
    }

    /** Returns the members that have the Raft address of {@code peer}. */
    public static List<RaftPeer> atAddressOf(RaftPeer peer, List<RaftPeer> members) {
        return members.stream()
                .filter(member -> member.getAddress().equals(peer.getAddress()))
                .toList();
    }

    /** Returns a copy in which {@code joining} has the place of the {@code replaced} members. */
    public GroupMembers withInPlace(RaftPeer joining, List<RaftPeer> replaced) {
        return new GroupMembers(
                        except(voters, replaced).toList(),
                        except(listeners, replaced).toList())
                .with(joining);
    }

    private static List<RaftPeer> without(RaftPeerId id, List<RaftPeer> peers) {
        return peers.stream().filter(peer -> !peer.getId().equals(id)).toList();
    }
}
