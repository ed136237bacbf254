package io.filereplication.plugin;

import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.PeerResolver;
import io.filereplication.Problem;
import io.filereplication.StorageException;
import io.filereplication.client.LocalFileReplication;
import io.filereplication.client.TrashRequests;
import io.filereplication.disk.LocalDisk;
import io.filereplication.disk.ReadAccess;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.Chain;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Forwarder;
import io.filereplication.fetch.OriginFirstResolver;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.fetch.Routes;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.manifest.Manifest;
import io.filereplication.membership.GroupKind;
import io.filereplication.membership.LogIdentity;
import io.filereplication.membership.RaftMembership;
import io.filereplication.membership.Reachability;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerConfig;
import io.filereplication.pull.PullerHost;
import io.filereplication.pull.PullerPeers;
import io.filereplication.serve.FileServer;
import io.filereplication.status.NodeHealth;
import io.filereplication.status.RemovalNotice;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.Store;
import io.filereplication.store.StoreHost;
import io.filereplication.store.StoreHost.Wanted;
import io.filereplication.stream.DataStreamTransport;
import io.filereplication.time.Scheduler;
import io.filereplication.wire.Credentials;
import io.filereplication.write.LocalNode;
import io.filereplication.write.Writer;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The layer of a group that transfers files: pulling, serving, the write quorum, and the application's
 * {@link LocalFileReplication}.
 */
final class GroupFiles {
    private static final Logger LOG = LoggerFactory.getLogger(GroupFiles.class);
    final AuthenticatedFetcher fetcher;
    final Puller puller;
    final FileServer fileServer;
    /** The scheduler whose tasks may wait for space in the writer's queue. */
    final Scheduler clientScheduler;

    final RemovalNotice removalNotice;
    final TrashRequests trash;
    final LocalFileReplication replication;

    private final GroupContext context;
    private final Manifest manifest;
    private final LocalFiles store;
    private final RaftMembership members;
    /** Only {@link #poll} uses this field. */
    private Set<NodeId> knownDisplaced = Set.of();

    private final Credentials credentials;
    private final Writer writer;
    private final Supplier<Optional<Problem>> standstill;
    private final LogIdentity histories;
    private final NodeHealth nodeHealth;
    private final PeerHealth health;
    private final String site;
    private final Chain chain;
    private final WriteQuorum quorum;

    /** Opens the store, which the Raft layer needs too. {@code files} is not called before the group starts. */
    static LocalFiles openStore(GroupContext context, Manifest manifest, Supplier<GroupFiles> files)
            throws StorageException {
        SharedParts node = context.node();
        ReadAccess readers = node.parameters.get(ReadAccess.PARAMETER, ReadAccess.class);
        LocalDisk disk = LocalDisk.open(
                context.settings().storageRoot(),
                readers == null ? ReadAccess.UMASK : readers,
                warning -> context.log().warn(LOG, "{}", warning));
        LocalFiles opened = null;
        try {
            StoreHost host = new StoreHost(
                    context.id(),
                    context.self(),
                    manifest,
                    Wanted.by(() -> files.get().puller),
                    round -> files.get().endRound(round),
                    context.scheduler(),
                    InstantSource.system());
            opened = Store.open(disk, host, node.settings.maxPuts(), node.settings.trash());
            context.scheduler().executeSoon(disk::admitReadersToAll);
            return context.own(opened);
        } finally {
            if (opened == null) {
                disk.close();
            }
        }
    }

    GroupFiles(GroupContext context, PullerConfig pull, Manifest manifest, LocalFiles store, GroupRaft raft) {
        this.context = context;
        this.manifest = manifest;
        this.store = store;
        this.members = raft.members;
        this.writer = raft.writer;
        this.standstill = raft::standstill;
        this.histories = raft.histories();
        this.nodeHealth = raft.health;
        SharedParts node = context.node();
        site = node.settings.site();
        credentials = new Credentials(node.secrets, node.clusterName, context.id(), context.self());
        health = new PeerHealth(context.scheduler());

        // Each part uses those above it, and the context closes them in the opposite order.
        fetcher = context.own(newFetcher());
        Routes routes = new Routes(context.self(), members, health, fetcher, context.scheduler());
        chain = routes.chain();
        chain.arrange(Map.of(), any -> site.isEmpty()); // the others may still wait for this node in the order of sites
        PullerPeers peers = newPullerPeers(routes);
        puller = context.own(new Puller(pull, manifest, store, peers, newPullerHost()));
        fileServer = context.own(newFileServer());

        boolean usesRelays = peers.routes() != null;
        removalNotice = new RemovalNotice(context.scheduler(), context.random()::nextLong);
        quorum = newWriteQuorum(usesRelays);
        if (context.kind() == GroupKind.BESIDE) {
            // The server gets such a group some time after the plugin's start.
            quorum.awaitFirst(writer.opened(), writer.timeout());
        }

        clientScheduler = context.newScheduler("client", LocalNode.WORKERS);
        LocalNode local = newLocalNode(usesRelays);
        trash = newTrashRequests(local);
        replication = context.own(new LocalFileReplication(
                local, store, raft.barrier::await, trash, context.newScheduler("batches", LocalNode.BATCH_WORKERS)));
    }

