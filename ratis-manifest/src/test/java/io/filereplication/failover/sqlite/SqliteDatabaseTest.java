package io.filereplication.failover.sqlite;

import static io.filereplication.failover.sqlite.Works.insert;
import static io.filereplication.failover.sqlite.Works.rows;
import static io.filereplication.failover.sqlite.Works.update;
import static java.util.concurrent.TimeUnit.MINUTES;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FollowedViews;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.failover.OneWriter;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Two instances share the library's fake, in which the test decides who leads. */
@Timeout(value = 3, unit = MINUTES)
class SqliteDatabaseTest {
    private static final String SCHEMA = "CREATE TABLE t (x UNIQUE); CREATE TABLE ballast AS SELECT zeroblob(1000000)";
    private static final String ALL = "SELECT x FROM t ORDER BY x";

    @TempDir
    Path home;

    private final InMemoryFileReplication files = new InMemoryFileReplication();
    private SqliteDatabase a;
    private SqliteDatabase b;

    @BeforeEach
    void start() throws Exception {
        files.setLeader("a");
        a = SqliteDatabase.open(files, "db", home.resolve("a"), "a");
        b = SqliteDatabase.open(files, "db", home.resolve("b"), "b");
    }

    @AfterEach
    void close() {
        a.close();
        b.close();
    }

    @Test
    void theDatabaseIsEmptyBeforeTheFirstWrite() throws Exception {
        assertThat(b.query(rows("SELECT name FROM sqlite_schema"))).isEmpty();
    }

    @Test
    void everyInstanceSeesEachAcknowledgedWrite() throws Exception {
        a.write(update(SCHEMA));
        for (int i = 1; i <= 10; i++) {
            a.write(insert(i));

            assertThat(a.query(rows(ALL))).hasSize(i);
            assertThat(b.query(rows(ALL))).hasSize(i);
        }
    }

    @Test
    void everyInstanceContinuesFromARestoredBackup() throws Exception {
        a.write(update(SCHEMA));
        a.write(insert(1));
        Path backup = home.resolve("backup");
        files.view("db/", backup, Duration.ofMinutes(1));
        a.write(insert(2));

        a.restore(backup.resolve("db/"));
        a.write(insert(3));

        assertThat(a.query(rows(ALL))).containsExactly("1", "3");
        assertThat(b.query(rows(ALL))).containsExactly("1", "3");
    }

    @Test
    void neitherAQueryNorAnotherInstanceCanWrite() throws Exception {
        a.write(update(SCHEMA));

        assertThatThrownBy(() -> a.query(insert(1))).hasMessageContaining("SQLITE_READONLY");
        assertThatThrownBy(() -> b.write(insert(1))).isInstanceOf(OneWriter.NotWriterException.class);
    }

    @Test
    void aLongQueryKeepsItsCopyAndLaterOnesUseASecond() throws Exception {
        a.write(update(SCHEMA));
        a.write(insert(1));
        LongQuery first = new LongQuery(a);
        a.write(insert(2));
        LongQuery second = new LongQuery(a);

        assertThat(a.query(rows(ALL))).as("shares the second copy").containsExactly("1", "2");
        a.write(insert(3));
        Future<List<String>> third = inBackground(() -> a.query(rows(ALL)));
        assertThat(first.finish()).containsExactly("1");
        assertThat(third.get()).containsExactly("1", "2", "3");
        assertThat(second.finish()).containsExactly("1", "2");
    }

    @Test
    void theSuccessorHasEveryRowThatWasAcknowledgedBesideAQuery() throws Exception {
        a.write(update(SCHEMA));
        List<LongQuery> queries = List.of(new LongQuery(a), new LongQuery(b));
        for (int i = 1; i <= 8; i++) {
            a.write(insert(i));
        }
        files.setLeader("b");

        assertThat(b.write(rows(ALL))).hasSize(8);
        for (LongQuery query : queries) {
            assertThat(query.finish()).isEmpty();
        }
    }

    /** The directory has the names of the published files, but not their bytes. */
    @Test
    void aSuccessorStartsFromItsReadersCopy() throws Exception {
        a.write(update(SCHEMA));
        a.write(insert(1));
        Path own = Files.createDirectory(home.resolve("c"));
        Path checkpoint = Files.createDirectory(own.resolve("checkpoint"));
        Readers readers = new Readers("db/", own, (_, _) -> {});
        try (FollowedViews views = files.follow("db/", own);
                FollowedViews.Lease lease = views.acquireCurrent(Duration.ofMinutes(1))) {
            readers.follow(views);
            for (FileEntry file : lease.view().files()) {
                Files.createFile(checkpoint.resolve(file.path().value().substring("db/".length())));
            }
        }
        SqliteEngine engine = new SqliteEngine(new Copy(own.resolve("live.db")), readers, (_, _) -> {});
        SqliteEngine.Live live = engine.open(checkpoint);

        assertThat(live.transaction(rows(ALL))).containsExactly("1");
        engine.close(live);
    }

    @Test
    void aTransactionWhoseCommitFailedIsGone() throws Exception {
        a.write(update(SCHEMA));
        files.failNextCommit(new IOException("no quorum"));

        assertThatThrownBy(() -> a.write(insert(1))).isInstanceOf(ChangeRefusedException.class);
        a.write(insert(2));
        assertThat(a.write(rows(ALL))).containsExactly("2");
        assertThat(b.query(rows(ALL))).containsExactly("2");
    }

    @Test
    void aSecondInstanceInTheSameDirectoryIsRejectedBeforeItDeletesAnything() throws Exception {
        a.write(update(SCHEMA));

        assertThatThrownBy(() -> SqliteDatabase.open(files, "db", home.resolve("a"), "c"))
                .hasMessageContaining("Another writer");
        a.write(insert(1));
        assertThat(a.query(rows(ALL))).containsExactly("1");
    }

    @Test
    void aVacuumReachesEveryInstance() throws Exception {
        a.write(update(SCHEMA));
        a.write(update("INSERT INTO t VALUES (1); DROP TABLE ballast"));
        a.vacuum();

        assertThat(b.query(rows("PRAGMA page_count"))).containsExactly("3");
        assertThat(b.query(rows(ALL))).containsExactly("1");
    }

    private static <R> Future<R> inBackground(Callable<R> call) {
        FutureTask<R> task = new FutureTask<>(call);
        Thread.ofPlatform().daemon().start(task);
        return task;
    }

    /** Has its connection at once, but reads the table only in {@link #finish}. */
    private static final class LongQuery {
        private final CompletableFuture<Void> mayFinish = new CompletableFuture<>();
        private final Future<List<String>> result;

        LongQuery(SqliteDatabase database) throws Exception {
            CompletableFuture<Void> begun = new CompletableFuture<>();
            result = inBackground(() -> database.query(connection -> {
                begun.complete(null);
                mayFinish.join();
                return rows(connection, ALL);
            }));
            begun.get();
        }

        List<String> finish() throws Exception {
            mayFinish.complete(null);
            return result.get();
        }
    }
}
