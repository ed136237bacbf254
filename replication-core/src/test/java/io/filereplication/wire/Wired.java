package io.filereplication.wire;

import io.filereplication.FilePath;
import io.filereplication.GroupId;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.wire.KeySchedule.Ends;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import javax.crypto.spec.SecretKeySpec;
import org.assertj.core.api.Condition;

/** Two nodes that exchange messages by hand, for tests of the protocol. */
final class Wired {
    static final GroupId GROUP = GroupId.of("00112233-4455-6677-8899-aabbccddeeff");
    static final NodeId CLIENT = NodeId.of("n1");
    static final NodeId SERVER = NodeId.of("n2");
    static final String CLUSTER = "c";
    static final byte[] SECRET = bytes(32, 1);
    private static final SessionKeys KEYS = keys(10);

    final AtomicLong now = new AtomicLong(99);
    final Credentials client = credentials(CLIENT);
    final Set<NodeId> members = new HashSet<>(Set.of(CLIENT, SERVER, NodeId.of("m1")));
    final Random random = new Random(1);
    ServerSessions server = newServer();

    static byte[] bytes(int count, int value) {
        byte[] bytes = new byte[count];
        Arrays.fill(bytes, (byte) value);
        return bytes;
    }

    static Credentials credentials(NodeId self) {
        return new Credentials(ClusterSecrets.of("k1", SECRET), CLUSTER, GROUP, self);
    }

    ServerSessions newServer() {
        return new ServerSessions(credentials(SERVER), () -> members, now::get, random);
    }

    void pass(long seconds) {
        now.addAndGet(TimeUnit.SECONDS.toNanos(seconds));
    }

    ClientHandshake hello() {
        return hello(client);
    }

    ClientHandshake hello(Credentials credentials) {
        return new ClientHandshake(credentials, SERVER, random);
    }

    /** Opens a session that is not proven yet. */
    ClientSession connect() throws WireException {
        ClientHandshake handshake = hello();
        return handshake.complete(server.handleHello(handshake.hello()).response());
    }

    static WantedRange wanted(String path, int bytes) {
        return new WantedRange(FilePath.of(path), sha256(3), bytes, 0, bytes, false);
    }

    static Sha256 sha256(int value) {
        return Sha256.of(bytes(32, value));
    }

    static ByteBuffer request(ClientSession session) {
        return session.request(List.of(wanted("a/b", 10))).message();
    }

    static byte[] copy(ByteBuffer message) {
        byte[] copy = new byte[message.remaining()];
        message.duplicate().get(copy);
        return copy;
    }

    /** Returns session keys without a handshake. */
    static SessionKeys keys(int seed) {
        Ends ends = new Ends(CLUSTER, GROUP, CLIENT, SERVER);
        return new KeySchedule(new ClusterSecret("k1", SECRET), ends)
                .sessionKeys(4, bytes(32, seed), bytes(32, seed + 1), new SessionId(5, 6));
    }

    /** Returns the client's side of a session without a handshake. */
    static ClientSession session(int version, SessionId id, SessionKeys keys) {
        Map<MessageKind, SecretKeySpec> same =
                SessionKeys.KINDS.stream().collect(Collectors.toMap(kind -> kind, keys::key));
        return new ClientSession(new ClusterSecret("k1", SECRET), new SessionKeys(id, version, same), version);
    }

    static ResponseSealer sealer(long counter) {
        return new ResponseSealer(KEYS, counter);
    }

    static ResponseReader reader(long counter, List<WantedRange> items) {
        return new ResponseReader(KEYS, counter, MessageKind.REQUEST, items.size(), items);
    }

    /** The requested files that {@link #answer} answers. */
    static final List<WantedRange> TWO_FILES = List.of(wanted("a", 10), wanted("b", 20));

    /** Returns the separate messages of a complete answer to {@link #TWO_FILES}. */
    static List<byte[]> answer(long counter) {
        ResponseSealer sealer = sealer(counter);
        List<byte[]> messages = new ArrayList<>();
        ByteBuffer out = ByteBuffer.allocate(1_000);
        sealer.acknowledgement(out, 0, 0, 10, Sha256.OF_EMPTY);
        take(out, messages);
        sealer.frameHeader(out, 0, 0, 10, sha256(4));
        out.put(bytes(10, 42));
        take(out, messages);
        sealer.waiting(out);
        take(out, messages);
        sealer.acknowledgement(out, 1, 0, 20, Sha256.OF_EMPTY);
        take(out, messages);
        sealer.frameHeader(out, 1, 0, 20, sha256(5));
        out.put(bytes(20, 43));
        take(out, messages);
        sealer.trailer(out);
        take(out, messages);
        return messages;
    }

    private static void take(ByteBuffer out, List<byte[]> messages) {
        messages.add(copy(out.flip()));
        out.clear();
    }

    /** Returns {@code message} with the tag of a peer that has the keys of {@link #sealer}. */
    static byte[] tagged(MessageKind kind, byte[] message) {
        ByteBuffer out =
                ByteBuffer.allocate(message.length + Protocol.TAG_BYTES).put(message);
        KEYS.tagger(kind).update(out, 0, message.length).finish(out);
        return out.array();
    }

    /** Reads all messages from the packets. */
    static List<ResponseMessage> read(ResponseReader reader, List<byte[]> packets) throws WireException {
        List<ResponseMessage> read = new ArrayList<>();
        for (byte[] packet : packets) {
            PacketReader messages = new PacketReader(List.of(ByteBuffer.wrap(packet)));
            while (messages.hasNext()) {
                read.add(reader.next(messages));
            }
        }
        return read;
    }

    /** Matches a {@link WireException} of this kind. */
    static Condition<Throwable> ofKind(WireException.Kind kind) {
        return new Condition<>(
                e -> e instanceof WireException failure && failure.kind() == kind, "of the kind %s", kind);
    }
}
