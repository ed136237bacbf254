package io.filereplication.simulation;

import io.filereplication.Attributes;
import io.filereplication.DeletedFile;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.GroupId;
import io.filereplication.HoldAnswer;
import io.filereplication.ManifestListener;
import io.filereplication.Membership;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.Fetcher;
import io.filereplication.fetch.Forwarder;
import io.filereplication.fetch.OriginFirstResolver;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.fetch.PeerTransport;
import io.filereplication.fetch.Routes;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.log.NodeLog;
import io.filereplication.pull.PullProbe;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerConfig;
import io.filereplication.pull.PullerHost;
import io.filereplication.pull.PullerPeers;
import io.filereplication.serve.AnswerChannel;
import io.filereplication.serve.FileServer;
import io.filereplication.serve.ServeCapacity;
import io.filereplication.serve.ServeConfig;
import io.filereplication.store.LocalFiles;
import io.filereplication.store.PendingFile;
import io.filereplication.store.PutFile;
import io.filereplication.store.Recipe;
import io.filereplication.store.Store;
import io.filereplication.store.StoreHost;
import io.filereplication.store.StoreHost.Wanted;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.wire.Credentials;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;

/** One life of a node's process, wired as the plugin wires it: the real puller, server, fetcher and files over the ports. */
final class Life {
    static final GroupId GROUP = GroupId.of("00000000-0000-0000-0000-00000000f11e");

    private static final int SERVING = 8;
    /** With the default limits, serving and hold requests do not lack threads. */
    private static final int MANY_THREADS = 64;
    /** So many fetches for other members are seldom exceeded. */
    private static final int HOLDING = 3;

    private static final Duration HOLD_TIMEOUT = Duration.ofSeconds(20);
    private static final int PIECE_BYTES = 300_000;
    private static final long NOT_HELD = -1;
    private static final long OPENING_TIMEOUT_NANOS = 3_000_000_000L;
    /** Beyond what disks that are slow and machines that stand still take from it. */
    private static final long LONGEST_CLOSE_NANOS = 1_000_000_000L;

    private final SimulatedNode node;
    private final World world;
    private final Kernel kernel;
    private final SimulatedProcess process;
    private final VirtualScheduler scheduler;
    private final SimulatedManifest manifest;
    private final ApplyLoop apply;
    private final boolean isSmall;
    private final PullerConfig config;
    private final BandwidthLimits<NodeId> incoming;
    private final BandwidthLimits<NodeId> outgoing;
    private final Meter meter;
    private final PartialHistory partialHistory;
    private final Application application;
    private final ClusterSecrets secrets;
    private int serving;
    /** The application's calls that are under way. It closes the node after them. */
    private int calls;

    private boolean closing;
    private boolean paused;
    private boolean membersKnown;
    private @Nullable Store store;
    private @Nullable LocalFiles files;
    /** Held by whoever changes published names. */
    private @Nullable VirtualLock switching;

    private @Nullable FileServer server;
    private @Nullable Puller puller;
    private @Nullable Fetcher fetcher;
    private @Nullable WriteQuorum holders;
    private @Nullable Forwarder forwarder;
    /** Each simulated node has a filter, which takes no upload without attributes. */
    private Attributes offeredAttributes = Attributes.of(Map.of("from", "stream"));

    private boolean declinesUploads;

    private @Nullable PullProbe probe;
    /** The uploads that other members have offered. */
    private final Set<Sha256> offered = new LinkedHashSet<>();

    Life(SimulatedNode node) {
        this.node = node;
        this.world = node.world();
        this.kernel = world.kernel();
        this.process = node.process();
        this.isSmall = world.variant().hasSmallLimits();
        this.config = world.variant()
                .config((isSmall ? settings() : PullerConfig.defaults()).filter((path, attributes) -> node.wants(path)))
                .selfNodeId(node.id())
                .build();
        this.scheduler = new VirtualScheduler(kernel, process, config.threads() + (isSmall ? 0 : MANY_THREADS));
        this.incoming = new BandwidthLimits<>(scheduler);
        this.outgoing = new BandwidthLimits<>(scheduler);
        this.meter = new Meter(kernel, config.workers() + 1 + HOLDING);
        this.partialHistory = new PartialHistory(this);
        this.application = new Application(this);
        this.secrets = world.rotation().of(node.number());
        this.manifest = new SimulatedManifest(world.log(), node.snapshotIndex());
        this.apply = new ApplyLoop(node, manifest);
    }

