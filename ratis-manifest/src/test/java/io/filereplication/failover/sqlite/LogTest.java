package io.filereplication.failover.sqlite;

import static io.filereplication.failover.sqlite.Works.rows;
import static io.filereplication.failover.sqlite.Works.update;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.filereplication.failover.OneWriter;
import io.filereplication.manifest.Change;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests the rules of the logs without a node: the writer adds files to a directory, and a copy follows it. */
class LogTest {
    private static final Checkpoint.Verifier TRUSTING = (_, _) -> {};

    @TempDir
    Path home;

    private Path published;
    private Copy writer;
    private SqliteEngine engine;
    private SqliteEngine.Live live;
    private Copy reader;

    @BeforeEach
    void publishABase() throws Exception {
        published = Files.createDirectory(home.resolve("published"));
        writer = new Copy(home.resolve("live.db"));
        engine = new SqliteEngine(writer, new Readers("db/", home, (_, _) -> {}), TRUSTING);
        reader = new Copy(home.resolve("reader.db"));
        live = engine.open(published);
        publish("CREATE TABLE t (x); CREATE TABLE ballast AS SELECT zeroblob(1000000) AS x");
    }

    @AfterEach
    void close() throws Exception {
        engine.close(live);
    }

    @Test
    void aBatchPublishesOnlyItsOwnPages() throws Exception {
        publish("INSERT INTO t VALUES ('a')");
        transaction(update("INSERT INTO t VALUES ('b')"));
        publish("INSERT INTO t VALUES ('c')");

        assertThat(names()).hasSize(3);
        assertThat(lastFile()).hasSize(32 + 2 * (24 + 1024));
        assertThat(read()).containsExactly("a", "b", "c");
    }

    @Test
    void aBatchWithoutChangesPublishesNothing() throws Exception {
        transaction(rows("SELECT x FROM t"));
        checkpoint();

        assertThat(names()).hasSize(1);
    }

    @Test
    @Tag("slow")
    void theLiveFileAllowsNoConnectionOfAnotherProcess() throws Exception {
        transaction(update("PRAGMA recursive_triggers=ON")); // closes a connection, which must not release the lock
        String java = System.getProperty("java.home") + "/bin/java";
        String classPath = System.getProperty("java.class.path");
        Process other = new ProcessBuilder(java, "-cp", classPath, Intruder.class.getName(), "" + writer.file)
                .redirectErrorStream(true)
                .start();

        assertThat(other.waitFor(3, TimeUnit.MINUTES)).isTrue();
        assertThat(new String(other.getInputStream().readAllBytes(), UTF_8)).contains("SQLITE_BUSY");
    }

    static final class Intruder {
        static void main(String[] args) throws SQLException {
            rows(DriverManager.getConnection("jdbc:sqlite:" + args[0] + "?busy_timeout=0"), "SELECT x FROM t");
        }
    }

