package io.filereplication.workaround;

import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;

/**
 * Gives a file group small log segments. Ratis purges only closed segments, and has one size for all groups of a
 * server. With its default, the open segment alone holds half a million small entries, which fill 200 MB of heap.
 */
public final class SegmentSizeFix {
    private static final long MAX_BYTES = 2 << 20;

    private SegmentSizeFix() {}

    /** Lowers the size from the next entry on. A smaller size of the server stays. Never blocks. */
    public static void apply(RaftServer.Division division) {
        PrivateAccess.SEGMENT_SIZE.use(division, ratis -> {
            RaftLog log = division.getRaftLog();
            lower(ratis, log, "segmentMaxSize");
            // Otherwise Ratis would fill each new segment with more zeros than it can hold.
            lower(ratis, ratis.call(log, "fileLogWorker"), "preallocatedSize");
        });
    }

    private static void lower(PrivateAccess ratis, Object owner, String field) throws ReflectiveOperationException {
        if ((long) ratis.call(owner, field) > MAX_BYTES) {
            ratis.set(owner, field, MAX_BYTES);
        }
    }
}
