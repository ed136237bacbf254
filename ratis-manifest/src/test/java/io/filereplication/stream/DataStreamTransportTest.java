package io.filereplication.stream;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.filereplication.NodeId;
import io.filereplication.fetch.FetchConfig;
import io.filereplication.fetch.FetchException;
import io.filereplication.fetch.Inflow;
import io.filereplication.fetch.Lane;
import io.filereplication.fetch.PeerTransport;
import io.filereplication.fetch.SilenceLimit;
import io.filereplication.fetch.SilentPeerException;
import io.filereplication.log.MemoryShortages;
import io.filereplication.serve.AnswerChannel;
import io.filereplication.testing.FreePorts;
import io.filereplication.time.ManualScheduler;
import io.filereplication.workaround.HostNames;
import io.filereplication.workaround.PendingWrites;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Field;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.channels.WritableByteChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.conf.Parameters;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.datastream.SupportedDataStreamType;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.netty.NettyConfigKeys;
import org.apache.ratis.protocol.RaftGroup;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.api.DataStreamApi;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;
import org.apache.ratis.util.ReferenceCountedObject;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** The transport against a real Ratis server. The tests supply its responses. */
@Tag("slow")
class DataStreamTransportTest {
    private static final NodeId PEER = NodeId.of("peer");
    private static final Duration CONNECT = Duration.ofSeconds(10);
    private static final Duration LONG = Duration.ofSeconds(10);

    private static final FetchConfig PATIENT = new FetchConfig(CONNECT, LONG, LONG, LONG, LONG);

    @TempDir
    Path directory;

    private final RaftGroupId groupId = RaftGroupId.randomId();
    private RaftPeer peer = RaftPeer.newBuilder()
            .setId(PEER.value())
            .setAddress("127.0.0.1:" + FreePorts.next())
            .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
            .build();
    private final RaftProperties properties = new RaftProperties();
    private final List<AutoCloseable> open = new ArrayList<>();
    private final HostNames names = new HostNames("test", new ManualScheduler(), Runnable::run);
    private final List<DataStreamTransport> ofGroups = new ArrayList<>();

    @AfterEach
    void closeEverything() throws Exception {
        for (int i = open.size(); i-- > 0; ) {
            open.get(i).close();
        }
    }

