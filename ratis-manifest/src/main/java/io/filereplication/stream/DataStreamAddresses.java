package io.filereplication.stream;

import io.filereplication.NodeId;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/**
 * Looks up the data stream address of a peer. Thread-safe, no I/O. Called for every request, because a peer may move.
 */
@FunctionalInterface
public interface DataStreamAddresses {
    /** Returns the peer with its data stream address, or null if it is not a member now. */
    @Nullable
    RaftPeer peer(NodeId id);
}
