package io.filereplication.view;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FileEvents;
import io.filereplication.FilePath;
import io.filereplication.FollowedViews;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.StorageException;
import io.filereplication.disk.Disk;
import io.filereplication.disk.LocalDisk;
import io.filereplication.disk.Trees;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.FetchItem;
import io.filereplication.fetch.FetchOutcome;
import io.filereplication.fetch.Fetcher;
import io.filereplication.log.NodeLog;
import io.filereplication.manifest.Change;
import io.filereplication.pull.Puller;
import io.filereplication.pull.PullerConfig;
import io.filereplication.pull.PullerHost;
import io.filereplication.pull.PullerPeers;
import io.filereplication.store.Store;
import io.filereplication.store.StoreHost;
import io.filereplication.time.Callbacks;
import io.filereplication.time.ManualScheduler;
import io.filereplication.write.FakeLog;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;

/**
 * A member that pulls another member's files to a small disk. The store, the puller, the views and their hard links are
 * real. The size of the disk, the log, the peer and the clock are simulated, and everything runs on the test's thread.
 */
final class SmallNode implements AutoCloseable {
    static final int BLOCK_BYTES = 4096;
    /** Two of them must stay free. */
    static final int DISK_BLOCKS = 40;

    private static final NodeId SELF = NodeId.of("n1");
    private static final NodeId PEER = NodeId.of("n2");

    final ManualScheduler time = new ManualScheduler();
    final FakeLog log = new FakeLog();
    final Map<Sha256, byte[]> contents = new HashMap<>();
    /** The manifest after each change, by log index. */
    final TreeMap<Long, List<FileEntry>> history = new TreeMap<>(Map.of(-1L, List.of()));

    final Store store;
    final Puller puller;
    final ViewFollowers followers;

    /** Without a leader, the peer is unreachable too. */
    boolean hasLeader = true;
    /** The process stands still for this time while it next links a view. */
    Duration pause = Duration.ZERO;
    /** The number of inodes for replicated files. */
    int maxFiles = Integer.MAX_VALUE;

    /** Runs while the peer sends its next file. */
    Runnable duringFetch = () -> {};

    private final Path directory;
    private final LocalDisk real;

