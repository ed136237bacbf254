package io.filereplication.compatibility;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.plugin.ReplicatedGroup;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The frozen types are those of the API. The build also compares the members of each type, with japicmp. */
class ReleasedApiTest {
    private static final Path JAR = ReleasedList.DIRECTORY.resolve("api.jar");

    @Test
    void theFrozenTypesAreThoseOfTheList() throws Exception {
        if (ReleasedList.isUpdate()) {
            new ApiSignatures().write(JAR);
        }

        assertThat(ApiSignatures.namesIn(JAR))
                .as("the types in %s. Read 'Changing the API' in docs/internals/releases.md before you update it", JAR)
                .containsExactlyInAnyOrderElementsOf(
                        ApiTypes.listed().stream().map(Class::getName).toList());
    }

    @Test
    void anUpdateFreezesNoInternalMember(@TempDir Path directory) throws Exception {
        Path jar = directory.resolve("api.jar");

        new ApiSignatures().write(jar);

        try (FileSystem files = FileSystems.newFileSystem(jar)) {
            Path group = files.getPath(ReplicatedGroup.class.getName().replace('.', '/') + ".class");
            assertThat(Files.readString(group, StandardCharsets.ISO_8859_1))
                    .contains("fullyCaughtUp")
                    .doesNotContain("localFiles");
        }
    }
}
