package io.filereplication.upgrade;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.Commands;
import io.filereplication.cluster.TestCluster;
import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedSet;
import java.util.SplittableRandom;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.awaitility.core.ThrowingRunnable;

/** Drives {@link GroupHost}s in processes of their own, and remembers the acknowledged files of each group. */
final class GroupHosts {
    /** More than one chunk. */
    private static final int FILE_BYTES = 1_100_000;

    private final Commands commands;
    private final Map<String, OutputStream> inputs = new HashMap<>();
    private final Map<String, SortedSet<String>> files = new HashMap<>();
    private int puts;

    GroupHosts(Commands commands) {
        this.commands = commands;
    }

    /**
     * Starts the server with this jar, after it has closed the running one.
     *
     * @param launcher a command that runs the JVM, or nothing
     */
    void start(String server, Path jar, String... launcher) throws IOException {
        commands.stop(server);
        commands.use(jar);
        List<String> command = commands.java();
        command.addAll(0, List.of(launcher));
        command.addAll(List.of(
                "-Dorg.slf4j.simpleLogger.log.org.apache.ratis=error",
                "-cp",
                jar + File.pathSeparator + Path.of("target/test-classes").toAbsolutePath(),
                GroupHost.class.getName(),
                commands.directory(server).toString(),
                commands.peer(server)));
        inputs.put(server, commands.launch(server, command).getOutputStream());
    }

    void add(String group, String... members) throws IOException {
        for (String member : members) {
            call(member, "add " + group + peers(members));
        }
    }

    void remove(String group, String... members) throws IOException {
        for (String member : members) {
            call(member, "remove " + group);
        }
    }

    /** Moves a group of one. Waits only for Ratis's replies, and not for the files. */
    void move(String group, String from, String to) throws IOException {
        call(to, "add " + group);
        for (String voters : List.of(peers(from, to), peers(to))) {
            String change = "voters " + group + voters;
            await(change, () -> {
                if (!send(from, change).equals(GroupHost.SUCCESS)) {
                    call(to, change);
                }
            });
        }
        remove(group, from);
    }

    /** Returns the file at its path on that server. */
    Path put(String group, String server) throws IOException {
        String name = "file-" + ++puts;
        byte[] content = new byte[FILE_BYTES];
        new SplittableRandom(puts).nextBytes(content);
        Files.write(commands.home().resolve(name), content);
        await(server + " puts " + name, () -> call(server, "put " + group + " " + name));
        filesOf(group).add(name);
        return rootOf(group, server).resolve(name);
    }

    /** Waits until each of these members lists exactly the group's files, and has their bytes. */
    void assertHaveTheFiles(String group, String... members) {
        for (String member : members) {
            await(member + " has the files of " + group, () -> {
                assertThat(call(member, "list " + group)).isEqualTo(String.join(" ", filesOf(group)));
                assertHasTheBytes(group, member);
            });
        }
    }

    private void assertHasTheBytes(String group, String server) throws IOException {
        for (String name : filesOf(group)) {
            assertThat(Files.mismatch(
                            rootOf(group, server).resolve(name), commands.home().resolve(name)))
                    .as("the first wrong byte of %s on %s", name, server)
                    .isEqualTo(-1);
        }
    }

    void deleteFiles(String group, String... servers) throws IOException {
        for (String server : servers) {
            assertThat(call(server, "deleteFiles " + group + " " + TestCluster.TIMEOUT.toSeconds() * 2))
                    .as("deleteFiles of %s on %s", group, server)
                    .isEqualTo("deleted");
            assertThat(rootOf(group, server)).doesNotExist();
        }
    }

    void assertRejectsDeletion(String group, String server, Duration timeout) throws IOException {
        assertThat(call(server, "deleteFiles " + group + " " + timeout.toSeconds()))
                .startsWith("TIMED_OUT");
    }

    void assertKeepsTheFiles(String group, String server) throws IOException {
        assertRejectsDeletion(group, server, Duration.ofSeconds(1));
        assertHasTheBytes(group, server);
    }

    /** Expects the next group of this name to be empty. */
    void forget(String group) {
        files.remove(group);
    }

    /** Waits until the server no longer serves the files. */
    void awaitLeft(String group, String server) {
        await(
                server + " has closed the files of " + group,
                () -> assertThat(send(server, "list " + group)).startsWith(IllegalArgumentException.class.getName()));
    }

    private SortedSet<String> filesOf(String group) {
        return files.computeIfAbsent(group, absent -> new TreeSet<>());
    }

    private Path rootOf(String group, String server) {
        return commands.directory(server)
                .resolve("groups/" + GroupHost.groupId(group).getUuid() + "/files");
    }

    private String peers(String... servers) {
        return Stream.of(servers).map(server -> " " + commands.peer(server)).collect(Collectors.joining());
    }

    /** Returns the result of a call that must succeed. */
    private String call(String server, String line) throws IOException {
        String reply = send(server, line);
        assertThat(reply).as("%s on %s", line, server).startsWith(GroupHost.SUCCESS);
        return reply.substring(GroupHost.SUCCESS.length());
    }

    private String send(String server, String line) throws IOException {
        Path replies = Files.writeString(commands.directory(server).resolve(GroupHost.REPLIES), "");
        inputs.get(server).write((line + "\n").getBytes(UTF_8));
        inputs.get(server).flush();
        commands.await(
                server + " replies to " + line, () -> Files.readString(replies).endsWith("\n"));
        return Files.readString(replies).strip();
    }

    private static void await(String subject, ThrowingRunnable assertion) {
        Awaitility.await(subject)
                .atMost(TestCluster.LONG_TIMEOUT)
                .pollDelay(Duration.ZERO)
                .pollInSameThread()
                .ignoreExceptionsInstanceOf(IOException.class)
                .untilAsserted(assertion);
    }
}
