package io.filereplication.groups;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.disk.Names;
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
 * Checks the rules of the campaign. Reads the log of this process until it is closed.
 *
 * <ol>
 *   <li>The program's own groups work as they do without us.
 *   <li>Each living group has all its acknowledged files, and accepts a put.
 *   <li>A group that has left a server costs nothing there but disk space.
 *   <li>The members of a living group serve one history, without a file of an earlier group of that id.
 *   <li>{@code deleteFiles} deletes the files of a living group only after other servers have held all of them.
 *   <li>A server that has seen this needs no other server for {@code deleteFiles}. {@link Program} checks this rule.
 * </ol>
 */
final class GroupChecks implements AutoCloseable {
    /** Long enough for an overloaded machine. Only a failing check waits for it. */
    static final Duration TIMEOUT = Duration.ofSeconds(Long.getLong("groups.timeout", 180));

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
        livingGroups().forEach(this::checkFiles);
        if (program.hasFiles) {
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

    void checkFiles(Group group) {
        if (!program.hasFiles) {
            return;
        }
        program.awaitPut(group);
        await("Rule 4: " + group.id + " has one history", () -> assertHasOneHistory(group));
        for (MultiGroupServer server : program.membersOf(group)) {
            await("Rule 2: " + server + " has all files of " + group.id, () -> {
                for (String name : group.files) {
                    assertThat(server.files(group.id).get(FilePath.of(name)))
                            .as(name)
                            .isNotNull();
                    assertThat(rootOf(group, server).resolve(name)).hasContent(name);
                }
            });
        }
    }

    private void assertHasOneHistory(Group group) {
        List<MultiGroupServer> members = program.membersOf(group);
        assertThat(members.stream()
                        .map(server ->
                                server.withFiles().group(group.id).manifest().history())
                        .distinct())
                .as("the histories on %s", members)
                .hasSize(1)
                .doesNotContainNull();
        for (MultiGroupServer server : members) {
            assertThat(group.earlierFiles)
                    .as("files of an earlier group on %s", server)
                    .noneMatch(name -> server.files(group.id).get(FilePath.of(name)) != null
                            || Files.exists(rootOf(group, server).resolve(name)));
        }
    }

    /** No method of the API shows the proof, so this reads the server's record of the group. */
    void awaitProof(Group group, MultiGroupServer former) {
        Path record = former.raftDirectory.resolve(fileGroupOf(group).getUuid() + ".members");
        if (program.hasFiles) {
            await(
                    "Rule 6: " + former + " has stored its proof",
                    () -> assertThat(record).content().contains("left=true"));
        }
    }

    /** Call this directly after {@code deleteFiles}. It does not wait, because the copies must already exist. */
    void checkDeletion(Group group, MultiGroupServer former) {
        if (!program.hasFiles) {
            return;
        }
        assertThat(rootOf(group, former)).doesNotExist();
        if (!group.layout.isDeleted) {
            assertThat(List.copyOf(group.files))
                    .as("Rule 5: other servers hold the files of %s", group.id)
                    .allMatch(name -> program.servers.stream().anyMatch(server -> holds(rootOf(group, server), name)));
        }
    }

    /** The kept file comes first, because it may be published meanwhile. */
    private static boolean holds(Path root, String name) {
        Sha256 content = Sha256.of(Sha256.newDigest().digest(name.getBytes(UTF_8)));
        return Files.exists(root.resolve(".filereplication/kept").resolve(Names.of(FilePath.of(name), content)))
                || Files.exists(root.resolve(name));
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

    private static Path rootOf(Group group, MultiGroupServer server) {
        return homeOf(group, server).resolve("files");
    }

    static RaftGroupId fileGroupOf(Group group) {
        return RaftGroupId.valueOf(UUID.nameUUIDFromBytes(("files beside " + group.id.getUuid()).getBytes(US_ASCII)));
    }

    @Override
    public void close() {
        System.setErr(standardError);
    }
}
