package io.filereplication.manifest;

import java.util.UUID;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.raftlog.RaftLogIOException;
import org.jspecify.annotations.Nullable;

/**
 * Finds the history to which a Raft log belongs. Internal: not for applications. A manifest knows its history only
 * after it has applied the first entries. During startup, and until a leader has committed them, the history must be
 * read from the log.
 *
 * <p>The id of a history is the id of the first process that opened a session in the log. The group's id cannot serve,
 * because it stays the same when a cluster is rebuilt over old files.
 */
public final class LogHistory {
    /**
     * A history begins with the first session, so entries after these do not matter. Bounds the reads of a long log
     * without sessions.
     */
    private static final int MAX_ENTRIES = 1_000;

    private LogHistory() {}

    /**
     * Returns the history that the log has if its entries up to {@code last} are committed, or null. May read the disk.
     */
    public static @Nullable UUID upTo(long last, Manifest manifest, RaftLog log) {
        // Read the index before the history, so that no entry that is applied in between is skipped.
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
