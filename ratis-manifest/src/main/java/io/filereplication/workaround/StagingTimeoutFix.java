package io.filereplication.workaround;

import java.util.Collection;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServerConfigKeys;

/**
 * Detects a change of members whose new node has fallen silent, so that the caller can make the leader step down.
 *
 * <p>A leader of Ratis checks its staging timeout only if the new node replies, or if nothing is committed for an
 * election timeout. So a busy group waits for a dead node for ever, and rejects every other change. The change exists
 * only in the leader's memory until the node has caught up, and ends with the leader's term.
 */
public final class StagingTimeoutFix {
    private StagingTimeoutFix() {}

    /**
     * Returns true if a node that the leader is adding has exceeded the staging timeout.
     *
     * @param members the present voters and listeners
     */
    public static boolean isOverdue(RoleInfoProto leader, Collection<RaftPeer> members, RaftProperties properties) {
        long timeoutMillis = RaftServerConfigKeys.stagingTimeout(properties).toLong(TimeUnit.MILLISECONDS);
        return leader.getLeaderInfo().getFollowerInfoList().stream()
                .filter(follower -> follower.getLastRpcElapsedTimeMs() > timeoutMillis)
                .map(follower -> RaftPeerId.valueOf(follower.getId().getId()))
                .anyMatch(silent -> members.stream().map(RaftPeer::getId).noneMatch(silent::equals));
    }
}
