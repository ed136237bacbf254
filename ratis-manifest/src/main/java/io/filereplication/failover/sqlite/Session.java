package io.filereplication.failover.sqlite;

import io.filereplication.failover.OneWriter;
import io.filereplication.time.Deadline;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.sqlite.ProgressHandler;
import org.sqlite.SQLiteCommitListener;
import org.sqlite.SQLiteConnection;
import org.sqlite.SQLiteException;
import org.sqlite.core.Codes;

/**
 * A connection that runs one callback after the other, each as a transaction. It is reused because SQLite parses the
 * whole schema for a new one, which takes ten times as long as a small transaction. Not thread-safe.
 */
final class Session implements SQLiteCommitListener, AutoCloseable {
    /** The settings that can change a result, and the number of schemas, which grows with a temporary table. */
    private static final String STATE = """
            SELECT 'a' LIKE 'A', (SELECT count(*) FROM pragma_database_list), *
            FROM pragma_analysis_limit, pragma_automatic_index, pragma_busy_timeout, pragma_cache_size,
                pragma_count_changes, pragma_full_column_names, pragma_ignore_check_constraints,
                pragma_legacy_alter_table, pragma_locking_mode, pragma_max_page_count, pragma_query_only,
                pragma_recursive_triggers, pragma_reverse_unordered_selects, pragma_secure_delete,
                pragma_short_column_names, pragma_temp_store, pragma_trusted_schema, pragma_writable_schema""";

    /** SQL without these words cannot change {@link #STATE}, whose query takes half as long as a small transaction. */
    private static final Pattern MAY_CHANGE_STATE = Pattern.compile("pragma|temp", Pattern.CASE_INSENSITIVE);

    /** A rollback does not fix these errors, because the disk or the file has failed. */
    private static final Set<Integer> FAULTS =
            Set.of(Codes.SQLITE_FULL, Codes.SQLITE_IOERR, Codes.SQLITE_CORRUPT, Codes.SQLITE_CANTOPEN);

    /** The types through which a callback can run SQL, or reach the connection. */
    private static final Set<Class<?>> GUARDED =
            Set.of(Statement.class, PreparedStatement.class, ResultSet.class, DatabaseMetaData.class);

    private static final String ADVICE =
            "The callback is the transaction: return to commit it, or throw to roll it back";

    /** SQLite's virtual machine runs this many instructions between two checks of a time limit. */
    private static final int STEPS_PER_CHECK = 1_000;

    private final SQLiteConnection connection;
    private final PreparedStatement state;
    private final List<@Nullable String> initialState;
    /** Tells how a statement has ended the last transaction. */
    private Outcome outcome = Outcome.OPEN;

    /** True if a callback may have changed the connection in a way that {@link #STATE} does not show. */
    private boolean isSpoiled;
    /** True if the last callback has passed SQL that may have changed {@link #STATE}. */
    private boolean mayHaveOtherState;

    /** Takes over {@code connection}, even if it fails. */
    Session(SQLiteConnection connection) throws SQLException {
        this.connection = connection;
        try {
            connection.getConnectionConfig().setAutoCommit(false); // unlike the connection's setter, begins nothing
            state = connection.prepareStatement(STATE);
            initialState = readState();
            connection.addCommitListener(this);
        } catch (SQLException e) {
            connection.close();
            throw e;
        }
    }

    /**
     * Runs {@code work} between {@code begin} and a commit.
     *
     * @throws OneWriter.UnchangedException if the transaction was rolled back. The cause is its failure
     * @throws SQLException if the database may have a part of the transaction, or if its disk has failed
     */
    <R extends @Nullable Object> R transaction(String begin, SqliteDatabase.Work<R> work)
            throws SQLException, OneWriter.UnchangedException {
        Copy.execute(connection, begin);
        outcome = Outcome.OPEN;
        mayHaveOtherState = false;
        Loan loan = new Loan();
        try {
            R result;
            try (loan) {
                result = work.apply(loan.guarded);
            }
            loan.requireTransaction();
            Copy.execute(connection, "COMMIT"); // checks the deferred foreign keys
            return result;
        } catch (Exception e) {
            loan.rollBack(e);
            throw new OneWriter.UnchangedException(e);
        }
    }

    /**
     * Returns {@code work} with a time limit, after which SQLite interrupts its statements. It gets no generated keys,
     * because the driver's search for them cannot be interrupted, and takes quadratic time in a long {@code WITH}.
     */
    <R extends @Nullable Object> SqliteDatabase.Work<R> limited(SqliteDatabase.Work<R> work, Duration limit) {
        return guarded -> {
            var deadline = new Deadline(System::nanoTime, limit);
            ProgressHandler.setHandler(connection, STEPS_PER_CHECK, new ProgressHandler() {
                @Override
                protected int progress() {
                    return deadline.isOver() ? 1 : 0;
                }
            });
            connection.getConnectionConfig().setGetGeneratedKeys(false);
            try {
                return work.apply(guarded);
            } finally {
                connection.getConnectionConfig().setGetGeneratedKeys(true);
                ProgressHandler.clearHandler(connection);
            }
        };
    }

    /** Returns false if a callback has left anything behind that the next one could notice. */
    boolean isReusable() throws SQLException {
        if (isSpoiled) {
            return false;
        }
        return !mayHaveOtherState || readState().equals(initialState);
    }

