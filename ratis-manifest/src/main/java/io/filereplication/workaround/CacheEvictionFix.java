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
 * Ratis holds the lock of a log while it waits for the log's eviction thread, which may wait for that lock
 * (RATIS-2719).
 */
public final class CacheEvictionFix {
    /** The calls of a log that waits for its eviction thread. A log that starts has calls of the same classes. */
    private static final List<String> WAIT_FOR_EVICTION = List.of(
            Thread.class.getName() + ".join",
            AwaitToRun.class.getName() + ".close",
            SegmentedRaftLog.class.getName() + ".close");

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
            if (waitsForEviction(frames)) {
                thread.interrupt();
            }
        });
    }

    static boolean waitsForEviction(StackTraceElement... frames) {
        List<String> calls = Stream.of(frames)
                .map(frame -> frame.getClassName() + "." + frame.getMethodName())
                .toList();
        return Collections.indexOfSubList(calls, WAIT_FOR_EVICTION) >= 0;
    }
}
