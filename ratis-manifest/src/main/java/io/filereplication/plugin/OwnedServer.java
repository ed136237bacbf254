package io.filereplication.plugin;

import io.filereplication.StorageException;
import io.filereplication.log.Reasons;
import io.filereplication.workaround.CacheEvictionFix;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.util.ExitUtils;
import org.apache.ratis.util.LifeCycle;
import org.apache.ratis.util.function.CheckedFunction;
import org.apache.ratis.util.function.CheckedRunnable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A Ratis server and its plugin, which start and close together: the common part of {@link FileReplicationServer} and {@link
 * FileReplicationNode}. Thread-safe: if two threads start or close it at once, the second waits for the first.
 */
final class OwnedServer {
    private static final Logger LOG = LoggerFactory.getLogger(OwnedServer.class);
    private static final int SERVER_CLOSE_SECONDS = 30;

    final FileReplicationPlugin plugin;
    final RaftServer server;
    private final String name;
    private boolean isStarted;
    private boolean isClosed;

    /** Builds the plugin and then the server, with the same id, properties and parameters. {@code name} is the prefix of log lines. */
    OwnedServer(
            String name,
            RaftPeerId id,
            RaftProperties properties,
            Parameters parameters,
            FileReplicationPlugin.Builder files,
            RaftServer.Builder raft,
            CheckedFunction<FileReplicationPlugin, StateMachine.Registry, IOException> registry)
            throws IOException {
        this.name = name;
        Parameters own = ownParameters(parameters);
        try {
            plugin = files.setServerId(id)
                    .setProperties(properties)
                    .setParameters(own)
                    .build();
        } catch (StorageException e) {
            throw new IOException(e.getMessage(), e);
        }
        try {
            raft.setServerId(id).setProperties(properties).setParameters(own);
            server = raft.setStateMachineRegistry(registry.apply(plugin)).build();
        } catch (IOException | RuntimeException | Error e) {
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
        }
        own.setIfUnset(RaftServerConfigKeys.Log.APPEND_ENTRIES_COMPOSE_ENABLED_KEY, "false");
        return own;
    }

    /** Returns parameters that the plugin can add to, while the caller's stay as they are. Ratis has no way to copy parameters. */
    private static Parameters ownParameters(Parameters given) {
        return new Parameters() {
            @Override
            @SuppressWarnings("NullAway") // Ratis uses null for "not set".
            public <T> T get(String key, Class<T> type) {
                T own = super.get(key, type);
                return own != null ? own : given.get(key, type);
            }
        };
    }

    /** Starts the server and the plugin between the two steps, unless they run already. Closes both if anything fails. */
    synchronized void start(CheckedRunnable<IOException> before, CheckedRunnable<IOException> after)
            throws IOException {
        if (isClosed) {
            throw new IllegalStateException(
                    "Node " + name + " is closed and cannot be started again: build another one");
        }
        if (isStarted) {
            return;
        }
        try {
            before.run();
            startServer();
            plugin.start(server);
            after.run();
            isStarted = true;
        } finally {
            if (!isStarted) {
                close();
            }
        }
    }

    private void startServer() throws IOException {
        try {
            server.start();
        } catch (ExitUtils.ExitException e) {
            throw new IOException("The Ratis server cannot listen: " + e.getCause(), e);
        } catch (CompletionException e) {
            // Ratis loads the log and the snapshot on another thread.
            throw new IOException(Reasons.unwrap(e) instanceof IOException ? Reasons.of(e) : Reasons.ofRoot(e), e);
        }
    }

    /** Closes the plugin first, because a leader needs the server to hand over. Idempotent. */
    synchronized void close() {
        if (isClosed) {
            return;
        }
        isClosed = true;
        plugin.close();
        CompletableFuture<Boolean> ended = new CompletableFuture<>();
        Thread closer = new Thread(
                () -> {
                    closeServer();
                    ended.complete(true);
                },
                name + "-close");
        closer.setDaemon(true);
        closer.start();
        // Ratis may wait forever for a disk, or not at all if the caller is interrupted.
        if (!ended.completeOnTimeout(false, SERVER_CLOSE_SECONDS, TimeUnit.SECONDS)
                .join()) {
            LOG.warn("{}: the Ratis server did not close within {} s", name, SERVER_CLOSE_SECONDS);
        }
    }

    private void closeServer() {
        // Ratis closes nothing of a server that was never started, although building the server has bound this port.
        boolean wasStarted = server.getLifeCycleState() != LifeCycle.State.NEW;
        try {
            CacheEvictionFix.close(server);
            if (!wasStarted) {
                server.getDataStreamServerRpc().close();
            }
        } catch (IOException | RuntimeException e) {
            LOG.warn("{}: the server did not close cleanly", name, e);
        }
    }

    @Override
    public String toString() {
        return name;
    }
}
