package io.filereplication.wire;

import io.filereplication.NodeId;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import javax.crypto.spec.SecretKeySpec;

/**
 * The first message of a session, from client to server. Its layout is the same in every protocol version.
 *
 * <pre>
 *   0           magic "FREP"             4 bytes
 *   4           format of hellos         1 byte, 1
 *   5           kind                     1 byte, 1
 *   6           lowest version           1 byte, supported by the client
 *   7           highest version          1 byte
 *   8           client nonce            32 bytes
 *  40           length of the key id     1 byte, k, 1 to 64
 *  41           key id                   k bytes, ASCII
 *  41 + k       length of the node id    1 byte, n, 1 to 128
 *  42 + k       the client's node id     n bytes, UTF-8
 *  42 + k + n   tag                     32 bytes, over all bytes before it, with the key for hellos
 * </pre>
 */
@SuppressWarnings("ArrayRecordComponent") // Nobody changes the arrays, or compares hellos.
record Hello(int minVersion, int maxVersion, byte[] nonce, String keyId, NodeId client, byte[] bytes) {

    static Hello write(int minVersion, int maxVersion, byte[] nonce, String keyId, NodeId client, SecretKeySpec key) {
        byte[] id = keyId.getBytes(StandardCharsets.US_ASCII);
        byte[] node = client.value().getBytes(StandardCharsets.UTF_8);
        ByteBuffer out = ByteBuffer.allocate(
                Protocol.PREAMBLE_BYTES + Protocol.NONCE_BYTES + 2 + id.length + node.length + Protocol.TAG_BYTES);
        out.putInt(Protocol.MAGIC).put((byte) Protocol.HELLO_FORMAT).put((byte) MessageKind.HELLO.code());
        out.put((byte) minVersion).put((byte) maxVersion).put(nonce);
        out.put((byte) id.length).put(id).put((byte) node.length).put(node);
        new Tagger(key).update(out, 0, out.position()).finish(out);
        return new Hello(minVersion, maxVersion, nonce, keyId, client, out.array());
    }

    /** Reads the fields of a hello. Do not trust them before the tag is verified. */
    static Hello read(ByteBuffer message) throws WireException {
        FieldReader fields = new FieldReader(message);
        if (fields.preamble(MessageKind.HELLO) != Protocol.HELLO_FORMAT) {
            throw WireException.malformed("A hello has an unknown format");
        }
        int min = fields.u8();
        int max = fields.u8();
        byte[] nonce = fields.bytes(Protocol.NONCE_BYTES);
        String keyId = fields.string(ClusterSecret.MAX_KEY_ID_BYTES);
        NodeId client = fields.nodeId();
        byte[] unusedTag = fields.bytes(Protocol.TAG_BYTES);
        fields.end();
        byte[] whole = new byte[message.remaining()];
        message.duplicate().get(whole);
        return new Hello(min, max, nonce, keyId, client, whole);
    }

    boolean isTaggedWith(SecretKeySpec key) {
        int end = bytes.length - Protocol.TAG_BYTES;
        ByteBuffer all = ByteBuffer.wrap(bytes);
        return new Tagger(key).update(all, 0, end).matches(all, end);
    }

    /** The complete message with its tag. The tag of the response covers these bytes. */
    ByteBuffer message() {
        return ByteBuffer.wrap(bytes).asReadOnlyBuffer();
    }
}
