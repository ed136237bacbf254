package io.filereplication.failover.sqlite;

import static io.filereplication.failover.sqlite.Works.insert;
import static io.filereplication.failover.sqlite.Works.rows;
import static io.filereplication.failover.sqlite.Works.update;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FollowedViews;
import io.filereplication.OpenFile;
import io.filereplication.StorageException;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.failover.OneWriter;
import java.io.IOException;
import java.lang.reflect.Method;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.jdbc.support.GeneratedKeyHolder;
import org.springframework.jdbc.support.KeyHolder;

class SqliteDatabaseTest extends TwoInstances {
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

    @Test
    void aQueryInsideAWriteSeesItsTransaction() throws Exception {
        a.write(update(SCHEMA + "; INSERT INTO t VALUES (0)"));
        SqliteDatabase.Work<Integer> deposit = connection -> Copy.execute(
                connection, "UPDATE t SET x = 1 + " + a.query(rows(ALL)).getFirst());
        List<Future<Integer>> writes = Stream.generate(() -> inBackground(
                        () -> a.write(connection -> deposit.apply(connection) + deposit.apply(connection))))
                .limit(40)
                .toList();
        for (Future<Integer> write : writes) {
            write.get();
        }

        assertThat(b.query(rows(ALL))).containsExactly("80");
    }

    /** The outer query and the long one hold both copies, so neither could become current. */
    @Test
    void aQueryInsideAQuerySharesItsStateInsteadOfWaitingForIt() throws Exception {
        a.write(update(SCHEMA));
        LongQuery other = new LongQuery(b);
        a.write(insert(1));

        List<String> seen = b.query(_ -> {
            a.write(insert(2)); // stands for another thread, because b does not know of it
            return b.query(rows(ALL));
        });

        assertThat(seen).containsExactly("1");
        assertThat(other.finish()).isEmpty();
    }

    @Test
    void aQueryInsideAQuerySeesTheWritesOfItsThread() throws Exception {
        a.write(update(SCHEMA));

        assertThat(b.<List<String>>query(_ -> {
                    b.submit(Sql.of("INSERT INTO t VALUES (1)"));
                    return b.query(rows(ALL));
                }))
                .containsExactly("1");
        assertThat(a.<List<String>>query(_ -> {
                    a.write(insert(2));
                    return a.query(rows(ALL));
                }))
                .containsExactly("1", "2");
    }

    @Test
    void aCheckedExceptionOfACallbackRollsBackOnlyItsTransaction() throws Exception {
        a.write(update(SCHEMA));
        FileEntry token = files.get(FilePath.of("db-writer"));

        for (Exception failure : List.of(new IOException("mine"), new InterruptedException("mine"))) {
            SqliteDatabase.Work<Integer> failing = _ -> {
                if (failure instanceof IOException checked) {
                    throw checked;
                }
                throw (InterruptedException) failure;
            };
            assertThatThrownBy(() -> a.write(connection -> insert(1).apply(connection) + failing.apply(connection)))
                    .isSameAs(failure);
            assertThatThrownBy(() -> b.query(failing)).isSameAs(failure);
        }

        assertThat(a.write(rows(ALL))).isEmpty();
        assertThat(files.get(FilePath.of("db-writer"))).as("the same engine").isEqualTo(token);
    }

    @Test
    void aJdbcTemplateWorksInsideTheCallbacksAndItsExceptionsReachTheCaller() throws Exception {
        a.write(update(SCHEMA));
        FileEntry token = files.get(FilePath.of("db-writer"));
        KeyHolder keys = new GeneratedKeyHolder();
        a.write(connection -> {
            JdbcTemplate jdbc = template(connection);
            jdbc.batchUpdate("INSERT INTO t VALUES (?)", List.of(new Object[] {1}, new Object[] {null}));
            return JdbcClient.create(jdbc)
                    .sql("INSERT INTO t VALUES (?)")
                    .param(2)
                    .update(keys);
        });

        assertThatThrownBy(() -> a.write(connection -> template(connection).update("INSERT INTO t VALUES (3), (1)")))
                .isInstanceOf(DataAccessException.class);
        assertThatThrownBy(() -> a.write(insert(1))).isInstanceOf(SQLException.class);
        List<Integer> all = b.query(connection -> template(connection).queryForList(ALL, Integer.class));
        assertThat(all).containsExactly(null, 1, 2);
        assertThat(keys.getKey()).isEqualTo(3);
        assertThat(files.get(FilePath.of("db-writer"))).as("the same engine").isEqualTo(token);
    }

    private static JdbcTemplate template(Connection connection) {
        return new JdbcTemplate(new SingleConnectionDataSource(connection, true));
    }

    @Test
    void aTransactionThatCommitsByItselfIsDiscarded() throws Exception {
        a.write(update(SCHEMA));

        assertThatThrownBy(() -> a.write(update("INSERT INTO t VALUES (1); COMMIT; PRAGMA wal_checkpoint(TRUNCATE)")))
                .isInstanceOf(ChangeRefusedException.class)
                .hasMessageContaining("The callback is the transaction");
        assertThat(a.write(rows(ALL))).isEmpty();
    }

    /** A connection has no visible identity, except for this harmless setting, which ends only with it. */
    @Test
    void queriesShareTheConnectionOfTheirView() throws Exception {
        a.write(update(SCHEMA));
        b.query(update("PRAGMA threads=1"));

        assertThat(b.query(rows("PRAGMA threads"))).containsExactly("1");
        a.write(insert(1));
        assertThat(b.query(rows("PRAGMA threads"))).containsExactly("0");
    }

