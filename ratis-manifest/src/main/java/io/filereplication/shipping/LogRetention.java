package io.filereplication.shipping;

import io.filereplication.workaround.PrivateAccess;
import java.io.IOException;
import java.util.function.LongSupplier;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.function.CheckedSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Keeps Ratis from purging log entries on which another member has a lease. Ratis purges up to the index that
 * {@code takeSnapshot} returns, so this class reports an older index than that of the newest snapshot. No fixed number
 * of retained entries would fit every size of snapshot.
 *
 * <p>Only the thread that applies the log uses the indexes, except before that thread starts.
 */
final class LogRetention {
    /**
     * Ratis's {@code shouldTakeSnapshot} is the sixth frame, or a later one if the application wraps the plugin's state
     * machine.
     */
    private static final int MAX_FRAMES = 11;

    private final StateMachine own;
    private final SnapshotPublisher publisher;
    private final LongSupplier leastNeeded;
    private final long entriesPerSnapshot;

    /** The index of the state machine's last snapshot. */
    private long taken = RaftLog.INVALID_LOG_INDEX;
    /** The index that Ratis knows. It must never decrease. */
    private long reported = RaftLog.INVALID_LOG_INDEX;
    /** True if Ratis's next call of {@link #takeSnapshot} comes only because the last snapshot was not reported. */
    private boolean isRepeatedCall;

    /** The thread that applies the log; null before the first snapshot. */
    private volatile @Nullable Thread updater;

    /** {@code leastNeeded} returns the smallest index with a lease. */
    LogRetention(StateMachine own, SnapshotPublisher publisher, LongSupplier leastNeeded, long entriesPerSnapshot) {
        this.own = own;
        this.publisher = publisher;
        this.leastNeeded = leastNeeded;
        this.entriesPerSnapshot = entriesPerSnapshot;
    }

    long leastLeased() {
        return leastNeeded.getAsLong();
    }

    /** Starts again at the snapshot that the state machine has just loaded, as Ratis does. */
    void onLoaded() {
        taken = Indexes.snapshot(own);
        reported = taken;
    }

    /** Takes a snapshot if one is due, and returns the index up to which Ratis may purge its log. */
    long takeSnapshot(CheckedSupplier<Long, IOException> snapshot) throws IOException {
        updater = Thread.currentThread();
        long index = isRepeatedCall ? taken : publisher.takeSnapshot(snapshot);
        isRepeatedCall = false;
        publisher.offerSoon();
        if (index < 0) {
            return index;
        }
        taken = Math.max(taken, index);
        // The entry itself stays too, because the leader names it when it sends the next one.
        reported = Math.max(reported, Math.min(taken, leastNeeded.getAsLong() - 1));
        return reported;
    }

    /**
     * Like {@link #takeSnapshot} if Ratis does not see {@link #lastApplied}, and so requests a snapshot after each
     * entry during a lease.
     */
    long takeSnapshotUnlessRepeated(CheckedSupplier<Long, IOException> snapshot) throws IOException {
        isRepeatedCall = reported < taken && Indexes.applied(own) - taken < entriesPerSnapshot;
        return takeSnapshot(snapshot);
    }

    /**
     * The last applied entry as Ratis must see it. During a lease Ratis knows only an older snapshot, and would request
     * the next one after each entry: it would wait for the entry, list the snapshots, and log a line. So the method
     * that decides this sees no new entries until a snapshot is due or the lease has ended. Only the stack identifies
     * it, because the application's code runs on the same thread. The stack is read only during a lease.
     */
    TermIndex lastApplied() {
        TermIndex last = own.getLastAppliedTermIndex();
        if (last == null || Thread.currentThread() != updater) {
            return last;
        }
        boolean isEarly =
                last.getIndex() - reported >= entriesPerSnapshot && last.getIndex() - taken < entriesPerSnapshot;
        if (isEarly && !isRatisDeciding()) {
            return last;
        }
        boolean isQuiet = isEarly && leastNeeded.getAsLong() <= taken;
        isRepeatedCall = isEarly && !isQuiet;
        return isQuiet ? TermIndex.valueOf(last.getTerm(), reported) : last;
    }

    private static boolean isRatisDeciding() {
        return StackWalker.getInstance()
                .walk(frames -> frames.limit(MAX_FRAMES)
                        .anyMatch(frame -> PrivateAccess.SNAPSHOT_DECISION.isFrameOf(
                                "shouldTakeSnapshot", frame.getClassName(), frame.getMethodName())));
    }
}
