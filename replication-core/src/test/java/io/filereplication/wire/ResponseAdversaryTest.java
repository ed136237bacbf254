package io.filereplication.wire;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.Sha256;
import io.filereplication.wire.WireException.Kind;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * An attacker between the nodes changes one of the six messages in an answer: acknowledgement, frame, wait,
 * acknowledgement, frame, trailer. The client accepts the messages before the attack and refuses the changed one.
 */
class ResponseAdversaryTest {
    private static final long COUNTER = 3;
    /** Size of each kind of message, without the data of a frame. */
    private static final Map<MessageKind, Integer> BYTES = Map.of(
            MessageKind.ACKNOWLEDGEMENT, 120,
            MessageKind.REFUSAL, 74,
            MessageKind.FRAME, 116,
            MessageKind.WAIT, 72,
            MessageKind.TRAILER, 80);

    private static void assertRejectedAt(int index, List<byte[]> packets, ProofFailure reason) throws WireException {
        Kind type = reason == ProofFailure.MALFORMED ? Kind.MALFORMED : Kind.FORGED;
        assertRejectedAt(index, packets, type, reason);
    }

    private static void assertRejectedAt(int index, List<byte[]> packets, Kind type, ProofFailure reason)
            throws WireException {
        assertThat(Wired.read(Wired.reader(COUNTER, Wired.TWO_FILES), Wired.answer(COUNTER)))
                .hasSize(6);
        ResponseReader reader = Wired.reader(COUNTER, Wired.TWO_FILES);
        Wired.read(reader, packets.subList(0, index));
        assertThatThrownBy(() -> Wired.read(reader, packets.subList(index, index + 1)))
                .is(Wired.ofKind(type))
                .isInstanceOfSatisfying(
                        WireException.class, e -> assertThat(e.proofFailure()).isEqualTo(reason));
        ResponseReader again = Wired.reader(COUNTER, Wired.TWO_FILES);
        Wired.read(again, Wired.answer(COUNTER));
        assertThat(again.isOver()).isTrue();
    }

    @Test
    void aValidResponseIsReadFromASinglePacket() throws WireException {
        ByteArrayOutputStream joined = new ByteArrayOutputStream();
        Wired.answer(COUNTER).forEach(joined::writeBytes);
        List<ResponseMessage> messages =
                Wired.read(Wired.reader(COUNTER, Wired.TWO_FILES), List.of(joined.toByteArray()));

        assertThat(messages).hasSize(6);
        assertThat(messages.get(0)).isEqualTo(new ResponseMessage.Acknowledged(0, Sha256.OF_EMPTY));
        assertThat(messages.get(1)).isInstanceOfSatisfying(ResponseMessage.Frame.class, frame -> {
            assertThat(frame.length()).isEqualTo(10);
            assertThat(frame.prefixAtEnd()).isEqualTo(Wired.sha256(4));
            assertThat(frame.data()).containsExactly(ByteBuffer.wrap(Wired.bytes(10, 42)));
        });
        assertThat(messages.get(5)).isEqualTo(new ResponseMessage.Trailer());
    }

    @Test
    void aPacketMayBeSplitIntoBuffersAnywhere() throws WireException {
        ByteArrayOutputStream joined = new ByteArrayOutputStream();
        Wired.answer(COUNTER).forEach(joined::writeBytes);
        byte[] all = joined.toByteArray();
        for (int cut = 1; cut < all.length; cut += 7) {
            PacketReader packet = new PacketReader(List.of(
                    ByteBuffer.wrap(all, 0, cut / 2),
                    ByteBuffer.wrap(all, cut / 2, cut - cut / 2),
                    ByteBuffer.wrap(all, cut, all.length - cut)));
            ResponseReader reader = Wired.reader(COUNTER, Wired.TWO_FILES);
            while (packet.hasNext()) {
                reader.next(packet);
            }
            assertThat(reader.isOver()).isTrue();
        }
    }

