package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.contentOf;

import io.filereplication.pull.PullerStats;
import io.filereplication.serve.ServeStats;
import io.filereplication.testing.ApiList;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Checks the documents against the code: commands, Java snippets, settings, statistics, links and names of tests. */
class ReadmeTest {
    private static final Pattern LINK = Pattern.compile("\\]\\(([^)#:]*)(?:#([^)]*))?\\)");
    private static final Pattern HEADING = Pattern.compile("(?m)^#+ (.*)$");
    private static final Pattern MAVEN = Pattern.compile("(?m)^ *mvn .*$");
    private static final Pattern OPTION =
            Pattern.compile("(-P|-pl |-Dbenchmark=|-Dtest=|-Dit\\.test=)[':]?([A-Za-z0-9-]+(?:,[A-Za-z0-9-]+)*)");
    private static final String BENCHMARKS =
            "integration-tests/src/main/java/io/filereplication/benchmark/Benchmarks.java";
    private static final String PROJECTS = "integration-tests/examples";
    private static final Pattern TEST = Pattern.compile("@\\w*Test\\b");
    private static final Pattern ASSERTION = Pattern.compile("\\b(assert|await|refuse|check|succeeds)");
    private static final Pattern CONTRACT = Pattern.compile("(?m)^\\w.* extends (\\w+Contract) ");
    static final Pattern NAMED_TEST = Pattern.compile("`(\\w+(?:Test|IT))(?:\\.(\\w+))?`");

    @Test
    void ciRunsTheDemoAndTheTests() throws Exception {
        List<String> blocks = Documents.blocks(Documents.root().resolve("README.md"), "sh").stream()
                .map(Documents.Block::text)
                .toList();

        assertThat(blocks.get(0)).isEqualTo("mvn -B -ntp -q -Pdemo verify\n");
        assertThat(blocks.get(1)).isEqualTo("mvn -B -ntp verify\n");
        assertThat(Documents.read(".ci/run")).as("the commands in .ci/run").contains(blocks.get(0), blocks.get(1));
    }

    @Test
    void everyJavaBlockCompiles(@TempDir Path output) throws Exception {
        List<Documents.Block> blocks = new ArrayList<>();
        for (Path document : Documents.all()) {
            blocks.addAll(Documents.blocks(document, "java"));
        }
        // These are parts of compiled classes: see theCodeOfOneWriterIsThatOfTheExample.
        blocks.removeIf(block -> block.document().endsWith("docs/one-writer.md"));

        assertThat(blocks).hasSizeGreaterThanOrEqualTo(2);
        assertThat(blocks.stream().flatMap(block -> Snippets.complaints(block, output).stream()))
                .isEmpty();
    }

    /** {@link ExistingProgramIT} runs these lines. */
    @Test
    void theReadmeHasTheFirstSnippetOfEmbedding() throws Exception {
        assertThat(Documents.blocks(Documents.root().resolve("README.md"), "java"))
                .extracting(Documents.Block::text)
                .contains(ExistingProgram.snippet("FileReplicationServer.newBuilder()")
                        .text());
    }

    /** {@code .ci/example} runs the RocksDB example, and {@code EngineContract} runs both engines. */
    @Test
    void theCodeOfOneWriterIsThatOfTheExample() throws Exception {
        String sources = PROJECTS + "/rocksdb-failover/src/main/java/example/failover/";
        String example = (Documents.read(sources + "RocksEngine.java")
                        + Documents.read(sources + "Server.java")
                        + source("LuceneEngine"))
                .replaceAll("\\s+", " ");

        assertThat(Documents.blocks(Documents.root().resolve("docs/one-writer.md"), "java"))
                .isNotEmpty()
                .allSatisfy(block -> assertThat(example).contains(block.text().replaceAll("\\s+", " ")));
    }

    @Test
    void theFiguresOfTheReadmeAreThoseOfPerformance() throws Exception {
        String performance = Documents.read("docs/performance.md");
        // A cell may have a range, whose two ends are separate rows there.
        List<String> ratios = Pattern.compile("(\\d+\\.\\d+)×")
                .matcher(Documents.read("README.md"))
                .results()
                .map(ratio -> ratio.group(1))
                .toList();

        assertThat(ratios)
                .hasSize(2)
                .allMatch(ratio -> performance.contains("| " + ratio + " (")
                        || performance.contains("| " + ratio + " |")
                        || performance.contains(" " + ratio + " times as fast"));
    }

    @Test
    void theLatencyOfAPutIsThatOfPerformance() throws Exception {
        Matcher latency = Pattern.compile("A put of 4 KiB \\[(takes \\d+ ms)]").matcher(Documents.read("README.md"));

        assertThat(latency.find()).isTrue();
        assertThat(Documents.read("docs/performance.md"))
                .contains("put of 4 KiB in an idle group of three " + latency.group(1));
    }

