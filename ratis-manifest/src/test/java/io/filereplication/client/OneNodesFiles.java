package io.filereplication.client;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.FileReplication;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.ReplicationFilter;
import io.filereplication.StorageException;
import io.filereplication.disk.MemoryDisk;
import io.filereplication.disk.Names;
import io.filereplication.fetch.BufferLimits;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.fetch.Forwarder;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.fetch.WriteQuorum;
import io.filereplication.log.NodeLog;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerConfig;
import io.filereplication.pull.PullerHost;
import io.filereplication.pull.PullerPeers;
import io.filereplication.status.MemberTransport;
import io.filereplication.status.NodeHealth;
import io.filereplication.store.PublishedFile;
import io.filereplication.store.Store;
import io.filereplication.store.StoreHost;
import io.filereplication.time.Callbacks;
import io.filereplication.time.ManualScheduler;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.wire.Credentials;
import io.filereplication.write.FakeLog;
import io.filereplication.write.LocalNode;
import io.filereplication.write.Writer;
import io.filereplication.write.WriterSettings;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.Supplier;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * A {@link FileReplication} of one node without peers. Puller, store, manifest and writer are real. The log, the disk
 * and the clock are simulated, and everything runs on the test's thread.
 */
public final class OneNodesFiles implements AutoCloseable {
    public static final NodeId SELF = NodeId.of("n1");
    public static final int MAX_PUTS = 50;
    private static final AtomicLong SECONDS = new AtomicLong(1_700_000_000);
    /** Advances by one second at each call. Far ahead of the modification times in {@link MemoryDisk}. */
    private static final InstantSource CLOCK = () -> Instant.ofEpochSecond(SECONDS.getAndIncrement());

    public final ManualScheduler time = new ManualScheduler();
    private final Random tokens = new Random(1);
    public final FakeLog log;
    public final MemoryDisk storage;
    public final Store local;
    public final Puller puller;
    public final Writer writer;
    public final LocalNode node;
    public final NodeHealth health;
    public final LocalFileReplication files;
    /** A majority of them must hold a file before it is registered. */
    public Set<NodeId> voters = Set.of(SELF);
    /** The answers of the other members. A member that is missing here is unreachable. */
    public final Map<NodeId, HoldAnswer> others = new HashMap<>();

    /** The files of all hold requests. */
    public final List<FileToHold> toHold = new ArrayList<>();

    /** The number of files in each hold request. */
    public final List<Integer> requests = new ArrayList<>();
    /** Replaces the answers of the reachable members for some files. */
    public final Map<FilePath, HoldAnswer> exceptions = new HashMap<>();
    /** Runs once during the next hold request. */
    public Runnable whileHolding = () -> {};
    /** Implements {@code awaitCurrent}. */
    public Supplier<CompletableFuture<Void>> barrier;
    /** True if this node has replayed its log, and has had no leader for long. */
    public boolean isCutOff;

    public OneNodesFiles() throws StorageException {
        this(new MemoryDisk(), new FakeLog(), ReplicationFilter.ALL);
    }

    public OneNodesFiles(int maxPuts) throws StorageException {
        this(new MemoryDisk(), new FakeLog(), ReplicationFilter.ALL, maxPuts);
    }

    public OneNodesFiles(ReplicationFilter filter) throws StorageException {
        this(new MemoryDisk(), new FakeLog(), filter);
    }

    /** A node that starts with the disk and the log of an earlier process. */
    public OneNodesFiles(MemoryDisk storage, FakeLog log, ReplicationFilter filter) throws StorageException {
        this(storage, log, filter, MAX_PUTS);
    }

