package io.filereplication.cli.sync;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.cli.console.Progress;
import io.filereplication.cli.console.Streams;
import io.filereplication.cli.session.NodeOption;
import io.filereplication.cli.session.Registered;
import io.filereplication.cli.session.SpoolTest;
import io.filereplication.cli.sync.Comparison.Action;
import io.filereplication.cli.sync.Comparison.Step;
import io.filereplication.cli.sync.SourceTree.LocalFile;
import java.io.ByteArrayInputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DigestCacheTest {
    @TempDir
    Path source;

    @TempDir
    Path caches;

    private final Instant later = Instant.now().plus(Duration.ofDays(1));

    @BeforeEach
    void writeSources() throws Exception {
        assumeThat(DigestCache.hasCtime(source)).isTrue();
        for (String name : List.of("a", "b", "c")) {
            Files.writeString(source.resolve(name), name);
        }
    }

    /** Walks the source if {@code list} is empty. */
    private SourceTree tree(String list) throws Exception {
        Streams streams = new Streams(
                new ByteArrayInputStream(list.getBytes(StandardCharsets.UTF_8)), System.out, System.err, false);
        SourceTree tree = new SourceTree(source, "", new Excludes(List.of()), streams);
        if (list.isEmpty()) {
            tree.walk(false, false, Progress.NONE);
        } else {
            tree.read("-");
        }
        return tree;
    }

    private void learn(SourceTree tree, Instant begun) throws Exception {
        try (tree;
                DigestCache cache = new DigestCache(caches, tree, begun)) {
            for (LocalFile each : SpoolTest.all(tree.sources())) {
                cache.learn(each.path(), Sha256.OF_EMPTY);
            }
            cache.save();
        }
    }

    private List<String> known() throws Exception {
        List<String> known = new ArrayList<>();
        try (SourceTree tree = tree("");
                DigestCache cache = new DigestCache(caches, tree, later)) {
            for (LocalFile each : SpoolTest.all(tree.sources())) {
                if (cache.find(each) != null) {
                    known.add(each.path().value());
                }
            }
        }
        return known;
    }

    private Path cacheFile() throws Exception {
        try (Stream<Path> files = Files.list(caches)) {
            return files.findFirst().orElseThrow();
        }
    }

    @Test
    void aFileThatWasWrittenWithinATickOfTheStartIsNotRemembered() throws Exception {
        learn(tree(""), Instant.EPOCH.plusNanos(Stamp.of(source.resolve("a")).changedNanos() + 1));
        assertThat(known()).isEmpty();

        learn(tree(""), later);
        assertThat(known()).containsExactly("a", "b", "c");
    }

    /** The digest is that of the other file, and must not be taken for the first one when that returns. */
    @Test
    void aFileThatWasExchangedAfterTheWalkIsNotRemembered(@TempDir Path aside) throws Exception {
        Path directory = Files.createDirectory(source.resolve("d"));
        Files.writeString(directory.resolve("f"), "1");
        SourceTree tree = tree("");
        Files.move(directory, aside.resolve("first"));
        Files.writeString(Files.createDirectory(directory).resolve("f"), "2");
        learn(tree, later);
        Files.move(directory, aside.resolve("second"));
        Files.move(aside.resolve("first"), directory);

        assertThat(known()).containsExactly("a", "b", "c");
    }

    @Test
    void aListKeepsTheDigestsOfOtherFiles() throws Exception {
        learn(tree("a\nc"), later);
        learn(tree("b"), later);

        assertThat(known()).containsExactly("a", "b", "c");
    }

    @Test
    void anyDamageEndsTheCache() throws Exception {
        learn(tree(""), later);
        byte[] intact = Files.readAllBytes(cacheFile());
        for (int at = 0; at < intact.length; at += 3) {
            byte[] damaged = intact.clone();
            damaged[at] ^= 0x41;
            for (byte[] content : List.of(damaged, Arrays.copyOf(intact, at))) {
                Files.write(cacheFile(), content);
                assertThat(known()).as("byte %d", at).doesNotContain("c");
            }
        }
    }

    @Test
    void aCacheThatOthersCanWriteIsIgnored() throws Exception {
        learn(tree(""), later);
        Files.setPosixFilePermissions(cacheFile(), PosixFilePermissions.fromString("rw-rw-rw-"));

        assertThat(known()).isEmpty();
    }

    @Test
    void onlyUnusedCacheFilesAreDeleted() throws Exception {
        Path unused = Files.createFile(caches.resolve("0123456789abcdef.digests"));
        Path foreign = Files.createFile(caches.resolve("mine.digests"));
        Files.setLastModifiedTime(unused, FileTime.fromMillis(1_000));
        Files.setLastModifiedTime(foreign, FileTime.fromMillis(1_000));

        learn(tree(""), later);

        assertThat(unused).doesNotExist();
        assertThat(foreign).exists();
    }

    @Test
    void stepsSurviveTheFileOfASpool() throws Exception {
        FilePath path = FilePath.of("ä/b");
        LocalFile file = new LocalFile(path, new Stamp(1, 2, 3, 4, -5, 6), SourceTree.Role.LEFT_OUT, 7);
        FileEntry entry = new FileEntry(
                path,
                Sha256.OF_EMPTY,
                0,
                NodeId.of("n1"),
                Instant.EPOCH,
                Attributes.of(Map.of("k", "v")),
                new Lsn(1, 2),
                new Lsn(1, 3));
        List<Step<LocalFile>> steps = List.of(
                new Step<>(Action.UNSEEN, 8, path, file, entry, Sha256.OF_EMPTY),
                new Step<>(Action.NEW, 0, path, null, null, null));

        assertThat(SpoolTest.spilled(TreeChange.STEPS, steps)).isEqualTo(steps);
        assertThat(SpoolTest.spilled(Registered.CODEC, List.of(new Registered(entry, true))))
                .containsExactly(new Registered(entry, true));
    }

    @Test
    void aSourceThatVanishesAfterTheWalkHasChanged() throws Exception {
        try (SourceTree tree = tree("");
                DigestCache cache = new DigestCache(null, tree, later)) {
            LocalFile first = SpoolTest.all(tree.sources()).get(0);
            Files.delete(tree.file(FilePath.of("a")));

            var rules = new DirectorySource.Rules(Attributes.NONE, false, false, false, false);
            assertThatThrownBy(tree::requireStillThere).hasMessageContaining("/a has changed");
            assertThatThrownBy(
                            () -> new DirectorySource(tree, rules, cache, new NodeOption(), Progress.NONE).hash(first))
                    .hasMessageContaining("/a has changed");
        }
    }
}
