package example.failover;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.failover.OneWriter;
import java.nio.file.Path;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.rocksdb.MutableColumnFamilyOptions;
import org.rocksdb.RocksDB;

/** Checks what a write costs with the engine of the RocksDB example. */
@EnabledOnOs(OS.LINUX)
@Timeout(900)
class RocksEngineTest {
    private static final int WRITES = 2_000;
    private static final int WRITES_OF_A_MEAN = 200;

    private final InMemoryFileReplication files = new InMemoryFileReplication();
    private final Queue<FileEntry> puts = new ConcurrentLinkedQueue<>();

    @TempDir
    Path directory;

    enum Keys {
        ASCENDING,
        RANDOM
    }

    @ParameterizedTest
    @EnumSource
    @Tag("long")
    void theBytesOfAWriteAndTheFilesStayBounded(Keys keys) throws Exception {
        var random = new Random(1);
        try (OneWriter<RocksDB> writer = start()) {
            for (int i = 1; i <= WRITES; i++) {
                put(writer, "key-%09d".formatted(keys == Keys.ASCENDING ? i : random.nextInt(1_000_000_000)));

                // RocksDB stops the writes at 36 tables, so slow compactions cannot fail this test.
                assertThat(files.list("db/", null, Integer.MAX_VALUE).size())
                        .as("the files after write %d", i)
                        .isLessThan(50);
                if (i % WRITES_OF_A_MEAN == 0) {
                    assertThat(puts.stream().mapToLong(FileEntry::sizeBytes).sum() / WRITES_OF_A_MEAN)
                            .as("the mean bytes of the %d writes up to write %d", WRITES_OF_A_MEAN, i)
                            .isBetween(1L, 30_000L);
                    puts.clear();
                }
            }
        }
    }

    @Test
    void aBlobIsPublishedOnceAndTheNextWriterReadsIt() throws Exception {
        try (OneWriter<RocksDB> writer = start()) {
            writer.write(db -> {
                db.setOptions(MutableColumnFamilyOptions.builder()
                        .setEnableBlobFiles(true)
                        .build());
                return null;
            });
            put(writer, "first");
            put(writer, "second");
        }
        try (OneWriter<RocksDB> writer = start()) {
            put(writer, "third");
            byte[] value = writer.write(db -> db.get("first".getBytes(UTF_8)));

            assertThat(value).asString(UTF_8).isEqualTo("the value of first");
        }

        List<String> paths = puts.stream().map(file -> file.path().value()).toList();
        assertThat(paths).filteredOn(path -> path.endsWith(".blob")).hasSize(2).doesNotHaveDuplicates();
    }

    private OneWriter<RocksDB> start() throws Exception {
        FileReplication observed = Commits.observe(files, puts::addAll);
        return OneWriter.start(observed, "db/", FilePath.of("db-writer"), "a", directory, new RocksEngine());
    }

    private void put(OneWriter<RocksDB> writer, String key) throws Exception {
        writer.write(db -> {
            db.put(RocksEngine.NO_WAL, key.getBytes(UTF_8), ("the value of " + key).getBytes(UTF_8));
            return null;
        });
    }
}
