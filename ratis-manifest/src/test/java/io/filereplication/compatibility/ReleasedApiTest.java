package io.filereplication.compatibility;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/** Every type of the released API is still there. The build also compares the members of each type, with japicmp. */
class ReleasedApiTest {
    private static final List<Path> CLASSES =
            List.of(Path.of("..", "replication-core", "target", "classes"), Path.of("target", "classes"));

    @Test
    void everyReleasedTypeIsStillPartOfTheApi() throws Exception {
        ApiSignatures present = new ApiSignatures(CLASSES);
        Path released = ReleasedList.DIRECTORY.resolve("api.jar");

        assertThat(present.names()).containsAll(names(released));
        if (ReleasedList.isUpdate()) {
            present.write(released);
        }
    }

    @Test
    void theApiIsWhatTheDocumentPromises() throws Exception {
        String promised = Files.readString(Path.of("..", "docs", "embedding.md"));
        Set<String> packages = Pattern.compile("^\\| `(io\\.filereplication[.a-z]*)` \\|", Pattern.MULTILINE)
                .matcher(promised)
                .results()
                .map(row -> row.group(1).replace('.', '/'))
                .collect(Collectors.toSet());

        assertThat(packages).isEqualTo(ApiSignatures.PACKAGES);
        assertThat(ApiSignatures.MORE_TYPES)
                .allSatisfy(type -> assertThat(promised)
                        .contains("`" + type.replaceFirst(".*/", "") + "` is in `"
                                + type.replaceFirst("/[^/]*$", "").replace('/', '.') + "`"));
    }

    private static Set<String> names(Path jar) throws IOException {
        try (JarFile file = new JarFile(jar.toFile())) {
            return file.stream()
                    .map(entry -> entry.getName().replaceFirst("\\.class$", ""))
                    .collect(Collectors.toSet());
        }
    }
}
