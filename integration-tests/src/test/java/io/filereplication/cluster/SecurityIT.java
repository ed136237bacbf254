package io.filereplication.cluster;

import static io.filereplication.cluster.TestCertificates.STRANGER;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.FilePath;
import io.filereplication.NodeId;
import io.filereplication.fetch.FetchException;
import io.filereplication.wire.ClientSession;
import io.filereplication.wire.ClusterSecrets;
import io.filereplication.wire.ProofFailure;
import io.filereplication.wire.WireException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.util.NetUtils;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** TLS with a private certificate authority, on three real nodes in one JVM. */
@Tag("slow")
class SecurityIT {
    /** Each side of an HTTP/2 connection first sends a SETTINGS frame. See RFC 9113, section 6.5. */
    private static final int SETTINGS = 4;

    @TempDir
    Path directory;

    private final Random random = new Random(11);
    private final Map<String, byte[]> expected = new TreeMap<>();
    private TestCluster cluster;

    @BeforeEach
    void makeCluster() {
        cluster = new TestCluster(directory, 3);
    }

    @AfterEach
    void closeCluster() {
        cluster.close();
    }

    @Test
    void replicatesOverMutualTlsOnBothPorts() throws Exception {
        TestCertificates certificates = new TestCertificates("n1", "n2", "n3");
        for (int i = 1; i <= 3; i++) {
            String name = "n" + i;
            cluster.customize(i, node -> node.setParameters(certificates.mutualTls(name)));
        }
        cluster.start();
        put(1, 3 << 20);
        put(3, 10);
        cluster.assertConverged(expected);
    }

    @Test
    @Tag("long")
    void whoHasNotTheRightCertificateIsRefusedAtRaftsPortAndGetsNoFile() throws Exception {
        TestCertificates certificates = new TestCertificates("n1", "n2", "n3", STRANGER);
        cluster.customize(1, node -> node.setParameters(certificates.mutualTls("n1")));
        cluster.customize(2, node -> node.setParameters(certificates.mutualTls("n2")));
        cluster.customize(3, node -> node.setParameters(certificates.mutualTls("n3")));
        cluster.start();
        await().atMost(TestCluster.TIMEOUT).until(() -> cluster.node(1).group().fullyCaughtUp());
        cluster.stop(3);
        cluster.customize(3, node -> node.setParameters(certificates.mutualTls(STRANGER)));
        cluster.start(3);
        put(1, 1 << 20);
        cluster.node(2)
                .files()
                .awaitLocal(FilePath.of("file1"), TestCluster.TIMEOUT)
                .join();

        String address = cluster.node(1).server().getPeer().getAddress();
        assertThat(firstFrame(certificates.client("n2"), address)).isEqualTo(SETTINGS);
        for (String shown : List.of(STRANGER, "")) {
            assertThatThrownBy(() -> firstFrame(certificates.client(shown), address))
                    .as("certificate '%s'", shown)
                    .isInstanceOf(IOException.class)
                    .isNotInstanceOf(SocketTimeoutException.class);
        }
        assertThat(firstFrame(certificates.client("n2"), address)).isEqualTo(SETTINGS);
        assertThat(cluster.node(3).group().manifest().page(null, 10)).isEmpty();
        assertThat(cluster.filesOnDisk(3)).isEmpty();
    }

