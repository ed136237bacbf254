package io.filereplication.example;

import io.filereplication.Checkpoints;
import io.filereplication.SnapshotId;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.OnDemandSnapshots;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.RoleInfoProto;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotInfo;
import org.apache.ratis.statemachine.TransactionContext;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.statemachine.impl.FileListSnapshotInfo;
import org.apache.ratis.util.LifeCycle;
import org.jspecify.annotations.Nullable;

/**
 * A key-value store on SQLite, with the log entries and queries of {@link RocksStateMachine}. The database is one file
 * outside the Raft directory, and changes in place. It has no snapshot files: a snapshot only makes the database
 * durable, and a copy is written when another member needs one.
 *
 * <p>Each transaction also stores the term and index of its log entry. So the database and each copy of it name their
 * own last entry, and no entry is applied twice or left out, wherever the last process ended.
 */
public class SqliteStateMachine extends BaseStateMachine implements Checkpoints {
    private static final String COPY = "database.sqlite";

    private final FileReplicationPlugin plugin;
    private final Path directory;
    private final Path file;

    /** Guards {@link #database}. */
    private final Object lock = new Object();

    private @Nullable Connection database;
    private volatile @Nullable OnDemandSnapshots snapshots;
    private volatile @Nullable SnapshotInfo latest;

    /** {@code directory} is for the database of this group. */
    public SqliteStateMachine(FileReplicationPlugin plugin, Path directory) {
        this.plugin = plugin;
        this.directory = directory;
        this.file = directory.resolve("live.sqlite");
    }

    @Override
    public void initialize(RaftServer server, RaftGroupId group, RaftStorage storage) throws IOException {
        super.initialize(server, group, storage);
        Files.createDirectories(directory);
        getLifeCycle().startAndTransition(this::open, IOException.class);
        snapshots = plugin.openSnapshots(server, group, storage, this, this);
    }

    private void open() throws IOException {
        synchronized (lock) {
            try {
                database = connect(file);
                execute("PRAGMA journal_mode = WAL");
                execute("CREATE TABLE IF NOT EXISTS pairs (key TEXT PRIMARY KEY, value TEXT)");
                execute("CREATE TABLE IF NOT EXISTS applied AS SELECT 0 AS term, -1 AS entry, 0 AS flushes");
                setLastAppliedTermIndex(lastEntry(connection()));
            } catch (SQLException e) {
                throw new IOException("SQLite cannot open " + file, e);
            }
            flush();
        }
    }

    // The log.

    /** If SQLite fails, the exception stops this member. A failed future would leave the entry out and go on. */
    @Override
    public CompletableFuture<Message> applyTransaction(TransactionContext transaction) {
        LogEntryProto entry = transaction.getLogEntry();
        String[] change =
                entry.getStateMachineLogEntry().getLogData().toStringUtf8().split("=", 2);
        synchronized (lock) {
            try {
                execute("BEGIN");
                if (change.length == 1) {
                    execute("DELETE FROM pairs WHERE key = ?", change[0]);
                } else {
                    execute("REPLACE INTO pairs VALUES (?, ?)", change[0], change[1]);
                }
                execute("UPDATE applied SET term = ?, entry = ?", entry.getTerm(), entry.getIndex());
                execute("COMMIT");
            } catch (SQLException e) {
                closeDatabase(); // Otherwise a later flush could commit a part of the entry.
                throw new IllegalStateException("SQLite cannot apply log entry " + entry.getIndex(), e);
            }
            updateLastAppliedTermIndex(entry.getTerm(), entry.getIndex());
        }
        return CompletableFuture.completedFuture(Message.EMPTY);
    }

    /** Returns the value, or an empty message if the key has none. */
    @Override
    public CompletableFuture<Message> query(Message key) {
        synchronized (lock) {
            try (PreparedStatement select = connection().prepareStatement("SELECT value FROM pairs WHERE key = ?")) {
                select.setString(1, key.getContent().toStringUtf8());
                try (ResultSet row = select.executeQuery()) {
                    return CompletableFuture.completedFuture(
                            row.next() ? Message.valueOf(row.getString(1)) : Message.EMPTY);
                }
            } catch (SQLException e) {
                return CompletableFuture.failedFuture(e);
            }
        }
    }

    // Snapshots, which let Ratis purge its log.

    @Override
    public long takeSnapshot() throws IOException {
        return snapshots().takeSnapshot(this::flush);
    }

