package io.filereplication.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.Attributes;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.testing.FreePorts;
import io.filereplication.wire.ClusterSecrets;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Split brain on real servers: a node polls the other members before it bootstraps, and two histories never mix. */
@Tag("slow")
class SplitBrainNodeTest {
    private static final Duration LIMIT = Duration.ofSeconds(60);
    private static final byte[] SECRET = "a secret of more than thirty-two bytes".getBytes(StandardCharsets.UTF_8);

    @TempDir
    Path directory;

    private final List<RaftPeer> peers = List.of(peer("n1"), peer("n2"), peer("n3"));
    private final RaftProperties properties = new RaftProperties();
    private final RaftGroupId group = RaftGroupId.randomId();
    private final List<FileReplicationNode> started = new ArrayList<>();

    @AfterEach
    void stop() {
        started.forEach(FileReplicationNode::close);
    }

    private static RaftPeer peer(String id) {
        return RaftPeer.newBuilder()
                .setId(id)
                .setAddress("127.0.0.1:" + FreePorts.next())
                .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                .build();
    }

    private FileReplicationNode start(int number, List<RaftPeer> listed, Duration timeout) throws IOException {
        return start(settings(number, listed).setBootstrapTimeout(timeout));
    }

    private FileReplicationNode.Builder settings(int number, List<RaftPeer> listed) {
        return FileReplicationNode.newBuilder()
                .setPeer(listed.get(number - 1))
                .setGroup(RaftGroup.valueOf(group, listed))
                .setStorageRoot(directory.resolve(number + "/files"))
                .setRaftDirectory(directory.resolve(number + "/raft"))
                .setSecrets(ClusterSecrets.of("test", SECRET))
                .setProperties(properties);
    }

    private FileReplicationNode start(FileReplicationNode.Builder settings) throws IOException {
        FileReplicationNode node = settings.build();
        started.add(node);
        node.start();
        return node;
    }

    private void put(FileReplicationNode node, String path) throws Exception {
        Path source = Files.writeString(directory.resolve("source"), path);
        node.files().putAsync(FilePath.of(path), source, Attributes.NONE).get(LIMIT.toSeconds(), TimeUnit.SECONDS);
    }

    private static void awaitRefusal(FileReplicationNode node, String part) {
        await().atMost(LIMIT).until(() -> node.refusal().isPresent());
        assertThat(node.refusal().get()).contains(part);
        assertThat(node.group().raftProblem()).isPresent();
        assertThat(node.group().fullyCaughtUp()).isFalse();
    }

    private void loseRaftDirectory(int number) throws IOException {
        lose(number + "/raft");
    }

