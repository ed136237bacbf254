package io.filereplication.orders;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.MD5FileUtil;

/** The application's state machine. Its state is a hash of all log entries, including those of Ratis itself. */
final class HashMachine extends BaseStateMachine {
    private final SimpleStateMachineStorage storage = new SimpleStateMachineStorage();
    private final Node node;
    private final Checker checker;
    private final Runnable onInstalled;
    private long hash;

    HashMachine(Node node, Checker checker, Runnable onInstalled) {
        this.node = node;
        this.checker = checker;
        this.onInstalled = onInstalled;
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId id, RaftStorage raft) throws IOException {
        super.initialize(server, id, raft);
        storage.init(raft);
        load();
    }

    /** Waits for a snapshot that is being written, because Ratis then replaces its directory. */
    @Override
    public synchronized void pause() {
        if (getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING)) {
            getLifeCycle().transition(LifeCycle.State.PAUSED);
        }
    }

    @Override
    public void reinitialize() throws IOException {
        onInstalled.run();
        load();
    }

    private void load() throws IOException {
        SingleFileSnapshotInfo snapshot = storage.loadLatestSnapshot();
        if (snapshot != null) {
            hash = Long.parseLong(Files.readString(snapshot.getFile().getPath()));
            checker.onState(node, snapshot.getIndex(), hash);
            setLastAppliedTermIndex(snapshot.getTermIndex());
        }
        getLifeCycle().startAndTransition(() -> {});
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        String content = entry.getStateMachineLogEntry().getLogData().toStringUtf8();
        apply(entry.getTerm(), entry.getIndex(), Long.parseLong(content));
        return CompletableFuture.completedFuture(Message.EMPTY);
    }

    @Override
    public void notifyTermIndexUpdated(long term, long index) {
        apply(term, index, 0);
    }

    private void apply(long term, long index, long value) {
        hash = (hash * 31 + term) * 31 + value;
        checker.onState(node, index, hash);
        updateLastAppliedTermIndex(term, index);
    }

    @Override
    public synchronized long takeSnapshot() throws IOException {
        if (getLifeCycleState() != LifeCycle.State.RUNNING) {
            return RaftLog.INVALID_LOG_INDEX;
        }
        TermIndex last = getLastAppliedTermIndex();
        Path file = storage.getSnapshotFile(last.getTerm(), last.getIndex()).toPath();
        // Ratis may send a snapshot as soon as its name exists.
        Path unfinished = Files.writeString(file.resolveSibling("unfinished"), Long.toString(hash));
        Files.move(unfinished, file, StandardCopyOption.ATOMIC_MOVE);
        FileInfo written = new FileInfo(file, MD5FileUtil.computeAndSaveMd5ForFile(file.toFile()));
        storage.updateLatestSnapshot(new SingleFileSnapshotInfo(written, last));
        return last.getIndex();
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return storage;
    }
}
