package io.filereplication.plugin;

import io.filereplication.ManifestListener;
import io.filereplication.Problem;
import io.filereplication.client.JoiningFiles;
import io.filereplication.config.NodeKeys;
import io.filereplication.log.Reasons;
import io.filereplication.membership.MembershipReport;
import io.filereplication.membership.Standing;
import io.filereplication.setup.ServerPorts;
import io.filereplication.status.RaftHealth;
import io.filereplication.workaround.JvmExit;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the Ratis server of a {@link FileReplicationNode}, and replaces it if the node must join its group. Ratis takes
 * the id and the first members when a server is built, but only a running node can find out that they are wrong:
 *
 * <pre>
 *   server   id         first members   the members reply
 *   first    n3         n1, n2, n3      "n3 had a log", or "the group exists without n3"
 *   second   n3-k4xwz   none            (requests to be added; keeps the id n3 after the second reply)
 * </pre>
 *
 * <p>The program's {@link ReplicatedGroup}, files and listeners move to the next server. Thread-safe.
 */
final class NodeServer {
    private static final Logger LOG = LoggerFactory.getLogger(NodeServer.class);

    final ReplicatedGroup group;

    private final JoiningFiles files;
    private final @Nullable Socket socket;
    private volatile Generation current;

    // Guarded by this object.

    private boolean isStarted;
    private boolean isClosed;
    private CompletableFuture<Void> replacement = CompletableFuture.completedFuture(null);

    /**
     * The control socket of a node.
     *
     * @param isDescribed true if {@code fr member recover} has no settings of this node, and needs a description
     */
    record Socket(Path path, String groupName, boolean isDescribed) {}

    /** One server. {@code ownListeners} are the manifest's listeners that do not belong to the program. */
    private record Generation(NodePlan plan, OwnedServer owned, GroupParts parts, List<ManifestListener> ownListeners) {
        static Generation build(NodePlan plan) throws IOException {
            OwnedServer owned = plan.build();
            GroupParts parts = owned.plugin.group(plan.files().group()).parts();
            return new Generation(plan, owned, parts, parts.manifest.listeners());
        }
    }

    /** Builds the first server. */
    NodeServer(NodePlan plan, @Nullable Socket socket) throws IOException {
        this.socket = socket;
        current = Generation.build(plan);
        GroupParts parts = current.parts();
        files = new JoiningFiles(parts.files.replication);
        group = new ReplicatedGroup(
                parts, plan.files().group(), plan.enrollment().joins() ? files : parts.files.replication);
    }

    /** The present server. */
    OwnedServer owned() {
        return current.owned();
    }

    /** The standing of a node that cannot get into its group by itself. */
    Optional<Standing> rejection() {
        Generation now = current;
        return Optional.of(now.parts().participation().standing())
                .filter(standing ->
                        standing.isRejected() && !now.plan().enrollment().restartsToJoin(standing));
    }

    void start() throws IOException {
        Generation first;
        synchronized (this) {
            if (isStarted && !isClosed) {
                return;
            }
            first = current;
        }
        start(first);
        synchronized (this) {
            if (isStarted) {
                return;
            }
            isStarted = true;
        }
        replaceIfRejected(first);
    }

    private void start(Generation server) throws IOException {
        NodePlan plan = server.plan();
        server.owned()
                .start(
                        () -> {
                            ServerPorts.requireFree("address", plan.listening().getAddress());
                            // Ratis keeps the first address that it learns of a member, so these must come before the
                            // addresses in its log.
                            server.owned()
                                    .server
                                    .getServerRpc()
                                    .addRaftPeers(plan.files().addresses());
                            JvmExit.disable();
                        },
                        () -> afterStart(server));
    }

    private void afterStart(Generation server) throws IOException {
        GroupParts parts = server.parts();
        parts.raft.beginJoining();
        LOG.info(
                "{}: replicates files; listens at {} for Raft and at {} for files",
                server.owned(),
                ServerPorts.bound(server.plan().listening().getAddress()),
                ServerPorts.bound(server.plan().listening().getDataStreamAddress()));
        if (socket != null) {
            listen(socket, parts);
        }
    }

    private void listen(Socket control, GroupParts parts) throws IOException {
        Optional<AutoCloseable> listening;
        try {
            listening = ControlDirectory.listen(control.path(), group, parts.context, control.groupName());
        } catch (IOException e) {
            throw new IOException(Reasons.of(e).replace("--socket", NodeKeys.SOCKET), e.getCause());
        }
        if (listening.filter(parts::closeFirst).isPresent() && control.isDescribed()) {
            ControlDirectory.store(control.path().resolveSibling(""), parts.context);
        }
    }

    private void replaceIfRejected(Generation server) {
        var _ = server.parts().participation().rejected().thenAccept(standing -> {
            if (server.plan().enrollment().restartsToJoin(standing)) {
                beginReplacement(server, standing);
            }
        });
    }

    private void beginReplacement(Generation rejected, Standing standing) {
        CompletableFuture<Void> done = new CompletableFuture<>();
        synchronized (this) {
            if (isClosed) {
                return;
            }
            replacement = done;
        }
        // Closing a server waits for its workers, so this needs another thread.
        Thread thread = new Thread(() -> replace(rejected, standing, done), rejected.owned() + "-join");
        thread.setDaemon(false); // No other thread keeps the JVM alive between the two servers.
        try {
            thread.start();
        } catch (OutOfMemoryError e) {
            reportFailure(e);
            done.complete(null);
        }
    }

    private void replace(Generation rejected, Standing standing, CompletableFuture<Void> done) {
        Generation started = null;
        try {
            Problem joining = MembershipReport.restarting(standing);
            LOG.info("{}: {}", rejected.owned(), joining);
            group.setNodeProblem(new RaftHealth.Problem(joining.sentence(), false, joining));
            files.suspend();
            rejected.owned().close();
            started = startNext(rejected, standing);
            group.setNodeProblem(null);
        } catch (IOException | RuntimeException | Error e) {
            reportFailure(e);
        } finally {
            try {
                files.resume(started == null ? null : started.parts().files.replication);
            } finally {
                done.complete(null);
            }
        }
        if (started != null) {
            replaceIfRejected(started);
        }
    }

    /** Throws {@link IllegalStateException} if the node has been closed. */
    private Generation startNext(Generation former, Standing standing) throws IOException {
        requireOpen();
        Generation next = Generation.build(former.plan().joining(standing));
        try {
            former.parts().manifest.passListenersTo(next.parts().manifest, former.ownListeners());
            group.moveTo(next.parts());
            current = next;
            requireOpen(); // close() may have found the former server
            start(next);
            return next;
        } catch (Throwable e) {
            next.owned().close();
            throw e;
        }
    }

    private void requireOpen() {
        if (isClosed()) {
            throw new IllegalStateException("it was closed");
        }
    }

    private void reportFailure(Throwable failure) {
        Problem stopped = Problem.Code.RAFT_STOPPED.problem("This node could not restart its server to join the group: "
                + Reasons.of(failure) + ". Restart this node");
        group.setNodeProblem(new RaftHealth.Problem(stopped.sentence(), true, stopped));
        if (!isClosed()) {
            LOG.error("{}: {}", owned(), stopped, failure);
        }
    }

    private synchronized boolean isClosed() {
        return isClosed;
    }

    void close() {
        CompletableFuture<Void> replacing;
        synchronized (this) {
            isClosed = true;
            replacing = replacement;
        }
        owned().close();
        var _ = OwnedServer.await(replacing, OwnedServer.CLOSE_TIMEOUT);
    }
}
