package io.filereplication.failover.sqlite;

import io.filereplication.disk.Trees;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;

/** Statements as {@link SqliteDatabase.Work}, and their publication without a node. */
final class Works {
    private Works() {}

    static SqliteDatabase.Work<Integer> update(String sql) {
        return connection -> Copy.execute(connection, sql);
    }

    static SqliteDatabase.Work<Integer> insert(int x) {
        return update("INSERT INTO t VALUES (" + x + ")");
    }

    /** Adds a log to {@code published}, or replaces its files with a base, as the writer does. */
    static Path publish(SqliteEngine engine, SqliteEngine.Live live, Path published) throws Exception {
        if (!engine.addLog(live, (name, log) -> Files.copy(log, published.resolve(name)))) {
            Path base = engine.checkpoint(live, published.resolveSibling("scratch"));
            Trees.delete(published);
            Files.move(base, published);
        }
        return published;
    }

    /** Returns the first column. */
    static SqliteDatabase.Work<List<String>> rows(String sql) {
        return connection -> rows(connection, sql);
    }

    static List<String> rows(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement();
                ResultSet result = statement.executeQuery(sql)) {
            List<String> rows = new ArrayList<>();
            while (result.next()) {
                rows.add(result.getString(1));
            }
            return rows;
        }
    }
}
