package io.filereplication.benchmark;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.FileReplication.TreeResult;
import io.filereplication.FollowedViews;
import io.filereplication.NodeId;
import io.filereplication.disk.Names;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.s3.S3Endpoint;
import io.filereplication.serve.PeerServeStats;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.util.TimeDuration;
import org.jspecify.annotations.Nullable;

/**
 * The commands of {@link NodeMain}, with their replies:
 *
 * <pre>
 *   leader                 true if this node is the leader, or false
 *   put PATH FILE ...      "ok" after all files are registered and published on this node
 *   submit PATH FILE N     puts one file with N copies: time of begin and end
 *   change N FILE ...      "ok" after a change with N copies has begun. Each file's name is its path
 *   changed                waits for that change: time of its end
 *   beside PREFIX FILE ATOMIC N  puts N files in turn, while other threads put groups of files, as one change
 *                                each if ATOMIC is true: p99 in nanoseconds
 *   stream PATH FILE PART MBIT N  puts one file as a client at this rate would, in parts of PART bytes,
 *                                 N at once: time of begin and end
 *   s3 HOST PORT KEYS      "ok" after an S3 endpoint without TLS listens. It ends with the process
 *   follow PREFIX DIRECTORY  "ok" after the first view of PREFIX exists. The views of an earlier call are closed
 *   viewed PATH FILE       puts one file: time of begin, of end, and at which a reader has
 *                          a followed view with the file
 *   register PREFIX        "ok" after all files in place below PREFIX are registered
 *   delete PREFIX N        "ok" after all registered files below PREFIX are deleted from the manifest, N in each change
 *   pauses ...             a command of {@link PauseCommands}
 *   sent ID                bytes of files that this node has sent to that member
 *   published COUNT        waits until COUNT files were published on this node since the last call:
 *                          time of the last one
 *   forget                 resets the count of published files
 *   pause, resume          pauses or resumes pulling: time
 *   pause now              pauses without waiting until the log is applied
 *   members PEER ...       changes the group's members: time of the request
 *   commits RATE, end      begins or ends commits: p50, p99 and maximum in milliseconds, and the number of commits
 *   memory                 peak bytes of direct memory and of heap since the last call
 * </pre>
 *
 * <p>Times are {@link System#nanoTime()}. On Linux, all processes share this clock.
 */
final class NodeCommands {
    private static final int TIMEOUT_SECONDS = 300;
    private static final int PIECE_BYTES = 64 << 10;
    private static final int OTHER_WRITERS = 4;
    private static final int FILES_PER_GROUP = 4;

    private final FileReplicationNode node;
    private final PublishedFiles published;
    private final MemoryPeaks memory;
    private final PauseCommands pauses;
    private final Semaphore newViews = new Semaphore(0);
    private CompletableFuture<Long> changedNanos = CompletableFuture.completedFuture(0L);
    private @Nullable CommitProbe commits;
    private @Nullable FollowedViews views;

    NodeCommands(FileReplicationNode node, PublishedFiles published, MemoryPeaks memory) {
        this.node = node;
        this.published = published;
        this.memory = memory;
        this.pauses = new PauseCommands(node, published);
    }

    String handle(List<String> words) throws Exception {
        List<String> arguments = words.subList(1, words.size());
        return switch (words.get(0)) {
            case "leader" -> Boolean.toString(isLeader());
            case "put" -> put(arguments);
            case "submit" -> submit(arguments.get(0), Path.of(arguments.get(1)), Integer.parseInt(arguments.get(2)));
            case "change" -> change(Integer.parseInt(arguments.get(0)), arguments.subList(1, arguments.size()));
            case "changed" -> Long.toString(changedNanos.get(TIMEOUT_SECONDS, TimeUnit.SECONDS));
            case "beside" ->
                beside(
                        arguments.get(0),
                        Path.of(arguments.get(1)),
                        Boolean.parseBoolean(arguments.get(2)),
                        Integer.parseInt(arguments.get(3)));
            case "stream" ->
                stream(
                        arguments.get(0),
                        Path.of(arguments.get(1)),
                        Long.parseLong(arguments.get(2)),
                        Integer.parseInt(arguments.get(3)),
                        Integer.parseInt(arguments.get(4)));
            case "s3" -> {
                var address = new InetSocketAddress(arguments.get(0), Integer.parseInt(arguments.get(1)));
                var _ = S3Endpoint.newBuilder(node.files(), address, Path.of(arguments.get(2)))
                        .setInsecure(true)
                        .start();
                yield "ok";
            }
            case "follow" -> follow(arguments.get(0), Path.of(arguments.get(1)));
            case "viewed" -> viewed(arguments.get(0), Path.of(arguments.get(1)));
            case "register" -> register(arguments.get(0));
            case "delete" -> delete(arguments.get(0), Integer.parseInt(arguments.get(1)));
            case "pauses" -> pauses.handle(arguments);
            case "sent" -> {
                PeerServeStats sent = node.group().serveStats().peers().get(NodeId.of(arguments.get(0)));
                yield Long.toString(sent == null ? 0 : sent.bytes());
            }
            case "published" -> Long.toString(published.awaitNanos(Integer.parseInt(arguments.get(0))));
            case "forget" -> {
                published.forget();
                yield "ok";
            }
            case "pause" -> {
                if (arguments.isEmpty()) {
                    var _ = node.files().awaitCurrent().get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
                }
                node.group().pausePulling();
                yield "ok";
            }
            case "resume" -> {
                long now = System.nanoTime();
                node.group().resumePulling();
                yield Long.toString(now);
            }
            case "members" -> members(arguments);
            case "commits" -> commits(arguments.get(0));
            case "memory" -> memory.take().toString();
            default -> throw new IllegalArgumentException(words.get(0));
        };
    }