    /** Small bounds and short pauses, so that every one of them is met. */
    private static PullerConfig.Builder settings() {
        return PullerConfig.defaults()
                .workers(2)
                .queueSize(4)
                .waitingSize(3)
                .attempts(2)
                .initialBackoff(Duration.ofMillis(500))
                .maxBackoff(Duration.ofSeconds(4))
                .maxFailedBackoff(Duration.ofSeconds(16))
                .catchUpInterval(Duration.ofSeconds(60))
                .scrubInterval(Duration.ofSeconds(90));
    }

    void begin() {
        world.checks().manifestMoved(node);
        kernel.spawn(process, "boot", this::boot);
    }

    private void boot() {
        StoreHost host = new StoreHost(
                GROUP,
                node.id(),
                world.variant().manifestForStore(manifest, node),
                world.variant().wantedInStore(Wanted.by(() -> puller == null ? node::wants : puller)),
                this::endRound,
                scheduler,
                wallClock());
        Store opened = null;
        int locks = 0;
        while (opened == null) {
            locks = scheduler.locks().size();
            try {
                opened = Store.open(new SimulatedDisk(node), host, Store.MAX_PUTS);
            } catch (StorageException e) {
                kernel.note("boot failed", 0);
                kernel.trace().comment(String.valueOf(e.getMessage()));
                kernel.pause(Duration.ofSeconds(1).toNanos());
            }
        }
        SplittableRandom random = new SplittableRandom(world.faults().between(0, Long.MAX_VALUE - 1));
        VirtualLock names = scheduler.locks().get(locks);
        names.whenFree(() -> {
            world.readers().observe(node);
            world.checks().inodes(node);
        });
        switching = names;
        store = opened;
        files = world.variant().files(new WatchedFiles(node, opened), node);
        PeerHealth health = new PeerHealth(scheduler);
        Membership members = new Membership() {
            @Override
            public Set<NodeId> members() {
                return Life.this.members();
            }

            @Override
            public Set<NodeId> voters() {
                return Life.this.voters();
            }
        };
        Puller made = makePuller(members, health, random);
        puller = made;
        probe = new PullProbe(made);
        server = new FileServer(
                credentials(),
                manifest,
                new ServedFiles(node, files()),
                members,
                made::verifySoon,
                (requester, toHold) -> {
                    toHold.stream().filter(FileToHold::isUpload).forEach(upload -> offered.add(upload.sha256()));
                    return declinesUploads && toHold.stream().allMatch(FileToHold::isUpload)
                            ? Collections.nCopies(toHold.size(), HoldAnswer.NOT_WANTED)
                            : world.variant().hold(node, toHold, () -> made.hold(requester, toHold));
                },
                new ServeCapacity(isSmall ? new ServeConfig(2, 2, 1) : ServeConfig.defaults(), outgoing, scheduler),
                random.split());
        ManifestListener listener = application.after(world.variant().listener(made, node));
        kernel.spawn(process, "apply", () -> apply.run(listener, made));
        kernel.spawn(process, "open", this::openSession);
        long unknown = world.faults().chance(30) ? world.faults().between(1, 8_000_000_000L) : 0;
        kernel.at(unknown, () -> kernel.spawn(process, "members", this::membersBecomeKnown));
        made.start();
    }

    /** Proposes the opening of this process's writer session, again and again until it is applied here. */
    private void openSession() {
        while (!apply.isOpen() && !closing) {
            if (world.isCutOff(node) || world.faults().chance(30)) {
                world.faults().felt(FaultKind.OPENING_LOST, node);
            } else {
                long epoch = manifest.epochOf(node.id());
                var unused = Proposal.of(world, world.proposalNanos(), () -> {
                    world.openSession(node.id(), process, epoch);
                    return null;
                });
            }
            long until = kernel.now() + OPENING_TIMEOUT_NANOS;
            while (!apply.isOpen() && !closing && kernel.now() < until) {
                kernel.await(apply.moved(), until - kernel.now());
            }
        }
    }

