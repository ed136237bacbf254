package io.filereplication.wire;

import io.filereplication.NodeId;
import io.filereplication.Sha256;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;

/** Reads big-endian fields from a message. Throws {@link WireException} at the end of the message. */
final class FieldReader {
    private final ByteBuffer bytes;

    /** Reads the remaining bytes of {@code message} without moving its position. */
    FieldReader(ByteBuffer message) {
        this.bytes = message.duplicate();
    }

    int u8() throws WireException {
        return need(1).get() & 0xff;
    }

    int u16() throws WireException {
        return need(2).getShort() & 0xffff;
    }

    int i32() throws WireException {
        return need(4).getInt();
    }

    long i64() throws WireException {
        return need(8).getLong();
    }

    /** Reads {@code count} bytes. Checks that they exist before it allocates memory. */
    byte[] bytes(int count) throws WireException {
        ByteBuffer there = need(count);
        byte[] taken = new byte[count];
        there.get(taken);
        return taken;
    }

    int remaining() {
        return bytes.remaining();
    }

    Sha256 sha256() throws WireException {
        return Sha256.read(need(Sha256.BYTES));
    }

    SessionId sessionId() throws WireException {
        return new SessionId(i64(), i64());
    }

    /**
     * Reads a string with a length byte, at most {@code maxBytes} long. Rejects malformed UTF-8, because its encoding
     * would not be unique.
     */
    String string(int maxBytes) throws WireException {
        int count = u8();
        if (count > maxBytes) {
            throw WireException.malformed("A string of " + count + " bytes, the limit is " + maxBytes);
        }
        return text(count);
    }

    /** Reads {@code count} bytes as text. */
    String text(int count) throws WireException {
        ByteBuffer utf8 = ByteBuffer.wrap(bytes(count));
        try {
            return StandardCharsets.UTF_8.newDecoder().decode(utf8).toString();
        } catch (CharacterCodingException e) {
            throw WireException.malformed("A string is not well-formed UTF-8");
        }
    }

    NodeId nodeId() throws WireException {
        String text = string(NodeId.MAX_BYTES);
        try {
            return NodeId.of(text);
        } catch (IllegalArgumentException e) {
            throw WireException.malformed("A message has an invalid node id");
        }
    }

    /** Reads magic, version and kind. Rejects a wrong magic or kind and returns the version. */
    int preamble(MessageKind expected) throws WireException {
        if (i32() != Protocol.MAGIC) {
            throw WireException.malformed("A message does not begin with the magic number");
        }
        int version = u8();
        if (u8() != expected.code()) {
            throw WireException.malformed("A message is not of the kind " + expected);
        }
        return version;
    }

    /** Rejects trailing bytes after the last field. */
    void end() throws WireException {
        if (bytes.hasRemaining()) {
            throw WireException.malformed("A message has " + bytes.remaining() + " bytes too many");
        }
    }

    private ByteBuffer need(int count) throws WireException {
        if (bytes.remaining() < count) {
            throw WireException.malformed("A message is " + (count - bytes.remaining()) + " bytes too short");
        }
        return bytes;
    }
}
