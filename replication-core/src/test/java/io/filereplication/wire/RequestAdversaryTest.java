package io.filereplication.wire;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.FilePath;
import io.filereplication.wire.WireException.Kind;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Attacks by somebody between the nodes, and by a node that knows the secret and lies. The server accepts honest
 * messages before and after each attack, and its sessions stay the same.
 */
class RequestAdversaryTest {
    private static final int HEADER = 32;

    private final Wired wired = new Wired();
    private ClientSession session;

    @BeforeEach
    void connect() throws WireException {
        session = wired.connect();
        wired.server.open(Wired.request(session));
    }

    private byte[] fresh() {
        return Wired.copy(Wired.request(session));
    }

    private void assertRejected(UnaryOperator<byte[]> attack, Kind reason) throws WireException {
        wired.server.open(ByteBuffer.wrap(fresh()));
        int proven = ProvenSessions.of(wired.server);
        int unproven = wired.server.unproven();
        ByteBuffer attacked = ByteBuffer.wrap(attack.apply(fresh()));
        assertThatThrownBy(() -> wired.server.open(attacked)).is(Wired.ofKind(reason));
        wired.server.open(ByteBuffer.wrap(fresh()));
        assertThat(ProvenSessions.of(wired.server)).isEqualTo(proven);
        assertThat(wired.server.unproven()).isEqualTo(unproven);
    }

