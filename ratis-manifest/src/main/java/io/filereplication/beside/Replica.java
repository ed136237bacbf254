package io.filereplication.beside;

import io.filereplication.membership.GroupMembers;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The state of one Raft group on this server.
 *
 * @param members those of the newest configuration
 * @param index the log index of that configuration, or -1 while the log is empty
 * @param role a closed group keeps its last role
 * @param missesMember true if this server leads, and a member has not replied for a long time
 */
public record Replica(Phase phase, GroupMembers members, long index, RaftPeerRole role, boolean missesMember) {
    /** The state of a group whose log Ratis has not opened yet. */
    public static final Replica STARTING =
            new Replica(Phase.STARTING, GroupMembers.of((RaftConfiguration) null), -1, RaftPeerRole.FOLLOWER, false);

    private static final Logger LOG = LoggerFactory.getLogger(Replica.class);
    /** A longer election timeout replaces this limit, so that a follower with rare heartbeats sends no requests. */
    private static final long MAX_LEADER_SILENCE_MILLIS = 3_000;

    private static final long MAX_MEMBER_SILENCE_MILLIS = 10_000;

    /** Each phase after {@code CLOSED} includes the ones before it. */
    public enum Phase {
        STARTING,
        CLOSED,
        RUNNING,
        /** The server is a member, its log has reached the leader's term, and no change of members is under way. */
        CURRENT,
        /**
         * The configuration is committed, and the leader keeps sending. A leader sends nothing to a member that it has
         * removed, so only in this phase can a server trust its own configuration.
         */
        SETTLED
    }

    /** Reads only memory. */
    public static Replica of(RaftServer.Division division) {
        DivisionInfo info = division.getInfo();
        RaftPeerRole role = info.getCurrentRole();
        if (role == null) {
            return STARTING;
        }
        RaftConfiguration configuration = division.getRaftConf();
        GroupMembers members = GroupMembers.of(configuration);
        long index = configuration.getLogEntryIndex();
        if (!info.isAlive()) {
            return new Replica(Phase.CLOSED, members, index, role, false);
        }
        if (!isCurrent(division, configuration)) {
            return new Replica(Phase.RUNNING, members, index, role, false);
        }
        RoleInfoProto peers = info.getRoleInfoProto();
        long maxSilence =
                Math.max(MAX_LEADER_SILENCE_MILLIS, division.properties().minRpcTimeoutMs());
        boolean isSettled = division.getRaftLog().getLastCommittedIndex() >= index
                && peers.getFollowerInfo().getLeaderInfo().getLastRpcElapsedTimeMs() < maxSilence;
        boolean missesMember = peers.getLeaderInfo().getFollowerInfoList().stream()
                .anyMatch(member -> member.getLastRpcElapsedTimeMs() > MAX_MEMBER_SILENCE_MILLIS);
        return new Replica(isSettled ? Phase.SETTLED : Phase.CURRENT, members, index, role, missesMember);
    }

    /** See {@link Phase#CURRENT}. */
    static boolean isCurrent(RaftServer.Division division, RaftConfiguration configuration) {
        if (division.getInfo().getLeaderId() == null
                || configuration.getPeer(division.getId(), RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER) == null
                || !configuration.getPreviousPeers().isEmpty()) {
            return false;
        }
        try {
            TermIndex last = division.getRaftLog().getLastEntryTermIndex();
            TermIndex reached = last != null ? last : division.getStateMachine().getLastAppliedTermIndex();
            return reached != null && reached.getTerm() == division.getInfo().getCurrentTerm();
        } catch (IllegalStateException | IllegalArgumentException e) {
            LOG.debug("The log of {} is closed", division.getMemberId(), e);
            return false;
        }
    }

    static boolean hasReached(@Nullable Replica replica, Phase phase) {
        return replica != null && replica.phase.compareTo(phase) >= 0;
    }

    static boolean leads(@Nullable Replica replica) {
        return replica != null && replica.role == RaftPeerRole.LEADER && hasReached(replica, Phase.RUNNING);
    }
}
