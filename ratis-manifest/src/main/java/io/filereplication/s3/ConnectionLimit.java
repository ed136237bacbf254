package io.filereplication.s3;

import io.filereplication.s3.S3Exception.Code;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Set;
import org.apache.ratis.thirdparty.io.netty.channel.Channel;

/**
 * Limits the connections of an endpoint. Connections that have not sent a valid signature yet have half as many places
 * of their own. They borrow free places up to the full limit, because the clients of a burst connect before any of them
 * signs. Beyond that, a new one displaces the oldest, so a client without a key never takes the place of a signed
 * connection. Thread-safe.
 */
@SuppressWarnings("FutureReturnValueIgnored") // Closing does not fail.
final class ConnectionLimit {
    private final int maxSigned;
    private final int maxTotal;
    private final Set<Channel> signed = new HashSet<>();
    /** Oldest first. */
    private final Set<Channel> unsigned = new LinkedHashSet<>();

    ConnectionLimit(int maxSigned) {
        this.maxSigned = maxSigned;
        this.maxTotal = maxSigned + Math.max(1, maxSigned / 2);
    }

    void add(Channel channel) {
        Channel displaced = null;
        synchronized (this) {
            if (unsigned.size() == maxSigned || unsigned.size() + signed.size() == maxTotal) {
                displaced = unsigned.iterator().next();
                unsigned.remove(displaced);
            }
            unsigned.add(channel);
        }
        channel.closeFuture().addListener(closed -> remove(channel));
        if (displaced != null) {
            displaced.close();
        }
    }

    /**
     * Records that {@code channel} has sent a valid signature. Throws if too many connections have, or if it was
     * displaced.
     */
    synchronized void admit(Channel channel) throws S3Exception {
        if (signed.size() < maxSigned && unsigned.remove(channel)) {
            signed.add(channel);
        } else if (!signed.contains(channel)) {
            throw Code.SLOW_DOWN.because("This node has too many connections: retry with fewer");
        }
    }

    private synchronized void remove(Channel channel) {
        signed.remove(channel);
        unsigned.remove(channel);
    }
}
