package io.filereplication.failover.sqlite;

import io.filereplication.failover.OneWriter;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedInputStream;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedOutputStream;
import org.jspecify.annotations.Nullable;
import org.sqlite.SQLiteErrorCode;
import org.sqlite.SQLiteException;

/**
 * The command and the handler of {@link SqliteDatabase#submit}. Both directions carry rows of values. A value is a byte
 * with its type, and then its content as in protobuf. The byte 0 ends a row.
 *
 * <pre>
 * command   (1)  (time limit in ms)  (text, parameters...)...  1 is the format
 * result    (0)  for each statement: rows... (), (count)       a row of a result is never empty
 * failure   (SQLite's extended result code)  (message)
 * </pre>
 */
final class Statements {
    private static final long FORMAT = 1;
    private static final long SUCCESS = 0;
    /** A message may quote the whole statement. */
    private static final int MAX_MESSAGE_CHARS = 2_000;

    private static final byte END = 0;
    private static final byte NULL = 1;
    private static final byte INTEGER = 2;
    private static final byte REAL = 3;
    private static final byte TEXT = 4;
    private static final byte BLOB = 5;

    private record Command(Duration limit, List<Sql> statements) {}

    private Statements() {}

    static byte[] command(List<Sql> statements, Duration limit) throws IOException {
        Output out = new Output();
        out.row(FORMAT);
        out.row(TimeUnit.MILLISECONDS.convert(limit));
        for (Sql statement : statements) {
            out.value(statement.text());
            out.row(statement.parameters().toArray());
        }
        return out.toByteArray();
    }

    static List<Sql.Result> results(byte[] reply) throws IOException, SQLException {
        CodedInputStream in = CodedInputStream.newInstance(reply);
        long code = first(readRow(in), Long.class);
        if (code != SUCCESS) {
            throw new SQLiteException(first(readRow(in), String.class), SQLiteErrorCode.getErrorCode((int) code));
        }
        List<Sql.Result> results = new ArrayList<>();
        while (!in.isAtEnd()) {
            List<List<@Nullable Object>> rows = new ArrayList<>();
            for (var row = readRow(in); !row.isEmpty(); row = readRow(in)) {
                rows.add(row);
            }
            results.add(new Sql.Result(first(readRow(in), Long.class), List.copyOf(rows)));
        }
        return List.copyOf(results);
    }

    /** Runs on the writer. An SQL error is a result, because an exception would reach the sender without its code. */
    static byte[] handle(SqliteEngine.Live live, byte[] bytes) throws IOException, SQLException {
        Command command = decode(bytes);
        try {
            return live.transaction(connection -> runAll(connection, command.statements()), command.limit());
        } catch (OneWriter.UnchangedException e) {
            if (!(e.getCause() instanceof SQLException failure)) {
                throw e;
            }
            String message = String.valueOf(failure.getMessage());
            if (codeOf(failure) == SQLiteErrorCode.SQLITE_INTERRUPT) {
                message += ". The statements may run for " + command.limit().toMillis()
                        + " ms, which is half of the timeout: pass a longer one";
            }
            Output out = new Output();
            out.row(codeOf(failure).code);
            out.row(message.substring(0, Math.min(message.length(), MAX_MESSAGE_CHARS)));
            return out.toByteArray();
        }
    }

    private static Command decode(byte[] command) throws OneWriter.UnknownCommandException {
        try {
            CodedInputStream in = CodedInputStream.newInstance(command);
            if (first(readRow(in), Long.class) != FORMAT) {
                throw new IOException("it has another format");
            }
            Duration limit = Duration.ofMillis(first(readRow(in), Long.class));
            List<Sql> statements = new ArrayList<>();
            while (!in.isAtEnd()) {
                List<@Nullable Object> row = readRow(in);
                statements.add(new Sql(first(row, String.class), row.subList(1, row.size())));
            }
            return new Command(limit, statements);
        } catch (IOException | IllegalArgumentException e) {
            throw new OneWriter.UnknownCommandException(
                    "The writer cannot read this list of statements: upgrade it. " + e.getMessage());
        }
    }

    private static byte[] runAll(Connection connection, List<Sql> statements) throws SQLException, IOException {
        Output out = new Output();
        out.row(SUCCESS);
        for (int i = 0; i < statements.size(); i++) {
            try {
                run(connection, statements.get(i), out);
            } catch (SQLException e) {
                throw new SQLiteException("Statement " + (i + 1) + " has failed: " + e.getMessage(), codeOf(e));
            }
        }
        return out.toByteArray();
    }