    /** The tag covers every field. The item begins at 32 with flags, path length and path "a/b". */
    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "version, 4",
        "item count, 7",
        "session, 8",
        "counter, 31",
        "flags, 32",
        "path length, 34",
        "path, 35",
        "log index, 45",
        "ordinal, 49",
        "digest, 50",
        "size, 89",
        "offset, 97",
        "length, 105",
        "tag, 106"
    })
    void aChangedFieldIsRejected(String field, int at) throws WireException {
        assertRejected(
                message -> {
                    message[at] ^= 1;
                    return message;
                },
                Kind.FORGED);
    }

    /** No request is accepted twice. */
    @Test
    void aReplayedRequestIsRejected() throws WireException {
        byte[] heard = fresh();
        wired.server.open(ByteBuffer.wrap(heard));
        assertRejected(message -> heard, Kind.FORGED);
    }

    @Test
    void aRequestReplayedIntoAnotherSessionIsRejected() throws WireException {
        byte[] heard = fresh();
        session = wired.connect();
        wired.server.open(ByteBuffer.wrap(fresh()));
        assertRejected(
                message -> {
                    byte[] moved = heard.clone();
                    System.arraycopy(message, 8, moved, 8, 16);
                    return moved;
                },
                Kind.FORGED);
    }

    @Test
    void aRequestReplayedAfterARestartIsRejected() throws WireException {
        byte[] heard = fresh();
        wired.server.open(ByteBuffer.wrap(heard));
        wired.server = wired.newServer();
        session = wired.connect();
        wired.server.open(ByteBuffer.wrap(fresh()));
        assertRejected(message -> heard, Kind.FORGED);
    }

    @Test
    void aCounterThatIsTooOldIsRejected() throws WireException {
        byte[] held = fresh();
        for (int i = 0; i < ReplayWindow.WIDTH; i++) {
            fresh();
        }
        assertRejected(message -> held, Kind.FORGED);
    }

    /** The MAC of one kind of message is invalid for all other kinds. */
    @Test
    void aTagIsValidOnlyForItsMessageKind() throws WireException {
        SessionKeys keys = Wired.keys(10);
        ByteBuffer body = ByteBuffer.wrap(Wired.bytes(50, 1));
        for (MessageKind kind : SessionKeys.KINDS) {
            ByteBuffer tag = ByteBuffer.allocate(Protocol.TAG_BYTES);
            keys.tagger(kind).update(body, 0, 50).finish(tag);
            for (MessageKind other : SessionKeys.KINDS) {
                assertThat(keys.tagger(other).update(body, 0, 50).matches(tag, 0))
                        .isEqualTo(kind == other);
            }
        }
        assertRejected(
                message -> {
                    message[5] = (byte) MessageKind.FRAME.code();
                    return message;
                },
                Kind.MALFORMED);
    }

    @Test
    void everyTruncatedRequestIsRejected() throws WireException {
        int length = fresh().length;
        for (int cut = 0; cut < length; cut++) {
            int bytes = cut;
            assertRejected(
                    message -> Arrays.copyOf(message, bytes),
                    cut < HEADER + Protocol.TAG_BYTES ? Kind.MALFORMED : Kind.FORGED);
        }
        assertRejected(message -> Arrays.copyOf(message, length + 1), Kind.FORGED);
        assertRejected(message -> Arrays.copyOf(message, Protocol.MAX_REQUEST_BYTES + 1), Kind.MALFORMED);
    }

    @Test
    void everyFlippedBitOfARequestIsRejected() throws WireException {
        int length = fresh().length;
        for (int bit = 0; bit < length * 8; bit++) {
            int at = bit / 8;
            int mask = 1 << bit % 8;
            boolean magicOrKind = at < 4 || at == 5;
            assertRejected(
                    message -> {
                        message[at] ^= (byte) mask;
                        return message;
                    },
                    magicOrKind ? Kind.MALFORMED : Kind.FORGED);
        }
    }

    @Test
    void theLargestRequestIsAcceptedAndALargerOneCannotBeCreated() throws WireException {
        String path = String.join("/", Collections.nCopies(12, "x".repeat(255)));
        WantedRange longest = new WantedRange(FilePath.of(path), Wired.sha256(1), 32_768, 0, 32_768, false);
        List<WantedRange> most = Collections.nCopies(Protocol.MAX_ITEMS, longest);

        assertThat(wired.server.open(session.request(most).message()).items()).hasSize(256);

        List<WantedRange> more = new ArrayList<>(most);
        more.add(longest);
        assertThatThrownBy(() -> session.request(more)).isInstanceOf(IllegalArgumentException.class);
        assertThatThrownBy(() -> session.request(List.of())).isInstanceOf(IllegalArgumentException.class);
    }

    /** A valid tag does not make an invalid item acceptable. */
    @Test
    void theItemsOfAnAuthenticRequestAreStillValidated() throws WireException {
        assertItem(message -> message[HEADER] = 2, RefusalCode.VERSION);
        assertItem(message -> message[HEADER + 3] = '/', RefusalCode.INVALID_PATH);
        assertItem(message -> message[HEADER + 3] = (byte) 0xff, RefusalCode.INVALID_PATH);
        assertItem(message -> message[HEADER + 38] = (byte) 0x80, RefusalCode.MALFORMED);
        assertItem(message -> message[HEADER + 54] = (byte) 0x40, RefusalCode.MALFORMED);
    }

    /** A report of bad bytes must not request bytes. The offset of the item is at 46, its length of 10 at 54. */
    @Test
    void aCorruptionReportWithAByteRangeIsMalformed() throws WireException {
        Edit report = message -> {
            message[HEADER] = 1;
            message[HEADER + 61] = 0;
        };
        FilePath path = FilePath.of("a/b");
        assertThat(itemOf(report)).isEqualTo(new WantedRange(path, Wired.sha256(3), 10, 0, 0, true));
        assertItem(message -> message[HEADER] = 1, RefusalCode.MALFORMED);
        assertItem(
                message -> {
                    report.apply(message);
                    message[HEADER + 51] = 0x10;
                },
                RefusalCode.MALFORMED);
        assertThat(itemOf(report)).isInstanceOf(WantedRange.class);
        assertThatThrownBy(() -> new WantedRange(path, Wired.sha256(3), 10, 0, 10, true))
                .isInstanceOf(IllegalArgumentException.class);
    }

    /** An item with an overlong path is refused, and the other items are still read. */
    @ParameterizedTest
    @ValueSource(ints = {3_073, 0x7fff, 0x8000, 0xffff})
    void aPathThatIsTooLongDoesNotAffectOtherItems(int bytes) throws WireException {
        WantedRange wanted = Wired.wanted("a/b", 10);
        assertThat(itemsWithAPathOf(3, wanted).get(0)).isEqualTo(wanted);
        assertThat(itemsWithAPathOf(bytes, wanted))
                .containsExactly(new RequestedItem.Unacceptable(RefusalCode.INVALID_PATH), wanted);
        assertThat(itemsWithAPathOf(FilePath.MAX_BYTES, wanted).get(1)).isEqualTo(wanted);
    }

    private static List<RequestedItem> itemsWithAPathOf(int bytes, WantedRange wanted) throws WireException {
        ByteBuffer item = RequestCodec.write(List.of(wanted));
        ByteBuffer body = ByteBuffer.allocate(2 * item.limit() + bytes);
        body.put((byte) 0).putShort((short) bytes).put(bytes == 3 ? "a/b".getBytes(UTF_8) : new byte[bytes]);
        body.put(item.slice(6, item.limit() - 6)).put(item);
        return RequestCodec.read(2, body.flip());
    }

    @Test
    void anAuthenticRequestWithAWrongCountOrLengthIsMalformed() throws WireException {
        assertMalformed(message -> message[7] = 0);
        assertMalformed(message -> message[7] = 2);
        assertMalformed(message -> message[6] = 9);
        assertMalformed(message -> message[HEADER + 1] = (byte) 0xff);
        assertMalformed(message -> message[HEADER + 2] = 2);
    }

    @Test
    void randomBytesAreRejectedWithAWireException() throws WireException {
        wired.server.open(ByteBuffer.wrap(fresh()));
        int unproven = wired.server.unproven();
        Random random = new Random(5);
        for (int i = 0; i < 20_000; i++) {
            byte[] noise = new byte[random.nextInt(300)];
            random.nextBytes(noise);
            if (noise.length >= 8 && i % 2 == 0) {
                ByteBuffer.wrap(noise).putInt(Protocol.MAGIC).put((byte) 1).put((byte) (i % 11));
            }
            ByteBuffer message = ByteBuffer.wrap(noise);
            assertThatThrownBy(() -> wired.server.open(message)).isInstanceOf(WireException.class);
            assertThatThrownBy(() -> wired.server.handleHello(message)).isInstanceOf(WireException.class);
            assertThatThrownBy(() -> wired.hello().complete(message)).isInstanceOf(WireException.class);
            ServerSessions.kindOf(message);
        }
        wired.server.open(ByteBuffer.wrap(fresh()));
        assertThat(ProvenSessions.of(wired.server)).isEqualTo(1);
        assertThat(wired.server.unproven()).isEqualTo(unproven);
    }

    private interface Edit {
        void apply(byte[] message);
    }

    private static void assertItem(Edit edit, RefusalCode expected) throws WireException {
        assertThat(itemOf(message -> {})).isEqualTo(Wired.wanted("a/b", 10));
        assertThat(itemOf(edit)).isEqualTo(new RequestedItem.Unacceptable(expected));
        assertThat(itemOf(message -> {})).isEqualTo(Wired.wanted("a/b", 10));
    }

    private static void assertMalformed(Edit edit) throws WireException {
        assertThat(itemOf(message -> {})).isEqualTo(Wired.wanted("a/b", 10));
        assertThatThrownBy(() -> itemOf(edit)).is(Wired.ofKind(Kind.MALFORMED));
        assertThat(itemOf(message -> {})).isEqualTo(Wired.wanted("a/b", 10));
    }

    /** Returns the parsed item of a request that was edited by somebody who has the keys. */
    private static RequestedItem itemOf(Edit edit) throws WireException {
        byte[] message = Wired.copy(Wired.request(Wired.session(4, new SessionId(5, 6), Wired.keys(10))));
        edit.apply(message);
        ByteBuffer all = ByteBuffer.wrap(message);
        ByteBuffer body = all.slice(HEADER, message.length - HEADER - Protocol.TAG_BYTES);
        return RequestCodec.read(all.getShort(6) & 0xffff, body).get(0);
    }
}
