package io.filereplication.shipping;

import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.apache.ratis.server.RaftServerConfigKeys.Log.CorruptionPolicy;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.server.storage.RaftStorageDirectory;
import org.apache.ratis.server.storage.RaftStorageMetadataFile;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.FileListSnapshotInfo;
import org.apache.ratis.util.function.CheckedRunnable;
import org.jspecify.annotations.Nullable;

/**
 * Stands in for the application's state machine inside a {@link ShippedStateMachine} that Ratis does not know. It has the application's
 * indexes, but no files to offer and none to load, because the application writes and installs checkpoints itself.
 */
final class CheckpointAdapter extends BaseStateMachine {
    private final StateMachine own;

    /** The only thread that sees the application's snapshot, to check that it was loaded. Any other would offer it. */
    private volatile @Nullable Thread loader;

    private volatile long taken = RaftLog.INVALID_LOG_INDEX;

    CheckpointAdapter(StateMachine own) {
        this.own = own;
    }

    /** Runs a step that loads a snapshot. */
    void load(CheckedRunnable<IOException> step) throws IOException {
        loader = Thread.currentThread();
        try {
            step.run();
        } finally {
            loader = null;
        }
    }

    @Override
    public @Nullable SnapshotInfo getLatestSnapshot() {
        SnapshotInfo latest = Thread.currentThread() == loader ? own.getLatestSnapshot() : null;
        return latest == null ? null : new FileListSnapshotInfo(List.of(), latest.getTermIndex());
    }

    /** An application may set its applied index only when Ratis reinitializes it, which happens in the background. */
    @Override
    public TermIndex getLastAppliedTermIndex() {
        SnapshotInfo latest = getLatestSnapshot();
        return latest != null && latest.getIndex() > Indexes.applied(own)
                ? latest.getTermIndex()
                : own.getLastAppliedTermIndex();
    }

    /** Sets the result of {@link #takeSnapshot}. */
    void onTaken(long index) {
        taken = index;
    }

    @Override
    public long takeSnapshot() {
        return taken;
    }

    /** Returns a view of the group's storage with the same log, in which {@code root} replaces the Raft directory and so also {@code sm/}. */
    static RaftStorage storage(RaftStorage real, Path root) {
        RaftStorageDirectory directory = new RaftStorageDirectory() {
            @Override
            public File getRoot() {
                return root.toFile();
            }

            @Override
            public File getCurrentDir() {
                return real.getStorageDir().getCurrentDir();
            }

            @Override
            public boolean isHealthy() {
                return real.getStorageDir().isHealthy();
            }
        };
        return new RaftStorage() {
            @Override
            public RaftStorageDirectory getStorageDir() {
                return directory;
            }

            @Override
            public RaftStorageMetadataFile getMetadataFile() {
                return real.getMetadataFile();
            }

            @Override
            public CorruptionPolicy getLogCorruptionPolicy() {
                return real.getLogCorruptionPolicy();
            }

            // Ratis opens and closes the real storage.

            @Override
            public void initialize() {}

            @Override
            public void close() {}
        };
    }
}
