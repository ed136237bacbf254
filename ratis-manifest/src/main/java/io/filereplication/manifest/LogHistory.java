package io.filereplication.manifest;

import java.util.UUID;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.raftlog.RaftLogIOException;
import org.jspecify.annotations.Nullable;

/**
 * Finds the history to which a Raft log belongs. Not for programs. A manifest knows its history only after it has applied the first entries. During a
 * start, and until a leader has committed them, the log itself has the answer.
 */
public final class LogHistory {
    /** A history begins with the first session, so entries after these do not matter. Bounds the reads of a long log without sessions. */
    private static final int MAX_ENTRIES = 1_000;

    private LogHistory() {}

    /** Returns the history that the log has if its entries up to {@code last} are committed, or null. May read the disk. */
    public static @Nullable UUID upTo(long last, Manifest manifest, RaftLog log) {
        // Must be read before the history: then no later entry is left out.
        long applied = manifest.appliedIndex();
        UUID history = manifest.history();
        long first = applied + 1;
        if (log.getStartIndex() > first) {
            // An installed snapshot is not loaded yet. The first session after it is not the first one of the history.
            return history;
        }
        for (long index = first; history == null && index <= last && index - first < MAX_ENTRIES; index++) {
            history = beginning(index, log);
        }
        return history;
    }

    private static @Nullable UUID beginning(long index, RaftLog log) {
        try {
            LogEntryProto entry = log.get(index);
            return entry == null
                    ? null
                    : LogEntries.beginning(entry.getStateMachineLogEntry().getLogData());
        } catch (RaftLogIOException e) {
            return null;
        }
    }
}
