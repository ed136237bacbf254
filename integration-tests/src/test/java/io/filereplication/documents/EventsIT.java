package io.filereplication.documents;

import static io.filereplication.cluster.TestCluster.TIMEOUT;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.testing.FreePorts;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the recipe "React to changes" of docs/files.md. */
@Tag("slow")
class EventsIT {
    private static final FilePath SLOW = FilePath.of("slow");

    @TempDir
    Path directory;

    private final Map<String, String> settings =
            Map.of("node.peers", "n1=127.0.0.1:" + FreePorts.next() + ":" + FreePorts.next(), "node.machine", "n1");
    private final CompletableFuture<Void> isStuck = new CompletableFuture<>();
    private final CompletableFuture<Void> mayContinue = new CompletableFuture<>();

    @AutoClose
    private FileReplicationNode node;

    private FileEvents indexer;

    @BeforeEach
    void createSecret() throws Exception {
        Path secret = Files.writeString(directory.resolve("secret"), "5a".repeat(32));
        Files.setPosixFilePermissions(secret, PosixFilePermissions.fromString("rw-------"));
    }

    @Test
    void theNextStartMakesUpForEventsThatWereQueuedAtAStop() throws Exception {
        Map<FilePath, Sha256> indexed = new StallingIndex();
        start(indexed);
        put("deleted", "first");
        put("replaced", "first");
        awaitCurrent(indexed);
        put(SLOW.value(), "first");
        isStuck.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        node.files().delete(FilePath.of("deleted"));
        put("replaced", "second");
        put("new", "first");
        node.close();
        Map<FilePath, Sha256> stored = new ConcurrentHashMap<>(indexed);
        mayContinue.complete(null);
        assertThat(stored).containsOnlyKeys(FilePath.of("deleted"), FilePath.of("replaced"));

        start(stored);

        awaitCurrent(stored);
        assertThat(stored).containsOnlyKeys(SLOW, FilePath.of("replaced"), FilePath.of("new"));
    }

    @Test
    void followsEventsAndComparesAfterMissedOnes() throws Exception {
        Map<FilePath, Sha256> indexed = new ConcurrentHashMap<>();
        start(indexed);
        put("a", "first");
        put("b", "first");
        awaitCurrent(indexed);
        put("a", "second");
        node.files().delete(FilePath.of("b"));
        awaitCurrent(indexed);
        indexed.put(FilePath.of("gone"), indexed.remove(FilePath.of("a")));

        indexer.onMissed(2);

        assertThat(indexed).containsOnlyKeys(FilePath.of("a"));
    }

    @Test
    void dropsAFileWhoseNewVersionTheFilterExcludes() throws Exception {
        String peers = settings.get("node.peers") + ", n2=127.0.0.1:" + FreePorts.next() + ":" + FreePorts.next();
        Path home = Files.createDirectory(directory.resolve("n2"));
        Files.copy(directory.resolve("secret"), home.resolve("secret"), StandardCopyOption.COPY_ATTRIBUTES);
        try (FileReplicationNode writer = FileReplicationNode.newBuilder()
                .configure(home, Map.of("node.peers", peers, "node.machine", "n2"))
                .setCopies(1)
                .build()) {
            writer.start();
            Map<FilePath, Sha256> indexed = new ConcurrentHashMap<>();
            start(
                    indexed,
                    Map.of("node.peers", peers, "node.machine", "n1"),
                    ".setFilter((path, attributes) -> attributes.asMap().isEmpty())");
            writer.files().put(FilePath.of("a"), Files.writeString(directory.resolve("source"), "wanted"));
            awaitCurrent(indexed);

            writer.files()
                    .put(
                            FilePath.of("a"),
                            Files.writeString(directory.resolve("source"), "excluded"),
                            Attributes.of(Map.of("tier", "cold")));

            Awaitility.await().atMost(TIMEOUT).until(indexed::isEmpty);
        }
    }

    private void start(Map<FilePath, Sha256> indexed) throws Exception {
        start(indexed, settings, "");
    }

    private void start(Map<FilePath, Sha256> indexed, Map<String, String> settings, String moreCalls) throws Exception {
        Documents.Block block = ExistingProgram.snippet("class Indexer");
        String text =
                block.text().replace("\"data\"", "\"" + directory + "\"").replace(".build()", moreCalls + ".build()");
        List<?> made = Snippets.run(
                new Documents.Block(block.document(), block.heading(), block.line(), text),
                Map.of("settings", settings, "indexed", indexed),
                List.of("node", "indexer"),
                Files.createTempDirectory(directory, "classes"));
        node = (FileReplicationNode) made.get(0);
        indexer = (FileEvents) made.get(1);
    }

    private void put(String path, String text) throws Exception {
        node.files().put(FilePath.of(path), Files.writeString(directory.resolve("source"), text));
    }

    private void awaitCurrent(Map<FilePath, Sha256> indexed) throws Exception {
        node.files().awaitCurrent().get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        Map<FilePath, Sha256> expected =
                node.files().list("", null, 100).stream().collect(Collectors.toMap(FileEntry::path, FileEntry::sha256));
        Awaitility.await()
                .atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(indexed).isEqualTo(expected));
    }

    /** Blocks the listener at one file, so that later events stay in the queue. */
    @SuppressWarnings("serial")
    private final class StallingIndex extends ConcurrentHashMap<FilePath, Sha256> {
        @Override
        public Sha256 put(FilePath path, Sha256 content) {
            if (path.equals(SLOW)) {
                isStuck.complete(null);
                mayContinue.orTimeout(TIMEOUT.toSeconds(), TimeUnit.SECONDS).join();
            }
            return super.put(path, content);
        }
    }
}
