package io.filereplication.failover.sqlite;

import static io.filereplication.failover.sqlite.Works.rows;
import static io.filereplication.failover.sqlite.Works.update;
import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.ChangeRefusedException;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.failover.sqlite.SqliteDatabase.Migration;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Two instances share the fake, and {@code a} leads at first. The SQLite example tests Flyway. */
@Timeout(value = 3, unit = MINUTES)
class MigrationTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final String ADD_COLUMN = "ALTER TABLE parents ADD COLUMN added";
    private static final String COLUMNS = "SELECT name FROM pragma_table_info('parents')";
    private static final String VERSION = "PRAGMA user_version";

    @TempDir
    Path home;

    private final InMemoryFileReplication files = new InMemoryFileReplication();
    private final AtomicInteger runs = new AtomicInteger();
    private SqliteDatabase a;
    private SqliteDatabase b;

    @BeforeEach
    void start() throws Exception {
        files.setLeader("a");
        a = SqliteDatabase.open(files, "db", home.resolve("a"), "a");
        b = SqliteDatabase.open(files, "db", home.resolve("b"), "b");
        a.migrate(1, TIMEOUT, script("""
                CREATE TABLE parents (id INTEGER PRIMARY KEY);
                CREATE TABLE children (parent REFERENCES parents ON DELETE CASCADE);
                CREATE TABLE ballast AS SELECT zeroblob(100000);
                INSERT INTO parents VALUES (1);
                INSERT INTO children VALUES (1)"""));
        runs.set(0);
    }

    @AfterEach
    void close() {
        a.close();
        b.close();
    }

    private Migration script(String sql) {
        return source -> {
            runs.incrementAndGet();
            try (Connection connection = source.getConnection()) {
                Copy.execute(connection, sql);
            }
        };
    }

    private void assertMigrated() throws Exception {
        for (SqliteDatabase instance : List.of(a, b)) {
            assertThat(instance.query(rows(COLUMNS))).containsExactly("id", "added");
            assertThat(instance.query(rows(VERSION))).containsExactly("2");
        }
    }

    @Test
    void aFollowerThatIsAheadTakesTheLeadershipAndPublishesOneCheckpoint() throws Exception {
        int before = files.list("db/", null, 100).size();

        b.migrate(2, TIMEOUT, source -> {
            script(ADD_COLUMN).run(source);
            assertThat(rows(source.getConnection(), VERSION)).containsExactly("1");
            assertThat(CompletableFuture.supplyAsync(this::columnsOfA).join()).containsExactly("id");
            script("PRAGMA wal_checkpoint(TRUNCATE); INSERT INTO parents VALUES (2, 2)")
                    .run(source);
        });

        assertMigrated();
        assertThat(a.query(rows("SELECT id FROM parents"))).containsExactly("1", "2");
        assertThat(files.list("db/", null, 100)).hasSize(before + 1);
        assertThat(files.leadership().isLeader("b")).isTrue();
    }

    private List<String> columnsOfA() {
        try {
            return a.query(rows(COLUMNS));
        } catch (Exception e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void anInstanceThatIsNotAheadNeitherLeadsNorRunsAnything() throws Exception {
        a.migrate(2, TIMEOUT, script(ADD_COLUMN));

        b.migrate(2, TIMEOUT, script(ADD_COLUMN));
        b.migrate(1, TIMEOUT, script(ADD_COLUMN));

        assertThat(runs).hasValue(1);
        assertThat(files.leadership().isLeader("a")).isTrue();
        assertMigrated();
    }

    @Test
    void aRebuiltParentKeepsItsChildrenAndThePragmasAreReset() throws Exception {
        a.migrate(2, TIMEOUT, script("""
                BEGIN;
                CREATE TABLE rebuilt (id INTEGER PRIMARY KEY, added);
                INSERT INTO rebuilt (id) SELECT id FROM parents;
                DROP TABLE parents;
                ALTER TABLE rebuilt RENAME TO parents;
                COMMIT;
                PRAGMA query_only=ON"""));

        assertMigrated();
        assertThat(b.query(rows("SELECT parent FROM children"))).containsExactly("1");
        a.write(update("DELETE FROM parents"));
        assertThat(b.query(rows("SELECT parent FROM children"))).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({
        "DELETE FROM parents, a row of children without its parent in parents",
        "DELETE FROM missing, no such table: missing",
        "ATTACH ':memory:' AS other, too many attached databases"
    })
    void aFailedMigrationLeavesNothingAndIsNotRepeated(String statement, String reason) throws Exception {
        assertThatExceptionOfType(ChangeRefusedException.class)
                .isThrownBy(() -> b.migrate(2, TIMEOUT, script(ADD_COLUMN + ";" + statement)))
                .withMessageContainingAll("migration to version 2", reason)
                .satisfies(e -> assertThat(e.reason()).isEqualTo(ChangeRefusedException.Reason.INVALID));

        b.write(update("INSERT INTO parents VALUES (2)"));
        assertThat(runs).hasValue(1);
        assertThat(a.query(rows(COLUMNS))).containsExactly("id");
        assertThat(a.query(rows("SELECT id FROM parents"))).containsExactly("1", "2");
        a.migrate(2, TIMEOUT, script(ADD_COLUMN));
        assertMigrated();
    }

    @Test
    void theConnectionOutlivesItsCloseAndItsOpenTransactionIsCommitted() throws Exception {
        var kept = new CompletableFuture<Connection>();

        b.migrate(2, TIMEOUT, source -> {
            kept.complete(source.getConnection());
            source.getConnection().setAutoCommit(false);
            script(ADD_COLUMN).run(source);
            assertThat(source.getConnection().getAutoCommit()).isFalse();
        });

        assertMigrated();
        assertThatThrownBy(() -> Copy.execute(kept.get(), "DELETE FROM children"))
                .isInstanceOf(SQLException.class);
    }

    @Test
    void instancesThatStartAtOnceMigrateOnce() throws Exception {
        try (ExecutorService threads = Executors.newCachedThreadPool()) {
            for (Future<Object> call : threads.invokeAll(List.of(starting(a), starting(b), starting(b)))) {
                call.get();
            }
        }

        assertThat(runs).hasValue(1);
        assertMigrated();
    }

    private Callable<Object> starting(SqliteDatabase instance) {
        return () -> {
            instance.migrate(2, TIMEOUT, script(ADD_COLUMN));
            return instance;
        };
    }

    @Test
    void anInstanceDoesNotInterruptTheMigrationOfAnotherAndNamesItAfterTheTimeout() throws Exception {
        a.migrate(2, TIMEOUT, source -> {
            script(ADD_COLUMN).run(source);
            assertThatIOException()
                    .isThrownBy(() -> b.migrate(3, Duration.ZERO, script("DROP TABLE ballast")))
                    .withMessageContainingAll("version 3 has timed out", "is running a migration");
        });

        assertThat(runs).hasValue(1);
        assertMigrated();
    }

    @Test
    void itStartsAgainIfTheLeadershipLeaves() throws Exception {
        b.migrate(2, TIMEOUT, source -> {
            script(ADD_COLUMN).run(source);
            if (runs.get() == 1) {
                files.setLeader("a");
                a.write(update("INSERT INTO parents VALUES (2)"));
            }
        });

        assertThat(runs).hasValue(2);
        assertMigrated();
        assertThat(b.query(rows("SELECT id FROM parents"))).containsExactly("1", "2");
    }

    @Test
    void itStartsAgainAfterAnUnknownOutcomeWithoutAnEffect() throws Exception {
        files.failNextCommit(new OutcomeUnknownException("The reply is lost", new CompletableFuture<>()));

        a.migrate(2, TIMEOUT, script(ADD_COLUMN));

        assertThat(runs).hasValue(2);
        assertMigrated();
    }

    @Test
    void anImportedDatabaseHasItsOwnVersion() throws Exception {
        Path file = home.resolve("imported.db");
        try (Connection connection = DriverManager.getConnection("jdbc:sqlite:" + file)) {
            Copy.execute(connection, "CREATE TABLE parents (id INTEGER PRIMARY KEY)");
        }
        a.migrate(2, TIMEOUT, script(ADD_COLUMN));
        a.restore(file);
        assertThat(b.query(rows(VERSION))).containsExactly("0");

        b.migrate(2, TIMEOUT, script(ADD_COLUMN));

        assertMigrated();
    }

    @Test
    void theVersionOfANewDatabaseIsRejected() {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> a.migrate(0, TIMEOUT, script(ADD_COLUMN)))
                .withMessageContaining("at least 1");
    }
}
