package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.plugin.FileReplicationNode;
import io.filereplication.plugin.FileReplicationServer;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.status.GroupOverview;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.server.GrpcServicesImpl;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.proto.RaftProtos.RequestVoteRequestProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.TransferLeadershipRequest;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.util.ProtoUtils;
import org.apache.ratis.util.TimeDuration;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionFactory;
import org.slf4j.LoggerFactory;

/**
 * The program of {@link MovingMembersIT}: three members with the names {@code n1.example} to {@code n3.example}. Like
 * pods, all have the same ports, each at its own address 127.0.0.x, which this class identifies by the number x.
 */
final class MovingMembers {
    enum Kind {
        NODE,
        /** An application's own group shares the channels with the file group. */
        SERVER
    }

    private record Running(RaftServer server, ReplicatedGroup files, AutoCloseable owner) {}

    private final Kind kind;
    private final Path home;
    private final int raftPort = FreePorts.next();
    private final int dataPort = FreePorts.next();
    private final RaftGroup group = RaftGroup.valueOf(
            RaftGroupId.randomId(), IntStream.of(1, 2, 3).mapToObj(this::peer).toList());
    private final Map<Integer, Running> running = new HashMap<>();
    /** Referenced, so that no collection closes them. */
    private final List<AutoCloseable> blackHoles = new ArrayList<>();

    private int puts;

    private MovingMembers(Kind kind, Path home) {
        this.kind = kind;
        this.home = home;
    }

    public static void main(String[] arguments) {
        int status = 1;
        try {
            new MovingMembers(Kind.valueOf(arguments[0]), Path.of(arguments[1])).run();
            status = 0;
        } catch (Exception | AssertionError e) {
            LoggerFactory.getLogger(MovingMembers.class).error("The scenario has failed", e);
        } finally {
            System.exit(status);
        }
    }

    private void run() throws Exception {
        publish("11 n1", "12 n2", "13 n3");
        for (int member = 1; member <= 3; member++) {
            start(member, 10 + member);
        }
        put(1, 1);
        aNewLeaderDoesNotDialAFormerAddress();
        twoMembersSwapTheirAddresses();
        aConnectionThatWorksStaysWhateverItsNameDoes();
        writesGoOnWithoutANameServer();
    }

    private void aNewLeaderDoesNotDialAFormerAddress() throws Exception {
        // The follower n2 now has idle channels that have resolved the name of n3.
        lead(2);
        put(2, 1);
        lead(1);
        stop(3);
        dropPacketsAt(13);
        start(3, 23);
        publish("11 n1", "12 n2", "23 n3");
        awaitLog("n3.example has moved to [127.0.0.23]", 1, 2);
        awaitHealthy(2);

        Set<String> earlier = sockets(13, raftPort);
        Set<String> dials = new HashSet<>();
        CompletableFuture<Void> handover = TestCluster.inBackground("handover", () -> {
            lead(2);
            stop(1);
            put(2, 1);
        });
        await("a put after the handover").until(() -> {
            dials.addAll(sockets(13, raftPort));
            return handover.isDone();
        });
        handover.join();
        assertThat(dials).as("the connections to the former address").isSubsetOf(earlier);
    }

    /** The names follow late, so n3 first connects to the wrong servers. */
    @SuppressWarnings("ReferenceEquality") // Checks that the object stays or is replaced.
    private void twoMembersSwapTheirAddresses() throws Exception {
        lead(3);
        stop(2);
        start(1, 12);
        start(2, 11);
        await("n3 reaches n2 at the address of n1")
                .until(() -> String.valueOf(overview(3).silent().get(NodeId.of("n1")))
                        .contains("n2"));
        // A member notices only the moves after its first round of probes.
        await("n1 has probed the others")
                .until(() -> running.get(1).files().members().here().problems().stream()
                        .anyMatch(problem -> problem.contains("n3 cannot connect")));
        await("n1 reaches itself at the address of n2")
                .untilAsserted(() ->
                        assertThatThrownBy(() -> requestVote(1, 2)).hasStackTraceContaining("n1 has this address now"));
        Object toItself = channels(1, 2);
        publish("12 n1", "11 n2", "23 n3");
        await("n1 replaces its connection to itself").until(() -> channels(1, 2) != toItself);

        for (int member = 1; member <= 3; member++) {
            awaitHealthy(member);
            lead(member);
            put(member, 1);
        }
    }

