package io.filereplication.failover.sqlite;

import static io.filereplication.failover.sqlite.Works.insert;
import static io.filereplication.failover.sqlite.Works.rows;
import static io.filereplication.failover.sqlite.Works.update;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.filereplication.failover.OneWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.sqlite.Function;
import org.sqlite.SQLiteConnection;

/** Each test runs in one batch, after a neighbour that has inserted the row 1. */
class TransactionTest {
    private static final Checkpoint.Verifier TRUSTING = (_, _) -> {};

    @TempDir
    Path home;

    private SqliteEngine engine;
    private SqliteEngine.Live live;

    @BeforeEach
    void beginABatch() throws Exception {
        engine = new SqliteEngine(new Copy(home.resolve("live.db")), new Readers("db/", home, (_, _) -> {}), TRUSTING);
        live = engine.open(Files.createDirectory(home.resolve("published")));
        live.transaction(update("""
                CREATE TABLE t (x UNIQUE CHECK (x < 100));
                CREATE TABLE child (x REFERENCES t (x) DEFERRABLE INITIALLY DEFERRED);
                CREATE TABLE ballast AS SELECT zeroblob(100000)"""));
        Works.publish(engine, live, home.resolve("published"));
        live.transaction(insert(1));
    }

    @AfterEach
    void close() throws Exception {
        engine.close(live);
    }

    /** Another neighbour inserts the row 9, and the batch is published. */
    private List<String> publishedRows() throws Exception {
        live.transaction(insert(9));
        Copy reader = new Copy(home.resolve("reader.db"));
        reader.advance(Checkpoint.in(Works.publish(engine, live, home.resolve("published")), TRUSTING));
        try (Connection connection = reader.connectReadOnly()) {
            return rows(connection, "SELECT x FROM t ORDER BY x");
        }
    }

    private void assertRolledBack(String message, SqliteDatabase.Work<?> work) throws Exception {
        assertThatThrownBy(() -> live.transaction(connection -> {
                    insert(2).apply(connection);
                    return work.apply(connection);
                }))
                .isInstanceOf(OneWriter.UnchangedException.class)
                .hasMessageContaining(message);
        assertThat(publishedRows()).containsExactly("1", "9");
    }

