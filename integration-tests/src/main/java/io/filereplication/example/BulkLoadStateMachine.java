package io.filereplication.example;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.File;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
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
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A key-value store whose log entries are the paths of replicated files with lines {@code key=value}. A store on
 * RocksDB would ingest an SST file in the same place. {@link BulkLoadServer} writes the entries and deletes the files.
 *
 * <p>The files are in another Raft group, which may be ahead of this one or behind it. So apply never decides anything
 * from the presence of a file: it waits until the file is here. A snapshot has the loaded data, and needs no file.
 */
final class BulkLoadStateMachine extends BaseStateMachine {
    private static final Logger LOG = LoggerFactory.getLogger(BulkLoadStateMachine.class);
    /** The interval at which a waiting apply logs its file. */
    private static final Duration WAIT = Duration.ofSeconds(10);

    private final SimpleStateMachineStorage snapshots = new SimpleStateMachineStorage();
    private final Map<String, String> values = new ConcurrentHashMap<>();
    /**
     * The log index at which each path was loaded. A path stays after its file is deleted, because its entry may be
     * repeated.
     */
    private final Map<String, Long> loaded = new ConcurrentHashMap<>();

    private final CompletableFuture<Void> stopping = new CompletableFuture<>();
    private volatile @Nullable FileReplication files;
    /** True once an entry was left unapplied. The next start applies that entry and all later ones. */
    private volatile boolean isStopped;

    /** Call this before the server starts, because the server replays its log at once. */
    void readFrom(FileReplication replicated) {
        files = replicated;
    }

