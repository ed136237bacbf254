package io.filereplication.failover.sqlite;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Trees;
import io.filereplication.failover.OneWriter;
import io.filereplication.log.Reasons;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;

/**
 * A SQLite database that survives the loss of a machine. The instance whose node leads the group writes it, and every
 * instance can submit transactions and run queries. Open it on each voter, and close it before the node. The program
 * must provide {@code org.xerial:sqlite-jdbc}.
 *
 * <pre>{@code
 * var db = SqliteDatabase.open(node.files(), "shop", Path.of("data/shop"));
 * db.submit(Sql.of("INSERT INTO orders (item) VALUES (?)", "tea"));
 * long orders = db.query(sql -> sql.createStatement().executeQuery("SELECT count(*) FROM orders").getLong(1));
 * }</pre>
 *
 * <p>Foreign keys are enforced. {@code ATTACH} fails, because the attached rows would not be replicated. Thread-safe.
 */
public final class SqliteDatabase implements AutoCloseable {
    private static final String TOKEN_SUFFIX = "-writer";
    private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][\\w-]{0,63}");
    private static final Duration SUBMIT_TIMEOUT = Duration.ofSeconds(30);

    /**
     * A transaction in plain JDBC. It commits when the callback returns, and is rolled back if it throws, so
     * {@code commit}, {@code rollback()} and {@code setAutoCommit} fail. Savepoints work. The connection, its
     * statements and its results end with the callback, and so do temporary tables and the pragmas that affect results.
     *
     * @param <R> the result
     */
    @FunctionalInterface
    public interface Work<R extends @Nullable Object> {
        R apply(Connection connection) throws SQLException, IOException, InterruptedException;
    }

    /** Changes the schema, for example with Flyway; see {@link #migrate}. */
    @FunctionalInterface
    public interface Migration {
        /**
         * Runs on the writer's thread.
         *
         * @param source always returns the same connection, which is outside a transaction and does not enforce foreign
         *     keys. Its {@code PRAGMA user_version} is the former version. The connection and its pragmas end with this
         *     call, and an open transaction is then committed
         */
        void run(DataSource source) throws Exception;
    }

    /**
     * The connection of the callback that runs on this thread. Inner queries share it, because they would lack the
     * changes of a write, or wait for the copy that their own query holds. A write of this thread ends the sharing.
     */
    @SuppressWarnings("ThreadLocalUsage") // each database has its own callbacks, and no value outlives one
    private final ThreadLocal<@Nullable Connection> enclosing = new ThreadLocal<>();

    private final FileReplication files;
    private final String name;
    private final Path imports;
    private final Readers readers;
    private final OneWriter<SqliteEngine.Live> writer;

    /**
     * Opens this instance's part of the database, which is empty before the first write. Does not wait for a leader.
     *
     * @param name up to 64 ASCII letters, digits, hyphens and underscores. The database owns the replicated file
     *     {@code NAME-writer} and those below {@code NAME/}
     * @param directory for the private copies of this database, and no other files. Is created if necessary; outside
     *     the storage root, on the same mount
     * @throws IllegalArgumentException if {@code name} breaks these rules, or ends with {@code -writer}
     * @throws IllegalStateException if the driver is missing
     * @throws StorageException if {@code directory} cannot be used; of the kind {@link StorageException.Kind#BUSY} if
     *     another database uses it
     */
    public static SqliteDatabase open(FileReplication files, String name, Path directory) throws StorageException {
        return new SqliteDatabase(files, name, directory, null);
    }

    /**
     * Like {@link #open(FileReplication, String, Path)}, for a service that redirects its clients to the writer.
     *
     * @param address any text that tells the other instances where to send writes; at most 256 bytes of UTF-8
     */
    public static SqliteDatabase open(FileReplication files, String name, Path directory, String address)
            throws StorageException {
        return new SqliteDatabase(files, name, directory, Objects.requireNonNull(address, "address"));
    }

    private SqliteDatabase(FileReplication files, String name, Path directory, @Nullable String address)
            throws StorageException {
        if (!NAME.matcher(name).matches() || name.endsWith(TOKEN_SUFFIX)) {
            throw new IllegalArgumentException("'" + name + "' is not a name for a database: use up to 64 letters,"
                    + " digits, '-' and '_', begin with a letter or a digit, and do not end with " + TOKEN_SUFFIX);
        }
        requireDriver();
        this.files = files;
        this.name = name;
        imports = directory.resolve("restore.tmp");
        String prefix = name + "/";
        FilePath token = FilePath.of(name + TOKEN_SUFFIX);
        Path own = directory.resolve("writer");
        readers = new Readers(prefix, directory, this::verify);
        var engine = new SqliteEngine(new Copy(directory.resolve("live.db")), readers, this::verifyIfRegistered);
        writer = address == null
                ? OneWriter.start(files, prefix, token, own, engine, Statements::handle)
                : OneWriter.start(files, prefix, token, address, own, engine, Statements::handle);
        try {
            engine.deleteLeftovers();
            readers.deleteLeftovers();
            Trees.delete(imports);
        } catch (IOException e) {
            writer.close();
            throw new StorageException("Cannot use " + directory + " for a database: " + Reasons.of(e), e);
        }
        writer.views().onNewView(() -> readers.follow(writer.views()));
    }

    private static void requireDriver() {
        try {
            Class.forName("org.sqlite.JDBC");
        } catch (ClassNotFoundException e) {
            throw new IllegalStateException(
                    "SqliteDatabase needs SQLite's driver: add the dependency org.xerial:sqlite-jdbc", e);
        }
    }

    /** The base of a restore is not registered yet, and {@link Import} has just checked it. */
    private void verifyIfRegistered(String file, Sha256 found) throws IOException {
        FileEntry registered = files.get(FilePath.of(name + "/" + file));
        if (registered != null) {
            verify(registered, found);
        }
    }

    private void verify(FileEntry file, Sha256 found) throws IOException {
        if (found.equals(file.sha256())) {
            return;
        }
        try {
            var _ = files.verify(file, 0); // starts the repair
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
        throw new IOException("This node's copy of " + file.path()
                + " is damaged, and the node fetches it again: repeat the call in a moment");
    }

    /** Like {@link #submit(List, Duration)}, with a timeout of 30 s. */
    public List<Sql.Result> submit(Sql... statements) throws SQLException, IOException, InterruptedException {
        return submit(List.of(statements), SUBMIT_TIMEOUT);
    }

    /**
     * Runs {@code statements} as one transaction on the writer, and returns their results when a majority has it. Works
     * on every instance, and waits through a fail-over. The statements with their parameters may have
     * {@value OneWriter#MAX_COMMAND_BYTES} bytes, and so may the results.
     *
     * @param timeout the statements delay all other writes, so they fail when they have run for half of this time
     * @throws SQLException if the transaction was rolled back. It is an {@code SQLiteException} with SQLite's result
     *     code, and names the statement
     * @throws ChangeRefusedException if the transaction was not applied, and never will be
     * @throws OutcomeUnknownException if the transaction may have been applied, but never twice
     * @throws InterruptedException the transaction may still be applied
     * @throws IllegalStateException inside {@link #write}
     */
    public List<Sql.Result> submit(List<Sql> statements, Duration timeout)
            throws SQLException, IOException, InterruptedException {
        byte[] reply = writer.submit(Statements.command(statements, timeout.dividedBy(2)), timeout);
        enclosing.remove();
        return Statements.results(reply);
    }

    /**
     * Runs {@code work} as one transaction on this instance, which must be the writer, and returns when a majority has
     * it. If {@code work} throws, the transaction is rolled back, and this method throws the same exception. Otherwise
     * it waits and fails as {@link OneWriter#write} does.
     *
     * <p>{@code work} runs on the writer's thread, and delays all other writes. If its SQL has a {@code COMMIT}, the
     * writer discards all writes since the last checkpoint.
     *
     * @throws OneWriter.NotWriterException if this instance is not the writer. Use {@link #submit} there
     */
    public <R extends @Nullable Object> R write(Work<R> work) throws SQLException, IOException, InterruptedException {
        Objects.requireNonNull(work, "work");
        try {
            R result = writer.write(live -> live.transaction(sharing(work)));
            enclosing.remove();
            return result;
        } catch (OneWriter.UnchangedException e) {
            throw failureOfWork(e);
        }
    }

    /**
     * Runs {@code work} on this instance and this thread. Its connection is read-only, has every write that was
     * acknowledged before the call, and does not change meanwhile. Inside {@link #write}, it is the connection of that
     * transaction. Inside another query, it is that query's connection, unless this thread has written since.
     *
     * @throws SQLException if {@code work} throws it. An {@link java.sql.SQLTimeoutException} if queries on two older
     *     states have kept this one waiting for 30 s
     * @throws IOException if this instance cannot get the current state, for example after 30 s without a quorum
     * @throws IllegalStateException after {@link #close}
     */
    public <R extends @Nullable Object> R query(Work<R> work) throws SQLException, IOException, InterruptedException {
        Connection shared = enclosing.get();
        if (shared != null) {
            return work.apply(shared);
        }
        try {
            return readers.query(writer.views(), sharing(work));
        } catch (OneWriter.UnchangedException e) {
            throw failureOfWork(e);
        } catch (StorageException e) {
            throw new IOException(e.getMessage(), e);
        }
    }

    private <R extends @Nullable Object> Work<R> sharing(Work<R> work) {
        return connection -> {
            enclosing.set(connection);
            try {
                return work.apply(connection);
            } finally {
                enclosing.remove();
            }
        };
    }

    private static SQLException failureOfWork(OneWriter.UnchangedException rollback)
            throws IOException, InterruptedException {
        return switch (Objects.requireNonNull(rollback.getCause())) {
            case SQLException failure -> failure;
            case RuntimeException failure -> throw failure;
            case IOException failure -> throw failure;
            case InterruptedException failure -> throw failure;
            case Throwable undeclared -> new SQLException(undeclared);
        };
    }

    /**
     * Brings the schema to {@code version}. Call it on each instance at its start. It only reads if the database has
     * this version or a later one in {@code PRAGMA user_version}.
     *
     * <p>Otherwise this instance takes the leadership when it has caught up, and when no other instance is migrating.
     * It runs {@code migration} while all other writes wait, then {@code foreign_key_check}, and publishes the changes
     * with the new version in one checkpoint. If the leadership leaves before that, the changes are discarded, and the
     * call starts again.
     *
     * @param version at least 1
     * @param timeout no attempt starts after this time, but a running one is never stopped
     * @throws ChangeRefusedException if nothing has changed. The reason is
     *     {@link ChangeRefusedException.Reason#INVALID} if {@code migration} or the check has failed, or if this
     *     instance cannot lead: it is a listener, has a lower priority than another voter, has a full disk, or follows
     *     in an application's own group
     * @throws IOException after the timeout, with the reason of the last attempt
     * @throws InterruptedException a migration that has begun may still take effect
     */
    public void migrate(int version, Duration timeout, Migration migration) throws IOException, InterruptedException {
        new Migrator(this, writer, version, migration).run(timeout);
        enclosing.remove();
    }

    /** Runs {@code VACUUM}, which SQLite rejects inside a transaction. Waits and fails as {@link OneWriter#write}. */
    public void vacuum() throws IOException, InterruptedException {
        writer.writeAlone(SqliteEngine.Live::vacuum);
    }

    /**
     * Replaces the database on all instances while they run. Call it on the writer. It first copies {@code source}, and
     * runs {@code integrity_check} on the copy. Then it waits and fails as {@link OneWriter#restore} does.
     *
     * @param source an ordinary database file that no program is writing, with its log or journal beside it; or one
     *     backup of {@code fr backup}, whose files are verified against its list; or the directory of a database in a
     *     backup or a view. It is only read
     * @throws ChangeRefusedException with {@link ChangeRefusedException.Reason#INVALID} if {@code source} cannot be
     *     copied, is damaged or has no table
     */
    public void restore(Path source) throws IOException, InterruptedException {
        Path prepared = Files.createTempDirectory(Files.createDirectories(imports), null);
        try {
            prepare(source, prepared);
            writer.restore(prepared);
            enclosing.remove();
        } finally {
            Trees.delete(prepared);
        }
    }

    private void prepare(Path source, Path target) throws ChangeRefusedException {
        try {
            Import.prepare(source, name, target);
        } catch (IOException | SQLException e) {
            var refusal = new ChangeRefusedException(
                    ChangeRefusedException.Reason.INVALID, source + " was not restored. " + Reasons.of(e), Map.of());
            refusal.initCause(e);
            throw refusal;
        }
    }

    /** The address of the last writer that this node has seen. Empty if that instance was opened without one. */
    public Optional<String> address() {
        return writer.address();
    }

    /** Deletes the private copies, and closes the writer as {@link OneWriter#close} does. Idempotent. */
    @Override
    public void close() {
        readers.close(); // first, because the writer holds the lock of the directory
        writer.close();
    }
}
