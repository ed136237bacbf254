package io.filereplication.groups;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.groups.Program.Group;
import io.filereplication.manifest.Manifest;
import io.filereplication.manifest.RaftDirectory;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.WeakHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import javax.management.JMException;
import javax.management.ObjectName;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.raftlog.RaftLog;
import org.awaitility.Awaitility;
import org.awaitility.core.ThrowingRunnable;

/**
 * Checks the three rules of the campaign. Reads the log of this process until it is closed.
 *
 * <ol>
 *   <li>The program's own groups work as they do without us.
 *   <li>Each living group has all its acknowledged files, and accepts a put.
 *   <li>A group that has left a server costs nothing there but disk space.
 * </ol>
 */
final class GroupChecks implements AutoCloseable {
    /** Long enough for an overloaded machine. Only a failing check waits for it. */
    private static final Duration TIMEOUT = Duration.ofSeconds(Long.getLong("groups.timeout", 180));

    private static final Duration INTERVAL = Duration.ofMillis(100);
    private static final Duration COLLECTION_INTERVAL = Duration.ofSeconds(3);

    private final Program program;
    private final PrintStream standardError = System.err;
    private final List<String> errors = new CopyOnWriteArrayList<>();
    /** The manifests that are in the heap, with their owners. */
    private final Map<Manifest, String> manifests = new WeakHashMap<>();
    /** The same for the logs of the file groups. An open log has its write buffer in direct memory. */
    private final Map<RaftLog, String> logs = new WeakHashMap<>();

    GroupChecks(Program program) {
        this.program = program;
        System.setErr(new PrintStream(standardError, true, UTF_8) {
            @Override
            public void println(String line) {
                // Ratis logs the second text for any group that gets a message while it starts or closes.
                if (line != null && line.contains("] ERROR ") && !line.contains("Failed appendEntries*")) {
                    errors.add(line);
                }
                super.println(line);
            }
        });
    }

    /** Repeats {@code assertion} until it passes. */
    static void await(String rule, ThrowingRunnable assertion) {
        await(rule, INTERVAL, assertion);
    }

    private static void await(String rule, Duration interval, ThrowingRunnable assertion) {
        Awaitility.await(rule)
                .atMost(TIMEOUT)
                .pollDelay(Duration.ZERO)
                .pollInterval(interval)
                .dontCatchUncaughtExceptions()
                .untilAsserted(() -> {
                    try {
                        assertion.run();
                    } catch (Exception e) {
                        throw new AssertionError(e);
                    }
                });
    }

    /** Notes the objects that must not outlive their groups. Call this after each step. */
    void watchMemory() {
        for (Group group : program.hasFiles ? livingGroups() : List.<Group>of()) {
            for (MultiGroupServer server : program.membersOf(group)) {
                String owner = server + "@" + fileGroupOf(group);
                try {
                    manifests.put(server.withFiles().group(group.id).manifest(), owner);
                    RaftServer.Division files = server.withFiles().server().getDivision(fileGroupOf(group));
                    logs.put(files.getRaftLog(), owner);
                } catch (IOException | IllegalArgumentException | IllegalStateException e) {
                    // The server is down, or its file group has not started yet.
                }
            }
        }
    }

    void check() {
        livingGroups().forEach(this::checkOwnGroup);
        for (MultiGroupServer server : program.servers) {
            assertThat(server.raft().getGroupIds())
                    .as("Rule 1: the groups of %s", server)
                    .containsExactlyInAnyOrderElementsOf(
                            groupsOf(server).stream().map(group -> group.id).toList());
        }
        if (program.hasFiles) {
            livingGroups().forEach(this::checkFiles);
            checkCosts();
        }
    }

    private void checkOwnGroup(Group group) {
        program.write(group);
        for (MultiGroupServer server : program.membersOf(group)) {
            await("Rule 1: " + server + " has all writes of " + group.id, () -> {
                RaftServer.Division division = server.raft().getDivision(group.id);
                assertThat(division.getInfo().isAlive()).as("the group is open").isTrue();
                assertThat(((Register) division.getStateMachine()).writes()).isEqualTo(group.writes);
            });
        }
    }

    private void checkFiles(Group group) {
        program.awaitPut(group);
        for (MultiGroupServer server : program.membersOf(group)) {
            await("Rule 2: " + server + " has all files of " + group.id, () -> {
                for (String name : group.files) {
                    assertThat(server.files(group.id).get(FilePath.of(name)))
                            .as(name)
                            .isNotNull();
                    assertThat(homeOf(group, server).resolve("files").resolve(name))
                            .hasContent(name);
                }
            });
        }
    }

