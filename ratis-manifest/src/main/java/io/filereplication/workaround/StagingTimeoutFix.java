package io.filereplication.workaround;

import java.io.IOException;
import java.util.Collection;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcUtil;
import org.apache.ratis.proto.RaftProtos.ServerRpcProto;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.thirdparty.io.grpc.StatusRuntimeException;

/**
 * Ends a change of members whose new node has fallen silent.
 *
 * <p>A leader of Ratis 3.3.0 checks its staging timeout only if the new node replies, or if nothing is committed for an
 * election timeout. So a busy group waits for a dead node for ever, and rejects every other change. The change exists
 * only in the leader's memory until the node has caught up, and ends with the leader's term.
 */
public final class StagingTimeoutFix {
    private static final long STEP_DOWN_MILLIS = 3_000;

    private StagingTimeoutFix() {}

    /**
     * Makes the leader step down if a node that it is adding has exceeded the staging timeout. Blocks.
     *
     * @param members the present voters and listeners
     */
    public static void enforce(
            RaftClient client, RaftPeerId leader, Collection<RaftPeerId> members, RaftProperties properties)
            throws IOException {
        long timeoutMillis = RaftServerConfigKeys.stagingTimeout(properties).toLong(TimeUnit.MILLISECONDS);
        try {
            for (ServerRpcProto follower : client.getGroupManagementApi(leader)
                    .info(client.getGroupId())
                    .getRoleInfoProto()
                    .getLeaderInfo()
                    .getFollowerInfoList()) {
                if (!members.contains(RaftPeerId.valueOf(follower.getId().getId()))
                        && follower.getLastRpcElapsedTimeMs() > timeoutMillis) {
                    var unused = client.admin().transferLeadership(null, leader, STEP_DOWN_MILLIS);
                    return;
                }
            }
        } catch (StatusRuntimeException e) {
            throw GrpcUtil.unwrapException(e);
        }
    }
}
