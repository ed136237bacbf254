package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks the parts of the build that repeat a list from another file. */
class BuildTest {
    private static final String PROPERTY = "([a-z0-9]+(?:\\.[a-z0-9-]+)+)";
    /** A benchmark prints the options that it reads with these methods, so the documents name only some of them. */
    private static final String PRINTED_OPTION = "\\b(?:numbers?|rows|seconds|selected)\\(\\s*\"" + PROPERTY + "\"";

    /** Maven passes all properties to tests, but a profile that starts a program must list each one. */
    @ParameterizedTest
    @CsvSource({
        "ratis-manifest,    src/test/java/io/filereplication/simulation",
        "integration-tests, src/main/java/io/filereplication/benchmark",
        "replication-core,  src/test/java/io/filereplication/fuzz"
    })
    void everyDocumentedPropertyReachesTheProgramThatReadsIt(String module, String sources) throws IOException {
        String documents =
                Documents.read("docs/internals/campaigns.md") + Documents.read("docs/internals/benchmarks.md");
        Path directory = Documents.root().resolve(module).resolve(sources);
        List<String> properties = findIn(directory, "\"" + PROPERTY + "\"");
        properties.retainAll(find("(?:-D|`)" + PROPERTY, documents));
        properties.addAll(findIn(directory, PRINTED_OPTION));
        String pom = Documents.read(module + "/pom.xml");

        assertThat(properties)
                .as("the properties that %s/pom.xml must pass on and declare", module)
                .isNotEmpty()
                .isSubsetOf(find("-D" + PROPERTY + "=\\$\\{\\1}", pom))
                .isSubsetOf(find("<" + PROPERTY, pom));
    }

    @Test
    void theScriptAndTheWorkflowRunEveryStage() throws IOException {
        String script = Documents.read(".ci/run");
        List<String> stages = find("(?m)^stage_(\\w+)\\(", script);

        assertThat(find("(?m)^ *run(?:_beside)? (\\w+)$", script)).isEqualTo(stages);
        assertThat(Documents.read(".github/workflows/ci.yml")).contains("stage: " + stages);
    }

    @Test
    void eachSetOfSlowTestsRunsInExactlyOneStage() throws IOException {
        List<String> commands = find("(?m)^ *mvn (.*-Pslow,prebuilt.*)", Documents.read(".ci/run"));

        assertThat(find("<(skip\\w+Tests)>", Documents.read("pom.xml")))
                .isNotEmpty()
                .allSatisfy(skip -> assertThat(commands)
                        .filteredOn(command -> !command.contains("-D" + skip))
                        .hasSize(1));
        assertThat(commands)
                .as("the stage for all other modules")
                .filteredOn(command -> !command.contains("-pl"))
                .singleElement()
                .asString()
                .endsWith(" verify");
    }

    private static List<String> findIn(Path directory, String regex) throws IOException {
        List<String> properties = new ArrayList<>();
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path source : files.filter(BuildTest::isPartOfProgram).toList()) {
                properties.addAll(find(regex, Files.readString(source)));
            }
        }
        return properties;
    }

    private static boolean isPartOfProgram(Path source) {
        return Files.isRegularFile(source) && !source.toString().endsWith("Test.java");
    }

    private static List<String> find(String regex, String text) {
        return Pattern.compile(regex)
                .matcher(text)
                .results()
                .map(match -> match.group(1))
                .toList();
    }
}
