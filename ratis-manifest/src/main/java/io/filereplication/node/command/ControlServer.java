package io.filereplication.node.command;

import io.filereplication.node.control.CommandFailure;
import io.filereplication.node.control.ControlSocket;
import io.filereplication.node.control.ExitCode;
import io.filereplication.node.control.MessageChannel;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.time.Scheduler;
import io.filereplication.time.SharedThreads;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.UserPrincipal;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Accepts connections of commands from this user only, at most {@value #CONNECTIONS} at once, each on its own thread.
 * Closing the server closes all connections.
 *
 * <p>If the socket's file is deleted, the server binds it again. Two nodes with the same directory do not compete for
 * the socket: the second one does not get the lock of the storage root, and ends before it listens.
 */
public final class ControlServer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ControlServer.class);
    /** Enough for 16 commands, because one that puts a tree has two. */
    static final int CONNECTIONS = 32;

    private static final Duration AFTER_FAILURE = Duration.ofMillis(100);
    /** How often to check that the socket is still there. Programs that clean up temporary files delete sockets. */
    private static final Duration CHECK = Duration.ofSeconds(1);

    private static final Acceptor ACCEPTOR = new Acceptor();
    private static final SharedThreads THREADS = new SharedThreads("file-replication-control");

    private final Path path;
    private volatile ServerSocketChannel server;
    /** Identifies the socket's file, so that no socket of another node is deleted. */
    private volatile @Nullable Object file;

    private volatile boolean closed;
    private final UserPrincipal owner;
    private final String name;
    private final Scheduler scheduler;
    private final Commands commands;
    private final Set<SocketChannel> connections = ConcurrentHashMap.newKeySet();

    /** Handles a connection until it ends. */
    @FunctionalInterface
    interface Commands {
        void serve(SocketChannel connection) throws IOException;
    }

    private ControlServer(
            Path path,
            ServerSocketChannel server,
            UserPrincipal owner,
            String name,
            Scheduler scheduler,
            Commands commands) {
        this.path = path;
        this.server = server;
        this.owner = owner;
        this.name = name;
        this.scheduler = scheduler;
        this.commands = commands;
        this.file = identity();
    }

    private @Nullable Object identity() {
        try {
            return Files.readAttributes(path, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS)
                    .fileKey();
        } catch (IOException e) {
            return null; // deleted in the meantime
        }
    }

    /** Executes commands on {@code group}. The plugin's {@code ControlDirectory} calls this method by its name. */
    public static ControlServer listen(Path path, ReplicatedGroup group, String groupName, Path storageRoot)
            throws CommandFailure, IOException {
        Scheduler scheduler = THREADS.newScheduler(group + "-control", CONNECTIONS + 1);
        Conversation.Handler handler = (request, conversation) ->
                new RequestDispatcher(group, groupName, storageRoot, conversation).execute(request);
        return listen(
                path,
                group + ": control socket " + path,
                scheduler,
                connection -> new Conversation(connection, scheduler).serve(group.toString(), handler));
    }

    /**
     * Listens at {@code path}. {@code scheduler} needs one worker more than {@value #CONNECTIONS}, and is closed with
     * this server. {@code name} is used in log lines.
     */
    static ControlServer listen(Path path, String name, Scheduler scheduler, Commands commands)
            throws CommandFailure, IOException {
        ServerSocketChannel listening = ControlSocket.listen(path);
        try {
            ControlServer server =
                    new ControlServer(path, listening, ControlSocket.owner(path), name, scheduler, commands);
            server.acceptAt(listening);
            scheduler.executeAgain(CHECK, server::checkSocket);
            return server;
        } catch (Throwable e) {
            scheduler.close();
            listening.close();
            Files.deleteIfExists(path);
            throw e;
        }
    }

    private void checkSocket() {
        if (!closed && Files.notExists(path, LinkOption.NOFOLLOW_LINKS)) {
            listenAgain();
        }
        scheduler.executeAgain(CHECK, this::checkSocket);
    }

    private void listenAgain() {
        try {
            ServerSocketChannel listening = ControlSocket.listenAgain(path);
            try {
                file = identity();
                acceptAt(listening);
            } catch (Throwable e) {
                listening.close();
                Files.deleteIfExists(path); // otherwise no later check would try again
                throw e;
            }
            ServerSocketChannel deleted = server;
            server = listening;
            ACCEPTOR.close(deleted);
            LOG.warn("{}: somebody deleted the socket, so it was made again", this);
        } catch (CommandFailure | IOException e) {
            // For example, the directory is gone too. The next check tries again.
            LOG.debug("{}: the deleted socket could not be made again", this, e);
        }
    }

    /** Binds the task to {@code socket}, because a newer one blocks until the acceptor has it. */
    private void acceptAt(ServerSocketChannel socket) throws IOException {
        ACCEPTOR.add(socket, () -> acceptOne(socket));
    }

    private void acceptOne(ServerSocketChannel socket) {
        try {
            SocketChannel connection = socket.accept();
            if (connection != null) {
                accept(connection);
            }
        } catch (ClosedChannelException e) {
            LOG.debug("{}: closed while it waited for commands", this, e);
        } catch (IOException | RejectedExecutionException e) {
            LOG.warn("{}: a connection of a command could not be accepted", this, e);
            pause();
        }
    }

    /** Waits after a failure, because a cause such as too many open files may persist. */
    private void pause() {
        try {
            scheduler.sleep(AFTER_FAILURE);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void accept(SocketChannel connection) throws IOException {
        boolean served = false;
        try {
            if (!ControlSocket.isOwn(connection, owner)) {
                LOG.warn("{}: a connection of another user was refused", this);
            } else if (connections.size() >= CONNECTIONS) {
                // Does not read, because the other end could block this thread.
                MessageChannel rejected = new MessageChannel(connection);
                rejected.sendGreeting();
                rejected.send(ControlSocket.failure(
                        ExitCode.FAILED,
                        "The node already runs " + CONNECTIONS + " commands: try again when one has ended",
                        ""));
            } else {
                connections.add(connection);
                scheduler.execute(() -> serve(connection));
                served = !closed;
            }
        } finally {
            if (!served) {
                connections.remove(connection);
                connection.close();
            }
        }
    }

    private void serve(SocketChannel connection) {
        try (connection) {
            commands.serve(connection);
        } catch (IOException e) {
            LOG.debug("{}: a connection to a command broke", this, e);
        } finally {
            connections.remove(connection);
        }
    }

    @Override
    public void close() throws IOException {
        closed = true;
        ACCEPTOR.close(server);
        for (SocketChannel connection : connections) {
            connection.close();
        }
        scheduler.close();
        ACCEPTOR.close(server); // the last check may have made a new one
        Object found = identity();
        if (found != null && found.equals(file)) {
            Files.deleteIfExists(path);
        }
    }

    @Override
    public String toString() {
        return name;
    }
}
