package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.GroupSettings;
import io.filereplication.plugin.ReplicatedGroup;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.Supplier;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcFactory;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.grpc.server.GrpcLogAppender;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.rpc.RpcFactory;
import org.apache.ratis.rpc.RpcType;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.server.leader.LogAppender;
import org.apache.ratis.server.raftlog.segmented.LogSegmentPath;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Files beside the group of servers with unusual, but valid settings of Ratis. {@code SetupCheckTest} has the settings
 * that are rejected.
 */
@Timeout(300)
@Tag("long")
class ServerSettingsIT {
    @TempDir
    Path directory;

    private final RaftProperties properties = TestCluster.properties();
    private final List<Server> servers = new ArrayList<>();
    private Supplier<Parameters> tls = Parameters::new;
    private List<String> volumes = List.of("raft");
    /** Contains "client" and "admin" if these roles have ports of their own. */
    private String ownPorts = "";
    /**
     * False if only the plugin knows the addresses of these ports, as in a group whose configuration never had them.
     */
    private boolean groupHasOwnPorts = true;

    /** Changes the peer with this id. */
    private BiConsumer<String, RaftPeer.Builder> peerChange = (id, peer) -> {};

    private RaftPeer published(RaftPeer peer) {
        RaftPeer.Builder published = RaftPeer.newBuilder(peer)
                .setClientAddress(ownPorts.contains("client") ? "127.0.0.1:" + FreePorts.next() : "")
                .setAdminAddress(ownPorts.contains("admin") ? "127.0.0.1:" + FreePorts.next() : "");
        peerChange.accept(peer.getId().toString(), published);
        return published.build();
    }

    private final class Server extends Member {
        private FileReplicationPlugin plugin;
        private ReplicatedGroup files;

        private RaftGroupId fileGroup;

        Server(RaftPeer peer, Path home, RaftProperties settings) {
            super(published(peer), home, settings);
            servers.add(this);
        }

        RaftServer.Division ofFiles() {
            return division(fileGroup);
        }

        @Override
        public void start(RaftGroup group) throws IOException {
            RaftProperties own = serverProperties();
            RaftConfigKeys.DataStream.setType(own, SupportedDataStreamType.NETTY);
            RaftServerConfigKeys.setStorageDir(
                    own,
                    volumes.stream()
                            .map(name -> directory().resolve(name).toFile())
                            .toList());
            if (ownPorts.contains("client") && !peer().getClientAddress().isEmpty()) {
                GrpcConfigKeys.Client.setHost(own, "127.0.0.1");
                GrpcConfigKeys.Client.setPort(own, port(peer().getClientAddress()));
            }
            if (ownPorts.contains("admin") && !peer().getAdminAddress().isEmpty()) {
                GrpcConfigKeys.Admin.setHost(own, "127.0.0.1");
                GrpcConfigKeys.Admin.setPort(own, port(peer().getAdminAddress()));
            }
            Parameters parameters = tls.get();
            GroupSettings settings = GroupSettings.of(group.getGroupId(), storageRoot());
            try {
                plugin = FileReplicationPlugin.newBuilder()
                        .setServerId(peer().getId())
                        .setProperties(own)
                        .setParameters(parameters)
                        .setSecrets(TestCluster.secrets())
                        .addGroupBeside(groupHasOwnPorts ? settings : settings.withAddresses(group.getPeers()))
                        .build();
            } catch (StorageException e) {
                throw new IOException(e);
            }
            files = plugin.group(group.getGroupId());
            fileGroup = RaftGroupId.valueOf(files.manifest().group().value());
            plugin.start(serve(
                    RaftServer.newBuilder()
                            .setGroup(groupHasOwnPorts ? group : withoutOwnPorts(group))
                            .setProperties(own)
                            .setParameters(parameters)
                            .setStateMachineRegistry(plugin.registry(id -> new BaseStateMachine())),
                    plugin));
        }
    }

