package io.filereplication.example;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.filereplication.cluster.Commands;
import io.filereplication.plugin.FileReplicationServer;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/**
 * Upgrades the library of a running application, and goes back. The Maven profile {@code mixed} builds the released
 * jar.
 */
@EnabledIfSystemProperty(named = "released.jar", matches = ".+")
class MixedApplicationIT {
    private static final List<String> SERVERS = List.of("n1", "n2", "n3");
    private static final List<String> FILES = List.of("put", "stream", "replace", "move", "further");
    private static final List<String> OTHER_CALLS = List.of("delete", "count", "read", "view", "event");

    @TempDir
    Path home;

    private Commands commands;

    /** The same application after its author has replaced the plugin with the builder of this build. */
    static final class WithServer {
        private WithServer() {}

        public static void main(String[] arguments) throws Exception {
            ReleasedApplication application = new ReleasedApplication(arguments);
            FileReplicationServer server = FileReplicationServer.newBuilder()
                    .setServerId(application.self.getId())
                    .setGroup(application.members)
                    .setProperties(application.properties)
                    .setStateMachineRegistry(application.counters::get)
                    .setFiles(application.directory, ReleasedApplication.port(application.self.getDataStreamAddress()))
                    .configurePlugin(
                            plugin -> plugin.setSecrets(application.secrets).tlsFromSecret())
                    .configureGroups(application::withEvents)
                    .build();
            server.start();
            application.work(server.plugin(), server);
        }
    }

    private record Build(Class<?> main, Path jar) {}

    /**
     * Two servers run the class files that were compiled against the release with the new jar, and the third changes to
     * the new builder.
     */
    @Test
    void anApplicationIsUpgradedAndGoesBackUnderLoad() throws Exception {
        Path released = Path.of(System.getProperty("released.jar")).toAbsolutePath();
        assumeThat(released.getFileName().toString())
                .as("a file group beside an application's group came with 0.4.0")
                .doesNotContain("41f6ac2", "4bd12410", "713c3cfa");
        Path present = Commands.archivedJar();
        compileAgainst(released);
        Build before = new Build(ReleasedApplication.class, released);
        Build newJar = new Build(ReleasedApplication.class, present);

        try (Commands running = new Commands(home)) {
            commands = running;
            for (String id : SERVERS) {
                start(id, before);
            }
            awaitEachCallOn(SERVERS);

            restartWith(newJar, newJar, new Build(WithServer.class, present));
            running.awaitWell("n3");
            running.on("n3", "verify", "put/").succeeds();
            restartWith(before, before, before);
        }
    }

    private void compileAgainst(Path jar) throws IOException {
        String classes = Files.createDirectory(home.resolve("classes")).toString();
        String sources = "/java/io/filereplication/example/";
        String application = "src/test" + sources + "ReleasedApplication.java";
        String counter = "src/main" + sources + "CounterStateMachine.java";
        assertThat(ToolProvider.getSystemJavaCompiler()
                        .run(
                                null,
                                null,
                                null,
                                "-proc:none",
                                "-cp",
                                jar.toString(),
                                "-d",
                                classes,
                                application,
                                counter))
                .as("the exit code of the compiler")
                .isZero();
    }

    private void start(String id, Build build) throws IOException {
        commands.use(build.jar());
        // The test's own classes come last, and supply only WithServer.
        String classPath = String.join(
                File.pathSeparator,
                build.jar().toString(),
                home.resolve("classes").toString(),
                Path.of("target/test-classes").toAbsolutePath().toString());
        List<String> command = commands.java();
        command.addAll(List.of(
                "-Dorg.slf4j.simpleLogger.log.org.apache.ratis=error",
                "-cp",
                classPath,
                build.main().getName(),
                commands.directory(id).toString()));
        SERVERS.forEach(server -> command.add(commands.peer(server)));
        commands.launch(id, command);
    }

    /** Gives each server its build. One server is killed, so that the next build also gets unfinished work. */
    private void restartWith(Build... builds) throws IOException {
        for (String id : SERVERS) {
            if (id.equals("n2")) {
                commands.kill(id);
            } else {
                commands.stop(id);
            }
            awaitEachCallOn(SERVERS.stream().filter(other -> !other.equals(id)).toList());
            start(id, builds[SERVERS.indexOf(id)]);
            awaitEachCallOn(SERVERS);
        }
        awaitAcknowledgedWrites();
    }

    /** Waits until each of these servers has reported one more success of each kind. */
    private void awaitEachCallOn(List<String> servers) throws IOException {
        Map<String, Integer> earlier = new HashMap<>();
        for (String id : servers) {
            earlier.put(id, reports(id).size());
        }
        for (String id : servers) {
            commands.await("each call succeeds on " + id, () -> {
                List<String> kinds = reports(id).stream()
                        .skip(earlier.get(id))
                        .map(words -> words[0])
                        .toList();
                return kinds.containsAll(FILES) && kinds.containsAll(OTHER_CALLS);
            });
        }
    }

    private void awaitAcknowledgedWrites() throws IOException {
        List<String[]> all = new ArrayList<>();
        for (String id : SERVERS) {
            all.addAll(reports(id));
        }
        assertThat(all.stream().filter(words -> words[0].equals("count")).map(words -> words[1]))
                .as("the values of the counter")
                .doesNotHaveDuplicates();
        for (String id : SERVERS) {
            for (String[] words : all) {
                if (!isOnDisk(id, words)) {
                    commands.await(id + " shows " + String.join(" ", words), () -> isOnDisk(id, words));
                }
            }
        }
    }

    private boolean isOnDisk(String id, String[] words) throws IOException {
        if (FILES.contains(words[0])) {
            Path file = commands.published(id, words[1]);
            return Files.exists(file)
                    && Arrays.equals(
                            Files.readAllBytes(file),
                            ReleasedApplication.content(words[1], Integer.parseInt(words[2])));
        }
        return !words[0].equals("delete") || Files.notExists(commands.published(id, words[1]));
    }

    /** The words of each complete line. */
    private List<String[]> reports(String id) throws IOException {
        Path file = commands.directory(id).resolve(ReleasedApplication.REPORT);
        String text = Files.exists(file) ? Files.readString(file) : "";
        return text.substring(0, text.lastIndexOf('\n') + 1)
                .lines()
                .map(line -> line.split(" ", -1))
                .toList();
    }
}
