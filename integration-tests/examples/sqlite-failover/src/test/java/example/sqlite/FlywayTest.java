package example.sqlite;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.failover.sqlite.Sql;
import io.filereplication.failover.sqlite.SqliteDatabase;
import java.nio.file.Path;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Two instances share the library's fake. The first one leads until the other one migrates. */
class FlywayTest {
    private static final String SERVICE = "db/migration";
    private static final String REBUILD = "db/rebuild";

    @AutoClose
    private SqliteDatabase old;

    @AutoClose
    private SqliteDatabase deployed;

    @BeforeEach
    void open(@TempDir Path directory) throws Exception {
        var files = new InMemoryFileReplication();
        old = SqliteDatabase.open(files, "db", directory.resolve("old"));
        deployed = SqliteDatabase.open(files, "db", directory.resolve("deployed"));
    }

    private String value(String select) throws Exception {
        return old.query(sql -> sql.createStatement().executeQuery(select).getString(1));
    }

    @Test
    void theFormerReleaseRestartsAndWritesAfterAFollowerHasAddedTheColumn() throws Exception {
        NoteService.migrate(old, 1, SERVICE);
        NoteService.migrate(deployed, 2, SERVICE);
        NoteService.migrate(old, 1, SERVICE);

        old.submit(Sql.of("INSERT INTO notes (name, text) VALUES ('first', 'four')"));

        assertThat(value("SELECT length FROM notes")).isEqualTo("4");
    }

    @Test
    void aRebuiltParentKeepsItsChildrenAndStillCascades() throws Exception {
        NoteService.migrate(old, 1, REBUILD);

        NoteService.migrate(deployed, 2, REBUILD);

        assertThat(value("SELECT title FROM books")).isEqualTo("Emma");
        deployed.submit(Sql.of("DELETE FROM authors"));
        assertThat(value("SELECT count(*) FROM books")).isEqualTo("0");
    }

    @Test
    void aBadScriptAlsoDiscardsTheScriptsBeforeIt() throws Exception {
        NoteService.migrate(old, 1, REBUILD);

        assertThatThrownBy(() -> NoteService.migrate(deployed, 3, REBUILD)).hasMessageContaining("foreign_key_check");

        assertThat(value("SELECT name FROM authors")).isEqualTo("Austen");
        assertThat(value("SELECT max(version) FROM flyway_schema_history")).isEqualTo("1");
    }

    @Test
    void aVersionWithoutAScriptFails() {
        assertThatThrownBy(() -> NoteService.migrate(deployed, 3, SERVICE)).hasMessageContaining("target version 3");
    }
}