    private OneNodesFiles(MemoryDisk storage, FakeLog log, ReplicationFilter filter, int maxPuts)
            throws StorageException {
        this.storage = storage;
        this.log = log;
        log.time = time;
        StoreHost host = new StoreHost(FakeLog.GROUP, SELF, log.manifest, this::wants, this::endRound, time, CLOCK);
        local = Store.open(storage, host, maxPuts);
        PullerPeers peers = new PullerPeers(new Nobody(), (origin, path) -> List.of(), () -> Set.of(SELF));
        PullerConfig config =
                PullerConfig.defaults().selfNodeId(SELF).filter(filter).build();
        writer = new Writer(
                SELF,
                UUID.randomUUID(),
                log.manifest,
                log,
                time,
                new Callbacks(Runnable::run),
                WriterSettings.defaults());
        puller = new Puller(
                config,
                log.manifest,
                local,
                peers,
                new PullerHost(
                        writer.opened(), () -> false, FileEvents.NONE, Runnable::run, time, CLOCK, new Random(1)));
        log.manifest.addListener(puller);
        WriteQuorum holders = new WriteQuorum(
                SELF,
                () -> voters,
                log.manifest,
                this::hold,
                new PeerHealth(time),
                time,
                Duration.ofMinutes(1),
                true,
                new WriteQuorum.Conditions(new CompletableFuture<>(), Duration.ZERO, () -> false, () -> false),
                NodeLog.of(SELF, FakeLog.GROUP, time));
        health = new NodeHealth(() -> true, writer::stalledFor, time);
        Forwarder forwarder = new Forwarder(SELF, () -> voters, this::hold, time, BufferLimits.FULL.uploads());
        node = new LocalNode(
                SELF,
                log.manifest,
                local,
                puller,
                writer,
                holders,
                forwarder,
                health,
                0,
                time,
                new Callbacks(Runnable::run),
                CLOCK);
        barrier = writer::awaitCurrent;
        files = new LocalFileReplication(
                node, local, () -> barrier.get(), () -> isCutOff, trash(new byte[32], Map.of()), time);
        writer.start();
        time.runReady();
    }

    /** Creates an end of the requests that empty the trash, which reaches {@code members}. */
    public TrashRequests trash(
            byte[] secret, Map<NodeId, Function<ByteString, CompletableFuture<ByteString>>> members) {
        MemberTransport transport = new MemberTransport() {
            @Override
            public Set<NodeId> others() {
                return members.keySet();
            }

            @Override
            public CompletableFuture<ByteString> send(NodeId member, ByteString request) {
                return members.get(member).apply(request);
            }
        };
        return new TrashRequests(node, local, credentials(secret), transport, time, tokens);
    }

    public static Credentials credentials(byte[] secret) {
        return new Credentials(ClusterSecrets.of("k", secret), "", FakeLog.GROUP, SELF);
    }

    private List<HoldAnswer> hold(NodeId member, List<FileToHold> asked) throws FetchException {
        toHold.addAll(asked);
        requests.add(asked.size());
        Runnable now = whileHolding;
        whileHolding = () -> {};
        now.run();
        HoldAnswer answer = others.get(member);
        if (answer == null) {
            throw new FetchException(FetchException.Kind.UNREACHABLE, member + " is gone");
        }
        return asked.stream()
                .map(file -> exceptions.getOrDefault(file.path(), answer))
                .toList();
    }

    private boolean wants(FileEntry entry) {
        return puller.wants(entry);
    }

    private CompletableFuture<?> endRound(long round) {
        return writer.endRound(round).response();
    }

    /** Starts the puller, which publishes registered files. */
    public void startPulling() {
        puller.start();
        time.runReady();
    }

    /** If true, writes to the journal fail, so no file is published. */
    public void publishesNothing(boolean is) {
        storage.failWhen(StorageException.Kind.FAILED, step -> is && step.startsWith("write .filereplication/journal"));
    }

    /** The published bytes of {@code path}, or null. */
    public byte[] published(FilePath path) {
        return storage.published().get(path);
    }

    /**
     * Names of kept and partial files, without deleted and replaced ones, and without the second names of published
     * ones.
     */
    public List<String> kept() throws StorageException {
        List<String> deleted =
                local.deleted("").map(file -> file.entry().sha256().hex()).toList();
        List<String> names = new ArrayList<>(storage.list(Names.KEPT));
        for (PublishedFile file : local.page(null, Integer.MAX_VALUE)) {
            String name = Names.of(file.entry());
            if (names.contains(name)
                    && storage.stat(Names.inKept(name))
                            .equals(storage.stat(file.path().value()))) {
                names.remove(name);
            }
        }
        names.addAll(storage.list(Names.PARTIAL));
        names.removeIf(name -> deleted.stream().anyMatch(name::startsWith));
        return names;
    }

    /** Compares the manifest with the disk, and deletes bytes that are no longer needed. */
    public void collect() {
        puller.runCatchUp();
        time.advance(Duration.ofMinutes(1));
    }

    @Override
    public void close() {
        files.close();
        puller.close();
        local.close();
        storage.assertNothingOpen();
        assertThat(time.timers()).isZero();
    }

    /** Fails the test if a peer is asked. */
    private static final class Nobody implements Fetcher {
        @Override
        public List<FetchOutcome> fetch(NodeId peer, List<FetchItem> items) {
            throw new AssertionError("There is no peer to ask for " + items);
        }

        @Override
        public void reportMismatch(NodeId peer, FileEntry entry) {
            throw new AssertionError("There is no peer to blame for " + entry);
        }

        @Override
        public void close() {}
    }
}
