package io.filereplication.plugin;

import io.filereplication.StorageException;
import io.filereplication.log.Reasons;
import io.filereplication.setup.FullDisk;
import io.filereplication.setup.LocalServer;
import io.filereplication.setup.RaftDirectories;
import io.filereplication.time.Deadline;
import io.filereplication.time.Timeouts;
import io.filereplication.workaround.CacheEvictionFix;
import io.filereplication.workaround.DataPortFix;
import io.filereplication.workaround.ElectionFixes;
import io.filereplication.workaround.MetadataFix;
import io.filereplication.workaround.RemovedLeaderFix;
import io.filereplication.workaround.UnstartedServerFix;
import java.io.IOException;
import java.net.BindException;
import java.nio.channels.UnresolvedAddressException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.exceptions.ChecksumException;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.ExitUtils;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.function.CheckedFunction;
import org.apache.ratis.util.function.CheckedRunnable;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A Ratis server and its plugin, which start and close together: the common part of {@link FileReplicationServer} and
 * {@link FileReplicationNode}. Thread-safe.
 */
final class OwnedServer {
    private static final Logger LOG = LoggerFactory.getLogger(OwnedServer.class);
    /** Ratis may wait for a disk for ever. */
    static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(30);

    private static final Duration CLOSE_POLL = Duration.ofMillis(100);

    final FileReplicationPlugin plugin;
    final RaftServer server;
    private final String name;
    private final List<Path> directories;
    /** Null for a node, which has no application. */
    final @Nullable ApplicationGroups application;

    private final AtomicBoolean isClosing = new AtomicBoolean();
    private final CompletableFuture<Void> closed = new CompletableFuture<>();
    /** Completes when the start has ended in any way. Null before the start. Guarded by this object. */
    private @Nullable CompletableFuture<Void> start;

    private volatile boolean hasAwaitedLogs;
    /** The thread that closes the server sets this, because it may have to wait for the creation of a group. */
    private volatile List<RaftServer.Division> groupsAtClose = List.of();

    /**
     * Builds the plugin and then the server, with the same id, properties and parameters.
     *
     * @param name the prefix of log lines
     * @param home the storage root, or the directory above the storage roots
     * @param groups opens the application's groups; null for a node
     */
    OwnedServer(
            String name,
            RaftPeerId id,
            Path home,
            RaftProperties properties,
            Parameters parameters,
            FileReplicationPlugin.Builder files,
            RaftServer.Builder raft,
            @Nullable CheckedFunction<FileReplicationPlugin, ApplicationGroups, IOException> groups)
            throws IOException {
        this.name = name;
        this.directories = Stream.concat(Stream.of(home), RaftDirectories.of(properties).stream())
                .toList();
        Parameters own = ownParameters(parameters);
        try {
            plugin = files.setServerId(id)
                    .setProperties(properties)
                    .setParameters(own)
                    .build();
        } catch (StorageException e) {
            throw FullDisk.explain(new IOException(e.getMessage(), e), directories);
        }
        try {
            raft.setServerId(id).setProperties(properties).setParameters(own);
            application = groups == null ? null : groups.apply(plugin);
            raft.setStateMachineRegistry(application == null ? plugin.registry() : plugin.registry(application));
            server = raft.build();
            DataPortFix.apply(server, own);
        } catch (IOException e) {
            plugin.close();
            throw FullDisk.explain(e, directories);
        } catch (RuntimeException | Error e) {
            plugin.close();
            throw e;
        }
    }

    /** Returns a copy of the properties, with the defaults that the plugin needs. */
    static RaftProperties ownProperties(RaftProperties given) {
        RaftProperties own = new RaftProperties(given);
        if (own.get(RaftConfigKeys.DataStream.TYPE_KEY) == null) {
            RaftConfigKeys.DataStream.setType(own, SupportedDataStreamType.NETTY);
            // A global timer keeps the server in the heap for this period after each closed connection.
            // Only an application that writes to the data stream needs the default of ten minutes.
            own.setIfUnset(NettyConfigKeys.DataStream.Server.CHANNEL_INACTIVE_GRACE_PERIOD_KEY, "1s");
            // Each event loop keeps 4 MiB of direct memory, and Ratis would start four for each processor.
            own.setIfUnset(NettyConfigKeys.DataStream.Server.WORKER_GROUP_SIZE_KEY, "4");
            own.setIfUnset(NettyConfigKeys.DataStream.Client.WORKER_GROUP_SIZE_KEY, "4");
            // Ratis would open two loops for each processor, with three descriptors each, to accept on one socket.
            own.setIfUnset(NettyConfigKeys.DataStream.Server.BOSS_GROUP_SIZE_KEY, "1");
        }
        own.setIfUnset(RaftServerConfigKeys.Log.APPEND_ENTRIES_COMPOSE_ENABLED_KEY, "false");
        return own;
    }

