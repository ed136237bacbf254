package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.cluster.Commands;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the commands, the query and the reader of docs/reading.md. */
@Tag("long")
class ReadingIT {
    private static final String VIEWS = "/data/views";
    private static final int COMPACTIONS = 30;
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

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

            commands.on("n1", "rm", "sales/merged.parquet").succeeds();
            commands.await("the view has no file", () -> Files.notExists(current.resolve("sales/merged.parquet")));
            assertThat(current.resolve("sales")).isEmptyDirectory();
        }
    }

    /** The document's class {@code SalesReader}. */
    private final class SalesReader implements AutoCloseable {
        private final URLClassLoader loader;
        private final AutoCloseable reader;
        private final Method total;

        SalesReader(FileReplication files) throws Exception {
            Path classes = Files.createDirectory(home.resolve("classes"));
            assertThat(Snippets.complaints(Documents.blocks(document, "java").get(0), classes))
                    .isEmpty();
            loader = new URLClassLoader(new URL[] {classes.toUri().toURL()}, ReadingIT.class.getClassLoader());
            Class<?> type = loader.loadClass("SalesReader");
            Constructor<?> constructor = type.getDeclaredConstructor(FileReplication.class, Path.class);
            constructor.setAccessible(true);
            total = type.getDeclaredMethod("total", Connection.class);
            total.setAccessible(true);
            reader = (AutoCloseable) constructor.newInstance(files, home.resolve("views"));
        }

        long total(Connection duckdb) throws ReflectiveOperationException {
            return (Long) total.invoke(reader, duckdb);
        }

        @Override
        public void close() throws IOException {
            try (loader) {
                reader.close();
            } catch (Exception e) {
                throw new IOException(e);
            }
        }
    }

    /** Replaces all files by one for each amount, under new names. */
    private void compact(FileReplication files, Connection duckdb, int round, int... amounts) throws Exception {
        try (FileChange change = files.change()) {
            for (FileEntry old : files.list("sales/", null, 100)) {
                change.delete(old.path());
            }
            for (int i = 0; i < amounts.length; i++) {
                Path source = Path.of(parquet(duckdb, "next.parquet", "('north', " + amounts[i] + ")"));
                change.put(FilePath.of("sales/" + round + "-" + i + ".parquet"), source, Attributes.NONE);
            }
            change.commit();
        }
    }

    /** Each change adds 100 to the total, so a query that sees a part of one has another remainder. */
    private void readDuringCompactions(FileReplication writer, SalesReader reader, Connection duckdb) throws Exception {
        assertThat(reader.total(duckdb)).isZero();
        FutureTask<Boolean> compactions = new FutureTask<>(() -> {
            try (Connection own = DriverManager.getConnection("jdbc:duckdb:")) {
                for (int round = 1; round <= COMPACTIONS; round++) {
                    compact(writer, own, round, 100 * round - 10, 3, 7);
                }
                return true;
            }
        });
        new Thread(compactions, "compactions").start();
        List<Long> totals = new ArrayList<>();
        try {
            await().atMost(TIMEOUT)
                    .pollInterval(Duration.ofMillis(1))
                    .until(() -> totals.add(reader.total(duckdb)) && totals.contains(100L * COMPACTIONS));
        } finally {
            compactions.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        }
        assertThat(totals).isSorted().allMatch(total -> total % 100 == 0);
    }

    private FileReplicationNode node(RaftPeer self, RaftGroup group) throws Exception {
        return FileReplicationNode.newBuilder()
                .setPeer(self)
                .setGroup(group)
                .setStorageRoot(home.resolve(self.getId() + "/files"))
                .setRaftDirectory(home.resolve(self.getId() + "/raft"))
                .setSecrets(ClusterSecrets.of(
                        "k", "a secret of more than thirty-two bytes".getBytes(StandardCharsets.UTF_8)))
                .build();
    }

    private static RaftPeer peer(String id) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
    }

    @Test
    @SuppressWarnings("try") // the nodes are closed early on purpose
    void theReaderNeverFailsWhileAnotherNodeCompactsNorAfterBothHaveStopped() throws Exception {
        RaftPeer one = peer("n1");
        RaftPeer two = peer("n2");
        RaftGroup group = RaftGroup.valueOf(RaftGroupId.randomId(), one, two);
        try (FileReplicationNode writing = node(one, group);
                FileReplicationNode reading = node(two, group);
                Connection duckdb = DriverManager.getConnection("jdbc:duckdb:")) {
            reading.start();
            // Before there is a leader.
            try (SalesReader reader = new SalesReader(reading.files())) {
                writing.start();
                readDuringCompactions(writing.files(), reader, duckdb);

                writing.close();
                assertThat(reader.total(duckdb)).isEqualTo(100L * COMPACTIONS);
                reading.close();
                assertThat(reader.total(duckdb)).isEqualTo(100L * COMPACTIONS);
            }
        }
        assertThat(home.resolve("views")).isEmptyDirectory();
    }

    @Test
    void theReaderNeedsNoNodeInAUnitTest() throws Exception {
        FileReplication fake = new InMemoryFileReplication();
        try (SalesReader reader = new SalesReader(fake);
                Connection duckdb = DriverManager.getConnection("jdbc:duckdb:")) {
            compact(fake, duckdb, 1, 3, 4);
            assertThat(reader.total(duckdb)).isEqualTo(7);
            compact(fake, duckdb, 2, 9);
            assertThat(reader.total(duckdb)).isEqualTo(9);

            try (Statement statement = duckdb.createStatement();
                    ResultSet cached = statement.executeQuery("FROM duckdb_external_file_cache()")) {
                assertThat(cached.next())
                        .as("DuckDB keeps files of old views in memory")
                        .isFalse();
            }
        }
    }
}
