package io.filereplication.status;

import io.filereplication.ids.MemberName;
import org.apache.ratis.protocol.RaftPeer;
import org.jspecify.annotations.Nullable;

/**
 * The request of a node to become a member. The node repeats it until it is one.
 *
 * @param peer the node, with the role that it requests
 * @param replaces the node's name if it has begun to join with an empty log. Null for a removed member that joins again
 *     with its log, and for a node whose id the user has chosen
 */
public record JoinRequest(RaftPeer peer, @Nullable MemberName replaces) {}
