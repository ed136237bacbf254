package io.filereplication.compatibility;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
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
        Set<String> gone = new TreeSet<>(names(released));
        gone.removeAll(present.names());

        assertThat(gone)
                .as(
                        "Programs use these types. Keep them, and the methods that return them. docs/internals/releases.md, 'Backward compatibility', has the rules")
                .isEmpty();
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

        Set<String> types = Pattern.compile("`(\\w+)` is in `(io\\.filereplication[.a-z0-9]*)`")
                .matcher(promised)
                .results()
                .map(type -> type.group(2).replace('.', '/') + "/" + type.group(1))
                .collect(Collectors.toSet());

        assertThat(packages).isEqualTo(ApiSignatures.PACKAGES);
        assertThat(types).isEqualTo(ApiSignatures.MORE_TYPES);
    }

    /** Their classes are public only for each other, also those that the library's jar has. */
    @Test
    void noTypeOfTheCommandLineOrTheNodeIsPartOfTheApi() throws Exception {
        assertThat(new ApiSignatures(CLASSES).names())
                .noneMatch(name -> name.matches("io/filereplication/(cli|node)/.*"));
    }

    private static Set<String> names(Path jar) throws IOException {
        try (JarFile file = new JarFile(jar.toFile())) {
            return file.stream()
                    .map(entry -> entry.getName().replaceFirst("\\.class$", ""))
                    .collect(Collectors.toSet());
        }
    }
}
