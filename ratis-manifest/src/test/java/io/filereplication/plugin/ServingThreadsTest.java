package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.FileEntry;
import io.filereplication.ManifestView;
import io.filereplication.NodeId;
import io.filereplication.PrefixHasher;
import io.filereplication.fetch.AuthenticatedFetcher;
import io.filereplication.fetch.BufferLimits;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.PeerHealth;
import io.filereplication.log.Closer;
import io.filereplication.loopback.MemoryPartialFile;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServedFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.FileServer;
import io.filereplication.store.FileSource;
import io.filereplication.stream.DataConnections;
import io.filereplication.stream.DataStreamServing;
import io.filereplication.stream.DataStreamTransport;
import io.filereplication.testing.FreePorts;
import io.filereplication.testing.MapManifest;
import io.filereplication.time.BandwidthLimits;
import io.filereplication.time.ManualScheduler;
import io.filereplication.time.ThreadScheduler;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.workaround.HostNames;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.channels.WritableByteChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.api.DataStreamApi;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.NetUtils;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Checks which threads of a real Ratis server do the work while a peer fetches a file. */
@Tag("slow")
@Timeout(value = 5, unit = TimeUnit.MINUTES)
class ServingThreadsTest {
    private static final NodeId CLIENT = NodeId.of("n1");
    private static final NodeId OTHER_CLIENT = NodeId.of("n3");
    private static final NodeId SERVER = NodeId.of("n2");
    private static final RaftGroupId GROUP = RaftGroupId.valueOf(ServingNode.GROUP.value());
    private static final String RESPONDER = "n2-answer-";
    private static final String KEEP_ALIVE_SENDER = "n2-serve";
    /** The size of a node's request pool. */
    private static final int RATIS_THREADS = 4;

    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    /** A busy machine can delay a keep-alive for longer than the default timeouts allow. */
    private static final FetchConfig FETCH = new FetchConfig(
            TIMEOUT, TIMEOUT, TIMEOUT, TIMEOUT, FetchConfig.defaults().sessionAge());

    @TempDir
    Path directory;

    private final ThreadScheduler scheduler = new ThreadScheduler("clients", 4);
    private final RaftPeer peer = RaftPeer.newBuilder()
            .setId(SERVER.value())
            .setAddress("127.0.0.1:" + FreePorts.next())
            .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
            .build();
    private final Closer closer = new Closer("test");
    private final MapManifest manifest = new MapManifest();
    private final ServedFiles files = new ServedFiles();
    private final Set<String> resolving = ConcurrentHashMap.newKeySet();
    private final Set<String> lookingUp = ConcurrentHashMap.newKeySet();
    private final Set<String> reading = ConcurrentHashMap.newKeySet();
    private final Set<String> sending = ConcurrentHashMap.newKeySet();
    private final CountDownLatch keepAliveIsSent = new CountDownLatch(1);
    private final AtomicInteger requestsOnRatissThreads = new AtomicInteger();
    private final AtomicInteger abortedWrites = new AtomicInteger();
    /** While this is set, the senders of new requests never read their responses. */
    private volatile boolean peersStopReading;

    @AfterEach
    void close() {
        closer.close();
        scheduler.close();
    }

    /** The first read waits for a keep-alive, which a slow machine would also cause. */
    @Test
    @Tag("long")
    void onlyTheMapOfGroupsIsReadOnRatissEventLoop() throws Exception {
        byte[] content = SampleFiles.content(1, 9 << 20);
        FileEntry entry = SampleFiles.entry("f", 5, SERVER, content);
        manifest.register(entry);
        files.put(entry, content);
        files.onRead((path, position) -> {
            see(reading);
            awaitOrInterrupt(keepAliveIsSent);
        });
        try (SharedParts shared = shared(new RaftProperties());
                FileServer fileServer = fileServer(shared);
                RaftServer server = server(shared, fileServer);
                AuthenticatedFetcher fetcher = fetcher(CLIENT)) {
            server.start();
            fetch(fetcher, entry, content);
        }

        assertThat(resolving).isNotEmpty().allMatch(name -> name.contains("NettyServerStreamRpc"));
        assertThat(sending.remove(KEEP_ALIVE_SENDER)).isTrue();
        for (Set<String> work : List.of(lookingUp, reading, sending)) {
            assertThat(work).isNotEmpty().allMatch(name -> name.contains(RESPONDER));
        }
    }

    @Test
    @Tag("long")
    void anIdleNodeFollowsItsSecretsFileWithOneThread(@TempDir Path temporary) throws Exception {
        Path file = Files.createTempFile(temporary, "secrets", "");
        Files.writeString(file, "k:" + "ab".repeat(32));
        NodeId idle = NodeId.of("idle");
        RaftProperties properties = new RaftProperties();
        try (SharedParts shared = new SharedParts(
                idle,
                ClusterSecrets.fromFile(file),
                "",
                properties,
                new Parameters(),
                ReplicationSettings.read(idle, properties, Long.MAX_VALUE, line -> {}))) {
            for (String id : List.of("second", "third")) {
                Files.writeString(file, id + ":" + "ab".repeat(32));
                await().atMost(TIMEOUT).until(() -> shared.secrets.ids().equals(List.of(id)));
            }
            assertThat(threadsOf(idle)).containsExactly("idle-secrets");
        }
        assertThat(threadsOf(idle)).isEmpty();
    }

