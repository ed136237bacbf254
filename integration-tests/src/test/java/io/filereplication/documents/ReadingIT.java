package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.commands.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the commands and the query of docs/reading.md. */
class ReadingIT {
    private static final String VIEWS = "/data/views";

    @TempDir
    Path home;

    private final Path document = Documents.root().resolve("docs/reading.md");

    /** Arguments of the document's command with this number. The views are in the test's directory. */
    private String[] command(int number) throws IOException {
        List<String> words = new ArrayList<>(List.of(Documents.blocks(document, "sh")
                .get(number)
                .text()
                .strip()
                .replace(VIEWS, home.resolve("views").toString())
                .split(" ")));
        assertThat(words.remove(0)).isEqualTo("fr");
        assertThat(words.subList(words.size() - 2, words.size())).containsExactly("--dir", "n1");
        return words.subList(0, words.size() - 2).toArray(String[]::new);
    }

    private static String query(Connection duckdb, String sql) throws SQLException {
        List<String> rows = new ArrayList<>();
        try (Statement statement = duckdb.createStatement();
                ResultSet result = statement.executeQuery(sql)) {
            while (result.next()) {
                rows.add(result.getString(1) + " " + result.getString(2));
            }
        }
        return String.join(", ", rows);
    }

    private String parquet(Connection duckdb, String name, String rows) throws SQLException {
        Path file = home.resolve(name);
        try (Statement statement = duckdb.createStatement()) {
            statement.execute("COPY (SELECT * FROM (VALUES " + rows + ") AS sales(region, amount)) TO '" + file
                    + "' (FORMAT parquet)");
        }
        return file.toString();
    }

    @Test
    void aViewShowsTheFilesOfBeforeAndTheLinkLeadsToTheNewOnes() throws Exception {
        Files.createDirectory(home.resolve("views"));
        try (Commands commands = new Commands(home);
                Connection duckdb = DriverManager.getConnection("jdbc:duckdb:")) {
            commands.startAll("n1");
            commands.on(
                            "n1",
                            "put",
                            parquet(duckdb, "1.parquet", "('north', 1), ('south', 2)"),
                            parquet(duckdb, "2.parquet", "('north', 4)"),
                            "sales/")
                    .succeeds();
            commands.on("n1", command(0)).succeeds();
            Process follow = commands.begin("n1", command(1));
            Path current = home.resolve("views/sales/current");
            commands.await("there is a view", () -> Files.exists(current.resolve("sales/1.parquet")));

            String merged = parquet(duckdb, "merged.parquet", "('north', 5), ('south', 2)");
            commands.on(
                            "n1",
                            "change",
                            "--put",
                            merged + "=sales/merged.parquet",
                            "--rm",
                            "sales/1.parquet",
                            "--rm",
                            "sales/2.parquet")
                    .succeeds();
            commands.await(
                    "the link leads to the new view", () -> Files.exists(current.resolve("sales/merged.parquet")));
            assertThat(follow.isAlive()).isTrue();

            String sql = Documents.blocks(document, "sql").get(0).text();
            String monday = home.resolve("views/monday").toString();
            assertThat(query(duckdb, sql.replace(VIEWS + "/monday", monday))).isEqualTo("north 5, south 2");
            assertThat(query(
                            duckdb,
                            sql.replace(VIEWS + "/monday", current.toRealPath().toString())))
                    .isEqualTo("north 5, south 2");
            assertThat(home.resolve("views/monday/sales")).isDirectoryContaining("glob:**/1.parquet");
        }
    }
}
