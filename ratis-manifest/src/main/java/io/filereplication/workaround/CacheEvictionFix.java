package io.filereplication.workaround;

import java.io.IOException;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.AwaitToRun;
import org.apache.ratis.util.LifeCycle;

/**
 * Ratis 3.3.0 holds the lock of a log while it waits for the log's eviction thread, which may wait for that lock
 * (RATIS-2719).
 */
public final class CacheEvictionFix {
    private CacheEvictionFix() {}

    /** Ends the eviction threads, and then closes the server. Blocks. */
    public static void close(RaftServer server) throws IOException {
        try (server) {
            if (server.getLifeCycleState() == LifeCycle.State.RUNNING) {
                for (RaftGroupId group : server.getGroupIds()) {
                    prepareClose(server.getDivision(group));
                }
            }
        }
    }

    /** Ends the eviction thread of a started group. Blocks. */
    public static void prepareClose(RaftServer.Division division) {
        PrivateAccess.CACHE_EVICTION.use(
                division, ratis -> ((AwaitToRun) ratis.call(division.getRaftLog(), "cacheEviction")).close());
    }
}
