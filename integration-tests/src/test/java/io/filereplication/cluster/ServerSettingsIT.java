package io.filereplication.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.ChangeRefusedException;
import io.filereplication.FileChange;
import io.filereplication.FilePath;
import io.filereplication.StorageException;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.GroupSettings;
import io.filereplication.plugin.ReplicatedGroup;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.grpc.GrpcTlsConfig;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Files beside the group of servers with unusual, but valid settings of Ratis. {@code SetupCheckTest} has the settings that are rejected. */
@Timeout(300)
class ServerSettingsIT {
    @TempDir
    Path directory;

    private final RaftProperties properties = TestCluster.properties();
    private final List<Server> servers = new ArrayList<>();
    private Supplier<Parameters> tls = Parameters::new;
    private List<String> volumes = List.of("raft");
    /** Contains "client" and "admin" if these roles have ports of their own. */
    private String ownPorts = "";
    /** False if only the plugin knows the addresses of these ports, as in a group whose configuration never had them. */
    private boolean groupHasOwnPorts = true;

    private final class Server extends Member {
        private FileReplicationPlugin plugin;
        private ReplicatedGroup files;

        Server(RaftPeer peer, Path home, RaftProperties settings) {
            super(
                    RaftPeer.newBuilder(peer)
                            .setClientAddress(ownPorts.contains("client") ? "127.0.0.1:" + FreePorts.next() : "")
                            .setAdminAddress(ownPorts.contains("admin") ? "127.0.0.1:" + FreePorts.next() : "")
                            .build(),
                    home,
                    settings);
            servers.add(this);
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
            if (ownPorts.contains("client")) {
                GrpcConfigKeys.Client.setHost(own, "127.0.0.1");
                GrpcConfigKeys.Client.setPort(own, port(peer().getClientAddress()));
            }
            if (ownPorts.contains("admin")) {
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

    /** Each server puts a file, so a follower writes too. Each put needs all servers. */
    private void assertFilesWork(TestCluster cluster, String prefix) throws Exception {
        cluster.await("the files are ready", () -> servers.stream().allMatch(server -> server.files.fullyCaughtUp()));
        for (Server origin : servers) {
            FilePath path = FilePath.of(prefix + origin.id());
            origin.files
                    .files()
                    .put(path, Files.writeString(directory.resolve("source"), origin.id()), Attributes.NONE);
            for (Server server : servers) {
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

    /** Sets mutual TLS for these roles of gRPC. The client and the admin have another authority than the server. */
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
    @Tag("slow")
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
    @Tag("slow")
    void theSettingsOfTheGroupNamePortsThatItsConfigurationLacks() throws Exception {
        ownPorts = "client admin";
        groupHasOwnPorts = false;
        assertFilesWork();
    }

    @Test
    @Tag("slow")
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

    /** Ratis would close the group, or reject the entry for ever. */
    @ParameterizedTest
    @Tag("slow")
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
                            change.commit();
                        }
                    })
                    .isInstanceOf(ChangeRefusedException.class)
                    .hasMessageContaining("split it");

            assertFilesWork(cluster, "after-");
        }
    }
}
