package io.filereplication.failover.sqlite;

import io.filereplication.client.InMemoryFileReplication;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Two instances share the library's fake, in which the test decides who leads. At first, {@link #a} does. */
@Timeout(value = 3, unit = TimeUnit.MINUTES)
abstract class TwoInstances {
    static final String SCHEMA = "CREATE TABLE t (x UNIQUE); CREATE TABLE ballast AS SELECT zeroblob(100000)";
    static final String ALL = "SELECT x FROM t ORDER BY x";

    @TempDir
    Path home;

    final InMemoryFileReplication files = new InMemoryFileReplication();
    SqliteDatabase a;
    SqliteDatabase b;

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
}
