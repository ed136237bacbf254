package io.filereplication.manifest;

import io.filereplication.NodeId;
import io.filereplication.ids.RaftIds;
import io.filereplication.log.NodeLog;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.server.RaftServer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Purges a log past the members that have stopped replying. By default, the leader and the followers of Ratis keep each
 * entry until all members have committed it. The alternative, {@code purge.upto.snapshot.index}, would also apply to
 * the application's groups, whose state machines may be unable to install a snapshot.
 */
final class SilentMembers {
    private static final Logger LOG = LoggerFactory.getLogger(SilentMembers.class);

    /** A member that only restarts returns sooner, and then needs no snapshot. */
    private static final Duration MIN_SILENCE = Duration.ofMinutes(1);

    private SilentMembers() {}

    /**
     * Purges up to {@code limit}, or up to the commit index of a member that replies. Does nothing unless a silent
     * member would keep Ratis from doing so. Call this where Ratis itself purges, on the thread that applies the log.
     *
     * @param silence see {@link StateMachineObserver#silence}
     */
    static void purgePast(RaftServer.Division division, long limit, Function<NodeId, Duration> silence, NodeLog log) {
        RoleInfoProto role = division.getInfo().getRoleInfoProto();
        Map<NodeId, Long> silent = new TreeMap<>();
        long end = limit;
        for (CommitInfoProto info : division.getCommitInfos()) {
            NodeId member = RaftIds.nodeId(info.getServer().getId());
            if (silence.apply(member).compareTo(MIN_SILENCE) >= 0 && !repliesToLeader(member, role)) {
                silent.put(member, info.getCommitIndex());
            } else {
                end = Math.min(end, info.getCommitIndex());
            }
        }
        long purged = end;
        silent.values().removeIf(committed -> committed >= purged);
        if (!silent.isEmpty()) {
            log.info(LOG, "the purge up to log index {} ignores the silent members {}", purged, silent.keySet());
            var _ = division.getRaftLog().purge(purged);
        }
    }

    /**
     * Returns true if this server leads, and has recently had a reply from {@code member}. Until the first reply, Ratis
     * reports a time before the election.
     */
    private static boolean repliesToLeader(NodeId member, RoleInfoProto role) {
        long recentMillis = Math.min(MIN_SILENCE.toMillis(), role.getRoleElapsedTimeMs());
        return role.getLeaderInfo().getFollowerInfoList().stream()
                .filter(follower -> RaftIds.nodeId(follower.getId().getId()).equals(member))
                .anyMatch(follower -> follower.getLastRpcElapsedTimeMs() < recentMillis);
    }
}
