package io.filereplication.wire;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.filereplication.wire.WireException.Kind;
import java.nio.ByteBuffer;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Each message of an answer has exactly one valid encoding. Others are refused, even with a valid tag. */
class ResponseFormatTest {
    private static final long COUNTER = 3;

    /** Reads an answer that refuses its only item, and returns the message after the refusal. */
    private static ResponseMessage afterARejection(MessageKind kind, int item, byte[] body) throws WireException {
        ByteBuffer out = ByteBuffer.allocate(500);
        Wired.sealer(COUNTER).refusal(out, 0, RefusalCode.BUSY);
        int start = out.position();
        out.putInt(Protocol.MAGIC)
                .put((byte) Protocol.MAX_VERSION)
                .put((byte) kind.code())
                .putShort((short) item);
        new SessionId(5, 6).write(out);
        out.putLong(COUNTER).putLong(1).put(body);
        Wired.keys(10).tagger(kind).update(out, start, out.position()).finish(out);
        ResponseReader reader = Wired.reader(COUNTER, List.of(Wired.wanted("a", 10)));
        return Wired.read(reader, List.of(Wired.copy(out.flip()))).get(1);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 255, 256, 0x7fff, 0x8000, 0xfffe})
    void aWaitMessageWithAFileIndexIsMalformed(int item) throws WireException {
        byte[] nothing = {};
        assertThat(afterARejection(MessageKind.WAIT, 0xffff, nothing)).isEqualTo(new ResponseMessage.Wait());
        assertThatThrownBy(() -> afterARejection(MessageKind.WAIT, item, nothing))
                .is(Wired.ofKind(Kind.MALFORMED));
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 255, 256, 0x7fff, 0x8000, 0xfffe})
    void aTrailerWithAFileIndexIsMalformed(int item) throws WireException {
        byte[] noBytes = new byte[8];
        assertThat(afterARejection(MessageKind.TRAILER, 0xffff, noBytes)).isEqualTo(new ResponseMessage.Trailer());
        assertThatThrownBy(() -> afterARejection(MessageKind.TRAILER, item, noBytes))
                .is(Wired.ofKind(Kind.MALFORMED));
    }

    /** A request can be refused as a whole only before its first file is answered. */
    @Test
    void aRejectionOfTheEntireRequestIsMalformedAfterTheFirstFile() throws WireException {
        byte[] busy = {0, 4};
        assertThatThrownBy(() -> afterARejection(MessageKind.REFUSAL, 0xffff, busy))
                .is(Wired.ofKind(Kind.MALFORMED));
    }
}
