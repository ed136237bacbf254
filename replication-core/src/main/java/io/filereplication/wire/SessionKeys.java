package io.filereplication.wire;

import java.util.Collections;
import java.util.EnumSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import javax.crypto.spec.SecretKeySpec;

/** The keys of one session, one for each kind of message. Thread-safe; never printed. */
final class SessionKeys {
    /** The kinds of messages within a session. */
    static final Set<MessageKind> KINDS = Collections.unmodifiableSet(
            EnumSet.complementOf(EnumSet.of(MessageKind.HELLO, MessageKind.HELLO_ANSWER, MessageKind.UNPROVEN)));

    private final Map<MessageKind, SecretKeySpec> keys;

    /** Never used, only copied, which is cheaper than finding a provider. */
    private final Map<MessageKind, Tagger> fresh = new ConcurrentHashMap<>();

    SessionKeys(Map<MessageKind, SecretKeySpec> keys) {
        this.keys = keys;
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
