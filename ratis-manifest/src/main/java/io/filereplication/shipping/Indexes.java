package io.filereplication.shipping;

import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;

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

    /** The last committed entry that is on this disk, in the log or in a snapshot, or -1. */
    static long durable(StateMachine machine, RaftLog log) {
        return Math.max(snapshot(machine), Math.min(log.getLastCommittedIndex(), log.getFlushIndex()));
    }
}
