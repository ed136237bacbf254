package io.filereplication.plugin;

import io.filereplication.ReplicationFilter;
import io.filereplication.disk.DurableFiles;
import io.filereplication.log.Reasons;
import io.filereplication.membership.GroupKind;
import io.filereplication.setup.RaftDirectories;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Properties;
import java.util.UUID;
import java.util.stream.Collectors;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The directory through which {@code fr} reaches a group of an embedded server. It has the control socket, and the file
 * {@value #DESCRIPTION}, from which {@code member recover} learns the directories of the stopped server.
 */
final class ControlDirectory {
    private static final Logger LOG = LoggerFactory.getLogger(ControlDirectory.class);
    private static final String SOCKET = "control.socket";
    private static final String DESCRIPTION = "control.properties";
    /**
     * This class is above the plugin, and is loaded only for a program that uses it. A shading tool relocates the
     * string too.
     */
    private static final String CONTROL_SERVER = "io.filereplication.node.command.ControlServer";

    private static final String MISSING_MODULE = "it needs the module jdk.net to check which user connects."
            + " Pass --add-modules jdk.net to java, and to jlink if you build your own runtime";

    private ControlDirectory() {}

    /**
     * Returns the open socket, or nothing after a warning. {@code owner} is the id by which the application knows the
     * group.
     */
    static Optional<AutoCloseable> open(
            Path directory, ReplicatedGroup group, GroupContext context, RaftGroupId owner) {
        Path socket = directory.toAbsolutePath().resolve(SOCKET);
        try {
            Optional<AutoCloseable> server =
                    listen(socket, group, context, owner.getUuid().toString());
            server.ifPresent(listening -> store(directory, context));
            return server;
        } catch (IOException e) {
            context.log().warn(LOG, "runs without the control socket {}: {}", socket, Reasons.of(e));
            return Optional.empty();
        }
    }

    /** Returns the open socket. Returns nothing after a warning if this Java runtime cannot have one. */
    static Optional<AutoCloseable> listen(Path socket, ReplicatedGroup group, GroupContext context, String groupName)
            throws IOException {
        if (ModuleLayer.boot().findModule("jdk.net").isEmpty()) {
            context.log().warn(LOG, "runs without the control socket {}: {}", socket, MISSING_MODULE);
            return Optional.empty();
        }
        Files.createDirectories(socket.resolveSibling(""));
        try {
            AutoCloseable server = (AutoCloseable) Class.forName(CONTROL_SERVER)
                    .getMethod("listen", Path.class, ReplicatedGroup.class, String.class, Path.class)
                    .invoke(
                            null,
                            socket,
                            group,
                            groupName,
                            context.settings().storageRoot().toAbsolutePath());
            context.log().info(LOG, "accepts commands at {}", socket);
            return Optional.of(server);
        } catch (ReflectiveOperationException | LinkageError e) {
            Throwable cause = e instanceof InvocationTargetException && e.getCause() != null ? e.getCause() : e;
            throw new IOException(Reasons.of(cause), cause);
        }
    }

    /**
     * Writes the description. Call this after {@link #listen}, which checks that no other group uses the directory, and
     * that not everybody can write there.
     */
    static void store(Path directory, GroupContext context) {
        Path file = directory.resolve(DESCRIPTION);
        try {
            DurableFiles.LOCAL.replace(
                    file,
                    ".new",
                    out -> describe(directory, context)
                            .store(out, "A recovery of this member reads this file. Do not edit it."));
        } catch (IOException e) {
            context.log().warn(LOG, "cannot write {}: {}", file, Reasons.of(e));
        }
    }

    /** The group that has used a directory last. */
    record Description(RaftGroupId group, Path storageRoot) {}

    /** Returns nothing if the description is missing or damaged, or if the directory was moved or copied since. */
    static Optional<Description> read(Path directory) throws IOException {
        try (InputStream in = Files.newInputStream(directory.resolve(DESCRIPTION))) {
            Properties stored = new Properties();
            stored.load(in);
            RaftGroupId group = RaftGroupId.valueOf(UUID.fromString(stored.getProperty("node.group", "")));
            boolean isInPlace = directory.toRealPath().toString().equals(stored.getProperty("directory"));
            return Optional.ofNullable(stored.getProperty("node.files"))
                    .filter(root -> isInPlace)
                    .map(root -> new Description(group, Path.of(root)));
        } catch (NoSuchFileException | IllegalArgumentException e) {
            LOG.debug("{} has no valid {}", directory, DESCRIPTION, e);
            return Optional.empty();
        }
    }

    /** Deletes the files of a closed group, including a socket that a crash has left. */
    static void delete(Path directory) throws IOException {
        if (!Files.isRegularFile(directory.resolve(SOCKET))) {
            Files.deleteIfExists(directory.resolve(SOCKET));
        }
        Files.deleteIfExists(directory.resolve(DESCRIPTION));
    }

    private static Properties describe(Path directory, GroupContext context) throws IOException {
        GroupSettings settings = context.settings();
        RaftProperties ofServer = context.node().properties;
        Properties description = new Properties();
        description.setProperty("directory", directory.toRealPath().toString());
        description.setProperty("kind", context.kind() == GroupKind.NODE ? "node" : "server");
        description.setProperty("node.id", context.self().value());
        description.setProperty("node.group", settings.group().getUuid().toString());
        description.setProperty(
                "node.files", settings.storageRoot().toAbsolutePath().toString());
        description.setProperty(
                RaftServerConfigKeys.STORAGE_DIR_KEY,
                RaftDirectories.of(ofServer).stream()
                        .map(raft -> raft.toAbsolutePath().toString())
                        .collect(Collectors.joining(",")));
        description.setProperty(
                RaftServerConfigKeys.Log.Appender.BUFFER_BYTE_LIMIT_KEY,
                Long.toString(RaftServerConfigKeys.Log.Appender.bufferByteLimit(ofServer)
                        .getSize()));
        if (settings.manifest() != null) {
            description.setProperty(
                    "obstacle",
                    "The manifest is inside the application's state machine, whose state a recovery would lose:"
                            + " recover that group by the application's own means, or restore a backup into a new group");
        } else if (!settings.filter().equals(ReplicationFilter.ALL)) {
            description.setProperty(
                    "obstacle",
                    "This member has a filter, which only its program knows: choose a member without one, or call"
                            + " recover() of FileReplicationNode.Builder with that filter");
        }
        return description;
    }
}
