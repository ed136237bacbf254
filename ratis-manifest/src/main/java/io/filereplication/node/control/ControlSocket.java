package io.filereplication.node.control;

import io.filereplication.log.Closer;
import io.filereplication.node.control.proto.ControlProtocol.FailureProto;
import io.filereplication.node.control.proto.ControlProtocol.ReplyProto;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.util.EnumSet;
import java.util.Set;
import jdk.net.ExtendedSocketOptions;

/** The Unix-domain socket through which commands reach a node: its access rules, and both ends of a connection. */
public final class ControlSocket {
    /** Maximum length of the socket's path in bytes. The JDK's limit is one less than that of Linux. */
    public static final int MAX_PATH_BYTES = 106;
    /** The default name of the socket in a node's directory. */
    public static final String DEFAULT_NAME = "control.socket";

    private static final Set<PosixFilePermission> OWNER_ONLY = PosixFilePermissions.fromString("rw-------");
    private static final Set<PosixFilePermission> REPLACEABLE_BY_OTHERS =
            EnumSet.of(PosixFilePermission.GROUP_WRITE, PosixFilePermission.OTHERS_WRITE);

    /** Java's name for a user without a name. */
    private static final String UNKNOWN_USER = "?";

    private ControlSocket() {}

    /**
     * Listens at {@code path}. Only this user can connect.
     *
     * @throws CommandFailure if the path is too long, other users can write to its directory, or a node already listens there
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
        requireShort(absolute);
        ServerSocketChannel server = null;
        boolean listening = false;
        try {
            requireOwnDirectory(absolute);
            if (mayReplace && Files.exists(absolute, LinkOption.NOFOLLOW_LINKS)) {
                removeStale(absolute);
            }
            server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
            server.bind(UnixDomainSocketAddress.of(absolute));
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

    private static void requireShort(Path absolute) throws CommandFailure {
        int bytes = absolute.toString().getBytes(StandardCharsets.UTF_8).length;
        if (bytes > MAX_PATH_BYTES) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The path of the control socket " + absolute + " has " + bytes + " bytes, and the platform allows "
                            + MAX_PATH_BYTES + ": choose a shorter one with --socket");
        }
    }

    private static void requireOwnDirectory(Path absolute) throws IOException, CommandFailure {
        Path directory = absolute.getParent();
        if (directory == null) {
            throw new CommandFailure(
                    ExitCode.USAGE, absolute + " is not a file in a directory: choose another --socket");
        }
        Set<PosixFilePermission> tooMany = EnumSet.copyOf(REPLACEABLE_BY_OTHERS);
        tooMany.retainAll(Files.getPosixFilePermissions(directory));
        if (!tooMany.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Other users can write to " + directory + ", so they could replace the control socket: run "
                            + "'chmod go-w " + directory + "', or choose another place with --socket");
        }
        if (!Files.isWritable(directory)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "This user may not write to " + directory + ": change its owner, or choose another place for the"
                            + " control socket with --socket");
        }
    }

    /** Removes the socket of a node that was killed. */
    private static void removeStale(Path absolute) throws IOException, CommandFailure {
        try (SocketChannel probe = SocketChannel.open(StandardProtocolFamily.UNIX)) {
            probe.connect(UnixDomainSocketAddress.of(absolute));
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
     * Returns true if the other end of the connection is this user or root. The check complements the socket's file
     * mode, and has no race, because the kernel provides the credentials.
     */
    public static boolean isOwn(SocketChannel connection, UserPrincipal owner) throws IOException {
        String peer =
                connection.getOption(ExtendedSocketOptions.SO_PEERCRED).user().getName();
        return peer.equals(owner.getName()) || peer.equals("root");
    }

    /** Connects to the node that listens at {@code path}. */
    public static MessageChannel connect(Path path) throws CommandFailure {
        Path absolute = path.toAbsolutePath().normalize();
        requireShort(absolute);
        SocketChannel channel = null;
        MessageChannel connected = null;
        try {
            channel = SocketChannel.open(StandardProtocolFamily.UNIX);
            channel.connect(UnixDomainSocketAddress.of(absolute));
            requireKnown(absolute, channel);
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
     * every user's node.
     */
    private static void requireKnown(Path absolute, SocketChannel channel) throws IOException, CommandFailure {
        String self = System.getProperty("user.name", UNKNOWN_USER);
        String listens =
                channel.getOption(ExtendedSocketOptions.SO_PEERCRED).user().getName();
        boolean trusted = listens.equals(self) || listens.equals("root");
        if (!trusted && !self.equals("root") && !self.equals(UNKNOWN_USER)) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The process at " + absolute + " belongs to the user " + listens + ", not to " + self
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
