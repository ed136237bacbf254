package io.filereplication.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.yaml.snakeyaml.Yaml;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** docs/deploy/compose.yaml, and the tag of the image in all files that name it. */
class ComposeFileTest {
    private static final Path DEPLOY = Path.of("../docs/deploy");
    private static final List<String> NODES = List.of("n1", "n2", "n3");

    @ParameterizedTest
    @ValueSource(strings = {"Dockerfile", "docker.md", "compose.yaml", "kubernetes.yaml"})
    void theTagIsTheVersion(String file) throws IOException {
        String version = find(Path.of("../pom.xml"), "<version>([\\d.]+)").get(0);

        assertThat(find(DEPLOY.resolve(file), "file-replication:(\\d[\\d.]*\\d)"))
                .containsOnly(version);
    }

    @ParameterizedTest
    @ValueSource(strings = {"file-replication.service", "docker.md", "compose.yaml", "kubernetes.yaml"})
    void aFullHeapEndsTheNode(String file) {
        assertThat(DEPLOY.resolve(file)).content().containsPattern("(?m)^[^#\\n]*-XX:\\+ExitOnOutOfMemoryError");
    }

    @Test
    void eachNodeFindsItselfInTheListAndHasItsOwnVolume() throws IOException {
        for (String node : NODES) {
            JsonNode service = service(node);

            assertThat(service.path("hostname").asString()).isEqualTo(node);
            assertThat(service.path("command"))
                    .map(JsonNode::asString)
                    .containsAll(NODES.stream()
                            .map(peer -> "--peer=" + peer + "=" + peer + ":6001:6002")
                            .toList());
            assertThat(service.path("volumes"))
                    .map(JsonNode::asString)
                    .containsExactly(node + ":/data", "secrets:/secrets:ro");
        }
    }

    @Test
    void portsWithoutTlsArePublishedOnlyOnLoopback() throws IOException {
        for (String node : NODES) {
            assertThat(service(node).path("ports"))
                    .isNotEmpty()
                    .allMatch(port -> port.asString().startsWith("127.0.0.1:"));
        }
    }

    /** SnakeYAML resolves the anchors and merge keys, which Jackson does not. */
    private static JsonNode service(String name) throws IOException {
        Object file = new Yaml().load(Files.readString(DEPLOY.resolve("compose.yaml")));
        JsonNode tree = new ObjectMapper().valueToTree(file);
        return tree.path("services").path(name);
    }

    private static List<String> find(Path file, String pattern) throws IOException {
        return Pattern.compile(pattern)
                .matcher(Files.readString(file))
                .results()
                .map(match -> match.group(1))
                .toList();
    }
}