    @Test
    void theCostOfANodeIsThatOfPerformance() throws Exception {
        Matcher cost = Pattern.compile("(\\d+) threads and (\\d+ MiB)").matcher(Documents.read("README.md"));

        assertThat(cost.find()).isTrue();
        assertThat(Documents.read("docs/performance.md"))
                .contains("| threads | " + cost.group(1) + " |", "| resident memory | " + cost.group(2) + " |");
    }

    @Test
    void theExamplesAndTheDocumentsImportOnlyTheApi() throws Exception {
        List<String> api =
                ApiList.names().stream().map(name -> name.replace('$', '.')).toList();
        try (Stream<Path> examples = Files.list(
                        Documents.root().resolve("integration-tests/src/main/java/io/filereplication/example"));
                Stream<Path> projects = Files.walk(Documents.root().resolve(PROJECTS))
                        .filter(file -> file.toString().endsWith(".java"))) {
            for (Path source : Stream.concat(Stream.concat(examples, projects), Documents.all().stream())
                    .toList()) {
                assertThat(Pattern.compile("(?m)^import (io\\.filereplication[.\\w]+);$")
                                .matcher(Files.readString(source))
                                .results()
                                .map(imported -> imported.group(1)))
                        .as(source.toString())
                        .isSubsetOf(api);
            }
        }
    }

    @Test
    void theManualAndTheExamplesDependOnThisVersion() throws Exception {
        String version = Documents.read("pom.xml").split("</?version>", 3)[1];

        for (String file : List.of(
                "README.md",
                "docs/node.md",
                PROJECTS + "/large-values/pom.xml",
                PROJECTS + "/lucene-search/pom.xml",
                PROJECTS + "/parquet-store/pom.xml",
                PROJECTS + "/rocksdb-failover/pom.xml",
                PROJECTS + "/spring-models/pom.xml",
                PROJECTS + "/sqlite-failover/pom.xml")) {
            assertThat(Documents.read(file))
                    .containsIgnoringWhitespaces("ratis-manifest</artifactId><version>" + version + "</version>");
        }
        assertThat(Documents.read("docs/advanced-embedding.md")).contains(":ratis-manifest:" + version + '"');
    }

    @ParameterizedTest
    @ValueSource(strings = {"javadoc/overview.html", "java/io/filereplication/manifest/Manifest.java"})
    void theExampleInTheJavadocCompiles(String source, @TempDir Path output) throws Exception {
        assertThat(Snippets.complaints(Documents.javadocBlock("ratis-manifest/src/main/" + source), output))
                .isEmpty();
    }

    /** Checks that the test above can fail. */
    @Test
    void noticesJavaThatDoesNotCompile(@TempDir Path output) {
        Documents.Block wrong = new Documents.Block(Path.of("README.md"), "", 40, "\nfiles.put(1);\n");

        assertThat(Snippets.complaints(wrong, output))
                .singleElement()
                .asString()
                .startsWith("README.md:42 ");
    }

    /** {@code -Dreadme.update} writes the table into the document. */
    @Test
    void tableOfSettingsIsThatOfTheConfigKeys() throws Exception {
        if (System.getProperty("readme.update") != null) {
            Documents.replaceSection("docs/reference.md", "settings", SettingsTable.generate());
        }

        assertThat(Documents.section("docs/reference.md", "settings"))
                .as("the settings in docs/reference.md; CONTRIBUTING.md has the command that updates them")
                .isEqualTo(SettingsTable.generate());
    }

    @Test
    void namesEveryStatistic() throws Exception {
        List<String> documented = keysInJavadoc("pull/PullerStats.java");

        assertThat(documented).containsExactlyElementsOf(PullerStats.names());
    }

    @Test
    void namesEveryStatisticOfServing() throws Exception {
        List<String> documented = keysInJavadoc("serve/ServeStats.java");
        ServeStats none = new ServeStats(false, 0, 0, 0, 0, 0, 0, 0, 0, 0, Map.of(), Map.of(), Map.of(), 0, 0);

        assertThat(documented).containsExactlyElementsOf(none.toMap().keySet());
    }

    @Test
    void relativeLinksLeadToFilesAndHeadings() throws Exception {
        List<String> broken = new ArrayList<>();
        for (Path document : Documents.all()) {
            Matcher link = LINK.matcher(Files.readString(document));
            while (link.find()) {
                Path target = link.group(1).isEmpty() ? document : document.resolveSibling(link.group(1));
                if (!Files.exists(target)
                        || (link.group(2) != null && !anchors(target).contains(link.group(2)))) {
                    broken.add(document.getFileName() + " -> " + link.group());
                }
            }
        }

        assertThat(broken).isEmpty();
    }

    @Test
    void theManualDoesNotSendUsersToTheEdgeCases() throws Exception {
        Path root = Documents.root();
        List<Path> forUsers = List.of(root.resolve("docs"), root.resolve("README.md"), root.resolve("SECURITY.md"));

        assertThat(Documents.all())
                .filteredOn(page -> forUsers.stream().anyMatch(page::startsWith))
                .filteredOn(page -> !page.startsWith(root.resolve("docs/internals")))
                .isNotEmpty()
                .noneMatch(page -> contentOf(page.toFile()).contains("edge-cases.md"));
    }

