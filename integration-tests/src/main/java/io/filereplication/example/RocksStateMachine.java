package io.filereplication.example;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.FileListSnapshotInfo;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.util.FileUtils;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;
import org.rocksdb.Checkpoint;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteOptions;

/**
 * A key-value store on RocksDB. The log entry {@code colour=red} sets a value, {@code colour} deletes it, and the query
 * {@code colour} returns it. The snapshots are RocksDB checkpoints, which share their files with the database:
 *
 * <pre>
 * sm/checkpoint-3-1042/   the newest snapshot, with the effect of all log entries up to term 3, index 1042
 * sm/checkpoint-2-871/    the one before
 * db/                     the open database
 * </pre>
 *
 * <p>Each start makes {@code db} anew from the newest checkpoint, and Ratis applies the rest of the log. So no entry is
 * applied twice or left out, wherever the last process ended, and the database needs no log of its own.
 */
public final class RocksStateMachine extends BaseStateMachine {
    private static final Pattern CHECKPOINT = Pattern.compile("checkpoint-(\\d+)-(\\d+)");

    private final Options options = new Options().setCreateIfMissing(true);
    private final WriteOptions noLog = new WriteOptions().setDisableWAL(true);

    /** Readers hold the read lock, because RocksDB crashes the JVM if somebody reads a closed database. */
    private final ReadWriteLock lock = new ReentrantReadWriteLock();

    private @Nullable RocksDB database;
    private volatile @Nullable SnapshotInfo latest;
    private Path snapshots = Path.of("sm");
    private Path live = Path.of("db");
    private int retained = 1;

