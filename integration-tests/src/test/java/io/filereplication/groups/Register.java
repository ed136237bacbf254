package io.filereplication.groups;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.SimpleStateMachineStorage;
import org.apache.ratis.statemachine.impl.SingleFileSnapshotInfo;
import org.apache.ratis.util.MD5FileUtil;

/**
 * Counts the program's writes. Each write has its number, so a retry counts once, and a lost write stops the count.
 * Like Ratis's counter example, this class writes and loads snapshots, but has no {@code pause()}.
 */
final class Register extends BaseStateMachine {
    private final SimpleStateMachineStorage snapshots = new SimpleStateMachineStorage();
    private volatile int writes;

    int writes() {
        return writes;
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
        super.initialize(server, group, storage);
        snapshots.init(storage);
        reinitialize();
    }

    @Override
    public void reinitialize() throws IOException {
        SingleFileSnapshotInfo latest = snapshots.loadLatestSnapshot();
        if (latest != null) {
            writes = Integer.parseInt(Files.readString(latest.getFile().getPath()));
            setLastAppliedTermIndex(latest.getTermIndex());
        }
    }

    /** Without its own transfer, Ratis notifies every new member. Null means that there is no snapshot. */
    @Override
    public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
        return CompletableFuture.supplyAsync(() -> null);
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return snapshots;
    }

    @Override
    public long takeSnapshot() throws IOException {
        TermIndex applied = getLastAppliedTermIndex();
        Path file =
                snapshots.getSnapshotFile(applied.getTerm(), applied.getIndex()).toPath();
        Files.writeString(file, Integer.toString(writes));
        FileInfo written = new FileInfo(file, MD5FileUtil.computeAndSaveMd5ForFile(file.toFile()));
        snapshots.updateLatestSnapshot(new SingleFileSnapshotInfo(written, applied));
        return applied.getIndex();
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        int number =
                Integer.parseInt(entry.getStateMachineLogEntry().getLogData().toStringUtf8());
        if (number == writes + 1) {
            writes = number;
        }
        updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        return CompletableFuture.completedFuture(Message.EMPTY);
    }
}
