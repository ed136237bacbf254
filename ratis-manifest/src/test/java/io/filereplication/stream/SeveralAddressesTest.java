package io.filereplication.stream;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.NodeId;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.PeerTransport;
import io.filereplication.testing.FreePorts;
import io.filereplication.time.ManualScheduler;
import io.filereplication.workaround.FakeNameServer;
import io.filereplication.workaround.HostNames;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Connections and probes to the data port of a member whose name has two addresses. */
@Timeout(60)
@EnabledOnOs(value = OS.LINUX, disabledReason = "needs 127.0.0.2, and a full backlog that drops packets")
class SeveralAddressesTest {
    private static final String FIRST = "127.0.0.2";
    private static final String SECOND = "127.0.0.3";
    private static final Duration TIMEOUT = Duration.ofSeconds(20);

    private final int port = FreePorts.next();
    private final String address = "n2.example:" + port;
    private final ManualScheduler time = new ManualScheduler();
    private final FakeNameServer nameServer = new FakeNameServer();
    private final HostNames names = nameServer.newNames(time);
    private final DataConnections connections =
            new DataConnections("test", new RaftProperties(), null, names, FetchConfig.defaults());
    private final PortProbes probes = new PortProbes(time, names, connections);
    private final RaftPeer peer =
            RaftPeer.newBuilder().setId("n2").setDataStreamAddress(address).build();
    private final PeerTransport transport = new DataStreamTransport(RaftGroupId.randomId(), id -> peer, connections);
    private final List<AutoCloseable> open = new ArrayList<>(List.of(transport, connections));

    SeveralAddressesTest() {
        nameServer.set("n2.example", FIRST, SECOND);
        time.executeWith(Runnable::run);
    }

    @AfterEach
    void closeEverything() throws Exception {
        for (AutoCloseable each : open) {
            each.close();
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theFirstRequestArrivesAtTheSecondAddress(boolean dropsPackets) throws Exception {
        if (dropsPackets) {
            dropPackets(FIRST);
        }
        ServerSocket second = listen(SECOND);

        send(Lane.SMALL);

        awaitRequest(second);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aProbePassesAtTheSecondAddress(boolean dropsPackets) throws Exception {
        if (dropsPackets) {
            dropPackets(FIRST);
        }
        listen(SECOND);

        assertThat(probe()).isCompleted();
    }

    @Test
    void theAddressThatWorksStaysInUseUntilItCloses() throws Exception {
        ServerSocket second = listen(SECOND);
        assertThat(probe()).isCompleted();
        ServerSocket first = listen(FIRST);

        assertThat(probe()).isCompleted();
        send(Lane.SMALL);
        awaitRequest(second);
        first.setSoTimeout(1);
        assertThatThrownBy(first::accept).isInstanceOf(SocketTimeoutException.class);

        second.close();
        send(Lane.BULK);
        awaitRequest(first);
    }

    /** The second address is a stale record, at which another node has replied while the member was down. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aRejectionMakesTheNextConnectionTryTheFirstAddressAgain(boolean isForged) throws Exception {
        ServerSocket other = listen(SECOND);
        PeerTransport.Response response = send(Lane.SMALL);
        awaitRequest(other);
        ServerSocket member = listen(FIRST);

        if (isForged) {
            response.reject();
        } else {
            response.doubtConnection();
        }

        send(Lane.BULK);
        awaitRequest(member);
    }

    /** On a full link, a probe can time out although a connection with its longer timeout succeeds. */
    @Test
    void ifNoAddressAcceptsAConnectionGetsTheOneThatHasWorked() throws Exception {
        ServerSocket second = listen(SECOND);
        assertThat(probe()).isCompleted();
        second.close();
        names.doubt(address);

        assertThat(names.select(address).getAddress().getHostAddress()).isEqualTo(SECOND);
    }

    @Test
    void anAddressThatTheNameHasLostIsNotDialled() throws Exception {
        listen(SECOND);
        assertThat(probe()).isCompleted();

        nameServer.set("n2.example", FIRST, "127.0.0.4");

        assertThatThrownBy(probe()::join)
                .cause()
                .isInstanceOf(ConnectException.class)
                .hasMessageMatching(FIRST + ":" + port + " \\(.+\\) or 127.0.0.4:" + port + " \\(.+\\)");
        assertThat(names.select(address).getAddress().getHostAddress()).isEqualTo(FIRST);
    }

    private CompletableFuture<Void> probe() {
        time.advance(Duration.ofSeconds(2));
        return probes.connect(address);
    }

    private PeerTransport.Response send(Lane lane) throws FetchException, InterruptedException {
        return transport.send(NodeId.of("n2"), lane, ByteBuffer.allocate(1), TIMEOUT);
    }

    private ServerSocket listen(String host) throws IOException {
        return closeLater(new ServerSocket(port, 50, InetAddress.getByName(host)));
    }

    /** Linux drops the packets of further connections while the backlog of a port is full. */
    private void dropPackets(String host) throws IOException {
        ServerSocket server = closeLater(new ServerSocket(port, 1, InetAddress.getByName(host)));
        assertThatThrownBy(() -> {
                    for (int i = 0; i < 10; i++) {
                        closeLater(new Socket()).connect(server.getLocalSocketAddress(), 200);
                    }
                })
                .isInstanceOf(SocketTimeoutException.class);
    }

    /** Skips the connections of probes, which send nothing. */
    private void awaitRequest(ServerSocket server) throws IOException {
        server.setSoTimeout((int) TIMEOUT.toMillis());
        Socket accepted;
        do {
            accepted = closeLater(server.accept());
            accepted.setSoTimeout((int) TIMEOUT.toMillis());
        } while (accepted.getInputStream().read() < 0);
    }

    private <T extends AutoCloseable> T closeLater(T part) {
        open.add(part);
        return part;
    }
}