    @ParameterizedTest
    @ValueSource(strings = {"commit", "rollback", "setAutoCommit", "statement", "result", "metadata"})
    void aCallThatWouldEndTheTransactionFailsWithAdvice(String call) throws Exception {
        assertRolledBack("The callback is the transaction", connection -> {
            Statement statement = connection.createStatement();
            switch (call) {
                case "commit" -> connection.commit();
                case "rollback" -> connection.rollback();
                case "setAutoCommit" -> connection.setAutoCommit(true);
                case "statement" -> statement.getConnection().commit();
                case "result" ->
                    statement
                            .executeQuery("SELECT 1")
                            .getStatement()
                            .getConnection()
                            .commit();
                default -> connection.getMetaData().getConnection().commit();
            }
            return null;
        });
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            INSERT INTO t VALUES (1)                     | UNIQUE
            INSERT OR ROLLBACK INTO t VALUES (1)         | UNIQUE
            INSERT INTO child VALUES (7)                 | FOREIGN KEY
            BEGIN                                        | within a transaction
            ROLLBACK                                     | has ended the transaction
            ROLLBACK; BEGIN; INSERT INTO t VALUES (3)    | has ended the transaction
            PRAGMA wal_checkpoint(TRUNCATE)              | SQLITE_LOCKED
            VACUUM                                       | within a transaction
            ATTACH ':memory:' AS other                   | too many attached
            """)
    void aFailedTransactionHarmsNoOther(String sql, String message) throws Exception {
        assertRolledBack(message, update(sql));
    }

    /** SQLite rolls back an interrupted change by itself, but not an interrupted query. */
    @ParameterizedTest
    @ValueSource(strings = {"SELECT count(*) FROM n", "INSERT INTO ballast SELECT i FROM n"})
    void aCommandThatExceedsItsTimeHarmsNoOther(String statement) throws Exception {
        String many = "WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n LIMIT 10000) ";
        List<Sql> slow = List.of(Sql.of("INSERT INTO t VALUES (2)"), Sql.of(many + statement));

        assertThatThrownBy(() -> Statements.results(Statements.handle(live, Statements.command(slow, Duration.ZERO))))
                .hasMessageContainingAll("Statement 2", "SQLITE_INTERRUPT", "half of the timeout");
        assertThat(live.transaction(rows(many + "SELECT count(*) FROM n"))).containsExactly("10000");
        assertThat(publishedRows()).containsExactly("1", "9");
    }

    @Test
    void vacuumIntoFailsEvenAfterAVacuum() throws Exception {
        live.vacuum();

        assertRolledBack("too many attached", update("ROLLBACK; VACUUM INTO '" + home.resolve("out.db") + "'"));
        assertThat(home.resolve("out.db")).doesNotExist();
    }

    @Test
    void aCallbackCannotContinueAfterSqliteHasRolledItBack() throws Exception {
        assertRolledBack("has ended the transaction", connection -> {
            var _ = catchThrowable(() -> Copy.execute(connection, "INSERT OR ROLLBACK INTO t VALUES (1)"));
            return insert(3).apply(connection);
        });
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "COMMIT",
                "INSERT INTO t VALUES (2); END; BEGIN",
                "ROLLBACK; INSERT INTO t VALUES (2)",
                "INSERT INTO t VALUES (2); COMMIT; BEGIN; ROLLBACK"
            })
    void aCommitInTheTextIsNeitherASuccessNorUnchanged(String sql) {
        assertThatThrownBy(() -> live.transaction(update(sql)))
                .isInstanceOf(SQLException.class)
                .hasMessageContaining("A statement has committed");
    }

    @Test
    void aFailedTransactionThatLeavesResultsOpenHarmsNoOther() throws Exception {
        assertRolledBack("mine", connection -> {
            leaveOpen(connection);
            throw new IllegalStateException("mine");
        });
    }

    @Test
    void aTransactionThatLeavesResultsOpenIsCommitted() throws Exception {
        live.transaction(TransactionTest::leaveOpen);

        assertThat(publishedRows()).containsExactly("1", "3", "4", "9");
    }

    private static ResultSet leaveOpen(Connection connection) throws SQLException {
        connection.prepareStatement("SELECT x FROM t").executeQuery();
        return connection.createStatement().executeQuery("INSERT INTO t VALUES (3), (4) RETURNING x");
    }

    @Test
    void anOpenResultOfTheMetadataOrOfAClosedStatementBlocksNoCheckpoint() throws Exception {
        live.transaction(connection -> connection.getMetaData().getTables(null, null, "%", new String[] {"TABLE"}));
        Works.publish(engine, live, home.resolve("published"));
        live.transaction(connection -> {
            Statement closed = connection.createStatement();
            closed.close();
            return closed.executeQuery("SELECT x FROM t");
        });

        assertThat(publishedRows()).containsExactly("1", "9");
    }

    @Test
    void keptObjectsStopWorking() throws Exception {
        Connection connection = live.transaction(lent -> lent);
        Statement statement = live.transaction(Connection::createStatement);
        PreparedStatement prepared = live.transaction(lent -> lent.prepareStatement("DELETE FROM t"));
        ResultSet result = live.transaction(lent -> lent.createStatement().executeQuery("SELECT x FROM t"));
        Connection unwrapped = live.transaction(lent -> lent.unwrap(SQLiteConnection.class));

        assertThatThrownBy(connection::createStatement).hasMessageContaining("The callback has returned");
        assertThatThrownBy(() -> statement.executeUpdate("DELETE FROM t")).hasMessageContaining("has returned");
        assertThatThrownBy(prepared::executeUpdate).hasMessageContaining("has returned");
        assertThatThrownBy(result::next).hasMessageContaining("has returned");
        assertThat(List.of(connection.isClosed(), unwrapped.isClosed())).containsOnly(true);
        assertThat(publishedRows()).containsExactly("1", "9");
    }

    @Test
    void closingTheConnectionAndUsingSavepointsKeepsTheTransaction() throws Exception {
        live.transaction(connection -> {
            try (connection) {
                insert(2).apply(connection);
            }
            Savepoint savepoint = connection.setSavepoint();
            insert(3).apply(connection);
            connection.rollback(savepoint);
            connection.releaseSavepoint(savepoint);
            return insert(4).apply(connection);
        });

        assertThat(publishedRows()).containsExactly("1", "2", "4", "9");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            PRAGMA ignore_check_constraints=ON | PRAGMA ignore_check_constraints
            PRAGMA query_only=ON               | PRAGMA query_only
            PRAGMA max_page_count=1            | PRAGMA max_page_count
            PRAGMA recursive_triggers=ON       | PRAGMA recursive_triggers
            PRAGMA writable_schema=ON          | PRAGMA writable_schema
            PRAGMA defer_foreign_keys=ON       | PRAGMA defer_foreign_keys
            PRAGMA case_sensitive_like=ON      | SELECT 'x' LIKE 'X'
            ROLLBACK; PRAGMA foreign_keys=OFF  | PRAGMA foreign_keys
            CREATE TEMP TABLE t (x)            | SELECT x FROM t
            create table "Temp".t (x)          | SELECT x FROM t
            SELECT 1;pragma query_only=ON      | PRAGMA query_only
            """)
    void aSettingOrATemporaryTableEndsWithItsTransaction(String change, String probe) throws Exception {
        List<String> before = live.transaction(rows(probe));
        var _ = catchThrowable(() -> live.transaction(update(change)));

        assertThat(live.transaction(rows(probe))).isEqualTo(before);
        assertThat(publishedRows()).containsExactly("1", "9");
    }

    @Test
    void soDoesASettingInAPreparedStatementOrABatch() throws Exception {
        live.transaction(connection ->
                connection.prepareStatement("PRAGMA query_only=ON").execute());
        live.transaction(insert(2));
        live.transaction(connection -> {
            Statement batch = connection.createStatement();
            batch.addBatch("PRAGMA query_only=ON");
            return batch.executeBatch();
        });

        assertThat(publishedRows()).containsExactly("1", "2", "9");
    }

    @Test
    void aFunctionEndsWithItsTransaction() throws Exception {
        Function seven = new Function() {
            @Override
            protected void xFunc() throws SQLException {
                result(7);
            }
        };
        live.transaction(connection -> {
            Function.create(connection.unwrap(SQLiteConnection.class), "seven", seven);
            return Copy.execute(connection, "INSERT INTO t VALUES (seven())");
        });

        assertThatThrownBy(() -> live.transaction(rows("SELECT seven()"))).hasMessageContaining("no such function");
        assertThat(publishedRows()).containsExactly("1", "7", "9");
    }

    /** SQLite counts the changes of each connection. */
    @Test
    void ordinaryTransactionsShareOneConnectionEvenIfOneFails() throws Exception {
        List<String> changes = live.transaction(rows("SELECT total_changes()"));
        assertThatThrownBy(() -> live.transaction(insert(1))).hasMessageContaining("UNIQUE");

        assertThat(live.transaction(rows("SELECT total_changes()")))
                .isEqualTo(changes)
                .doesNotContain("0");
    }
}