    @SuppressWarnings("ReferenceEquality") // Checks that the object stays or is replaced.
    private void aConnectionThatWorksStaysWhateverItsNameDoes() throws Exception {
        lead(1);
        put(1, 1);
        dropPacketsAt(33);
        Object channels = channels(1, 3);

        publish("12 n1", "11 n2", "23 n3", "34 n3");
        await("the second address is known").during(Duration.ofSeconds(2)).until(() -> channels(1, 3) == channels);
        publish("12 n1", "11 n2", "33 n3");
        awaitLog("n3.example has moved to [127.0.0.33]", 1, 2);
        await("the channels stay").during(Duration.ofSeconds(3)).until(() -> channels(1, 3) == channels);

        publish("12 n1", "11 n2", "23 n3", "34 n3");
        awaitLog("n3.example has moved to [127.0.0.23, 127.0.0.34]", 1, 2);
        put(1, 1);
        for (int member = 1; member <= 3; member++) {
            awaitHealthy(member);
        }
    }

    private void writesGoOnWithoutANameServer() throws Exception {
        // A lookup now hangs while it opens the file.
        Path pipe = home.resolve("pipe");
        assertThat(new ProcessBuilder("mkfifo", pipe.toString()).start().waitFor(1, TimeUnit.MINUTES))
                .isTrue();
        Files.move(pipe, home.resolve("hosts"), StandardCopyOption.ATOMIC_MOVE);
        awaitLog("the lookup of n3.example has failed: the name server does not reply", 1, 2);
        awaitLog("the lookup of n1.example has failed: the name server does not reply", 2, 3);

        // Large files and large log entries need connections that no member has opened yet.
        for (int member = 1; member <= 3; member++) {
            put(member, 2 << 20);
            awaitHealthy(member);
        }
        try (FileChange change = running.get(2).files().files().change()) {
            for (int i = 0; i < 20; i++) {
                change.put(FilePath.of(("x".repeat(200) + "/").repeat(3) + i), source(1), Attributes.NONE);
            }
            change.commit();
        }

        stop(3);
        await("the status names the lookup")
                .untilAsserted(() -> assertThat(overview(1).silent().get(NodeId.of("n3")))
                        .contains("the lookup of n3.example has failed"));
    }

    private RaftPeer peer(int member) {
        String host = "n" + member + ".example:";
        return RaftPeer.newBuilder()
                .setId("n" + member)
                .setAddress(host + raftPort)
                .setDataStreamAddress(host + dataPort)
                .build();
    }

    private void start(int member, int address) throws IOException {
        Path directory = home.resolve("n" + member);
        RaftProperties properties = TestCluster.withoutTls();
        // All members share a process and two processors. A pause must not make their connections look dead.
        RaftServerConfigKeys.Rpc.setTimeoutMin(properties, TimeDuration.valueOf(4, TimeUnit.SECONDS));
        RaftServerConfigKeys.Rpc.setTimeoutMax(properties, TimeDuration.valueOf(6, TimeUnit.SECONDS));
        properties.set(RaftServerConfigKeys.Rpc.SLOWNESS_TIMEOUT_KEY, "100ms");
        GrpcConfigKeys.Server.setHost(properties, "127.0.0." + address);
        NettyConfigKeys.DataStream.setHost(properties, "127.0.0." + address);
        if (kind == Kind.NODE) {
            FileReplicationNode node = new Member(peer(member), directory, properties)
                    .nodeBuilder(group)
                    .tlsFromSecret()
                    .build();
            node.start();
            running.put(member, new Running(node.server(), node.group(), node));
        } else {
            GrpcConfigKeys.Server.setPort(properties, raftPort);
            RaftServerConfigKeys.setStorageDir(
                    properties, List.of(directory.resolve("raft").toFile()));
            FileReplicationServer server = FileReplicationServer.newBuilder()
                    .setServerId(peer(member).getId())
                    .setGroup(group)
                    .setProperties(properties)
                    .setStateMachine(new BaseStateMachine())
                    .setFiles(directory, dataPort)
                    .configurePlugin(options -> options.setSecrets(TestCluster.secrets()))
                    .build();
            server.start();
            running.put(member, new Running(server.server(), server.group(group.getGroupId()), server));
        }
    }

    private void stop(int member) throws Exception {
        running.remove(member).owner().close();
    }

    /** Each entry has the number of an address, and a name without its domain. */
    private void publish(String... entries) throws IOException {
        List<String> lines = new ArrayList<>(List.of("127.0.0.1 localhost"));
        for (String entry : entries) {
            lines.add("127.0.0." + entry + ".example");
        }
        Files.move(Files.write(home.resolve("next"), lines), home.resolve("hosts"), StandardCopyOption.ATOMIC_MOVE);
    }