    /**
     * Returns parameters that the plugin can add to, while the caller's stay as they are. Ratis has no way to copy
     * parameters.
     */
    private static Parameters ownParameters(Parameters given) {
        return combined(new Parameters(), given);
    }

    /** Returns new parameters that fall back on {@code first}, and then on {@code second}. */
    static Parameters combined(Parameters first, Parameters second) {
        return new Parameters() {
            @Override
            @SuppressWarnings("NullAway") // Ratis uses null for "not set".
            public <T> T get(String key, Class<T> type) {
                T own = super.get(key, type);
                own = own != null ? own : first.get(key, type);
                return own != null ? own : second.get(key, type);
            }
        };
    }

    /** The groups of the server that have a state machine of the application. Never blocks. */
    List<RaftGroupId> applicationGroupIds() {
        List<RaftGroupId> ids = new ArrayList<>();
        for (RaftGroupId id : server.getGroupIds()) {
            if (application != null && application.contains(id)) {
                ids.add(id);
            }
        }
        return ids;
    }

    void start() throws IOException {
        start(() -> {}, () -> {});
    }

    /**
     * Starts the server and the plugin between the two steps, unless they run already. Closes both if anything fails.
     * Then waits for the logs of the file groups, which {@link #close} does not await.
     */
    void start(CheckedRunnable<IOException> before, CheckedRunnable<IOException> after) throws IOException {
        CompletableFuture<Void> ended = new CompletableFuture<>();
        CompletableFuture<Void> earlier = beginStart(ended);
        if (earlier != null) {
            earlier.join();
            awaitLogs();
            return;
        }
        boolean hasFailed = true;
        try {
            before.run();
            requireDataPort();
            startServer();
            plugin.start(server);
            after.run();
            hasFailed = false;
        } catch (IOException e) {
            throw FullDisk.explain(e, directories);
        } finally {
            // In this order, so that a second start sees the failure, and the close does not wait for this start.
            boolean mustClose = hasFailed && isClosing.compareAndSet(false, true);
            ended.complete(null);
            if (mustClose) {
                closeNow(true);
            } else if (hasFailed) {
                close();
            }
        }
        awaitLogs();
    }

    private void awaitLogs() {
        if (!hasAwaitedLogs) {
            StartWait.await(plugin.groups().all(), isClosing::get);
            hasAwaitedLogs = true;
        }
        requireOpen();
    }

    /** Returns the earlier start, or null if {@code ended} stands for the first one. */
    private synchronized @Nullable CompletableFuture<Void> beginStart(CompletableFuture<Void> ended) {
        requireOpen();
        CompletableFuture<Void> earlier = start;
        if (earlier == null) {
            start = ended;
        }
        return earlier;
    }

    private void requireOpen() {
        if (isClosing.get()) {
            throw new IllegalStateException(
                    "Node " + name + " is closed and cannot be started again: build another one");
        }
    }

    /**
     * Ratis binds the data port while it builds the server, but reports a failure only after it has started the groups.
     */
    private void requireDataPort() throws IOException {
        try {
            server.getDataStreamServerRpc().start();
        } catch (IOException | UnresolvedAddressException e) {
            RaftProperties properties = server.getProperties();
            String host = Objects.requireNonNullElse(NettyConfigKeys.DataStream.host(properties), "all interfaces");
            IOException named = new BindException("Cannot listen at the data port "
                    + NettyConfigKeys.DataStream.port(properties) + " on " + host + ": " + Reasons.of(e)
                    + ". Stop what uses the port, or choose another address of this machine");
            named.initCause(e);
            throw named;
        }
    }

    private void startServer() throws IOException {
        ElectionFixes.install(server);
        try {
            server.start();
        } catch (ExitUtils.ExitException e) {
            throw new IOException("The Ratis server cannot listen: " + e.getCause(), e);
        } catch (CompletionException e) {
            // Ratis loads the log and the snapshot on another thread.
            String reason = Reasons.unwrap(e) instanceof IOException ? Reasons.of(e) : Reasons.ofRoot(e);
            if (Reasons.root(e) instanceof ChecksumException) {
                reason += " See \"A Raft directory is damaged\" in the runbook";
            }
            throw FullDisk.explainEmptiedTerms(new IOException(reason, e), server.getProperties());
        }
    }

