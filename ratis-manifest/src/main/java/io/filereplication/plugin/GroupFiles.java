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
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Forwarder;
import io.filereplication.fetch.OriginFirstResolver;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.fetch.Routes;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.manifest.Manifest;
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
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The layer of a group that transfers files: pulling, serving, the write quorum, and the application's {@link LocalFileReplication}. */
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
        this.writer = raft.writer;
        this.standstill = raft::standstill;
        this.histories = raft.histories();
        this.nodeHealth = raft.health;
        SharedParts node = context.node();
        GroupSettings settings = context.settings();
        NodeId self = context.self();
        RaftMembership members = raft.members;
        Credentials credentials = new Credentials(node.secrets, node.clusterName, context.id(), self);
        health = new PeerHealth(context.scheduler());
        FetchConfig fetching = node.settings.fetch();
        fetcher = context.own(new AuthenticatedFetcher(
                credentials,
                new DataStreamTransport(settings.group(), members, node.dataConnections),
                fetching,
                node.incoming,
                health,
                context.scheduler(),
                context.random()));
        PeerResolver usual = new OriginFirstResolver(self, members, health);
        PeerResolver resolver = settings.resolver().apply(usual);
        Routes usualRoutes = Routes.of(self, members, health, fetcher, context.scheduler());
        // A program's own resolver decides alone, so no relay comes before its peers.
        Routes routes = usual.equals(resolver) ? usualRoutes : null;
        site = node.settings.site();
        chain = usualRoutes.chain();
        chain.arrange(Map.of(), any -> site.isEmpty()); // the others may still wait for this node in the order of sites
        puller = context.own(new Puller(
                pull,
                manifest,
                store,
                new PullerPeers(fetcher, resolver, members, routes),
                new PullerHost(
                        writer.opened(),
                        settings.events(),
                        context.events(),
                        context.scheduler(),
                        InstantSource.system(),
                        context.random())));
        fileServer = context.own(new FileServer(
                credentials,
                manifest,
                store,
                members,
                puller::verifySoon,
                puller::hold,
                node.capacity,
                context.random()));
        quorum = new WriteQuorum(
                self,
                members,
                manifest,
                this::hold,
                health,
                context.newScheduler("hold", WriteQuorum.WORKERS),
                fetching.progressTimeout(),
                routes != null,
                context.newLog());
        removalNotice = new RemovalNotice(context.scheduler(), context.random()::nextLong);
        quorum.requireSecondCopyWhile(removalNotice::isActive);
        quorum.rejectPutsWhile(fileServer::isDrained);
        if (raft.beside().isPresent()) {
            // The server gets such a group some time after the plugin's start.
            quorum.awaitFirst(writer.opened(), writer.timeout());
        }
        clientScheduler = context.newScheduler("client", LocalNode.WORKERS);
        Forwarder forwarder = new Forwarder(
                self, members, this::hold, health, context.newScheduler("forward", Forwarder.WORKERS), routes != null);
        LocalNode local = new LocalNode(
                self,
                manifest,
                store,
                puller,
                writer,
                quorum,
                forwarder,
                nodeHealth,
                settings.copies(),
                clientScheduler,
                context.callbacks(),
                InstantSource.system());
        trash = new TrashRequests(
                local,
                credentials,
                histories.transport(members::all),
                context.newScheduler("trash", 1),
                context.random());
        replication = context.own(new LocalFileReplication(
                local, raft.barrier::await, trash, context.newScheduler("batches", LocalNode.BATCH_WORKERS)));
    }

    /** Sends a hold request. A member with another history would keep the files for another round, so it does not count. */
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
        quorum.check(voters.withoutFiles()).ifPresent(nodeHealth::putFailed);
        health.olderBuilds(voters.withoutReport());
        voters.arrange(chain, site);
    }
}