    private static RaftGroup withoutOwnPorts(RaftGroup group) {
        return RaftGroup.valueOf(
                group.getGroupId(),
                group.getPeers().stream()
                        .map(peer -> RaftPeer.newBuilder(peer)
                                .setClientAddress("")
                                .setAdminAddress("")
                                .build())
                        .toList());
    }

    private TestCluster cluster(int size) {
        return new TestCluster(directory, size, properties, Server::new);
    }

    /** Each running server puts a file, so a follower writes too. */
    private void assertFilesWork(TestCluster cluster, String prefix) throws Exception {
        List<Server> running = servers.stream().filter(Member::isRunning).toList();
        cluster.await("the files are ready", () -> running.stream().allMatch(server -> server.files.fullyCaughtUp()));
        for (Server origin : running) {
            FilePath path = FilePath.of(prefix + origin.id());
            origin.files
                    .files()
                    .put(path, Files.writeString(directory.resolve("source"), origin.id()), Attributes.NONE);
            for (Server server : running) {
                server.files.files().awaitLocal(path, TestCluster.TIMEOUT).get();
                assertThat(server.storageRoot().resolve(path.value())).hasContent(origin.id());
            }
        }
    }

    private void assertFilesWork() throws Exception {
        try (TestCluster cluster = cluster(2)) {
            assertFilesWork(cluster.start(), "");
        }
    }

    @Test
    void withTwoStorageDirectoriesTheLogOfTheFilesLiesBesideTheApplications() throws Exception {
        volumes = List.of("first", "second");
        try (TestCluster cluster = cluster(1)) {
            Path home = cluster.member(1).directory();
            Files.createDirectories(home.resolve("first"));
            // Ratis recovers a group only from a directory that exists.
            Files.createDirectories(home.resolve("second/" + cluster.id().getUuid()));

            assertFilesWork(cluster.start(), "before-");
            cluster.stop(1);
            assertFilesWork(cluster.start(), "after-");

            assertThat(servers.get(0).files.files().list("", null, 10)).hasSize(2);
            assertThat(home.resolve("first")).isEmptyDirectory();
        }
    }

    /** Sets mutual TLS for these roles of gRPC. The client and the admin have a different authority from the server. */
    private void useTls(String roles) throws Exception {
        GrpcTlsConfig ours = GrpcConfigKeys.TLS.conf(new TestCertificates("n").mutualTls("n"));
        GrpcTlsConfig others = GrpcConfigKeys.TLS.conf(new TestCertificates("n").mutualTls("n"));
        tls = () -> {
            Parameters parameters = new Parameters();
            for (String role : roles.split(" ", -1)) {
                switch (role) {
                    case "default" -> GrpcConfigKeys.TLS.setConf(parameters, ours);
                    case "server" -> GrpcConfigKeys.Server.setTlsConf(parameters, ours);
                    case "client" -> GrpcConfigKeys.Client.setTlsConf(parameters, others);
                    case "admin" -> GrpcConfigKeys.Admin.setTlsConf(parameters, others);
                    case "stream" -> {
                        NettyConfigKeys.DataStream.Server.setTlsConf(parameters, ours);
                        NettyConfigKeys.DataStream.Client.setTlsConf(parameters, ours);
                    }
                    default -> throw new IllegalArgumentException(role);
                }
            }
            return parameters;
        };
    }

    @Test
    void tlsOnlyForTheServersRole() throws Exception {
        useTls("server");
        assertFilesWork();
    }

    @ParameterizedTest
    @CsvSource({
        "client admin, ''",
        "default client admin, ''",
        "server, client",
        "server admin, admin",
        "client, client admin",
        "server client admin, client admin"
    })
    void eachPortIsCalledWithItsOwnTls(String roles, String ports) throws Exception {
        useTls(roles);
        ownPorts = ports;
        assertFilesWork();
    }

