package io.filereplication.membership;

import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.stream.DataStreamAddresses;
import java.io.IOException;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.proto.RaftProtos.ServerRpcProto;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.ProtoUtils;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The nodes that exchange snapshots of a group: its members, and nodes that are about to become members. A new voter
 * needs a snapshot before the group accepts it. Until then only the leader knows the new voter, and the new voter knows
 * the members only from the leader.
 */
public final class SnapshotMembers implements Membership, DataStreamAddresses {
    private static final Logger LOG = LoggerFactory.getLogger(SnapshotMembers.class);

    private final NodeId self;
    private final RaftGroupId group;
    private final RaftServer server;
    /**
     * Applies the addresses in the settings. Ratis keeps the old addresses of members that have moved, also on the
     * leader.
     */
    private final UnaryOperator<RaftPeer> where;
    /**
     * The members that a leader has named in its notification to install a snapshot. Newer than this node's
     * configuration, which may be empty.
     */
    private volatile Collection<RaftPeer> named = List.of();

    public SnapshotMembers(NodeId self, RaftGroupId group, RaftServer server, UnaryOperator<RaftPeer> where) {
        this.self = self;
        this.group = group;
        this.server = server;
        this.where = where;
    }

    public void named(Collection<RaftPeer> members) {
        named = List.copyOf(members);
    }

    @Override
    public Set<NodeId> members() {
        return peers().keySet();
    }

    /** The nodes from which snapshots can be requested. */
    public List<NodeId> others() {
        Map<NodeId, RaftPeer> all = peers();
        named.forEach(peer -> all.put(RaftIds.nodeId(peer), peer));
        all.remove(self);
        return List.copyOf(all.keySet());
    }

    /** The same nodes as {@link #others}, with their addresses. */
    public List<RaftPeer> otherPeers() {
        return others().stream().map(this::peer).filter(Objects::nonNull).toList();
    }

    @Override
    public @Nullable RaftPeer peer(NodeId id) {
        return named.stream()
                .filter(peer -> RaftIds.nodeId(peer).equals(id))
                .findFirst()
                .or(() -> Optional.ofNullable(peers().get(id)))
                .map(where)
                .orElse(null);
    }

    /**
     * Voters and listeners, and on the leader the nodes that it is adding. Empty if the server does not serve the
     * group.
     */
    private Map<NodeId, RaftPeer> peers() {
        Map<NodeId, RaftPeer> peers = new LinkedHashMap<>();
        try {
            RaftServer.Division division = server.getDivision(group);
            if (division.getInfo().isLeader()) {
                for (ServerRpcProto follower :
                        division.getInfo().getRoleInfoProto().getLeaderInfo().getFollowerInfoList()) {
                    add(ProtoUtils.toRaftPeer(follower.getId()), peers);
                }
            }
            RaftConfiguration configuration = division.getRaftConf();
            configuration.getAllPeers(RaftPeerRole.LISTENER).forEach(peer -> add(peer, peers));
            configuration.getAllPeers(RaftPeerRole.FOLLOWER).forEach(peer -> add(peer, peers));
        } catch (IOException e) {
            LOG.debug("{} does not serve group {}", server.getId(), group, e);
        }
        return peers;
    }

    private static void add(RaftPeer peer, Map<NodeId, RaftPeer> peers) {
        peers.put(RaftIds.nodeId(peer), peer);
    }
}
