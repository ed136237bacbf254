package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FileEntry;
import io.filereplication.FilePath;
import io.filereplication.Sha256;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.pull.PullNumber;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.attribute.BasicFileAttributes;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;

/**
 * A cluster of nodes in this JVM. Tests can stop, wipe and restart single nodes. {@link #assertConverged} makes the final checks of
 * most tests.
 *
 * <p>By default, a put needs only one copy, so that the other nodes pull the file afterwards. See {@link #holdingMajority}.
 */
public final class TestCluster implements AutoCloseable {
    static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final byte[] SECRET =
            "the secret that all nodes of the test cluster share".getBytes(StandardCharsets.UTF_8);

    private final Path directory;
    private final List<RaftPeer> peers = new ArrayList<>();
    private final Map<Integer, FileReplicationNode> running = new TreeMap<>();
    private final Map<Integer, Consumer<FileReplicationNode.Builder>> customized = new HashMap<>();
    private RaftGroup group;
    private int copies = 1;

    public TestCluster(Path directory, int nodes) {
        this.directory = directory;
        for (int i = 1; i <= nodes; i++) {
            peers.add(newPeer("n" + i));
        }
        group = RaftGroup.valueOf(RaftGroupId.randomId(), peers);
    }

    /** Restores the default of the software: a majority holds each file before its registration. */
    public TestCluster holdingMajority() {
        copies = 0;
        return this;
    }

    /** Tells the other nodes that node {@code number} serves files at {@code address}. Call this before the first start. */
    TestCluster advertise(int number, String address) {
        List<RaftPeer> advertised = new ArrayList<>(group.getPeers());
        RaftPeer peer = peers.get(number - 1);
        advertised.removeIf(other -> other.getId().equals(peer.getId()));
        advertised.add(RaftPeer.newBuilder(peer).setDataStreamAddress(address).build());
        group = RaftGroup.valueOf(group.getGroupId(), advertised);
        return this;
    }

    /** The default secret of the nodes. */
    static ClusterSecrets secrets() {
        return ClusterSecrets.of("test", SECRET);
    }

    /** The addresses at which node {@code number} listens. */
    RaftPeer peer(int number) {
        return peers.get(number - 1);
    }

