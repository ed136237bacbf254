package io.filereplication.plugin;

import static io.filereplication.plugin.EmbeddedMember.peersOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertAll;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.cli.Said;
import io.filereplication.config.NodeKeys;
import io.filereplication.disk.Trees;
import io.filereplication.node.RunningNode;
import io.filereplication.node.config.ProcessSettings;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.GroupManagementRequest;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.function.Executable;

/**
 * Members in the test's process, with a temporary directory and a group id. Keep the cluster in a field with
 * {@code @AutoClose}, which is static if the tests share their members. To restart a member, stop it and start a
 * builder of it again.
 *
 * <pre>{@code
 * EmbeddedMember n1 = cluster.member("n1");
 * FileReplicationNode node = cluster.start(n1.nodeBuilder(cluster.group(n1)));
 * cluster.put(node.group(), "a");
 * cluster.stop(n1);
 * }</pre>
 */
public final class LocalCluster implements AutoCloseable {
    private final RaftGroupId id = RaftGroupId.randomId();
    private final List<AutoCloseable> opened = new CopyOnWriteArrayList<>();
    /** The node or server that was last built under each id, until {@link #stop}. */
    private final Map<RaftPeerId, AutoCloseable> current = new ConcurrentHashMap<>();

    private final Duration timeout;
    private final Path directory;

    public LocalCluster() {
        this(Duration.ofMinutes(1));
    }

