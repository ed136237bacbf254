package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.Jvm;
import io.filereplication.testing.FreePorts;
import java.io.File;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the first program of docs/node.md with the commands of that page. */
@Tag("slow")
class FirstNodeIT {
    private static final Path PAGE = Documents.root().resolve("docs/node.md");

    @TempDir
    Path home;

    @Test
    void itHasALoggerAndPrintsNoWarningOfJava() throws Exception {
        Commands.Result result = run(documentedCommands()).succeeds();

        assertThat(result.out()).contains("metrics/2026-11-22.parquet");
        assertThat(result.err())
                .contains(" INFO io.filereplication.")
                .doesNotContain("WARNING: ", "SLF4J", " INFO org.apache.ratis.");
    }

    @Test
    @Tag("long")
    void itCannotRunIfUnsafeIsDenied() throws Exception {
        Commands.Result result = run(documentedCommands().replace("access=allow", "access=deny"));

        assertThat(result.code()).isNotZero();
        assertThat(result.err()).contains("UnsupportedOperationException", "sun.misc.Unsafe");
    }

    private static String documentedCommands() throws Exception {
        return Files.readString(PAGE)
                .split("(?=## Run three nodes)", 2)[0]
                .replaceAll("(?s)```.*?```", "")
                .replaceAll("(?m)^(?! {4}).*\n", "");
    }

    private Commands.Result run(String script) throws Exception {
        String program = Documents.blocks(PAGE, "java")
                .getFirst()
                .text()
                .replace(":6101", ":" + FreePorts.next())
                .replace(":6102", ":" + FreePorts.next());
        Files.writeString(home.resolve("FirstNode.java"), program);
        linkDependencies();
        Map<String, String> environment = Map.of(
                "PATH",
                Jvm.java().getParent() + ":/usr/bin:/bin",
                "LC_ALL",
                "C.UTF-8",
                "JDK_JAVA_OPTIONS",
                Jvm.OPTIONS);
        try (Commands commands = new Commands(home, List.of())) {
            return commands.run(environment, List.of("bash", "-ec", "mvn() { :; }\n" + script));
        }
    }

    /** Stands in for Maven: the library, Ratis, and the logger if the page has the one of this build. */
    private void linkDependencies() throws Exception {
        Path directory = Files.createDirectories(home.resolve("target/dependency"));
        String logger = Documents.blocks(PAGE, "xml")
                .getFirst()
                .text()
                .replaceAll("(?s).*<artifactId>(slf4j-\\w+)</artifactId>\\s*<version>(.*?)</version>.*", "$1-$2.jar");
        int number = 0;
        for (String entry : System.getProperty("java.class.path").split(File.pathSeparator, -1)) {
            Path path = Path.of(entry).toAbsolutePath();
            boolean isLibrary = entry.matches(".*/(ratis-|replication-core|bcprov|slf4j-api)[^/]*(/target/classes)?")
                    && !entry.endsWith("-tests.jar");
            if (isLibrary || path.getFileName().toString().equals(logger)) {
                Files.createSymbolicLink(directory.resolve(number++ + ".jar"), path);
            }
        }
    }
}
