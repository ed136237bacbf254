package io.filereplication.operator;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.cluster.FaultyProxy.Outage;
import io.filereplication.operator.ProxyNetwork.Address;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A kill and a partition are only as good as the proxy's knowledge of the sender. The receiver is machine 1. */
class ProxyNetworkTest {
    private static final int TIMEOUT_MILLIS = 60_000;

    private final ProxyNetwork network = new ProxyNetwork(3);
    private final ServerSocket machine = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final RaftPeer listening = RaftPeer.newBuilder()
            .setId("n1a")
            .setAddress("127.0.0.1:" + machine.getLocalPort())
            .setDataStreamAddress("127.0.0.1:" + machine.getLocalPort())
            .build();

    ProxyNetworkTest() throws IOException {}

    @BeforeEach
    void listen() throws IOException {
        machine.setSoTimeout(TIMEOUT_MILLIS);
        network.giveNewAddress(1, listening);
    }

    @AfterEach
    void close() throws IOException {
        network.close();
        machine.close();
    }

    @Test
    void aCutHitsOnlyTheSenderWhoseIdFollowsThatOfTheReceiver() throws IOException {
        int port = network.addressOf(1).raftPort();
        var _ = network.inject(Outage.RESET, link -> link.from() == 2);

        assertThat(arrives(port, "\003n1a \003n2a", "")).isFalse();
        assertThat(arrives(port, "\003n1a \011n2a-k4xwz", "")).isFalse();
        assertThat(arrives(port, "\003n1a keep/n2a-17 \003n3a \003n2a", "")).isTrue();
    }

    @Test
    void aRequestForFilesHasTheSenderOfItsSession() throws IOException {
        int port = network.addressOf(1).dataPort();
        String session = "s".repeat(16);
        assertThat(arrives(port, "\003n2a", "FREP\001\002" + "-".repeat(34) + session))
                .isTrue();
        var _ = network.inject(Outage.RESET, link -> link.from() == 2);

        assertThat(arrives(port, "FREP\001\003\000\001" + session, "")).isFalse();
        assertThat(arrives(port, "FREP\001\003\000\001" + "t".repeat(16), "")).isTrue();
    }

    @Test
    void aFormerAddressIsDeadUntilTheMachineReturns() throws IOException {
        Address former = network.addressOf(1);
        network.giveNewAddress(1, listening);
        try (Socket client = connect(former.raftPort())) {
            assertThat(client.getInputStream().read()).isEqualTo(-1);
        }

        network.moveTo(former);
        assertThat(arrives(former.raftPort(), "\003n2a", "")).isTrue();
    }

    /** Sends a request on a new connection. If it arrives, the machine sends the reply. */
    private boolean arrives(int port, String request, String reply) throws IOException {
        try (Socket client = connect(port);
                Socket server = machine.accept()) {
            server.setSoTimeout(TIMEOUT_MILLIS);
            client.getOutputStream().write(request.getBytes(ISO_8859_1));
            if (server.getInputStream().readNBytes(request.length()).length == 0) {
                return false;
            }
            server.getOutputStream().write(reply.getBytes(ISO_8859_1));
            assertThat(client.getInputStream().readNBytes(reply.length())).hasSize(reply.length());
            return true;
        }
    }

    private static Socket connect(int port) throws IOException {
        Socket client = new Socket(InetAddress.getLoopbackAddress(), port);
        client.setSoTimeout(TIMEOUT_MILLIS);
        return client;
    }
}
