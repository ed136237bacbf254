package io.filereplication;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.xpath.XPathFactory;
import javax.xml.xpath.XPathNodes;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.w3c.dom.Node;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Builds the bundle for Maven Central in a copy of the sources, with a throw-away key, and checks it. It needs
 * {@code mvn} and GnuPG on the {@code PATH}, and leaves the bundle in {@code target/throw-away-bundle.zip}.
 */
@Tag("long")
@EnabledIfSystemProperty(named = "release", matches = "true")
class BundleIT {
    private static final String COMMAND = "mvn -B -ntp -Plibrary,release,publish clean verify";
    private static final String PASSPHRASE = "throw-away";
    private static final String PARENT = "file-replication-parent";
    private static final List<String> LIBRARIES = List.of("replication-core", "ratis-manifest");
    private static final Map<String, String> CHECKSUMS = Map.of(".md5", "MD5", ".sha1", "SHA-1", ".sha256", "SHA-256");
    private static final Map<String, String> OWNER = Map.of(
            "publish.url", "https://project.example/home",
            "publish.source", "https://source.example/files.git",
            "publish.maintainer", "Example & Example",
            "publish.email", "maintainer@project.example",
            "publish.security", "mailto:security@project.example");

    @TempDir
    static Path sources;

    @TempDir
    static Path keys;

    @TempDir
    static Path bundle;

    @TempDir
    static Path logs;

    private static String group;
    private static String version;

    @BeforeAll
    static void buildTheBundle() throws Exception {
        copy(Path.of(".."), sources, Set.of(".git", "target"));
        Node pom = project(sources.resolve("pom.xml"));
        group = text(pom, "groupId");
        version = text(pom, "version");
        run(0, "gpg", "--batch", "--passphrase", PASSPHRASE, "--quick-generate-key", "key@project.example", "ed25519");

        maven(0, COMMAND, OWNER);

        Path zip = Files.copy(
                sources.resolve("target/file-replication-" + version + "-bundle.zip"),
                Path.of("target", "throw-away-bundle.zip"),
                StandardCopyOption.REPLACE_EXISTING);
        try (FileSystem entries = FileSystems.newFileSystem(zip)) {
            copy(entries.getPath("/"), bundle, Set.of());
        }
    }

    @AfterAll
    static void stopTheKeysAgent() throws Exception {
        run(0, "gpgconf", "--kill", "all");
    }

    @ParameterizedTest
    @ValueSource(strings = {"docs/internals/releases.md", ".github/workflows/bundle.yml"})
    void theOwnerRunsTheTestedCommand(String file) throws IOException {
        assertThat(Files.readString(sources.resolve(file))).contains(COMMAND + "\n");
    }

    @Test
    void theBundleHasOnlyTheParentAndTheLibraries() throws IOException {
        List<Path> expected = new ArrayList<>();
        for (Path file : signedFiles()) {
            expected.addAll(List.of(file, Path.of(file + ".asc")));
            CHECKSUMS.keySet().forEach(suffix -> expected.add(Path.of(file + suffix)));
        }

        try (Stream<Path> files = Files.walk(bundle)) {
            assertThat(files.filter(Files::isRegularFile)).containsExactlyInAnyOrderElementsOf(expected);
        }
    }

