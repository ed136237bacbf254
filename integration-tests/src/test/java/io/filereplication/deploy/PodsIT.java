package io.filereplication.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.fabric8.kubernetes.api.model.EnvVar;
import io.filereplication.cluster.Commands;
import io.filereplication.cluster.TestCluster;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the nodes of docs/deploy/kubernetes.yaml as processes, with the arguments of the file, and imitates what
 * Kubernetes does to them. On Linux, all of 127.0.0.0/8 is the local machine, so each pod has its own address.
 */
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs 127.0.1.1")
@Tag("long")
class PodsIT {
    private static final List<String> PODS = List.of("files-0", "files-1", "files-2");

    @TempDir
    Path home;

    private final HttpClient http = HttpClient.newHttpClient();
    private final Map<String, String> ports = Map.of(
            "6001", String.valueOf(FreePorts.next()),
            "6002", String.valueOf(FreePorts.next()),
            "8470", String.valueOf(FreePorts.next()));
    private final Map<String, String> addresses = new TreeMap<>();

    /** Makes the names of these pods known, as the headless service does after a while. */
    private void publish(String... pods) throws IOException {
        StringBuilder hosts = new StringBuilder("127.0.0.1 localhost ")
                .append(InetAddress.getLocalHost().getHostName())
                .append('\n');
        for (String pod : pods) {
            hosts.append(addresses.get(pod)).append(' ').append(pod).append(".files\n");
        }
        Path next = Files.writeString(home.resolve("hosts.new"), hosts);
        Files.move(next, home.resolve("hosts"), StandardCopyOption.REPLACE_EXISTING);
    }

    private void start(Commands commands, String pod, String address) throws Exception {
        start(commands, pod, address, "");
    }

    /**
     * Starts the container of {@code pod}, at {@code address}, without the argument {@code missing}. Volumes are
     * directories of the test.
     */
    private void start(Commands commands, String pod, String address, String missing) throws Exception {
        addresses.put(pod, address);
        Path volumes = Files.createDirectories(commands.directory(pod));
        Files.createDirectories(volumes.resolve("raft/lost+found"));
        Files.createDirectories(volumes.resolve("files/lost+found"));
        List<String> arguments = new ArrayList<>();
        for (String argument : KubernetesManifests.read(KubernetesManifestsTest.FILE)
                .container()
                .getArgs()) {
            if (argument.equals(missing)) {
                continue;
            }
            String here = argument.replace("$(HOSTNAME)", pod)
                    .replace("=0.0.0.0", "=" + address)
                    .replace("=/files/", "=" + volumes + "/files/")
                    .replace("=/secret/", "=" + secrets(pod) + "/");
            for (Map.Entry<String, String> port : ports.entrySet()) {
                here = here.replace(":" + port.getKey(), ":" + port.getValue());
            }
            arguments.add(here);
        }
        arguments.add("--dir=" + volumes.resolve("raft/node"));
        List<String> command = new ArrayList<>(List.of("env", "HOSTNAME=" + pod));
        command.addAll(commands.command(arguments));
        commands.launch(pod, command);
    }

    /** The directory with the secret of {@code pod}. */
    private Path secrets(String pod) {
        Path own = home.resolve(pod + "-secrets");
        return Files.exists(own) ? own : home;
    }

    /** The answer to a probe. 0 if there is none. */
    private int probe(String pod, String path) throws InterruptedException {
        URI uri = URI.create("http://" + addresses.get(pod) + ":" + ports.get("8470") + path);
        try {
            HttpRequest request =
                    HttpRequest.newBuilder(uri).timeout(Duration.ofSeconds(5)).build();
            return http.send(request, HttpResponse.BodyHandlers.discarding()).statusCode();
        } catch (IOException notYet) {
            return 0;
        }
    }

    private void awaitReady(Commands commands, String... pods) {
        for (String pod : pods) {
            commands.await(pod + " is ready", () -> probe(pod, "/ready") == 200);
        }
    }

    /** The value of the container's variable {@code name}. */
    private static String variable(String name) throws IOException {
        return KubernetesManifests.read(KubernetesManifestsTest.FILE).container().getEnv().stream()
                .filter(each -> each.getName().equals(name))
                .map(EnvVar::getValue)
                .findFirst()
                .orElseThrow();
    }

    private static String node(String pod) {
        return pod + "/raft/node";
    }