    /** The data stream ports use one-way TLS, in which only servers have certificates. The Raft ports use no TLS. */
    @Test
    void replicatesOverTlsAtTheDataStreamPortAlone() throws Exception {
        TestCertificates certificates = new TestCertificates("n1", "n2", "n3");
        for (int i = 1; i <= 3; i++) {
            String name = "n" + i;
            cluster.customize(i, node -> node.setParameters(certificates.streamTls(name)));
        }
        cluster.start();
        put(1, 3 << 20);
        put(3, 10);
        cluster.assertConverged(expected);
        assertThat(sayHello(certificates.streamClientWithoutCertificate(true), TestCluster.secrets()))
                .isNotNull();
        assertThatThrownBy(() -> sayHello(new Parameters(), TestCluster.secrets()))
                .as("without TLS")
                .isInstanceOfSatisfying(
                        FetchException.class, e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.UNREACHABLE));
        put(2, 2 << 20);
        cluster.assertConverged(expected);
    }

    @Test
    void atTheDataStreamPortBothSidesNeedACertificateAndTheClientTheSecret() throws Exception {
        TestCertificates certificates = new TestCertificates("n1", "n2", "n3", STRANGER);
        for (int i = 1; i <= 3; i++) {
            String name = "n" + i;
            cluster.customize(i, node -> node.setParameters(certificates.mutualTls(name)));
        }
        cluster.start();
        put(1, 1 << 20);
        cluster.assertConverged(expected);
        ClusterSecrets wrong = ClusterSecrets.of("test", new byte[32]);
        ClusterSecrets right = TestCluster.secrets();

        for (Parameters outsider :
                List.of(certificates.streamClientWithoutCertificate(true), certificates.mutualTls(STRANGER))) {
            assertThatThrownBy(() -> sayHello(outsider, right)).isInstanceOf(FetchException.class);
        }
        Parameters encrypted = certificates.mutualTls("n3");
        assertThatThrownBy(() -> sayHello(encrypted, wrong))
                .isInstanceOfSatisfying(
                        WireException.class, e -> assertThat(e.kind()).isEqualTo(WireException.Kind.SESSION_REJECTED));
        assertThat(sayHello(encrypted, right)).isNotNull();
        assertThatThrownBy(() -> sayHello(encrypted, wrong))
                .isInstanceOfSatisfying(
                        WireException.class, e -> assertThat(e.kind()).isEqualTo(WireException.Kind.SESSION_REJECTED));
        assertThatThrownBy(() -> sayHello(certificates.streamClientWithoutCertificate(false), right))
                .as("a client that does not trust the server's authority")
                .isInstanceOfSatisfying(
                        FetchException.class, e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.UNREACHABLE));
        assertThatThrownBy(() -> sayHello(new Parameters(), right))
                .as("without TLS")
                .isInstanceOfSatisfying(
                        FetchException.class, e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.UNREACHABLE));
        assertThat(cluster.node(1).group().serveStats().authFailures())
                .containsOnly(Map.entry(ProofFailure.HELLO_TAG, 2L));
    }

    /** Opens a session from node 3 to node 1. */
    private ClientSession sayHello(Parameters tls, ClusterSecrets secrets) throws Exception {
        return new SessionProbe(NodeId.of("n3"), secrets, tls)
                .sayTo(cluster.peer(1), cluster.group().getGroupId());
    }

    /**
     * Returns the type of the server's first HTTP/2 frame. With TLS 1.3, a client learns only at its first read that
     * the server has rejected its certificate.
     */
    private static int firstFrame(SSLContext context, String address) throws IOException {
        int port = NetUtils.createSocketAddr(address).getPort();
        try (SSLSocket socket =
                (SSLSocket) context.getSocketFactory().createSocket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(30_000);
            SSLParameters parameters = socket.getSSLParameters();
            // Ratis's server rejects clients that do not offer HTTP/2.
            parameters.setApplicationProtocols(new String[] {"h2"});
            socket.setSSLParameters(parameters);
            socket.startHandshake();
            byte[] lengthAndKind = socket.getInputStream().readNBytes(4);
            if (lengthAndKind.length < 4) {
                throw new SSLException("The connection was closed");
            }
            return lengthAndKind[3];
        }
    }

    private void put(int node, int bytes) throws Exception {
        byte[] content = new byte[bytes];
        random.nextBytes(content);
        String path = "file" + (expected.size() + 1);
        cluster.put(node, path, content);
        expected.put(path, content);
    }
}
