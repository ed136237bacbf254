package io.filereplication.failover.sqlite;

import static io.filereplication.failover.sqlite.Works.insert;
import static io.filereplication.failover.sqlite.Works.rows;
import static io.filereplication.failover.sqlite.Works.update;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.failover.OneWriter;
import io.filereplication.node.backup.Backup;
import io.filereplication.node.backup.BackupList;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ImportTest extends TwoInstances {
    @BeforeEach
    void writeABaseAndALog() throws Exception {
        a.write(update(SCHEMA + "; CREATE TABLE accounts AS SELECT 'balance=1000'"));
        a.write(insert(1));
    }

    @ParameterizedTest
    @ValueSource(strings = {"journal_mode=DELETE", "journal_mode=PERSIST", "page_size=65536", "encoding='UTF-16'"})
    void everyInstanceContinuesFromAnOrdinaryFile(String pragma) throws Exception {
        Path file = ordinaryFile(pragma);
        byte[] bytes = Files.readAllBytes(file);
        assertThat(file.toFile().setReadOnly()).isTrue();

        assertRestores(file, "5");
        assertThat(file).hasBinaryContent(bytes);
    }

    @Test
    void theLogBesideAFileIsImportedToo() throws Exception {
        Path file = ordinaryFile("journal_mode=WAL");
        try (Connection idle = DriverManager.getConnection("jdbc:sqlite:" + file)) {
            insert(6).apply(idle);

            assertRestores(Files.createSymbolicLink(home.resolve("link.db"), file), "5", "6");
        }
    }

    /** The small cache makes SQLite write the unfinished transaction into the file, as before a crash. */
    @Test
    void theJournalBesideAFileUndoesItsUnfinishedTransaction() throws Exception {
        Path file = ordinaryFile("journal_mode=DELETE");
        try (Connection crashed = DriverManager.getConnection("jdbc:sqlite:" + file)) {
            Copy.execute(
                    crashed, "PRAGMA cache_size=1; BEGIN; DELETE FROM t; INSERT INTO ballast VALUES (zeroblob(1e6))");

            assertRestores(file, "5");
        }
    }

    @Test
    void aFileThatIsNoIntactDatabaseIsRejected() throws Exception {
        Path file = ordinaryFile("page_size=4096");
        byte[] intact = Files.readAllBytes(file);
        byte[] flipped = intact.clone();
        flipped[2 * 4096 - 1] ^= 1; // the only row of t, which then differs from its index

        assertRejected(Files.write(file, flipped), "It is damaged");
        assertRejected(Files.write(file, Arrays.copyOf(intact, intact.length / 2)), "SQLITE_CORRUPT");
        assertRejected(Files.writeString(file, "text ".repeat(1000)), "SQLITE_NOTADB");
        assertRejected(Files.writeString(file, ""), "no table");
        assertRejected(home.resolve("absent.db"), "absent.db");
    }

    @Test
    void aDirectoryOfBackupsAndABackupWithoutTheDatabaseAreRejectedWithAdvice() throws Exception {
        Path other = Files.createDirectory(home.resolve("other"));
        BackupList.write(new Backup(other, "", 0, 0, 1, 0, ""), List.of());

        assertRejected(home, "name one backup");
        assertRejected(other, "has no files below db/");
        assertRejected(Files.createDirectory(home.resolve("empty")), "no table");
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "db"})
    void everyInstanceContinuesFromABackup(String below) throws Exception {
        Path backup = backUp();
        a.write(insert(2));

        assertRestores(backup.resolve(below), "1");
    }

    /** {@code integrity_check} would notice none of these. */
    @ParameterizedTest
    @ValueSource(strings = {"", "db"})
    void aDamagedBackupIsRejected(String below) throws Exception {
        Path backup = backUp();
        List<Path> published = files.list("db/", null, 9).stream()
                .map(file -> backup.resolve(file.path().value()))
                .toList();
        Path list = backup.resolve(".filereplication/files");

        String base = Files.readString(published.getFirst(), ISO_8859_1);
        replace(published.getFirst(), base.replace("balance=1000", "balance=9000"));
        assertRejected(backup.resolve(below), "does not have the SHA-256");
        replace(published.getFirst(), base);
        Files.delete(published.getLast());
        assertRejected(backup.resolve(below), published.getLast().getFileName().toString());
        Files.write(list, Files.readAllLines(list).subList(0, 2));
        assertRejected(backup.resolve(below), "files is damaged");
        Files.writeString(list, "\n{}");
        assertRejected(backup.resolve(below), "files is damaged");
    }

    @Test
    void aRestartKeepsAFileThatWaitsInADirectoryNamedImports() throws Exception {
        Path imports = Files.createDirectories(home.resolve("a/imports"));
        Path file = Files.move(ordinaryFile("page_size=4096"), imports.resolve("old.db"));
        close();
        start();

        assertThat(file).exists();
    }

    @Test
    void aFollowerNamesTheWriterOrTheWayWithoutAnAddress() throws Exception {
        Path backup = backUp();

        assertThatThrownBy(() -> b.restore(backup))
                .isInstanceOf(OneWriter.NotWriterException.class)
                .hasMessageEndingWith("to a");
        try (SqliteDatabase follower = SqliteDatabase.open(files, "other", home.resolve("c"))) {
            assertThatThrownBy(follower::vacuum).hasMessageContainingAll("submit", "on the leader");
        }
    }

    private Path ordinaryFile(String pragma) throws Exception {
        Path file = home.resolve("ordinary.db");
        try (Connection connection = DriverManager.getConnection("jdbc:sqlite:" + file)) {
            Copy.execute(connection, "PRAGMA " + pragma + "; " + SCHEMA + "; INSERT INTO t VALUES (5)");
        }
        return file;
    }

    private Path backUp() throws Exception {
        Path backup = home.resolve("backup");
        List<FileEntry> entries = files.view("", backup, Duration.ofMinutes(1)).files();
        BackupList.write(new Backup(backup, "", entries.size(), 0, 1, 0, ""), entries);
        return backup;
    }

    private static void replace(Path file, String content) throws IOException {
        Files.delete(file);
        Files.writeString(file, content, ISO_8859_1);
    }

    private void assertRestores(Path source, String... expected) throws Exception {
        a.restore(source);
        assertThat(b.query(rows(ALL))).containsExactly(expected);
        a.write(insert(8));
        files.setLeader("b");
        b.write(insert(9));

        assertThat(a.query(rows(ALL))).startsWith(expected).endsWith("8", "9");
        assertThat(home.resolve("a/restore.tmp")).isEmptyDirectory();
    }

    private void assertRejected(Path source, String reason) throws Exception {
        assertThatThrownBy(() -> a.restore(source))
                .isInstanceOfSatisfying(
                        ChangeRefusedException.class,
                        e -> assertThat(e.reason()).isEqualTo(ChangeRefusedException.Reason.INVALID))
                .hasMessageContaining(reason);
        assertThat(b.query(rows(ALL))).containsExactly("1");
        assertThat(home.resolve("a/restore.tmp")).isEmptyDirectory();
    }
}
