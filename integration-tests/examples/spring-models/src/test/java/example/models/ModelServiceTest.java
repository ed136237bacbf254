package example.models;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.apache.ratis.protocol.RaftPeerId;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.boot.health.contributor.Status;
import org.springframework.context.ConfigurableApplicationContext;

/** Tests the service's settings and probes, with real nodes in the test's process. */
class ModelServiceTest {
    private static final Duration TIMEOUT = Duration.ofMinutes(3);

    private final String secret = "k1:" + HexFormat.of().formatHex(new SecureRandom().generateSeed(32));
    private final String peers = peersWithFreePorts();

    @TempDir
    Path directory;

    ModelServiceTest() throws IOException {}

    @ParameterizedTest
    @ValueSource(strings = {"replication.setings.node.join", "replicaton.settings.node.join", "replication.node.join"})
    void aMisspeltPrefixFailsTheStart(String key) {
        assertThatThrownBy(() -> start("--" + key + "=false").close())
                .rootCause()
                .hasMessageContaining(key);
    }

    @Test
    void anEmptySettingsFileFailsTheStartAndNamesTheKeys() throws IOException {
        String empty = "--spring.config.location=" + Files.createFile(directory.resolve("empty.properties"));

        assertThatThrownBy(() -> run(List.of(empty)).close())
                .rootCause()
                .hasMessageContainingAll("replication.directory", "replication.settings.node.peers");
    }

    @ParameterizedTest
    @ValueSource(strings = {"[%s]", "%s"})
    void theMembersOfAProfileReplaceTheWholeList(String form) throws IOException {
        String key = "replication.settings.node.peers: ";
        Path settings = Files.createDirectory(directory.resolve("settings"));
        Files.writeString(settings.resolve("application.yaml"), key + "[" + peers + "]");
        Files.writeString(settings.resolve("application-dev.yaml"), key + form.formatted(peers.split(",")[0]));

        try (ConfigurableApplicationContext service = run(List.of(
                "--spring.config.location=" + settings + "/",
                "--spring.profiles.active=dev",
                "--replication.directory=" + home("n1"),
                "--replication.settings.node.machine=n1"))) {
            // A group that still had n2 could not start without it.
            ReplicatedGroup group = service.getBean(FileReplicationNode.class).group();
            await().atMost(TIMEOUT).until(group::fullyCaughtUp);
        }
    }

    @Test
    void lazyInitializationKeepsTheDrain() throws IOException {
        try (ConfigurableApplicationContext service = start("--spring.main.lazy-initialization=true")) {
            // Spring destroys only the beans that it has created.
            assertThat(service.getBeanFactory().getSingletonNames()).contains("node", "models", "drain");
        }
    }

    @Test
    void aRemovedServiceIsNotReady() throws Exception {
        try (FileReplicationNode n1 = FileReplicationNode.newBuilder()
                .configure(home("n1"), Map.of("node.peers", peers, "node.machine", "n1"))
                .build()) {
            n1.start();
            try (ConfigurableApplicationContext n2 = start()) {
                HealthIndicator readiness = n2.getBean("modelLoaded", HealthIndicator.class);
                Models models = n2.getBean(Models.class);
                await().atMost(TIMEOUT).until(() -> readiness.health().getStatus(), Status.UP::equals);
                models.upload("v1", "good".getBytes(UTF_8), "1".getBytes(UTF_8));
                await().atMost(TIMEOUT).until(() -> models.loaded().isPresent());

                n1.group().changeMembers().remove(RaftPeerId.valueOf("n2"), TIMEOUT);

                await().atMost(TIMEOUT).until(() -> readiness.health().getStatus(), Status.DOWN::equals);
                assertThat(models.loaded()).isPresent();
            }
        }
    }

    /** Starts the service as the node n2. */
    private ConfigurableApplicationContext start(String... options) throws IOException {
        List<String> arguments = new ArrayList<>(List.of(options));
        arguments.add("--replication.directory=" + home("n2"));
        arguments.add("--replication.settings.node.peers=" + peers);
        arguments.add("--replication.settings.node.machine=n2");
        return run(arguments);
    }

    private static ConfigurableApplicationContext run(List<String> options) {
        List<String> arguments = new ArrayList<>(options);
        arguments.add("--spring.main.web-application-type=none");
        return SpringApplication.run(ModelService.class, arguments.toArray(String[]::new));
    }

    private Path home(String name) throws IOException {
        Path home = Files.createDirectory(directory.resolve(name));
        Path file = Files.writeString(home.resolve("secret"), secret);
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
        return home;
    }

    private static String peersWithFreePorts() throws IOException {
        try (ServerSocket raft1 = freePort();
                ServerSocket data1 = freePort();
                ServerSocket raft2 = freePort();
                ServerSocket data2 = freePort()) {
            return "n1=127.0.0.1:%d:%d,n2=127.0.0.1:%d:%d"
                    .formatted(raft1.getLocalPort(), data1.getLocalPort(), raft2.getLocalPort(), data2.getLocalPort());
        }
    }

    private static ServerSocket freePort() throws IOException {
        return new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
    }
}
