package io.filereplication.client;

import io.filereplication.FileEvents;
import io.filereplication.ManifestListener;
import io.filereplication.ManifestView;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.PeerResolver;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.BufferLimits;
import io.filereplication.fetch.Chain;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Forwarder;
import io.filereplication.fetch.OriginFirstResolver;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.fetch.PeerTransport;
import io.filereplication.fetch.Routes;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.Manifest;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerConfig;
import io.filereplication.pull.PullerHost;
import io.filereplication.pull.PullerPeers;
import io.filereplication.serve.FileServer;
import io.filereplication.serve.ServeCapacity;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.NodeHealth;
import io.filereplication.status.RemovalNotice;
import io.filereplication.store.FileSource;
import io.filereplication.store.LocalFiles;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.time.Callbacks;
import io.filereplication.time.Scheduler;
import io.filereplication.wire.Credentials;
import io.filereplication.write.LocalNode;
import io.filereplication.write.Writer;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.random.RandomGenerator;

/**
 * Creates and connects the parts that move the files of one group on one node: fetching, pulling, serving and writing.
 * The plugin and the simulation both use this class, and differ only in its arguments.
 *
 * <p>The store and the writer exist first, because the writer's log needs the right to vote, which needs the store.
 * After the constructor, the caller calls {@link #subscribe}, and starts the puller and the writer when it may.
 */
public final class GroupFiles {
    public final PeerHealth peerHealth;
    public final AuthenticatedFetcher fetcher;
    public final Chain chain;
    public final Puller puller;
    public final FileServer fileServer;
    public final RemovalNotice removalNotice;
    /** The scheduler whose tasks may wait for space in the writer's queue. */
    public final Scheduler clientScheduler;

    public final TrashRequests trash;
    public final LocalFileReplication replication;

    private final LocalFiles store;
    private final Log log;
    private final Wrappers wrappers;
    private final WriteQuorum quorum;

    /** The threads, the time and the randomness of the group. */
    public interface Host {
        /** Closes {@code part} with the group, before all parts that were created earlier. */
        <T extends AutoCloseable> T own(T part);

        /** The scheduler of the puller, the store and the periodic checks. It is closed after all of them. */
        Scheduler scheduler();

        /** Creates a scheduler that runs at most {@code maxWorkers} tasks at a time, and is closed with the group. */
        Scheduler newScheduler(String purpose, int maxWorkers);

        /** Calls the application's listener, in order. */
        Executor events();

        /** Completes the application's futures and runs their callbacks, also after the group is closed. */
        Callbacks callbacks();

        InstantSource clock();

        RandomGenerator random();
    }

    /**
     * This node's end of the Raft log.
     *
     * @param barrier see {@link ReadBarrier#await}
     * @param isCutOff true if this node has replayed its log, and lacks nothing but a leader
     * @param startTimeout how long a put waits for the writer's session, before which the members may be unknown
     */
    public record Log(
            Manifest manifest,
            Writer writer,
            Supplier<CompletableFuture<Void>> barrier,
            BooleanSupplier isCutOff,
            NodeHealth health,
            Duration startTimeout) {}

    /**
     * The members, and the ways to reach them.
     *
     * @param withDisks the members that may have files
     * @param hasOtherHistory true for a member whose log has a different history from this node's
     * @param transport carries the bytes of files
     * @param requests carries requests to the members' state machines
     */
    public record Peers(
            Membership members,
            Membership withDisks,
            Predicate<NodeId> hasOtherHistory,
            Credentials credentials,
            PeerTransport transport,
            MemberTransport requests,
            BandwidthLimits<NodeId> incoming,
            ServeCapacity capacity) {}

    /**
     * The choices of the application.
     *
     * @param resolver wraps the default order of peers. A resolver of its own chooses alone, so no relay is used
     * @param copies the number of voters that hold a file before it is registered; 0 means a majority
     */
    public record Settings(
            PullerConfig pull,
            FetchConfig fetch,
            BufferLimits buffers,
            UnaryOperator<PeerResolver> resolver,
            FileEvents events,
            int copies,
            String site) {}

