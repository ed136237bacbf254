package example.sqlite;

import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.failover.OneWriter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Optional;

/** A SQLite database that one instance writes, and that every instance can query. Thread-safe. */
public final class Database implements AutoCloseable {
    private final Readers readers;
    private final OneWriter<Connection> writer;

    /** Plain JDBC. Close your statements, but leave the connection and its transaction to this class. */
    @FunctionalInterface
    public interface Work<R> {
        R apply(Connection connection) throws SQLException;
    }

    /** {@code directory} is on the mount of the node's files. Other instances send their clients to {@code address}. */
    public Database(FileReplication files, Path directory, String address) throws IOException, StorageException {
        readers = new Readers(Files.createDirectories(directory));
        SqliteEngine engine = new SqliteEngine(new Copy(directory.resolve("live.db")), readers);
        writer = OneWriter.start(
                files, Checkpoint.PREFIX, FilePath.of("db-writer"), address, directory.resolve("writer"), engine);
        writer.views().onNewView(() -> readers.follow(writer.views()));
    }

    /**
     * Runs one transaction, and returns when a majority has it. Fails as {@link OneWriter#write} does. If {@code work}
     * throws, the transaction is rolled back, and that exception is the cause of an {@code UnchangedException}.
     */
    public <R> R write(Work<R> work) throws IOException, InterruptedException {
        return writer.write(connection -> SqliteEngine.transaction(connection, work));
    }

    /** SQLite allows no {@code VACUUM} within a transaction. */
    public void vacuum() throws IOException, InterruptedException {
        writer.write(connection -> Copy.execute(connection, "VACUUM"));
    }

    /** Runs on a read-only connection that sees every acknowledged write, and does not change meanwhile. */
    public <R> R query(Work<R> work) throws Exception {
        return readers.query(writer.views(), work);
    }

    /** The address of the last writer that this instance has seen. */
    public Optional<String> writer() {
        return writer.address();
    }

    @Override
    public void close() {
        writer.close();
    }
}
