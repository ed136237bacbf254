package io.filereplication.workaround;

import java.io.IOException;
import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.segmented.SegmentedRaftLog;
import org.apache.ratis.util.AwaitToRun;
import org.apache.ratis.util.LifeCycle;

/**
 * Ratis 3.3.0 holds the lock of a log while it waits for the log's eviction thread, which may wait for that lock
 * (RATIS-2719).
 */
public final class CacheEvictionFix {
    /** The classes of the innermost calls of a log that waits for its eviction thread. */
    private static final List<String> WAIT_FOR_EVICTION =
            List.of(Thread.class.getName(), AwaitToRun.class.getName(), SegmentedRaftLog.class.getName());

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
        PrivateAccess.CACHE_EVICTION.use(division, ratis -> {
            ((AwaitToRun) ratis.call(division.getRaftLog(), "cacheEviction")).close();
            if (!division.getRaftLog().isOpened()) {
                endDeadlock();
            }
        });
    }

    /** A leader closes its log by itself after a failed write, so it may be waiting for the eviction thread already. */
    private static void endDeadlock() {
        Thread.getAllStackTraces().forEach((thread, frames) -> {
            List<String> classes =
                    Stream.of(frames).map(StackTraceElement::getClassName).toList();
            if (Collections.indexOfSubList(classes, WAIT_FOR_EVICTION) >= 0) {
                thread.interrupt();
            }
        });
    }
}
