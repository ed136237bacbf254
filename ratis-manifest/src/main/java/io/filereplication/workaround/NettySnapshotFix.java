package io.filereplication.workaround;

import java.io.IOException;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.rpc.SupportedRpcType;
import org.apache.ratis.server.RaftServer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * With Netty RPC, a leader of Ratis 3.3.0 ignores {@code install.snapshot.enabled=false} and sends the chunks of its
 * snapshot, which a follower with that setting rejects.
 */
public final class NettySnapshotFix {
    private static final Logger LOG = LoggerFactory.getLogger(NettySnapshotFix.class);

    private NettySnapshotFix() {}

    /** Returns true if leaders with these properties never send a notification. */
    public static boolean isNeeded(RaftProperties properties) {
        return RaftConfigKeys.Rpc.type(properties, message -> {}) == SupportedRpcType.NETTY;
    }

    /** Lets one group accept chunks. Call this while the server initializes the group's state machine. */
    public static void acceptChunks(RaftServer server, RaftGroupId group) {
        try {
            RaftServer.Division division = server.getDivision(group);
            PrivateAccess.NETTY_SNAPSHOT.use(
                    division,
                    ratis -> ratis.set(
                            ratis.call(division, "snapshotInstallationHandler"), "installSnapshotEnabled", true));
        } catch (IOException e) {
            LOG.debug("Group {} was just removed", group, e);
        }
    }
}