    private void lose(String part) throws IOException {
        try (Stream<Path> files = Files.walk(directory.resolve(part))) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        }
    }

    /** The operator grows a group of one by editing the lists. The one node happens to be down. */
    @Test
    void newNodesWaitForTheListedMemberAndRejectIfItHasTheGroupWithoutThem() throws Exception {
        try (FileReplicationNode alone = start(1, peers.subList(0, 1), LIMIT)) {
            put(alone, "old");
        }
        FileReplicationNode second = start(2, peers, LIMIT);
        FileReplicationNode third = start(3, peers, LIMIT);
        FileReplicationNode first = start(1, peers, LIMIT);

        awaitRefusal(second, "not one of its members");
        awaitRefusal(third, "setJoining");
        put(first, "new");
        assertThat(first.files().list("", null, 10)).hasSize(2);
        assertThat(first.refusal()).isEmpty();
        assertThat(first.group().members().here().problems())
                .as("a group of one must not pass for the three that are listed")
                .anyMatch(problem -> problem.startsWith(
                        "The settings list n2 and n3, but this group of 1 voter has no such member"));
    }

    /**
     * Ratis closes a listener that does not find itself in its own list. So its list names a member that the group
     * lacks.
     */
    @Test
    void aListenerStartsBeforeTheGroupHasIt() throws Exception {
        List<RaftPeer> voters = peers.subList(0, 1);
        put(start(1, voters, LIMIT), "old");
        RaftPeer listener = RaftPeer.newBuilder(peers.get(1))
                .setStartupRole(RaftPeerRole.LISTENER)
                .build();
        FileReplicationNode second = start(2, List.of(peers.get(0), listener), LIMIT);

        setMembers(voters, List.of(listener));

        await().atMost(LIMIT).until(() -> second.files().get(FilePath.of("old")) != null);
        assertThat(second.refusal()).isEmpty();
    }

    /** Ratis starts a node only with a list that has this node. So a program may list it before it adds it. */
    @Test
    void aRejectedNodeTakesPartAsSoonAsTheGroupAddsIt() throws Exception {
        FileReplicationNode first = start(1, peers.subList(0, 1), LIMIT);
        put(first, "old");
        FileReplicationNode second = start(2, peers.subList(0, 2), LIMIT);
        awaitRefusal(second, "not one of its members");
        // From its second term on, Ratis would reply that the candidate must close itself.
        awaitRejectedVote(second, peers.get(0), "n2 is not a member");

        assertThat(first.group().changeMembers().add(peers.get(1), LIMIT))
                .containsExactlyElementsOf(peers.subList(0, 2));

        await().atMost(LIMIT).until(() -> second.files().get(FilePath.of("old")) != null);
        put(second, "new");
        assertThat(second.refusal()).isEmpty();
        assertThat(second.group().raftProblem()).isEmpty();
        assertThat(second.group().changeMembers().remove(peers.get(0).getId(), LIMIT))
                .containsExactly(peers.get(1));
    }

    /**
     * A leader sends its log before it makes a node a member. The node stops in between, and starts with its whole list
     * again.
     */
    @Test
    void aNodeThatIsRestartedWhileItJoinsRepeatsItsRequest() throws Exception {
        try (FileReplicationNode alone = start(1, peers.subList(0, 1), LIMIT)) {
            put(alone, "old");
        }
        Path log = Path.of("raft", group.getUuid().toString(), "current");
        Path copy = Files.createDirectories(directory.resolve("2").resolve(log));
        try (Stream<Path> files = Files.list(directory.resolve("1").resolve(log))) {
            // The copy stands for entries that n2 has received, which do not bring n1's owner with them.
            for (Path file : files.filter(each -> !each.endsWith("owner")).toList()) {
                Files.copy(file, copy.resolve(file.getFileName()));
            }
        }
        Path marker = Files.createFile(directory.resolve("2/raft/joining"));
        FileReplicationNode first = start(1, peers.subList(0, 1), LIMIT);

        start(settings(2, peers.subList(0, 2)).setJoining(true));

        await().atMost(LIMIT).until(() -> !Files.exists(marker));
        assertThat(first.server().getDivision(group).getRaftConf().getCurrentPeers())
                .containsExactlyInAnyOrderElementsOf(peers.subList(0, 2));
    }

    private void setMembers(List<RaftPeer> voters, List<RaftPeer> listeners) throws Exception {
        try (RaftClient client = RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(group, peers.get(0)))
                .setProperties(new RaftProperties())
                .build()) {
            RaftClientReply changed = CompletableFuture.supplyAsync(() -> {
                        try {
                            return client.admin().setConfiguration(voters, listeners);
                        } catch (IOException e) {
                            throw new UncheckedIOException(e);
                        }
                    })
                    .get(LIMIT.toSeconds(), TimeUnit.SECONDS);
            assertThat(changed.isSuccess()).isTrue();
        }
    }

    /** Two of three nodes lose their disks and bootstrap again while the third is down. */
    @Test
    void twoHistoriesNeverMixAndEachSideNamesTheOther() throws Exception {
        for (int number = 1; number <= 3; number++) {
            start(number, peers, LIMIT);
        }
        put(started.get(0), "old");
        started.forEach(FileReplicationNode::close);
        lose("2");
        lose("3");
        FileReplicationNode second = start(2, peers, Duration.ZERO);
        FileReplicationNode third = start(3, peers, Duration.ZERO);
        put(second, "new");

        FileReplicationNode first = start(1, peers, LIMIT);

        await().atMost(LIMIT)
                .untilAsserted(() -> assertThat(first.group().members().here().problems())
                        .anyMatch(problem -> problem.startsWith("n2 and n3 belong to another history")));
        await().atMost(LIMIT)
                .untilAsserted(() -> assertThat(third.group().members().here().problems())
                        .anyMatch(problem -> problem.startsWith("n1 belongs to another history")));
        assertThat(first.files().get(FilePath.of("old"))).isNotNull();
        assertThat(first.files().get(FilePath.of("new"))).isNull();
        assertThat(second.files().get(FilePath.of("old"))).isNull();
        put(third, "newer");

        first.plugin().close(); // the first half of each stop
        awaitRejectedVote(third, peers.get(0), "another history");
    }

    /**
     * A transfer fails within its call only in a race, so the test starts one to a node that does not exist, past
     * Ratis's checks.
     */
    @Test
    void aLeaderAcceptsWritesAfterATransferThatFailedAtOnce() throws Exception {
        FileReplicationNode node = start(1, peers.subList(0, 1), LIMIT);
        put(node, "before");
        Object transfers = call(node.server().getDivision(group), "getTransferLeadership");
        Constructor<?> context = Class.forName(transfers.getClass().getName() + "$Context")
                .getDeclaredConstructor(TransferLeadershipRequest.class, Supplier.class);
        context.setAccessible(true);
        Supplier<?> noAppender = () -> null;
        TransferLeadershipRequest request = new TransferLeadershipRequest(
                ClientId.randomId(),
                peers.get(0).getId(),
                group,
                1,
                peers.get(1).getId(),
                1_000);

        Object reply = call(transfers, "start", context.newInstance(request, noAppender));

        assertThat((CompletableFuture<?>) reply).isDone();
        put(node, "after");
    }

    private static Object call(Object owner, String name, Object... arguments) throws ReflectiveOperationException {
        Method method = owner.getClass()
                .getDeclaredMethod(
                        name, Stream.of(arguments).map(Object::getClass).toArray(Class<?>[]::new));
        method.setAccessible(true);
        return method.invoke(owner, arguments);
    }

    /** Ratis's client adopts the members that any server names, and then never finds the leader again. */
    @Test
    void aMemberOfAnotherHistoryCanBeRemoved() throws Exception {
        List<RaftPeer> others = List.of(peers.get(0), peer("n4"));
        start(settings(2, others)
                .setStorageRoot(directory.resolve("4/files"))
                .setRaftDirectory(directory.resolve("4/raft")));
        put(start(1, others, LIMIT), "other");
        started.forEach(FileReplicationNode::close);
        FileReplicationNode second = start(2, peers, Duration.ZERO);
        start(3, peers, Duration.ZERO);
        put(second, "ours");
        start(1, others, LIMIT);

        second.group().changeMembers().force().remove(peers.get(0).getId(), LIMIT);

        put(second, "without n1");
    }

    /** The node reaches the leader, but the leader does not reach the node, which listens at a wrong port. */
    @Test
    void aNodeThatNeverGotALogEntryHasLostNothing() throws Exception {
        FileReplicationNode first = start(1, peers, Duration.ZERO);
        put(start(2, peers, Duration.ZERO), "old");
        put(first, "older");
        RaftPeer unreachable = RaftPeer.newBuilder(peers.get(2))
                .setAddress("127.0.0.1:" + FreePorts.next())
                .build();
        try (FileReplicationNode third = start(3, List.of(peers.get(0), peers.get(1), unreachable), LIMIT)) {
            await().atMost(LIMIT)
                    .until(() -> third.group().parts().raft.participation.mayServe());
            put(first, "oldest");
        }
        assertThat(first.group().manifest().session(NodeId.of("n3"))).isNull();

        FileReplicationNode third = start(3, peers, LIMIT);

        put(third, "new");
    }

    @Test
    void aNodeThatLostItsRaftDirectoryDoesNotVoteAgainUnderItsId() throws Exception {
        for (int number = 1; number <= 3; number++) {
            start(number, peers, LIMIT);
        }
        FileReplicationNode third = started.get(2);
        put(third, "old");
        await().atMost(LIMIT)
                .until(() -> started.stream().allMatch(node -> node.files().get(FilePath.of("old")) != null));
        third.close();
        loseRaftDirectory(3);

        FileReplicationNode empty = start(3, peers, LIMIT);
        awaitRefusal(empty, "remove n3");
        put(started.get(0), "new");

        empty.plugin().close(); // the first half of each stop
        awaitRejectedVote(started.get(0), peers.get(2), "must not vote again");
        assertThat(empty.server().getDivision(group).getRaftLog().getNextIndex())
                .isZero();
        empty.close();

        Files.writeString(directory.resolve("3/raft/" + group.getUuid() + "/current/raft-meta"), "term=1\nvotedFor=\n");
        awaitRefusal(start(3, peers, LIMIT), "remove n3");
    }

    /** The founder's settings never name the members that it has added. */
    @Test
    void aFounderThatLostItsRaftDirectoryDoesNotVoteInItsOldGroup() throws Exception {
        FileReplicationNode first = start(1, peers.subList(0, 1), LIMIT);
        put(first, "old");
        // No further elections: the founder would elect itself, and begin another history.
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(5, TimeUnit.MINUTES));
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(10, TimeUnit.MINUTES));
        FileReplicationNode second = start(2, peers.subList(0, 2), LIMIT);
        first.group().changeMembers().add(peers.get(1), LIMIT);
        first.close();
        loseRaftDirectory(1);

        start(1, peers.subList(0, 1), LIMIT);

        awaitRejectedVote(second, peers.get(0), "must not vote again");
        assertThat(started.get(2).refusal()).get().asString().contains("its group had more");
    }

    /**
     * n2 lacks even the record of its log, and times out. n3 knows of n1's group. Both have empty logs, and would elect
     * each other.
     */
    @Test
    void aNodeThatWaitsIsNotElectedByOneThatDoesNot() throws Exception {
        for (int number = 1; number <= 3; number++) {
            start(number, peers, LIMIT);
        }
        put(started.get(0), "old");
        started.forEach(FileReplicationNode::close);
        lose("2");
        lose("3");
        FileReplicationNode second = start(2, peers, Duration.ZERO);
        FileReplicationNode third = start(3, peers, Duration.ofHours(1));

        awaitRejectedVote(third, peers.get(1), "n3 must not lead");

        start(1, peers, LIMIT);
        await().atMost(LIMIT)
                .untilAsserted(() -> assertThat(second.group().members().here().problems())
                        .anyMatch(problem -> problem.contains("waits until the group of n1 has a leader")));
    }

    private void awaitRejectedVote(FileReplicationNode from, RaftPeer to, String reason) {
        await().atMost(LIMIT)
                .untilAsserted(
                        () -> assertThatThrownBy(() -> requestVote(from, to)).hasStackTraceContaining(reason));
    }

    private void requestVote(FileReplicationNode from, RaftPeer to) throws IOException {
        from.server()
                .getServerRpc()
                .requestVote(RequestVoteRequestProto.newBuilder()
                        .setServerRequest(RaftRpcRequestProto.newBuilder()
                                .setRaftGroupId(RaftGroupIdProto.newBuilder().setId(group.toByteString()))
                                .setRequestorId(from.server().getId().toByteString())
                                .setReplyId(to.getId().toByteString()))
                        .setPreVote(true)
                        .build());
    }
}
