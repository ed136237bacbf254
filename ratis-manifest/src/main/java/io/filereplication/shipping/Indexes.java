package io.filereplication.shipping;

import io.filereplication.SnapshotId;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;

/** Reads log indexes from a state machine, which may return null for each. */
final class Indexes {
    private Indexes() {}

    /** The index of the newest snapshot, or -1. */
    static long snapshot(StateMachine machine) {
        SnapshotInfo info = machine.getLatestSnapshot();
        return info == null ? RaftLog.INVALID_LOG_INDEX : info.getIndex();
    }

    /** The index of the last applied entry, or -1. */
    static long applied(StateMachine machine) {
        TermIndex last = machine.getLastAppliedTermIndex();
        return last == null ? RaftLog.INVALID_LOG_INDEX : last.getIndex();
    }

    /** The last committed entry that is in the log on this disk, or -1. */
    static long durable(RaftLog log) {
        return Math.min(log.getLastCommittedIndex(), log.getFlushIndex());
    }

    /** Returns null if the state machine names this snapshot, or a newer one that it may have written meanwhile. */
    static @Nullable String snapshotProblem(StateMachine machine, SnapshotId snapshot) {
        SnapshotInfo info = machine.getLatestSnapshot();
        TermIndex newest = info == null ? null : info.getTermIndex();
        boolean isMissing = newest == null
                || newest.getIndex() < snapshot.index()
                || (newest.getIndex() == snapshot.index() && newest.getTerm() != snapshot.term());
        return isMissing ? "getLatestSnapshot() returns " + newest : null;
    }
}