    /**
     * Ends the wait for a file. Call this before the server closes, because Ratis waits for the apply of each committed
     * entry.
     */
    void stopWaiting() {
        stopping.complete(null);
    }

    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        String path = entry.getStateMachineLogEntry().getLogData().toStringUtf8();
        if (!isStopped && !loaded.containsKey(path)) {
            String content = awaitContent(FilePath.of(path));
            if (content == null) {
                isStopped = true;
            } else {
                content.lines()
                        .map(line -> line.split("=", 2))
                        .forEach(pair -> values.put(pair[0], pair.length > 1 ? pair[1] : ""));
                loaded.put(path, entry.getIndex());
            }
        }
        if (isStopped) {
            // Ratis goes on with the next entry after a failed future, so the later ones must fail too.
            return CompletableFuture.failedFuture(new IOException("The server stops before it has loaded " + path));
        }
        updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        return CompletableFuture.completedFuture(Message.EMPTY);
    }

    @Override
    public void notifyTermIndexUpdated(long term, long index) {
        if (!isStopped) {
            super.notifyTermIndexUpdated(term, index);
        }
    }

    /**
     * Returns null only if the server stops. A timeout must not end the wait, because the other members have loaded the
     * file.
     */
    private @Nullable String awaitContent(FilePath path) {
        FileReplication replicated = Objects.requireNonNull(files);
        while (!stopping.isDone()) {
            try {
                // This also waits for a path that this member's manifest does not have yet.
                CompletableFuture<FileEntry> local = replicated.awaitLocal(path, WAIT);
                CompletableFuture.anyOf(local, stopping).join();
                return stopping.isDone() ? null : read(replicated, local.join());
            } catch (IOException | StorageException | RuntimeException e) {
                LOG.warn("{} waits for {}: {}", getId(), path, e.toString());
                stopping.copy().completeOnTimeout(null, 1, TimeUnit.SECONDS).join();
            }
        }
        return null;
    }

    private static String read(FileReplication replicated, FileEntry entry) throws IOException, StorageException {
        try (OpenFile file = replicated.open(entry)) {
            return new String(file.newInputStream().readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    /** Returns the first log index that this member may still apply, or send to another member. */
    @Override
    public CompletableFuture<Message> queryStale(Message request, long minIndex) {
        try {
            long start =
                    getServer().join().getDivision(getGroupId()).getRaftLog().getStartIndex();
            // An installed snapshot purges the log, also while apply still waits for the file of an older entry.
            long needed = Math.min(start, getLastAppliedTermIndex().getIndex() + 1);
            return CompletableFuture.completedFuture(Message.valueOf(Long.toString(needed)));
        } catch (IOException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** The paths that were loaded before {@code index}. */
    List<FilePath> loadedBefore(long index) {
        return loaded.entrySet().stream()
                .filter(load -> load.getValue() < index)
                .map(load -> FilePath.of(load.getKey()))
                .toList();
    }

    Map<String, String> values() {
        return Map.copyOf(values);
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
        super.initialize(server, group, storage);
        snapshots.init(storage);
        reinitialize();
    }

    /** Ratis is about to replace the directory of the snapshots, so none may be written any longer. */
    @Override
    public synchronized void pause() {
        if (getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING)) {
            getLifeCycle().transition(LifeCycle.State.PAUSED);
        }
    }

    @Override
    public void reinitialize() throws IOException {
        SingleFileSnapshotInfo newest = snapshots.loadLatestSnapshot();
        if (newest != null) {
            try (DataInputStream in = new DataInputStream(new BufferedInputStream(
                    Files.newInputStream(newest.getFile().getPath())))) {
                values.clear();
                for (int left = in.readInt(); left > 0; left--) {
                    values.put(readText(in), readText(in));
                }
                loaded.clear();
                for (int left = in.readInt(); left > 0; left--) {
                    loaded.put(readText(in), in.readLong());
                }
            }
            setLastAppliedTermIndex(newest.getTermIndex());
        }
        if (getLifeCycleState() != LifeCycle.State.RUNNING) {
            getLifeCycle().startAndTransition(() -> {});
        }
    }

    /**
     * The snapshot is durable on return, because Ratis then purges the log, and the files of the purged entries are
     * deleted.
     */
    @Override
    public synchronized long takeSnapshot() throws IOException {
        if (getLifeCycleState() == LifeCycle.State.PAUSED) {
            return RaftLog.INVALID_LOG_INDEX;
        }
        TermIndex applied = getLastAppliedTermIndex();
        if (isStopped || applied.getIndex() < 0) {
            return RaftLog.INVALID_LOG_INDEX;
        }
        File target = snapshots.getSnapshotFile(applied.getTerm(), applied.getIndex());
        Path unfinished = target.toPath().resolveSibling(target.getName() + ".writing");
        try (DataOutputStream out = new DataOutputStream(new BufferedOutputStream(Files.newOutputStream(unfinished)))) {
            out.writeInt(values.size());
            for (Map.Entry<String, String> pair : values.entrySet()) {
                writeText(pair.getKey(), out);
                writeText(pair.getValue(), out);
            }
            out.writeInt(loaded.size());
            for (Map.Entry<String, Long> load : loaded.entrySet()) {
                writeText(load.getKey(), out);
                out.writeLong(load.getValue());
            }
        }
        sync(unfinished);
        Files.move(unfinished, target.toPath(), StandardCopyOption.ATOMIC_MOVE);
        sync(target.getParentFile().toPath());
        FileInfo written = new FileInfo(target.toPath(), MD5FileUtil.computeAndSaveMd5ForFile(target));
        snapshots.updateLatestSnapshot(new SingleFileSnapshotInfo(written, applied));
        return applied.getIndex();
    }

    private static void writeText(String text, DataOutputStream out) throws IOException {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        out.writeInt(bytes.length);
        out.write(bytes);
    }

    private static String readText(DataInputStream in) throws IOException {
        byte[] bytes = new byte[in.readInt()];
        in.readFully(bytes);
        return new String(bytes, StandardCharsets.UTF_8);
    }

    private static void sync(Path path) throws IOException {
        try (FileChannel channel = FileChannel.open(path, StandardOpenOption.READ)) {
            channel.force(true);
        }
    }

    @Override
    public StateMachineStorage getStateMachineStorage() {
        return snapshots;
    }
}
