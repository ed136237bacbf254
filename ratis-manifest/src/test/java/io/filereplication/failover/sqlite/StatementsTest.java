package io.filereplication.failover.sqlite;

import static io.filereplication.failover.sqlite.Works.rows;
import static io.filereplication.failover.sqlite.Works.update;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.failover.OneWriter;
import java.io.IOException;
import java.math.BigDecimal;
import java.sql.Statement;
import java.time.Duration;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.sqlite.SQLiteErrorCode;
import org.sqlite.SQLiteException;

/** The follower submits. */
class StatementsTest extends TwoInstances {
    private static final Sql FIRST = Sql.of("INSERT INTO t VALUES (1)");

    @BeforeEach
    void createTheTable() throws Exception {
        a.write(update(SCHEMA));
    }

    @Test
    void eachStatementHasItsOwnCountAndRows() throws Exception {
        List<Sql.Result> results = b.submit(
                Sql.of("INSERT INTO t VALUES (?), (?), (?);", 1, 2, 3),
                Sql.of("CREATE TRIGGER more AFTER UPDATE ON t BEGIN INSERT INTO ballast VALUES (';'); END; "),
                Sql.of("UPDATE t SET x = -x WHERE x = ? RETURNING x, ';'", 2),
                Sql.of(ALL),
                Sql.of("DELETE FROM t WHERE x = 7 RETURNING x"));

        assertThat(results)
                .containsExactly(
                        new Sql.Result(3, List.of()),
                        new Sql.Result(0, List.of()),
                        new Sql.Result(1, List.of(List.of(-2L, ";"))),
                        new Sql.Result(0, List.of(List.of(-2L), List.of(1L), List.of(3L))),
                        new Sql.Result(0, List.of()));
        assertThat(b.query(rows(ALL))).containsExactly("-2", "1", "3");
        assertThat(b.submit()).isEmpty();
    }

    @Test
    void aValueKeepsItsType() throws Exception {
        Object[] values = {
            null,
            "",
            "007",
            "'); DROP TABLE t; --",
            "a\0b\n\uD83D\uDE00",
            Long.MIN_VALUE,
            7L,
            7.0,
            1e300,
            new byte[0],
            new byte[] {0, -1}
        };
        Sql echo = Sql.of("SELECT ?" + ", ?".repeat(values.length - 1), values);

        assertThat(b.submit(echo).getFirst().rows().getFirst()).containsExactly(values);
        assertThat(Sql.of("", 1, (short) 2, 0.5f, true).parameters()).containsExactly(1L, 2L, 0.5, 1L);
    }

    @Test
    void aValueThatSqliteWouldChangeIsRejected() {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> Sql.of("SELECT ?", BigDecimal.ONE))
                .withMessageContaining("java.math.BigDecimal");
        assertThatIllegalArgumentException().isThrownBy(() -> Sql.of("SELECT ?", "\uD83D"));
        assertThatIllegalArgumentException().isThrownBy(() -> Sql.of("DELETE FROM t\0 WHERE x = 1"));
    }

    @Test
    void aFailingStatementRollsBackAllAndReturnsItsError() throws Exception {
        FileEntry token = files.get(FilePath.of("db-writer"));

        assertFails(FIRST, SQLiteErrorCode.SQLITE_CONSTRAINT_UNIQUE, "UNIQUE constraint failed: t.x");
        assertFails(Sql.of("SELECT * FROM absent"), SQLiteErrorCode.SQLITE_ERROR, "no such table: absent");
        assertFails(Sql.of("SELECT ?, ?", 1), SQLiteErrorCode.SQLITE_ERROR, "needs 2 parameters, but has 1");
        assertFails(Sql.of("SELECT 1; DELETE FROM t"), SQLiteErrorCode.SQLITE_ERROR, "a Sql of its own");
        assertFails(Sql.of("SELECT zeroblob(1000000)"), SQLiteErrorCode.SQLITE_TOOBIG, "exceed 1000000 bytes");
        assertFails(Sql.of("ROLLBACK"), SQLiteErrorCode.SQLITE_ERROR, "has ended the transaction");
        assertFails(Sql.of(" -- nothing"), SQLiteErrorCode.SQLITE_ERROR, "");
        assertFails(Sql.of(""), SQLiteErrorCode.SQLITE_ERROR, "");
        assertFails(Sql.of("'" + "x".repeat(900_000)), SQLiteErrorCode.SQLITE_ERROR, "unrecognized token");
        assertThat(files.get(FilePath.of("db-writer"))).as("the same engine").isEqualTo(token);
    }

    private void assertFails(Sql second, SQLiteErrorCode code, String message) throws Exception {
        assertThatThrownBy(() -> b.submit(List.of(FIRST, second), Duration.ofMinutes(1)))
                .isInstanceOfSatisfying(
                        SQLiteException.class,
                        e -> assertThat(e.getResultCode()).isEqualTo(code))
                .hasMessageStartingWith("Statement 2 ")
                .hasMessageContaining(message);
        assertThat(b.query(rows(ALL))).isEmpty();
    }

    @Test
    void aCommitOrATooLargeCommandHasNoEffect() throws Exception {
        assertThatThrownBy(() -> b.submit(FIRST, Sql.of("COMMIT"))).isInstanceOf(ChangeRefusedException.class);
        assertThatThrownBy(() -> b.submit(FIRST, Sql.of("SELECT length(?)", new byte[1_000_000])))
                .isInstanceOf(ChangeRefusedException.class);

        assertThat(b.submit(Sql.of(ALL)).getFirst().rows()).isEmpty();
    }

    /** On a slow machine, the timeout can pass before the failure is reported. */
    @Test
    void theWriterContinuesAfterAnEndlessStatement() throws Exception {
        Sql endless = Sql.of("WITH RECURSIVE n (i) AS (VALUES (1) UNION ALL SELECT i FROM n) SELECT count(*) FROM n");

        assertThatThrownBy(() -> b.submit(List.of(FIRST, endless), Duration.ofSeconds(1)))
                .isInstanceOfAny(SQLiteException.class, IOException.class);

        assertThat(b.submit(Sql.of(ALL)).getFirst().rows()).isEmpty();
    }

    /** The driver's search for generated keys would take many minutes in this text. */
    @Test
    void aLongWithClauseDoesNotBlockTheWriter() throws Exception {
        Sql many = Sql.of("WITH n (i) AS (VALUES " + "(1), ".repeat(100_000) + "(1)) SELECT count(*) FROM n");

        assertThat(b.submit(many).getFirst().rows()).containsExactly(List.of(100_001L));
        assertThat(a.<Long>write(connection -> {
                    Statement statement = connection.createStatement();
                    statement.executeUpdate("INSERT INTO t (rowid) VALUES (7)");
                    return statement.getGeneratedKeys().getLong(1);
                }))
                .isEqualTo(7);
    }

    /** Instances of different releases exchange these bytes. */
    @Test
    void theFormatIsFixedAndAnotherOneIsRejected() throws Exception {
        byte[] command = Statements.command(List.of(Sql.of("a", null, -1, 2.0, new byte[] {7})), Duration.ofMillis(3));

        assertThat(HexFormat.of().formatHex(command))
                .isEqualTo("020200" + "020600" + "040161" + "01" + "0201" + "030000000000000040" + "050107" + "00");
        for (byte[] bad : List.of(Arrays.copyOf(command, command.length - 1), new byte[] {2, 4, 0}, new byte[] {9})) {
            assertThatThrownBy(() -> Statements.handle(null, bad))
                    .isInstanceOf(OneWriter.UnknownCommandException.class);
        }
    }
}