    /** Whether this process may propose something; false when it closes before. */
    private boolean awaitSession() {
        while (!apply.isOpen() && !closing) {
            kernel.await(apply.moved(), -1);
        }
        return !closing;
    }

    /** Nobody is known right after the start. */
    private Set<NodeId> members() {
        return membersKnown ? manifest.members() : Set.of();
    }

    private Set<NodeId> voters() {
        Set<NodeId> voters = new LinkedHashSet<>(members());
        voters.removeIf(member -> !world.variant().votes(member));
        return voters;
    }

    private void membersBecomeKnown() {
        membersKnown = true;
        Puller made = puller;
        if (made != null) {
            made.topologyChanged();
        }
    }

    private Puller makePuller(Membership members, PeerHealth health, SplittableRandom random) {
        PeerTransport transport = world.network().transportOf(node, process);
        AuthenticatedFetcher real = new AuthenticatedFetcher(
                credentials(),
                transport,
                isSmall
                        ? new FetchConfig(
                                Duration.ofSeconds(2),
                                Duration.ofSeconds(3),
                                Duration.ofSeconds(3),
                                Duration.ofSeconds(20),
                                Duration.ofMinutes(1))
                        : FetchConfig.defaults(),
                incoming,
                health,
                scheduler,
                random.split());
        WatchedFetcher watched = new WatchedFetcher(this, world.variant().fetcher(real, node));
        fetcher = watched;
        holders = new WriteQuorum(
                node.id(),
                members,
                manifest,
                watched.watchingPeers(real),
                health,
                scheduler,
                isSmall ? HOLD_TIMEOUT : FetchConfig.defaults().progressTimeout(),
                world.variant().relays(node),
                NodeLog.of(node.id(), GROUP, scheduler));
        health.olderBuilds(world.variant().olderBuilds());
        forwarder = new Forwarder(
                node.id(),
                members,
                watched.watchingPeers(real),
                health,
                scheduler,
                world.variant().relays(node));
        PullerPeers peers = new PullerPeers(
                watched,
                watched.watching(world.variant().resolver(new OriginFirstResolver(node.id(), members, health), node)),
                members,
                world.variant().relays(node) ? Routes.of(node.id(), members, health, real, scheduler) : null);
        PullerHost host = new PullerHost(
                world.variant().opened(apply.opened()),
                application,
                world.variant().eventThread(told -> kernel.spawn(process, "events", told)),
                scheduler,
                wallClock(),
                random.split());
        return new Puller(config, world.variant().manifestForPuller(manifest, node), files(), peers, host);
    }

    private InstantSource wallClock() {
        return () -> Instant.ofEpochMilli(node.wallClockMillis());
    }

    private Credentials credentials() {
        return new Credentials(secrets, "simulated", GROUP, node.id());
    }

    LocalFiles files() {
        LocalFiles opened = files;
        if (opened == null) {
            throw new IllegalStateException(node + " has not opened its files yet");
        }
        return opened;
    }

    /** Whether the files are open. */
    boolean isOpen() {
        return puller != null;
    }

    /** True if the journal has any file. A lost journal has none. */
    boolean knowsPublishedFiles() {
        Store open = store;
        return open != null && !open.page(null, 1).isEmpty();
    }

    Application application() {
        return application;
    }

    SimulatedManifest manifest() {
        return manifest;
    }

    ApplyLoop apply() {
        return apply;
    }

    @Nullable
    Puller puller() {
        return puller;
    }

    @Nullable
    PullProbe probe() {
        return probe;
    }

    PullerConfig config() {
        return config;
    }

    VirtualScheduler scheduler() {
        return scheduler;
    }

    boolean knowsMembers() {
        return membersKnown;
    }

    /** Held by whoever changes published names; null while the store finishes what the last process began. */
    @Nullable
    VirtualLock switching() {
        return switching;
    }

    SimulatedNode node() {
        return node;
    }

    // Serving.

