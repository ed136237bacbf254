package io.filereplication.node.control;

import static java.nio.file.attribute.PosixFilePermission.GROUP_WRITE;

import io.filereplication.config.NodeKeys;
import io.filereplication.log.Closer;
import io.filereplication.log.Hints;
import io.filereplication.log.Reasons;
import io.filereplication.node.control.proto.ControlProtocol.FailureProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import java.io.IOException;
import java.net.SocketOption;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.util.Set;
import jdk.net.ExtendedSocketOptions;
import jdk.net.UnixDomainPrincipal;
import org.slf4j.LoggerFactory;

/** The Unix-domain socket through which commands reach a node: its access rules, and both ends of a connection. */
public final class ControlSocket {
    /** The default name of the socket in a node's directory. */
    public static final String DEFAULT_NAME = NodeKeys.SOCKET_NAME;

    private static final Set<PosixFilePermission> OWNER_ONLY = PosixFilePermissions.fromString("rw-------");
    private static final String ROOT = "root";
    /** A runtime without the module {@code jdk.net} fails here, and not in the thread that accepts a connection. */
    private static final SocketOption<UnixDomainPrincipal> PEER = ExtendedSocketOptions.SO_PEERCRED;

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
     * Like {@link #listen}, for a node whose socket was deleted. If there is any file at {@code path}, even a dead
     * socket, this method fails and leaves the file alone, because another node may have made it in the meantime.
     */
    public static ServerSocketChannel listenAgain(Path path) throws CommandFailure {
        return listen(path, false);
    }

    private static ServerSocketChannel listen(Path path, boolean mayReplace) throws CommandFailure {
        Path absolute = path.toAbsolutePath().normalize();
        ServerSocketChannel server = null;
        try (ShortPath shortPath = ShortPath.to(absolute)) {
            requireUsable(absolute.resolveSibling(""));
            if (mayReplace && Files.exists(absolute, LinkOption.NOFOLLOW_LINKS)) {
                removeStale(absolute, shortPath.address());
            }
            server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
            server.bind(shortPath.address());
            Files.setPosixFilePermissions(absolute, OWNER_ONLY);
            return server;
        } catch (IOException | UnsupportedOperationException e) {
            if (server != null) {
                Closer.closeQuietly(server);
            }
            throw ExitCode.FAILED.because(
                    "The control socket " + absolute + " cannot be made: " + Reasons.of(e)
                            + ". Choose another place for it with --socket",
                    e);
        }
    }

    private static void requireUsable(Path directory) throws IOException, CommandFailure {
        if (Files.getPosixFilePermissions(directory).contains(PosixFilePermission.OTHERS_WRITE)) {
            throw ExitCode.USAGE.because("All users can write to " + directory
                    + ", so they could replace the control socket: run "
                    + Hints.command("chmod", "o-w", directory.toString()) + ", or choose another place with --socket");
        }
        if (!Files.isWritable(directory)) {
            throw ExitCode.USAGE.because("This user may not write to " + directory
                    + ": change its owner, or choose another place for the control socket with --socket");
        }
    }

    /**
     * Removes the socket of a node that was killed. Deletes only a socket, so that a mistyped path cannot delete other
     * files.
     */
    private static void removeStale(Path absolute, UnixDomainSocketAddress address) throws IOException, CommandFailure {
        try (SocketChannel probe = SocketChannel.open(StandardProtocolFamily.UNIX)) {
            probe.connect(address);
        } catch (IOException nobodyListens) {
            if (!Files.readAttributes(absolute, PosixFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
                    .isOther()) {
                throw ExitCode.USAGE.because(
                        absolute + " exists and is not a control socket: choose another --socket", nobodyListens);
            }
            Files.deleteIfExists(absolute);
            return;
        }
        throw ExitCode.FAILED.because(
                "A node listens at " + absolute + " already: stop it, or choose another --socket");
    }

    /**
     * Returns the user of this process, who has just made the socket at {@code path}. Java cannot tell the id of this
     * user, so this method reads the owner of the socket. It fails if a member of the directory's group may have
     * replaced the socket.
     */
    public static UserPrincipal owner(Path path) throws IOException, CommandFailure {
        UserPrincipal owner = Files.getOwner(path, LinkOption.NOFOLLOW_LINKS);
        PosixFileAttributes directory = directoryOf(path);
        if (mayBeIntruder(owner, directory)) {
            throw ExitCode.USAGE.because(
                    "The directory of the control socket " + path + " is writable for its group and does not belong to "
                            + owner.getName() + ": change its owner, or choose another place with --socket");
        }
        // Many systems give each user a group of the same name, which has no other members.
        String group = directory.group().getName();
        if (directory.permissions().contains(GROUP_WRITE) && !group.equals(owner.getName())) {
            LoggerFactory.getLogger(ControlSocket.class)
                    .warn(
                            "the group {} can replace the files beside {}: run 'chmod g-w' on that directory",
                            group,
                            path);
        }
        return owner;
    }

    /**
     * Only root and the owner may listen in a directory that a group can write to, so that no member of the group
     * passes for the node.
     */
    private static boolean mayBeIntruder(UserPrincipal user, PosixFileAttributes directory) {
        return directory.permissions().contains(GROUP_WRITE)
                && !isSelfOrRoot(user, directory.owner().getName());
    }

    private static PosixFileAttributes directoryOf(Path file) throws IOException {
        return Files.readAttributes(file.toAbsolutePath().normalize().resolveSibling("."), PosixFileAttributes.class);
    }

    /**
     * Returns true if the other end of the connection is this user or root. The check complements the socket's file
     * mode, and has no race, because the kernel provides the credentials.
     */
    public static boolean isOwn(SocketChannel connection, UserPrincipal owner) throws IOException {
        return isSelfOrRoot(connection.getOption(PEER).user(), owner.getName());
    }

    private static boolean isSelfOrRoot(UserPrincipal user, String self) {
        return user.getName().equals(self) || user.getName().equals(ROOT);
    }

    /**
     * Connects to the node that listens at {@code path}. {@code settings} is the file that has named the path, or else
     * the path itself.
     */
    static MessageChannel connect(Path path, Path settings) throws CommandFailure {
        Path absolute = path.toAbsolutePath().normalize();
        SocketChannel channel = null;
        try {
            channel = SocketChannel.open(StandardProtocolFamily.UNIX);
            try (ShortPath shortPath = ShortPath.to(absolute)) {
                channel.connect(shortPath.address());
            }
            String self = System.getProperty("user.name", UNKNOWN_USER);
            requireKnown(absolute, settings, channel.getOption(PEER).user(), self);
            MessageChannel messages = new MessageChannel(channel);
            messages.greet();
            channel = null; // the caller closes it
            return messages;
        } catch (IOException e) {
            String wayOut = Files.exists(absolute) && !Files.isWritable(absolute)
                    ? "run the command as the node's user, or as root"
                    : "start one, or name its directory with --dir or its socket with --socket";
            throw ExitCode.NO_NODE.because("No node answers at " + absolute + " (" + Reasons.of(e) + "): " + wayOut, e);
        } finally {
            if (channel != null) {
                Closer.closeQuietly(channel);
            }
        }
    }

    /**
     * Rejects a socket of another user, who would receive the files and could send forged replies. Root may connect to
     * every user's node, and a user without a name cannot compare names, so these two rely on the owners of the
     * directories.
     */
    static void requireKnown(Path absolute, Path settings, UserPrincipal listens, String self)
            throws IOException, CommandFailure {
        boolean trusted = isSelfOrRoot(listens, self);
        boolean reliesOnOwners = self.equals(ROOT) || self.equals(UNKNOWN_USER);
        if (!trusted && reliesOnOwners) {
            PosixFileAttributes home = directoryOf(settings);
            // A service often has its socket elsewhere, and its settings in a directory of root or of its own group.
            boolean isService = home.owner().getName().equals(ROOT)
                    || home.group().getName().equals(listens.getName());
            trusted = !mayBeIntruder(listens, directoryOf(absolute)) && (isService || !mayBeIntruder(listens, home));
        }
        if (!trusted) {
            throw ExitCode.USAGE.because(
                    "The process at " + absolute + " belongs to the user " + listens.getName() + ", not to "
                            + (reliesOnOwners ? "the owner of the node's group-writable directory" : self)
                            + ": run the command as the node's user, or name another node with --dir or --socket");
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
}