    @Test
    void podsFormAGroupAndFindTheirPlacesWhenTheyComeBackElsewhereOrWithoutTheirVolumes() throws Exception {
        try (Commands commands = new Commands(home)) {
            commands.javaOption(variable("JDK_JAVA_OPTIONS"));
            commands.javaOption("-Djdk.net.hosts.file=" + home.resolve("hosts"));

            // The first pod starts long before the others, and no name is known yet, not even its own.
            publish();
            start(commands, "files-0", "127.0.1.1");
            commands.await("the first pod lives", () -> probe("files-0", "/health") == 200);
            assertThat(probe("files-0", "/ready")).isEqualTo(503);
            start(commands, "files-1", "127.0.1.2");
            start(commands, "files-2", "127.0.1.3");
            publish(PODS.toArray(String[]::new));
            awaitReady(commands, "files-0", "files-1", "files-2");

            // A pod is replaced, and its name leads to the old address for a while.
            commands.stop("files-2");
            start(commands, "files-2", "127.0.1.4");
            commands.await("the new pod lives", () -> probe("files-2", "/health") == 200);
            publish(PODS.toArray(String[]::new));
            awaitReady(commands, "files-0", "files-1", "files-2");
            String source = commands.file("source", "text").toString();
            commands.on(node("files-0"), "put", source, "a", "--copies", "3").succeeds();

            aPodComesBackWithoutItsVolumes(commands, source);
            anotherPodJoinsWhenItHasTheSecret(commands);
        }
    }

    private void aPodComesBackWithoutItsVolumes(Commands commands, String source) throws Exception {
        commands.kill("files-1");
        TestCluster.wipe(commands.directory("files-1").resolve("raft"));
        TestCluster.wipe(commands.directory("files-1").resolve("files"));
        start(commands, "files-1", "127.0.1.2", "--join");
        assertThat(commands.awaitExit("files-1")).isEqualTo(2);
        assertThat(Files.readString(commands.directory("files-1").resolve("log")))
                .contains("start this node with --join and without an id");

        start(commands, "files-1", "127.0.1.2");
        List<String> paths = new ArrayList<>(List.of("a"));
        commands.await("files-1 has a new id, and its old one is gone", () -> {
            String path = "while-it-comes-back-" + paths.size();
            if (commands.on(node("files-0"), "put", source, path).code() == 0) {
                paths.add(path);
            }
            List<String> members = commands.members(node("files-0"));
            // With four voters, the loss of one more disk would leave no majority.
            assertThat(members).hasSize(3);
            return !members.contains("files-1") && members.stream().anyMatch(id -> id.matches("files-1-[a-z0-9]{5}"));
        });
        awaitReady(commands, "files-0", "files-1", "files-2");
        Path files = commands.directory("files-1").resolve("files/node");
        assertThat(files.resolve("a")).hasContent("text");
        // A ready node may still lack a file that was put a moment ago.
        for (String path : paths) {
            commands.await("files-1 has " + path, () -> Files.exists(files.resolve(path)));
            assertThat(files.resolve(path)).hasContent("text");
        }

        // The new id is kept.
        commands.stop("files-1");
        start(commands, "files-1", "127.0.1.2");
        awaitReady(commands, "files-1");
        assertThat(commands.members(node("files-1"))).hasSize(3).doesNotContain("files-1");
    }

    private void anotherPodJoinsWhenItHasTheSecret(Commands commands) throws Exception {
        Path own = Files.createDirectory(home.resolve("files-3-secrets"));
        commands.run("secret", "generate", own.resolve("secret").toString()).succeeds();
        start(commands, "files-3", "127.0.1.5");
        publish("files-0", "files-1", "files-2", "files-3");
        commands.await(
                "files-3 says what is wrong",
                () -> commands.on(node("files-3"), "status", "--local")
                        .out()
                        .contains("cannot be reached, because it has another secret"));
        assertThat(commands.members(node("files-0"))).hasSize(3);

        Path right = Files.copy(home.resolve("secret"), own.resolve("new"), StandardCopyOption.COPY_ATTRIBUTES);
        Files.move(right, own.resolve("secret"), StandardCopyOption.REPLACE_EXISTING);
        awaitReady(commands, "files-3");
        // A majority without files-0 may have added it.
        commands.await(
                "files-0 knows files-3", () -> commands.members(node("files-0")).contains("files-3"));
        assertThat(commands.members(node("files-0"))).hasSize(4);
    }
}
