package io.filereplication.cluster;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.junit.jupiter.api.Assumptions.abort;

import io.filereplication.StorageException;
import io.filereplication.plugin.FileReplicationPlugin;
import io.filereplication.plugin.GroupSettings;
import io.filereplication.s3.S3Endpoint;
import io.filereplication.testing.FreePorts;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ServerSocket;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.thirdparty.io.netty.util.NetUtil;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Clusters whose addresses are all {@code [::1]}. */
@Tag("long")
class Ipv6IT {
    @TempDir
    Path directory;

    @BeforeAll
    static void assumeIpv6() {
        try {
            new ServerSocket(0, 1, NetUtil.LOCALHOST6).close();
        } catch (IOException e) {
            abort("This machine has no IPv6: " + e);
        }
    }

    private static String onIpv6(String address) {
        return address.replace("127.0.0.1", "[::1]");
    }

    private static RaftPeer onIpv6(RaftPeer peer) {
        return RaftPeer.newBuilder(peer)
                .setAddress(onIpv6(peer.getAddress()))
                .setDataStreamAddress(onIpv6(peer.getDataStreamAddress()))
                .build();
    }

    /** The signature covers the Host header, which has the address in brackets. */
    private static void putThroughS3(int port) throws IOException {
        try (S3Connection s3 = new S3Connection(new InetSocketAddress(NetUtil.LOCALHOST6, port), TestCluster.TIMEOUT)) {
            s3.call("PUT", "/sales").requireSuccess();
            s3.call("PUT", "/sales/a", Map.of(), "text".getBytes(UTF_8)).requireSuccess();
            assertThat(s3.call("GET", "/sales/a").body()).isEqualTo("text");
        }
    }

    @Test
    void standAloneNodesWithTlsFromTheSecret() throws Exception {
        try (Commands commands = new Commands(directory)) {
            String n1 = onIpv6(commands.peer("n1"));
            String n2 = onIpv6(commands.peer("n2"));
            int s3 = FreePorts.next();
            String http = "[::1]:" + FreePorts.next();
            for (String id : List.of("n1", "n2")) {
                Path home = Files.createDirectories(commands.directory(id));
                Files.writeString(home.resolve("node.properties"), "node.tls = secret\nnode.listen = [::1]\n");
            }
            S3Connection.writeKeys(commands.directory("n1").resolve("s3-keys"));
            commands.start("n1", "--peer", n1, "--http", http, "--s3", "[::1]:" + s3);
            commands.start("n2", "--peer", n2, "--join");
            commands.awaitWell("n1");
            commands.await(
                    "n2 is added", () -> commands.on("n1", "member", "add", n2).code() == 0);

            putThroughS3(s3);

            commands.awaitText("n2", "sales/a", "text");
            assertThat(Files.readString(commands.directory("n1").resolve("log")))
                    .contains("HTTP at " + http);
            try (InputStream page = URI.create("http://" + http + "/")
                    .toURL()
                    .openConnection(Proxy.NO_PROXY)
                    .getInputStream()) {
                assertThat(new String(page.readAllBytes(), UTF_8))
                        .contains(n2.substring("n2=".length(), n2.lastIndexOf(':')));
            }
        }
    }

    /** A client compares the address with the certificate. */
    @Test
    void anEmbeddedNodeAndAnApplicationsServerWithCertificates() throws Exception {
        TestCertificates certificates = new TestCertificates("n1", "n2");
        Member.Kind<Member> kind =
                (peer, home, settings) -> peer.getId().toString().equals("n1")
                        ? new Member(onIpv6(peer), home, settings)
                        : new OwnServer(onIpv6(peer), home, settings, certificates.mutualTls("n2"));
        try (TestCluster cluster = new TestCluster(directory, 2, TestCluster.properties(), kind).holdingMajority()) {
            cluster.customize(1, node -> node.setParameters(certificates.mutualTls("n1")))
                    .start();
            Path keys = S3Connection.writeKeys(directory.resolve("keys"));

            try (S3Endpoint s3 = S3Endpoint.newBuilder(
                            cluster.node(1).files(), new InetSocketAddress(NetUtil.LOCALHOST6, 0), keys)
                    .start()) {
                cluster.awaitCaughtUp(1);
                putThroughS3(s3.address().getPort());
            }

            Path copy = cluster.storageRoot(2).resolve("sales/a");
            cluster.await("n2 has the file", () -> Files.readString(copy).equals("text"));
        }
    }

    @Test
    void aPortThatIsUsedTwiceIsNamedWithBrackets() {
        RaftProperties properties = TestCluster.properties();
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(properties, false);
        GrpcConfigKeys.Admin.setHost(properties, "::1");
        GrpcConfigKeys.Admin.setPort(properties, 1);
        GrpcConfigKeys.Client.setHost(properties, "[::1]");
        GrpcConfigKeys.Client.setPort(properties, 1);

        assertThatIllegalArgumentException()
                .isThrownBy(plugin(TestCluster.newPeer("n1"), properties, new Parameters())::build)
                .withMessageContaining("admin address [::1]:1 and the client address [::1]:1");
    }

    private static FileReplicationPlugin.Builder plugin(RaftPeer peer, RaftProperties properties, Parameters tls) {
        return FileReplicationPlugin.newBuilder()
                .setServerId(peer.getId())
                .setProperties(properties)
                .setParameters(tls)
                .setSecrets(TestCluster.secrets());
    }

    /** A server that an application builds. Its hosts have no brackets, as Java writes them. */
    private static final class OwnServer extends Member {
        private final Parameters tls;

        OwnServer(RaftPeer peer, Path directory, RaftProperties properties, Parameters tls) {
            super(peer, directory, properties);
            this.tls = tls;
        }

        @Override
        public void start(RaftGroup group) throws IOException {
            RaftProperties own = serverProperties();
            RaftServerConfigKeys.setStorageDir(own, List.of(raftDirectory().toFile()));
            RaftConfigKeys.DataStream.setType(own, SupportedDataStreamType.NETTY);
            GrpcConfigKeys.Server.setHost(own, "::1");
            NettyConfigKeys.DataStream.setHost(own, "::1");
            FileReplicationPlugin plugin;
            try {
                plugin = plugin(peer(), own, tls)
                        .addGroup(GroupSettings.of(group.getGroupId(), storageRoot()))
                        .build();
            } catch (StorageException e) {
                throw new IOException(e);
            }
            plugin.start(serve(
                    RaftServer.newBuilder()
                            .setGroup(group)
                            .setProperties(own)
                            .setParameters(tls)
                            .setStateMachineRegistry(plugin.registry()),
                    plugin));
        }
    }
}
