package io.filereplication;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.testing.ApiList;
import java.io.IOException;
import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Contents of the built jars: the libraries, the command line, and the sources and Javadoc of a release. */
class PublishedJarsIT {
    private static final Pattern UNLINKED_TYPE = Pattern.compile("(io\\.filereplication[.a-z0-9]*\\.[A-Z]\\w+)");
    private static final Pattern LINK = Pattern.compile("<a href=\"((?:[^\"#:]+\\.html)?)(?:#|(?=\"))([^\"]*)\"");

    @ParameterizedTest
    @CsvSource({
        "replication-core, io.filereplication.core, io/filereplication/pull/Puller.class",
        "ratis-manifest, io.filereplication.ratis, io/filereplication/node/command/ControlServer.class"
    })
    void aJarHasAModuleNameItsLicenceAndItsClasses(String module, String name, String publicClass) throws Exception {
        try (JarFile jar = jar(module, ".jar")) {
            assertThat(jar.getManifest().getMainAttributes().getValue("Automatic-Module-Name"))
                    .isEqualTo(name);
            assertThat(names(jar))
                    .contains("META-INF/LICENSE", publicClass)
                    .noneMatch(each -> each.matches(".*/(cli/.*|node/(config|http)/.*|node/\\w+\\.class)"));
        }
    }

    /** Only the profile "release" builds these jars. docs/internals/releases.md has the command. */
    @ParameterizedTest
    @CsvSource({
        "replication-core, io/filereplication/pull/Puller",
        "ratis-manifest, io/filereplication/plugin/FileReplicationPlugin"
    })
    @EnabledIfSystemProperty(named = "release", matches = "true")
    void aReleaseHasSourcesAndJavadocOfEachJar(String module, String publicType) throws Exception {
        try (JarFile sources = jar(module, "-sources.jar");
                JarFile javadoc = jar(module, "-javadoc.jar")) {
            assertThat(names(sources)).contains("META-INF/LICENSE", publicType + ".java");
            assertThat(names(javadoc)).contains("index.html", publicType + ".html");
        }
    }

    @ParameterizedTest
    @CsvSource({"replication-core", "ratis-manifest"})
    @EnabledIfSystemProperty(named = "release", matches = "true")
    void theJavadocShowsOnlyTheApiAndHasNoBrokenLink(String module) throws Exception {
        Map<String, String> pages = javadocPages(module);
        List<String> api = ApiList.names().stream()
                .map(name -> name.replace('.', '/').replaceFirst("\\$.*", ""))
                .filter(type -> module.equals("ratis-manifest")
                        || Files.exists(Path.of("..", module, "src/main/java", type + ".java")))
                .toList();

        assertThat(pages.keySet().stream()
                        .filter(page -> page.matches("io/[a-z0-9/]+/[A-Z]\\w+\\.html"))
                        .map(page -> page.replace(".html", "")))
                .containsExactlyInAnyOrderElementsOf(api);
        List<String> wrong = new ArrayList<>();
        pages.forEach((name, page) -> {
            // Javadoc writes the full name of a type that has no page.
            UNLINKED_TYPE
                    .matcher(page)
                    .results()
                    .filter(type -> !api.contains(type.group(1).replace('.', '/')))
                    .forEach(type -> wrong.add(name + " names " + type.group(1)));
            LINK.matcher(page)
                    .results()
                    .filter(link -> !leadsSomewhere(URI.create(name), link.group(1), link.group(2), pages))
                    .forEach(link -> wrong.add(name + " has " + link.group()));
        });
        // The puller was released with an internal interface.
        assertThat(wrong)
                .filteredOn(each -> !each.endsWith(" names io.filereplication.store.StoreHost"))
                .isEmpty();
    }

    private static boolean leadsSomewhere(URI from, String file, String anchor, Map<String, String> pages) {
        String target = pages.get((file.isEmpty() ? from : from.resolve(file)).toString());
        String id = URLDecoder.decode(anchor, StandardCharsets.UTF_8)
                .replace("<", "&lt;")
                .replace(">", "&gt;");
        return target != null && (anchor.isEmpty() || target.contains("id=\"" + id + "\""));
    }

    @Test
    @EnabledIfSystemProperty(named = "release", matches = "true")
    void theFirstPageOfTheJavadocLeadsFromTheNodeAndTheServerToTheFiles() throws Exception {
        assertThat(javadocPages("ratis-manifest").get("index.html"))
                .containsSubsequence(
                        "plugin/FileReplicationNode.html",
                        "plugin/FileReplicationServer.html#newBuilder()",
                        "/FileReplication.html");
    }

