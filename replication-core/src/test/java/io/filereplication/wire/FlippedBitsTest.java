package io.filereplication.wire;

import static org.assertj.core.api.Assertions.anyOf;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Attributes;
import io.filereplication.CommandPort.Attempt;
import io.filereplication.CommandPort.Command;
import io.filereplication.CommandPort.Outcome;
import io.filereplication.CommandPort.Reply;
import io.filereplication.FilePath;
import io.filereplication.FileToHold;
import io.filereplication.HoldAnswer;
import io.filereplication.NodeId;
import io.filereplication.Sha256;
import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * The receiver rejects a message of any kind if one of its bits is flipped. A new kind does not compile without a case.
 */
class FlippedBitsTest {
    private static final int FILE_BYTES = 10;
    private static final SnapshotId SNAPSHOT = new SnapshotId(3, 120);

    private final Wired wired = new Wired();

    /**
     * A genuine message, and the end that expects it.
     *
     * @param unsignedBytes the data at the end of a frame. Its digest covers them, as {@code FetchAdversaryTest} shows
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared
    private record Delivery(byte[] message, int unsignedBytes, Receiver receiver) {
        Delivery(ByteBuffer message, Receiver receiver) {
            this(Wired.copy(message), 0, receiver);
        }
    }

    private interface Receiver {
        void receive(ByteBuffer message) throws WireException;
    }

    /** The genuine message comes last, so the rejected ones must have left no state. */
    @ParameterizedTest
    @EnumSource
    void everyFlippedBitIsRejected(MessageKind kind) throws WireException {
        for (Delivery delivery : deliveriesOf(kind)) {
            byte[] genuine = delivery.message();
            assertThat(ServerSessions.kindOf(ByteBuffer.wrap(genuine))).isEqualTo(kind);
            int unproven = wired.server.unproven();
            Map<NodeId, Integer> proven = wired.server.provenByNode();

            for (int bit = 0; bit < (genuine.length - delivery.unsignedBytes()) * 8; bit++) {
                byte[] flipped = genuine.clone();
                flipped[bit / 8] ^= (byte) (1 << (bit % 8));
                assertThatThrownBy(() -> delivery.receiver().receive(ByteBuffer.wrap(flipped)), "bit %d", bit)
                        .is(anyOf(Wired.ofKind(WireException.Kind.FORGED), Wired.ofKind(WireException.Kind.MALFORMED)));
            }

            assertThat(wired.server.unproven()).isEqualTo(unproven);
            assertThat(wired.server.provenByNode()).isEqualTo(proven);
            if (kind == MessageKind.UNPROVEN) {
                assertThatThrownBy(() -> delivery.receiver().receive(ByteBuffer.wrap(genuine)))
                        .is(Wired.ofKind(WireException.Kind.SESSION_REJECTED));
            } else {
                delivery.receiver().receive(ByteBuffer.wrap(genuine));
            }
        }
    }