    /** Views, events and futures send no further task until their last one has run. */
    @Test
    void aCallbackWhoseThreadCouldNotStartRunsWithoutAFurtherTask() {
        // Fails the creation of each thread by this one.
        ThreadLocal<Boolean> limit = new InheritableThreadLocal<>() {
            @Override
            protected Boolean childValue(Boolean parent) {
                throw new OutOfMemoryError("unable to create native thread, on purpose");
            }
        };
        CompletableFuture<Boolean> ran = new CompletableFuture<>();
        try (SharedParts shared = shared(new RaftProperties())) {
            limit.set(true);
            try {
                shared.applicationThreads.newExecutor("callback", 1).execute(() -> ran.complete(true));
            } finally {
                limit.remove();
            }

            assertThat(ran).succeedsWithin(TIMEOUT);
        }
    }

    private static List<String> threadsOf(NodeId node) {
        return Thread.getAllStackTraces().keySet().stream()
                .map(Thread::getName)
                .filter(name -> name.startsWith(node + "-"))
                .toList();
    }

    /** Ratis has 32 threads for responses by default, and the application's properties decide on their number. */
    @Test
    @Tag("long")
    void moreFilesAreSentAtOnceThanRatisHasThreads() throws Exception {
        RaftProperties properties = new RaftProperties();
        FileReplicationConfigKeys.Serve.setTransfers(properties, 48);
        int fetches = RaftServerConfigKeys.DataStream.ASYNC_REQUEST_THREAD_POOL_SIZE_DEFAULT + 8;
        CountDownLatch allAreRead = new CountDownLatch(fetches);
        byte[] content = SampleFiles.content(1, 10);
        FileEntry entry = SampleFiles.entry("f", 5, SERVER, content);
        manifest.register(entry);
        files.put(entry, content);
        files.onRead((path, position) -> {
            allAreRead.countDown();
            awaitOrInterrupt(allAreRead);
        });
        ExecutorService callers = Executors.newFixedThreadPool(fetches);
        try (SharedParts shared = shared(properties);
                FileServer fileServer = fileServer(shared);
                RaftServer server = server(shared, fileServer);
                AuthenticatedFetcher one = fetcher(CLIENT);
                AuthenticatedFetcher other = fetcher(OTHER_CLIENT)) {
            server.start();
            List<CompletableFuture<Void>> all = new ArrayList<>();
            for (int i = 0; i < fetches; i++) {
                AuthenticatedFetcher fetcher = i % 2 == 0 ? one : other;
                all.add(CompletableFuture.runAsync(() -> fetch(fetcher, entry, content), callers));
            }

            assertThat(CompletableFuture.allOf(all.toArray(CompletableFuture[]::new)))
                    .succeedsWithin(TIMEOUT);
        } finally {
            callers.shutdownNow();
        }
    }

    /** A burst occupies all responders for a moment, and the requests that arrive meanwhile never take their bytes. */
    @Test
    void peersThatNeverReadDoNotDelayTheOthers() throws Exception {
        byte[] content = SampleFiles.content(1, 10);
        FileEntry entry = SampleFiles.entry("f", 5, SERVER, content);
        manifest.register(entry);
        files.put(entry, content);
        CountDownLatch burst = new CountDownLatch(1);
        ExecutorService callers = Executors.newCachedThreadPool();
        try (SharedParts shared = shared(new RaftProperties());
                FileServer fileServer = fileServer(shared);
                RaftServer server = server(shared, fileServer);
                AuthenticatedFetcher deaf = fetcher(CLIENT);
                AuthenticatedFetcher other = fetcher(OTHER_CLIENT)) {
            server.start();
            fetch(deaf, entry, content); // opens the session
            for (int i = 0; i < shared.responders.getMaximumPoolSize(); i++) {
                shared.responders.execute(() -> awaitOrInterrupt(burst));
            }
            int requests = requestsOnRatissThreads.get() + RATIS_THREADS;
            peersStopReading = true;
            for (int i = 0; i < RATIS_THREADS; i++) {
                var _ = callers.submit(() -> fetch(deaf, entry, content));
            }
            await().atMost(TIMEOUT).until(() -> requestsOnRatissThreads.get() == requests);
            peersStopReading = false;
            burst.countDown();

            fetch(other, entry, content);

            assertThat(abortedWrites).as("stalled writes that had to end first").hasValue(0);
        } finally {
            callers.shutdownNow();
        }
    }

