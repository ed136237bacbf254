package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FileNotLocalException;
import io.filereplication.FileReplication;
import io.filereplication.OpenFile;
import io.filereplication.client.InMemoryFileReplication;
import io.filereplication.cluster.TestCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the writer and the reader of the recipe "A pointer file" of docs/files.md. */
@Tag("slow")
class PointerIT {
    @TempDir
    Path directory;

    @Test
    void theReaderGetsAPathForEachVersionAndAfterARestartWithoutAQuorum() throws Exception {
        try (TestCluster cluster = new TestCluster(directory, 2).start()) {
            assertThat(read(cluster.node(2).files())).isEmpty();
            write(cluster.node(1).files(), "first");
            Path first = awaitVersion(cluster.node(2).files(), "first");
            write(cluster.node(1).files(), "second");
            Path second = awaitVersion(cluster.node(2).files(), "second");

            cluster.stop(2);
            cluster.stop(1);
            assertThat(first).hasContent("first");
            Files.delete(first);
            Files.delete(second);
            cluster.start(2);

            assertThat(awaitVersion(cluster.node(2).files(), "second")).isEqualTo(second);
        }
    }

    @Test
    void theRecipeWorksWithTheFake() throws Exception {
        FileReplication files = new InMemoryFileReplication();
        write(files, "first");

        Path first = read(files).orElseThrow();

        assertThat(first).hasContent("first");
        assertThat(read(files)).contains(first);
    }

    @Test
    void theReaderGetsNoPathWhileTheBytesAreArriving() throws Exception {
        FileReplication files = new InMemoryFileReplication() {
            @Override
            public OpenFile open(FileEntry entry) throws IOException {
                throw new FileNotLocalException(entry.version(), "its bytes are not here yet");
            }
        };
        write(files, "first");

        assertThat(read(files)).isEmpty();
    }

    /** Writes a version whose content is its name. */
    private void write(FileReplication files, String version) throws Exception {
        Path source = Files.writeString(directory.resolve("source"), version);
        var _ = run("\"2026-11\"", version, Map.of("files", files, "source", source), List.of());
    }

    private Optional<Path> read(FileReplication files) throws Exception {
        String links = directory.resolve("links").toString();
        List<?> results = run("\"data/links\"", links, Map.of("files", files), List.of("database"));
        return ((Optional<?>) results.get(0)).map(Path.class::cast);
    }

    private Path awaitVersion(FileReplication files, String version) {
        return Awaitility.await()
                .atMost(TestCluster.LONG_TIMEOUT)
                .until(
                        () -> read(files),
                        link -> link.isPresent() && contentOf(link.get()).equals(version))
                .orElseThrow();
    }

    private static String contentOf(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException e) {
            throw new AssertionError("The reader's path cannot be read", e);
        }
    }

    /** Runs the snippet that has this string literal, with another value in its place. */
    private List<?> run(String literal, String value, Map<String, Object> given, List<String> results)
            throws Exception {
        Documents.Block block = ExistingProgram.snippet(literal);
        String text = block.text().replace(literal, '"' + value + '"');
        return Snippets.run(
                new Documents.Block(block.document(), block.heading(), block.line(), text),
                given,
                results,
                Files.createTempDirectory(directory, "classes"));
    }
}
