package io.filereplication.failover.sqlite;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;

/** Statements as {@link SqliteDatabase.Work}. */
final class Works {
    private Works() {}

    static SqliteDatabase.Work<Integer> update(String sql) {
        return connection -> Copy.execute(connection, sql);
    }

    static SqliteDatabase.Work<Integer> insert(int x) {
        return update("INSERT INTO t VALUES (" + x + ")");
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