    @Test
    void aQueryLeavesNothingToTheNext() throws Exception {
        a.write(update(SCHEMA + "; INSERT INTO t VALUES (1)"));
        b.query(update("PRAGMA query_only=OFF; CREATE TEMP TABLE t (x); PRAGMA query_only=ON"));

        assertThat(b.query(rows(ALL))).containsExactly("1");
        assertThatThrownBy(() -> b.query(update("PRAGMA query_only=OFF; DELETE FROM t")))
                .hasMessageContaining("SQLITE_READONLY");
        assertThatThrownBy(() -> b.query(update("ATTACH ':memory:' AS m"))).hasMessageContaining("too many attached");
    }

    @Test
    void aNodeHasSeveralDatabases() throws Exception {
        a.write(update(SCHEMA));
        try (SqliteDatabase other = SqliteDatabase.open(files, "db2", home.resolve("a b?c#%"), "a")) {
            other.write(update("CREATE TABLE u (x)"));

            assertThat(other.query(rows("SELECT name FROM sqlite_schema"))).containsExactly("u");
            assertThat(a.query(rows(ALL))).isEmpty();
        }
        for (String name : List.of("", "db/x", "db-writer", ".db", "x".repeat(65))) {
            assertThatThrownBy(() -> SqliteDatabase.open(files, name, home.resolve("c")))
                    .isInstanceOf(IllegalArgumentException.class);
        }
    }

    @Test
    void aNameWhoseDirectoryHasOtherFilesDeletesNone() throws Exception {
        FileEntry report = files.put(FilePath.of("sales/2026.db"), Files.writeString(home.resolve("report"), "x"));
        try (SqliteDatabase sales = SqliteDatabase.open(files, "sales", home.resolve("c"), "a")) {
            assertThatThrownBy(() -> sales.write(update(SCHEMA))).hasMessageContaining("2026.db belongs to no");
        }

        assertThat(files.list("sales/", null, 9)).containsExactly(report);
    }

    @Test
    void neitherACrashNorACloseLeavesCopiesBehind() throws Exception {
        a.write(update(SCHEMA));
        a.query(rows(ALL));
        a.close();
        assertThat(home.resolve("a")).isDirectoryNotContaining("glob:**.db*");
        assertThatThrownBy(() -> a.query(rows(ALL))).isInstanceOf(IllegalStateException.class);

        for (String name : List.of("live.db", "live.db-wal", "first.db", "second.db")) {
            Files.writeString(home.resolve("a").resolve(name), "torn");
        }
        a = SqliteDatabase.open(files, "db", home.resolve("a"));
        assertThat(a.query(rows(ALL))).isEmpty();
        assertThat(home.resolve("a")).isDirectoryNotContaining("glob:**{live,second}.db*");
    }

    /** The classes of the example in release 3.0.0 have written these files. */
    @Test
    void theNameDbOpensTheStoredDataOfTheExample() throws Exception {
        a.close();
        b.close();
        try (Stream<Path> stored = Files.list(Path.of("src/test/resources/released/sqlite-3.0.0"))) {
            for (Path file : stored.toList()) {
                files.put(FilePath.of("db/" + file.getFileName()), file);
            }
        }
        start();
        a.write(insert(4));

        assertThat(b.query(rows(ALL))).containsExactly("1", "2", "3", "4");
        assertThat(files.list("db/", null, 9).getLast().path().value()).matches("db/0{11}4-[0-9a-f]{8}\\.wal");
        assertThat(b.address()).contains("a");
    }

    @Test
    void aNewWriterDoesNotUseADamagedFile() throws Exception {
        a.write(update("CREATE TABLE t AS SELECT 'balance=1000' AS x"));
        FileEntry base = files.list("db/", null, 1).getFirst();
        String intact = Files.readString(files.link(base, home.resolve("intact")), ISO_8859_1);
        Path flipped = Files.writeString(home.resolve("flipped"), intact.replace("=1000", "=9000"), ISO_8859_1);
        var failingDisk = new InMemoryFileReplication() {
            @Override
            public OpenFile open(FileEntry entry) throws IOException, StorageException {
                return entry.path().equals(base.path()) ? open(FilePath.of("flipped")) : super.open(entry);
            }
        };
        failingDisk.put(FilePath.of("flipped"), flipped);
        failingDisk.put(base.path(), home.resolve("intact"));
        Files.createDirectories(home.resolve("c/first.db/obstacle")); // so the readers have no copy for the writer

        try (SqliteDatabase c = SqliteDatabase.open(failingDisk, "db", home.resolve("c"))) {
            assertThatThrownBy(() -> c.write(insert(1))).hasMessageContaining(base.path() + " is damaged");
        }
    }

    @Test
    void aMissingDriverIsNamed() throws Exception {
        URL[] withoutDriver = Stream.of(SqliteDatabase.class, FileReplication.class)
                .map(type -> type.getProtectionDomain().getCodeSource().getLocation())
                .toArray(URL[]::new);
        try (var loader = new URLClassLoader(withoutDriver, ClassLoader.getPlatformClassLoader())) {
            Method open = loader.loadClass(SqliteDatabase.class.getName())
                    .getMethod("open", loader.loadClass(FileReplication.class.getName()), String.class, Path.class);

            assertThatThrownBy(() -> open.invoke(null, null, "db", home))
                    .cause()
                    .isInstanceOf(IllegalStateException.class)
                    .hasMessageContaining("org.xerial:sqlite-jdbc");
        }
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