    @Test
    void theSettingsOfTheGroupNamePortsThatItsConfigurationLacks() throws Exception {
        ownPorts = "client admin";
        groupHasOwnPorts = false;
        assertFilesWork();
    }

    @Test
    void otherSettingsOfTheLogAndOfTheTransports() throws Exception {
        Map.ofEntries(
                        Map.entry("raft.server.storage.free-space.min", "1MB"),
                        Map.entry("raft.server.log.corruption.policy", "WARN_AND_RETURN"),
                        Map.entry("raft.server.log.log-metadata.enabled", "false"),
                        Map.entry("raft.server.log.read.lock.enabled", "false"),
                        Map.entry("raft.server.log.statemachine.data.sync", "false"),
                        Map.entry("raft.server.log.statemachine.data.caching.enabled", "true"),
                        Map.entry("raft.server.log.segment.cache.num.max", "1"),
                        Map.entry("raft.server.log.preallocated.size", "1KB"),
                        Map.entry("raft.server.log.force.sync.num", "1"),
                        Map.entry("raft.server.log.queue.element-limit", "1"),
                        Map.entry("raft.server.log.appender.buffer.element-limit", "1"),
                        Map.entry("raft.server.log.purge.upto.snapshot.index", "true"),
                        Map.entry("raft.server.snapshot.auto.trigger.enabled", "true"),
                        Map.entry("raft.server.snapshot.auto.trigger.threshold", "2"),
                        Map.entry("raft.server.snapshot.retention.file.num", "1"),
                        Map.entry("raft.server.data-stream.async.request.thread.pool.size", "1"),
                        Map.entry("raft.server.data-stream.client.pool.size", "1"),
                        Map.entry(GrpcConfigKeys.USE_EPOLL_KEY, "false"),
                        Map.entry(GrpcConfigKeys.FLOW_CONTROL_WINDOW_KEY, "64KB"),
                        Map.entry(GrpcConfigKeys.Server.HEARTBEAT_CHANNEL_KEY, "false"),
                        Map.entry(GrpcConfigKeys.Server.STUB_POOL_SIZE_KEY, "2"),
                        Map.entry(NettyConfigKeys.DataStream.Server.USE_EPOLL_KEY, "false"),
                        Map.entry(NettyConfigKeys.DataStream.Server.WORKER_GROUP_SIZE_KEY, "1"),
                        Map.entry(NettyConfigKeys.DataStream.Client.WORKER_GROUP_SIZE_KEY, "1"),
                        Map.entry(NettyConfigKeys.DataStream.Client.WORKER_GROUP_SHARE_KEY, "false"))
                .forEach(properties::set);
        try (TestCluster cluster = cluster(2)) {
            assertFilesWork(cluster.start(), "before-");
            TestCluster.together(servers, Member::stop);
            assertFilesWork(cluster.start(), "after-");
        }
    }

    /** The error about a data stream without TLS gives this advice. */
    @Test
    void theDataStreamCanUseTheTlsOfGrpc() throws Exception {
        useTls("default stream");
        assertFilesWork();
    }

