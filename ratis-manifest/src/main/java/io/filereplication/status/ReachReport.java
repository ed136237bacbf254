package io.filereplication.status;

import io.filereplication.NodeId;
import io.filereplication.status.proto.StatusProtocol.NodeStatusProto;
import io.filereplication.status.proto.StatusProtocol.ReachProto;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.jspecify.annotations.Nullable;

/**
 * The voters to which a member can connect. A voter is in none of the sets while its state is uncertain.
 *
 * @param mayLead true if the member votes, applies the log, and is not stopping
 * @param isElectable also true if the member only lacks a leader, or is not current yet after its start
 * @param links the number of voters in {@code reached} that also reach the member
 * @param reached the voters that the member has just reached on both ports
 * @param raftBlocked the voters whose Raft port it has not reached for some seconds
 * @param dataBlocked the same for the data port
 * @param entriesBlocked the members that get its small messages, but not its log entries
 * @param sites the site of each voter by its id, or "" if the member does not know it. Empty if the member has no site
 * @param slowLogPauseSeconds the rest of the pause after the member has handed over for its slow disk, or 0
 */
public record ReachReport(
        NodeId id,
        boolean mayLead,
        boolean isElectable,
        int links,
        Set<NodeId> reached,
        Set<NodeId> raftBlocked,
        Set<NodeId> dataBlocked,
        Set<NodeId> entriesBlocked,
        Map<String, String> sites,
        int slowLogPauseSeconds) {
    /** The request for a report. */
    public static final ByteString REQUEST =
            StatusMessages.newRequest().setReach(true).build().toByteString();

    /** The same request from a voter that has no reason to end the receiver's {@link Quiet} state. */
    public static final ByteString IDLE_REQUEST =
            StatusMessages.newRequest().setReach(false).build().toByteString();

    /** {@link #REQUEST} in a size that fills a packet of any usual size, including a jumbo frame. */
    public static final ByteString LARGE_REQUEST = StatusMessages.newRequest()
            .setReach(true)
            .setPadding(ByteString.copyFrom(new byte[9_000]))
            .build()
            .toByteString();

    /** Returns true if either port of {@code voter} is blocked for this member. */
    public boolean isBlocked(NodeId voter) {
        return raftBlocked.contains(voter) || dataBlocked.contains(voter);
    }

    /** Encodes the reply to {@link #REQUEST}. */
    public ByteString encode() {
        return NodeStatusProto.newBuilder()
                .setReachReport(ReachProto.newBuilder()
                        .setId(id.value())
                        .setMayLead(mayLead)
                        .setElectable(isElectable)
                        .setLinks(links)
                        .putAllSites(sites)
                        .setSlowLogPauseSeconds(slowLogPauseSeconds)
                        .addAllReached(names(reached))
                        .addAllRaftBlocked(names(raftBlocked))
                        .addAllDataBlocked(names(dataBlocked))
                        .addAllEntriesBlocked(names(entriesBlocked)))
                .build()
                .toByteString();
    }

    /** Decodes the reply to {@link #REQUEST}. Returns null if it has no valid report. */
    public static @Nullable ReachReport decode(ByteString reply) {
        try {
            NodeStatusProto status = NodeStatusProto.parseFrom(reply);
            ReachProto message = status.getReachReport();
            return !status.hasReachReport()
                    ? null
                    : new ReachReport(
                            NodeId.of(message.getId()),
                            message.getMayLead(),
                            message.getElectable(),
                            message.getLinks(),
                            StatusMessages.nodeIds(message.getReachedList()),
                            StatusMessages.nodeIds(message.getRaftBlockedList()),
                            StatusMessages.nodeIds(message.getDataBlockedList()),
                            StatusMessages.nodeIds(message.getEntriesBlockedList()),
                            message.getSitesMap(),
                            message.getSlowLogPauseSeconds());
        } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
            return null;
        }
    }

    private static List<String> names(Set<NodeId> ids) {
        return ids.stream().map(NodeId::value).toList();
    }
}
