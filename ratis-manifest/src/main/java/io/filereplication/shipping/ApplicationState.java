package io.filereplication.shipping;

import io.filereplication.SnapshotId;
import io.filereplication.log.NodeLog;
import java.io.IOException;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.jspecify.annotations.Nullable;

/**
 * The port through which a {@link ShippedGroup} reaches the application's state. {@link SnapshotFilesAdapter} serves a
 * state machine whose snapshots are files, and {@link CheckpointAdapter} one that writes and installs checkpoints
 * itself.
 */
interface ApplicationState {
    /**
     * Makes sure that the initialized state machine has the snapshot of an interrupted installation. Called once,
     * before Ratis opens its log. Blocks.
     *
     * @param interrupted null if no installation was under way. Otherwise its files are exchanged already
     */
    void onStarted(@Nullable SnapshotId interrupted, Installation installation, NodeLog log) throws IOException;

    /**
     * The directories for this process. Called after {@link #onStarted}, because most state machines know theirs only
     * then.
     */
    SnapshotDirectories directories(RaftStorage storage) throws IOException;

    /** The last committed entry that is on this disk, or -1. Called on Ratis's threads, and must not block. */
    long durableIndex(RaftLog log);

    /**
     * The newest snapshot whose files other members may fetch, or null. Called on workers and on the thread that
     * applies the log.
     */
    @Nullable
    SnapshotInfo snapshotToOffer();

    /**
     * Exchanges the files, and returns when the state machine has this snapshot. No log entry is applied meanwhile.
     * Blocks.
     *
     * @throws IOException if the state machine has another state. The group must stop then, because the leader counts
     *     on the snapshot
     */
    void load(SnapshotId snapshot, Installation installation) throws IOException;
}