    private static List<String> anchors(Path document) throws IOException {
        return HEADING.matcher(Files.readString(document))
                .results()
                .map(heading -> heading.group(1)
                        .toLowerCase(Locale.ROOT)
                        .replaceAll("[^a-z0-9 -]", "")
                        .replace(' ', '-'))
                .toList();
    }

    @Test
    void failuresAndWorkaroundsNameTestsThatCanFail() throws Exception {
        String pages = Documents.read("docs/internals/failures.md") + Documents.read("docs/internals/ratis.md");

        assertThat(NAMED_TEST.matcher(pages).results().count()).isGreaterThan(80);
        assertThat(unknownTests(pages)).isEmpty();
    }

    /** Checks that the test above can fail. */
    @Test
    void noticesTestsThatDoNotExist() throws Exception {
        assertThat(unknownTests("`ReadmeTest`, `ReadmeTest.everyJavaBlockCompiles`, `ReadmeTest.gone`, `GoneIT`"))
                .containsExactly("`ReadmeTest.gone`", "`GoneIT`");
    }

    @Test
    void noticesClassesWithoutATest() {
        String test = "    @Test\n    void works() {\n        assertThat(1).isOne();\n    }\n";

        assertThat(hasTestThatCanFail(test)).isTrue();
        assertThat(hasTestThatCanFail(test.replace("assertThat(1).isOne()", "work()")))
                .isFalse();
        assertThat(hasTestThatCanFail(test.replace("@Test", "@Disabled"))).isFalse();
    }

    private static boolean hasTestThatCanFail(String source) {
        Matcher test = TEST.matcher(source);
        return test.find() && ASSERTION.matcher(source).find(test.end());
    }

    private static List<String> unknownTests(String text) throws IOException {
        Map<String, String> sources = new HashMap<>();
        List<String> unknown = new ArrayList<>();
        Matcher test = NAMED_TEST.matcher(text);
        while (test.find()) {
            String source = sources.get(test.group(1));
            if (source == null) {
                source = source(test.group(1));
                sources.put(test.group(1), source);
            }
            if (!hasTestThatCanFail(source)
                    || (test.group(2) != null && !source.contains("void " + test.group(2) + "("))) {
                unknown.add(test.group());
            }
        }
        return unknown;
    }

    /** CI does not run these commands: benchmarks, single tests, profiles. */
    @Test
    void mavenCommandsNameTestsProfilesModulesAndBenchmarksThatExist() throws Exception {
        String poms = Documents.read("pom.xml")
                + Documents.read(".mvn/static-checks.xml")
                + Documents.read("replication-core/pom.xml")
                + Documents.read("ratis-manifest/pom.xml")
                + Documents.read("integration-tests/pom.xml");
        List<String> unknown = new ArrayList<>();
        int commands = 0;
        for (Path document : Documents.all()) {
            Matcher command = MAVEN.matcher(Files.readString(document));
            while (command.find()) {
                commands++;
                Matcher option = OPTION.matcher(command.group());
                while (option.find()) {
                    for (String name : option.group(2).split(",", -1)) {
                        if (!exists(option.group(1), name, poms)) {
                            unknown.add(document.getFileName() + ": " + option.group());
                        }
                    }
                }
            }
        }

        assertThat(unknown).isEmpty();
        assertThat(commands).isGreaterThan(10);
    }

    private static boolean exists(String option, String name, String poms) throws IOException {
        return switch (option) {
            case "-P" -> poms.contains("<id>" + name + "</id>");
            case "-pl " -> poms.contains("<artifactId>" + name + "</artifactId>");
            case "-Dbenchmark=" -> Documents.read(BENCHMARKS).contains("case \"" + name + "\" ->");
            default -> !source(name).isEmpty();
        };
    }

    private static List<String> keysInJavadoc(String source) throws IOException {
        Documents.Block keys = Documents.javadocBlock("replication-core/src/main/java/io/filereplication/" + source);
        return List.of(keys.text().strip().split(",\\s+"));
    }

    /**
     * Returns the source of a test class, and of the contract whose tests it inherits. Empty if there is no such class.
     */
    static String source(String testClass) throws IOException {
        for (String module : List.of("replication-core", "ratis-manifest", "integration-tests")) {
            try (Stream<Path> files = Files.walk(Documents.root().resolve(module + "/src/test/java"))) {
                Path found = files.filter(file -> file.endsWith(testClass + ".java"))
                        .findFirst()
                        .orElse(null);
                if (found != null) {
                    String source = Files.readString(found);
                    Matcher contract = CONTRACT.matcher(source);
                    return contract.find() ? source + source(contract.group(1)) : source;
                }
            }
        }
        return "";
    }
}
