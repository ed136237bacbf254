package io.filereplication.wire;

import java.nio.ByteBuffer;
import javax.crypto.spec.SecretKeySpec;

/**
 * The server's response to a hello with a valid tag. The tag of the response also covers the hello, so that an attacker
 * cannot change the nonces or the version. The layout is the same in every protocol version.
 *
 * <pre>
 *   0   magic "FREP"        4 bytes
 *   4   format of hellos    1 byte, 1
 *   5   kind                1 byte, 2
 *   6   lowest version      1 byte, supported by the server
 *   7   highest version     1 byte
 *   8   server nonce       32 bytes
 *  40   session id         16 bytes, zeros if there is no session
 *  56   chosen version      1 byte; 0 if there is no common version, 255 if the server has too many sessions
 *  57   tag                32 bytes, over the whole hello with its tag and all bytes before it,
 *                          with the key for hello responses
 * </pre>
 */
@SuppressWarnings("ArrayRecordComponent") // Nobody changes the array, or compares responses.
record HelloResponse(int minVersion, int maxVersion, byte[] nonce, SessionId sessionId, int version) {
    static final int BYTES =
            Protocol.PREAMBLE_BYTES + Protocol.NONCE_BYTES + Protocol.SESSION_ID_BYTES + 1 + Protocol.TAG_BYTES;
    /** Replaces the version if the two sides have none in common. There is no session then. */
    static final int NO_VERSION = 0;
    /** Replaces the version if the server cannot accept another session now. No real version has this number. */
    static final int TOO_MANY_SESSIONS = 255;
    /** The session id in a response that opens no session. */
    static final SessionId NO_SESSION = new SessionId(0, 0);

    /** Writes the response to {@code hello} with this session and version. */
    static byte[] write(Hello hello, byte[] serverNonce, SessionId sessionId, int version, SecretKeySpec key) {
        ByteBuffer out = ByteBuffer.allocate(BYTES);
        out.putInt(Protocol.MAGIC).put((byte) Protocol.HELLO_FORMAT).put((byte) MessageKind.HELLO_ANSWER.code());
        out.put((byte) Protocol.MIN_VERSION).put((byte) Protocol.MAX_VERSION).put(serverNonce);
        sessionId.write(out);
        out.put((byte) version);
        transcript(key, hello, out, out.position()).finish(out);
        return out.array();
    }

    /** Reads the fields. Do not trust them before {@link #isTaggedWith} returns true. */
    static HelloResponse read(ByteBuffer message) throws WireException {
        FieldReader fields = new FieldReader(message);
        if (fields.preamble(MessageKind.HELLO_ANSWER) != Protocol.HELLO_FORMAT) {
            throw WireException.malformed("An answer to a hello has an unknown format");
        }
        int min = fields.u8();
        int max = fields.u8();
        byte[] nonce = fields.bytes(Protocol.NONCE_BYTES);
        SessionId id = fields.sessionId();
        int version = fields.u8();
        byte[] unusedTag = fields.bytes(Protocol.TAG_BYTES);
        fields.end();
        return new HelloResponse(min, max, nonce, id, version);
    }

    static boolean isTaggedWith(SecretKeySpec key, Hello hello, ByteBuffer message) {
        int end = message.limit() - Protocol.TAG_BYTES;
        return transcript(key, hello, message, end).matches(message, end);
    }

    /** Returns true if the response has a session id exactly when it opens a session. */
    boolean isConsistent() {
        boolean opensNone = version == NO_VERSION || version == TOO_MANY_SESSIONS;
        return opensNone == sessionId.equals(NO_SESSION);
    }

    private static Tagger transcript(SecretKeySpec key, Hello hello, ByteBuffer response, int end) {
        ByteBuffer said = hello.message();
        return new Tagger(key).update(said, 0, said.limit()).update(response, end - (BYTES - Protocol.TAG_BYTES), end);
    }
}
