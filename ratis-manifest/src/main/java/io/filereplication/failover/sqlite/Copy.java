package io.filereplication.failover.sqlite;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Properties;
import org.jspecify.annotations.Nullable;
import org.sqlite.JDBC;
import org.sqlite.SQLiteConnection;
import org.sqlite.SQLiteLimits;

/**
 * A private database file that follows the checkpoints. It is never synced, because no restart uses it. Not
 * thread-safe.
 */
final class Copy {
    private static final int LOG_HEADER_BYTES = 32;
    private static final int FRAME_HEADER_BYTES = 24;

    final Path file;
    final Path log;
    /** The name of the last published file that this copy includes; null if there is no valid copy. */
    @Nullable
    String last;

    Copy(Path file) {
        this.file = file;
        this.log = Path.of(file + "-wal");
    }

    /** Applies the missing logs, and starts from the base if they are gone. The file must have no connection. */
    void advance(Checkpoint checkpoint) throws IOException, SQLException {
        List<String> names = checkpoint.names();
        int next = last == null ? 0 : names.lastIndexOf(last) + 1;
        String previous = next == 0 ? "" : names.get(next - 1);
        try {
            if (next == 0) {
                delete();
                Files.createFile(file);
            }
            for (String name : names.subList(next, names.size())) {
                apply(checkpoint, name, previous);
                previous = name;
            }
            last = previous;
        } catch (IOException | SQLException | RuntimeException e) {
            delete(); // a part of a log may have been applied
            throw e;
        }
    }

    private void apply(Checkpoint checkpoint, String name, String previous) throws IOException, SQLException {
        long number = Checkpoint.number(name);
        if (name.endsWith(Checkpoint.BASE)) {
            checkpoint.copy(name, file);
            return;
        }
        if (previous.isEmpty() || number != Checkpoint.number(previous) + 1) {
            throw new IOException("The file before " + name + " is missing: restore a complete backup");
        }
        checkpoint.copy(name, log);
        long logBytes = Files.size(log);
        // SQLite recovers the log as after a crash. It stops at a bad frame without an error, so count the frames.
        try (Connection connection = connect()) {
            if (checkpoint(connection, "FULL") != logBytes) {
                throw new IOException("SQLite has ignored frames of " + name + ": restore an intact backup");
            }
        }
    }

    /**
     * With {@code unix-excl}, SQLite keeps other processes out, and uses no {@code -shm} file. A new database gets
     * small pages, because a log repeats each page that a transaction has touched.
     */
    SQLiteConnection connect() throws SQLException {
        return connect(
                "vfs=unix-excl",
                "PRAGMA synchronous=OFF; PRAGMA page_size=1024; PRAGMA journal_mode=WAL; PRAGMA wal_autocheckpoint=0;"
                        + " PRAGMA foreign_keys=ON");
    }

    /** The file must not change while this connection is open. */
    SQLiteConnection connectReadOnly() throws SQLException {
        return connect("mode=ro&immutable=1", "PRAGMA query_only=ON");
    }

    private SQLiteConnection connect(String parameter, String pragmas) throws SQLException {
        // No connection waits for a lock, because only its own thread could release it.
        String url = JDBC.PREFIX + file.toUri() + "?busy_timeout=0&" + parameter;
        SQLiteConnection connection = JDBC.createConnection(url, new Properties());
        try {
            // The rows of an attached database would not be published. VACUUM INTO attaches one too.
            connection.setLimit(SQLiteLimits.SQLITE_LIMIT_ATTACHED, 0);
            execute(connection, pragmas);
            return connection;
        } catch (SQLException e) {
            connection.close();
            throw e;
        }
    }

    void delete() throws IOException {
        last = null;
        Files.deleteIfExists(file);
        Files.deleteIfExists(log);
    }

    /** Moves the committed frames into the database file, and returns the size of the log with only these. */
    static long checkpoint(Connection connection, String mode) throws SQLException {
        try (Statement statement = connection.createStatement();
                ResultSet result = statement.executeQuery("PRAGMA wal_checkpoint(" + mode + ")")) {
            if (!result.next() || result.getBoolean("busy")) {
                throw new SQLException("Another connection blocks the checkpoint");
            }
            long frames = result.getLong("log");
            long pageBytes = statement.executeQuery("PRAGMA page_size").getLong(1);
            return frames == 0 ? 0 : LOG_HEADER_BYTES + frames * (FRAME_HEADER_BYTES + pageBytes);
        }
    }

    static int execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.executeUpdate(sql);
        }
    }
}