    SmallNode(Path directory) throws StorageException {
        this.directory = directory;
        real = LocalDisk.open(directory.resolve("files"));
        Disk disk = (Disk) Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {Disk.class},
                (proxy, method, arguments) -> callDisk(method, arguments));
        InstantSource clock = () -> Instant.parse("2100-01-01T00:00:00Z").plusNanos(time.nanoTime());
        log.open(PEER);
        StoreHost.Wanted wanted = StoreHost.Wanted.by(this::puller);
        store = Store.open(
                disk, new StoreHost(FakeLog.GROUP, SELF, log.manifest, wanted, round -> endRound(), time, clock), 1);
        CompletableFuture<Void> opened = CompletableFuture.completedFuture(null);
        puller = new Puller(
                PullerConfig.defaults().selfNodeId(SELF).build(),
                log.manifest,
                store,
                new PullerPeers(new Peer(), (origin, path) -> List.of(PEER), () -> Set.of(SELF, PEER)),
                new PullerHost(opened, () -> false, FileEvents.NONE, Runnable::run, time, clock, new Random(1)));
        followers = new ViewFollowers(
                new ViewFollowers.Node(log.manifest, store, puller, Optional::empty),
                new Callbacks(time::execute),
                time,
                this::barrier,
                NodeLog.of(SELF, null, time));
        log.manifest.addListener(puller);
        log.manifest.addListener(followers);
        store.watchPublished(followers::published);
        puller.start();
        time.runAll();
    }

    private Puller puller() {
        return puller;
    }

    private CompletableFuture<Long> barrier() {
        return hasLeader
                ? CompletableFuture.completedFuture(log.manifest.appliedIndex())
                : CompletableFuture.failedFuture(new IOException("no leader"));
    }

    private CompletableFuture<Void> endRound() {
        return barrier().thenRun(() -> log.endRound(PEER));
    }

    private Object callDisk(Method method, Object[] arguments) throws Throwable {
        switch (method.getName()) {
            case "space" -> {
                long total = (long) DISK_BLOCKS * BLOCK_BYTES;
                long used = sizes().values().stream().mapToLong(size -> size).sum();
                return new Disk.Space(total - used, total);
            }
            case "sync", "syncBytes" -> {
                return null;
            }
            case "write" -> {
                if (arguments[0].toString().contains("partial") && sizes().size() >= maxFiles) {
                    throw new StorageException(StorageException.Kind.NO_ROOM, "No inode is left");
                }
            }
            case "show" -> {
                time.skip(pause);
                pause = Duration.ZERO;
            }
            default -> {}
        }
        try {
            return method.invoke(real, arguments);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }

    /** The sizes of the replicated files on the disk, by inode. The store's own files take no space. */
    private Map<Object, Long> sizes() throws IOException {
        Map<Object, Long> sizes = new HashMap<>();
        Trees.Visitor count = file -> {
            BasicFileAttributes seen = Files.readAttributes(file, BasicFileAttributes.class);
            if (seen.size() > 0
                    && seen.size() % BLOCK_BYTES == 0
                    && !file.toString().contains("journal")) {
                sizes.put(seen.fileKey(), seen.size());
            }
        };
        Trees.walk(directory, count, each -> {});
        return sizes;
    }

    FollowedViews follow(String prefix) throws StorageException {
        return followers.follow(
                prefix,
                directory.resolve("views"),
                new IncrementalViews(log.manifest, puller::wants, beginView(prefix), prefix));
    }

    PendingView beginView(String prefix) {
        OfflineIndex offline = new OfflineIndex(log.manifest, store, puller::wants, () -> !hasLeader);
        return new PendingView(log.manifest, store, puller, offline, prefix);
    }

    List<FileEntry> registered(String prefix) {
        return log.manifest.list(prefix).entries();
    }

    /** The peer commits a change. {@code blocks} has the size of each new file. */
    void change(List<FileEntry> deletes, Map<String, Integer> blocks) {
        List<Change.Put> puts = new ArrayList<>();
        new TreeMap<>(blocks).forEach((path, size) -> {
            byte[] bytes = new byte[size * BLOCK_BYTES];
            new Random(contents.size()).nextBytes(bytes);
            Sha256 sha256 = Sha256.of(Sha256.newDigest().digest(bytes));
            contents.put(sha256, bytes);
            puts.add(new Change.Put(FilePath.of(path), sha256, bytes.length, Instant.EPOCH, Attributes.NONE, null));
        });
        List<Change.Delete> gone = deletes.stream()
                .map(file -> new Change.Delete(file.path(), null))
                .toList();
        log.write(PEER, new Change(log.leader.round(), gone, puts, ByteString.EMPTY));
        history.put(log.manifest.appliedIndex(), registered(""));
    }

    @Override
    public void close() {
        followers.nodeClosed();
        puller.close();
        store.close();
    }

    private final class Peer implements Fetcher {
        @Override
        public List<FetchOutcome> fetch(NodeId peer, List<FetchItem> items) {
            return items.stream().map(this::send).toList();
        }

        private FetchOutcome send(FetchItem item) {
            if (!hasLeader) {
                return new FetchOutcome.Failed(new FetchException(FetchException.Kind.UNREACHABLE, "cut off"), 0);
            }
            Runnable event = duringFetch;
            duringFetch = () -> {};
            event.run();
            ByteBuffer rest =
                    ByteBuffer.wrap(contents.get(item.entry().sha256())).position((int) item.offset());
            try {
                item.append(rest.duplicate());
            } catch (StorageException e) {
                return new FetchOutcome.NotStored(e, 0);
            }
            item.hasher().update(rest.duplicate());
            return new FetchOutcome.Received(rest.remaining());
        }

        @Override
        public void reportMismatch(NodeId peer, FileEntry entry) {
            throw new AssertionError("The peer sends correct bytes of " + entry);
        }

        @Override
        public void close() {}
    }
}