    /** Answers a request on a thread of its own; a server that is not there yet answers nothing. */
    void serve(ByteBuffer request, Exchange exchange) {
        FileServer answering = server;
        if (answering == null || serving >= (isSmall ? SERVING : MANY_THREADS)) {
            exchange.breakOff();
            return;
        }
        serving++;
        kernel.spawn(process, "serve", () -> {
            boolean failed = true;
            try {
                AnswerChannel channel = exchange.channelFor(kernel.current());
                answering.serve(request, channel);
                failed = false;
            } catch (IOException e) {
                kernel.note("answer failed", 0);
            } finally {
                serving--;
                exchange.answered(failed);
            }
        });
    }

    // Putting.

    /** Writes new content and registers it, as the application's put does. Blocks. */
    void put(FilePath path, byte[] content) {
        put(path, content, world.proposalNanos());
    }

    /** The same with a proposal that takes so long. */
    void put(FilePath path, byte[] content, long proposalNanos) {
        if (world.variant().streamsPuts()) {
            stream(path, content, proposalNanos, sent -> {
                kernel.pause(world.faults().between(1, 2_000_000_000L));
                return !world.faults().chance(5);
            });
            return;
        }
        keepAndRegister(proposalNanos, () -> {
            try (PutFile put = files().beginPut(path, content.length)) {
                int half = content.length / 2;
                put.write(ByteBuffer.wrap(content, 0, half));
                put.write(ByteBuffer.wrap(content, half, content.length - half));
                return put.finish();
            }
        });
    }

    /**
     * Puts a stream, in pieces that do not end with the chunks. Blocks.
     *
     * @param client gets the number of bytes after the next piece, and waits for them. Returns false if the client has vanished
     */
    void stream(FilePath path, byte[] content, long proposalNanos, IntPredicate client) {
        AtomicBoolean hasOutcome = new AtomicBoolean();
        keepAndRegister(proposalNanos, () -> {
            try (PutFile put = files().beginPut(path, 0)) {
                Objects.requireNonNull(forwarder).forward(put, path, offeredAttributes, hasOutcome::get);
                for (int at = 0; at < content.length; at += PIECE_BYTES) {
                    int count = Math.min(PIECE_BYTES, content.length - at);
                    if (!client.test(at + count) || closing) {
                        throw new StorageException("The client has vanished");
                    }
                    put.write(ByteBuffer.wrap(content, at, count));
                }
                return put.finish();
            }
        });
        hasOutcome.set(true);
    }

    /** Later streams are offered like those of S3, whose attributes come last. */
    void offerWithoutAttributes() {
        offeredAttributes = Attributes.NONE;
    }

    /** This process prefetches nothing, like the only member with a filter. */
    void declineUploads() {
        declinesUploads = true;
    }

    /** The number of uploads that other members have offered to this process. */
    int offeredUploads() {
        return offered.size();
    }

    /** Writes files, which {@link #registerTree} registers later. Blocks. */
    List<PendingFile> keepTree(Map<FilePath, byte[]> tree) {
        List<PendingFile> kept = new ArrayList<>();
        for (Map.Entry<FilePath, byte[]> each : tree.entrySet()) {
            try (PutFile put = files().beginPut(each.getKey(), each.getValue().length)) {
                put.write(ByteBuffer.wrap(each.getValue()));
                PendingFile file = put.finish();
                file.sync();
                kept.add(file);
            } catch (StorageException e) {
                throw new IllegalStateException(e);
            }
        }
        return kept;
    }

    /** Registers each file in a change of its own, as the registration of a tree does. Blocks until all are registered or have failed. */
    void registerTree(List<PendingFile> tree, long proposalNanos) {
        int[] open = {tree.size()};
        Signal ended = new Signal();
        for (PendingFile file : tree) {
            registerInBulk(file, proposalNanos, () -> {
                letGo(file);
                open[0]--;
                kernel.signal(ended);
            });
        }
        while (open[0] > 0) {
            kernel.await(ended, -1);
        }
    }

