package io.filereplication.wire;

import io.filereplication.GroupId;
import io.filereplication.NodeId;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.Map;
import javax.crypto.spec.SecretKeySpec;
import org.bouncycastle.crypto.digests.SHA256Digest;
import org.bouncycastle.crypto.generators.HKDFBytesGenerator;
import org.bouncycastle.crypto.params.HKDFParameters;
import org.jspecify.annotations.Nullable;

/**
 * Derives the key for each kind of message with HKDF-SHA256 (RFC 5869) from the cluster secret. A key has 32 bytes.
 *
 * <p>The salt is the client nonce for hellos, and the client nonce followed by the server nonce for all other messages.
 * The {@code info} names everything that the key is bound to.
 *
 * <pre>
 * info, one field after another:
 *   label             2 bytes of length, then ASCII, see {@link MessageKind#label}
 *   version           1 byte, the session's; 1 for hellos and their responses
 *   key id            2 bytes of length, then ASCII
 *   cluster name      2 bytes of length, then UTF-8, at most 255 bytes
 *   group             16 bytes
 *   client's node id  2 bytes of length, then UTF-8
 *   server's node id  2 bytes of length, then UTF-8
 *   session id        16 bytes, zeros for hellos and their responses
 * </pre>
 */
record KeySchedule(ClusterSecret secret, Ends ends) {
    private static final int KEY_BYTES = 32;
    private static final int MAX_INFO_BYTES = 2_048;
    private static final byte[] MEMBER_LABEL = "filereplication member request".getBytes(StandardCharsets.US_ASCII);

    SecretKeySpec helloKey(byte[] clientNonce) {
        return derive(MessageKind.HELLO.label(), Protocol.HELLO_FORMAT, clientNonce, HelloResponse.NO_SESSION);
    }

    SecretKeySpec helloResponseKey(byte[] clientNonce, byte[] serverNonce) {
        return derive(
                MessageKind.HELLO_ANSWER.label(),
                Protocol.HELLO_FORMAT,
                both(clientNonce, serverNonce),
                HelloResponse.NO_SESSION);
    }

    /** Derives the keys for all kinds of messages within a session. */
    SessionKeys sessionKeys(int version, byte[] clientNonce, byte[] serverNonce, SessionId id) {
        byte[] salt = both(clientNonce, serverNonce);
        Map<MessageKind, SecretKeySpec> keys = new EnumMap<>(MessageKind.class);
        for (MessageKind kind : SessionKeys.KINDS) {
            keys.put(kind, derive(kind.label(), version, salt, id));
        }
        return new SessionKeys(id, version, keys);
    }

    /** The key of requests that travel through Raft's port. Both ends name the receiver. */
    SecretKeySpec memberKey() {
        return derive(MEMBER_LABEL, Protocol.HELLO_FORMAT, new byte[0], HelloResponse.NO_SESSION);
    }

    private SecretKeySpec derive(byte[] label, int version, byte[] salt, SessionId id) {
        ByteBuffer info = ByteBuffer.allocate(MAX_INFO_BYTES);
        field(info, label);
        info.put((byte) version);
        field(info, secret.keyId().getBytes(StandardCharsets.US_ASCII));
        field(info, ends.clusterName().getBytes(StandardCharsets.UTF_8));
        info.putLong(ends.group().value().getMostSignificantBits());
        info.putLong(ends.group().value().getLeastSignificantBits());
        field(info, ends.client().value().getBytes(StandardCharsets.UTF_8));
        field(info, ends.server().value().getBytes(StandardCharsets.UTF_8));
        id.write(info);
        byte[] bound = Arrays.copyOf(info.array(), info.position());
        return new SecretKeySpec(hkdf(secret, salt, bound, KEY_BYTES), Tagger.ALGORITHM);
    }

    static byte[] hkdf(ClusterSecret secret, byte @Nullable [] salt, byte[] info, int length) {
        HKDFBytesGenerator hkdf = new HKDFBytesGenerator(new SHA256Digest());
        hkdf.init(new HKDFParameters(secret.bytes(), salt, info));
        byte[] derived = new byte[length];
        hkdf.generateBytes(derived, 0, length);
        return derived;
    }

    /** Writes a length-prefixed field, so that two different inputs never have the same bytes. */
    private static void field(ByteBuffer info, byte[] value) {
        info.putShort((short) value.length).put(value);
    }

    private static byte[] both(byte[] clientNonce, byte[] serverNonce) {
        return ByteBuffer.allocate(clientNonce.length + serverNonce.length)
                .put(clientNonce)
                .put(serverNonce)
                .array();
    }

    /** The cluster, the group and the two nodes of a session. Every key is derived from all four. */
    record Ends(String clusterName, GroupId group, NodeId client, NodeId server) {}
}