    private void checkCosts() {
        for (Group group : program.groups) {
            assertThat(errors)
                    .as("Rule 3: errors in the log")
                    .noneMatch(line -> line.contains(fileGroupOf(group).toString()));
            for (MultiGroupServer server : program.servers) {
                if (!groupsOf(server).contains(group)) {
                    await("Rule 3: " + group.id + " has left " + server, () -> assertHasLeft(group, server));
                }
            }
        }
        // A collection takes long, so this check waits until the end of a seed.
        if (livingGroups().isEmpty()) {
            await("Rule 3: the memory is free", COLLECTION_INTERVAL, () -> {
                collectGarbage();
                assertThat(manifests.values()).as("manifests in the heap").isEmpty();
                logs.forEach((log, owner) -> assertThat(log.isOpened())
                        .as("the log of %s is open", owner)
                        .isFalse());
            });
        }
    }

    private static void assertHasLeft(Group group, MultiGroupServer server) throws IOException {
        RaftGroupId ofFiles = fileGroupOf(group);
        assertThat(server.withFiles().server().getGroupIds()).doesNotContain(ofFiles);
        assertThat(Thread.getAllStackTraces().keySet().stream().map(Thread::getName))
                .filteredOn(name -> name.startsWith(server.toString()) && name.contains(ofFiles.toString()))
                .as("threads")
                .isEmpty();
        assertThat(openFiles())
                .filteredOn(file -> file.startsWith(homeOf(group, server).toString())
                        || file.startsWith(server.directoryOf(ofFiles).toString()))
                .as("descriptors")
                .isEmpty();
        assertThat(server.directoryOf(ofFiles))
                .as("a log for which the next start needs direct memory")
                .doesNotExist();
    }

    private static List<String> openFiles() throws IOException {
        List<String> files = new ArrayList<>();
        for (Path descriptor : RaftDirectory.list(Path.of("/proc/self/fd"), "*")) {
            try {
                files.add(Files.readSymbolicLink(descriptor).toString());
            } catch (NoSuchFileException e) {
                // Another thread has closed the descriptor.
            }
        }
        return files;
    }

    /** The tests run with {@code -XX:+DisableExplicitGC}, which does not affect this command. */
    private static void collectGarbage() throws JMException {
        ManagementFactory.getPlatformMBeanServer()
                .invoke(new ObjectName("com.sun.management:type=DiagnosticCommand"), "gcRun", null, null);
    }

    /** The state of each group on each server, for the message of a failure. */
    String describe() {
        StringBuilder text = new StringBuilder();
        for (Group group : program.groups) {
            text.append("%s with files in %s: %s%n".formatted(group.id, fileGroupOf(group), group.layout));
            for (MultiGroupServer server : program.servers) {
                text.append("  %s own: %s%n".formatted(server, describe(server.raft(), group.id)));
                if (program.hasFiles) {
                    text.append("     files: %s %s%n"
                            .formatted(
                                    describe(server.withFiles().server(), fileGroupOf(group)),
                                    problems(server, group)));
                }
            }
        }
        return text.toString();
    }

    private static String describe(RaftServer server, RaftGroupId id) {
        try {
            RaftServer.Division division = server.getDivision(id);
            return division.getInfo().getLifeCycleState() + " "
                    + division.getInfo().getCurrentRole() + " " + division.getRaftConf();
        } catch (IOException e) {
            return "absent";
        }
    }

    private static List<String> problems(MultiGroupServer server, Group group) {
        try {
            return server.withFiles().group(group.id).members().here().problems();
        } catch (IllegalArgumentException closed) {
            return List.of();
        }
    }

    private List<Group> livingGroups() {
        return program.groups.stream().filter(group -> !group.layout.isDeleted).toList();
    }

    private List<Group> groupsOf(MultiGroupServer server) {
        return livingGroups().stream()
                .filter(group -> program.membersOf(group).contains(server))
                .toList();
    }

    private static Path homeOf(Group group, MultiGroupServer server) {
        return server.dataDirectory.resolve("groups/" + group.id.getUuid());
    }

    private static RaftGroupId fileGroupOf(Group group) {
        return RaftGroupId.valueOf(UUID.nameUUIDFromBytes(("files beside " + group.id.getUuid()).getBytes(US_ASCII)));
    }

    @Override
    public void close() {
        System.setErr(standardError);
    }
}