    /** Begins again if the round ends before the commit, as a node's client does. */
    private void registerInBulk(PendingFile file, long proposalNanos, Runnable onEnd) {
        Set<NodeId> voters = voters();
        FileToHold toHold = new FileToHold(file.path(), file.sha256(), file.sizeBytes(), Attributes.NONE);
        WriteQuorum.Need need = new WriteQuorum.Need(world.copies(), true);
        need.add(toHold, true);
        var unused = Objects.requireNonNull(holders).hold(List.of(need));
        var unusedToo = need.held()
                .whenComplete((round, failure) -> kernel.spawn(process, "register", () -> {
                    if (failure != null) {
                        world.checks().violated(node, String.valueOf(failure.getMessage()));
                        onEnd.run();
                        return;
                    }
                    Instant createdAt = Instant.ofEpochMilli(node.wallClockMillis());
                    Proposal proposal = Proposal.of(world, proposalNanos, () -> commit(file, round, voters, createdAt));
                    boolean isApplied = proposal.await(() -> closing) && isApplied(proposal.entry());
                    if (isApplied && proposal.entry() == null && manifest.round() > round) {
                        registerInBulk(file, proposalNanos, onEnd);
                    } else {
                        onEnd.run();
                    }
                }));
    }

    /** Sends the recipe of {@code content} to the members, and then puts the content. Blocks. */
    void concatenate(FilePath target, List<FileEntry> parts, byte[] content) {
        ByteBuffer bytes = Recipe.of(parts);
        if (bytes == null || !awaitSession()) {
            return;
        }
        calls++;
        try (PutFile out = files().beginPut(Recipe.pathFor(target), bytes.remaining())) {
            out.write(bytes);
            try (PendingFile recipe = out.finish()) {
                var unused = hold(List.of(recipe));
                put(target, content);
            }
        } catch (StorageException e) {
            kernel.note("put failed", 0);
        } finally {
            calls--;
        }
    }

    /** Keeps the file of {@code source} for {@code target}, or a copy if it cannot be linked. */
    private PendingFile keepMoved(FileEntry source, FilePath target) throws StorageException {
        PendingFile linked = files().keepLinked(source, target);
        return linked != null
                ? linked
                : keep(target, Objects.requireNonNull(world.book().contentOf(source.sha256())));
    }

    private PendingFile keep(FilePath path, byte[] content) throws StorageException {
        try (PutFile put = files().beginPut(path, content.length)) {
            put.write(ByteBuffer.wrap(content));
            return put.finish();
        }
    }

    /**
     * Writes new contents and registers them in one change with these deletes, as a compaction does. Blocks.
     *
     * @param moves the sources, by their new path
     */
    void change(Map<FilePath, byte[]> puts, Map<FilePath, FileEntry> moves, Set<FilePath> deletes) {
        if (closing) {
            return;
        }
        calls++;
        List<PendingFile> files = new ArrayList<>();
        try {
            for (Map.Entry<FilePath, byte[]> each : puts.entrySet()) {
                files.add(keep(each.getKey(), each.getValue()));
            }
            for (Map.Entry<FilePath, FileEntry> each : moves.entrySet()) {
                files.add(keepMoved(each.getValue(), each.getKey()));
            }
            if (!awaitSession()) {
                files.forEach(this::letGo);
                return;
            }
            Set<NodeId> voters = voters();
            long round = hold(files);
            if (round == NOT_HELD) {
                files.forEach(this::letGo);
                return;
            }
            for (PendingFile file : files) {
                file.sync();
            }
            Instant createdAt = Instant.ofEpochMilli(node.wallClockMillis());
            Proposal proposal = Proposal.of(world, world.proposalNanos(), () -> {
                FileEntry last = world.commit(files, deletes, round, node.id(), process, createdAt);
                if (last != null) {
                    files.forEach(file -> world.checks().registered(file, voters));
                }
                return last;
            });
            if (proposal.await(() -> closing) && isApplied(proposal.entry())) {
                files.forEach(this::letGo);
            }
        } catch (StorageException e) {
            kernel.note("put failed", 0);
            files.forEach(this::letGo);
        } finally {
            calls--;
        }
    }

    /** Writes a file where it is to stay and registers it, as the application does. Blocks. */
    void registerInPlace(FilePath path, byte[] content) {
        if (!closing && node.place(path, content)) {
            registerWhatLiesAt(path, world.proposalNanos());
        }
    }

