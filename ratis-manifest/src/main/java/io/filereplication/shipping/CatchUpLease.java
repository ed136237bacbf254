package io.filereplication.shipping;

import io.filereplication.SnapshotId;
import io.filereplication.snapshot.SnapshotDownload;
import org.apache.ratis.proto.RaftProtos.CommitInfoProto;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;

/**
 * Renews the lease on the other members' logs from an installation until this member has caught up. Otherwise they
 * could purge the entries after the snapshot, and this member would need the next one. Thread-safe.
 */
final class CatchUpLease {
    private final StateMachine own;
    private final RaftPeerId self;
    private final SnapshotDownload download;

    /** Null while this member has caught up. Written under the lock of this object. */
    private volatile @Nullable CatchUp catchUp;

    /**
     * The index of the installed snapshot, and the group's commit index at the last renewal, or {@link Long#MAX_VALUE}.
     */
    private record CatchUp(long installed, long committed) {}

    CatchUpLease(StateMachine own, RaftPeerId self, SnapshotDownload download) {
        this.own = own;
        this.self = self;
        this.download = download;
    }

    /** Begins the lease after the installation of the snapshot with this index. */
    synchronized void begin(long installed) {
        catchUp = new CatchUp(installed, Long.MAX_VALUE);
    }

    /** Renews the lease, or ends it if this member has applied all entries that were committed at the previous call. */
    void renew(RaftServer.Division division) {
        CatchUp before = catchUp;
        if (before == null) {
            return;
        }
        long reported = division.getCommitInfos().stream()
                .filter(info -> !info.getServer().getId().equals(self.toByteString()))
                .mapToLong(CommitInfoProto::getCommitIndex)
                .max()
                .orElse(RaftLog.INVALID_LOG_INDEX);
        // Ratis ignores the commit indexes in heartbeats while this member needs a snapshot.
        long committed = reported < before.installed() ? Long.MAX_VALUE : reported;
        TermIndex applied = own.getLastAppliedTermIndex();
        if (applied == null) {
            return;
        }
        boolean isBehind = applied.getIndex() < Math.min(before.committed(), committed);
        synchronized (this) {
            if (!before.equals(catchUp)) {
                return;
            }
            catchUp = isBehind ? new CatchUp(before.installed(), committed) : null;
        }
        if (isBehind) {
            download.leaseLog(new SnapshotId(applied.getTerm(), applied.getIndex()));
        } else {
            download.endLease();
        }
    }
}
