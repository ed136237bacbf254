package io.filereplication.status;

import io.filereplication.status.proto.StatusProtocol.NodeStatusProto;
import io.filereplication.time.Ticker;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.function.LongSupplier;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;

/**
 * Remembers that a voter is about to leave, which could take the only copy of this node's next put with it.
 *
 * <p>The notice expires unless it is repeated, because the removal may fail. After an expiry or a restart, the reply
 * has a new id, which tells the sender to check the files again. Thread-safe. Never blocks.
 */
public final class RemovalNotice {
    /** The request that gives or renews the notice. */
    public static final ByteString REQUEST =
            StatusMessages.newRequest().setRemovalNotice(true).build().toByteString();

    private static final Duration LIFETIME = Duration.ofMinutes(1);

    private final Ticker time;
    private final LongSupplier random;
    private long id;
    private long expiryNanos;

    public RemovalNotice(Ticker time, LongSupplier random) {
        this.time = time;
        this.random = random;
        this.expiryNanos = time.nanoTime();
    }

    public synchronized boolean isActive() {
        return time.nanoTime() - expiryNanos < 0;
    }

    /** Handles {@link #REQUEST}, and returns the reply. */
    public synchronized ByteString renew() {
        if (!isActive()) {
            id = random.getAsLong();
        }
        expiryNanos = time.nanoTime() + LIFETIME.toNanos();
        return NodeStatusProto.newBuilder().setNoticeId(id).build().toByteString();
    }

    /** Returns the id in a reply, if it has one. */
    public static OptionalLong idOf(ByteString reply) {
        try {
            NodeStatusProto status = NodeStatusProto.parseFrom(reply);
            return status.hasNoticeId() ? OptionalLong.of(status.getNoticeId()) : OptionalLong.empty();
        } catch (InvalidProtocolBufferException e) {
            return OptionalLong.empty();
        }
    }
}