    /** Registers the file that is at {@code path}, if there still is one. Blocks, the proposal for so long. */
    void registerWhatLiesAt(FilePath path, long proposalNanos) {
        keepAndRegister(proposalNanos, () -> {
            world.faults().felt(FaultKind.REGISTERED_IN_PLACE, node);
            return files().keepPlaced(path);
        });
    }

    /** Takes a deleted file back, as an operator does. Blocks. */
    void restore() {
        List<DeletedFile> deleted = files().deleted("")
                .filter(file -> node.keepsWhole(file.entry()))
                .toList();
        if (!deleted.isEmpty()) {
            DeletedFile one = deleted.get(world.faults().below(deleted.size()));
            keepAndRegister(world.proposalNanos(), () -> {
                world.faults().felt(FaultKind.RESTORED, node);
                return files().keepDeleted(one);
            });
        }
    }

    /** Makes a file durable that is to be registered. */
    private interface Keep {
        PendingFile keep() throws StorageException, InterruptedException;
    }

    private void keepAndRegister(long proposalNanos, Keep how) {
        if (closing) {
            return;
        }
        calls++;
        try {
            register(how.keep(), proposalNanos);
        } catch (StorageException e) {
            kernel.note("put failed", 0);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            calls--;
        }
    }

    /** Until the outcome is known here nobody else may decide about the bytes, not even while the node closes. */
    private void register(PendingFile file, long proposalNanos) throws StorageException {
        if (!awaitSession()) {
            letGo(file);
        }
        if (closing) {
            return;
        }
        Set<NodeId> voters = voters();
        long round = hold(List.of(file));
        if (round == NOT_HELD) {
            letGo(file);
            return;
        }
        file.sync();
        if (!world.variant().holdsPuts()) {
            letGo(file);
        }
        Instant createdAt = Instant.ofEpochMilli(node.wallClockMillis());
        boolean refused = world.faults().chance(10);
        Proposal proposal =
                Proposal.of(world, proposalNanos, () -> refused ? null : commit(file, round, voters, createdAt));
        if (proposal.await(() -> closing) && isApplied(proposal.entry())) {
            boolean hasExpired = proposal.entry() == null && !refused && manifest.round() > round;
            if (hasExpired) {
                register(file, proposalNanos);
            } else {
                letGo(file);
            }
        }
    }

    /** Null when that has no effect, or when the file that lay there had rotted: the book cannot know it. */
    private @Nullable FileEntry commit(PendingFile file, long round, Set<NodeId> voters, Instant createdAt) {
        FileEntry entry =
                world.book().knows(file.sha256()) ? world.commit(file, round, node.id(), process, createdAt) : null;
        if (entry != null) {
            node.registered(entry);
            world.checks().registered(file, voters);
        }
        return entry;
    }

    /** Has a majority of the members hold the files. Returns the round in which they do, or -1. Blocks. */
    private long hold(List<PendingFile> toHold) {
        WriteQuorum asked = holders;
        if (asked == null || !world.variant().asksHolders()) {
            return manifest.round();
        }
        CompletableFuture<Long> held = asked.hold(
                toHold.stream()
                        .map(file -> new FileToHold(file.path(), file.sha256(), file.sizeBytes(), Attributes.NONE))
                        .toList(),
                world.copies(),
                true);
        Signal decided = new Signal();
        var unused = held.whenComplete((round, failure) -> kernel.signal(decided));
        while (!held.isDone() && !closing) {
            kernel.await(decided, LONGEST_CLOSE_NANOS / 2);
        }
        return held.isDone() && !held.isCompletedExceptionally() ? held.join() : NOT_HELD;
    }

    /** Waits until this node has applied the entry, or everything that was committed before its proposal was refused. */
    private boolean isApplied(@Nullable FileEntry entry) {
        long index =
                entry == null ? world.log().lastIndex() : entry.contentLsn().index();
        while (manifest.appliedIndex() < index && !closing) {
            kernel.await(apply.moved(), -1);
        }
        return manifest.appliedIndex() >= index;
    }

    private void letGo(PendingFile file) {
        kernel.current().errand = new Errand(List.of(file.path()), kernel.steps());
        file.close();
    }