    private List<Delivery> deliveriesOf(MessageKind kind) throws WireException {
        ClientHandshake handshake = wired.hello();
        ClientSession session = wired.connect();
        return switch (kind) {
            case HELLO -> List.of(new Delivery(handshake.hello(), wired.server::handleHello));
            case HELLO_ANSWER ->
                List.of(new Delivery(wired.server.handleHello(handshake.hello()).response(), handshake::complete));
            case UNPROVEN ->
                List.of(
                        new Delivery(Unproven.message(), handshake::complete),
                        response(MessageKind.REQUEST, 0, (sealer, out) -> out.put(Unproven.message())));
            case REQUEST ->
                List.of(
                        new Delivery(Wired.request(session), wired.server::open),
                        new Delivery(
                                session.command(new Command("db/", new byte[3], Attempt.FIRST, Duration.ZERO))
                                        .message(),
                                wired.server::open));
            case REPLY ->
                List.of(new Delivery(
                        Wired.sealer(1).reply(Reply.of(Outcome.NOT_APPLIED, "busy")),
                        message -> new ResponseReader(
                                        Wired.sealer(1).keys, 1, MessageKind.REQUEST, Protocol.WHOLE_REQUEST, List.of())
                                .next(new PacketReader(List.of(message)))));
            case HOLD ->
                List.of(new Delivery(session.hold(List.of(inlineFile())).message(), wired.server::open));
            case SNAPSHOTS -> List.of(new Delivery(session.snapshots(SNAPSHOT).message(), wired.server::open));
            case ACKNOWLEDGEMENT -> List.of(response(MessageKind.REQUEST, 0, FlippedBitsTest::acknowledge));
            case FRAME -> List.of(response(MessageKind.REQUEST, 1, FlippedBitsTest::sendFrame));
            case TRAILER -> List.of(response(MessageKind.REQUEST, 2, ResponseSealer::trailer));
            case WAIT -> List.of(response(MessageKind.REQUEST, 0, ResponseSealer::waiting));
            case REFUSAL ->
                List.of(
                        response(MessageKind.REQUEST, 0, (sealer, out) -> sealer.refusal(out, 0, RefusalCode.BUSY)),
                        response(MessageKind.HOLD, 0, (sealer, out) -> sealer.rejectAll(out, RefusalCode.BUSY)),
                        response(MessageKind.SNAPSHOTS, 0, (sealer, out) -> sealer.rejectAll(out, RefusalCode.BUSY)));
            case HELD ->
                List.of(response(
                        MessageKind.HOLD,
                        0,
                        (sealer, out) -> out.put(sealer.held(List.of(HoldAnswer.held(4, FILE_BYTES))))));
            case OFFERED -> {
                SnapshotOffer offer = new SnapshotOffer(SNAPSHOT, Wired.sha256(5), 80, 1 << 20);
                yield List.of(
                        response(MessageKind.SNAPSHOTS, 0, (sealer, out) -> out.put(sealer.offered(List.of(offer)))));
            }
        };
    }

    private static FileToHold inlineFile() {
        ByteBuffer bytes = ByteBuffer.wrap(Wired.bytes(FILE_BYTES, 42));
        Attributes attributes = Attributes.of(Map.of("key", "value"));
        return new FileToHold(
                FilePath.of("a"), Wired.sha256(3), FILE_BYTES, attributes, true, false, 0, Instant.EPOCH, bytes);
    }

    private static void acknowledge(ResponseSealer sealer, ByteBuffer out) {
        sealer.acknowledgement(out, 0, 0, FILE_BYTES, Sha256.OF_EMPTY);
    }

    private static void sendFrame(ResponseSealer sealer, ByteBuffer out) {
        sealer.frameHeader(out, 0, 0, FILE_BYTES, Wired.sha256(3));
        out.put(Wired.bytes(FILE_BYTES, 42));
    }

    /** A message that follows the first {@code earlier} messages of the transfer of one file. */
    private static Delivery response(MessageKind request, int earlier, BiConsumer<ResponseSealer, ByteBuffer> write) {
        List<BiConsumer<ResponseSealer, ByteBuffer>> transfer =
                List.of(FlippedBitsTest::acknowledge, FlippedBitsTest::sendFrame);
        ResponseSealer sealer = Wired.sealer(1);
        ByteBuffer before = ByteBuffer.allocate(1_000);
        transfer.subList(0, earlier).forEach(each -> each.accept(sealer, before));
        before.flip();
        ByteBuffer out = ByteBuffer.allocate(1_000);
        write.accept(sealer, out);
        out.flip();

        int unsignedBytes = ServerSessions.kindOf(out) == MessageKind.FRAME ? FILE_BYTES : 0;
        List<WantedRange> items = request == MessageKind.REQUEST ? List.of(Wired.wanted("a", FILE_BYTES)) : List.of();
        return new Delivery(Wired.copy(out), unsignedBytes, message -> {
            // A reader is discarded after a failure, so each attempt needs its own.
            ResponseReader reader = new ResponseReader(sealer.keys, 1, request, 1, items);
            Wired.read(reader, List.of(Wired.copy(before)));
            reader.next(new PacketReader(List.of(message)));
        });
    }
}
