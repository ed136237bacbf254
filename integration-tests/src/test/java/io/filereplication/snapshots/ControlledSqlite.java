package io.filereplication.snapshots;

import io.filereplication.SnapshotId;
import io.filereplication.example.SqliteStateMachine;
import io.filereplication.plugin.FileReplicationPlugin;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.statemachine.TransactionContext;

/**
 * The example on SQLite with the controls of {@link NumbersStateMachine}. The step {@code pause} is before the database
 * is replaced, {@code reinitialize} after it and before Ratis knows, and {@code checkpoint} before a copy is written.
 */
final class ControlledSqlite extends SqliteStateMachine {
    private final NumbersStateMachine.Controls controls;
    private final AtomicInteger installed = new AtomicInteger();

    ControlledSqlite(FileReplicationPlugin plugin, Path directory, NumbersStateMachine.Controls controls) {
        super(plugin, directory);
        this.controls = controls;
    }

    /** Number of checkpoints that this process has installed. */
    int installed() {
        return installed.get();
    }

    @Override
    public long takeSnapshot() throws IOException {
        return controls.skipsSnapshots ? RaftLog.INVALID_LOG_INDEX : super.takeSnapshot();
    }

    @Override
    public SnapshotId write(Path checkpoint) throws IOException {
        controls.steps.reached("checkpoint");
        SnapshotId written = super.write(checkpoint);
        byte[] changing = new byte[controls.changingBytes];
        new SplittableRandom(written.index()).nextBytes(changing);
        Files.write(checkpoint.resolve("changing"), changing);
        return controls.namesWrongTerm ? new SnapshotId(written.term() + 100, written.index()) : written;
    }

    @Override
    public void install(SnapshotId snapshot, Path checkpoint) throws IOException {
        controls.steps.reached("pause");
        super.install(snapshot, checkpoint);
        controls.steps.reached("reinitialize");
    }

    @Override
    public void reinitialize() throws IOException {
        super.reinitialize();
        installed.incrementAndGet();
        controls.steps.reached("reinitialized");
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        controls.beforeApply();
        return super.applyTransaction(transaction);
    }
}