    @Test
    void deliversMessagesInOrderWithTheirBoundaries() throws Exception {
        ByteBuffer large = ByteBuffer.allocateDirect((1 << 20) + 200);
        server((request, stream) -> {
            send(stream, request.getContent().asReadOnlyByteBuffer());
            send(stream, large);
            send(stream, bytes("last"));
            stream.close();
            return 0;
        });

        try (PeerTransport.Response response = transport().send(PEER, Lane.SMALL, bytes("request"), CONNECT)) {
            assertThat(text(response)).isEqualTo("request");
            try (PeerTransport.Packet packet = response.next(LONG)) {
                assertThat(packet.buffers().stream()
                                .mapToInt(ByteBuffer::remaining)
                                .sum())
                        .isEqualTo((1 << 20) + 200);
            }
            assertThat(text(response)).isEqualTo("last");
            assertThatThrownBy(() -> response.next(LONG))
                    .isInstanceOfSatisfying(
                            FetchException.class, e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.UNREACHABLE))
                    .hasMessageContaining("ended");
        }
    }

    @Test
    void aConnectionOpensAfterRatisHasFailedToShutItsSharedEventLoopsDown() throws Exception {
        server((request, stream) -> {
            send(stream, bytes("reply"));
            stream.close();
            return 0;
        });
        killSharedEventLoops();

        try (PeerTransport.Response response = transport().send(PEER, Lane.SMALL, bytes("?"), CONNECT)) {
            assertThat(text(response)).isEqualTo("reply");
        }
    }

    /** Gives Ratis the state that an error in the last release of these loops leaves, until the end of the test. */
    @SuppressWarnings("unchecked")
    private void killSharedEventLoops() throws ReflectiveOperationException {
        Field field = Class.forName("org.apache.ratis.netty.client.NettyClientStreamRpc$WorkerGroupGetter")
                .getDeclaredField("SHARED");
        field.setAccessible(true);
        Object shared = ((Function<RaftProperties, ?>) field.get(null)).apply(new RaftProperties());
        Field loops = shared.getClass().getDeclaredField("valueWrapper");
        loops.setAccessible(true);
        Object before = loops.get(shared);
        open.add(() -> loops.set(shared, before));
        var released = ReferenceCountedObject.newBuilder().setValue("loops").build();
        released.retain();
        released.release();
        loops.set(shared, released);
    }

    /** Ratis would reconnect on an event loop that all connections share, and wait there for another such loop. */
    @Test
    void onlyARequestOpensAConnection() throws Exception {
        NettyConfigKeys.DataStream.Client.setReconnectPolicy(properties, "ExponentialBackoffRetry,1ms,1ms,100");
        // Like a load balancer in front of a stopped node, this accepts each connection and closes it.
        ServerSocket balancer = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        open.add(balancer);
        peer = RaftPeer.newBuilder(peer)
                .setDataStreamAddress("127.0.0.1:" + balancer.getLocalPort())
                .build();

        try (PeerTransport.Response response = transport().send(PEER, Lane.SMALL, bytes("?"), CONNECT)) {
            try (Socket accepted = balancer.accept()) {
                assertThat(accepted.getInputStream().read()).isNotNegative();
            }
            assertThatThrownBy(() -> response.next(Duration.ofMinutes(1))).isInstanceOf(FetchException.class);
        }

        balancer.setSoTimeout(1);
        assertThatThrownBy(balancer::accept).isInstanceOf(SocketTimeoutException.class);
    }

    @Test
    void carriesManyResponsesOverOneConnectionAtOnce() throws Exception {
        CountDownLatch both = new CountDownLatch(2);
        server((request, stream) -> {
            both.countDown();
            awaitQuietly(both);
            send(stream, request.getContent().asReadOnlyByteBuffer());
            stream.close();
            return 0;
        });
        DataStreamTransport transport = transport();

        try (PeerTransport.Response first = transport.send(PEER, Lane.SMALL, bytes("1"), CONNECT);
                PeerTransport.Response second = transport.send(PEER, Lane.SMALL, bytes("2"), CONNECT)) {
            assertThat(text(second)).isEqualTo("2");
            assertThat(text(first)).isEqualTo("1");
        }
    }

    @Test
    void aSilentResponseIsToldFromABrokenOne() throws Exception {
        CountDownLatch goOn = new CountDownLatch(1);
        server((request, stream) -> {
            awaitQuietly(goOn);
            return 0;
        });

        try (PeerTransport.Response response = transport().send(PEER, Lane.SMALL, bytes("?"), CONNECT)) {
            assertThat(response.next(Duration.ofMillis(10))).isNull();
            assertThatThrownBy(() -> response.next(LONG)).isInstanceOf(SilentPeerException.class);
        } finally {
            goOn.countDown();
        }
    }

    @Test
    void aLongerIdleTimeoutLetsAResponseStaySilent() throws Exception {
        CountDownLatch goOn = new CountDownLatch(1);
        server((request, stream) -> {
            awaitQuietly(goOn);
            return 0;
        });
        Duration minute = Duration.ofMinutes(1);
        FetchConfig patient = new FetchConfig(CONNECT, minute, minute, minute, minute);

        try (DataStreamTransport transport = new DataStreamTransport(groupId, id -> peer, connections(patient));
                PeerTransport.Response response = transport.send(PEER, Lane.SMALL, bytes("?"), CONNECT)) {
            assertThat(response.next(FetchConfig.defaults().silenceLimit().plusMillis(500)))
                    .isNull();
        } finally {
            goOn.countDown();
        }
    }

    /** The first message takes about 5 s, which is longer than each timeout. The second one breaks off. */
    @Test
    void aResponseIsNotSilentWhileItsBytesArrive() throws Exception {
        int length = 800 << 10;
        server((request, stream) -> {
            send(stream, ByteBuffer.allocate(length));
            send(stream, ByteBuffer.allocate(length));
            return 0;
        });
        Duration timeout = Duration.ofSeconds(4);
        DataConnections shared = connections(new FetchConfig(CONNECT, timeout, timeout, timeout, LONG));
        Tap tap = new Tap(ofNewGroup(shared));

        PeerTransport.Packet packet = null;
        while (packet == null) {
            tap.pass(8 << 10);
            packet = tap.response.next(Duration.ofMillis(50));
        }
        packet.close();

        assertThat(tap.passedBytes).isBetween(length, 2 * length);
        assertThat(Duration.ofNanos(tap.response.receivingNanos())).isPositive();
        assertThatThrownBy(() -> tap.response.next(Duration.ofMinutes(1))).isInstanceOf(SilentPeerException.class);
    }

    /** The server would send the rest of the response, and so fill a slow link. */
    @Test
    void anAbandonedSlowResponseClosesItsConnection() throws Exception {
        ServerSocket server = listen();
        PeerTransport.Response response =
                ofNewGroup(connections(PATIENT)).send(PEER, Lane.BULK, bytes("slow"), CONNECT);
        Socket accepted = accept(server, "slow");
        assertThat(response.next(Inflow.SLOW_RESPONSE)).isNull();
        assertThat(response.next(Inflow.SLOW_RESPONSE)).isNull();

        response.close();

        assertThatCode(accepted.getInputStream()::readAllBytes).doesNotThrowAnyException();
    }

    @Test
    void aPortWhoseBytesArrivePassesItsProbe() throws Exception {
        server((request, stream) -> {
            send(stream, ByteBuffer.allocate(1 << 20));
            return 0;
        });
        DataConnections shared = connections(PATIENT);
        Tap tap = new Tap(ofNewGroup(shared));
        // This scheduler runs nothing, so no probe connects.
        PortProbes probes = new PortProbes(new ManualScheduler(), names, shared);
        assertThat(probes.connect(peer.getDataStreamAddress())).isNotDone();

        await().atMost(LONG).until(() -> {
            tap.pass(100);
            return probes.connect(peer.getDataStreamAddress()).isDone();
        });
        assertThat(probes.connect("127.0.0.1:1")).isNotDone();
    }

    /** The message is larger than the buffers of the sockets, so its write does not end. */
    @Test
    void theSenderSeesThatASlowReaderTakesBytes() throws Exception {
        CompletableFuture<WritableByteChannel> sending = new CompletableFuture<>();
        server((request, stream) -> {
            sending.complete(stream);
            send(stream, ByteBuffer.allocate(48 << 20));
            return 0;
        });
        Tap tap = new Tap(ofNewGroup(connections(PATIENT)));
        WritableByteChannel stream = sending.get(LONG.toSeconds(), TimeUnit.SECONDS);

        Set<Long> marks = new HashSet<>();
        for (int i = 0; i < 24; i++) {
            tap.server.getInputStream().skipNBytes(1 << 20);
            marks.add(PendingWrites.mark(stream));
        }

        assertThat(marks).hasSizeGreaterThan(1);
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    void onlyAConnectionThatRelaysALargeMessageGetsAPacer() throws Exception {
        ByteBuffer large = ByteBuffer.allocate(RelayPacer.MIN_MESSAGE_BYTES);
        List<Boolean> hasPacer = new CopyOnWriteArrayList<>();
        server((request, stream) -> {
            AnswerChannel out = DataStreamServing.channel(stream);
            Consumer<Channel> check = connection -> hasPacer.add(connection.hasAttr(PacedSocket.PACER));
            out.nextIsRelayed();
            out.send(bytes("small"));
            out.send(large);
            PendingWrites.withConnection(stream, check);
            out.nextIsRelayed();
            out.send(large);
            PendingWrites.withConnection(stream, check);
            out.send(bytes("last"));
            stream.close();
            return 0;
        });

        try (PeerTransport.Response response = transport().send(PEER, Lane.SMALL, bytes("?"), CONNECT)) {
            assertThat(text(response)).isEqualTo("small");
            response.next(LONG).close();
            response.next(LONG).close();
            assertThat(text(response)).isEqualTo("last");
        }
        assertThat(hasPacer).containsExactly(false, true);
    }

    /** A request whose response reaches the client only as far as the test passes it on. */
    private final class Tap {
        final PeerTransport.Response response;
        final Socket server;
        final Socket client;
        int passedBytes;

        Tap(PeerTransport transport) throws Exception {
            server = new Socket(InetAddress.getLoopbackAddress(), port(peer.getDataStreamAddress()));
            open.add(server);
            server.setSoTimeout((int) LONG.toMillis());
            peer = RaftPeer.newBuilder(peer)
                    .setDataStreamAddress("127.0.0.1:" + FreePorts.next())
                    .build();
            ServerSocket entrance = listen();
            response = transport.send(PEER, Lane.BULK, bytes("?"), CONNECT);
            open.add(response);
            client = entrance.accept();
            open.add(client);
            client.setTcpNoDelay(true);
            new Thread(this::passRequests, "tap").start();
        }

        private void passRequests() {
            try {
                client.getInputStream().transferTo(server.getOutputStream());
            } catch (IOException e) {
                // The test has closed the sockets.
            }
        }

        void pass(int count) throws IOException {
            client.getOutputStream().write(server.getInputStream().readNBytes(count));
            passedBytes += count;
        }
    }

    @Test
    void connectsAgainAfterThePeerWasNotThere() throws Exception {
        DataStreamTransport transport = transport();
        try (PeerTransport.Response response = transport.send(PEER, Lane.SMALL, bytes("?"), CONNECT)) {
            assertThatThrownBy(() -> response.next(LONG))
                    .isInstanceOfSatisfying(
                            FetchException.class, e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.UNREACHABLE))
                    .isNotInstanceOf(SilentPeerException.class)
                    .hasMessageContaining(peer.getDataStreamAddress());
        }

        server((request, stream) -> {
            send(stream, bytes("here"));
            stream.close();
            return 0;
        });

        try (PeerTransport.Response response = transport.send(PEER, Lane.SMALL, bytes("?"), CONNECT)) {
            assertThat(text(response)).isEqualTo("here");
        }
    }

    /** The server's queue of connections is full, so a new connection gets no response. */
    @Test
    void aConnectionThatDoesNotComeUpIsWaitedForByNobodyButItsReader() throws Exception {
        try (ServerSocket deaf =
                        new ServerSocket(port(peer.getDataStreamAddress()), 1, InetAddress.getLoopbackAddress());
                FullQueue queue = FullQueue.of(deaf)) {
            DataStreamTransport transport = transport();
            Duration little = Duration.ofMillis(300);
            try (PeerTransport.Response patient = transport.send(PEER, Lane.SMALL, bytes("1"), CONNECT);
                    PeerTransport.Response impatient = transport.send(PEER, Lane.SMALL, bytes("2"), little)) {
                assertThat(patient.next(Duration.ofMillis(1)))
                        .as("no response yet")
                        .isNull();
                patient.close();
                assertThatThrownBy(() -> impatient.next(LONG))
                        .isInstanceOfSatisfying(
                                FetchException.class,
                                e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.UNREACHABLE))
                        .isNotInstanceOf(SilentPeerException.class)
                        .hasMessageContaining("within 300 ms");
            }
            assertThat(queue.size()).isPositive();
        }
    }

    /** Fills the server's queue with connections until the next one times out. */
    private record FullQueue(List<Socket> sockets) implements AutoCloseable {
        static FullQueue of(ServerSocket server) throws IOException {
            List<Socket> sockets = new ArrayList<>();
            try {
                while (true) {
                    Socket socket = new Socket();
                    sockets.add(socket);
                    socket.connect(server.getLocalSocketAddress(), 200);
                }
            } catch (SocketTimeoutException e) {
                return new FullQueue(sockets);
            }
        }

        int size() {
            return sockets.size();
        }

        @Override
        public void close() throws IOException {
            for (Socket socket : sockets) {
                socket.close();
            }
        }
    }

    /** A forged response may go on without end. Only closing the connection stops it. */
    @Test
    void aRejectedResponseEndsItsConnectionAndAClosedOneDoesNot() throws Exception {
        try (ServerSocket server =
                new ServerSocket(port(peer.getDataStreamAddress()), 5, InetAddress.getLoopbackAddress())) {
            server.setSoTimeout((int) LONG.toMillis());
            DataStreamTransport transport = transport();
            PeerTransport.Response closed = transport.send(PEER, Lane.SMALL, bytes("the first"), CONNECT);
            try (Socket first = server.accept()) {
                first.setSoTimeout((int) LONG.toMillis());
                readUntil(first, "the first");
                closed.close();
                PeerTransport.Response other = transport.send(PEER, Lane.SMALL, bytes("the second"), CONNECT);
                PeerTransport.Response rejected = transport.send(PEER, Lane.SMALL, bytes("the third"), CONNECT);
                readUntil(first, "the second");
                readUntil(first, "the third");
                assertThat(other.next(Duration.ofMillis(1))).isNull();

                rejected.reject();
                rejected.reject();

                first.getInputStream().readAllBytes(); // until the connection is closed
                assertThatThrownBy(() -> other.next(Duration.ofMillis(1)))
                        .isInstanceOfSatisfying(
                                FetchException.class,
                                e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.UNREACHABLE))
                        .isNotInstanceOf(SilentPeerException.class)
                        .hasMessageContaining("was closed");
                other.close();
            }
            PeerTransport.Response again = transport.send(PEER, Lane.SMALL, bytes("the fourth"), CONNECT);
            try (Socket second = server.accept()) {
                second.setSoTimeout((int) LONG.toMillis());
                readUntil(second, "the fourth");
            }
            again.close();
        }
    }

    /** A new client allocates direct memory for its event loops. */
    @Test
    void aConnectionThatLacksDirectMemoryFailsWithThatReason() throws Exception {
        Parameters failing = new Parameters() {
            private final AtomicBoolean isShort = new AtomicBoolean(true);

            @Override
            public <T> T get(String key, Class<T> type) {
                if (Thread.currentThread().getName().endsWith("-connector") && isShort.getAndSet(false)) {
                    throw new OutOfMemoryError("Cannot reserve 49152 bytes of direct buffer memory");
                }
                return super.get(key, type);
            }
        };
        DataConnections shared = new DataConnections("test", properties, failing, names, PATIENT);
        open.add(shared);
        long shortages = MemoryShortages.count();

        try (PeerTransport.Response response = ofNewGroup(shared).send(PEER, Lane.SMALL, bytes("?"), CONNECT)) {
            assertThatThrownBy(() -> response.next(LONG)).hasMessageContaining("direct buffer memory");
        }
        assertThat(MemoryShortages.count()).isGreaterThan(shortages);
    }

    /** A firewall may have forgotten it. */
    @Test
    void anIdleConnectionIsReplacedBeforeItsNextRequest() throws Exception {
        FetchConfig impatient = new FetchConfig(CONNECT, Duration.ofNanos(1), LONG, LONG, LONG);
        try (ServerSocket server =
                        new ServerSocket(port(peer.getDataStreamAddress()), 5, InetAddress.getLoopbackAddress());
                DataStreamTransport transport = new DataStreamTransport(groupId, id -> peer, connections(impatient))) {
            server.setSoTimeout((int) LONG.toMillis());
            PeerTransport.Response busy = transport.send(PEER, Lane.SMALL, bytes("the first"), CONNECT);
            try (Socket first = server.accept()) {
                first.setSoTimeout((int) LONG.toMillis());
                readUntil(first, "the first");
                PeerTransport.Response other = transport.send(PEER, Lane.SMALL, bytes("the second"), CONNECT);
                readUntil(first, "the second");
                busy.close();
                other.close();
                assertThat(isEndedByRequests(first, transport)).isTrue();
            }
        }
    }

    /** Needs several requests if the connection's thread releases a response late. */
    private static boolean isEndedByRequests(Socket socket, PeerTransport transport) throws Exception {
        socket.setSoTimeout(200);
        for (int i = 0; i < 50; i++) {
            try (var _ = transport.send(PEER, Lane.SMALL, bytes("?"), CONNECT)) {
                socket.getInputStream().readAllBytes();
                return true;
            } catch (SocketTimeoutException e) {
                // The connection is still open.
            }
        }
        return false;
    }

    /** Reads until {@code text} arrives, and ignores the bytes that Ratis adds. */
    private static void readUntil(Socket socket, String text) throws IOException {
        InputStream in = socket.getInputStream();
        StringBuilder read = new StringBuilder();
        while (read.indexOf(text) < 0) {
            int next = in.read();
            assertThat(next)
                    .as("connection closed before the request '%s'", text)
                    .isNotEqualTo(-1);
            read.append((char) next);
        }
    }

    /** A sender that gets null takes another connection. */
    @Test
    void aRetiredConnectionSendsNothingAndDoesNotSayThatThePeerIsOutOfReach() throws Exception {
        DataStreamConnection connection = new DataStreamConnection(
                "test", peer, Lane.SMALL, properties, new Parameters(), names, new SilenceLimit(LONG, LONG), () -> {});
        connection.retire();

        assertThat(connection.isUsable()).isFalse();
        assertThat(connection.send(new DataStreamConnection.Caller(groupId, new HashSet<>()), bytes("?"), CONNECT))
                .isNull();
    }

    @Test
    void namesThePeerThatHasNoDataStreamAddress() {
        peer = RaftPeer.newBuilder(peer).setDataStreamAddress((String) null).build();
        assertThatThrownBy(() -> transport().send(PEER, Lane.SMALL, bytes("?"), CONNECT))
                .isInstanceOfSatisfying(
                        FetchException.class, e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.UNREACHABLE))
                .isNotInstanceOf(SilentPeerException.class)
                .hasMessageContaining("of peer failed: it has no data stream address");
    }

    @Test
    void aStoppedPeerIsNotTakenForAMisconfiguredOne() {
        peer = RaftPeer.newBuilder(peer).setDataStreamAddress((String) null).build();
        Parameters parameters = new Parameters();
        new AddressBook(List.of(), member -> CompletableFuture.failedFuture(new IOException("Connection refused")))
                .installIn(parameters);
        DataConnections connections = new DataConnections("test", properties, parameters, names, PATIENT);
        open.add(connections);

        assertThatThrownBy(() -> ofNewGroup(connections).send(PEER, Lane.SMALL, bytes("?"), CONNECT))
                .hasMessage("The request for the data port of peer failed: Connection refused");
    }

    @Test
    void rejectsANodeThatIsNotAMember() {
        assertThatThrownBy(() -> transport().send(NodeId.of("stranger"), Lane.SMALL, bytes("?"), CONNECT))
                .isInstanceOfSatisfying(
                        FetchException.class, e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.UNREACHABLE))
                .isNotInstanceOf(SilentPeerException.class)
                .hasMessageContaining("stranger is not a member");
    }

    /** Otherwise two connections would stay open for each former member. */
    @Test
    void anIdleConnectionIsClosed() throws Exception {
        DataConnections shared = connections(new FetchConfig(CONNECT, Duration.ofMillis(1), LONG, LONG, LONG));
        ServerSocket server = listen();
        PeerTransport.Response response = ofNewGroup(shared).send(PEER, Lane.SMALL, bytes("the first"), CONNECT);
        Socket accepted = accept(server, "the first");
        shared.closeUnused();
        ofNewGroup(shared).send(PEER, Lane.SMALL, bytes("the second"), CONNECT);
        readUntil(accepted, "the second");
        response.close();
        ofGroups.forEach(DataStreamTransport::close);

        accepted.setSoTimeout(20);
        await().atMost(LONG).ignoreException(SocketTimeoutException.class).until(() -> {
            shared.closeUnused();
            return accepted.getInputStream().read(new byte[4096]) < 0;
        });
    }

    @Test
    void groupsShareAConnectionAndEndOnlyTheirOwnResponses() throws Exception {
        DataConnections shared = connections(PATIENT);
        ServerSocket server = listen();
        DataStreamTransport closing = ofNewGroup(shared);
        PeerTransport.Response closed = closing.send(PEER, Lane.SMALL, bytes("the first"), CONNECT);
        Socket accepted = accept(server, "the first");
        PeerTransport.Response forged = ofNewGroup(shared).send(PEER, Lane.SMALL, bytes("the second"), CONNECT);
        readUntil(accepted, "the second");
        DataStreamTransport staying = ofNewGroup(shared);
        PeerTransport.Response other = staying.send(PEER, Lane.SMALL, bytes("the third"), CONNECT);
        readUntil(accepted, "the third");

        closing.close();
        assertThatThrownBy(() -> closed.next(LONG)).hasMessageContaining("was closed");
        try (var _ = staying.send(PEER, Lane.SMALL, bytes("the fourth"), CONNECT)) {
            readUntil(accepted, "the fourth");
        }
        forged.reject();

        assertThat(other.next(Duration.ofMillis(1))).isNull();
        accepted.setSoTimeout(50);
        assertThatThrownBy(accepted.getInputStream()::readAllBytes).isInstanceOf(SocketTimeoutException.class);
        other.close();
        accepted.setSoTimeout((int) LONG.toMillis());
        accepted.getInputStream().readAllBytes(); // until the connection is closed
    }

    @Test
    void aConnectionForLargeResponsesServesOneGroupAtATime() throws Exception {
        DataConnections shared = connections(PATIENT);
        ServerSocket server = listen();
        PeerTransport.Response first =
                new DataStreamTransport(groupId, id -> peer, shared).send(PEER, Lane.BULK, bytes("the first"), CONNECT);
        Socket ofFirst = accept(server, "the first");
        ofNewGroup(shared).send(PEER, Lane.BULK, bytes("the second"), CONNECT);
        accept(server, "the second");

        DataStreamConnection used = shared.get(groupId, peer, Lane.BULK);
        first.close();
        await().atMost(LONG).until(() -> used.isIdleFor(Duration.ZERO));
        ofNewGroup(shared).send(PEER, Lane.BULK, bytes("the third"), CONNECT);

        readUntil(ofFirst, "the third");
    }

    private DataConnections connections(FetchConfig timeouts) {
        DataConnections shared = new DataConnections("test", properties, new Parameters(), names, timeouts);
        open.add(shared);
        return shared;
    }

    private DataStreamTransport ofNewGroup(DataConnections shared) {
        DataStreamTransport transport = new DataStreamTransport(RaftGroupId.randomId(), id -> peer, shared);
        ofGroups.add(transport);
        open.add(transport);
        return transport;
    }

    private ServerSocket listen() throws IOException {
        ServerSocket server = new ServerSocket(port(peer.getDataStreamAddress()), 5, InetAddress.getLoopbackAddress());
        open.add(server);
        server.setSoTimeout((int) LONG.toMillis());
        return server;
    }

    private Socket accept(ServerSocket server, String request) throws IOException {
        Socket accepted = server.accept();
        open.add(accepted);
        accepted.setSoTimeout((int) LONG.toMillis());
        readUntil(accepted, request);
        return accepted;
    }

    @Test
    void isOfNoUseOnceClosed() throws Exception {
        DataStreamTransport transport = transport();
        transport.close();
        transport.close();
        assertThatThrownBy(() -> transport.send(PEER, Lane.SMALL, bytes("?"), CONNECT))
                .isInstanceOfSatisfying(
                        FetchException.class, e -> assertThat(e.kind()).isEqualTo(FetchException.Kind.UNREACHABLE))
                .isNotInstanceOf(SilentPeerException.class)
                .hasMessageContaining("closed");
    }

    private DataStreamTransport transport() {
        DataStreamTransport transport = new DataStreamTransport(
                groupId, id -> id.equals(PEER) ? peer : null, connections(FetchConfig.defaults()));
        open.add(transport);
        return transport;
    }

    private void server(DataStreamApi responses) throws IOException {
        RaftConfigKeys.DataStream.setType(properties, SupportedDataStreamType.NETTY);
        RaftServerConfigKeys.setStorageDir(
                properties, List.of(directory.toFile().getAbsoluteFile()));
        GrpcConfigKeys.Server.setHost(properties, "127.0.0.1");
        GrpcConfigKeys.Server.setPort(properties, port(peer.getAddress()));
        NettyConfigKeys.DataStream.setHost(properties, "127.0.0.1");
        NettyConfigKeys.DataStream.setPort(properties, port(peer.getDataStreamAddress()));
        Parameters parameters = new Parameters();
        RaftServerConfigKeys.DataStream.setServerApiResolver(parameters, request -> responses);
        RaftServer server = RaftServer.newBuilder()
                .setServerId(peer.getId())
                .setGroup(RaftGroup.valueOf(groupId, peer))
                .setStateMachine(new BaseStateMachine())
                .setProperties(properties)
                .setParameters(parameters)
                .setOption(RaftStorage.StartupOption.RECOVER)
                .build();
        open.add(server);
        server.start();
    }

    private static int port(String address) {
        return Integer.parseInt(address.substring(address.indexOf(':') + 1));
    }

    private static void send(WritableByteChannel stream, ByteBuffer message) throws IOException {
        assertThat(stream.write(message)).isEqualTo(message.remaining());
    }

    private static String text(PeerTransport.Response response) throws FetchException, InterruptedException {
        try (PeerTransport.Packet packet = response.next(LONG)) {
            return StandardCharsets.UTF_8.decode(packet.buffers().get(0)).toString();
        }
    }

    private static ByteBuffer bytes(String text) {
        return ByteBuffer.wrap(text.getBytes(StandardCharsets.UTF_8));
    }

    private static void awaitQuietly(CountDownLatch latch) {
        try {
            assertThat(latch.await(30, TimeUnit.SECONDS)).isTrue();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
