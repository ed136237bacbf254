package io.filereplication.status;

import static io.filereplication.status.StatusMessages.encode;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.status.proto.StatusProtocol.StatusRequestProto;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * Passes each request of another member to its handler. These requests arrive as stale reads, so they need no leader.
 * Called on Ratis's threads: no handler may block.
 *
 * @param status handles the requests for the status of this node and of its files
 * @param log describes this node's Raft log to the requester
 * @param joins handles the request of a node to join the group
 * @param term returns null while this node may not vote
 * @param emptyTrash handles the request to empty the trash
 * @param reach returns the voters to which this node can connect
 * @param quiet ends with a request for this node's status, or with the probe of an active voter
 * @param removalNotice handles a {@link RemovalNotice}
 * @param arrivals see {@link StatusMessages#requestArrivals}
 * @param writers reports the writers of this node
 */
public record MemberRequests(
        LocalStatus status,
        Function<NodeId, MemberLog> log,
        Function<JoinRequest, JoinReply> joins,
        Supplier<@Nullable TermReport> term,
        Function<StatusRequestProto, ByteString> emptyTrash,
        Supplier<ReachReport> reach,
        Quiet quiet,
        Supplier<ByteString> removalNotice,
        ToLongFunction<NodeId> arrivals,
        Writers writers) {
    /** Each group parses a poll again. A real one has little more than a node's id. */
    private static final int MAX_POLL_BYTES = 1024;

    private static final ByteString NODE_STATUS = StatusMessages.request(null);

    /** Returns true for the requests that the groups of a server share. They change nothing. */
    public static boolean isPoll(ByteString request) {
        StatusRequestProto parsed = request.size() > MAX_POLL_BYTES ? null : StatusMessages.parseRequest(request);
        return parsed != null && (parsed.hasReach() || parsed.hasLogFor());
    }

    /** Returns true for the request of a node's status, whose reply has several kilobytes. */
    public static boolean isNodeStatus(ByteString request) {
        return request.equals(NODE_STATUS);
    }

    /**
     * Returns nothing if the bytes are no member's request, and an empty reply to a request that only a newer build
     * knows.
     */
    public Optional<ByteString> handle(ByteString request) {
        return Optional.ofNullable(StatusMessages.parseRequest(request))
                .map(parsed -> switch (parsed.getRequestCase()) {
                    case NODE -> {
                        quiet.end();
                        yield encode(status.node());
                    }
                    case PATH ->
                        encode(status.file(FilePath.ofUtf8(parsed.getPath().toByteArray())));
                    case LOG_FOR -> encode(log.apply(NodeId.of(parsed.getLogFor())));
                    case JOIN ->
                        encode(joins.apply(StatusMessages.decodeJoinRequest(parsed.getJoin(), RaftPeerRole.FOLLOWER)));
                    case JOIN_AS_LISTENER ->
                        encode(joins.apply(
                                StatusMessages.decodeJoinRequest(parsed.getJoinAsListener(), RaftPeerRole.LISTENER)));
                    case EXCLUDED -> status.exclusions(parsed.getExcluded());
                    case TERM -> TermReport.encode(term.get());
                    case EMPTY_TRASH -> emptyTrash.apply(parsed);
                    case REACH -> {
                        if (parsed.getReach()) {
                            quiet.wake();
                        }
                        yield reach.get().encode();
                    }
                    case REMOVAL_NOTICE -> removalNotice.get();
                    case ARRIVALS_FROM ->
                        StatusMessages.encodeArrivals(arrivals.applyAsLong(NodeId.of(parsed.getArrivalsFrom())));
                    case WRITERS -> writers.reply();
                    case REQUEST_NOT_SET -> StatusMessages.UNKNOWN_REQUEST;
                });
    }
}