    /**
     * Closes the plugin and the server. Waits for the application's groups without a limit, as Ratis does, because they
     * may be writing their last snapshots. Everything else gets {@link #CLOSE_TIMEOUT}. Idempotent.
     *
     * <p>Waits for a running start, because Ratis would open its port after the close. If that start is the caller or
     * takes too long, it closes everything when it ends. While the JVM exits, the start may never end: Ratis calls
     * {@code System.exit} if its port is taken, and that call waits for the hook that calls this method.
     */
    void close() {
        if (!isClosing.compareAndSet(false, true)) {
            // Some state machines close their server when they are closed, so the first call may be waiting for this
            // one.
            if (!isCalledByRatis()) {
                var _ = await(closed, CLOSE_TIMEOUT);
            }
            return;
        }
        CompletableFuture<Void> running = runningStart();
        Deadline deadline = new Deadline(System::nanoTime, isCalledByRatis() ? Duration.ZERO : CLOSE_TIMEOUT);
        while (!running.isDone() && !deadline.isOver() && !isJvmExiting()) {
            var _ = await(running, CLOSE_POLL);
        }
        if (running.isDone() && application != null) {
            application.awaitDepartures();
        }
        if (running.isDone() || isJvmExiting()) {
            closeNow(running.isDone());
        } else {
            LOG.warn("{}: is still starting, and closes when the start has ended", name);
            var _ = running.thenRun(() -> closeNow(true));
        }
    }

    boolean isClosing() {
        return isClosing.get();
    }

    private synchronized CompletableFuture<Void> runningStart() {
        return start == null ? CompletableFuture.completedFuture(null) : start;
    }

    private static boolean isJvmExiting() {
        try {
            var _ = Runtime.getRuntime().removeShutdownHook(new Thread(() -> {})); // Java has no query
            return false;
        } catch (IllegalStateException e) {
            return true;
        }
    }

    /** {@code hasStartEnded} is false if a group may be stuck in its start, and so may never close. */
    private void closeNow(boolean hasStartEnded) {
        plugin.closeBeforeServer(); // First, because a leader needs the server to hand over.
        boolean mayWait = hasStartEnded && !isCalledByRatis();
        List<RaftServer.Division> awaited = mayWait ? divisions(applicationGroupIds()) : List.of();
        // On the caller's thread, an interrupt would make Ratis skip its waits.
        Thread.ofPlatform().daemon().name(name + "-close").start(() -> closeServer(mayWait));
        long deadlineNanos = System.nanoTime() + CLOSE_TIMEOUT.toNanos();
        while (!await(closed, CLOSE_POLL)) {
            groupsAtClose.forEach(RemovedLeaderFix::apply); // The plugin's poll has ended.
            if (awaited.stream().anyMatch(OwnedServer::isStillClosing)
                    && !Thread.currentThread().isInterrupted()) {
                deadlineNanos = System.nanoTime() + CLOSE_TIMEOUT.toNanos();
            } else if (System.nanoTime() - deadlineNanos >= 0) {
                LOG.warn("{}: the Ratis server did not close within {} s", name, CLOSE_TIMEOUT.toSeconds());
                closed.complete(null);
            }
        }
    }

    private List<RaftServer.Division> divisions(Iterable<RaftGroupId> ids) {
        return StreamSupport.stream(ids.spliterator(), false)
                .flatMap(id -> Stream.ofNullable(LocalServer.division(server, id)))
                .toList();
    }

    /** Returns true inside a callback of a state machine. Ratis cannot close that group before the callback returns. */
    private static boolean isCalledByRatis() {
        String ofRatis = RaftServer.class.getPackageName() + ".";
        return StackWalker.getInstance()
                .walk(frames -> frames.anyMatch(frame -> frame.getClassName().startsWith(ofRatis)));
    }

    private static boolean isStillClosing(RaftServer.Division division) {
        return division.getInfo().getLifeCycleState() == LifeCycle.State.CLOSING;
    }

    /** Returns false after the timeout. Ignores an interrupt, and keeps it. */
    static boolean await(CompletableFuture<?> event, Duration timeout) {
        return Timeouts.completeAfter(timeout, event.thenApply(done -> true), false)
                .join();
    }

    private void closeServer(boolean mayWait) {
        try {
            groupsAtClose = divisions(server.getGroupIds());
            UnstartedServerFix.prepareClose(server);
            MetadataFix.beforeClose(server);
            CacheEvictionFix.close(server);
            // While the JVM exits, the state machine of a closing group may be the caller of System.exit.
            if (mayWait && !isJvmExiting()) {
                awaitSelfClosingGroups();
            }
        } catch (IOException | RuntimeException e) {
            LOG.warn("{}: the server did not close cleanly", name, e);
        } finally {
            closed.complete(null);
        }
    }

    /** Ratis does not wait for a group that was already closing itself, although its directory is still locked. */
    private void awaitSelfClosingGroups() {
        Deadline deadline = new Deadline(System::nanoTime, CLOSE_TIMEOUT);
        while (groupsAtClose.stream().anyMatch(OwnedServer::isStillClosing) && !deadline.isOver() && !closed.isDone()) {
            var _ = await(closed, CLOSE_POLL);
        }
    }

    @Override
    public String toString() {
        return name;
    }
}
