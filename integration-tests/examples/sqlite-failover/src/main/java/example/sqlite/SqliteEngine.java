package example.sqlite;

import io.filereplication.failover.OneWriter;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Set;
import org.sqlite.core.Codes;

/** Runs the writer's database, which has one connection and serves no queries. Only the writer's thread uses it. */
final class SqliteEngine implements OneWriter.Engine<Connection> {
    /** Each commit lists the logs, and a restart applies them. */
    static final int MAX_LOGS = 2_000;
    /** A rollback does not fix these errors: the disk has failed, or a writing statement is still open (BUSY). */
    private static final Set<Integer> FAULTS = Set.of(
            Codes.SQLITE_BUSY, Codes.SQLITE_FULL, Codes.SQLITE_IOERR, Codes.SQLITE_CORRUPT, Codes.SQLITE_CANTOPEN);

    private final Copy live;
    private final Readers readers;

    /** Stays open, because closing any channel of a file releases SQLite's lock on it. */
    private FileChannel channel;

    private Path directory;
    private long number;
    /** The number of published files, with the base. */
    private int files;
    /** The size of the base minus that of its logs. */
    private long budgetBytes;

    private int truncations;

    SqliteEngine(Copy live, Readers readers) {
        this.live = live;
        this.readers = readers;
    }

    @Override
    public Connection open(Path directory) throws IOException, SQLException {
        Checkpoint checkpoint = Checkpoint.in(directory);
        readers.copyTo(live);
        live.advance(checkpoint);
        this.directory = directory;
        number = Checkpoint.number(checkpoint.last());
        files = checkpoint.names().size();
        truncations = 0;
        budgetBytes = 0;
        for (String name : checkpoint.names()) {
            budgetBytes += Files.size(directory.resolve(name)) * (name.endsWith(".db") ? 1 : -1);
        }
        Connection connection = live.connect();
        channel = FileChannel.open(live.file);
        return connection;
    }

    /** If {@code work} ends the transaction itself, the savepoint is gone, and the failed rollback ends the batch. */
    static <R> R transaction(Connection connection, Database.Work<R> work) throws IOException, SQLException {
        Copy.execute(connection, "SAVEPOINT one_writer");
        try {
            R result = work.apply(connection);
            Copy.execute(connection, "RELEASE one_writer");
            return result;
        } catch (SQLException | RuntimeException e) {
            if (e instanceof SQLException sql && FAULTS.contains(sql.getErrorCode())) {
                throw sql;
            }
            Copy.execute(connection, "ROLLBACK TO one_writer; ROLLBACK");
            throw new OneWriter.UnchangedException(e);
        }
    }

    /** Adds the transactions since the last call to the directory, as a log or as a new base. */
    @Override
    public Path checkpoint(Connection connection, Path scratch) throws IOException, SQLException {
        long logBytes = Copy.checkpoint(connection, "FULL");
        if (logBytes == 0) {
            return directory;
        }
        try (RandomAccessFile log = new RandomAccessFile(live.log.toFile(), "rw")) {
            log.seek(12); // SQLite counts here how often it has restarted the log
            if (log.readInt() != truncations++) {
                throw new IOException("SQLite has overwritten a part of the log. Leave wal_autocheckpoint at 0");
            }
            log.setLength(logBytes); // a rollback can leave further frames
        }
        if (files <= MAX_LOGS && logBytes <= budgetBytes) {
            Files.copy(live.log, directory.resolve(Checkpoint.name(++number, ".wal")));
            budgetBytes -= logBytes;
            files++;
        } else {
            for (String name : Checkpoint.in(directory).names()) {
                Files.delete(directory.resolve(name));
            }
            Path base = directory.resolve(Checkpoint.name(++number, ".db"));
            budgetBytes = Files.copy(Channels.newInputStream(channel.position(0)), base);
            files = 1;
        }
        Copy.checkpoint(connection, "TRUNCATE");
        return directory;
    }

    @Override
    public void close(Connection connection) throws IOException, SQLException {
        try (FileChannel _ = channel;
                connection) {
            live.delete();
        }
    }

    @Override
    public boolean isImmutable(String name) {
        return true;
    }
}