    @Test
    void clientAndAdminAddressesOfAnotherServiceAreNeverCalled() throws Exception {
        try (ServerSocketChannel service =
                ServerSocketChannel.open().bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))) {
            String address = "127.0.0.1:" + service.socket().getLocalPort();
            peerChange = (id, peer) -> peer.setClientAddress(address).setAdminAddress(address);

            assertFilesWork();

            service.configureBlocking(false);
            assertThat(service.accept()).isNull();
        }
    }

    @Test
    void onlyOneMemberHasClientAndAdminPorts() throws Exception {
        ownPorts = "client admin";
        peerChange = (id, peer) -> {
            if (id.equals("n1")) {
                peer.setPriority(1);
            } else {
                peer.setClientAddress("").setAdminAddress("");
            }
        };
        try (TestCluster cluster = cluster(2)) {
            cluster.start()
                    .await("n1 leads", () -> servers.get(0).ofFiles().getInfo().isLeaderReady());
            assertFilesWork(cluster, "");

            Server follower = servers.get(1);
            assertThat(follower.files
                            .changeMembers()
                            .force()
                            .remove(follower.peer().getId(), TestCluster.TIMEOUT))
                    .containsExactly(servers.get(0).peer());
        }
    }

    /** An application's own RPC type, whose log appender can leave out the periodic heartbeats. */
    public static final class OwnGrpc implements RpcType {
        private static final String QUIET_KEY = "test.quiet";

        @Override
        public String name() {
            return getClass().getName();
        }

        @Override
        public RpcFactory newFactory(Parameters parameters) {
            return new GrpcFactory(parameters) {
                @Override
                public LogAppender newLogAppender(
                        RaftServer.Division division, LeaderState leader, FollowerInfo follower) {
                    return new OwnAppender(division, leader, follower);
                }
            };
        }
    }

    private static final class OwnAppender extends GrpcLogAppender {
        private volatile boolean isTriggered;

        OwnAppender(RaftServer.Division division, LeaderState leader, FollowerInfo follower) {
            super(division, leader, follower);
        }

        @Override
        public void triggerHeartbeat() {
            isTriggered = true;
            super.triggerHeartbeat();
        }

        @Override
        protected void resetHeartbeatTrigger() {
            isTriggered = false;
            super.resetHeartbeatTrigger();
        }

        @Override
        public long getHeartbeatWaitTimeMs() {
            boolean isQuiet = getServer().getRaftServer().getProperties().getBoolean(OwnGrpc.QUIET_KEY, false);
            return (isQuiet && !isTriggered) ? 100 : super.getHeartbeatWaitTimeMs();
        }
    }

    /** The second member is a listener, because a voter without heartbeats would begin an election. */
    @Test
    void withoutLogMetadataNoMemberWaitsForAPeriodicHeartbeat() throws Exception {
        RaftServerConfigKeys.Log.setLogMetadataEnabled(properties, false);
        RaftConfigKeys.Rpc.setType(properties, new OwnGrpc());
        peerChange = (id, peer) -> peer.setStartupRole(id.equals("n1") ? RaftPeerRole.FOLLOWER : RaftPeerRole.LISTENER);
        try (TestCluster cluster = cluster(2)) {
            assertFilesWork(cluster.start(), "before-");
            servers.get(0).server().getProperties().setBoolean(OwnGrpc.QUIET_KEY, true);

            assertFilesWork(cluster, "after-");

            cluster.await(
                    "n2 has applied the last entry",
                    () -> servers.get(1).files.manifest().appliedIndex()
                            == servers.get(0).ofFiles().getRaftLog().getNextIndex() - 1);
        }
    }

    /** Only n1 can win an election. The longest log would have the same effect as its priority. */
    @Test
    void aLeaderThatHadLostItsQuorumCampaignsAgainDespiteAnEndlessWait() throws Exception {
        properties.set(RaftServerConfigKeys.LeaderElection.LEADER_STEP_DOWN_WAIT_TIME_KEY, Long.MAX_VALUE + "ms");
        peerChange = (id, peer) -> peer.setPriority(id.equals("n1") ? 1 : 0);
        try (TestCluster cluster = cluster(2)) {
            assertFilesWork(cluster.start(), "before-");
            DivisionInfo first = servers.get(0).ofFiles().getInfo();
            cluster.await("n1 leads", first::isLeaderReady);

            cluster.stop(2);
            cluster.await("n1 steps down", () -> !first.isLeader());

            assertFilesWork(cluster.start(), "after-");
        }
    }

    @Test
    void aMemberThatIsDownStopsNoPutDespiteALimitOfItsGap() throws Exception {
        properties.set(RaftServerConfigKeys.Write.FOLLOWER_GAP_RATIO_MAX_KEY, "0.0005"); // two entries
        try (TestCluster cluster = cluster(3)) {
            assertFilesWork(cluster.start(), "before-");

            // The next leader starts with the limit again, which holds back even its first entry.
            cluster.leader(servers.get(0).fileGroup).stop();

            assertFilesWork(cluster, "first-");
            assertFilesWork(cluster, "second-");
        }
    }

    /** Puts files, stops n1, and flips a bit in its log entry of "later-n1". Returns the damaged segment. */
    private Path damageLogWithWarnAndReturn(TestCluster cluster) throws Exception {
        properties.set(RaftServerConfigKeys.Log.CORRUPTION_POLICY_KEY, "WARN_AND_RETURN");
        properties.set(RaftServerConfigKeys.Log.SEGMENT_SIZE_MAX_KEY, "64KB");
        RaftServerConfigKeys.Snapshot.setTriggerWhenStopEnabled(properties, false);
        assertFilesWork(cluster.start(), "earlier-");
        assertFilesWork(cluster, "later-");
        RaftStorage storage = servers.get(0).ofFiles().getRaftStorage();
        cluster.stop(1);
        for (LogSegmentPath segment : LogSegmentPath.getLogSegmentPaths(storage)) {
            byte[] bytes = Files.readAllBytes(segment.getPath());
            int position = new String(bytes, StandardCharsets.ISO_8859_1).indexOf("later-n1");
            if (position >= 0) {
                bytes[position] ^= 1;
                return Files.write(segment.getPath(), bytes);
            }
        }
        throw new AssertionError("The log lacks the entry");
    }

    @Test
    void theOnlyVoterDoesNotDropItsLogAfterADamagedEntry() throws Exception {
        try (TestCluster cluster = cluster(1)) {
            Path segment = damageLogWithWarnAndReturn(cluster);
            byte[] damaged = Files.readAllBytes(segment);

            String error =
                    assertThatThrownBy(cluster::start).rootCause().actual().getMessage();

            assertThat(error).contains(segment.getFileName() + " is damaged");
            assertThat(segment).hasBinaryContent(damaged);
            assertThat(cluster.storageRoot(1).resolve("later-n1")).hasContent("n1");

            // The error names this way out.
            cluster.stop(1);
            int intactBytes = Integer.parseInt(error.replaceFirst(".*after byte (\\d+).*", "$1"));
            Files.write(segment, Arrays.copyOf(damaged, intactBytes));
            assertFilesWork(cluster.start(), "after-");
        }
    }

    @Test
    void oneOfThreeVotersGetsTheEntriesAfterADamagedOneAgain() throws Exception {
        try (TestCluster cluster = cluster(3)) {
            damageLogWithWarnAndReturn(cluster);

            assertFilesWork(cluster.start(), "after-");

            assertThat(servers.get(0).files.files().list("", null, 100)).hasSize(9);
            assertThat(cluster.storageRoot(1).resolve("later-n1")).hasContent("n1");
        }
    }

    /** Ratis would close the group, or reject the entry for ever. */
    @ParameterizedTest
    @CsvSource({"raft.server.log.queue.byte-limit", "raft.server.write.byte-limit"})
    void aChangeThatExceedsALimitOfRatisIsRejected(String limit) throws Exception {
        properties.set(limit, "1MB");
        try (TestCluster cluster = cluster(1)) {
            assertFilesWork(cluster.start(), "before-");

            assertThatThrownBy(() -> {
                        try (FileChange change = servers.get(0).files.files().change()) {
                            for (int i = 0; i < 5_000; i++) {
                                change.delete(FilePath.of(i + "/" + "x".repeat(250)));
                            }
                        }
                    })
                    .isInstanceOf(IllegalArgumentException.class)
                    .hasMessageContaining("split it");

            assertFilesWork(cluster, "after-");
        }
    }
}