    private static void awaitOrInterrupt(CountDownLatch latch) {
        try {
            assertThat(latch.await(TIMEOUT.toSeconds(), TimeUnit.SECONDS)).isTrue();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static void fetch(AuthenticatedFetcher fetcher, FileEntry entry, byte[] content) {
        FetchItem item =
                SampleFiles.item(entry, new MemoryPartialFile(entry, content, 0), new PrefixHasher(), () -> false);
        try {
            assertThat(fetcher.fetch(SERVER, List.of(item))).containsExactly(new FetchOutcome.Received(content.length));
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    /** The parts that the plugin creates for a server. */
    private static SharedParts shared(RaftProperties properties) {
        return new SharedParts(
                SERVER,
                ServingNode.secrets(),
                "",
                properties,
                new Parameters(),
                ReplicationSettings.read(SERVER, properties, Long.MAX_VALUE, line -> {}));
    }

    private FileServer fileServer(SharedParts shared) {
        return new FileServer(
                ServingNode.credentials(SERVER),
                seen(ManifestView.class, manifest),
                seen(FileSource.class, files),
                () -> Set.of(CLIENT, OTHER_CLIENT, SERVER),
                e -> true,
                (requester, toHold, awaitsLargeFiles) -> List.of(),
                shared.capacity,
                new Random(1));
    }

    private static void see(Set<String> threads) {
        threads.add(Thread.currentThread().getName());
    }

    /** Wraps {@code real} and records the threads that call it. */
    private <T> T seen(Class<T> type, T real) {
        return type.cast(Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> {
                    see(lookingUp);
                    try {
                        return method.invoke(real, arguments);
                    } catch (InvocationTargetException e) {
                        throw e.getCause();
                    }
                }));
    }

    private AuthenticatedFetcher fetcher(NodeId client) {
        DataConnections connections = closer.add(new DataConnections(
                "test",
                new RaftProperties(),
                new Parameters(),
                new HostNames("test", new ManualScheduler(), Runnable::run),
                FETCH));
        return new AuthenticatedFetcher(
                ServingNode.credentials(client),
                new DataStreamTransport(GROUP, id -> peer, connections),
                FETCH,
                BufferLimits.FULL,
                new BandwidthLimits<>(scheduler),
                new PeerHealth(scheduler),
                scheduler,
                new Random(client.hashCode()));
    }

    private RaftServer server(SharedParts shared, FileServer fileServer) throws IOException {
        DataStreamServing serving = new DataStreamServing(null, shared.capacity, shared.responders);
        serving.add(ServingNode.GROUP, fileServer);
        RaftProperties properties = new RaftProperties();
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        RaftServerConfigKeys.DataStream.setAsyncRequestThreadPoolSize(properties, RATIS_THREADS);
        RaftServerConfigKeys.setStorageDir(properties, List.of(directory.toFile()));
        GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(properties, port(peer.getAddress()));
        NettyConfigKeys.DataStream.setHost(properties, "127.0.0.1");
        NettyConfigKeys.DataStream.setPort(properties, port(peer.getDataStreamAddress()));
        Parameters parameters = new Parameters();
        RaftServerConfigKeys.DataStream.setServerApiResolver(parameters, request -> {
            see(resolving);
            DataStreamApi resolved = serving.resolve(request);
            return (message, stream) -> {
                Seen seen = new Seen(stream, peersStopReading);
                requestsOnRatissThreads.incrementAndGet();
                return resolved.transferTo(message, seen);
            };
        });
        return RaftServer.newBuilder()
                .setServerId(peer.getId())
                .setGroup(RaftGroup.valueOf(GROUP, peer))
                .setStateMachine(new BaseStateMachine())
                .setProperties(properties)
                .setParameters(parameters)
                .build();
    }

    private static int port(String address) {
        return NetUtils.createSocketAddr(address).getPort();
    }

    /** Wraps the stream to the peer and records the threads that write to it. */
    private final class Seen implements WritableByteChannel {
        private final WritableByteChannel stream;
        private final boolean isNeverRead;

        Seen(WritableByteChannel stream, boolean isNeverRead) {
            this.stream = stream;
            this.isNeverRead = isNeverRead;
        }

        @Override
        public int write(ByteBuffer message) throws IOException {
            see(sending);
            if (!Thread.currentThread().getName().contains(RESPONDER)) {
                keepAliveIsSent.countDown();
            }
            if (isNeverRead) {
                blockUntilAborted();
            }
            return stream.write(message);
        }

        /** As Ratis's stream does when the socket's buffers are full. */
        private void blockUntilAborted() throws InterruptedIOException {
            awaitOrInterrupt(new CountDownLatch(1));
            abortedWrites.incrementAndGet();
            throw new InterruptedIOException("The write was aborted");
        }

        @Override
        public boolean isOpen() {
            return stream.isOpen();
        }

        @Override
        public void close() throws IOException {
            stream.close();
        }
    }
}
