package io.filereplication.cli.sync;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Lsn;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.cli.cache.Caches;
import io.filereplication.cli.cache.DigestCache;
import io.filereplication.cli.cache.Stamp;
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
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SourceTreeTest {
    @TempDir
    Path source;

    @TempDir
    Path caches;

    @BeforeEach
    void writeSources() throws Exception {
        for (String name : List.of("a", "b", "c")) {
            Files.writeString(source.resolve(name), name);
        }
    }

    private SourceTree tree(String input) throws Exception {
        Streams streams = new Streams(
                new ByteArrayInputStream(input.getBytes(StandardCharsets.UTF_8)), System.out, System.err, false);
        return new SourceTree(source, "", new Excludes(List.of()), streams);
    }

    @Test
    void aListKeepsTheDigestsOfOtherFiles() throws Exception {
        Caches.awaitSettled(source.resolve("c"));
        for (String list : List.of("a\nc", "b")) {
            try (SourceTree tree = tree(list);
                    DigestCache cache = tree.openCache(caches)) {
                tree.read("-");
                tree.sources().forEach(each -> cache.learn(each.path(), Sha256.OF_EMPTY));
                tree.save(cache);
            }
        }

        for (String name : List.of("a", "b", "c")) {
            assertThat(Caches.find(caches, source, "", name)).as(name).isEqualTo(Sha256.OF_EMPTY);
        }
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
                DigestCache cache = tree.openCache(null)) {
            tree.walk(false, false, Progress.NONE);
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