    /** Linux drops the packets for a port whose queue of connections is full. */
    private void dropPacketsAt(int address) throws IOException {
        for (int port : List.of(raftPort, dataPort)) {
            ServerSocket full = new ServerSocket();
            full.bind(new InetSocketAddress("127.0.0." + address, port), 1);
            blackHoles.add(full);
            for (int i = 0; i < 3; i++) {
                SocketChannel waiting = SocketChannel.open();
                blackHoles.add(waiting);
                waiting.configureBlocking(false);
                waiting.connect(full.getLocalSocketAddress());
            }
        }
    }

    /** Returns the local ends of all connections to a port, also of those that still wait for a reply. */
    private static Set<String> sockets(int address, int port) throws IOException {
        String remote = String.format(Locale.ROOT, "%02X00007F:%04X", address, port);
        Set<String> found = new HashSet<>();
        for (Path table : List.of(Path.of("/proc/net/tcp"), Path.of("/proc/net/tcp6"))) {
            for (String line : Files.exists(table) ? Files.readAllLines(table) : List.<String>of()) {
                String[] fields = line.strip().split(" +", -1);
                if (fields[2].endsWith(remote)) {
                    found.add(fields[1]);
                }
            }
        }
        return found;
    }

    private Object channels(int from, int to) throws IOException {
        var rpc = (GrpcServicesImpl) running.get(from).server().getServerRpc();
        return rpc.getProxies().getProxy(peer(to).getId());
    }

    /** Sends a pre-vote, as a member does that starts without a leader. */
    private void requestVote(int from, int to) throws IOException {
        Running sender = running.get(from);
        var header = RaftRpcRequestProto.newBuilder()
                .setRequestorId(peer(from).getId().toByteString())
                .setReplyId(peer(to).getId().toByteString())
                .setRaftGroupId(
                        ProtoUtils.toRaftGroupIdProtoBuilder(sender.files().id()));
        sender.server()
                .getServerRpc()
                .requestVote(RequestVoteRequestProto.newBuilder()
                        .setServerRequest(header)
                        .setPreVote(true)
                        .build());
    }

    /** Makes {@code member} the leader of all groups. */
    private void lead(int member) {
        for (RaftGroupId id : new HashSet<>(
                List.of(group.getGroupId(), running.get(member).files().id()))) {
            await("n" + member + " leads").ignoreExceptions().until(() -> {
                for (Running each : running.values()) {
                    RaftServer server = each.server();
                    if (server.getDivision(id).getInfo().isLeaderReady()) {
                        if (each.equals(running.get(member))) {
                            return true;
                        }
                        server.transferLeadership(new TransferLeadershipRequest(
                                ClientId.randomId(),
                                server.getId(),
                                id,
                                CallId.getAndIncrement(),
                                peer(member).getId(),
                                5_000));
                    }
                }
                return false;
            });
        }
    }

    /** Writes a file on {@code member}, and waits until all running members have it. */
    private void put(int member, int bytes) throws Exception {
        await("n" + member + " is ready")
                .until(() -> running.get(member).files().fullyCaughtUp());
        String name = "file-" + puts++;
        Path source = source(bytes);
        running.get(member).files().files().put(FilePath.of(name), source, Attributes.NONE);
        for (int each : running.keySet()) {
            Path copy = home.resolve("n" + each + "/files/" + name);
            await("n" + each + " has " + name).until(() -> Files.exists(copy));
            assertThat(Files.mismatch(copy, source)).isEqualTo(-1);
        }
    }

    private Path source(int bytes) throws IOException {
        byte[] content = new byte[bytes];
        new Random(puts).nextBytes(content);
        return Files.write(home.resolve("source"), content);
    }

    private GroupOverview overview(int member) {
        var replies = running.get(member)
                .files()
                .members()
                .nodes(Duration.ofSeconds(10))
                .join();
        return new GroupOverview(replies, Set.of(), Set.of(), -1);
    }

    private void awaitHealthy(int member) {
        await("the status of n" + member).untilAsserted(() -> {
            GroupOverview overview = overview(member);
            assertThat(overview.isHealthy())
                    .as("%s %s", overview.silent(), overview.nodes())
                    .isTrue();
        });
    }

    private void awaitLog(String text, int... members) {
        for (int member : members) {
            String line = "n" + member + ": " + text;
            await(line).until(() -> Files.readString(home.resolve("log")).contains(line));
        }
    }

    private static ConditionFactory await(String what) {
        return Awaitility.await(what)
                .atMost(TestCluster.TIMEOUT.multipliedBy(2))
                .pollInterval(Duration.ofMillis(200));
    }
}
