package io.filereplication.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.OutcomeUnknownException;
import io.filereplication.StorageException;
import io.filereplication.failover.sqlite.Sql;
import io.filereplication.failover.sqlite.SqliteDatabase;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** SQLite's writer publishes only its new log, unless another program has changed the earlier files. */
@Timeout(value = 3, unit = TimeUnit.MINUTES)
class SqliteForeignChangeTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);
    private static final FilePath TOKEN = FilePath.of("db-writer");

    enum Foreign {
        DELETES_THE_BASE,
        DELETES_THE_FIRST_LOG,
        DELETES_THE_LAST_LOG,
        REPLACES_THE_BASE,
        REPLACES_THE_LAST_LOG,
        RELABELS_THE_LAST_LOG,
        ADDS_A_FILE
    }

    @TempDir
    Path home;

    private final ObservedFiles files = new ObservedFiles();
    private SqliteDatabase db;

    @BeforeEach
    void publishABaseAndALog() throws Exception {
        db = SqliteDatabase.open(files, "db", home.resolve("a"), "a");
        db.submit(Sql.of("CREATE TABLE t (x)"), Sql.of("CREATE TABLE ballast AS SELECT zeroblob(100000)"));
        insert(1);
    }

    @AfterEach
    void close() {
        db.close();
    }

    @Test
    void aCommitListsNothingAndIgnoresTheFilesOfOthers() throws Exception {
        files.listings.set(0);
        insert(2);
        try (FileChange change = files.change()) {
            change.write(FilePath.of("db2/file"), Attributes.NONE, out -> out.write(1))
                    .commit();
        }
        insert(3);

        assertThat(files.listings).hasValue(0);
        assertThat(published()).hasSize(4);
        assertThat(rowsOfASuccessor()).isEqualTo("1,2,3");
    }

    @ParameterizedTest
    @EnumSource
    void aChangeBeforeTheCommitGetsABaseInsteadOfALog(Foreign foreign) throws Exception {
        db.write(connection -> {
            change(foreign);
            return connection.createStatement().executeUpdate("INSERT INTO t VALUES (2)");
        });

        assertThat(published()).singleElement().asString().contains("db/000000000003-", ".db");
        assertThat(rowsOfASuccessor()).isEqualTo("1,2");
    }

    @ParameterizedTest
    @EnumSource
    void aChangeDuringTheCommitGetsABaseBeforeTheAcknowledgement(Foreign foreign) throws Exception {
        files.afterPut.set(() -> change(foreign));
        insert(2);

        assertThat(published()).hasSize(1);
        insert(3);
        assertThat(published()).hasSize(2);
        assertThat(rowsOfASuccessor()).isEqualTo("1,2,3");
    }

    @Test
    void anIdleWriterRepairsItsFilesToo() throws Exception {
        FileEntry base = published().getFirst();
        change(Foreign.DELETES_THE_LAST_LOG);

        await().atMost(TIMEOUT).until(() -> !published().contains(base));
        assertThat(rowsOfASuccessor()).isEqualTo("1");
    }

    /** A new writer starts from the copy of its readers, and so does not read the earlier files. */
    @ParameterizedTest
    @EnumSource(names = {"DELETES_THE_BASE", "DELETES_THE_FIRST_LOG", "REPLACES_THE_BASE", "REPLACES_THE_LAST_LOG"})
    void aChangeBetweenTwoWritersGetsABaseToo(Foreign foreign) throws Exception {
        insert(2);
        replaceWriterWithAReader();
        change(foreign);
        files.setLeader("reader");
        insert(3);

        assertThat(rowsOfASuccessor()).isEqualTo("1,2,3");
    }

    @Test
    void aReaderThatBecomesTheWriterContinuesIntactLogs() throws Exception {
        try (SqliteDatabase reader = SqliteDatabase.open(files, "db", home.resolve("reader"), "reader")) {
            reader.query(_ -> 0);
            db.submit(Sql.of("CREATE TABLE new_base AS SELECT zeroblob(200000)"));
            reader.query(_ -> 0);
            insert(2);
            reader.query(_ -> 0);
            files.setLeader("reader");
            reader.submit(Sql.of("INSERT INTO t VALUES (3)"));
        }

        assertThat(published()).hasSize(3);
    }

    private void replaceWriterWithAReader() throws Exception {
        db.close();
        db = SqliteDatabase.open(files, "db", home.resolve("reader"), "reader");
        db.query(_ -> 0);
    }

    /** A writer whose callbacks keep failing is never idle, and commits no log. */
    @Test
    void theRepairComesBeforeACallbackThatDiscardsTheEngine() throws Exception {
        assertThatThrownBy(() -> db.write(_ -> {
                    change(Foreign.DELETES_THE_LAST_LOG);
                    throw new IOException("The row is invalid");
                }))
                .hasMessage("The row is invalid");
        assertThatThrownBy(() -> db.write(sql -> sql.createStatement().executeUpdate("COMMIT")))
                .isInstanceOf(ChangeRefusedException.class);

        assertThat(rowsOfASuccessor()).isEqualTo("1");
    }

    @Test
    void aFileThatArrivesDuringARestoreIsDeleted() throws Exception {
        files.view("db/", home.resolve("backup"), TIMEOUT);
        insert(2);
        files.afterPut.set(() -> change(Foreign.ADDS_A_FILE));
        db.restore(home.resolve("backup/db"));

        assertThat(published()).hasSize(1);
        assertThat(rowsOfASuccessor()).isEqualTo("1");
    }

    @Test
    void anInstalledSnapshotCountsAsAChange() throws Exception {
        files.afterPut.set(files.listener::replaced);
        insert(2);

        assertThat(published()).hasSize(1);
    }

    /** A node shows the snapshot a moment before it tells its listeners. */
    @Test
    void soDoesAnOwnCommitThatWasNotAnnounced() {
        PrefixWatch watch = new PrefixWatch("db/");
        watch.expect(FilePath.of("db/own"));

        assertThat(watch.isDisturbed()).isTrue();
    }

    /** A command that was not applied would be repeated. */
    @Test
    void aFailedRepairDoesNotDenyTheCommittedLog() throws Exception {
        files.afterPut.set(() -> {
            change(Foreign.RELABELS_THE_LAST_LOG);
            files.afterCommit.set(() -> files.failNextCommit(new IOException("no quorum")));
        });

        assertThatThrownBy(() -> insert(2)).isInstanceOf(OutcomeUnknownException.class);
        assertThat(rowsOfASuccessor()).isEqualTo("1,2");
    }

    @Test
    void changesThatContinueLeaveTheOutcomeUnknownAndTheEngineOpen() throws Exception {
        FileEntry token = files.get(TOKEN);
        AtomicBoolean continues = new AtomicBoolean(true);
        changeDuringEachCommit(continues);

        assertThatThrownBy(() -> db.write(sql -> sql.createStatement().executeUpdate("INSERT INTO t VALUES (2)")))
                .isInstanceOf(OutcomeUnknownException.class)
                .hasMessageContaining("keeps changing the files below db/");
        continues.set(false);
        insert(3);
        assertThat(files.get(TOKEN)).isEqualTo(token);
        assertThat(rowsOfASuccessor()).isEqualTo("1,2,3");
    }

    @Test
    void theLogsContinueAfterACommitWhoseOutcomeWasUnknown() throws Exception {
        files.afterCommit.set(() -> {
            throw new IllegalStateException("The reply is lost");
        });

        assertThatThrownBy(() -> insert(2)).isInstanceOf(OutcomeUnknownException.class);
        insert(3);
        assertThat(published()).hasSize(4);
        assertThat(rowsOfASuccessor()).isEqualTo("1,2,3");
    }

    private void changeDuringEachCommit(AtomicBoolean continues) {
        files.afterPut.set(() -> {
            if (continues.get()) {
                change(Foreign.ADDS_A_FILE);
                changeDuringEachCommit(continues);
            }
        });
    }

    private void change(Foreign foreign) {
        FileEntry last = published().getLast();
        try (FileChange change = files.change()) {
            FileChange filled = switch (foreign) {
                case DELETES_THE_BASE -> change.delete(published().getFirst().path());
                case DELETES_THE_FIRST_LOG -> change.delete(published().get(1).path());
                case DELETES_THE_LAST_LOG -> change.delete(last.path());
                case REPLACES_THE_BASE ->
                    change.write(published().getFirst().path(), Attributes.NONE, out -> out.write(new byte[200_000]));
                case REPLACES_THE_LAST_LOG -> change.write(last.path(), Attributes.NONE, out -> out.write(1));
                case RELABELS_THE_LAST_LOG -> change.copy(last, last.path(), Attributes.of(Map.of("tier", "cold")));
                case ADDS_A_FILE ->
                    change.write(FilePath.of("db/" + UUID.randomUUID()), Attributes.NONE, out -> out.write(1));
            };
            filled.commit();
        } catch (IOException | StorageException | InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    private void insert(int x) throws Exception {
        db.submit(Sql.of("INSERT INTO t VALUES (?)", x));
    }

    private List<FileEntry> published() {
        return files.list("db/", null, Integer.MAX_VALUE);
    }

    /** The successor has nothing but the published files. */
    private String rowsOfASuccessor() throws Exception {
        db.close();
        files.setLeader("b");
        db = SqliteDatabase.open(files, "db", home.resolve("b"), "b");
        return db.write(connection -> connection
                .createStatement()
                .executeQuery("SELECT group_concat(x) FROM t")
                .getString(1));
    }
}
