package io.filereplication.workaround;

import java.util.stream.Stream;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.SnapshotInfo;

/** Finds the entry by which an election compares a server with others. Ratis has no public method for that. */
public final class LastEntry {
    /** Sorts before every entry. */
    private static final TermIndex NONE = TermIndex.valueOf(0, RaftLog.INVALID_LOG_INDEX);

    private LastEntry() {}

    /** Returns the last entry of the log or of the snapshot, whichever is newer. */
    public static TermIndex of(RaftServer.Division division) {
        SnapshotInfo snapshot = division.getStateMachine().getLatestSnapshot();
        TermIndex logged = division.getRaftLog().getLastEntryTermIndex();
        return Stream.of(NONE, logged, snapshot == null ? null : snapshot.getTermIndex())
                .filter(entry -> entry != null)
                .max(TermIndex::compareTo)
                .orElseThrow();
    }
}
