package io.filereplication.status;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.status.proto.StatusProtocol.NodeStatusProto;
import io.filereplication.status.proto.StatusProtocol.TermProto;
import java.util.Collection;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.apache.ratis.proto.RaftProtos.LogEntryProto.LogEntryBodyCase;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.LogEntryHeader;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;

/**
 * A member's Raft term, for a linearizable read without a log entry. Only a member that may vote sends a report,
 * because another one may have forgotten a term.
 *
 * @param history the history of the member's log
 * @param lead null unless the member leads in this term, and has committed an entry of this term
 */
public record TermReport(
        NodeId id, UUID history, long term, @Nullable Lead lead) {
    /** The request for a report. */
    public static final ByteString REQUEST =
            StatusMessages.newRequest().setTerm(true).build().toByteString();

    /**
     * The state of a leader.
     *
     * @param commitIndex no entry with an effect is committed beyond this index
     * @param voters the voters of its newest configuration
     * @param oldVoters the former voters if that configuration is a joint one, and otherwise empty
     */
    public record Lead(long commitIndex, Set<NodeId> voters, Set<NodeId> oldVoters) {}

    /** Reads the report of {@code division}. Returns null unless the division runs. Reads no disk. */
    public static @Nullable TermReport of(RaftServer.Division division, UUID history) {
        DivisionInfo info = division.getInfo();
        if (info.getLifeCycleState() != LifeCycle.State.RUNNING) {
            return null;
        }
        // Ratis ends the role of a leader before it raises the term. So a role between two equal terms belongs to that
        // term.
        long term = info.getCurrentTerm();
        Lead lead = null;
        if (info.isLeader() && info.isLeaderReady()) {
            long commitIndex = lastCommittedWithEffect(division.getRaftLog());
            RaftConfiguration configuration = division.getRaftConf();
            lead = new Lead(
                    commitIndex,
                    ids(configuration.getCurrentPeers(RaftPeerRole.FOLLOWER)),
                    ids(configuration.getPreviousPeers(RaftPeerRole.FOLLOWER)));
        }
        long after = info.getCurrentTerm();
        return new TermReport(RaftIds.nodeId(division.getId()), history, after, after == term ? lead : null);
    }

    /**
     * Skips the metadata entries at the end of the committed log. Ratis appends one after each commit, which tells the
     * followers of that commit. They learn of the commit of the metadata entry only with the next heartbeat, and a read
     * must not wait for that.
     */
    private static long lastCommittedWithEffect(RaftLog log) {
        long index = log.getLastCommittedIndex();
        try {
            while (isMetadata(log.getEntries(index, index + 1))) {
                index--;
            }
        } catch (IndexOutOfBoundsException | IllegalStateException purgedOrClosed) {
            // Only metadata entries were skipped, so the index is still right.
        }
        return index;
    }

    private static boolean isMetadata(LogEntryHeader @Nullable [] found) {
        return found != null && found.length == 1 && found[0].getLogEntryBodyCase() == LogEntryBodyCase.METADATAENTRY;
    }

    private static Set<NodeId> ids(Collection<RaftPeer> peers) {
        return peers.stream().map(RaftIds::nodeId).collect(Collectors.toSet());
    }

    /** Encodes the reply to {@link #REQUEST}; null: the member has no report. */
    public static ByteString encode(@Nullable TermReport report) {
        if (report == null) {
            return StatusMessages.UNKNOWN_REQUEST;
        }
        TermProto.Builder message = TermProto.newBuilder()
                .setId(report.id.value())
                .setHistoryHigh(report.history.getMostSignificantBits())
                .setHistoryLow(report.history.getLeastSignificantBits())
                .setTerm(report.term);
        Lead lead = report.lead;
        if (lead != null) {
            message.setCommitIndex(lead.commitIndex());
            lead.voters().forEach(voter -> message.addVoters(voter.value()));
            lead.oldVoters().forEach(voter -> message.addOldVoters(voter.value()));
        }
        return NodeStatusProto.newBuilder().setTermReport(message).build().toByteString();
    }

    /** Decodes the reply to {@link #REQUEST}. Returns null if it has no valid report. */
    public static @Nullable TermReport decode(ByteString reply) {
        try {
            NodeStatusProto status = NodeStatusProto.parseFrom(reply);
            TermProto message = status.getTermReport();
            return !status.hasTermReport()
                    ? null
                    : new TermReport(
                            NodeId.of(message.getId()),
                            new UUID(message.getHistoryHigh(), message.getHistoryLow()),
                            message.getTerm(),
                            message.hasCommitIndex()
                                    ? new Lead(
                                            message.getCommitIndex(),
                                            StatusMessages.nodeIds(message.getVotersList()),
                                            StatusMessages.nodeIds(message.getOldVotersList()))
                                    : null);
        } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
            return null;
        }
    }
}
