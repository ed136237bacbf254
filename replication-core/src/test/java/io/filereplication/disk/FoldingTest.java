package io.filereplication.disk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.common.jimfs.Configuration;
import com.google.common.jimfs.Jimfs;
import com.google.common.jimfs.PathNormalization;
import io.filereplication.StorageException;
import java.nio.file.FileSystem;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** {@link LocalDisk} on imitated file systems that ignore case or Unicode normalization. */
final class FoldingTest {
    private static final String COMPOSED = "caf\u00e9";
    private static final String DECOMPOSED = "cafe\u0301";

    private final List<String> warnings = new ArrayList<>();

    @AutoClose
    private FileSystem system = Jimfs.newFileSystem();

    private LocalDisk open(Configuration.Builder rules) throws Exception {
        system.close();
        system = Jimfs.newFileSystem(rules.setAttributeViews("unix").build());
        return LocalDisk.open(system.getPath("/root"), ReadAccess.UMASK, warnings::add);
    }

    private void create(String name) throws Exception {
        Path file = system.getPath("/root", name);
        Files.createDirectories(file.getParent());
        Files.createFile(file);
    }

    @Test
    void anOrdinaryDiskHasNoTwins() throws Exception {
        try (Disk disk = open(Configuration.unix().toBuilder())) {
            assertThat(disk.folding()).isNull();
            assertThat(warnings).isEmpty();
            assertThat(disk.list(Names.OWN)).containsExactly("lock");
        }
    }

    @ParameterizedTest
    @CsvSource({"CASE_FOLD_ASCII, ignores case in, true", "NFD, ignores Unicode normalization in, false"})
    void caseAndNormalizationAreProbedSeparately(PathNormalization ignored, String warning, boolean ignoresCase)
            throws Exception {
        try (Disk disk = open(Configuration.unix().toBuilder().setNameCanonicalNormalization(ignored))) {
            create("d/Name/x");
            create(DECOMPOSED);

            assertThat(warnings).singleElement().asString().contains(warning);
            assertThat(disk.folding().apply("A").equals(disk.folding().apply("a")))
                    .isEqualTo(ignoresCase);
            assertThat(disk.folding().apply(COMPOSED).equals(disk.folding().apply(DECOMPOSED)))
                    .isNotEqualTo(ignoresCase);
            assertThat(disk.twinOf("d/name/y", new HashMap<>())).isEqualTo(ignoresCase ? "d/Name" : null);
            assertThat(disk.twinOf(COMPOSED, new HashMap<>())).isEqualTo(ignoresCase ? null : DECOMPOSED);
            assertThat(disk.twinOf("d/Name/x", new HashMap<>())).isNull();
        }
    }

    /** This configuration composes the names that it shows, as Java can do on macOS. */
    @Test
    void aNameThatJavaWouldListInAnotherSpellingIsBlocked() throws Exception {
        try (Disk disk = open(Configuration.osX().toBuilder())) {
            assertThat(warnings).singleElement().asString().contains("ignores case and Unicode normalization");
            disk.requireChangeable(COMPOSED, new HashSet<>());
            assertThatThrownBy(() -> disk.requireChangeable(DECOMPOSED + "/x", new HashSet<>()))
                    .isInstanceOf(StorageException.class)
                    .hasMessageContaining("NFC");
        }
    }

    @Test
    void aDiskThatChangesNamesIsRejected() {
        assertThatThrownBy(
                        () -> open(Configuration.unix().toBuilder().setNameDisplayNormalization(PathNormalization.NFD)))
                .hasMessageContaining("changes file names");
    }

    @ParameterizedTest
    @CsvSource({"A, a", "D/x, d/y", "E, e/x"})
    void aViewOfTwinsFailsAndLeavesNothing(String one, String other) throws Exception {
        try (Disk disk = open(Configuration.osX().toBuilder())) {
            create("one");
            create("other");
            Path view = system.getPath("/view");

            assertThatThrownBy(() -> disk.show(Map.of(one, "one", other, "other"), view, new HashSet<>()))
                    .isInstanceOf(StorageException.class)
                    .hasMessageContaining("another spelling");
            assertThat(view).doesNotExist();
        }
    }
}