    static RaftPeer newPeer(String id) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
    }

    /** Changes the builder of node {@code number} at its next starts. */
    public TestCluster customize(int number, Consumer<FileReplicationNode.Builder> change) {
        customized.put(number, change);
        return this;
    }

    TestCluster start() throws IOException {
        for (int i = 1; i <= peers.size(); i++) {
            start(i);
        }
        return this;
    }

    public FileReplicationNode start(int number) throws IOException {
        FileReplicationNode.Builder builder = FileReplicationNode.newBuilder()
                .setPeer(peers.get(number - 1))
                .setGroup(group)
                .setStorageRoot(storageRoot(number))
                .setRaftDirectory(raftDirectory(number))
                .setSecrets(secrets())
                .setCopies(copies)
                .setProperties(properties());
        customized.getOrDefault(number, unchanged -> {}).accept(builder);
        FileReplicationNode node = builder.build();
        running.put(number, node);
        node.start();
        return node;
    }

    /** Starts a new node that knows only the group's id, and adds it to the group. Returns its number. */
    int join() throws IOException {
        int number = peers.size() + 1;
        peers.add(newPeer("n" + number));
        RaftGroup unknown = RaftGroup.valueOf(group.getGroupId());
        customize(number, builder -> builder.setGroup(unknown));
        start(number);
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(properties())
                .build()) {
            assertThat(client.admin().setConfiguration(peers).isSuccess()).isTrue();
        }
        return number;
    }

    /** Starts a new node, and adds it to the group as a listener. Returns its number. */
    int joinAsListener() throws IOException {
        List<RaftPeer> voters = List.copyOf(peers);
        int number = peers.size() + 1;
        RaftPeer listener = RaftPeer.newBuilder(newPeer("n" + number))
                .setStartupRole(RaftPeerRole.LISTENER)
                .build();
        peers.add(listener);
        customize(number, builder -> builder.setGroup(RaftGroup.valueOf(group.getGroupId(), peers)));
        start(number);
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(properties())
                .build()) {
            assertThat(client.admin()
                            .setConfiguration(voters, List.of(listener))
                            .isSuccess())
                    .isTrue();
        }
        return number;
    }

    public static RaftProperties properties() {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(1, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(2, TimeUnit.SECONDS));
        // Small segments, because Ratis can purge only closed ones.
        RaftServerConfigKeys.Log.setSegmentSizeMax(properties, SizeInBytes.valueOf("4KB"));
        RaftServerConfigKeys.Log.setPurgeGap(properties, 1);
        RaftServerConfigKeys.Log.setPurgePreservationLogNum(properties, 0);
        return properties;
    }

    public void stop(int number) {
        FileReplicationNode node = running.remove(number);
        if (node != null) {
            node.close();
        }
    }

    public FileReplicationNode node(int number) {
        FileReplicationNode node = running.get(number);
        if (node == null) {
            throw new IllegalStateException("Node " + number + " is not running");
        }
        return node;
    }

    RaftGroup group() {
        return group;
    }

    public Path storageRoot(int number) {
        return directory.resolve("n" + number + "/files");
    }

    Path raftDirectory(int number) {
        return directory.resolve("n" + number + "/raft");
    }

    FileEntry put(int number, String path, byte[] content) throws Exception {
        Path source = Files.createTempFile(directory, "put", ".bytes");
        Files.write(source, content);
        return node(number).files().put(FilePath.of(path), source, Attributes.NONE);
    }

    /** Deletes a directory of a stopped node. */
    public static void wipe(Path root) {
        try (Stream<Path> files = Files.walk(root)) {
            files.sorted(Comparator.reverseOrder()).forEach(file -> {
                try {
                    Files.delete(file);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            });
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Makes node {@code number} replace the beginning of its log with a snapshot. The log must have several segments. */
    void purge(int number) throws IOException {
        // A request for a snapshot gives way to log entries that are not applied yet.
        assertThat(node(number).files().awaitCurrent()).succeedsWithin(TIMEOUT);
        snapshot(number);
        RaftLog log = node(number).server().getDivision(group.getGroupId()).getRaftLog();
        await("node " + number + " purges its log").atMost(TIMEOUT).until(() -> log.getStartIndex() != 0);
    }

    /** Makes node {@code number} write a snapshot. Returns the log index of the snapshot. */
    long snapshot(int number) throws IOException {
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(group)
                .setProperties(properties())
                .build()) {
            return client.getSnapshotManagementApi(peer(number).getId())
                    .create(TIMEOUT.toMillis())
                    .getLogIndex();
        }
    }

    /** The log index of the last snapshot that node {@code number} got from a leader, or -1. */
    @SuppressWarnings("deprecation") // Programs see this only as a metric.
    long installedSnapshot(int number) {
        return node(number).group().stateMachine().installedSnapshotIndex();
    }

    /** Waits until node {@code number} reports that it is fully caught up. */
    void awaitCaughtUp(int number) {
        await("node " + number + " is fully caught up")
                .atMost(TIMEOUT)
                .until(() -> node(number).group().fullyCaughtUp());
    }

    /** Waits until node {@code number} has pulled exactly so many files. The node counts a file after it has published it. */
    void awaitPulled(int number, long files) {
        await("the pulls of node " + number)
                .atMost(TIMEOUT)
                .untilAsserted(() -> assertThat(node(number).group().pullStats().get(PullNumber.PULLED))
                        .isEqualTo(files));
    }

    /**
     * Waits until all running nodes have the same manifest, exactly these files on disk, the right bytes, and no partial files.
     */
    void assertConverged(Map<String, byte[]> expected) {
        Map<String, String> digests = digests(expected);
        Map<String, ByteBuffer> contents = new TreeMap<>();
        expected.forEach((path, content) -> contents.put(path, ByteBuffer.wrap(content)));
        running.keySet()
                .forEach(number -> await("node " + number + " converges")
                        .atMost(TIMEOUT)
                        .untilAsserted(() -> {
                            assertThat(manifest(number)).isEqualTo(digests);
                            assertThat(filesOnDisk(number)).isEqualTo(contents);
                            assertThat(node(number).group().fullyCaughtUp()).isTrue();
                            assertThat(children(storageRoot(number).resolve(".filereplication/partial")))
                                    .isEmpty();
                        }));
    }

    private static Map<String, String> digests(Map<String, byte[]> expected) {
        Map<String, String> digests = new TreeMap<>();
        expected.forEach((path, content) -> digests.put(path, sha256(content)));
        return digests;
    }

    private Map<String, String> manifest(int number) {
        Map<String, String> digests = new TreeMap<>();
        FilePath after = null;
        for (List<FileEntry> page = node(number).group().manifest().page(null, 1_000);
                !page.isEmpty();
                page = node(number).group().manifest().page(after, 1_000)) {
            for (FileEntry entry : page) {
                digests.put(entry.path().value(), entry.sha256().hex());
                after = entry.path();
            }
        }
        return digests;
    }

    /** Published files below the storage root, with their bytes. */
    Map<String, ByteBuffer> filesOnDisk(int number) {
        Path root = storageRoot(number);
        Map<String, ByteBuffer> contents = new TreeMap<>();
        try {
            Files.walkFileTree(root, new SimpleFileVisitor<>() {
                @Override
                public FileVisitResult preVisitDirectory(Path directory, BasicFileAttributes attributes) {
                    return directory.equals(root.resolve(".filereplication"))
                            ? FileVisitResult.SKIP_SUBTREE
                            : FileVisitResult.CONTINUE;
                }

                @Override
                public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
                    contents.put(root.relativize(file).toString(), ByteBuffer.wrap(Files.readAllBytes(file)));
                    return FileVisitResult.CONTINUE;
                }
            });
        } catch (NoSuchFileException e) {
            throw new AssertionError("A file went while node " + number + " was looked at", e);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return contents;
    }

    private static List<Path> children(Path directory) {
        try (Stream<Path> files = Files.list(directory)) {
            return files.toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    static String sha256(byte[] content) {
        MessageDigest digest = Sha256.newDigest();
        return Sha256.of(digest.digest(content)).hex();
    }

    @Override
    public void close() {
        List.copyOf(running.keySet()).forEach(this::stop);
    }
}
