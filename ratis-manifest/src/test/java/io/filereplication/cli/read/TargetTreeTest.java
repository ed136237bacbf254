package io.filereplication.cli.read;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.jimfs.Configuration;
import com.google.common.jimfs.Jimfs;
import com.google.common.jimfs.PathNormalization;
import java.nio.file.FileSystem;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** {@code get -r} never writes to a file or a directory of another spelling, or through a link. */
class TargetTreeTest {
    @Test
    void aDirectoryIsRememberedForComparingButCheckedAgainForAWrite(@TempDir Path root, @TempDir Path outside)
            throws Exception {
        TargetTree tree = new TargetTree(root);
        Path directory = Files.createDirectory(tree.root.resolve("d"));
        assertThat(tree.find("d/a")).isEqualTo(directory.resolve("a"));
        Files.delete(directory);
        Files.createSymbolicLink(directory, outside);

        assertThat(tree.find("d/b")).isEqualTo(directory.resolve("b"));
        assertThat(tree.find("d/new/c")).isNull();
        assertThatThrownBy(() -> tree.reach("d/new/c")).hasMessageContaining("is a link");
        tree.forgetDirectories();
        assertThatThrownBy(() -> tree.find("d/b")).hasMessageContaining("is a link");
        assertThat(outside).isEmptyDirectory();
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "a/b", "a/b/c"})
    void aLinkAtAnyLevelStopsTheNextWriteIntoAKnownDirectory(String level, @TempDir Path root, @TempDir Path outside)
            throws Exception {
        TargetTree tree = new TargetTree(root);
        Files.createFile(tree.reach("a/b/c/first"));
        Path moved = Files.move(root.resolve(level), outside.resolve("moved"));
        Files.createSymbolicLink(root.resolve(level), moved);

        assertThatThrownBy(() -> tree.reach("a/b/c/second")).hasMessageContaining(level + " is a link");
    }

    @Test
    void aKnownDirectoryThatHasVanishedIsCreatedAgain(@TempDir Path root) throws Exception {
        TargetTree tree = new TargetTree(root);
        Files.delete(tree.reach("a/first").getParent());

        assertThat(tree.reach("a/second").getParent()).isDirectory();
    }

    @ParameterizedTest
    @CsvSource({"A, a", "Ab, aB", "D/x, d/y", "caf\u00e9, cafe\u0301", "e\u0301/x, \u00e9/x"})
    void aTwinIsAnObstacleOnlyOnADiskThatFoldsNames(String first, String second) throws Exception {
        Configuration folding = Configuration.unix().toBuilder()
                .setNameCanonicalNormalization(PathNormalization.NFD, PathNormalization.CASE_FOLD_ASCII)
                .build();
        try (FileSystem mac = Jimfs.newFileSystem(folding);
                FileSystem linux = Jimfs.newFileSystem(Configuration.unix())) {
            TargetTree folded = new TargetTree(mac.getPath("target"));
            Files.createFile(folded.reach(first));
            assertThatThrownBy(() -> folded.reach(second))
                    .isInstanceOf(TargetTree.ObstacleException.class)
                    .hasMessageContaining("another spelling");
            assertThat(folded.reach(first)).exists();

            TargetTree exact = new TargetTree(linux.getPath("target"));
            Files.createFile(exact.reach(first));
            Files.createFile(exact.reach(second));
            assertThat(exact.reach(first)).exists();
            assertThat(exact.reach(second)).exists();
        }
    }
}
