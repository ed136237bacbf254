package io.filereplication.upgrade;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import io.filereplication.disk.Trees;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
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
    private static final List<String> CALLS_OF_A_NODE =
            List.of("put", "stream", "replace", "move", "delete", "read", "view", "event");
    private static final List<String> CALLS_OF_A_SERVER = Stream.concat(
                    CALLS_OF_A_NODE.stream(), Stream.of("further", "count"))
            .toList();

    @TempDir
    Path home;

    private final Path released =
            Path.of(System.getProperty("released.jar", "")).toAbsolutePath();

    private Commands commands;
    private List<String> calls = CALLS_OF_A_SERVER;

    private record Build(Class<?> main, Path jar) {}

    /**
     * Two servers run the class files that were compiled against the release with the new jar, and the third changes to
     * the new builder.
     */
    @Test
    void anApplicationIsUpgradedAndGoesBackUnderLoad() throws Exception {
        Path present = Commands.archivedJar();
        Build newJar = new Build(ReleasedApplication.class, present);

        upgradeAndGoBack(
                ReleasedApplication.class, newJar, newJar, new Build(ReleasedBuilderApplication.class, present));
    }

    /** All servers run the class files that were compiled against the release. */
    @Test
    void anApplicationWithTheBuilderIsUpgradedAndGoesBackUnderLoad() throws Exception {
        Build newJar = new Build(ReleasedBuilderApplication.class, Commands.archivedJar());

        upgradeAndGoBack(ReleasedBuilderApplication.class, newJar, newJar, newJar);
    }

    /**
     * Each build replaces a lost disk, so the other one starts on a member whose id it has not generated. Both times,
     * n2 runs the other build while the members change.
     */
    @Test
    void aServiceThatHasReplacedADiskIsUpgradedAndGoesBackUnderLoad() throws Exception {
        calls = CALLS_OF_A_NODE;
        Build before = new Build(ReleasedNodeApplication.class, released);
        Build upgraded = new Build(ReleasedNodeApplication.class, Commands.archivedJar());
        try (Commands running = new Commands(home)) {
            startAll(running, before);
            restart("n2", upgraded);
            List<String> members = replaceTheDisk("n1", before);

            restartWith(upgraded, upgraded, upgraded);
            assertThat(running.members("n2")).containsExactlyInAnyOrderElementsOf(members);
            restart("n2", before);
            members = replaceTheDisk("n3", upgraded);

            restartWith(before, before, before);
            assertThat(running.members("n2")).containsExactlyInAnyOrderElementsOf(members);
            for (String id : SERVERS) {
                running.awaitWell(id);
                running.on(id, "verify", "put/").succeeds();
            }
        }
    }

    /** Returns the ids of the members after the new id has replaced the old one, which takes about 30 s. */
    private List<String> replaceTheDisk(String id, Build build) throws Exception {
        commands.kill(id);
        for (String lost : List.of("raft", "files", "views")) {
            Trees.delete(commands.directory(id).resolve(lost));
        }
        start(id, build);
        commands.await(id + " has a new id", () -> !commands.members("n2").contains(id));
        awaitEachCallOn(SERVERS);
        List<String> members = commands.members("n2");
        assertThat(members).hasSameSizeAs(SERVERS).anyMatch(member -> member.startsWith(id + "-"));
        return members;
    }

    private void upgradeAndGoBack(Class<?> main, Build... upgraded) throws Exception {
        Build before = new Build(main, released);
        try (Commands running = new Commands(home)) {
            startAll(running, before);

            restartWith(upgraded);
            running.awaitWell("n3");
            running.on("n3", "verify", "put/").succeeds();
            restartWith(before, before, before);
        }
    }

    private void startAll(Commands running, Build build) throws IOException {
        commands = running;
        compileAgainstTheRelease(build.main());
        for (String id : SERVERS) {
            start(id, build);
        }
        awaitEachCallOn(SERVERS);
    }

    /** The compiler also compiles the sources that {@code main} uses. */
    private void compileAgainstTheRelease(Class<?> main) throws IOException {
        String[] arguments = {
            "-proc:none",
            "-cp",
            released.toString(),
            "-sourcepath",
            "src/test/java" + File.pathSeparator + "src/main/java",
            "-d",
            Files.createDirectory(home.resolve("classes")).toString(),
            "src/test/java/" + main.getName().replace('.', '/') + ".java"
        };
        assertThat(ToolProvider.getSystemJavaCompiler().run(null, null, null, arguments))
                .as("the exit code of the compiler")
                .isZero();
    }

    private void start(String id, Build build) throws IOException {
        commands.use(build.jar());
        // The test's own classes come last, and supply only a main class that the application did not have before.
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

    private void restart(String id, Build build) throws IOException {
        commands.stop(id);
        start(id, build);
        awaitEachCallOn(SERVERS);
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
                return kinds.containsAll(calls);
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
                            Files.readAllBytes(file), ReleasedWorkload.content(words[1], Integer.parseInt(words[2])));
        }
        return !words[0].equals("delete") || Files.notExists(commands.published(id, words[1]));
    }

    /** The words of each complete line. */
    private List<String[]> reports(String id) throws IOException {
        Path file = commands.directory(id).resolve(ReleasedWorkload.REPORT);
        String text = Files.exists(file) ? Files.readString(file) : "";
        return text.substring(0, text.lastIndexOf('\n') + 1)
                .lines()
                .map(line -> line.split(" ", -1))
                .toList();
    }
}