    private AuthenticatedFetcher newFetcher() {
        SharedParts node = context.node();
        return new AuthenticatedFetcher(
                credentials,
                new DataStreamTransport(context.settings().group(), members, node.dataConnections),
                node.settings.fetch(),
                node.incoming,
                health,
                context.scheduler(),
                context.random());
    }

    /** A program's own resolver chooses the peers alone, so the puller then gets no routes and uses no relay. */
    private PullerPeers newPullerPeers(Routes routes) {
        PeerResolver defaultResolver = new OriginFirstResolver(context.self(), members, health);
        PeerResolver resolver = context.settings().resolver().apply(defaultResolver);
        return new PullerPeers(fetcher, resolver, members::withDisks, defaultResolver.equals(resolver) ? routes : null);
    }

    private PullerHost newPullerHost() {
        return new PullerHost(
                writer.opened(),
                context.settings().events(),
                context.events(),
                context.scheduler(),
                InstantSource.system(),
                context.random());
    }

    private FileServer newFileServer() {
        return new FileServer(
                credentials,
                manifest,
                store,
                members,
                puller::verifySoon,
                puller::hold,
                context.node().capacity,
                context.random());
    }

    private WriteQuorum newWriteQuorum(boolean usesRelays) {
        WriteQuorum writeQuorum = new WriteQuorum(
                context.self(),
                members,
                manifest,
                fileServer.withInlineFiles(this::hold, fetcher::inlineCapacity),
                health,
                context.newScheduler("hold", WriteQuorum.WORKERS),
                context.node().settings.fetch().progressTimeout(),
                usesRelays,
                context.newLog());
        writeQuorum.requireSecondCopyWhile(removalNotice::isActive);
        writeQuorum.rejectPutsWhile(fileServer::isDrained);
        return writeQuorum;
    }

    private LocalNode newLocalNode(boolean usesRelays) {
        Scheduler forwarding = context.newScheduler("forward", Forwarder.WORKERS);
        Forwarder forwarder = new Forwarder(context.self(), members, this::hold, health, forwarding, usesRelays);
        return new LocalNode(
                context.self(),
                manifest,
                store,
                puller,
                writer,
                quorum,
                forwarder,
                nodeHealth,
                context.settings().copies(),
                clientScheduler,
                context.callbacks(),
                InstantSource.system());
    }

    private TrashRequests newTrashRequests(LocalNode local) {
        Scheduler scheduler = context.newScheduler("trash", 1);
        return new TrashRequests(
                local, store, credentials, histories.transport(members::all), scheduler, context.random());
    }

    /**
     * Sends a hold request. A member with another history would keep the files for another round, so it does not count.
     */
    private List<HoldAnswer> hold(NodeId member, List<FileToHold> files) throws FetchException, InterruptedException {
        if (histories.isOther(member)) {
            throw new FetchException(FetchException.Kind.UNREACHABLE, member + " belongs to another history");
        }
        return fetcher.hold(member, files);
    }

    /** Never blocks. The future always completes, even if the log accepts nothing. */
    private CompletableFuture<?> endRound(long round) {
        return writer.endRound(round).response();
    }

    /** Call this once a second. See {@link WriteQuorum#check} and {@link PeerHealth#olderBuilds}. */
    void poll(Reachability voters) {
        if (standstill.get().isPresent()) {
            replication.rejectWhile(standstill);
        }
        voters.setLinkFull(context.node().capacity.sendsSlowly()
                || context.node().dataConnections.receivesSlowly());
        quorum.check(voters.withoutFiles()).ifPresent(nodeHealth::putFailed);
        health.olderBuilds(voters.withoutReport());
        voters.arrange(chain, site);
        Set<NodeId> displaced = members.displaced();
        if (!displaced.equals(knownDisplaced)) {
            knownDisplaced = displaced;
            puller.topologyChanged(); // A missing file may now be unavailable, and its pull may pause for minutes.
        }
    }
}
