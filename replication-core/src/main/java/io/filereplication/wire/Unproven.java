package io.filereplication.wire;

import java.nio.ByteBuffer;

/**
 * The uniform rejection: the response to every unauthenticated sender. It always has the same eight bytes and reveals
 * nothing.
 *
 * <pre>
 *   0   magic "FREP"        4 bytes
 *   4   format of hellos    1 byte, 1
 *   5   kind                1 byte, 9
 *   6   zeros               2 bytes
 * </pre>
 */
public final class Unproven {
    private static final byte[] MESSAGE = ByteBuffer.allocate(Protocol.PREAMBLE_BYTES)
            .putInt(Protocol.MAGIC)
            .put((byte) Protocol.HELLO_FORMAT)
            .put((byte) MessageKind.UNPROVEN.code())
            .array();

    private Unproven() {}

    /** The message. */
    public static ByteBuffer message() {
        return ByteBuffer.wrap(MESSAGE).asReadOnlyBuffer();
    }

    /** Returns true if the remaining bytes of {@code message} are the uniform rejection. Anybody can send it. */
    public static boolean is(ByteBuffer message) {
        return ByteBuffer.wrap(MESSAGE).equals(message);
    }
}
