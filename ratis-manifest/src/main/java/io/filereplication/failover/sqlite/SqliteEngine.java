package io.filereplication.failover.sqlite;

import io.filereplication.FileEntry;
import io.filereplication.StorageException;
import io.filereplication.disk.Trees;
import io.filereplication.failover.LogEngine;
import io.filereplication.failover.OneWriter;
import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.sqlite.SQLiteConnection;
import org.sqlite.SQLiteLimits;

/** Runs the writer's database, which serves no queries. Only the writer's thread uses it. */
final class SqliteEngine implements LogEngine<SqliteEngine.Live> {
    private static final int MAX_CHANGED_FILES = 10_000;
    /** The base and its logs. One change can delete them, put as many files of a backup, and expect the token. */
    static final int MAX_FILES = (MAX_CHANGED_FILES - 1) / 2;

    private final Copy copy;
    private final Readers readers;
    private final Checkpoint.Verifier verifier;

    SqliteEngine(Copy copy, Readers readers, Checkpoint.Verifier verifier) {
        this.copy = copy;
        this.readers = readers;
        this.verifier = verifier;
    }

    /** Deletes the database of an earlier process. The directory must be locked. Any thread may call this. */
    synchronized void deleteLeftovers() throws IOException {
        if (copy.last == null) {
            copy.delete();
        }
    }

    @Override
    public synchronized Live open(Path directory) throws IOException, SQLException {
        Checkpoint checkpoint = Checkpoint.in(directory, verifier);
        List<FileEntry> skipped = readers.copyTo(copy, checkpoint);
        copy.advance(checkpoint);
        return new Live(copy, checkpoint, skipped);
    }

    @Override
    public List<FileEntry> skippedFiles(Live live) {
        return live.skipped;
    }

    @Override
    public Path checkpoint(Live live, Path scratch) throws IOException, SQLException {
        live.writeBase(Files.createDirectory(scratch));
        return scratch;
    }

    @Override
    public boolean addLog(Live live, Sink sink) throws IOException, SQLException, StorageException {
        return live.addLog(sink);
    }

    @Override
    public void close(Live live) throws IOException, SQLException {
        live.close();
    }

    @Override
    public boolean isImmutable(String name) {
        return true;
    }

    /** The open database. */
    static final class Live {
        /**
         * Keeps a snapshot from before the first frame of the log. SQLite can then neither empty nor restart the log,
         * whatever another connection runs, and does not delete it when that connection is closed.
         */
        private static final String PIN_LOG = "BEGIN; PRAGMA user_version";

        private final Copy copy;
        private final Path checkedOut;
        private final List<FileEntry> skipped;
        /** Pins the log, and makes the checkpoints. No callback gets it. */
        private final Connection keeper;
        /** Stays open, because closing any channel of a file releases SQLite's lock on it. */
        private final FileChannel channel;

        private @Nullable Session session;
        private String last;
        private int files;
        /** The size of the base minus that of its logs. */
        private long budgetBytes;

        private Live(Copy copy, Checkpoint checkpoint, List<FileEntry> skipped) throws IOException, SQLException {
            this.copy = copy;
            this.skipped = skipped;
            checkedOut = checkpoint.directory();
            last = Objects.requireNonNull(copy.last);
            files = checkpoint.names().size();
            for (String name : checkpoint.names()) {
                budgetBytes += Files.size(checkedOut.resolve(name)) * (name.endsWith(Checkpoint.BASE) ? 1 : -1);
            }
            keeper = copy.connect();
            try {
                Copy.execute(keeper, PIN_LOG);
                channel = FileChannel.open(copy.file);
            } catch (IOException | SQLException e) {
                keeper.close();
                throw e;
            }
        }

        /** Fails as {@link Session#transaction} does. */
        <R extends @Nullable Object> R transaction(SqliteDatabase.Work<R> work)
                throws SQLException, OneWriter.UnchangedException {
            Session used = session();
            try {
                return used.transaction("BEGIN IMMEDIATE", work);
            } finally {
                if (!used.isReusable()) {
                    used.close();
                    session = null;
                }
            }
        }

        /** Interrupts the statement that runs after {@code limit}. */
        <R extends @Nullable Object> R transaction(SqliteDatabase.Work<R> work, Duration limit)
                throws SQLException, OneWriter.UnchangedException {
            return transaction(session().limited(work, limit));
        }

        private Session session() throws SQLException {
            if (session == null) {
                session = new Session(connect());
            }
            return session;
        }

        /** Returns a new connection outside a transaction. Close it before the next transaction or checkpoint. */
        SQLiteConnection connect() throws SQLException {
            return copy.connect();
        }

        int vacuum() throws SQLException {
            try (SQLiteConnection connection = connect()) {
                connection.setLimit(SQLiteLimits.SQLITE_LIMIT_ATTACHED, 1); // for SQLite's temporary database
                return Copy.execute(connection, "VACUUM");
            }
        }

        private boolean addLog(Sink sink) throws IOException, SQLException, StorageException {
            long logBytes = applyLog();
            boolean fits = files < MAX_FILES && logBytes <= budgetBytes;
            if (logBytes > 0 && fits) {
                trimLog(logBytes);
                last = Checkpoint.nameAfter(last, Checkpoint.LOG);
                sink.put(last, copy.log);
                budgetBytes -= logBytes;
                files++;
                Copy.checkpoint(keeper, "TRUNCATE");
            }
            Copy.execute(keeper, PIN_LOG);
            return logBytes == 0 || fits;
        }

        /** Releases the pin, moves the log into the database file, and returns the size of the committed log. */
        private long applyLog() throws SQLException {
            Copy.execute(keeper, "ROLLBACK");
            return Copy.checkpoint(keeper, "FULL");
        }

        /** A rollback can leave further frames. */
        private void trimLog(long logBytes) throws IOException {
            try (FileChannel log = FileChannel.open(copy.log, StandardOpenOption.WRITE)) {
                if (log.size() < logBytes) {
                    throw new IOException("Another program has emptied " + copy.log + ": leave this directory alone");
                }
                log.truncate(logBytes);
            }
        }

        private void writeBase(Path target) throws IOException, SQLException {
            Trees.delete(checkedOut); // its links would keep the space of the former base
            applyLog();
            last = Checkpoint.nameAfter(last, Checkpoint.BASE);
            budgetBytes = Files.copy(Channels.newInputStream(channel.position(0)), target.resolve(last));
            files = 1;
            Copy.checkpoint(keeper, "TRUNCATE");
            Copy.execute(keeper, PIN_LOG);
        }

        private void close() throws IOException, SQLException {
            try (channel;
                    keeper;
                    Session _ = session) {
                copy.delete();
            }
        }
    }
}
