package io.filereplication.wire;

import static org.assertj.core.api.Assertions.assertThat;

import io.filereplication.FileEntry;
import io.filereplication.NodeId;
import io.filereplication.loopback.SampleFiles;
import io.filereplication.loopback.ServingNode;
import io.filereplication.serve.ServeCapacity;
import io.filereplication.serve.ServeConfig;
import io.filereplication.serve.ServeStats;
import io.filereplication.time.ManualScheduler;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;

/** A complete server node, and a member with proven sessions. Attacks on a server must leave this state unchanged. */
abstract class ServerAdversaryFixture {
    static final int MIB = 1 << 20;
    static final NodeId CLIENT = NodeId.of("n1");
    static final NodeId SERVER = NodeId.of("n2");

    final ManualScheduler scheduler = new ManualScheduler();
    final ServingNode node = new ServingNode(SERVER, Set.of(CLIENT, SERVER), ServeConfig.defaults(), scheduler);
    final Random random = new Random(3);
    final byte[] content = SampleFiles.content(1, 2 * MIB + 10);
    final FileEntry entry = node.hold("a/b", 5, content);
    ClientSession session;
    /** The hello that opened {@link #session}. */
    byte[] hello;

    /** Opens as many sessions as a node may have, so that one more replaces the oldest. */
    @BeforeEach
    void connect() throws Exception {
        for (int i = 0; i < ServerSessions.MAX_PROVEN_PER_NODE; i++) {
            connectAnew();
            assertValidRequestIsServed();
        }
    }

    void connectAnew() throws IOException, WireException {
        ClientHandshake handshake = new ClientHandshake(ServingNode.credentials(CLIENT), SERVER, random);
        hello = Wired.copy(handshake.hello());
        session = handshake.complete(serve(hello).get(0));
    }

    List<ByteBuffer> serve(byte[] message) throws IOException {
        List<ByteBuffer> packets = new ArrayList<>();
        node.server()
                .serve(
                        ByteBuffer.wrap(message).asReadOnlyBuffer(),
                        packet -> packets.add(ByteBuffer.allocate(packet.remaining())
                                .put(packet)
                                .flip()));
        return packets;
    }

    WantedRange wanted() {
        return WantedRange.of(entry, 0, MIB);
    }

    List<ResponseMessage> exchange(WantedRange range) throws IOException, WireException {
        ClientSession.Request request = session.request(List.of(range));
        List<ResponseMessage> answer = new ArrayList<>();
        for (ByteBuffer packet : serve(Wired.copy(request.message()))) {
            PacketReader messages = new PacketReader(List.of(packet));
            while (messages.hasNext()) {
                answer.add(request.response().next(messages));
            }
        }
        return answer;
    }

    void assertValidRequestIsServed() throws IOException, WireException {
        assertThat(exchange(wanted())).hasSize(3);
    }

    /** Checks that nothing is left, and that honest requests succeed in the current session and in a new one. */
    void assertAllIsAsIn(State before) throws IOException, WireException {
        assertNothingIsLeft(before);
        assertValidRequestIsServed();
        assertNothingIsLeft(before);
        connectAnew();
        assertValidRequestIsServed();
        assertNothingIsLeft(before);
    }

    /** Checks that the attack has left nothing. Threads of other tests may have ended meanwhile. */
    void assertNothingIsLeft(State before) {
        State now = state();
        assertThat(now.threads()).isSubsetOf(before.threads());
        assertThat(now).usingRecursiveComparison().ignoringFields("threads").isEqualTo(before);
    }

    /** State that an attack must not change. */
    record State(ServeCapacity.Usage usage, int proven, int unproven, int openFiles, int tasks, Set<Thread> threads) {
        State with(int provenSessions, int unprovenSessions) {
            return new State(usage, provenSessions, unprovenSessions, openFiles, tasks, threads);
        }
    }

    State state() {
        ServeStats stats = node.server().stats();
        return new State(
                node.capacity.usage(),
                stats.provenSessions(),
                stats.unprovenSessions(),
                node.files.openFiles(),
                scheduler.pending(),
                Thread.getAllStackTraces().keySet());
    }
}
