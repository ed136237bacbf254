package io.filereplication.failover.sqlite;

import io.filereplication.ChangeRefusedException;
import io.filereplication.ChangeRefusedException.Reason;
import io.filereplication.Leadership;
import io.filereplication.failover.OneWriter;
import io.filereplication.log.Reasons;
import io.filereplication.time.Deadline;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.sqlite.SQLiteConnection;
import org.sqlite.SQLiteDataSource;

/** One call of {@link SqliteDatabase#migrate}. */
final class Migrator {
    private static final Logger LOG = LoggerFactory.getLogger(SqliteDatabase.class);
    private static final long RETRY_MILLIS = 200;

    private final SqliteDatabase database;
    private final OneWriter<SqliteEngine.Live> writer;
    private final int version;
    private final SqliteDatabase.Migration migration;

    Migrator(
            SqliteDatabase database,
            OneWriter<SqliteEngine.Live> writer,
            int version,
            SqliteDatabase.Migration migration) {
        if (version < 1) {
            throw new IllegalArgumentException(
                    "The schema version is " + version + ", but must be at least 1, because a new database has 0");
        }
        this.database = database;
        this.writer = writer;
        this.version = version;
        this.migration = Objects.requireNonNull(migration, "migration");
    }

    /** Each attempt reads the stored version again, so it is safe even after an unknown outcome. */
    void run(Duration timeout) throws IOException, InterruptedException {
        var deadline = new Deadline(System::nanoTime, timeout);
        while (true) {
            try {
                attempt();
                return;
            } catch (IOException | SQLException e) {
                if (e instanceof ChangeRefusedException refused && isFinal(refused.reason())) {
                    throw refused;
                }
                if (deadline.isOver()) {
                    throw new IOException(
                            "The migration to version " + version + " has timed out after " + timeout.toSeconds()
                                    + " s: " + Reasons.of(e),
                            e);
                }
                Thread.sleep(RETRY_MILLIS);
            }
        }
    }

    private static boolean isFinal(Reason reason) {
        return switch (reason) {
            case INVALID, CLOSED, REPLACED -> true;
            case CONFLICT, NOT_SENT, DISCARDED -> false;
        };
    }

    private void attempt() throws IOException, SQLException, InterruptedException {
        if (database.query(Migrator::storedVersion) < version) {
            try (Leadership.Hold _ = writer.takeLeadership()) {
                var _ = writer.writeAlone(this::migrateIfBehind);
            }
        }
    }

    private static int storedVersion(Connection connection) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.executeQuery("PRAGMA user_version").getInt(1);
        }
    }

    /** An exception discards the engine, and with it the transactions that the migration has committed. */
    private boolean migrateIfBehind(SqliteEngine.Live live) throws SQLException, IOException {
        int stored = live.transaction(Migrator::storedVersion);
        if (stored >= version) {
            return false; // another instance was faster
        }
        LOG.info("Migrating the database from version {} to {}. Other writes wait meanwhile", stored, version);
        try {
            // The pragmas and the temporary tables of the migration end with its connection.
            try (Connection connection = live.connect()) {
                Copy.execute(connection, "PRAGMA foreign_keys=OFF");
                migration.run(new OneConnection(connection));
                Copy.execute(connection, "SAVEPOINT migration; COMMIT"); // commits an open transaction, if any
            }
            try (Connection connection = live.connect()) {
                requireParents(connection);
                Copy.execute(connection, "PRAGMA user_version=" + version);
            }
            return true;
        } catch (Throwable e) {
            // The writer passes the reason on to the caller. An Error, such as a missing class, would recur too.
            var failure = new ChangeRefusedException(
                    Reason.INVALID, "The migration to version " + version + " has failed: " + Reasons.of(e), Map.of());
            failure.initCause(e);
            throw failure;
        }
    }

    private static void requireParents(Connection connection) throws SQLException {
        try (Statement statement = connection.createStatement();
                ResultSet orphan = statement.executeQuery("PRAGMA foreign_key_check")) {
            if (orphan.next()) {
                throw new SQLException("foreign_key_check has found a row of " + orphan.getString("table")
                        + " without its parent in " + orphan.getString("parent")
                        + ". Let the migration keep the parents, or delete such rows");
            }
        }
    }

    /** Returns the same connection for each request, and ignores its {@code close}. */
    private static final class OneConnection extends SQLiteDataSource {
        private final Connection shared;

        @SuppressWarnings("ReferenceEquality")
        OneConnection(Connection connection) {
            shared = (Connection) Proxy.newProxyInstance(
                    Migrator.class.getClassLoader(), new Class<?>[] {Connection.class}, (proxy, method, arguments) -> {
                        try {
                            return switch (method.getName()) {
                                case "close" -> null;
                                case "equals" -> arguments[0] == proxy;
                                default -> method.invoke(connection, arguments);
                            };
                        } catch (InvocationTargetException e) {
                            throw e.getCause();
                        }
                    });
        }

        @Override
        public Connection getConnection() {
            return shared;
        }

        @Override
        public SQLiteConnection getConnection(String user, String password) throws SQLException {
            throw new SQLFeatureNotSupportedException("SQLite has no users: call getConnection without arguments");
        }
    }
}
