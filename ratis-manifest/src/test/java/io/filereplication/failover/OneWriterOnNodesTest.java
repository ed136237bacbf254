package io.filereplication.failover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.StorageException;
import io.filereplication.failover.OneWriter.UnchangedException;
import io.filereplication.plugin.EmbeddedMember;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class OneWriterOnNodesTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final FilePath TOKEN = FilePath.of("db-writer");

    @AutoClose
    private final LocalCluster cluster = new LocalCluster(TIMEOUT);

    private final List<Instance> instances = new ArrayList<>();
    private final AtomicLong skippedNanos = new AtomicLong();

    private record Instance(FileReplicationNode node, Journal.Engine engine, OneWriter<Journal> writer) {}

    @AfterEach
    void closeWriters() {
        instances.forEach(instance -> instance.writer().close());
    }

    private Instance start(EmbeddedMember member, FileReplicationNode.Builder builder) throws Exception {
        FileReplicationNode node = cluster.start(builder);
        Journal.Engine engine = new Journal.Engine();
        Path directory = member.data().resolveSibling("writer");
        String address = member.id().toString();
        var writer = OneWriter.start(
                node.files(),
                "db/",
                TOKEN,
                address,
                directory,
                engine,
                Journal::handle,
                () -> System.nanoTime() + skippedNanos.get());
        instances.add(new Instance(node, engine, writer));
        return instances.getLast();
    }

    /** Returns the instance that has acknowledged the callback. */
    private Instance awaitWrite(OneWriter.Write<Journal, ?> write) {
        return await().atMost(TIMEOUT)
                .until(() -> tryWrite(write), Optional::isPresent)
                .orElseThrow();
    }

    private Optional<Instance> tryWrite(OneWriter.Write<Journal, ?> write) throws InterruptedException {
        for (Instance instance : instances) {
            try {
                instance.writer().write(write);
                return Optional.of(instance);
            } catch (IOException _) {
                // Another instance may be the writer.
            }
        }
        return Optional.empty();
    }

    private static OneWriter.Write<Journal, Object> addOnce(String row) {
        return journal -> journal.rows().contains(row) || journal.add(row) > 0;
    }

    @Test
    void aWriterWhoseEngineKeepsFailingReportsThatAndHandsOver() throws Exception {
        EmbeddedMember[] members = {cluster.member("n1"), cluster.member("n2"), cluster.member("n3")};
        for (EmbeddedMember member : members) {
            start(member, member.nodeBuilder(cluster.group(members)));
        }
        awaitWrite(addOnce("shard/1"));
        Journal.Step failure = () -> {
            throw new IOException("The engine's disk fails");
        };
        instances.forEach(instance -> instance.engine().onCheckpoint = failure);

        Instance failing = await().atMost(TIMEOUT)
                .until(
                        () -> {
                            assertThat(tryWrite(addOnce("lost"))).isEmpty();
                            return instances.stream()
                                    .filter(instance -> problems(instance).contains("writer_fails"))
                                    .findAny();
                        },
                        Optional::isPresent)
                .orElseThrow();
        instances.stream()
                .filter(instance -> !instance.equals(failing))
                .forEach(instance -> instance.engine().onCheckpoint = () -> {});
        Instance successor = awaitWrite(journal -> {
            skippedNanos.addAndGet(Duration.ofSeconds(5).toNanos());
            return addOnce("2").apply(journal);
        });

        assertThat(successor).isNotEqualTo(failing);
        try (var lease = failing.writer().views().acquireCurrent(TIMEOUT)) {
            assertThat(Journal.rows(lease.directory().resolve("db"))).containsExactly("shard/1", "2");
        }
        await().atMost(TIMEOUT).until(() -> !problems(failing).contains("writer_fails"));
    }

    private static String problems(Instance instance) {
        return instance.node().group().members().here().toString();
    }

    @Test
    void afterAFailureASilentlyDamagedFileIsRepairedAndTheEngineGetsIt() throws Exception {
        EmbeddedMember[] members = {cluster.member("n1"), cluster.member("n2")};
        for (EmbeddedMember member : members) {
            start(member, member.nodeBuilder(cluster.group(members)));
        }
        awaitWrite(addOnce("1"));
        tryWrite(_ -> Integer.parseInt("makes the writer link its files"));
        awaitWrite(Journal::rows);
        skippedNanos.addAndGet(Duration.ofHours(1).toNanos());
        FileEntry intact = instances.getFirst().node().files().get(FilePath.of("db/1.sst"));

        tryWrite(journal -> {
            Path link = journal.directory.resolve("1.sst");
            assertThat(link.toFile().setWritable(true)).isTrue();
            FileTime modified = Files.getLastModifiedTime(link);
            Files.setLastModifiedTime(Files.writeString(link, "x"), modified);
            throw new IOException("The checksum of a row is wrong");
        });

        Instance writer = awaitWrite(addOnce("2"));
        await().atMost(TIMEOUT)
                .ignoreExceptions()
                .until(() -> writer.writer().write(Journal::rows), List.of("1", "2")::equals);
        assertThat(writer.node().files().get(intact.path())).isEqualTo(intact);
    }

    @Test
    void aRestoreBringsBackAFileWhoseBytesAreLost() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        Instance only = start(n1, n1.nodeBuilder(cluster.group(n1)));
        awaitWrite(addOnce("1"));
        Path backup = Files.createDirectory(cluster.directory().resolve("backup"));
        Files.writeString(backup.resolve("CURRENT"), "1\n");
        Files.writeString(backup.resolve("1.sst"), "1");
        FileReplication files = only.node().files();
        FileEntry lost = files.get(FilePath.of("db/1.sst"));
        Path link = files.link(lost, cluster.directory().resolve("link"));
        assertThat(link.toFile().setWritable(true)).isTrue();
        Files.writeString(link, "x");
        assertThat(files.verify(lost, 0)).isNotEqualTo(FileReplication.Verified.WHOLE);

        only.writer().restore(backup);
        awaitWrite(addOnce("2"));

        try (var lease = only.writer().views().acquireCurrent(TIMEOUT)) {
            assertThat(Journal.rows(lease.directory().resolve("db"))).containsExactly("1", "2");
        }
    }

    /** The change has nothing but the fence, and must still reach the log. */
    @Test
    void aRefusalIsFencedToo() throws Exception {
        EmbeddedMember n1 = cluster.member("n1");
        Instance only = start(n1, n1.nodeBuilder(cluster.group(n1)));
        awaitWrite(addOnce("1"));
        long before = only.node().group().manifest().lastEntryIndex();

        assertThatThrownBy(() -> only.writer().write(_ -> {
                    throw new UnchangedException("There is no row 2");
                }))
                .isInstanceOf(UnchangedException.class);
        assertThat(only.node().group().manifest().lastEntryIndex()).isGreaterThan(before);
        assertThatExceptionOfType(ChangeRefusedException.class)
                .isThrownBy(() -> only.writer().write(_ -> {
                    replaceToken(only.node());
                    throw new UnchangedException("There is no row 2");
                }))
                .satisfies(e -> assertThat(e.reason()).isEqualTo(ChangeRefusedException.Reason.CONFLICT));
        List<String> rows = only.writer().write(Journal::rows);
        assertThat(rows).containsExactly("1");
    }

    private void replaceToken(FileReplicationNode node) throws IOException, StorageException, InterruptedException {
        node.files().put(TOKEN, Files.writeString(cluster.directory().resolve("token"), "other"), Attributes.NONE);
    }
}
