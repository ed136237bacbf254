package io.filereplication.status;

import io.filereplication.NodeId;
import io.filereplication.status.proto.StatusProtocol.StatusRequestProto;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Passes each request of another member to its handler. These requests arrive as stale reads, so they need no leader. Called on Ratis's
 * threads: no handler may block.
 *
 * @param status handles the requests for the status of this node and of its files
 * @param log describes this node's Raft log to the requester
 * @param joins handles the request of a node to join the group
 * @param term returns null while this node may not vote
 * @param emptyTrash handles the request to empty the trash
 * @param reach returns the voters to which this node can connect
 */
public record MemberRequests(
        LocalStatus status,
        Function<NodeId, MemberLog> log,
        Function<RaftPeer, JoinReply> joins,
        Supplier<@Nullable TermReport> term,
        Function<StatusRequestProto, ByteString> emptyTrash,
        Supplier<ReachReport> reach) {
    /** Returns nothing if the bytes are no member's request, and an empty reply to a request that only a newer build knows. */
    public Optional<ByteString> handle(ByteString request) {
        return Optional.ofNullable(StatusMessages.parseRequest(request))
                .map(parsed -> StatusMessages.handle(
                        parsed, status::node, status::file, log, joins, status::exclusions, term, emptyTrash, reach));
    }
}
