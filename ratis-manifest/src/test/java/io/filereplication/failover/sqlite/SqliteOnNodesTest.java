package io.filereplication.failover.sqlite;

import static io.filereplication.failover.sqlite.Works.rows;
import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.FileReplication;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class SqliteOnNodesTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final Map<EmbeddedMember, SqliteDatabase> databases = new HashMap<>();

    @AfterEach
    void closeDatabases() {
        databases.values().forEach(SqliteDatabase::close);
    }

    @Test
    void theRowsSurviveAFlippedBitADeletedBaseAndTheLossOfTheWriter() throws Exception {
        EmbeddedMember[] members = {cluster.member("n1"), cluster.member("n2"), cluster.member("n3")};
        for (EmbeddedMember member : members) {
            cluster.start(member.nodeBuilder(cluster.group(members)));
            open(member);
        }
        submit(members[0], "CREATE TABLE t (x)", "INSERT INTO t VALUES ('balance=1000')");
        EmbeddedMember leader = await().atMost(TIMEOUT)
                .until(
                        () -> Stream.of(members)
                                .filter(member -> cluster.node(member).group().isLeader())
                                .toList(),
                        leaders -> leaders.size() == 1)
                .getFirst();
        List<EmbeddedMember> followers =
                Stream.of(members).filter(member -> !member.equals(leader)).toList();
        EmbeddedMember victim = followers.getFirst();
        for (EmbeddedMember member : members) {
            assertThat(awaitRows(member)).containsExactly("balance=1000");
        }

        databases.get(victim).close();
        flipABit(victim);
        open(victim);
        assertThat(awaitRows(victim)).containsExactly("balance=1000");

        FileReplication files = cluster.node(victim).files();
        files.delete(files.list("db/", null, 1).getFirst().path());
        submit(victim, "UPDATE t SET x = 'balance=2000'");

        databases.get(leader).close();
        cluster.stop(leader);
        submit(victim, "INSERT INTO t VALUES ('second')", "CREATE TABLE new_base AS SELECT zeroblob(100000)");
        for (EmbeddedMember follower : followers) {
            assertThat(awaitRows(follower)).containsExactly("balance=2000", "second");
        }
    }

    private void open(EmbeddedMember member) throws Exception {
        Path directory = member.data().resolveSibling("sqlite");
        databases.put(member, SqliteDatabase.open(cluster.node(member).files(), "db", directory));
    }

    private void submit(EmbeddedMember member, String... statements) throws Exception {
        databases.get(member).submit(Stream.of(statements).map(Sql::of).toList(), TIMEOUT);
    }

    /** A query fails until the file is repaired. */
    private List<String> awaitRows(EmbeddedMember member) {
        return await().atMost(TIMEOUT)
                .ignoreExceptionsInstanceOf(IOException.class)
                .until(() -> databases.get(member).query(rows("SELECT x FROM t")), _ -> true);
    }

    /** Keeps the file's size and time, as a failing disk does. */
    private void flipABit(EmbeddedMember member) throws IOException {
        FileEntry base = cluster.node(member).files().list("db/", null, 1).getFirst();
        Path file = member.files().resolve(base.path().value());
        FileTime time = Files.getLastModifiedTime(file);
        String intact = Files.readString(file, ISO_8859_1);
        assertThat(intact).contains("balance=1000");
        assertThat(file.toFile().setWritable(true)).isTrue();
        Files.writeString(file, intact.replace("balance=1000", "balance=9000"), ISO_8859_1);
        assertThat(file.toFile().setReadOnly()).isTrue();
        Files.setLastModifiedTime(file, time);
    }
}
