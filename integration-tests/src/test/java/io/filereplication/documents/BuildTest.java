package io.filereplication.documents;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks the stages and tiers of CI, and the parts of the build that repeat a list from another file. */
class BuildTest {
    private static final String OLDER_RATIS = "-Dratis.version=3.3.0";
    private static final String PROPERTY = "([a-z0-9]+(?:\\.[a-z0-9-]+)+)";
    /** A benchmark prints the options that it reads with these methods, so the documents name only some of them. */
    private static final String PRINTED_OPTION = "\\b(?:numbers?|rows|seconds|selected)\\(\\s*\"" + PROPERTY + "\"";

    /** The tags of tests that an ordinary user's first tier leaves out. */
    private static final String OTHER_TAG = "@Tag\\(\"(?:long|root)\"\\)";

    private static final String NEEDS_GCC = """
            <skipped type="org.opentest4j.TestAbortedException"><![CDATA[org.opentest4j.TestAbortedException: \
            Assumption failed: needs gcc
            \tat org.junit.jupiter.api.Assumptions.assumeTrue(Assumptions.java:1)
            ]]></skipped>""";

    /** The time of the jars of each version. */
    private static final Map<String, String> OUTPUT_TIMESTAMPS = Map.of("3.0.0", "2026-01-01T00:00:00Z");

    @TempDir
    Path checkout;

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
        List<String> properties = findIn(directory, BuildTest::isPartOfProgram, "\"" + PROPERTY + "\"");
        properties.retainAll(find("(?:-D|`)" + PROPERTY, documents));
        properties.addAll(findIn(directory, BuildTest::isPartOfProgram, PRINTED_OPTION));
        String pom = Documents.read(module + "/pom.xml");