    private boolean isLeader() throws IOException {
        return node.server().getDivision(NodeMain.GROUP).getInfo().isLeaderReady();
    }

    /** The list alternates paths and sources. */
    private String put(List<String> pairs) throws Exception {
        List<CompletableFuture<FileEntry>> puts = new ArrayList<>();
        for (int i = 0; i < pairs.size(); i += 2) {
            puts.add(node.files().putAsync(FilePath.of(pairs.get(i)), Path.of(pairs.get(i + 1)), Attributes.NONE));
        }
        for (CompletableFuture<FileEntry> put : puts) {
            var _ = put.get(TIMEOUT_SECONDS, TimeUnit.SECONDS).version();
        }
        return "ok";
    }

    private String submit(String path, Path source, int copies) throws Exception {
        long begun = System.nanoTime();
        try (FileChange change = node.files().change()) {
            change.put(FilePath.of(path), source, Attributes.NONE)
                    .copies(copies)
                    .commit();
        }
        return begun + " " + System.nanoTime();
    }

    private String change(int copies, List<String> sources) throws Exception {
        try (FileChange change = node.files().change()) {
            for (String name : sources) {
                Path source = Path.of(name);
                change.put(FilePath.of(source.getFileName().toString()), source, Attributes.NONE);
            }
            changedNanos = change.copies(copies).commitAsync().thenApply(entries -> System.nanoTime());
        }
        return "ok";
    }

    private String beside(String prefix, Path source, boolean isAtomic, int samples) throws Exception {
        ExecutorService others = Executors.newFixedThreadPool(OTHER_WRITERS);
        List<Future<?>> writers = new ArrayList<>();
        long[] nanos = new long[samples];
        try {
            for (int i = 0; i < OTHER_WRITERS; i++) {
                String directory = prefix + "/writer-" + i;
                writers.add(others.submit(() -> {
                    for (int group = 0; !others.isShutdown(); group++) {
                        putGroup(directory + "/" + group + "-", source, isAtomic);
                    }
                    return "ok";
                }));
            }
            for (int i = 0; i < samples; i++) {
                long begun = System.nanoTime();
                var _ = put(List.of(prefix + "/file-" + i, source.toString()));
                nanos[i] = System.nanoTime() - begun;
            }
        } finally {
            others.shutdown();
        }
        for (Future<?> writer : writers) {
            writer.get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
        }
        return Long.toString((long) Result.quantile(nanos, 0.99));
    }

    private void putGroup(String prefix, Path source, boolean isAtomic) throws Exception {
        List<String> paths =
                IntStream.range(0, FILES_PER_GROUP).mapToObj(i -> prefix + i).toList();
        if (!isAtomic) {
            var _ = put(paths.stream()
                    .flatMap(path -> Stream.of(path, source.toString()))
                    .toList());
            return;
        }
        try (FileChange change = node.files().change()) {
            for (String path : paths) {
                change.put(FilePath.of(path), source, Attributes.NONE);
            }
            var _ = change.commit();
        }
    }

