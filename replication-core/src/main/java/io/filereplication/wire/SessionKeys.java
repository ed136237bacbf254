package io.filereplication.wire;

import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.EnumSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import javax.crypto.spec.SecretKeySpec;

/**
 * The id and the version of one session, and the keys that are derived from them, one for each kind of message.
 * Thread-safe; never printed.
 */
final class SessionKeys {
    /** The kinds of messages within a session. */
    static final Set<MessageKind> KINDS = Collections.unmodifiableSet(
            EnumSet.complementOf(EnumSet.of(MessageKind.HELLO, MessageKind.HELLO_ANSWER, MessageKind.UNPROVEN)));

    final SessionId id;
    final int version;

    private final Map<MessageKind, SecretKeySpec> keys;

    /** Never used, only copied, which is cheaper than finding a provider. */
    private final Map<MessageKind, Tagger> fresh = new ConcurrentHashMap<>();

    SessionKeys(SessionId id, int version, Map<MessageKind, SecretKeySpec> keys) {
        this.id = id;
        this.version = version;
        this.keys = keys;
    }

    /**
     * Writes the beginning that requests and the messages of responses share. {@code number} is that of the files, or
     * of one file.
     */
    void writeHeader(ByteBuffer out, MessageKind kind, int number, long counter) {
        out.putInt(Protocol.MAGIC).put((byte) version).put((byte) kind.code()).putShort((short) number);
        id.write(out);
        out.putLong(counter);
    }

    /** Creates a new tagger for this kind. */
    Tagger tagger(MessageKind kind) {
        return fresh.computeIfAbsent(kind, first -> new Tagger(key(kind))).copy();
    }

    /** The key of this kind, which must be one of {@link #KINDS}. */
    SecretKeySpec key(MessageKind kind) {
        return Objects.requireNonNull(keys.get(kind), "No key for this kind");
    }
}