    /** The timeout applies to each wait of this class. */
    public LocalCluster(Duration timeout) {
        this.timeout = timeout;
        try {
            directory = Files.createTempDirectory("test-");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public RaftGroupId id() {
        return id;
    }

    public Path directory() {
        return directory;
    }

    /** Another call with the same name returns the same directories with new ports. */
    public EmbeddedMember member(String name) {
        try {
            return EmbeddedMember.of(name, directory);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** A member that starts with an empty group waits to be added. */
    public RaftGroup group(EmbeddedMember... members) {
        return RaftGroup.valueOf(id, peersOf(members));
    }

    public <T extends AutoCloseable> T closeLater(T part) {
        opened.add(part);
        return part;
    }

    public FileReplicationNode build(FileReplicationNode.Builder builder) throws IOException {
        FileReplicationNode node = closeLater(builder.build());
        current.put(node.server().getId(), node);
        return node;
    }

    public FileReplicationServer build(FileReplicationServer.Builder builder) throws IOException {
        FileReplicationServer server = closeLater(builder.build());
        current.put(server.server().getId(), server);
        return server;
    }

    public FileReplicationNode start(FileReplicationNode.Builder builder) throws IOException {
        FileReplicationNode node = build(builder);
        node.start();
        return node;
    }

    public FileReplicationServer start(FileReplicationServer.Builder builder) throws IOException {
        FileReplicationServer server = build(builder);
        server.start();
        return server;
    }

    public RaftServer start(RaftServer.Builder builder) throws IOException {
        RaftServer server = closeLater(builder.build());
        current.put(server.getId(), server);
        server.start();
        return server;
    }

    /**
     * Starts a stand-in for a member of {@code group}, which lets the others bootstrap. Close it afterwards. The group
     * never sees that member write.
     */
    public FileReplicationNode startStandIn(RaftPeer peer, RaftGroup group) throws IOException {
        FileReplicationNode node = closeLater(
                member(peer.getId() + "-stand-in").standInBuilder(peer, group).build());
        node.start();
        return node;
    }

    /** Starts a group of one as {@code fr node} does, without HTTP, and waits until it is ready. */
    public RunningNode startFrNode(Path home, Map<String, String> further) throws Exception {
        Said.run("", List.of("secret", "generate", home.resolve("secret").toString()))
                .succeeds();
        Map<String, String> settings = new HashMap<>(further);
        settings.put(NodeKeys.ID, "n1");
        settings.put(NodeKeys.PEERS, "n1=127.0.0.1:" + FreePorts.next() + ":" + FreePorts.next());
        settings.put(NodeKeys.HTTP, ProcessSettings.OFF);
        settings.put(FileReplicationConfigKeys.INSECURE_NETWORK_KEY, "true");
        RunningNode node = closeLater(RunningNode.start(ProcessSettings.of(home, settings)));
        List<String> check = List.of("status", "--check", "--dir", home.toString());
        await("the node is ready")
                .atMost(timeout)
                .until(() -> Said.run("", check).code() == 0);
        return node;
    }

    public FileReplicationNode node(EmbeddedMember member) {
        return (FileReplicationNode) current.get(member.id());
    }

    /** The nodes that were built and not passed to {@link #stop}, in no particular order. */
    public List<FileReplicationNode> nodes() {
        return current.values().stream().map(FileReplicationNode.class::cast).toList();
    }

    public FileReplicationServer server(EmbeddedMember member) {
        return (FileReplicationServer) current.get(member.id());
    }

    /** Waits until one of these servers leads the file group. */
    public EmbeddedMember leader(EmbeddedMember... servers) {
        Predicate<EmbeddedMember> leads =
                each -> server(each).group(id).parts().context.isLeader();
        return await().atMost(timeout)
                .until(() -> Stream.of(servers).filter(leads).findAny(), Optional::isPresent)
                .orElseThrow();
    }

    public void stop(EmbeddedMember... members) {
        closeAll(Stream.of(members).map(member -> current.remove(member.id())).toList());
    }

    /** Closes everything in the order of its creation, so a plugin closes before its server. */
    public void stopAll() {
        current.clear();
        closeAll(List.copyOf(opened));
    }

    /** Continues after a failure, and throws it at the end. */
    private void closeAll(List<AutoCloseable> parts) {
        opened.removeAll(parts);
        assertAll(parts.stream().<Executable>map(part -> part::close));
    }

    @Override
    public void close() throws IOException {
        try {
            stopAll();
        } finally {
            Trees.delete(directory);
        }
    }

    /** Writes a file outside the members' directories. The next call overwrites it. */
    public Path source(String content) throws IOException {
        return Files.writeString(directory.resolve("source"), content);
    }

    /** Waits until the member has caught up, and puts a file whose content is its path. */
    public void put(ReplicatedGroup group, String path) throws Exception {
        await().atMost(timeout).until(group::fullyCaughtUp);
        group.files().put(FilePath.of(path), source(path), Attributes.NONE);
    }

    /** Looks the group up in each step, because a server replaces the handle of a group that returns. */
    public void put(FileReplicationServer server, String path) throws Exception {
        await().atMost(timeout).until(() -> server.group(id).fullyCaughtUp());
        server.files(id).put(FilePath.of(path), source(path), Attributes.NONE);
    }

    /** Like {@code put}, but does not wait for the node to catch up first. */
    public void putNow(FileReplicationNode node, String path) throws Exception {
        node.files()
                .putAsync(FilePath.of(path), source(path), Attributes.NONE)
                .get(timeout.toSeconds(), TimeUnit.SECONDS);
    }

    /** Waits until the member's storage root has the file. */
    public void awaitFile(EmbeddedMember member, String path) {
        await().atMost(timeout).until(() -> Files.exists(member.files().resolve(path)));
    }

    public void awaitProblem(FileReplicationNode node, String part) {
        await().atMost(timeout)
                .untilAsserted(() -> assertThat(node.group().members().here().problems())
                        .anyMatch(problem -> problem.contains(part)));
    }

    public void awaitRejectedVote(EmbeddedMember from, EmbeddedMember to, String reason) {
        RequestVoteRequestProto request = RequestVoteRequestProto.newBuilder()
                .setServerRequest(RaftRpcRequestProto.newBuilder()
                        .setRaftGroupId(RaftGroupIdProto.newBuilder().setId(id.toByteString()))
                        .setRequestorId(from.id().toByteString())
                        .setReplyId(to.id().toByteString()))
                .setPreVote(true)
                .build();
        await().atMost(timeout)
                .untilAsserted(() -> assertThatThrownBy(
                                () -> node(from).server().getServerRpc().requestVote(request))
                        .hasStackTraceContaining(reason));
    }

    /** Changes the voters of the application's group. Tries the servers until one of them leads. */
    public void setVoters(List<FileReplicationServer> possibleLeaders, List<RaftPeer> voters) {
        await().atMost(timeout)
                .until(() -> possibleLeaders.stream().anyMatch(server -> setsVoters(server.asRaftServer(), voters)));
    }

    private boolean setsVoters(RaftServer raft, List<RaftPeer> voters) {
        var request = new SetConfigurationRequest(ClientId.randomId(), raft.getId(), id, 1, voters);
        try {
            return raft.getDivision(id).getInfo().isAlive()
                    && raft.setConfiguration(request).isSuccess();
        } catch (IOException notReady) {
            return false;
        }
    }

    /** A client of the application's group, which retries for 80 s. */
    public RaftClient newClient(EmbeddedMember... known) {
        return RaftClient.newBuilder()
                .setRaftGroup(group(known))
                .setProperties(new RaftProperties())
                .setRetryPolicy(
                        RetryPolicies.retryUpToMaximumCountWithFixedSleep(400, TimeDuration.ONE_SECOND.multiply(0.2)))
                .build();
    }

    public static void addGroup(RaftServer server, RaftGroup group, boolean formats) throws IOException {
        var request = GroupManagementRequest.newAdd(ClientId.randomId(), server.getId(), 1, group, formats);
        assertThat(server.groupManagement(request).isSuccess()).isTrue();
    }

    /** Removes the group from the server, and lets Ratis delete its directory. */
    public static void deleteGroup(RaftServer server, RaftGroupId group) throws IOException {
        var request = GroupManagementRequest.newRemove(ClientId.randomId(), server.getId(), 1, group, true, false);
        assertThat(server.groupManagement(request).isSuccess()).isTrue();
    }

    /** Copies the directory of a stopped member, except for files that the target already has. */
    public static void copyTree(Path from, Path to) throws IOException {
        Files.createDirectories(to.getParent());
        try (Stream<Path> all = Files.walk(from)) {
            for (Path path : all.toList()) {
                Path target = to.resolve(from.relativize(path));
                if (!Files.exists(target)) {
                    Files.copy(path, target, StandardCopyOption.COPY_ATTRIBUTES);
                }
            }
        }
    }
}