    /** Creates the parts, and starts none. Each uses those above it, and the host closes them in the opposite order. */
    public GroupFiles(Host host, Settings settings, LocalFiles store, Log log, Peers peers, Wrappers wrappers) {
        this.store = store;
        this.log = log;
        this.wrappers = wrappers;
        Credentials credentials = peers.credentials();
        NodeId self = credentials.self();
        Membership members = peers.members();
        Manifest manifest = log.manifest();
        Scheduler scheduler = host.scheduler();

        // Fetch: gets verified bytes from a peer.
        peerHealth = new PeerHealth(scheduler);
        fetcher = host.own(new AuthenticatedFetcher(
                credentials,
                peers.transport(),
                settings.fetch(),
                settings.buffers(),
                peers.incoming(),
                peerHealth,
                scheduler,
                host.random()));
        Routes routes = new Routes(self, members, peerHealth, fetcher, scheduler);
        chain = routes.chain();
        // The others may still wait for this node in the order of sites.
        chain.arrange(Map.of(), any -> settings.site().isEmpty());
        PeerResolver originFirst = new OriginFirstResolver(self, members, peerHealth);
        PeerResolver resolver = settings.resolver().apply(originFirst);
        boolean usesRelays = originFirst.equals(resolver);

        // Pull: brings each file of the manifest into the store.
        boolean hasJournal = store.journaled() != null || store.distrust() != null;
        puller = host.own(new Puller(
                settings.pull(),
                wrappers.pulledManifest(manifest),
                store,
                wrappers.pullerPeers(new PullerPeers(
                        fetcher, resolver, peers.withDisks(), usesRelays ? routes : null, settings.buffers())),
                new PullerHost(
                        wrappers.opened(log.writer().opened()),
                        () -> hasJournal || log.writer().hadEarlierProcess(),
                        settings.events(),
                        host.events(),
                        scheduler,
                        host.clock(),
                        host.random())));

        // Serve: sends the store's files to peers, and passes their hold requests to the puller.
        fileServer = host.own(new FileServer(
                credentials,
                manifest,
                wrappers.servedFiles(store),
                members,
                puller::verifySoon,
                wrappers.holdHandler(puller::hold),
                peers.capacity(),
                host.random()));

        // Write: makes a quorum hold the bytes of a change, and then gives the change to the writer.
        WriteQuorum.Peers holders = wrappers.holders(ofThisHistory(fetcher, peers.hasOtherHistory()));
        removalNotice = new RemovalNotice(scheduler, host.random()::nextLong);
        quorum = new WriteQuorum(
                self,
                wrappers.quorumMembers(members),
                manifest,
                fileServer.withInlineFiles(holders, fetcher::inlineCapacity),
                peerHealth,
                host.newScheduler("hold", WriteQuorum.WORKERS),
                settings.fetch().progressTimeout(),
                usesRelays,
                new WriteQuorum.Conditions(
                        log.writer().opened(), log.startTimeout(), removalNotice::isActive, fileServer::isDrained),
                NodeLog.of(self, credentials.group(), scheduler));
        clientScheduler = host.newScheduler("client", LocalNode.WORKERS);
        Scheduler forwarding = host.newScheduler("forward", Forwarder.WORKERS);
        int maxUploads = usesRelays ? settings.buffers().uploads() : 0;
        LocalNode node = new LocalNode(
                self,
                manifest,
                store,
                puller,
                log.writer(),
                quorum,
                new Forwarder(self, members, holders, forwarding, maxUploads),
                log.health(),
                settings.copies(),
                clientScheduler,
                host.callbacks(),
                host.clock());

        // The API. Its views follow the manifest and the store.
        trash = new TrashRequests(
                node, store, credentials, peers.requests(), host.newScheduler("trash", 1), host.random());
        replication = host.own(new LocalFileReplication(
                node,
                store,
                log.barrier(),
                log.isCutOff(),
                trash,
                host.newScheduler("batches", LocalNode.BATCH_WORKERS)));
    }

    /** A member with another history would keep the files for another round, so it gets no hold request. */
    private static WriteQuorum.Peers ofThisHistory(WriteQuorum.Peers holders, Predicate<NodeId> hasOtherHistory) {
        return (member, files) -> {
            if (hasOtherHistory.test(member)) {
                throw new FetchException(FetchException.Kind.UNREACHABLE, member + " belongs to another history");
            }
            return holders.hold(member, files);
        };
    }

    /**
     * Subscribes the parts to the log. Call this once, when the store can reach the {@link #puller}, because the log
     * may be running already.
     *
     * @param onUnrecordedClaims called before a snapshot if the store has closed with claims for the trash that its
     *     journal lacks. May throw to prevent the snapshot
     */
    public void subscribe(Runnable onUnrecordedClaims) {
        log.manifest().addListener(wrappers.listener(puller));
        // A start does not replay the entries that a snapshot covers, so their claims must be in the journal first.
        log.manifest().beforeSnapshots(() -> {
            if (!store.recordTrashClaims()) {
                onUnrecordedClaims.run();
            }
        });
        // An entry in the session tells the other members that this log has reached the session's start.
        Writer writer = log.writer();
        var _ = writer.opened().thenComposeAsync(opened -> writer.awaitCurrent(), clientScheduler::executeSoon);
    }

    /** Calls {@link WriteQuorum#check}, and reports its result to the node's health too. Call this once a second. */
    public Optional<String> checkPuts(Map<NodeId, String> blocked) {
        Optional<String> stalled = quorum.check(blocked);
        stalled.ifPresent(log.health()::putFailed);
        return stalled;
    }

    /** The places where the simulation puts its checkers and its planted bugs between two parts. */
    public interface Wrappers {
        Wrappers NONE = new Wrappers() {};

        default ManifestView pulledManifest(ManifestView manifest) {
            return manifest;
        }

        default PullerPeers pullerPeers(PullerPeers peers) {
            return peers;
        }

        default CompletableFuture<Void> opened(CompletableFuture<Void> session) {
            return session;
        }

        default FileSource servedFiles(LocalFiles store) {
            return store;
        }

        default FileServer.HoldHandler holdHandler(FileServer.HoldHandler handler) {
            return handler;
        }

        default WriteQuorum.Peers holders(WriteQuorum.Peers holders) {
            return holders;
        }

        default Membership quorumMembers(Membership members) {
            return members;
        }

        default ManifestListener listener(Puller puller) {
            return puller;
        }
    }
}