        assertThat(properties)
                .as("the properties that %s/pom.xml must pass on and declare", module)
                .isNotEmpty()
                .isSubsetOf(find("-D" + PROPERTY + "=\\$\\{\\1}", pom))
                .isSubsetOf(find("<" + PROPERTY, pom));
    }

    /** The launcher tells jars apart by their size and time, so an archive of classes could outlive its jar. */
    @Test
    void eachVersionHasItsOwnTime() throws IOException {
        String pom = Documents.read("pom.xml");
        String version = find("<version>(.+)</version>", pom).getFirst();
        String time = find("<project.build.outputTimestamp>(.+)</", pom).getFirst();

        assertThat(OUTPUT_TIMESTAMPS)
                .as("set project.build.outputTimestamp to the day of the release, and add it to OUTPUT_TIMESTAMPS")
                .containsEntry(version, time);
        assertThat(OUTPUT_TIMESTAMPS.values()).doesNotHaveDuplicates();
    }

    @Test
    void theScriptAndTheWorkflowRunEveryStage() throws IOException {
        String script = Documents.read(".ci/run");
        List<String> stages = find("(?m)^stage_(\\w+)\\(", script);

        assertThat(find("(?m)^ *run(?:_beside)? (\\w+)$", script)).isEqualTo(stages);
        assertThat(Documents.read(".github/workflows/ci.yml")).contains("stage: " + stages);
    }

    @ParameterizedTest
    @CsvSource({"'', '-Pslow,prebuilt '", "all, '-Pslow,prebuilt,all '"})
    @EnabledOnOs(OS.LINUX)
    void eachSetOfSlowTestsRunsInExactlyOneStage(String arguments, String profiles) throws Exception {
        List<String> commands = runScript(arguments).stream()
                .filter(command -> command.contains("prebuilt") && !command.contains(OLDER_RATIS))
                .toList();

        assertThat(commands).allMatch(command -> command.contains(profiles));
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
                .contains(" verify ");
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void theSecondTierRunsExistingTestsOnTheOlderRatis() throws Exception {
        assertThat(runScript("")).noneMatch(command -> command.contains(OLDER_RATIS));
        List<String> commands = runScript("all").stream()
                .filter(command -> command.contains(OLDER_RATIS))
                .toList();

        // Maven ignores a name that matches no class, if another one matches.
        assertThat(find("[=,](\\w+(?:Test|IT))\\b", String.join("\n", commands)))
                .contains("FullDisksIT")
                .allSatisfy(test -> assertThat(ReadmeTest.source(test)).contains("class " + test));
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void allChangesOnlyTheTierOfTheSelectedStages() throws Exception {
        List<String> first = runScript("test examples library");

        assertThat(first).hasSize(3).noneMatch(command -> command.contains("all"));
        assertThat(runScript("test all examples library"))
                .containsExactly(first.get(0), "example all", first.get(2).replace("prebuilt", "prebuilt,all"));
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void theScriptAddsUpTheProcessorTimesOfEachClassAndTier() throws Exception {
        runScript("all examples");
        runScript("all examples");

        assertThat(checkout.resolve("output"))
                .content()
                .containsSubsequence(" 61.0 s  AnIT (second tier)", " 1.5 s  AnIT (first tier)")
                .contains("1 min 01 s in the second");
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void theScriptListsTheSkippedTestsOfEachStageButNotOfAnEarlierRun() throws Exception {
        write("module/target/surefire-reports/TEST-a.DurabilityTest.xml", report("DurabilityTest", NEEDS_GCC));
        write("reports/1/surefire-reports/TEST-a.OneTest.xml", report("OneTest", NEEDS_GCC));
        write("reports/2/surefire-reports/TEST-a.OneTest.xml", report("OneTest", """
                <skipped type="org.opentest4j.TestAbortedException"><![CDATA[org.opentest4j.TestAbortedException:\s
                assumption was not met due to: [only root]\s
                Expecting value to be true but was false
                \tat a.OneTest.skips(OneTest.java:1)
                ]]></skipped>"""));
        write("reports/2/failsafe-reports/TEST-a.TwoIT.xml", report("TwoIT", "<skipped message=\"Not on Linux\"/>"));

        runScript("test integration");

        assertThat(checkout.resolve("output")).content().contains("""

                        Skipped tests:
                        OneTest.skips: [only root] Expecting value to be true but was false
                        OneTest.skips: needs gcc
                        TwoIT.skips: Not on Linux

                        """);
    }

    @ParameterizedTest
    @CsvSource({"library, surefire, DurabilityTest", "integration, failsafe, RollingUpgradeIT"})
    @EnabledOnOs(OS.LINUX)
    void theScriptFailsIfARequiredTestIsSkipped(String stage, String plugin, String test) throws Exception {
        assertThat(ReadmeTest.source(test)).contains("class " + test);
        write("reports/2/" + plugin + "-reports/TEST-a." + test + ".xml", report(test, NEEDS_GCC));

        runScript(stage, 1);

        assertThat(checkout.resolve("output"))
                .content()
                .contains("FAILED: a required test was skipped: " + test + ".skips: needs gcc\n");
    }

    /** Returns a report in Surefire's format, with one test that passes and one that is skipped. */
    private static String report(String test, String skipped) {
        return """
                <testsuite name="a.%1$s" tests="2" errors="0" skipped="1" failures="0">
                  <testcase name="passes" classname="a.%1$s" time="0.1"/>
                  <testcase name="skips(int)[1]" classname="a.%1$s" time="0.0">
                    %2$s
                  </testcase>
                </testsuite>
                """.formatted(test, skipped);
    }

    /** A test with any other tag would run with the quick tests. */
    @Test
    void eachTagBelongsToATier() throws IOException {
        List<String> tags = new ArrayList<>();
        for (String module : find("<module>([\\w-]+)</module>", Documents.read("pom.xml"))) {
            tags.addAll(findInTests(module, "(?m)^ *@Tag\\(\"(.*)\"\\)"));
        }

        assertThat(tags).containsOnly("slow", "root", "long");
        assertThat(find("<(?:excludedG|g)roups>(.+)</", Documents.read("pom.xml")))
                .as("the tags that the build excludes, that \"slow\" runs and excludes, and that \"all\" runs")
                .containsExactly("slow,root,long", "slow,root", "long", "slow,root,long");
    }

    @Test
    void eachInvariantHasATestInTheFirstTier() throws IOException {
        List<String> rows = find("(?m)^(\\|.*`\\w+(?:Test|IT)\\b.*)$", Documents.read("docs/internals/failures.md"));

        assertThat(rows)
                .hasSizeGreaterThan(40)
                .allSatisfy(row -> assertThat(namesATestOfTheFirstTier(row))
                        .as("one of these tests has no tag \"long\" or \"root\"")
                        .isTrue());
    }

    /** Checks that the test above can fail. */
    @ParameterizedTest
    @CsvSource({
        "`SizingIT`, false",
        "`SizingIT.aLogEntryNeedsTheStatedHeap`, false",
        "`RollingUpgradeIT.aLostFileDoesNotBlockARemovalBesideAMemberOfTheNewestRelease`, false",
        "`RollingUpgradeIT.theNodesOfTheNewestReleaseAreUpgradedInTurnAndGoBack`, true",
        "`SizingIT` `GroupSimulationTest`, true",
        "`StoredDataTest`, true"
    })
    void findsTheTierOfATest(String names, boolean isFirst) throws IOException {
        assertThat(namesATestOfTheFirstTier(names)).isEqualTo(isFirst);
    }

    @Test
    void aTestReadsEachPropertyOfTheNightlyRun() throws IOException {
        List<String> properties = new ArrayList<>(findInTests("ratis-manifest", "\"" + PROPERTY + "\""));
        properties.addAll(findInTests("integration-tests", "\"" + PROPERTY + "\""));

        assertThat(find("-D" + PROPERTY, Documents.read(".github/workflows/ci.yml")))
                .isNotEmpty()
                .isSubsetOf(properties);
    }

    /** A class that is named without a method must belong to the first tier as a whole. */
    private static boolean namesATestOfTheFirstTier(String text) throws IOException {
        Matcher test = ReadmeTest.NAMED_TEST.matcher(text);
        while (test.find()) {
            String tagged = test.group(2) == null
                    ? "(?m)^ *(" + OTHER_TAG + ")"
                    : "(?m)^(" + OTHER_TAG + "| +" + OTHER_TAG + "(?:\n.+)*?\n +void " + test.group(2) + "\\()";
            if (find(tagged, ReadmeTest.source(test.group(1))).isEmpty()) {
                return true;
            }
        }
        return false;
    }

    private List<String> runScript(String arguments) throws Exception {
        return runScript(arguments, 0);
    }

    /**
     * Runs .ci/run as an ordinary user would, and returns its calls of a fake Maven and a fake .ci/example. Call number
     * N of Maven produces the files in {@code reports/N}.
     */
    private List<String> runScript(String arguments, int exitCode) throws Exception {
        Path calls = Files.writeString(checkout.resolve("calls"), "");
        Files.createDirectories(checkout.resolve("module/target"));
        writeScript(".ci/run", Documents.read(".ci/run"));
        writeScript(".ci/example", """
                echo example "$@" >> calls
                printf '%s\\n' '1000 first AnIT -' '500 first AnIT a' '61000 second AnIT b' >> module/target/processor-times
                """);
        writeScript("bin/mvn", """
                #!/bin/sh
                echo "$@" >> calls
                reports=reports/$(grep -c . calls)
                [ ! -d "$reports" ] || cp -R "$reports/." module/target
                """);
        writeScript("bin/id", "#!/bin/sh\necho 1000\n");
        Path output = checkout.resolve("output");
        Process script = new ProcessBuilder("bash", "-c", "PATH=$PWD/bin:$PATH exec bash .ci/run " + arguments)
                .directory(checkout.toFile())
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
        try {
            assertThat(script.waitFor(2, TimeUnit.MINUTES)).isTrue();
            assertThat(script.exitValue()).as(Files.readString(output)).isEqualTo(exitCode);
        } finally {
            script.destroyForcibly();
        }
        return Files.readAllLines(calls);
    }

    private Path write(String name, String text) throws IOException {
        Path file = checkout.resolve(name);
        Files.createDirectories(file.getParent());
        return Files.writeString(file, text);
    }

    private void writeScript(String name, String text) throws IOException {
        Files.setPosixFilePermissions(write(name, text), PosixFilePermissions.fromString("rwx------"));
    }

    private static List<String> findInTests(String module, String regex) throws IOException {
        return findIn(Documents.root().resolve(module + "/src/test/java"), Files::isRegularFile, regex);
    }

    private static List<String> findIn(Path directory, Predicate<Path> isSource, String regex) throws IOException {
        List<String> found = new ArrayList<>();
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path source : files.filter(isSource).toList()) {
                found.addAll(find(regex, Files.readString(source)));
            }
        }
        return found;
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