    /** Makes the calls of the S3 endpoint for one PUT, or for an upload. Parts that are sent at once share the rate. */
    private String stream(String path, Path source, long partBytes, int mbit, int atOnce) throws Exception {
        long begun = System.nanoTime();
        long size = Files.size(source);
        List<FileEntry> parts = new ArrayList<>();
        List<Callable<FileEntry>> uploads = new ArrayList<>();
        for (long at = 0; at < size; at += partBytes) {
            long offset = at;
            String name = partBytes < size
                    ? String.format(Locale.ROOT, "%s%s/%05d", Names.S3_PARTS, path, at / partBytes + 1)
                    : path;
            uploads.add(() -> {
                try (InputStream in = Files.newInputStream(source)) {
                    in.skipNBytes(offset);
                    return streamPart(
                            FilePath.of(name), in, Math.min(partBytes, size - offset), (double) mbit / atOnce);
                }
            });
        }
        ExecutorService connections = Executors.newFixedThreadPool(atOnce);
        try {
            for (Future<FileEntry> part : connections.invokeAll(uploads)) {
                parts.add(part.get());
            }
        } finally {
            connections.shutdown();
        }
        if (parts.size() > 1) {
            try (FileChange change = node.files().change()) {
                change.concatenate(FilePath.of(path), parts, Attributes.NONE);
                parts.forEach(part -> change.delete(part.path()));
                var _ = change.commit();
            }
        }
        return begun + " " + System.nanoTime();
    }

    private FileEntry streamPart(FilePath path, InputStream in, long bytes, double mbit) throws Exception {
        long begun = System.nanoTime();
        try (FileChange change = node.files().change();
                FileChange.NewFile file = change.create(path, bytes)) {
            for (long sent = 0; sent < bytes; ) {
                byte[] piece = in.readNBytes((int) Math.min(PIECE_BYTES, bytes - sent));
                sent += piece.length;
                TimeUnit.NANOSECONDS.sleep(
                        begun + (long) (ShapedNetwork.secondsFor(sent, mbit) * 1e9) - System.nanoTime());
                file.write(ByteBuffer.wrap(piece));
            }
            var _ = file.finish(Attributes.NONE);
            return change.commit().get(0);
        }
    }

    private String follow(String prefix, Path directory) throws Exception {
        if (views != null) {
            views.close();
        }
        views = node.files().follow(prefix + "/", directory);
        views.onNewView(newViews::release);
        views.acquire(Duration.ofSeconds(TIMEOUT_SECONDS)).close();
        return "ok";
    }

    private String viewed(String path, Path source) throws Exception {
        String put = submit(path, source, 2);
        while (newViews.tryAcquire(TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
            try (FollowedViews.Lease lease = Objects.requireNonNull(views).acquire(Duration.ZERO)) {
                if (Files.exists(lease.directory().resolve(path))) {
                    return put + " " + System.nanoTime();
                }
            }
        }
        throw new IOException("No view has " + path);
    }

    private String register(String prefix) throws Exception {
        TreeResult result =
                node.files().registerTreeAsync(prefix + "/", Attributes.NONE).get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
        return result.failed() == 0 ? "ok" : result.toString();
    }

    private String delete(String prefix, int perChange) throws Exception {
        for (List<FileEntry> page = page(prefix, null, perChange);
                !page.isEmpty();
                page = page(prefix, page.get(page.size() - 1).path(), perChange)) {
            try (FileChange change = node.files().change()) {
                page.forEach(entry -> change.delete(entry.path()));
                var _ = change.commitAsync().get(TIMEOUT_SECONDS, TimeUnit.SECONDS);
            }
        }
        return "ok";
    }

    private List<FileEntry> page(String prefix, @Nullable FilePath after, int limit) {
        return node.files().list(prefix + "/", after, limit);
    }

    private String members(List<String> peers) throws IOException {
        List<RaftPeer> members = peers.stream().map(NodeMain::peer).toList();
        RaftProperties properties = NodeMain.properties();
        RaftClientConfigKeys.Rpc.setRequestTimeout(properties, TimeDuration.valueOf(TIMEOUT_SECONDS, TimeUnit.SECONDS));
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(node.server().getDivision(NodeMain.GROUP).getGroup())
                .setProperties(properties)
                .setParameters(NodeMain.parameters())
                .setRetryPolicy(RetryPolicies.retryUpToMaximumCountWithFixedSleep(
                        100, TimeDuration.valueOf(100, TimeUnit.MILLISECONDS)))
                .build()) {
            long now = System.nanoTime();
            var reply = client.admin().setConfiguration(members);
            if (!reply.isSuccess()) {
                throw new IOException("The members were not changed", reply.getException());
            }
            return Long.toString(now);
        }
    }

    private String commits(String rateOrEnd) throws InterruptedException {
        CommitProbe running = commits;
        if (running == null) {
            commits = new CommitProbe(node.files(), Integer.parseInt(rateOrEnd));
            return "ok";
        }
        commits = null;
        return running.end().toString();
    }
}
