package io.filereplication.workaround;

import java.util.concurrent.Executor;
import java.util.function.Predicate;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.server.RaftConfiguration;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.leader.LogAppender;

/**
 * Stops the replication to a removed member. A leader of Ratis 3.3.0 that was elected during the removal keeps sending
 * for its whole term. To other servers, it seems to be adding that member, so they never trust the removal.
 */
public final class RemovedFollowerFix {
    private RemovedFollowerFix() {}

    /** Call this about once a second. Never blocks: {@code worker} waits for the lock of the group. */
    public static void apply(RaftServer.Division division, Executor worker) {
        long[] followers = division.getInfo().getFollowerNextIndices();
        if (followers != null && followers.length > otherMembers(division)) {
            worker.execute(() -> stopSending(division));
        }
    }

    private static int otherMembers(RaftServer.Division division) {
        RaftConfiguration configuration = division.getRaftConf();
        boolean isMember = configuration.getPeer(division.getId()) != null;
        return configuration.getAllPeers().size()
                + configuration.getAllPeers(RaftPeerRole.LISTENER).size()
                - (isMember ? 1 : 0);
    }

    private static void stopSending(RaftServer.Division division) {
        Predicate<LogAppender> isRemoved = appender ->
                division.getRaftConf().getPeer(appender.getFollowerId(), RaftPeerRole.FOLLOWER, RaftPeerRole.LISTENER)
                        == null;
        PrivateAccess.REMOVED_FOLLOWER.use(division, ratis -> {
            synchronized (division) {
                Object leader = ratis.leaderState(division);
                if (leader != null
                        && division.getInfo().isLeaderReady()
                        && !(Boolean) ratis.call(leader, "inStagingState")) {
                    var _ = ratis.call(leader, "stopAndRemoveSenders", isRemoved);
                }
            }
        });
    }
}
