package io.filereplication.workaround;

import io.filereplication.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replaces a server's connection to a peer that can be reached again. Ratis 3.3.0 keeps that connection whatever times out on it. TCP and gRPC
 * double their pauses during a partition, up to two minutes, so votes and log entries would wait about as long again after the repair.
 *
 * <p>All groups of a server share the connection, so it stays if one of them has just had a reply. Thread-safe. Never blocks.
 */
public final class StaleConnectionFix {
    private static final Logger LOG = LoggerFactory.getLogger(StaleConnectionFix.class);
    /** The groups of a server notice a repair within this time, and one new connection serves them all. */
    private static final Duration MIN_INTERVAL = Duration.ofSeconds(3);

    private final Scheduler scheduler;
    private final Set<RaftPeerId> recent = ConcurrentHashMap.newKeySet();

    public StaleConnectionFix(Scheduler scheduler) {
        this.scheduler = scheduler;
    }

    /** Call this when {@code peer} replies on another connection, after some seconds of silence. */
    public void onReturn(RaftServer server, RaftPeerId peer) {
        if (recent.add(peer)) {
            scheduler.schedule(MIN_INTERVAL, () -> recent.remove(peer));
            scheduler.executeSoon(() -> replace(server, peer));
        }
    }

    private static void replace(RaftServer server, RaftPeerId peer) {
        try {
            for (RaftGroupId group : server.getGroupIds()) {
                if (hasReplied(server.getDivision(group), peer)) {
                    return;
                }
            }
            // With the interrupt flag set, Ratis does not wait 6 s for the calls that hang on the old connection.
            Thread.currentThread().interrupt();
            server.getServerRpc().handleException(peer, new IOException(peer + " was unreachable"), true);
        } catch (IOException e) {
            LOG.debug("{}: a group is starting or was removed", server.getId(), e);
        } finally {
            var unused = Thread.interrupted();
        }
    }

    private static boolean hasReplied(RaftServer.Division division, RaftPeerId peer) {
        return division.getInfo().getRoleInfoProto().getLeaderInfo().getFollowerInfoList().stream()
                .anyMatch(follower -> follower.getId().getId().equals(peer.toByteString())
                        && follower.getLastRpcElapsedTimeMs()
                                < division.properties().minRpcTimeoutMs());
    }
}