    /** By default, SQLite would restart the log after 1,000 pages. */
    @Test
    void aLargeBatchStaysInOneLog() throws Exception {
        publish("UPDATE ballast SET x = zeroblob(8000000)");
        transaction(update("INSERT INTO t VALUES ('a'); INSERT INTO ballast VALUES (zeroblob(5000000))"));
        publish("INSERT INTO t VALUES ('b')");

        assertThat(names()).hasSize(2);
        assertThat(read()).containsExactly("a", "b");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "PRAGMA wal_checkpoint(TRUNCATE)",
                "PRAGMA wal_checkpoint(RESTART)",
                "PRAGMA wal_checkpoint(PASSIVE)",
                "PRAGMA wal_autocheckpoint=1",
                "PRAGMA journal_size_limit=0; PRAGMA wal_checkpoint(FULL)",
                "PRAGMA journal_mode=DELETE",
                "PRAGMA journal_mode=OFF",
                "PRAGMA locking_mode=EXCLUSIVE; PRAGMA user_version=1; PRAGMA wal_checkpoint(TRUNCATE)"
            })
    void noStatementEmptiesOrRestartsTheLog(String sql) throws Exception {
        transaction(update("INSERT INTO t VALUES ('a')"));
        attempt(() -> transaction(update(sql)));
        attempt(() -> transaction(update("ROLLBACK; " + sql)));
        try (Connection outsideATransaction = live.connect()) {
            attempt(() -> Copy.execute(outsideATransaction, sql));
        }
        transaction(update("INSERT INTO ballast VALUES (1)"));
        publish("INSERT INTO ballast VALUES (2)");

        assertThat(names()).hasSize(2);
        assertThat(read()).containsExactly("a");
    }

    /** SQLite keeps its open file, and notices nothing. */
    @Test
    void aLogThatAnotherProgramHasEmptiedIsNotPublished() throws Exception {
        transaction(update("INSERT INTO t VALUES ('a')"));
        Files.delete(writer.log);
        Files.createFile(writer.log);

        assertThatThrownBy(this::checkpoint).hasMessageContaining("has emptied");
        assertThat(names()).hasSize(1);
    }

    /** SQLite may reject the statement, or ignore it. */
    private static void attempt(ThrowingCallable statement) {
        assertThat(catchThrowable(statement))
                .satisfiesAnyOf(
                        failure -> assertThat(failure).isNull(),
                        failure -> assertThat(failure).isInstanceOf(OneWriter.UnchangedException.class),
                        failure -> assertThat(failure).hasMessageContaining("SQLITE_BUSY"));
    }

    @Test
    void aBusyCheckpointFailsAlthoughSqliteDoesNotThrow() throws Exception {
        String url = "jdbc:sqlite:" + home.resolve("shared.db") + "?journal_mode=WAL&busy_timeout=0";
        try (Connection writing = DriverManager.getConnection(url);
                Connection reading = DriverManager.getConnection(url)) {
            Copy.execute(writing, "CREATE TABLE t (x)");
            Copy.execute(reading, "BEGIN; SELECT x FROM t");
            Copy.execute(writing, "INSERT INTO t VALUES ('a')");

            assertThat(rows(writing, "PRAGMA wal_checkpoint(FULL)")).containsExactly("1");
            assertThatThrownBy(() -> Copy.checkpoint(writing, "FULL")).hasMessageContaining("blocks the checkpoint");
        }
    }

    @Test
    void aConnectionThatKeepsItsTransactionFailsTheCheckpoint() throws Exception {
        transaction(update("INSERT INTO t VALUES ('a')"));
        try (Connection other = live.connect()) {
            Copy.execute(other, "BEGIN; INSERT INTO t VALUES ('b')");

            assertThatThrownBy(this::checkpoint).hasMessageContaining("blocks the checkpoint");
        }
    }

    @Test
    void readOnlyFilesAreAppliedAndStayAsTheyAre() throws Exception {
        publish("INSERT INTO t VALUES ('a')");
        byte[] log = Files.readAllBytes(lastFile());
        for (String name : names()) {
            Files.setPosixFilePermissions(published.resolve(name), PosixFilePermissions.fromString("r--r--r--"));
        }

        assertThat(read()).containsExactly("a");
        assertThat(lastFile()).hasBinaryContent(log);
        assertThat(Files.getPosixFilePermissions(reader.file))
                .containsAll(PosixFilePermissions.fromString("rw-------"));
    }

    @Test
    void aLogIsNotAppliedBesideAnotherConnection() throws Exception {
        read();
        publish("INSERT INTO t VALUES ('a')");
        try (Connection other = DriverManager.getConnection("jdbc:sqlite:" + reader.file)) {
            rows(other, "SELECT x FROM t");

            assertThatThrownBy(this::read).hasMessageContaining("ignored frames");
        }
        assertThat(read()).containsExactly("a");
    }

    @Test
    void aCopyHasNoSharedIndexThatCouldHideALog() throws Exception {
        read();
        try (Connection connection = reader.connect()) {
            rows(connection, "SELECT x FROM t");

            assertThat(Path.of(reader.file + "-shm")).doesNotExist();
        }
    }

    @Test
    void aFrameThatSqliteIgnoresIsNoticed() throws Exception {
        transaction(update("INSERT INTO t VALUES ('a')"));
        publish("INSERT INTO t VALUES ('b')");
        byte[] log = Files.readAllBytes(lastFile());
        byte[] damaged = log.clone();
        damaged[damaged.length - 1] ^= 1;

        for (byte[] bad : List.of(damaged, Arrays.copyOf(log, log.length - 1))) {
            Files.write(lastFile(), bad);
            assertThatThrownBy(this::read).hasMessageContaining("ignored frames");
            assertThat(reader.file).doesNotExist();
        }
        Files.write(lastFile(), log);
        assertThat(read()).containsExactly("a", "b");
    }

    @Test
    void aMissingLogOrBaseIsNoticed() throws Exception {
        publish("INSERT INTO t VALUES ('a')");
        publish("INSERT INTO ballast VALUES (1)");

        Files.delete(published.resolve(names().get(1)));
        assertThatThrownBy(this::read).hasMessageContaining("is missing");
        Files.delete(published.resolve(names().getFirst()));
        assertThatThrownBy(this::read).hasMessageContaining("is missing");
    }

    @Test
    void aCopyNoticesThatABackupHasReplacedItsLastLog() throws Exception {
        publish("INSERT INTO t VALUES ('undone')");
        read();
        Files.delete(lastFile());
        reopen();
        publish("INSERT INTO t VALUES ('a')");

        assertThat(read()).containsExactly("a");
    }

    /** The failed transaction exceeds SQLite's cache, so its pages are in the log. */
    @Test
    void aRollbackLosesNothing() throws Exception {
        String failing = "INSERT INTO t VALUES ('undone'), (zeroblob(5000000)); SELECT * FROM absent";
        for (String row : List.of("a", "b")) {
            transaction(update("INSERT INTO t VALUES ('" + row + "')"));
            assertThatThrownBy(() -> transaction(update(failing))).isInstanceOf(OneWriter.UnchangedException.class);
        }
        assertThat(Files.size(writer.log)).isGreaterThan(1_000_000);
        checkpoint();
        assertThatThrownBy(() -> transaction(update(failing))).isInstanceOf(OneWriter.UnchangedException.class);
        checkpoint();
        publish("INSERT INTO t VALUES ('c')");

        assertThat(names()).hasSize(3);
        assertThat(read()).containsExactly("a", "b", "c");
    }

    @Test
    void workThatHasCommittedByItselfIsNotReportedAsUnchanged() {
        String sql = "INSERT INTO t VALUES ('a'); COMMIT; PRAGMA wal_checkpoint(TRUNCATE); BEGIN";

        assertThatThrownBy(() -> transaction(update(sql))).isInstanceOf(SQLException.class);
    }

    @Test
    void aFullDiskIsNotReportedAsUnchanged() {
        String sql = "PRAGMA max_page_count=1; INSERT INTO t VALUES (zeroblob(100000))";

        assertThatThrownBy(() -> transaction(connection -> catchThrowable(() -> Copy.execute(connection, sql))))
                .as("even if the callback ignores it")
                .isInstanceOf(SQLException.class)
                .hasMessageContaining("SQLITE_FULL");
    }

    @Test
    void aVacuumLosesNothingAndShrinksTheCopy() throws Exception {
        publish("INSERT INTO t VALUES ('a'); DROP TABLE ballast");
        live.vacuum();
        publish("INSERT INTO t VALUES ('b')");

        assertThat(names()).hasSize(3);
        assertThat(read()).containsExactly("a", "b");
        assertThat(reader.file).hasSize(2 * 1024);
    }

    @Test
    void aNewBaseFollowsWhenTheLogsOutweighTheOldOneEvenAcrossWriters() throws Exception {
        publish("INSERT INTO t VALUES ('a'); INSERT INTO ballast VALUES (zeroblob(600000))");
        assertThat(names()).hasSize(2);
        read();
        reopen();
        publish("INSERT INTO t VALUES ('b'); INSERT INTO ballast VALUES (zeroblob(600000))");

        assertThat(names()).singleElement().asString().endsWith(".db");
        publish("INSERT INTO t VALUES ('c')");
        assertThat(read()).containsExactly("a", "b", "c");
    }

    @Test
    @Tag("long")
    void aNewBaseFollowsWhenTheLogsGetTooMany() throws Exception {
        publish("INSERT INTO t VALUES (0); UPDATE ballast SET x = zeroblob(10000000)");
        for (int i = 1; i < SqliteEngine.MAX_FILES; i++) {
            publish("UPDATE t SET x = x + 1");
        }
        assertThat(names()).hasSize(SqliteEngine.MAX_FILES);
        publish("UPDATE t SET x = x + 1");

        assertThat(names()).hasSize(1);
        assertThat(read()).containsExactly("" + SqliteEngine.MAX_FILES);
    }

    /** The change also expects the token. */
    @Test
    void oneChangeCanReplaceAllFilesWithThoseOfABackup() {
        assertThat(2 * SqliteEngine.MAX_FILES + 1).isBetween(Change.MAX_OPERATIONS - 1, Change.MAX_OPERATIONS);
    }

    private void publish(String sql) throws Exception {
        transaction(update(sql));
        checkpoint();
    }

    private void transaction(SqliteDatabase.Work<?> work) throws IOException, SQLException {
        live.transaction(work);
    }

    private void checkpoint() throws Exception {
        Works.publish(engine, live, published);
    }

    private void reopen() throws IOException, SQLException {
        engine.close(live);
        live = engine.open(published);
    }

    private List<String> read() throws IOException, SQLException {
        reader.advance(Checkpoint.in(published, TRUSTING));
        try (Connection connection =
                DriverManager.getConnection("jdbc:sqlite:" + reader.file.toUri() + "?immutable=1")) {
            assertThat(rows(connection, "PRAGMA integrity_check")).containsExactly("ok");
            return rows(connection, "SELECT x FROM t");
        }
    }

    private List<String> names() throws IOException {
        return Checkpoint.in(published, TRUSTING).names();
    }

    private Path lastFile() throws IOException {
        return published.resolve(names().getLast());
    }
}
