package io.filereplication.workaround;

import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLogIndex;

/**
 * Ratis skips a purge that is fewer than {@code raft.server.log.purge.gap} entries after the last one, and has one gap
 * for all groups of a server. The index of the last purge has no other use, so the fix moves it back. Ratis still
 * decides up to which entry it purges.
 */
public final class PurgeGapFix {
    private PurgeGapFix() {}

    /** Exempts the next purge of this group from the gap. Never blocks. */
    public static void allowNextPurge(RaftServer.Division division) {
        PrivateAccess.PURGE_GAP.use(division, ratis -> {
            RaftLogIndex lastPurge = (RaftLogIndex) ratis.call(division.getRaftLog(), "purgeIndex");
            lastPurge.setUnconditionally(-Integer.MAX_VALUE, message -> {});
        });
    }
}
