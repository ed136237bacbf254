package io.filereplication.shipping;

import io.filereplication.SnapshotId;
import io.filereplication.log.NodeLog;
import java.io.IOException;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.jspecify.annotations.Nullable;

/**
 * The state of an application that writes and installs checkpoints itself. It has no files to offer and none to load.
 */
record CheckpointAdapter(StateMachine own, RaftGroupId group, SnapshotDirectories home) implements ApplicationState {
    @Override
    public void onStarted(@Nullable SnapshotId interrupted, Installation installation, NodeLog log) throws IOException {
        if (interrupted != null) {
            requireLoaded(interrupted, installation);
        }
    }

    @Override
    public SnapshotDirectories directories(RaftStorage storage) {
        return home;
    }

    /**
     * The application's snapshot does not count, because the application has a checkpoint before Ratis has accepted it.
     */
    @Override
    public long durableIndex(RaftLog log) {
        return Indexes.durable(log);
    }

    @Override
    public @Nullable SnapshotInfo snapshotToOffer() {
        return null;
    }

    /**
     * The application has installed the checkpoint already, so the exchange only moves the files that it has left out
     * of the way.
     */
    @Override
    public void load(SnapshotId snapshot, Installation installation) throws IOException {
        installation.exchange();
        requireLoaded(snapshot, installation);
    }

    private void requireLoaded(SnapshotId snapshot, Installation installation) throws IOException {
        String problem = Indexes.snapshotProblem(own, snapshot);
        if (problem != null) {
            throw installation.notLoaded(group, snapshot, problem);
        }
    }
}
