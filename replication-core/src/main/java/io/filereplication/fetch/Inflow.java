package io.filereplication.fetch;

import io.filereplication.wire.Protocol;
import java.time.Duration;

/**
 * The bytes that arrive on one connection. A chunk is one message, and the responses of a connection take turns, so on
 * a slow link a healthy response gets no message for minutes. The timeouts of a response therefore do not count the
 * time in which its connection receives a message. They do count the pauses between messages, so the traffic of other
 * responses does not hide a lost request.
 *
 * <p>These bytes are not authenticated yet, so they can only delay a timeout, and only within three limits: a byte
 * delays it by at most a millisecond, all bytes together by at most {@link Protocol#MAX_MESSAGE_TIME}, and more than 32
 * MiB do not delay it at all.
 *
 * <p>No bytes arrive while a long request crosses a slow link. After the timeout of such a request, the next connection
 * therefore starts with a longer timeout. This connection keeps its own, in case the peer is dead.
 *
 * <p>Thread-safe. All times are nanoseconds.
 */
public final class Inflow {
    /**
     * A response that is abandoned at this age or later retires its connection. The sender would otherwise fill a slow
     * link with bytes that nobody reads.
     */
    public static final Duration SLOW_RESPONSE = Duration.ofMillis(500);

    private static final long MAX_NANOS_PER_BYTE = Duration.ofMillis(1).toNanos();
    /** More than the sender's socket buffer, and one chunk of each transfer that a peer may have by default. */
    private static final long MAX_BYTES_AHEAD = 32L * Protocol.CHUNK_BYTES;
    /** The wait for a smaller message says nothing about the rate of the link. */
    private static final int MIN_TIMED_BYTES = 64 << 10;
    /** Any link carries a shorter request in time. */
    private static final int LONG_REQUEST_BYTES = Protocol.INLINE_BYTES_OF_ANY_LINK;

    private final SilenceLimit silenceLimit;

    private SilenceLimit nextSilenceLimit;
    private long bytes;
    private long receivingNanos;
    private long lastReadNanos;
    private boolean isWithinMessage;
    private long messageStartNanos;

    /** {@code silenceLimit} learns from this connection. */
    public Inflow(SilenceLimit silenceLimit) {
        this.silenceLimit = silenceLimit;
        this.nextSilenceLimit = silenceLimit;
    }

    /** The timeout for the connection that replaces this one. */
    public synchronized SilenceLimit nextSilenceLimit() {
        return nextSilenceLimit;
    }

    /** Records that {@code count} bytes have arrived. */
    public synchronized void onBytes(long count, long now) {
        if (isWithinMessage) {
            receivingNanos += now - lastReadNanos;
            silenceLimit.waited(now - messageStartNanos, now);
        } else {
            isWithinMessage = true;
            messageStartNanos = now;
        }
        bytes += count;
        lastReadNanos = now;
    }

    /** Records that the latest bytes have completed a message of any response. */
    public synchronized void onMessageEnd() {
        isWithinMessage = false;
    }

    /** Returns true if bytes have arrived within {@code time}. */
    public synchronized boolean hasReceivedWithin(Duration time, long now) {
        return bytes > 0 && now - lastReadNanos < time.toNanos();
    }

    /** Starts the wait of a response for its next message. */
    public Wait startWait(long now) {
        return startWait(0, now);
    }

    /** Starts the wait for the first message of the response to a request of {@code requestBytes}. */
    public synchronized Wait startWait(int requestBytes, long now) {
        return new Wait(requestBytes >= LONG_REQUEST_BYTES, now);
    }

    /** The wait for one message. */
    public final class Wait {
        private final boolean followsLongRequest;
        private final long startNanos;
        private final long bytesBefore = bytes;
        private final long receivingNanosBefore = receivingNanos;

        private Wait(boolean followsLongRequest, long startNanos) {
            this.followsLongRequest = followsLongRequest;
            this.startNanos = startNanos;
        }

        /** The part of this wait that does not count towards a timeout. */
        public long receivingNanos() {
            synchronized (Inflow.this) {
                long count = bytes - bytesBefore;
                if (count == 0 || count > MAX_BYTES_AHEAD) {
                    return 0;
                }
                long nanos = Math.min(receivingNanos - receivingNanosBefore, lastReadNanos - startNanos);
                long maxNanos = Math.min(count * MAX_NANOS_PER_BYTE, Protocol.MAX_MESSAGE_TIME.toNanos());
                return Math.max(0, Math.min(nanos, maxNanos));
            }
        }

        /** The rest of this wait. */
        public long silentNanos(long now) {
            return now - startNanos - receivingNanos();
        }

        /** The time until the response counts as silent, unless more bytes arrive. Not positive if it is silent. */
        public long nanosUntilSilent(long now) {
            return silenceLimit.nanos(now) - silentNanos(now);
        }

        /** Records that the message has arrived. */
        public void end(long messageBytes, long now) {
            if (messageBytes >= MIN_TIMED_BYTES) {
                silenceLimit.waited(now - startNanos, now);
            }
            if (followsLongRequest) {
                silenceLimit.waitedForRequest(silentNanos(now), now);
            }
        }

        /** Records that the response counts as silent. Call this before the connection is replaced. */
        public void timeOut(long now) {
            synchronized (Inflow.this) {
                if (followsLongRequest) {
                    nextSilenceLimit = silenceLimit.afterLongRequest(now);
                }
            }
        }
    }
}