    private static void run(Connection connection, Sql sql, Output out) throws SQLException, IOException {
        requireOneStatement(connection, sql.text());
        long totalBefore = select(connection, "total_changes()");
        try (PreparedStatement statement = connection.prepareStatement(sql.text())) {
            int expected = statement.getParameterMetaData().getParameterCount();
            if (expected != sql.parameters().size()) {
                throw new SQLException("It needs " + expected + " parameters, but has "
                        + sql.parameters().size());
            }
            for (int i = 0; i < expected; i++) {
                statement.setObject(i + 1, sql.parameters().get(i));
            }
            if (statement.execute()) {
                writeRows(statement.getResultSet(), out);
            }
        }
        out.row();
        // changes() keeps the count of an earlier statement if this one is no INSERT, UPDATE or DELETE.
        out.row(select(connection, "iif(total_changes() = " + totalBefore + ", 0, changes())"));
        requireSmall(out);
    }

    private static long select(Connection connection, String expression) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.executeQuery("SELECT " + expression).getLong(1);
        }
    }

    /**
     * The driver would silently ignore a second statement. SQLite compiles a text with an invalid end only if a
     * statement is complete before it.
     */
    private static void requireOneStatement(Connection connection, String text) throws SQLException {
        String stripped = text.stripTrailing();
        String open = stripped.endsWith(";") ? stripped.substring(0, stripped.length() - 1) : stripped;
        if (!open.contains(";")) {
            return;
        }
        try (Statement _ = connection.prepareStatement(open + "\n!")) {
            // Only its compilation matters.
        } catch (SQLException _) {
            return;
        }
        throw new SQLException("Its text continues after a semicolon: pass each statement as a Sql of its own");
    }

    private static void writeRows(ResultSet rows, Output out) throws SQLException, IOException {
        int columns = rows.getMetaData().getColumnCount();
        while (rows.next()) {
            for (int column = 1; column <= columns; column++) {
                out.value(rows.getObject(column));
                requireSmall(out);
            }
            out.row();
        }
    }

    private static void requireSmall(Output out) throws SQLException {
        if (out.coded.getTotalBytesWritten() > OneWriter.MAX_RESULT_BYTES) {
            throw new SQLiteException(
                    "The results exceed " + OneWriter.MAX_RESULT_BYTES + " bytes: read large results with query",
                    SQLiteErrorCode.SQLITE_TOOBIG);
        }
    }

    private static SQLiteErrorCode codeOf(SQLException failure) {
        return failure instanceof SQLiteException known ? known.getResultCode() : SQLiteErrorCode.SQLITE_ERROR;
    }

    private static List<@Nullable Object> readRow(CodedInputStream in) throws IOException {
        List<@Nullable Object> row = new ArrayList<>();
        for (byte type = in.readRawByte(); type != END; type = in.readRawByte()) {
            switch (type) {
                case NULL -> row.add(null);
                case INTEGER -> row.add(in.readSInt64());
                case REAL -> row.add(in.readDouble());
                case TEXT -> row.add(in.readStringRequireUtf8());
                case BLOB -> row.add(in.readByteArray());
                default -> throw new IOException("A value has the unknown type " + type);
            }
        }
        return Collections.unmodifiableList(row);
    }

    private static <T> T first(List<@Nullable Object> row, Class<T> type) throws IOException {
        if (row.isEmpty() || !type.isInstance(row.getFirst())) {
            throw new IOException("A row does not begin with a " + type.getSimpleName());
        }
        return type.cast(Objects.requireNonNull(row.getFirst()));
    }

    private static final class Output {
        private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        private final CodedOutputStream coded = CodedOutputStream.newInstance(bytes);

        void row(@Nullable Object... values) throws IOException {
            for (Object value : values) {
                value(value);
            }
            coded.write(END);
        }

        void value(@Nullable Object value) throws IOException {
            switch (value) {
                case null -> type(NULL);
                case Double real -> type(REAL).writeDoubleNoTag(real);
                case Number integer -> type(INTEGER).writeSInt64NoTag(integer.longValue());
                case byte[] blob -> type(BLOB).writeByteArrayNoTag(blob);
                default -> type(TEXT).writeStringNoTag((String) value);
            }
        }

        private CodedOutputStream type(byte type) throws IOException {
            coded.write(type);
            return coded;
        }

        byte[] toByteArray() throws IOException {
            coded.flush();
            return bytes.toByteArray();
        }
    }
}