    @Test
    @EnabledIfSystemProperty(named = "release", matches = "true")
    void theJavadocSeparatesThePackagesToStartWithFromTheAdvancedOnes() throws Exception {
        String page = javadocPages("ratis-manifest").get("index.html");

        assertThat(page)
                .containsSubsequence(">Start here</button>", ">Advanced</button>")
                .doesNotContain("Other Packages");
        assertThat(packagesOfTab(page, 1))
                .containsExactly("io.filereplication", "io.filereplication.client", "io.filereplication.plugin");
        assertThat(packagesOfTab(page, 2)).contains("io.filereplication.pull");
    }

    private static List<String> packagesOfTab(String page, int tab) {
        return Pattern.compile("all-packages-table-tab" + tab + "[^>]*><a [^>]*>([.\\w]+)</a>")
                .matcher(page)
                .results()
                .map(row -> row.group(1))
                .toList();
    }

    private static Map<String, String> javadocPages(String module) throws IOException {
        Map<String, String> pages = new TreeMap<>();
        try (JarFile javadoc = jar(module, "-javadoc.jar")) {
            for (String name : names(javadoc)) {
                if (name.endsWith(".html")) {
                    pages.put(name, text(javadoc, name));
                }
            }
        }
        return pages;
    }

    @Test
    void theCommandLinesJarRunsAndCarriesWhatItBundlesWithItsLicences() throws Exception {
        try (JarFile jar = jar("ratis-manifest", "-cli.jar")) {
            assertThat(jar.getManifest().getMainAttributes().getValue("Main-Class"))
                    .isEqualTo("io.filereplication.cli.Main");
            assertThat(services(jar, "org.apache.ratis.metrics.MetricRegistries"))
                    .endsWith("org.apache.ratis.metrics.impl.MetricRegistriesImpl");
            assertThat(services(jar, "org.slf4j.spi.SLF4JServiceProvider"))
                    .isEqualTo("org.slf4j.simple.SimpleServiceProvider");
            for (String bundled : List.of("ratis-server", "ratis-thirdparty-misc")) {
                assertThat(names(jar))
                        .contains("META-INF/licenses/" + bundled + "/META-INF/LICENSE")
                        .contains("META-INF/licenses/" + bundled + "/META-INF/NOTICE");
            }
            assertThat(names(jar))
                    .contains(
                            "io/filereplication/node/http/runbook.html",
                            "META-INF/LICENSE",
                            "META-INF/maven/org.apache.ratis/ratis-server/pom.properties",
                            "META-INF/licenses/progressbar/LICENSE",
                            "META-INF/licenses/jline/LICENSE")
                    .noneMatch(name -> name.startsWith("META-INF/") && name.endsWith(".SF"));
        }
    }

    /** A fixed time makes builds reproducible. docs/internals/releases.md has the command that compares two builds. */
    @ParameterizedTest
    @CsvSource({"replication-core, .jar", "ratis-manifest, .jar", "ratis-manifest, -cli.jar"})
    void everyEntryOfAJarHasTheOneTimeThatTheProjectGives(String module, String suffix) throws Exception {
        try (JarFile jar = jar(module, suffix)) {
            assertThat(jar.stream())
                    .isNotEmpty()
                    .allSatisfy(
                            entry -> assertThat(entry.getTimeLocal()).isEqualTo(LocalDateTime.of(2026, 1, 1, 0, 0)));
        }
    }

    private static List<String> names(JarFile jar) {
        return jar.stream().map(entry -> entry.getName()).toList();
    }

    private static String services(JarFile jar, String service) throws IOException {
        return text(jar, "META-INF/services/" + service).strip();
    }

    private static String text(JarFile jar, String name) throws IOException {
        return new String(jar.getInputStream(jar.getEntry(name)).readAllBytes(), StandardCharsets.UTF_8);
    }

    private static JarFile jar(String module, String ending) throws IOException {
        Pattern name = Pattern.compile(module + "-[0-9.]+(-SNAPSHOT)?" + Pattern.quote(ending));
        try (Stream<Path> files = Files.list(Path.of("..").resolve(module + "/target"))) {
            return new JarFile(files.filter(
                            file -> name.matcher(file.getFileName().toString()).matches())
                    .findFirst()
                    .orElseThrow(() -> new IllegalStateException(
                            "There is no " + module + ending + ": mvn package makes it, for a release with -Prelease"))
                    .toFile());
        }
    }
}