    /**
     * The tag of a frame does not cover its data. The digest in the frame does, and {@code FetchAdversaryTest} flips
     * its bits.
     */
    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 3, 4, 5})
    void everyFlippedBitIsRejectedAtItsMessage(int index) throws WireException {
        byte[] message = Wired.answer(COUNTER).get(index);
        boolean frame = index == 1 || index == 4;
        int covered = frame ? Protocol.FRAME_HEADER_BYTES : message.length;
        for (int bit = 0; bit < covered * 8; bit++) {
            List<byte[]> packets = Wired.answer(COUNTER);
            packets.get(index)[bit / 8] ^= (byte) (1 << bit % 8);
            assertRejectedAt(index, packets, reasonOf(packets.get(index), bit / 8));
        }
    }

    /** A changed message is malformed if its format is invalid, and forged otherwise. */
    private static ProofFailure reasonOf(byte[] changed, int at) {
        boolean none = at < 5 || (at == 5 && !couldBe(MessageKind.of(changed[5] & 0xff), changed.length));
        return none ? ProofFailure.MALFORMED : ProofFailure.ANSWER_TAG;
    }

    private static boolean couldBe(@Nullable MessageKind kind, int bytes) {
        Integer least = kind == null ? null : BYTES.get(kind);
        return least != null && least <= bytes;
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 3, 4, 5})
    void everyTruncationIsRejectedAtItsMessage(int index) throws WireException {
        int length = Wired.answer(COUNTER).get(index).length;
        for (int cut = 1; cut < length; cut++) {
            List<byte[]> packets = Wired.answer(COUNTER);
            packets.set(index, Arrays.copyOf(packets.get(index), cut));
            assertRejectedAt(index, packets, ProofFailure.MALFORMED);
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 3, 4})
    void aDroppedMessageIsDetectedAtTheNextMessage(int index) throws WireException {
        List<byte[]> packets = Wired.answer(COUNTER);
        packets.remove(index);
        assertRejectedAt(index, packets, ProofFailure.ANSWER_PLACE);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 3, 4, 5})
    void aRepeatedMessageIsRejected(int index) throws WireException {
        List<byte[]> packets = Wired.answer(COUNTER);
        packets.add(index, packets.get(index));
        assertRejectedAt(index + 1, packets, ProofFailure.ANSWER_PLACE);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 3, 4})
    void reorderedMessagesAreRejected(int index) throws WireException {
        List<byte[]> packets = Wired.answer(COUNTER);
        packets.add(index, packets.remove(index + 1));
        assertRejectedAt(index, packets, ProofFailure.ANSWER_PLACE);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2, 3, 4, 5})
    void aMessageOfAnotherResponseIsRejected(int index) throws WireException {
        List<byte[]> packets = Wired.answer(COUNTER);
        packets.set(index, Wired.answer(COUNTER + 1).get(index));
        assertRejectedAt(index, packets, ProofFailure.ANSWER_PLACE);
    }

    @Test
    void theUniformRejectionIsValidOnlyAsTheFirstMessage() throws WireException {
        byte[] unproven = Wired.copy(Unproven.message());
        assertRejectedAt(0, List.of(unproven), Kind.SESSION_REJECTED, ProofFailure.MALFORMED);
        List<byte[]> packets = new ArrayList<>(Wired.answer(COUNTER));
        packets.add(1, unproven);
        assertRejectedAt(1, packets, ProofFailure.MALFORMED);
    }

    @Test
    void aMessageAfterTheTrailerIsRejected() throws WireException {
        List<byte[]> packets = Wired.answer(COUNTER);
        ResponseSealer sealer = Wired.sealer(COUNTER);
        ByteBuffer out = ByteBuffer.allocate(2_000);
        for (int i = 0; i < 7; i++) {
            out.clear();
            sealer.waiting(out);
        }
        packets.add(Wired.copy(out.flip()));
        assertRejectedAt(6, packets, ProofFailure.ANSWER_PLACE);
    }

    @Test
    void anAuthenticPeerCannotBreakTheOrderOfAResponse() throws WireException {
        ByteBuffer out = ByteBuffer.allocate(2_000);
        ResponseSealer early = Wired.sealer(COUNTER);
        early.trailer(out);
        assertMalformed(out);

        out.clear();
        ResponseSealer wrongItem = Wired.sealer(COUNTER);
        wrongItem.acknowledgement(out, 1, 0, 20, Sha256.OF_EMPTY);
        assertMalformed(out);

        out.clear();
        ResponseSealer wrongRange = Wired.sealer(COUNTER);
        wrongRange.acknowledgement(out, 0, 0, 11, Sha256.OF_EMPTY);
        assertMalformed(out);

        out.clear();
        ResponseSealer noAcknowledgement = Wired.sealer(COUNTER);
        noAcknowledgement.frameHeader(out, 0, 0, 10, Sha256.OF_EMPTY);
        assertMalformed(out.put(new byte[10]));

        for (int length : new int[] {-1, 0, 9, 11, Integer.MAX_VALUE, Integer.MIN_VALUE}) {
            out.clear();
            ResponseSealer wrongLength = Wired.sealer(COUNTER);
            wrongLength.acknowledgement(out, 0, 0, 10, Sha256.OF_EMPTY);
            wrongLength.frameHeader(out, 0, 0, length, Sha256.OF_EMPTY);
            assertMalformed(out.put(new byte[20]));
        }
        out.clear();
        ResponseSealer refusesTwice = Wired.sealer(COUNTER);
        refusesTwice.refusal(out, 0, RefusalCode.BUSY);
        refusesTwice.refusal(out, 0, RefusalCode.BUSY);
        assertMalformed(out);
    }

    private static void assertMalformed(ByteBuffer messages) throws WireException {
        assertRejectedAt(0, List.of(Wired.copy(messages.flip())), ProofFailure.MALFORMED);
    }

    @Test
    void aFileMayBeRejectedAfterItsAcknowledgement() throws WireException {
        ByteBuffer out = ByteBuffer.allocate(2_000);
        ResponseSealer sealer = Wired.sealer(COUNTER);
        sealer.acknowledgement(out, 0, 0, 10, Sha256.OF_EMPTY);
        sealer.refusal(out, 0, RefusalCode.FILE_NOT_HERE);
        sealer.refusal(out, 1, RefusalCode.BAD_OFFSET);
        sealer.trailer(out);
        ResponseReader reader = Wired.reader(COUNTER, Wired.TWO_FILES);

        assertThat(Wired.read(reader, List.of(Wired.copy(out.flip()))))
                .containsExactly(
                        new ResponseMessage.Acknowledged(0, Sha256.OF_EMPTY),
                        new ResponseMessage.Rejected(0, RefusalCode.FILE_NOT_HERE),
                        new ResponseMessage.Rejected(1, RefusalCode.BAD_OFFSET),
                        new ResponseMessage.Trailer());
        assertThat(reader.isOver()).isTrue();
    }

    @Test
    void knownRejectionCodesAreDecodedAndUnknownOnesAreNull() throws WireException {
        assertThat(RefusalCode.of(0)).isNull();
        assertThat(RefusalCode.of(10)).isNull();
        assertThat(RefusalCode.of(65_535)).isNull();
        for (RefusalCode code : RefusalCode.values()) {
            assertThat(RefusalCode.of(code.number())).isEqualTo(code);
        }
        ByteBuffer out = ByteBuffer.allocate(200);
        Wired.sealer(COUNTER).rejectAll(out, RefusalCode.NOT_MEMBER);
        ResponseReader reader = Wired.reader(COUNTER, Wired.TWO_FILES);
        assertThat(Wired.read(reader, List.of(Wired.copy(out.flip()))))
                .containsExactly(new ResponseMessage.AllRejected(RefusalCode.NOT_MEMBER));
        assertThat(reader.isOver()).isTrue();
    }
}