    /** Writes the end of a round into the log, as the node does for its store. */
    private CompletableFuture<?> endRound(long round) {
        CompletableFuture<Void> over = new CompletableFuture<>();
        boolean lost = world.isCutOff(node) || world.faults().chance(20);
        kernel.spawn(process, "end round", () -> {
            Proposal proposal = Proposal.of(world, world.proposalNanos(), () -> {
                if (!lost) {
                    world.endRound(node.id(), process, round);
                }
                return null;
            });
            if (proposal.await(() -> closing) && lost) {
                over.completeExceptionally(new IOException("There is no leader"));
                return;
            }
            while (manifest.round() <= round && !closing) {
                kernel.await(apply.moved(), -1);
            }
            over.complete(null);
        });
        return over;
    }

    /** The fate of partial bytes. */
    PartialHistory partialHistory() {
        return partialHistory;
    }

    // Operating.

    Meter meter() {
        return meter;
    }

    boolean hasCalls() {
        return calls > 0;
    }

    /** Whether no pull may begin. */
    boolean isPaused() {
        return paused;
    }

    void pause() {
        Puller made = puller;
        if (made != null) {
            world.variant().pause(made);
            paused = true;
        }
    }

    void resume() {
        Puller made = puller;
        if (made != null) {
            paused = false;
            made.resume();
        }
    }

    /** Drains, and checks that nothing is fetched. A paused node may begin to publish a kept file at any time. Blocks. */
    void drain(Duration timeout) {
        Puller made = puller;
        PullProbe probed = probe;
        if (made == null || probed == null || closing || !world.faults().areOn()) {
            return; // a machine that stood still may come to this long after pulling was resumed for good
        }
        try {
            paused = true;
            boolean drained = made.drain(timeout);
            // A process that was killed has no workers, and its pulls keep the states that they had.
            boolean isAlive = !closing && !process.hasEnded();
            if (drained && paused && isAlive && probed.states().contains(PullProbe.State.FETCHING)) {
                world.checks().violated(node, "it was drained, and yet there are pulls in " + probed.states());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** The Raft log has failed, as after an I/O error: only a restart helps. */
    void failLog() {
        Puller made = puller;
        FileServer answering = server;
        if (made != null && answering != null) {
            apply.failLog();
            world.variant().logFailed(made, answering);
        }
    }

    /** Registers all files that lie here, as an operator does when the log is lost. Blocks. */
    void registerEverything() {
        for (FilePath path : node.disk().publishedPaths()) {
            registerWhatLiesAt(path, world.proposalNanos());
        }
    }

    /** Says that the manifest is right, although the files here belong to another history. Blocks. */
    void acceptManifest() {
        Puller made = puller;
        if (made != null && made.problem().isPresent() && awaitSession() && isApplied(null) && !closing) {
            calls++;
            try {
                files().trust();
                made.runCatchUp();
            } catch (StorageException e) {
                kernel.note("accept failed", 0);
            } finally {
                calls--;
            }
        }
    }

    /** Limits what comes and goes; empty is no limit. */
    void limit(OptionalLong bytesPerSecond) {
        world.variant().limit(incoming, bytesPerSecond);
        outgoing.limitEachPeer(bytesPerSecond);
        meter.limit(bytesPerSecond.orElse(0));
    }

    // Ending.

    boolean isClosing() {
        return closing;
    }

    /** Ends as an application does that closes everything; then checks that nothing was left open. */
    void close() {
        closing = true;
        kernel.signal(apply.moved());
        while (calls > 0) {
            kernel.pause(1_000_000);
        }
        Puller open = puller;
        if (open != null) {
            long begun = kernel.now();
            open.close();
            long took = kernel.now() - Math.max(begun, node.losesTimeUntil());
            if (took > LONGEST_CLOSE_NANOS) {
                world.checks()
                        .violated(node, "closing the puller took " + took / 1_000_000 + " ms more than it had to");
            }
        }
        apply.stop();
        FileServer answering = server;
        if (answering != null) {
            answering.close();
        }
        while (serving > 0) {
            kernel.pause(1_000_000); // as closing a Ratis server does
        }
        Fetcher asking = fetcher;
        if (asking != null) {
            asking.close();
        }
        LocalFiles opened = files;
        if (opened != null) {
            opened.close();
        }
        scheduler.close();
    }

    NodeId id() {
        return node.id();
    }
}
