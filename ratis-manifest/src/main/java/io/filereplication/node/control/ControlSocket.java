package io.filereplication.node.control;

import io.filereplication.log.Closer;
import io.filereplication.node.control.proto.ControlProtocol.FailureProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.util.Set;
import jdk.net.ExtendedSocketOptions;
import org.jspecify.annotations.Nullable;

/** The Unix-domain socket through which commands reach a node: its access rules, and both ends of a connection. */
public final class ControlSocket {
    /** The default name of the socket in a node's directory. */
    public static final String DEFAULT_NAME = "control.socket";

    private static final Set<PosixFilePermission> OWNER_ONLY = PosixFilePermissions.fromString("rw-------");
    private static final String ROOT = "root";

    /** Java's name for a user without a name. */
    private static final String UNKNOWN_USER = "?";

    private ControlSocket() {}

    /**
     * Listens at {@code path}. Only this user can connect.
     *
     * @throws CommandFailure if all users can write to its directory, or a node already listens there
     */
    public static ServerSocketChannel listen(Path path) throws CommandFailure {
        return listen(path, true);
    }

    /**
     * Like {@link #listen}, for a node whose socket was deleted. If there is any file at {@code path}, even a dead socket, this method
     * fails and leaves the file alone, because another node may have made it in the meantime.
     */
    public static ServerSocketChannel listenAgain(Path path) throws CommandFailure {
        return listen(path, false);
    }

