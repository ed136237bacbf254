package io.filereplication.tls;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.filereplication.testing.FreePorts;
import io.filereplication.time.ManualScheduler;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.wire.TlsKeys;
import io.filereplication.workaround.HostNames;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLServerSocket;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManager;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.DataStreamClient;
import org.apache.ratis.client.RaftClient;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.proto.RaftProtos.DataStreamPacketHeaderProto;
import org.apache.ratis.proto.RaftProtos.DataStreamReplyHeaderProto;
import org.apache.ratis.proto.RaftProtos.DataStreamRequestHeaderProto;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.retry.RetryPolicies;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.thirdparty.io.netty.handler.ssl.OpenSsl;
import org.apache.ratis.util.TimeDuration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Ratis's servers and clients with TLS from the secret, with both providers. Their peers are plain TLS sockets, which
 * never close by themselves.
 */
@Tag("slow")
class SecretTlsTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

    @TempDir
    Path directory;

    private final int raftPort = FreePorts.next();
    private final int streamPort = FreePorts.next();
    private final List<Integer> ports = List.of(raftPort, streamPort);
    private final List<AutoCloseable> opened = new ArrayList<>();

    @AfterEach
    void closeAll() throws Exception {
        Collections.reverse(opened);
        for (AutoCloseable each : opened) {
            each.close();
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void bothPortsAdmitOnlyThePresentSecrets(boolean isNative) throws Exception {
        ClusterSecrets secrets = ClusterSecrets.fromFile(write("a", "b"));
        SecretTls tls = tls(secrets, isNative);
        startServer(parameters(tls));
        SSLContext old = context(secrets("b", "a"));
        List<SSLSocket> withdrawn = new ArrayList<>();
        List<SSLSocket> staying = new ArrayList<>();
        for (int port : ports) {
            assertRejected(context(secrets("c", "a")), port);
            assertRejected(context(new KeyManager[0], secrets("a")), port);
            withdrawn.add(admitted(old, port));
            staying.add(admitted(context(secrets("a")), port));
        }

        replace(secrets, tls, "a");

        for (SSLSocket socket : withdrawn) {
            assertClosedByPeer(socket);
        }
        for (SSLSocket socket : staying) {
            assertServed(socket);
        }
        for (int port : ports) {
            // This client would resume its session if it had got a ticket.
            assertRejected(old, port);
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void clientsLeaveAServerWithAWithdrawnSecretAndDoNotReturn(boolean isNative) throws Exception {
        ClusterSecrets secrets = ClusterSecrets.fromFile(write("a", "b"));
        SecretTls tls = tls(secrets, isNative);
        SSLServerSocket raftServer = listen(context(secrets("b", "a")));
        SSLServerSocket streamServer = listen(context(secrets("b", "a")));
        RaftPeer peer = RaftPeer.newBuilder()
                .setId("n1")
                .setAddress("127.0.0.1:" + raftServer.getLocalPort())
                .setDataStreamAddress("127.0.0.1:" + streamServer.getLocalPort())
                .build();
        RaftProperties properties = new RaftProperties();
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        NettyConfigKeys.DataStream.Client.setReconnectPolicy(properties, "ExponentialBackoffRetry,1s,1s,0");
        RaftClientConfigKeys.Rpc.setRequestTimeout(properties, TimeDuration.valueOf(10, TimeUnit.MINUTES));
        RaftClient raft = open(RaftClient.newBuilder()
                .setRaftGroup(RaftGroup.valueOf(RaftGroupId.randomId(), peer))
                .setProperties(properties)
                .setParameters(parameters(tls))
                .setRetryPolicy(RetryPolicies.noRetry())
                .build());
        CompletableFuture<?> request = raft.async().sendReadOnlyUnordered(Message.EMPTY);
        SSLSocket ofRaft = accept(raftServer);
        DataStreamClient stream = open(DataStreamClient.newBuilder()
                .setDataStreamServer(peer)
                .setGroupId(RaftGroupId.randomId())
                .setProperties(properties)
                .setParameters(parameters(tls))
                .build());
        open(stream.streamReadOnly(ByteBuffer.allocate(1)));
        SSLSocket ofStream = accept(streamServer);

        replace(secrets, tls, "a");

        assertClosedByPeer(ofRaft);
        assertClosedByPeer(ofStream);
        assertThat(request).failsWithin(TIMEOUT);

        // These servers have issued tickets, and a resumed session would skip the check of their key.
        open(stream.streamReadOnly(ByteBuffer.allocate(1)));
        assertClientRejects(streamServer);
        var _ = raft.async().sendReadOnlyUnordered(Message.EMPTY);
        assertClientRejects(raftServer);
    }

    @Test
    void theProbeNamesWhatDiffersFromAServerWithTls() throws Exception {
        startServer(parameters(tls(secrets("a", "b"), false)));

        assertThat(probe(parameters(tls(secrets("b", "a"), false)))).isEmpty();
        assertThat(probe(new Parameters())).contains("it uses TLS from the secret, and this node uses no TLS");
        assertThat(probe(parameters(tls(secrets("c"), false)))).contains("another secret");
        assertThat(probe(parameters(SecretTls.ofClient(secrets("a"), "other")))).contains("cluster name");
        assertThat(probe(parameters(tls(secrets("c", "a"), false)))).contains("does not have the first secret");
    }

    @Test
    void theProbeNamesAServerWithoutTlsAndNothingElse() throws Exception {
        Parameters own = parameters(tls(secrets("a"), false));
        assertThat(probe(own)).as("nobody listens").isEmpty();
        startServer(new Parameters());

        assertThat(probe(own)).contains("it uses no TLS, and this node uses TLS from the secret");
        assertThat(probe(new Parameters())).isEmpty();
    }

    private String probe(Parameters own) {
        return new TlsProbe(own, new HostNames("test", new ManualScheduler(), Runnable::run), () -> 0, TIMEOUT)
                .difference("127.0.0.1:" + raftPort)
                .orElse("");
    }

    private void startServer(Parameters parameters) throws IOException {
        RaftProperties properties = new RaftProperties();
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(directory.resolve("raft").toFile()));
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(properties, raftPort);
        NettyConfigKeys.DataStream.setHost(properties, "127.0.0.1");
        NettyConfigKeys.DataStream.setPort(properties, streamPort);
        open(RaftServer.newBuilder()
                        .setServerId(RaftPeerId.valueOf("n1"))
                        .setProperties(properties)
                        .setParameters(parameters)
                        .setStateMachine(new BaseStateMachine())
                        .build())
                .start();
    }

    private SSLSocket connect(SSLContext context, int port) throws IOException {
        SSLSocket socket = open((SSLSocket) context.getSocketFactory().createSocket("127.0.0.1", port));
        socket.setSoTimeout((int) TIMEOUT.toMillis());
        if (port == raftPort) {
            offerHttp2(socket);
        }
        socket.startHandshake();
        return socket;
    }

    private SSLSocket admitted(SSLContext context, int port) throws IOException {
        SSLSocket socket = connect(context, port);
        if (port == raftPort) {
            // The preface of HTTP/2, and an empty SETTINGS frame.
            socket.getOutputStream()
                    .write(HexFormat.of()
                            .parseHex("505249202a20485454502f322e300d0a0d0a534d0d0a0d0a000000040000000000"));
        }
        assertServed(socket);
        return socket;
    }

    /** Sends a request, and reads its whole response. */
    private void assertServed(SSLSocket socket) throws IOException {
        if (socket.getPort() == raftPort) {
            int ping = 6;
            socket.getOutputStream().write(HexFormat.of().parseHex("000008060000000000" + "00".repeat(8)));
            byte[] header;
            do {
                header = read(socket, 9);
                read(socket, header[2]);
            } while (header[3] != ping);
        } else {
            // Data of an unknown stream. Ratis replies with an error.
            byte[] header = DataStreamRequestHeaderProto.newBuilder()
                    .setPacketHeader(DataStreamPacketHeaderProto.newBuilder()
                            .setClientId(ClientId.randomId().toByteString())
                            .setType(DataStreamPacketHeaderProto.Type.STREAM_DATA))
                    .build()
                    .toByteArray();
            socket.getOutputStream()
                    .write(ByteBuffer.allocate(Long.BYTES + Integer.BYTES + header.length)
                            .putLong(header.length)
                            .putInt(header.length)
                            .put(header)
                            .array());
            byte[] reply =
                    read(socket, ByteBuffer.wrap(read(socket, Integer.BYTES)).getInt());
            read(socket, (int) DataStreamReplyHeaderProto.parseFrom(reply)
                    .getPacketHeader()
                    .getDataLength());
        }
    }

    private static byte[] read(Socket socket, int count) throws IOException {
        byte[] bytes = socket.getInputStream().readNBytes(count);
        if (bytes.length < count) {
            throw new SocketException("The connection was closed");
        }
        return bytes;
    }

    private void assertRejected(SSLContext context, int port) {
        assertThatIOException()
                .isThrownBy(() -> admitted(context, port))
                .isInstanceOfAny(SSLException.class, SocketException.class);
    }

    private SSLServerSocket listen(SSLContext context) throws IOException {
        SSLServerSocket server =
                open((SSLServerSocket) context.getServerSocketFactory().createServerSocket(0, 10, LOOPBACK));
        server.setSoTimeout((int) TIMEOUT.toMillis());
        return server;
    }

    private void assertClientRejects(SSLServerSocket server) {
        assertThatIOException()
                .isThrownBy(() -> accept(server))
                .isInstanceOfAny(SSLException.class, SocketException.class);
    }

    /** Fails with a timeout if the connection stays open. */
    private static void assertClosedByPeer(Socket socket) throws IOException {
        try {
            socket.getInputStream().readAllBytes();
        } catch (SSLException | SocketException reset) {
            assertThat(reset).hasMessageNotContaining("timed out");
        }
    }

    /** Returns when the client has accepted the server's key and sent a request. */
    private SSLSocket accept(SSLServerSocket server) throws IOException {
        SSLSocket socket = open((SSLSocket) server.accept());
        socket.setSoTimeout((int) TIMEOUT.toMillis());
        offerHttp2(socket);
        read(socket, 1);
        return socket;
    }

    private static void offerHttp2(SSLSocket socket) {
        SSLParameters settings = socket.getSSLParameters();
        settings.setApplicationProtocols(new String[] {"h2"});
        socket.setSSLParameters(settings);
    }

    private static SecretTls tls(ClusterSecrets secrets, boolean isNative) {
        assumeTrue(!isNative || OpenSsl.isAvailable(), "the native library can be loaded");
        return new SecretTls(handshakes(secrets), isNative);
    }

    private static Handshakes handshakes(ClusterSecrets secrets) {
        return new Handshakes(new TlsKeys(secrets, ""), () -> {});
    }

    private static Parameters parameters(SecretTls tls) {
        Parameters parameters = new Parameters();
        tls.installIn(parameters);
        return parameters;
    }

    private static SSLContext context(ClusterSecrets secrets) throws GeneralSecurityException {
        return context(new KeyManager[] {handshakes(secrets).keyManager()}, secrets);
    }

    private static SSLContext context(KeyManager[] own, ClusterSecrets trusted) throws GeneralSecurityException {
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(own, new TrustManager[] {handshakes(trusted).trustManager()}, null);
        return context;
    }

    /** Each id is a hexadecimal digit, which also fills its secret. */
    private static ClusterSecrets secrets(String primary, String... others) {
        ClusterSecrets secrets = ClusterSecrets.of(primary, HexFormat.of().parseHex(primary.repeat(64)));
        for (String id : others) {
            secrets = secrets.accepting(id, HexFormat.of().parseHex(id.repeat(64)));
        }
        return secrets;
    }

    private Path write(String... ids) throws IOException {
        Path next = Files.writeString(
                directory.resolve("next"),
                List.of(ids).stream().map(id -> id + ":" + id.repeat(64)).collect(Collectors.joining("\n")));
        Files.setPosixFilePermissions(next, PosixFilePermissions.fromString("rw-------"));
        return Files.move(next, directory.resolve("secret"), StandardCopyOption.ATOMIC_MOVE);
    }

    private void replace(ClusterSecrets secrets, SecretTls tls, String... ids) throws IOException {
        write(ids);
        await().atMost(TIMEOUT).until(() -> {
            secrets.look();
            return secrets.ids().equals(List.of(ids));
        });
        tls.closeWithdrawn();
    }

    private <T extends AutoCloseable> T open(T resource) {
        opened.add(resource);
        return resource;
    }
}
