package io.filereplication.wire;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.SnapshotId;
import io.filereplication.SnapshotOffer;
import io.filereplication.wire.WireException.Kind;
import java.util.Arrays;
import java.util.List;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A question for snapshots and its answer have exactly one valid encoding. Others are refused, even with a valid tag.
 */
class SnapshotCodecTest {
    private static final SessionId ID = new SessionId(5, 6);
    private static final List<SnapshotOffer> MAX_OFFERS =
            LongStream.range(0, 16).mapToObj(SnapshotCodecTest::offer).toList();

    private static SnapshotOffer offer(long index) {
        return new SnapshotOffer(new SnapshotId(3, index), Wired.sha256(7), Long.MAX_VALUE, 0);
    }

    static Stream<Arguments> questions() {
        return Stream.of(
                Arguments.of("nothing is needed", null),
                Arguments.of("the very first entry is needed", new SnapshotId(0, 0)),
                Arguments.of("the last possible entry is needed", new SnapshotId(Long.MAX_VALUE, Long.MAX_VALUE)));
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("questions")
    void aRequestArrivesWithItsLease(String name, SnapshotId needed) throws WireException {
        Wired wired = new Wired();
        ProvenRequest heard =
                wired.server.open(wired.connect().snapshots(needed).message());
        assertThat(heard.kind()).isEqualTo(MessageKind.SNAPSHOTS);
        assertThat(heard.lease()).isEqualTo(needed);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 16})
    void aResponseArrivesWithAllOffers(int offers) throws WireException {
        List<SnapshotOffer> sent = MAX_OFFERS.subList(0, offers);
        ClientSession.Request request = snapshotsRequest();
        assertThat(Wired.read(request.response(), List.of(Wired.copy(sealer().offered(sent)))))
                .containsExactly(new ResponseMessage.Offered(sent));
        assertThat(request.response().isOver()).isTrue();
    }

    @Test
    void moreThanSixteenOffersCannotBeEncoded() {
        List<SnapshotOffer> tooMany =
                LongStream.range(0, 17).mapToObj(SnapshotCodecTest::offer).toList();
        assertThatThrownBy(() -> sealer().offered(tooMany)).hasMessageContaining("17 snapshots");
    }

    private static ClientSession.Request snapshotsRequest() {
        return Wired.session(4, ID, Wired.keys(10)).snapshots(null);
    }

    /** Seals the answer to the first request of the session. */
    private static ResponseSealer sealer() {
        return Wired.sealer(1);
    }

    interface Edit {
        byte[] of(byte[] message);
    }

    private static Edit set(int at, int value) {
        return message -> {
            message[at] = (byte) value;
            return message;
        };
    }

    static Stream<Arguments> malformedResponses() {
        int offer = Protocol.RESPONSE_HEADER_BYTES + 1;
        return Stream.of(
                Arguments.of("about a file", set(7, 0)),
                Arguments.of("17 offers", (Edit)
                        message -> set(offer - 1, 17).of(Arrays.copyOf(message, offer + 17 * 64))),
                Arguments.of("255 offers", set(offer - 1, 255)),
                Arguments.of("more offers than there are", set(offer - 1, 3)),
                Arguments.of("a negative term", set(offer, 0x80)),
                Arguments.of("a negative index", set(offer + 8, 0x80)),
                Arguments.of("a list of a negative size", set(offer + 48, 0x80)),
                Arguments.of("files of a negative size", set(offer + 56, 0x80)),
                Arguments.of("no number of offers", (Edit) message -> Arrays.copyOf(message, offer - 1)),
                Arguments.of("half an offer", (Edit) message -> Arrays.copyOf(message, offer + 32)));
    }

    /** A member that has the keys sends an answer that makes no sense. */
    @ParameterizedTest(name = "{0}")
    @MethodSource("malformedResponses")
    void aMalformedResponseIsRejected(String name, Edit edit) {
        byte[] honest = Wired.copy(sealer().offered(MAX_OFFERS.subList(0, 2)));
        byte[] edited = edit.of(Arrays.copyOf(honest, honest.length - Protocol.TAG_BYTES));
        byte[] authentic = Wired.tagged(MessageKind.OFFERED, edited);

        assertThatThrownBy(() -> Wired.read(snapshotsRequest().response(), List.of(authentic)))
                .is(Wired.ofKind(Kind.MALFORMED));
    }

    @Test
    void everyFlippedBitOfAResponseIsRejected() {
        byte[] honest = Wired.copy(sealer().offered(MAX_OFFERS.subList(0, 2)));
        for (int bit = 0; bit < honest.length * 8; bit++) {
            byte[] flipped = honest.clone();
            flipped[bit / 8] ^= (byte) (1 << bit % 8);
            assertThatThrownBy(() -> Wired.read(snapshotsRequest().response(), List.of(flipped)))
                    .isInstanceOf(WireException.class);
        }
    }

    /** Otherwise a server could end a transfer with such a message. */
    @Test
    void offersInResponseToAFileRequestAreMalformed() {
        byte[] offers = Wired.copy(sealer().offered(MAX_OFFERS));
        ResponseReader ofBytes = Wired.reader(1, Wired.TWO_FILES);
        assertThatThrownBy(() -> Wired.read(ofBytes, List.of(offers))).is(Wired.ofKind(Kind.MALFORMED));
    }
}
