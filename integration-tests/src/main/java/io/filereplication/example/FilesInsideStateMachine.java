package io.filereplication.example;

import io.filereplication.manifest.ApplyOutcome;
import io.filereplication.manifest.InvalidProposalException;
import io.filereplication.manifest.LogEntries;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.ManifestStoppedException;
import io.filereplication.manifest.StoppedBefore;
import io.filereplication.manifest.TornLogEntries;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientRequest;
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
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.MD5FileUtil;
import org.jspecify.annotations.Nullable;

/**
 * An application's own state machine that counts rows and holds the manifest. The application attaches a number of rows
 * to each change, so one log entry changes the files and the count together.
 */
final class FilesInsideStateMachine extends BaseStateMachine {
    private final AtomicLong rows = new AtomicLong();
    private final Manifest files;
    private final SimpleStateMachineStorage snapshots = new SimpleStateMachineStorage();
    private volatile @Nullable ReplicatedGroup group;

    FilesInsideStateMachine(RaftGroupId group) {
        files = new Manifest(group);
    }

    /** Sets the plugin's group, which handles the requests of other members. */
    void replicatedBy(ReplicatedGroup replicated) {
        group = replicated;
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
        super.initialize(server, group, storage);
        getLifeCycle()
                .startAndTransition(
                        () -> {
                            TornLogEntries.remove(server, storage);
                            snapshots.init(storage);
                            loadNewestSnapshot();
                        },
                        IOException.class);
    }

    /** Keeps entries that can never have an effect out of the log. Ratis calls this only on the leader. */
    @Override
    public TransactionContext startTransaction(RaftClientRequest request) throws IOException {
        TransactionContext transaction = super.startTransaction(request);
        ByteString data = request.getMessage().getContent();
        StoppedBefore stopped = files.stopped();
        if (stopped != null) {
            transaction.setException(new ManifestStoppedException(stopped.sentence()));
        } else if (LogEntries.isEntry(data)) {
            String refusal = files.refusal(data);
            if (refusal != null) {
                transaction.setException(new InvalidProposalException(refusal));
            }
        }
        return transaction;
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        ByteString data = entry.getStateMachineLogEntry().getLogData();
        StoppedBefore stopped = files.stopped();
        Message reply = Message.EMPTY;
        if (stopped == null && LogEntries.isEntry(data)) {
            ApplyOutcome outcome = files.apply(entry.getIndex(), data);
            if (outcome instanceof ApplyOutcome.Applied applied) {
                applied.application().forEach(bytes -> rows.addAndGet(Long.parseLong(bytes.toStringUtf8())));
                reply = Message.valueOf(applied.reply());
            }
            stopped = files.stopped();
        } else if (stopped == null) {
            reply = Message.valueOf(Long.toString(rows.addAndGet(Long.parseLong(data.toStringUtf8()))));
            files.advanceTo(entry.getIndex());
        }
        if (stopped != null) {
            // A newer build wrote an entry. Until its upgrade, this node applies no later entry, not even one of the
            // application.
            return CompletableFuture.failedFuture(new ManifestStoppedException(stopped.sentence()));
        }
        updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        return CompletableFuture.completedFuture(reply);
    }

    /** Ratis's own entries change neither the files nor the count. */
    @Override
    public void notifyTermIndexUpdated(long term, long index) {
        if (files.stopped() == null) {
            files.advanceTo(index);
            updateLastAppliedTermIndex(term, index);
        }
    }

    /**
     * Members send one another requests as stale reads, for example for {@code status}. All other stale reads return
     * the rows.
     */
    @Override
    public CompletableFuture<Message> queryStale(Message request, long minIndex) {
        ReplicatedGroup replicated = group;
        if (replicated == null) {
            return CompletableFuture.failedFuture(new IllegalStateException("This node is starting"));
        }
        Message answer = replicated
                .answer(request.getContent())
                .map(Message::valueOf)
                .orElseGet(() -> Message.valueOf(Long.toString(rows.get())));
        return CompletableFuture.completedFuture(answer);
    }

    /** Only a restart helps, so the node reports the failure as its health. */
    @Override
    public void notifyLogFailed(Throwable cause, @Nullable LogEntryProto failed) {
        ReplicatedGroup replicated = group;
        if (replicated != null) {
            replicated.logFailed(cause);
        }
    }

    /** Writes the state after the last applied entry. Ratis calls this between two entries, and then purges the log. */
    @Override
    public synchronized long takeSnapshot() throws IOException {
        if (getLifeCycleState() == LifeCycle.State.PAUSED) {
            return RaftLog.INVALID_LOG_INDEX;
        }
        TermIndex applied = getLastAppliedTermIndex();
        if (files.stopped() != null || applied.getIndex() < 0) {
            return RaftLog.INVALID_LOG_INDEX;
        }
        File target = snapshots.getSnapshotFile(applied.getTerm(), applied.getIndex());
        Path unfinished = target.toPath().resolveSibling(target.getName() + ".writing");
        try (FileOutputStream file = new FileOutputStream(unfinished.toFile())) {
            BufferedOutputStream out = new BufferedOutputStream(file);
            writeSnapshot(out);
            out.flush();
            file.getFD().sync();
        }
        Files.move(unfinished, target.toPath(), StandardCopyOption.ATOMIC_MOVE);
        FileInfo written = new FileInfo(target.toPath(), MD5FileUtil.computeAndSaveMd5ForFile(target));
        snapshots.updateLatestSnapshot(new SingleFileSnapshotInfo(written, applied));
        return applied.getIndex();
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return snapshots;
    }

    /** Ratis is about to replace the directory of the snapshots, so none may be written any longer. */
    @Override
    public synchronized void pause() {
        if (getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING)) {
            getLifeCycle().transition(LifeCycle.State.PAUSED);
        }
    }

    /** The snapshot of the leader is in place. Its entries are never applied one by one. */
    @Override
    public void reinitialize() throws IOException {
        loadNewestSnapshot();
        if (getLifeCycle().compareAndTransition(LifeCycle.State.PAUSED, LifeCycle.State.STARTING)) {
            getLifeCycle().transition(LifeCycle.State.RUNNING);
        }
    }

    private void loadNewestSnapshot() throws IOException {
        SingleFileSnapshotInfo newest = snapshots.loadLatestSnapshot();
        if (newest != null && newest.getIndex() > files.appliedIndex()) {
            try (InputStream in = new BufferedInputStream(
                    Files.newInputStream(newest.getFile().getPath()))) {
                loadSnapshot(in, newest.getIndex());
            }
            setLastAppliedTermIndex(newest.getTermIndex());
        }
    }

    /**
     * Writes the count and the manifest. The manifest comes last, because it is read to the end of the file. A manifest
     * without a history is empty and is left out, so that members without this library can still read the snapshot.
     */
    private void writeSnapshot(OutputStream out) throws IOException {
        DataOutputStream data = new DataOutputStream(out);
        data.writeLong(rows.get());
        if (files.history() != null) {
            files.writeSnapshot(data);
        }
    }

    private void loadSnapshot(InputStream in, long index) throws IOException {
        long counted = new DataInputStream(in).readLong();
        if (in.available() > 0) {
            files.loadSnapshot(in);
        } else {
            files.advanceTo(index); // The snapshot is older than the manifest's first entry.
        }
        rows.set(counted);
    }

    Manifest files() {
        return files;
    }

    long rows() {
        return rows.get();
    }
}
