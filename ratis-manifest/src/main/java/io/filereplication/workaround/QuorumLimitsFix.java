package io.filereplication.workaround;

import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.TimeDuration;

/**
 * Frees a file group from two settings with which an application stops its own group although a quorum runs. Ratis has
 * no settings for single groups.
 *
 * <ul>
 *   <li>A leader that has lost its quorum does not campaign during the step-down wait. If it has the longest log, no
 *       other member can win. An application with an endless wait restarts its server, but only if its own group has
 *       stepped down.
 *   <li>With {@code follower.gap.ratio.max}, a member that is down soon stops all commits, also that of its removal.
 * </ul>
 */
public final class QuorumLimitsFix {
    private static final TimeDuration MAX_WAIT = RaftServerConfigKeys.LeaderElection.LEADER_STEP_DOWN_WAIT_TIME_DEFAULT;
    private static final long ANY_GAP = -1;

    private QuorumLimitsFix() {}

    /**
     * Restores Ratis's defaults. Call this about once a second, because each new leader reads the gap. Never blocks.
     */
    public static void apply(RaftServer.Division division) {
        PrivateAccess.QUORUM_LIMITS.use(division, ratis -> {
            if (((TimeDuration) ratis.call(division, "leaderStepDownWaitTime")).compareTo(MAX_WAIT) > 0) {
                ratis.set(division, "leaderStepDownWaitTime", MAX_WAIT);
            }
            Object leader = ratis.leaderState(division);
            if (leader != null && (long) ratis.call(leader, "followerMaxGapThreshold") != ANY_GAP) {
                ratis.set(leader, "followerMaxGapThreshold", ANY_GAP);
                // Ratis checks for a commit only after another append, which a leader that is not ready never makes.
                ratis.call(leader, "submitUpdateCommitEvent");
            }
        });
    }
}
