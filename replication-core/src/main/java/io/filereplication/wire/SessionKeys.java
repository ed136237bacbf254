package io.filereplication.wire;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import javax.crypto.spec.SecretKeySpec;

/** The keys of one session, one for each kind of message. Thread-safe; never printed. */
final class SessionKeys {
    static final List<MessageKind> KINDS = List.of(
            MessageKind.REQUEST,
            MessageKind.ACKNOWLEDGEMENT,
            MessageKind.REFUSAL,
            MessageKind.FRAME,
            MessageKind.WAIT,
            MessageKind.TRAILER,
            MessageKind.HOLD,
            MessageKind.HELD,
            MessageKind.SNAPSHOTS,
            MessageKind.OFFERED);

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
