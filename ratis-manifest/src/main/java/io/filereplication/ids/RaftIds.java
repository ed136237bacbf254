package io.filereplication.ids;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * Converts the ids of peers and groups. Ratis accepts any text as a peer's id, so each {@code nodeId} throws an
 * {@link IllegalArgumentException} if the id is not a valid {@link NodeId}.
 */
public final class RaftIds {
    private RaftIds() {}

    public static NodeId nodeId(RaftPeer peer) {
        return nodeId(peer.getId());
    }

    public static NodeId nodeId(RaftPeerId id) {
        return NodeId.of(id.toString());
    }

    /** Converts a peer's id from a protobuf message of Ratis. */
    public static NodeId nodeId(ByteString id) {
        return NodeId.of(id.toStringUtf8());
    }

    public static RaftPeerId peerId(NodeId id) {
        return RaftPeerId.valueOf(id.value());
    }

    public static GroupId groupId(RaftGroupId id) {
        return new GroupId(id.getUuid());
    }

    /** Returns the host of a peer's {@code host:port}, without a lookup. An IPv6 address keeps its brackets. */
    public static String host(String address) {
        return address.substring(0, Math.max(0, address.lastIndexOf(':')));
    }

    /**
     * Returns true if {@code peer} is to be a listener. In a configuration, the list that has the peer decides instead.
     */
    public static boolean isListener(RaftPeer peer) {
        return peer.getStartupRole() == RaftPeerRole.LISTENER;
    }
}
