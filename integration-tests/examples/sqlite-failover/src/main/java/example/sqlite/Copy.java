package example.sqlite;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;

/** A private database file that follows the checkpoints. It is never synced, because no restart uses it. */
final class Copy {
    final Path file;
    final Path log;
    /** The name of the last published file that this copy includes; null if there is no valid copy. */
    String last;
    /** The number of running queries. */
    int queries;

    Copy(Path file) {
        this.file = file;
        this.log = Path.of(file + "-wal");
    }

    /** Applies the missing logs, and starts from the base if they are gone. The file must have no connection. */
    void advance(Checkpoint checkpoint) throws IOException, SQLException {
        List<String> names = checkpoint.names();
        try {
            if (last == null || !(last.isEmpty() || names.contains(last))) {
                delete();
                Files.createFile(file);
                last = "";
            }
            for (String name : names.subList(names.indexOf(last) + 1, names.size())) {
                if (name.endsWith(".db")) {
                    copyWritable(checkpoint.directory().resolve(name), file);
                } else if (Checkpoint.number(name) == Checkpoint.number(last) + 1) {
                    apply(checkpoint.directory().resolve(name));
                } else {
                    throw new IOException("The published file before " + name + " is missing");
                }
                last = name;
            }
        } catch (IOException | SQLException | RuntimeException e) {
            delete(); // a part of a log may have been applied
            throw e;
        }
    }

    /** SQLite recovers the log as after a crash. It stops at a bad frame without an error, so count the frames. */
    private void apply(Path published) throws IOException, SQLException {
        copyWritable(published, log);
        try (Connection connection = connect()) {
            if (checkpoint(connection, "FULL") != Files.size(published)) {
                throw new IOException("SQLite has ignored frames of " + published);
            }
        }
    }

    /** The exclusive lock keeps other connections out, and makes SQLite use no {@code -shm} file. */
    Connection connect() throws SQLException {
        Connection connection = DriverManager.getConnection("jdbc:sqlite:" + file.toUri());
        try {
            execute(connection, "PRAGMA locking_mode=EXCLUSIVE; PRAGMA synchronous=OFF");
            execute(connection, "PRAGMA journal_mode=WAL; PRAGMA wal_autocheckpoint=0");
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
            return frames == 0 ? 0 : 32 + frames * (24 + pageBytes); // the log and each frame have a header
        }
    }

    static int execute(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.executeUpdate(sql);
        }
    }

    /** A copy of the path would be read-only, like the published file. */
    private static void copyWritable(Path source, Path target) throws IOException {
        try (InputStream in = Files.newInputStream(source)) {
            Files.copy(in, target, StandardCopyOption.REPLACE_EXISTING);
        }
    }
}
