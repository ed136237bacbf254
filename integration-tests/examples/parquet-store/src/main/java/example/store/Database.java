package example.store;

import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.StringJoiner;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.duckdb.DuckDBAppender;
import org.duckdb.DuckDBConnection;

/** An in-memory DuckDB, which reads and writes the Parquet files. Each request has its own {@link Session}. */
final class Database {
    private static final int MAX_RESULT_ROWS = 100_000;
    private static final int MAX_RESULT_CHARS = 16 << 20;
    private static final String CREATE_TABLE =
            "CREATE TEMP TABLE points (time TIMESTAMPTZ, series VARCHAR, value DOUBLE)";
    /** Other table functions have side effects. For example, enable_logging creates files. */
    private static final Pattern HARMLESS_TABLE_FUNCTION =
            Pattern.compile("range|generate_series|unnest|json_each|json_tree|duckdb_\\w+");

    private final DuckDBConnection duckdb;
    private final Path scratch;

    Database(Path views, Path scratch) throws IOException, SQLException {
        this.scratch = Files.createDirectories(scratch);
        duckdb = DriverManager.getConnection("jdbc:duckdb:").unwrap(DuckDBConnection.class);
        try (Session session = new Session()) {
            // DuckDB caches files by path, and each view has new paths, so the cache would only grow.
            session.execute("SET GLOBAL enable_external_file_cache = false");
            session.execute("SET GLOBAL TimeZone = 'UTC'"); // instead of the machine's zone
            session.execute("SET temp_directory = " + quote(scratch.resolve("spill-" + UUID.randomUUID())));
            // A query must not read other files, such as the secret.
            session.execute("SET allowed_directories = [" + quote(views) + ", " + quote(scratch) + "]");
            session.execute("SET enable_external_access = false");
        }
    }

    Session open() throws SQLException {
        return new Session();
    }

    private static String quote(Object text) {
        return "'" + text.toString().replace("'", "''") + "'";
    }

    /**
     * A connection with a private table {@code points}, which has the rows of either a batch or some files.
     *
     * <p>The files store a TIMESTAMP in UTC. The table has a TIMESTAMPTZ, because a comparison with a TIMESTAMP ignores
     * the offset in {@code '2026-03-01 14:05+01:00'}.
     */
    final class Session implements AutoCloseable {
        private final DuckDBConnection connection;
        private final Path temporary = scratch.resolve(UUID.randomUUID().toString());

        private Session() throws SQLException {
            connection = duckdb.duplicate();
        }

        void readRows(List<Row> rows) throws SQLException {
            execute(CREATE_TABLE);
            try (DuckDBAppender appender = connection.createAppender("temp", "main", "points")) {
                for (Row row : rows) {
                    appender.beginRow().append(row.time().atOffset(ZoneOffset.UTC));
                    appender.append(row.series()).append(row.value()).endRow();
                }
            }
        }

        /** The lease must stay open until the last query has finished. */
        void readFiles(FollowedViews.Lease lease, List<FileEntry> files) throws SQLException {
            String paths = files.stream()
                    .map(file -> quote(lease.directory().resolve(file.path().value())))
                    .collect(Collectors.joining(", "));
            String rows = "SELECT * REPLACE (time::TIMESTAMPTZ AS time) FROM read_parquet([" + paths + "])";
            execute(files.isEmpty() ? CREATE_TABLE : "CREATE TEMP VIEW points AS " + rows);
        }

        /** Like {@link #select}, for a client's SQL. DuckDB's parser rejects every statement other than a SELECT. */
        List<String> selectReadOnly(String sql, Duration timeout) throws SQLException {
            String nodes = "SELECT value ->> '$' FROM json_tree(json_serialize_sql(" + quote(sql) + ")) WHERE ";
            List<String> errors = select(nodes + "fullkey = '$.error_message'", timeout);
            if (!errors.isEmpty()) {
                throw new SQLException("Send one valid SELECT: " + errors.get(0));
            }
            for (String function : select(nodes + "fullkey LIKE '%.function.function_name'", timeout)) {
                if (!HARMLESS_TABLE_FUNCTION.matcher(function).matches()) {
                    throw new SQLException("A query cannot call " + function + ". Select from the table points");
                }
            }
            return select(sql, timeout);
        }

        /** Returns tab-separated rows. DuckDB formats the values, because JDBC would use the machine's zone. */
        List<String> select(String sql, Duration timeout) throws SQLException {
            try (Statement statement = connection.createStatement()) {
                statement.setQueryTimeout(Math.toIntExact(timeout.toSeconds()));
                ResultSet result = statement.executeQuery(
                        "SELECT COLUMNS(*)::VARCHAR FROM query(" + quote(sql) + ") LIMIT " + (MAX_RESULT_ROWS + 1));
                List<String> rows = new ArrayList<>();
                long chars = 0;
                while (result.next()) {
                    StringJoiner row = new StringJoiner("\t");
                    for (int column = 1; column <= result.getMetaData().getColumnCount(); column++) {
                        row.add(result.getString(column));
                    }
                    chars += row.length();
                    if (rows.size() == MAX_RESULT_ROWS || chars > MAX_RESULT_CHARS) {
                        throw new SQLException("The result has more than %d rows or %d characters. Add a LIMIT"
                                .formatted(MAX_RESULT_ROWS, MAX_RESULT_CHARS));
                    }
                    rows.add(row.toString());
                }
                return rows;
            }
        }

        /** Adds the result of a query to the change, as a Parquet file. */
        void export(String sql, FileChange change, FilePath path) throws Exception {
            String rows = "SELECT * REPLACE (time::TIMESTAMP AS time) FROM (" + sql + ")";
            execute("COPY (" + rows + ") TO " + quote(temporary) + " (FORMAT parquet)");
            change.put(path, temporary);
        }

        private void execute(String sql) throws SQLException {
            try (Statement statement = connection.createStatement()) {
                statement.execute(sql);
            }
        }

        @Override
        public void close() throws IOException, SQLException {
            connection.close();
            Files.deleteIfExists(temporary);
        }
    }
}