    private static ServerSocketChannel listen(Path path, boolean mayReplace) throws CommandFailure {
        Path absolute = path.toAbsolutePath().normalize();
        ServerSocketChannel server = null;
        boolean listening = false;
        try (ShortPath shortPath = ShortPath.to(absolute)) {
            requireUsableDirectory(absolute);
            if (mayReplace && Files.exists(absolute, LinkOption.NOFOLLOW_LINKS)) {
                removeStale(absolute, shortPath.address());
            }
            server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
            server.bind(shortPath.address());
            Files.setPosixFilePermissions(absolute, OWNER_ONLY);
            listening = true;
            return server;
        } catch (IOException | UnsupportedOperationException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "The control socket " + absolute + " cannot be made: " + reason(e)
                            + ". Choose another place for it with --socket",
                    e);
        } finally {
            if (server != null && !listening) {
                Closer.closeQuietly(server);
            }
        }
    }

    private static void requireUsableDirectory(Path absolute) throws IOException, CommandFailure {
        Path directory = absolute.getParent();
        if (directory == null) {
            throw new CommandFailure(
                    ExitCode.USAGE, absolute + " is not a file in a directory: choose another --socket");
        }
        if (Files.getPosixFilePermissions(directory).contains(PosixFilePermission.OTHERS_WRITE)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "All users can write to " + directory + ", so they could replace the control socket: run "
                            + "'chmod o-w " + directory + "', or choose another place with --socket");
        }
        if (!Files.isWritable(directory)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "This user may not write to " + directory + ": change its owner, or choose another place for the"
                            + " control socket with --socket");
        }
    }

    /** Removes the socket of a node that was killed. */
    private static void removeStale(Path absolute, UnixDomainSocketAddress address) throws IOException, CommandFailure {
        try (SocketChannel probe = SocketChannel.open(StandardProtocolFamily.UNIX)) {
            probe.connect(address);
        } catch (IOException nobodyListens) {
            deleteSocket(absolute);
            return;
        }
        throw new CommandFailure(
                ExitCode.FAILED, "A node listens at " + absolute + " already: stop it, or choose another --socket");
    }

    /** Deletes the file only if it is a socket, so that a mistyped path cannot delete other files. */
    private static void deleteSocket(Path absolute) throws IOException, CommandFailure {
        BasicFileAttributes found;
        try {
            found = Files.readAttributes(absolute, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
        } catch (NoSuchFileException e) {
            return;
        }
        if (!found.isOther()) {
            throw new CommandFailure(
                    ExitCode.USAGE, absolute + " exists and is not a control socket: choose another --socket");
        }
        Files.deleteIfExists(absolute);
    }

    /**
     * Returns the user of this process, who has just made the socket at {@code path}. Java cannot tell the id of this user, but the new
     * file has it, unless a member of the directory's group has replaced the file.
     */
    public static UserPrincipal owner(Path path) throws IOException, CommandFailure {
        UserPrincipal owner = Files.getOwner(path, LinkOption.NOFOLLOW_LINKS);
        if (mayBeIntruder(owner, directoryOf(path))) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The directory of the control socket " + path + " is writable for its group and does not belong to "
                            + owner.getName() + ": change its owner, or choose another place with --socket");
        }
        return owner;
    }

    /** Only root and the owner may listen in a directory that a group can write to, so that no member of the group passes for the node. */
    private static boolean mayBeIntruder(UserPrincipal user, PosixFileAttributes directory) {
        return directory.permissions().contains(PosixFilePermission.GROUP_WRITE)
                && !user.equals(directory.owner())
                && !user.getName().equals(ROOT);
    }

    private static PosixFileAttributes directoryOf(Path file) throws IOException {
        return Files.readAttributes(file.toAbsolutePath().normalize().resolveSibling("."), PosixFileAttributes.class);
    }

    /**
     * Returns true if the other end of the connection is this user or root. The check complements the socket's file
     * mode, and has no race, because the kernel provides the credentials.
     */
    public static boolean isOwn(SocketChannel connection, UserPrincipal owner) throws IOException {
        String peer =
                connection.getOption(ExtendedSocketOptions.SO_PEERCRED).user().getName();
        return peer.equals(owner.getName()) || peer.equals(ROOT);
    }

    /** Connects to the node that listens at {@code path}. {@code settings} is the file that has named the path, if any. */
    static MessageChannel connect(Path path, @Nullable Path settings) throws CommandFailure {
        Path absolute = path.toAbsolutePath().normalize();
        SocketChannel channel = null;
        MessageChannel connected = null;
        try {
            channel = SocketChannel.open(StandardProtocolFamily.UNIX);
            try (ShortPath shortPath = ShortPath.to(absolute)) {
                channel.connect(shortPath.address());
            }
            UserPrincipal listens =
                    channel.getOption(ExtendedSocketOptions.SO_PEERCRED).user();
            requireKnown(absolute, settings, listens, System.getProperty("user.name", UNKNOWN_USER));
            MessageChannel messages = new MessageChannel(channel);
            messages.greet();
            connected = messages;
            return messages;
        } catch (IOException e) {
            String wayOut = Files.exists(absolute) && !Files.isWritable(absolute)
                    ? "run the command as the node's user, or as root"
                    : "start one, or name its directory with --dir or its socket with --socket";
            throw new CommandFailure(
                    ExitCode.NO_NODE, "No node answers at " + absolute + " (" + reason(e) + "): " + wayOut, e);
        } finally {
            if (channel != null && connected == null) {
                Closer.closeQuietly(channel);
            }
        }
    }

    /**
     * Rejects a socket of another user, who would receive the files and could send forged replies. Root may connect to
     * every user's node, and a user without a name cannot compare names, so these two rely on the owners of the directories.
     */
    static void requireKnown(Path absolute, @Nullable Path settings, UserPrincipal listens, String self)
            throws IOException, CommandFailure {
        boolean trusted = listens.getName().equals(self) || listens.getName().equals(ROOT);
        if (!trusted && (self.equals(ROOT) || self.equals(UNKNOWN_USER))) {
            PosixFileAttributes home = settings == null ? null : directoryOf(settings);
            // A directory of root does not tell the node's user. Such a node has its socket elsewhere.
            trusted = !mayBeIntruder(listens, directoryOf(absolute))
                    && (home == null || home.owner().getName().equals(ROOT) || !mayBeIntruder(listens, home));
        }
        if (!trusted) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The process at " + absolute + " belongs to the user " + listens.getName()
                            + ", who may not be the node's user: run the command as the node's user, or name the node's socket with --socket");
        }
    }

    /** The last message on a connection that cannot be served. */
    public static ReplyProto failure(ExitCode code, String sentence, String stackTrace) {
        return ReplyProto.newBuilder()
                .setFailure(FailureProto.newBuilder()
                        .setCode(code.number())
                        .setSentence(sentence)
                        .setStackTrace(stackTrace))
                .build();
    }

    private static String reason(Exception e) {
        if (e instanceof NoSuchFileException missing) {
            return "there is no " + missing.getFile();
        }
        if (e instanceof FileSystemException failure && failure.getReason() != null) {
            return failure.getReason();
        }
        return String.valueOf(e.getMessage());
    }
}
