package example.failover;

import static org.assertj.core.api.Assertions.assertThat;

import example.failover.Request.Behaviour;
import example.failover.Request.Way;
import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.cluster.TestCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * Keeps each published checkpoint in a directory that all instances share, under the index of its log entry. A writer
 * keeps it before it acknowledges a write. If the writer dies first, its successor keeps it after the token's commit.
 */
record Checkpoints(Path directory) {
    /** Returns {@code files} for a writer whose checkpoints are kept. */
    FileReplication keepFrom(FileReplication files) {
        return Commits.observe(files, _ -> {
            Path view = directory.resolve("view-" + UUID.randomUUID());
            long index = files.view("db/", view, TestCluster.TIMEOUT).logIndex();
            Files.move(view, directory.resolve(index + "-" + UUID.randomUUID()));
        });
    }

    record Checkpoint(long logIndex, Path directory) {}

    /** The oldest checkpoint comes first. */
    List<Checkpoint> list() throws IOException {
        try (Stream<Path> views = Files.list(directory)) {
            return views.filter(view -> !view.getFileName().toString().startsWith("view-"))
                    .map(view -> new Checkpoint(
                            Long.parseLong(view.getFileName().toString().split("-", 2)[0]), view.resolve("db")))
                    .sorted(Comparator.comparingLong(Checkpoint::logIndex))
                    .toList();
        }
    }

    long newestIndex() throws IOException {
        List<Checkpoint> all = list();
        return all.isEmpty() ? -1 : all.getLast().logIndex();
    }

    /** Returns the keys of {@code checkpoint}, after a new writer has continued from nothing but its files. */
    static List<String> open(Checkpoint checkpoint, Store.Engine engine, Path scratch) throws Exception {
        var files = new InMemoryFileReplication();
        try (Stream<Path> tree = Files.list(checkpoint.directory())) {
            for (Path file : tree.toList()) {
                files.put(FilePath.of("db/" + file.getFileName()), file, Attributes.NONE);
            }
        }
        try (Store store = engine.start(files, "reopened", scratch)) {
            int length = store.write(new Request(Way.CALLBACK, Behaviour.VALID, "end"));
            List<String> keys = store.read();
            assertThat(keys)
                    .as("%s after a write", checkpoint)
                    .hasSize(length + 1)
                    .endsWith("end");
            return keys.subList(0, length);
        } finally {
            TestCluster.wipe(scratch);
        }
    }
}