    private List<@Nullable String> readState() throws SQLException {
        List<@Nullable String> values = new ArrayList<>();
        try (ResultSet row = state.executeQuery()) {
            for (int column = row.getMetaData().getColumnCount(); column > 0; column--) {
                values.add(row.getString(column));
            }
        }
        return values;
    }

    @Override
    public void onCommit() {
        outcome = Outcome.COMMITTED;
    }

    @Override
    public void onRollback() {
        if (outcome == Outcome.OPEN) {
            outcome = Outcome.ROLLED_BACK;
        }
    }

    @Override
    public void close() throws SQLException {
        try {
            connection.close();
        } catch (SQLException _) {
            connection.close(); // the driver fails once if it has prepared a text without a statement
        }
    }

    private enum Outcome {
        OPEN,
        ROLLED_BACK,
        COMMITTED
    }

    /** The connection and its objects as one callback sees them. They stop working when the loan is closed. */
    private final class Loan implements AutoCloseable {
        final Connection guarded = (Connection) guard(Connection.class, connection);

        private final Set<Statement> unclosed = Collections.newSetFromMap(new IdentityHashMap<>());
        private volatile boolean isClosed;
        private @Nullable SQLException fault;

        @SuppressWarnings("ReferenceEquality")
        private Object guard(Class<?> type, Object target) {
            return Proxy.newProxyInstance(
                    Session.class.getClassLoader(),
                    new Class<?>[] {type},
                    (proxy, method, arguments) -> switch (method.getName()) {
                        case "equals" -> arguments[0] == proxy;
                        case "hashCode", "toString" -> method.invoke(target);
                        // Another thread calls this while the statement runs, so it cannot wait for the lock.
                        case "cancel" -> isClosed ? null : invoke(target, method, arguments);
                        default -> call(target, method, arguments);
                    });
        }

        private synchronized @Nullable Object call(Object target, Method method, Object[] arguments) throws Throwable {
            String name = method.getName();
            if (name.equals("close")) {
                if (target instanceof Statement statement) {
                    unclosed.remove(statement);
                }
                return isClosed || target instanceof Connection ? null : invoke(target, method, arguments);
            }
            if (name.equals("isClosed") && isClosed) {
                return true;
            }
            if (isClosed) {
                throw new SQLException("The callback has returned: use its connection and its results only inside it");
            }
            requireTransaction();
            boolean isRollbackOfAll = name.equals("rollback") && method.getParameterCount() == 0;
            if (name.equals("commit") || name.equals("setAutoCommit") || isRollbackOfAll) {
                throw new SQLException("Do not call " + name + ". " + ADVICE);
            }
            // The driver lets a closed statement run again.
            boolean isReopened = name.startsWith("execute") && ((Statement) target).isClosed();
            isSpoiled |= isReopened || name.equals("unwrap");
            if (method.getParameterCount() > 0 && arguments[0] instanceof String sql) {
                mayHaveOtherState |= MAY_CHANGE_STATE.matcher(sql).find();
            }
            return guardResult(target, method.getReturnType(), invoke(target, method, arguments));
        }

        private @Nullable Object invoke(Object target, Method method, Object[] arguments) throws Throwable {
            try {
                return method.invoke(target, arguments);
            } catch (InvocationTargetException e) {
                noteFault(e.getCause()); // the callback may wrap or ignore it
                isSpoiled |= !(e.getCause() instanceof SQLiteException); // the driver may not have cleaned up
                throw e.getCause();
            }
        }

        private @Nullable Object guardResult(Object source, Class<?> type, @Nullable Object result) {
            if (type == Connection.class) {
                return guarded;
            }
            if (result == null || !GUARDED.contains(type)) {
                return result;
            }
            if (source instanceof Connection && result instanceof Statement statement) {
                unclosed.add(statement);
            }
            isSpoiled |= source instanceof DatabaseMetaData; // only the driver knows the statement of this result
            return guard(type, result);
        }

        private void noteFault(@Nullable Throwable failure) {
            if (failure instanceof SQLiteException sql && FAULTS.contains(sql.getErrorCode())) {
                fault = sql;
            }
        }

        void requireTransaction() throws SQLException {
            if (fault != null) {
                throw fault;
            }
            if (outcome != Outcome.OPEN) {
                throw new SQLException("A statement has ended the transaction. " + ADVICE);
            }
        }

        /** Throws if the database cannot return to its state before the transaction. */
        void rollBack(Exception failure) throws SQLException {
            noteFault(failure);
            if (fault != null) {
                throw fault;
            }
            isSpoiled |= outcome != Outcome.OPEN; // outside a transaction, more pragmas have an effect
            switch (outcome) {
                case OPEN -> Copy.execute(connection, "ROLLBACK");
                case ROLLED_BACK -> Session.this.close(); // the callback may have begun another transaction
                case COMMITTED -> throw new SQLException("A statement has committed. " + ADVICE, failure);
            }
        }

        /** An open statement would keep its locks, and make the commit or the checkpoint fail. */
        @Override
        public synchronized void close() throws SQLException {
            isClosed = true;
            for (Statement statement : unclosed) {
                statement.close();
            }
        }
    }
}