    @Override
    public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
        super.initialize(server, group, storage);
        snapshots = storage.getStorageDir().getStateMachineDir().toPath();
        // Not below sm, because Ratis replaces that directory when it installs a snapshot.
        live = storage.getStorageDir().getRoot().toPath().resolve("db");
        retained = Math.max(1, RaftServerConfigKeys.Snapshot.retentionFileNum(server.getProperties()));
        getLifeCycle().startAndTransition(this::loadNewestCheckpoint, IOException.class);
    }

    /**
     * Ratis is about to replace the files below {@code sm}. Queries still read the old state, until
     * {@link #reinitialize}. Ratis calls this on another thread, so it must wait for a checkpoint that is being loaded
     * or written.
     */
    @Override
    public synchronized void pause() {
        if (getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING)) {
            getLifeCycle().transition(LifeCycle.State.PAUSED);
        }
    }

    /**
     * Ratis has replaced the files below {@code sm}, and deletes the log entries that led to them. It does not fsync
     * the files.
     */
    @Override
    public synchronized void reinitialize() throws IOException {
        try (Stream<Path> files = Files.walk(snapshots)) {
            for (Path file : files.toList()) {
                fsync(file);
            }
        }
        getLifeCycle().startAndTransition(this::loadNewestCheckpoint, IOException.class);
    }

    private void loadNewestCheckpoint() throws IOException {
        List<Path> checkpoints = checkpoints();
        SnapshotInfo newest = checkpoints.isEmpty() ? null : snapshot(checkpoints.get(0));
        lock.writeLock().lock();
        try {
            closeDatabase();
            FileUtils.deleteFully(live);
            Files.createDirectories(live);
            for (FileInfo file : newest == null ? List.<FileInfo>of() : newest.getFiles()) {
                Path name = live.resolve(file.getPath().getFileName());
                if (name.toString().endsWith(".sst")) {
                    Files.createLink(name, file.getPath()); // RocksDB never changes these files
                } else {
                    Files.copy(file.getPath(), name);
                }
            }
            database = RocksDB.open(options, live.toString());
        } catch (RocksDBException e) {
            throw new IOException("RocksDB cannot open " + newest, e);
        } finally {
            lock.writeLock().unlock();
        }
        latest = newest;
        setLastAppliedTermIndex(newest == null ? TermIndex.INITIAL_VALUE : newest.getTermIndex());
    }

    /** Complete checkpoints, the newest first. */
    private List<Path> checkpoints() throws IOException {
        Files.createDirectories(snapshots);
        try (Stream<Path> children = Files.list(snapshots)) {
            return children.filter(child ->
                            CHECKPOINT.matcher(child.getFileName().toString()).matches())
                    .sorted(Comparator.comparing(RocksStateMachine::termIndex).reversed())
                    .toList();
        }
    }

    private static TermIndex termIndex(Path checkpoint) {
        Matcher name = CHECKPOINT.matcher(checkpoint.getFileName().toString());
        if (!name.matches()) {
            throw new IllegalArgumentException(checkpoint + " is no checkpoint");
        }
        return TermIndex.valueOf(Long.parseLong(name.group(1)), Long.parseLong(name.group(2)));
    }

    private static SnapshotInfo snapshot(Path checkpoint) throws IOException {
        try (Stream<Path> files = Files.list(checkpoint)) {
            // Ratis adds a file with a checksum to each file that it has installed.
            List<FileInfo> infos = files.filter(file -> !file.toString().endsWith(".md5"))
                    .map(file -> new FileInfo(file, null))
                    .toList();
            return new FileListSnapshotInfo(infos, termIndex(checkpoint));
        }
    }

    /**
     * Ratis calls this on the thread that applies the log, so the checkpoint has the effect of exactly the entries that
     * its name says.
     */
    @Override
    public synchronized long takeSnapshot() throws IOException {
        TermIndex applied = getLastAppliedTermIndex();
        SnapshotInfo newest = latest;
        if (getLifeCycleState() != LifeCycle.State.RUNNING || applied.getIndex() < 0) {
            return RaftLog.INVALID_LOG_INDEX;
        } else if (newest != null && newest.getIndex() == applied.getIndex()) {
            return applied.getIndex();
        }
        Path checkpoint = snapshots.resolve("checkpoint-" + applied.getTerm() + "-" + applied.getIndex());
        try (Checkpoint database = Checkpoint.create(open())) {
            database.createCheckpoint(checkpoint.toString()); // complete and durable, or not there
        } catch (RocksDBException e) {
            throw new IOException("RocksDB cannot write " + checkpoint, e);
        }
        fsync(snapshots);
        latest = snapshot(checkpoint);
        deleteAllBut(checkpoints().stream().limit(retained).toList());
        return applied.getIndex();
    }

    /** Also deletes incomplete checkpoints, which RocksDB leaves if the process is killed. */
    private void deleteAllBut(List<Path> checkpoints) throws IOException {
        try (Stream<Path> children = Files.list(snapshots)) {
            for (Path old :
                    children.filter(child -> !checkpoints.contains(child)).toList()) {
                FileUtils.deleteFully(old);
            }
        }
    }

    @Override
    public @Nullable SnapshotInfo getLatestSnapshot() {
        return latest;
    }

    /** If RocksDB fails, the exception stops this member. A failed future would leave the entry out and go on. */
    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        byte[] change = entry.getStateMachineLogEntry().getLogData().toByteArray();
        int equals = 0;
        while (equals < change.length && change[equals] != '=') {
            equals++;
        }
        byte[] key = Arrays.copyOf(change, equals);
        try {
            if (equals == change.length) {
                open().delete(noLog, key);
            } else {
                open().put(noLog, key, Arrays.copyOfRange(change, equals + 1, change.length));
            }
        } catch (RocksDBException e) {
            throw new IllegalStateException("RocksDB cannot apply log entry " + entry.getIndex(), e);
        }
        updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        return CompletableFuture.completedFuture(Message.EMPTY);
    }

    /** Returns the value, or an empty message if the key has none. */
    @Override
    public CompletableFuture<Message> query(Message key) {
        lock.readLock().lock();
        try {
            byte[] value = open().get(key.getContent().toByteArray());
            return CompletableFuture.completedFuture(
                    value == null ? Message.EMPTY : Message.valueOf(ByteString.copyFrom(value)));
        } catch (RocksDBException | IllegalStateException e) {
            return CompletableFuture.failedFuture(e);
        } finally {
            lock.readLock().unlock();
        }
    }

    private RocksDB open() {
        if (database == null) {
            throw new IllegalStateException("The database is closed");
        }
        return database;
    }

    private void closeDatabase() {
        if (database != null) {
            database.close();
            database = null;
        }
    }

    private static void fsync(Path fileOrDirectory) throws IOException {
        try (FileChannel opened = FileChannel.open(fileOrDirectory, StandardOpenOption.READ)) {
            opened.force(true);
        }
    }

    @Override
    public void close() {
        lock.writeLock().lock();
        try {
            closeDatabase();
        } finally {
            lock.writeLock().unlock();
        }
        options.close();
        noLog.close();
    }
}