    /**
     * Makes all applied entries durable, including those that Ratis does not pass to the state machine. Returns the
     * last index.
     */
    private long flush() throws IOException {
        synchronized (lock) {
            TermIndex applied = getLastAppliedTermIndex();
            try {
                execute("PRAGMA synchronous = FULL");
                // SQLite syncs only if a row changes.
                execute(
                        "UPDATE applied SET term = ?, entry = ?, flushes = flushes + 1",
                        applied.getTerm(),
                        applied.getIndex());
                execute("PRAGMA synchronous = NORMAL");
            } catch (SQLException e) {
                throw new IOException("SQLite cannot flush " + file, e);
            }
            latest = applied.getIndex() < 0 ? null : new FileListSnapshotInfo(List.of(), applied);
            return applied.getIndex();
        }
    }

    @Override
    public @Nullable SnapshotInfo getLatestSnapshot() {
        return latest;
    }

    // Checkpoints, which go to other members.

    /** Copies the database on a connection of its own, so the log is applied meanwhile. */
    @Override
    public SnapshotId write(Path checkpoint) throws IOException {
        flush();
        Path copy = checkpoint.resolve(COPY);
        try {
            try (Connection reader = connect(file);
                    PreparedStatement vacuum = reader.prepareStatement("VACUUM INTO ?")) {
                vacuum.setString(1, copy.toString());
                vacuum.execute();
            }
            try (Connection written = connect(copy)) {
                TermIndex last = lastEntry(written);
                return new SnapshotId(last.getTerm(), last.getIndex());
            }
        } catch (SQLException e) {
            throw new IOException("SQLite cannot write " + copy, e);
        }
    }

    @Override
    public CompletableFuture<TermIndex> notifyInstallSnapshotFromLeader(RoleInfoProto role, TermIndex first) {
        return snapshots().install(first);
    }

    /** One rename replaces the database, so a crash leaves the old or the new one. */
    @Override
    public void install(SnapshotId snapshot, Path checkpoint) throws IOException {
        // This step copies the file if the Raft directory is on another file system.
        Path next = Files.move(
                checkpoint.resolve(COPY), directory.resolve("next.sqlite"), StandardCopyOption.REPLACE_EXISTING);
        fsync(next);
        synchronized (lock) {
            flush(); // After a failure, the old database must open with the same applied index.
            closeDatabase();
            try {
                if (Files.exists(Path.of(file + "-wal"))) {
                    throw new IOException(
                            "Another connection uses " + file + ", and its journal would damage the new database");
                }
                fsync(directory);
                Files.move(next, file, StandardCopyOption.ATOMIC_MOVE);
                fsync(directory);
            } finally {
                open();
            }
        }
    }

    /** Ratis calls this method and {@link #reinitialize} after {@link #install}, and expects these states. */
    @Override
    public void pause() {
        if (getLifeCycle().compareAndTransition(LifeCycle.State.RUNNING, LifeCycle.State.PAUSING)) {
            getLifeCycle().transition(LifeCycle.State.PAUSED);
        }
    }

    @Override
    public void reinitialize() throws IOException {
        getLifeCycle().startAndTransition(() -> {});
    }

    @Override
    public void close() throws IOException {
        OnDemandSnapshots opened = snapshots;
        try {
            if (opened != null) {
                opened.close();
            }
        } finally {
            synchronized (lock) {
                closeDatabase();
            }
        }
    }

    private OnDemandSnapshots snapshots() {
        return Objects.requireNonNull(snapshots, "Ratis has not initialized the state machine");
    }

    private static Connection connect(Path to) throws SQLException {
        return DriverManager.getConnection("jdbc:sqlite:" + to);
    }

    private Connection connection() throws SQLException {
        if (database == null) {
            throw new SQLException("The database is closed");
        }
        return database;
    }

    private void execute(String sql, Object... values) throws SQLException {
        try (PreparedStatement statement = connection().prepareStatement(sql)) {
            for (int i = 0; i < values.length; i++) {
                statement.setObject(i + 1, values[i]);
            }
            statement.execute();
        }
    }

    private static TermIndex lastEntry(Connection in) throws SQLException {
        try (Statement select = in.createStatement();
                ResultSet row = select.executeQuery("SELECT term, entry FROM applied")) {
            row.next();
            return TermIndex.valueOf(row.getLong(1), row.getLong(2));
        }
    }

    private void closeDatabase() {
        Connection open = database;
        database = null;
        try {
            if (open != null) {
                open.close();
            }
        } catch (SQLException e) {
            LOG.warn("SQLite cannot close {}", file, e);
        }
    }

    private static void fsync(Path fileOrDirectory) throws IOException {
        try (FileChannel opened = FileChannel.open(fileOrDirectory)) {
            opened.force(true);
        }
    }
}
