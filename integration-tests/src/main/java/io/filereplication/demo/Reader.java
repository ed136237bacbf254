package io.filereplication.demo;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Set;
import java.util.stream.Stream;

/** Repeatedly sums all rows below a directory with DuckDB, and counts wrong sums. */
final class Reader extends Thread {
    private static final String SALES = "sales";
    private static final long PAUSE_MILLIS = 15;

    private final Path directory;
    private final Set<Long> rightSums;
    private volatile boolean ends;
    private volatile boolean isPaused;
    private volatile long queries;
    private volatile long wrong;

    /**
     * Reads the Parquet files in the subdirectory {@code sales}.
     *
     * @param directory a directory, or a link to one
     * @param rightSums the right sums after each change
     */
    Reader(Path directory, Set<Long> rightSums) {
        super("reader of " + directory);
        setDaemon(true);
        this.directory = directory;
        this.rightSums = rightSums;
    }

    @Override
    public void run() {
        try (Connection duckdb = DriverManager.getConnection("jdbc:duckdb:")) {
            try (Statement statement = duckdb.createStatement()) {
                statement.execute("SET threads = 1");
                statement.execute("SET enable_external_file_cache = false"); // each view has another path
            }
            while (!ends) {
                if (!isPaused && (queries > 0 || hasFiles())) {
                    query(duckdb);
                }
                Thread.sleep(PAUSE_MILLIS);
            }
        } catch (SQLException | IOException e) {
            throw new IllegalStateException("DuckDB does not run", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** The view before the first put is empty, and DuckDB fails if a pattern matches no file. */
    private boolean hasFiles() throws IOException {
        if (!hasDirectory()) {
            return false;
        }
        try (Stream<Path> files = Files.list(directory.resolve(SALES))) {
            return files.findAny().isPresent();
        }
    }

    private void query(Connection duckdb) throws IOException {
        boolean isRight;
        // Resolves the link once for each query, so that the query reads the files of one view.
        String files = directory.toRealPath().resolve(SALES) + "/*.parquet";
        try (Statement statement = duckdb.createStatement();
                ResultSet sum = statement.executeQuery("SELECT sum(amount) FROM read_parquet('" + files + "')")) {
            isRight = sum.next() && rightSums.contains(sum.getLong(1));
        } catch (SQLException e) {
            // A listed file was deleted before the query opened it.
            isRight = false;
        }
        count(isRight);
    }

    private synchronized void count(boolean isRight) {
        queries = queries + 1;
        wrong = wrong + (isRight ? 0 : 1);
    }

    boolean hasDirectory() {
        return Files.exists(directory.resolve(SALES));
    }

    void setPaused(boolean paused) {
        isPaused = paused;
    }

    long queries() {
        return queries;
    }

    /** Number of wrong sums and failed queries. */
    long wrong() {
        return wrong;
    }

    void end() throws InterruptedException {
        ends = true;
        join();
    }
}