    @Test
    void eachFileMatchesItsSignatureAndItsChecksums() throws Exception {
        for (Path file : signedFiles()) {
            run(0, "gpg", "--batch", "--verify", file + ".asc", file.toString());
            for (Map.Entry<String, String> checksum : CHECKSUMS.entrySet()) {
                assertThat(Path.of(file + checksum.getKey())).hasContent(digest(checksum.getValue(), file));
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = PARENT)
    @FieldSource("LIBRARIES")
    void aPomIsFlatAndHasTheFieldsThatTheRegistryRequires(String artifact) throws Exception {
        Node pom = project(file(artifact, ".pom"));
        Node original = project(sources.resolve(artifact.equals(PARENT) ? "pom.xml" : artifact + "/pom.xml"));

        assertThat(text(pom, "groupId")).isEqualTo(group);
        assertThat(text(pom, "version")).isEqualTo(version);
        for (String field : List.of("artifactId", "name", "description")) {
            assertThat(text(pom, field)).isNotBlank().isEqualToNormalizingWhitespace(text(original, field));
        }
        assertThat(text(pom, "url")).isEqualTo(OWNER.get("publish.url"));
        assertThat(text(pom, "licenses/license/name")).isEqualTo("Apache-2.0");
        assertThat(text(pom, "licenses/license/url")).endsWith("/LICENSE-2.0.txt");
        assertThat(text(pom, "developers/developer/name")).isEqualTo(OWNER.get("publish.maintainer"));
        assertThat(text(pom, "developers/developer/email")).isEqualTo(OWNER.get("publish.email"));
        assertThat(text(pom, "scm/url")).isEqualTo(OWNER.get("publish.source"));
        assertThat(List.of(text(pom, "scm/connection"), text(pom, "scm/developerConnection")))
                .containsOnly("scm:git:" + OWNER.get("publish.source"));
        assertThat(nodes(pom, "parent | modules | build | profiles | repositories | //dependency[not(version)]"))
                .isEmpty();
        assertThat(Files.readString(file(artifact, ".pom"))).doesNotContain("${", "test-jar", "<scope>test");
    }

    @ParameterizedTest
    @FieldSource("LIBRARIES")
    void flatteningKeepsTheScopesAndTheOptionalDependencies(String library) throws Exception {
        assertThat(dependencies(file(library, ".pom")))
                .isNotEmpty()
                .isEqualTo(dependencies(sources.resolve(library + "/pom.xml")));
    }

    @ParameterizedTest
    @FieldSource("LIBRARIES")
    void anSbomNamesTheLibraryAndItsDependenciesWithoutThoseOfTests(String library) throws Exception {
        JsonNode sbom = sbom(library);
        Map<String, JsonNode> components = index(sbom.get("components"), "name");

        assertThat(sbom.get("bomFormat").asString()).isEqualTo("CycloneDX");
        assertThat(sbom.at("/metadata/component/purl").asString())
                .isEqualTo("pkg:maven/" + group + "/" + library + "@" + version + "?type=jar");
        assertThat(sbom.at("/metadata/component/externalReferences").findValuesAsString("url"))
                .contains(OWNER.get("publish.url"), OWNER.get("publish.source"), OWNER.get("publish.security"));
        assertThat(components).containsKey("bcprov-jdk18on");
        dependencies(file(library, ".pom"))
                .forEach((name, use) -> assertThat(
                                components.get(name).path("scope").asString())
                        .as(name)
                        .isEqualTo(use.isOptional() ? "optional" : "required"));
        assertThat(sbom.toString()).doesNotContain("${", "junit", "test-jar");
    }

    @Test
    void theSbomHasTheHashOfTheCoreInTheBundle() throws Exception {
        JsonNode core = index(sbom("ratis-manifest").get("components"), "name").get("replication-core");

        assertThat(index(core.get("hashes"), "alg")
                        .get("SHA-256")
                        .get("content")
                        .asString())
                .isEqualTo(digest("SHA-256", file("replication-core", ".jar")));
    }

    @Test
    void theBuildNamesEachMissingPropertyBeforeItCompiles() throws Exception {
        // Overrides the values that the owner may have written into the POM.
        Map<String, String> empty = new TreeMap<>(OWNER);
        empty.replaceAll((name, value) -> "");

        assertThat(maven(1, COMMAND, empty))
                .contains(OWNER.keySet().stream()
                        .map(name -> "Set " + name + " to ")
                        .toList())
                .contains("releases.md")
                .doesNotContain("Compiling");
    }

    @Test
    void theBuildNamesTheMissingProfile() throws Exception {
        assertThat(maven(1, "mvn -B -ntp -Ppublish validate", OWNER)).contains("Use -Plibrary,release,publish");
    }

    private static List<Path> signedFiles() {
        List<Path> files = new ArrayList<>(List.of(file(PARENT, ".pom")));
        for (String library : LIBRARIES) {
            for (String suffix : List.of(".pom", ".jar", "-sources.jar", "-javadoc.jar", "-cyclonedx.json")) {
                files.add(file(library, suffix));
            }
        }
        return files;
    }

    private static Path file(String artifact, String suffix) {
        return bundle.resolve(Path.of(group.replace('.', '/'), artifact, version, artifact + "-" + version + suffix));
    }

    private static String digest(String algorithm, Path file) throws Exception {
        return HexFormat.of().formatHex(MessageDigest.getInstance(algorithm).digest(Files.readAllBytes(file)));
    }

    private static JsonNode sbom(String library) throws IOException {
        return new ObjectMapper().readTree(file(library, "-cyclonedx.json").toFile());
    }

    private static Map<String, JsonNode> index(JsonNode array, String key) {
        Map<String, JsonNode> items = new TreeMap<>();
        array.forEach(item -> items.put(item.get(key).asString(), item));
        return items;
    }

    record Use(String scope, boolean isOptional) {}

    /** The dependencies by their artifact ids, without those of tests. */
    private static Map<String, Use> dependencies(Path pom) throws Exception {
        Map<String, Use> uses = new TreeMap<>();
        for (Node dependency : nodes(project(pom), "dependencies/dependency[not(scope = 'test')]")) {
            String scope = text(dependency, "scope");
            boolean isOptional = Boolean.parseBoolean(text(dependency, "optional"));
            uses.put(text(dependency, "artifactId"), new Use(scope.isEmpty() ? "compile" : scope, isOptional));
        }
        return uses;
    }

    private static Node project(Path pom) throws Exception {
        return DocumentBuilderFactory.newDefaultInstance()
                .newDocumentBuilder()
                .parse(pom.toFile())
                .getDocumentElement();
    }

    private static String text(Node node, String path) throws Exception {
        return XPathFactory.newDefaultInstance().newXPath().evaluate(path, node);
    }

    private static XPathNodes nodes(Node node, String path) throws Exception {
        return XPathFactory.newDefaultInstance().newXPath().evaluateExpression(path, node, XPathNodes.class);
    }

    private static void copy(Path from, Path to, Set<String> excluded) throws IOException {
        try (Stream<Path> children = Files.list(from)) {
            for (Path child : children.toList()) {
                String name = child.getFileName().toString();
                if (!excluded.contains(name) && Files.isDirectory(Files.copy(child, to.resolve(name)))) {
                    copy(child, to.resolve(name), excluded);
                }
            }
        }
    }

    private static String maven(int exitCode, String command, Map<String, String> properties) throws Exception {
        List<String> words = new ArrayList<>(List.of(command.split(" ", -1)));
        properties.forEach((name, value) -> words.add("-D" + name + "=" + value));
        return run(exitCode, words.toArray(String[]::new));
    }

    /** Runs a command that sees only the throw-away key, checks its exit code, and returns its output. */
    private static String run(int exitCode, String... command) throws Exception {
        Path log = logs.resolve("output");
        ProcessBuilder builder = new ProcessBuilder(command)
                .directory(sources.toFile())
                .redirectErrorStream(true)
                .redirectOutput(log.toFile());
        builder.environment().put("GNUPGHOME", keys.toString());
        builder.environment().put("MAVEN_GPG_PASSPHRASE", PASSPHRASE);
        Process process = builder.start();
        try {
            boolean hasEnded = process.waitFor(20, TimeUnit.MINUTES);
            String output = Files.readString(log);
            assertThat(hasEnded).as(output).isTrue();
            assertThat(process.exitValue()).as(output).isEqualTo(exitCode);
            return output;
        } finally {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
    }
}
