package example.store;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.StringJoiner;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.duckdb.DuckDBConnection;

/** An in-memory DuckDB, which reads and writes the Parquet files. Each request has its own {@link Session}. */
final class Database {
    private static final int MAX_RESULT_ROWS = 100_000;
    private static final String CREATE_TABLE =
            "CREATE TEMP TABLE points (time TIMESTAMP NOT NULL CHECK (isfinite(time)), series VARCHAR, value DOUBLE)";

    private final DuckDBConnection duckdb;
    private final Path scratch;

    Database(Path views, Path scratch) throws IOException, SQLException {
        this.scratch = Files.createDirectories(scratch);
        try (Stream<Path> leftovers = Files.walk(scratch)) { // from a killed process
            for (Path file : leftovers.skip(1).sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        }
        duckdb = DriverManager.getConnection("jdbc:duckdb:").unwrap(DuckDBConnection.class);
        try (Session session = new Session()) {
            // DuckDB caches files by path, and each view has new paths, so the cache would only grow.
            session.execute("SET GLOBAL enable_external_file_cache = false");
            session.execute("SET temp_directory = " + quote(scratch.resolve("spill")));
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

    /** A connection with a private table {@code points}, which has the rows of either a batch or some files. */
    final class Session implements AutoCloseable {
        private final Connection connection;
        private final Path temporary = scratch.resolve(UUID.randomUUID().toString());

        private Session() throws SQLException {
            connection = duckdb.duplicate();
        }

        void readCsv(byte[] csv) throws IOException, SQLException {
            execute(CREATE_TABLE);
            execute("COPY points FROM " + quote(Files.write(temporary, csv)) + " (AUTO_DETECT false, HEADER false)");
        }

        /** The lease must stay open until the last query has finished. */
        void readFiles(FollowedViews.Lease lease, List<FileEntry> files) throws SQLException {
            String paths = files.stream()
                    .map(file -> quote(lease.directory().resolve(file.path().value())))
                    .collect(Collectors.joining(", "));
            execute(files.isEmpty() ? CREATE_TABLE : "CREATE TEMP VIEW points AS FROM read_parquet([" + paths + "])");
        }

        /**
         * Returns tab-separated rows. DuckDB's query() rejects statements such as COPY, which could write to a view.
         */
        List<String> select(String sql) throws SQLException {
            try (Statement statement = connection.createStatement();
                    ResultSet result = statement.executeQuery("FROM query(" + quote(sql) + ")")) {
                List<String> rows = new ArrayList<>();
                while (result.next()) {
                    if (rows.size() == MAX_RESULT_ROWS) {
                        throw new SQLException("The result has more than " + MAX_RESULT_ROWS + " rows. Add a LIMIT");
                    }
                    StringJoiner row = new StringJoiner("\t");
                    for (int column = 1; column <= result.getMetaData().getColumnCount(); column++) {
                        row.add(result.getString(column));
                    }
                    rows.add(row.toString());
                }
                return rows;
            }
        }

        /** Adds the result of a query to the change, as a Parquet file. */
        void export(String sql, FileChange change, FilePath path) throws Exception {
            try {
                execute("COPY (" + sql + ") TO " + quote(temporary) + " (FORMAT parquet)");
            } catch (SQLException e) { // such as a full disk, which must not look like an invalid batch
                throw new IOException("Cannot write " + path + ": " + e.getMessage(), e);
            }
            change.put(path, temporary, Attributes.NONE);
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
