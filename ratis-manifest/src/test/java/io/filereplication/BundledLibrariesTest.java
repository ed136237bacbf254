package io.filereplication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.junit.jupiter.api.Test;

/**
 * The file {@code LIBRARIES} of the archive lists exactly the libraries in the command line's jar, each with a licence.
 */
class BundledLibrariesTest {
    private static final Path LIST = Path.of("src/distribution/LIBRARIES");
    private static final String LICENCE = " +(Apache-2\\.0|MIT|BSD-3-Clause)\\b";

    @Test
    void everyDependencyIsListedWithItsVersion() throws IOException {
        Path written = Path.of("target/runtime-dependencies.txt");
        // Maven writes the list before the tests. An IDE may run this class without Maven.
        assumeTrue(System.getProperty("basedir") != null || Files.exists(written));

        assertThat(find(LIST, "^(\\S+:\\S+) +(\\S+)" + LICENCE))
                .isNotEmpty()
                .containsExactlyInAnyOrderElementsOf(
                        find(written, "^ ++(?!io\\.filereplication:)([^:]+:[^:]+):jar:([^:]+):"));
    }

    @Test
    void everyPackageThatRatisShadesIsListed() throws Exception {
        List<String> listed = find(LIST, "^([a-z.]+) +(\\S+)" + LICENCE).stream()
                .map(row -> row.substring(0, row.indexOf(' ')).replace('.', '/') + "/")
                .toList();
        Path thirdParty = Path.of(ByteString.class
                .getProtectionDomain()
                .getCodeSource()
                .getLocation()
                .toURI());
        List<String> classes;
        try (JarFile jar = new JarFile(thirdParty.toFile())) {
            classes = jar.stream()
                    .map(JarEntry::getName)
                    .filter(name -> name.endsWith(".class") && !name.endsWith("module-info.class"))
                    .map(name -> name.replaceFirst("^.*org/apache/ratis/thirdparty/", ""))
                    .toList();
        }

        assertThat(classes.stream().filter(name -> listed.stream().noneMatch(name::startsWith)))
                .as("classes of libraries that are not listed")
                .isEmpty();
        assertThat(listed).allMatch(prefix -> classes.stream().anyMatch(name -> name.startsWith(prefix)));
        String version = thirdParty.getFileName().toString().replaceAll("^ratis-thirdparty-misc-|\\.jar$", "");
        assertThat(Files.readString(LIST))
                .as("the release from which the versions of the shaded libraries were taken")
                .contains("ratis-thirdparty-misc " + version + " contains");
    }

    /** Returns the first two groups of each match, as "NAME VERSION". */
    private static List<String> find(Path file, String line) throws IOException {
        return Pattern.compile(line, Pattern.MULTILINE)
                .matcher(Files.readString(file))
                .results()
                .map(match -> match.group(1) + " " + match.group(2))
                .toList();
    }
}
